"""Sessions at zone addresses, behind a proxy that gives each request to another node."""

import asyncio
import html
import random
import re
from contextlib import AsyncExitStack
from types import SimpleNamespace
from urllib.parse import urljoin

import aiohttp
import orjson
import pytest
from aiohttp.test_utils import RawTestServer
from yarl import URL

from cache.fake_origin import SEGMENT
from cluster import reserve_address
from conformance.conftest import BACKENDS, started
from conformance.peak import SETTINGS as PEAK
from conformance.peak import MockAudience
from conformance.proxies import SpreadingProxy
from edge.config import TOKEN_FIELD
from edge.decide.routing.zone_address import address_name
from http_client import fetch
from nginx.site import Site, nodes_for_viewers
from public.signing.signer import HOST, Signer
from public.stream import HIGH, HLS, LOW, MAIN, MEDIA, MULTIVARIANT
from wait import until

pytestmark = pytest.mark.parametrize("backend", BACKENDS)

MPD_PATH = "/live/main.mpd"
MPD = b"""<MPD xmlns="urn:mpeg:dash:schema:mpd:2011" type="dynamic" minimumUpdatePeriod="PT2S">%b
<Period><AdaptationSet><Representation id="v240"><SegmentTemplate media="v240/$Number$.m4s"/></Representation>
</AdaptationSet></Period></MPD>"""


@pytest.fixture
def origin(origin):
    origin.serve(MAIN, MULTIVARIANT, HLS)
    for path in (LOW, HIGH):
        origin.serve(path, MEDIA, HLS)
    origin.serve(SEGMENT, bytes(40_000), {"Cache-Control": "max-age=600"})
    origin.serve(MPD_PATH, MPD % b"", {"Cache-Control": "max-age=1"})
    return origin


@pytest.fixture
async def start(backend, origin, running, http, tmp_path):
    """Starts a zone, and returns its `url` and `nodes`. Without `has_address`, `url` is that of its first node."""
    everyone = {}

    async def start(zone, count=1, *, has_address=True, **settings):
        proxy = SpreadingProxy(for_proxies)
        server = await stack.enter_async_context(RawTestServer(proxy, host="127.0.0.1"))
        url, nodes = f"http://127.0.0.1:{server.port}", []
        for number in range(count):
            own = {
                "node__name": f"{zone}-{number}",
                "node__zone": zone,
                "public__zone_advertise": url * has_address,
                "routing__trusted_proxies": "127.0.0.1",
                **settings,
            }
            site = Site(tmp_path / f"{server.port}-{number}", origin.url, http, **own)
            nodes.append(await stack.enter_async_context(started(backend, site, running, http, **own)))
        proxy.node_urls = [one.url for one in nodes]
        everyone.update({(zone, number): node for number, node in enumerate(nodes)})
        await until(lambda: all(nodes_for_viewers(each.node) == len(everyone) for each in everyone.values()))
        await asyncio.sleep(0.1)  # routing uses a view of the cluster for 50 ms
        return SimpleNamespace(url=url if has_address else nodes[0].url, nodes=nodes)

    async with AsyncExitStack() as stack:
        for_proxies = await stack.enter_async_context(aiohttp.ClientSession())
        yield start


@pytest.fixture
def get(http):
    """Requests a URL as a viewer; the answer has the last `url`, and the number of `redirects`."""

    async def get(url, viewer="a"):
        for redirects in range(4):
            headers = {"CMCD-Session": f'sid="{viewer}"', "X-Forwarded-For": "203.0.113.7"}
            answer = await fetch(http, URL(url, encoded=True), headers=headers, allow_redirects=False)
            if answer.status != 302:
                answer.url, answer.redirects = url, redirects
                return answer
            url = urljoin(url, answer.headers["Location"])
        raise AssertionError(f"{url} is redirected again and again")

    return get


async def play(get, url, viewer="a"):
    """The answers for a playlist, for the first one that it lists, and so on down to a segment."""
    answers = [await get(url, viewer)]
    while answers[-1].body.startswith(b"#EXTM3U"):
        uri = re.search(r"(?m)^[^#\s]\S*", answers[-1].body.decode())[0]
        answers.append(await get(urljoin(answers[-1].url, uri), viewer))
    assert [one.status for one in answers] == [200] * len(answers), answers
    return answers


def location_of(mpd):
    return urljoin(mpd.url, html.unescape(re.search(r"<Location>(.*?)<", mpd.body.decode())[1]))


def counted(zone):
    """The viewers of a zone, as its first node knows them."""
    view = zone.nodes[0].node.gossip.view()
    return sum(view.node(one.node.member.name).load.value.streams for one in zone.nodes)


async def test_only_the_first_request_of_a_session_is_redirected(start, get):
    pune, delhi = await start("pune", 2), await start("delhi")
    for entry, zone, redirects in (
        (f"{pune.url}/v1/route{MAIN}", pune, 0),
        (f"{pune.url}/v1/route{MAIN}?zone=pune", pune, 0),
        (f"{pune.url}/v1/route{MAIN}?zone=delhi", delhi, 1),
        (f"{delhi.url}/v1/route{MAIN}", delhi, 0),
        (f"{delhi.url}/v1/route?path={MAIN}&zone=pune", pune, 1),
        (f"{pune.nodes[0].url}/v1/route{MAIN}", pune, 1),  # this address ends with its machine
    ):
        first, *later = await play(get, entry, viewer=str(random.random()))
        assert [first.redirects, *(one.redirects for one in later)] == [redirects, 0, 0], entry
        assert [one.url for one in later] == [zone.url + LOW, zone.url + SEGMENT], entry
    assert [one.redirects for one in await play(get, f"{pune.url}/v1/route{LOW}")] == [0, 0]


async def test_a_session_from_before_the_zone_address_needs_no_url_of_a_node(start, get):
    pune = await start("pune", 2)
    segment = await get(f"{pune.nodes[0].url}/v1/route/edge-node=pune-1{SEGMENT}")
    assert (segment.status, segment.url) == (200, pune.url + SEGMENT)


async def test_zones_with_and_without_an_address_send_viewers_to_each_other(start, get):
    pune, delhi = await start("pune"), await start("delhi", has_address=False)
    to_pune = await play(get, f"{delhi.url}/v1/route{MAIN}?zone=pune", "a")
    assert [(one.redirects, one.url.startswith(pune.url)) for one in to_pune] == [
        (1, True),
        (0, True),
        (0, True),
    ]
    *_, segment = await play(get, f"{pune.url}/v1/route{MAIN}?zone=delhi", "b")
    assert segment.url == delhi.url + SEGMENT


@pytest.mark.nightly(but="embedded")
async def test_viewers_that_a_proxy_spreads_count_once(start, get):
    pune = await start("pune", 3)

    async def watch(urls, expected):
        async def is_counted():
            for viewer in range(90):
                for url in urls(viewer):
                    await get(url + SEGMENT, f"viewer-{viewer}")
            await asyncio.sleep(1)
            shares = [one.node.traffic.viewers.share for one in pune.nodes]
            return shares == pytest.approx([expected] * 3, rel=0.05) and abs(counted(pune) - 90) <= 0.05 * 90

        await until(is_counted)

    await watch(lambda viewer: [pune.nodes[viewer % 3].url], 1.0)
    await watch(lambda _: [pune.url] * 3, 1 / 3)


@pytest.mark.nightly(but="embedded")
async def test_quality_counts_a_session_that_a_proxy_spreads_once(start, get):
    pune = await start("pune", 3)
    node = pune.nodes[0].node

    async def is_counted():
        for viewer in range(10):
            await asyncio.gather(*(get(one.url + SEGMENT, f"viewer-{viewer}") for one in pune.nodes))
        await asyncio.sleep(1)
        places = node.serving.quality.status()["places"]
        return [(one["nodes"], one["sessions"]) for one in places] == [(3, 10)]

    await until(is_counted)
    # The weights of the nodes' figures, from which caps follow
    assert [one.quality.value[0].sessions for one in node.gossip.view().nodes] == [10] * 3


@pytest.mark.nightly(but="embedded")
async def test_count_that_falls_because_viewers_are_spread_is_no_fault(start, get):
    pune = await start("pune", 3)
    await asyncio.sleep(1)  # the others have seen the reports without viewers

    async def is_counted():
        for viewer in range(150):
            await asyncio.gather(*(get(one.url + SEGMENT, f"viewer-{viewer}") for one in pune.nodes))
        await asyncio.sleep(1)
        return counted(pune) == 150

    await until(is_counted)
    assert {other.reputation for one in pune.nodes for other in one.node.gossip.view().nodes} == {100}


@pytest.mark.nightly(but="embedded")
async def test_viewers_that_a_proxy_spreads_get_one_cap(start, get):
    pune = await start("pune", 2)
    pune.nodes[0].node.monsoon.order_override({"scope": "node", "name": "pune-0", "level": 1})

    async def caps_are(expected):
        await get(pune.url + MAIN), await get(pune.url + MAIN)
        fields = [(await get(pune.url + HIGH)).headers.get("CMSD-Dynamic", "") for _ in pune.nodes]
        await asyncio.sleep(0.2)
        return [one.partition("mb=")[2] for one in fields] == [expected] * 2

    await until(lambda: caps_are("800"))
    assert pune.nodes[1].node.monsoon.level == 0
    await until(lambda: [one.reason for one in pune.nodes[1].node.serving.health.own.capped] == ["shared"])
    pune.nodes[0].node.monsoon.order_override({"scope": "node", "name": "pune-0", "level": None})
    await until(lambda: caps_are("1000000"))


async def test_full_zone_sends_new_viewers_on_and_keeps_its_own(start, get, origin):
    origin.serve(
        "/live/own.mpd", MPD % b"<Location>/live/own.mpd?a=1</Location>", {"Cache-Control": "max-age=1"}
    )
    pune, delhi = await start("pune", 2, node__capacity="3"), await start("delhi")
    reloads = [
        location_of(await get(pune.url + path, path))
        for path in (f"/v1/route{MPD_PATH}", MPD_PATH, "/v1/route/live/own.mpd")
    ]

    async def is_full():
        for viewer in range(8):
            await get(pune.url + SEGMENT, f"viewer-{viewer}")
        await asyncio.sleep(0.3)
        view = pune.nodes[1].node.gossip.view()
        return counted(pune) >= 8 and all(view.node(f"pune-{number}").ratio > 1 for number in range(2))

    await until(is_full)
    for number, entry in enumerate((f"/v1/route{MAIN}", f"/v1/route{MPD_PATH}", MAIN) * 2):
        answer = await get(pune.url + entry, f"new-{number}")
        assert (answer.status, answer.redirects, answer.url.startswith(delhi.url)) == (200, 1, True), entry
    await asyncio.sleep(1.1)  # nginx asks the node for the MPDs again
    for number, url in enumerate(reloads * 2):  # no node knows these viewers
        answer = await get(url, f"admitted-{number}")
        assert (answer.status, answer.redirects, url.startswith(f"{pune.url}/live/")) == (200, 0, True), url


@pytest.mark.nightly(but="embedded")
@pytest.mark.parametrize("is_proxied", [True, False])
async def test_full_node_keeps_new_viewers_for_its_zone_only_behind_a_proxy(start, get, http, is_proxied):
    pune = await start("pune", 2, node__capacity="8", routing__trusted_proxies="127.0.0.1" * is_proxied)
    delhi, full = await start("delhi"), pune.nodes[0]

    async def is_full():
        for viewer in range(8):
            await get(full.url + SEGMENT, f"viewer-{viewer}")
        await asyncio.sleep(0.3)
        return counted(pune) == 8

    await until(is_full)
    await asyncio.sleep(0.1)
    for entry in (f"/v1/route{MAIN}", MAIN):  # as if the zone address led to this node
        fields = {"Host": pune.url.removeprefix("http://"), "User-Agent": entry}
        answer = await fetch(http, full.url + entry, headers=fields, allow_redirects=False)
        expected = (200, "") if is_proxied else (302, delhi.url + MAIN)
        assert (answer.status, answer.headers.get("Location", "").partition("?")[0]) == expected, entry


@pytest.mark.parametrize("form", ["hls", "dash"])
async def test_players_who_leave_an_overloaded_zone_belong_to_the_next_one(start, get, form):
    pune, delhi = await start("pune", node__capacity="4"), await start("delhi")
    paths = [f"/v1/steering/{form}/pune/{number}" for number in range(16)]

    async def moved():
        for viewer in range(10):
            await get(pune.url + SEGMENT, f"viewer-{viewer}")
        manifests = [orjson.loads((await get(pune.url + path)).body) for path in paths]
        found = {
            number: manifest["RELOAD-URI"]
            for number, manifest in enumerate(manifests)
            if manifest["PATHWAY-PRIORITY"][0] == address_name(delhi.url)
        }
        return len(found) == 8 and found

    for number, uri in (await until(moved)).items():
        assert uri == f"{delhi.url}/v1/steering/{form}/delhi/{number}"
        assert orjson.loads((await get(uri)).body)["PATHWAY-PRIORITY"][0] == address_name(delhi.url)


async def test_steering_pathways_are_zone_addresses(start, get, running):
    pune = await start("pune", 2, steering__enabled="true")
    delhi = await start("delhi", steering__enabled="true")
    pathways = [zone.url.removeprefix("http://").replace(":", "-") for zone in (pune, delhi)]
    main = await get(f"{pune.url}/v1/route{MAIN}")
    assert all(f"\n{zone.url}{LOW}\n".encode() in main.body for zone in (pune, delhi))
    assert not any(one.url.encode() in main.body for one in pune.nodes)
    server = re.search(r'SERVER-URI="(.*?)"', main.body.decode())[1]
    assert server.startswith(f"{pune.url}/v1/steering/")
    first = orjson.loads((await get(server)).body)
    assert (first["PATHWAY-PRIORITY"], first["RELOAD-URI"]) == ([*pathways, "."], server)

    async def order_at_delhi():
        return orjson.loads((await get(server.replace(pune.url, delhi.url))).body)["PATHWAY-PRIORITY"]

    await running.stop("pune-0")
    await until(lambda: nodes_for_viewers(delhi.nodes[0].node) == 2)
    assert await order_at_delhi() == [*pathways, "."]
    await running.stop("pune-1")

    async def has_moved():
        return await order_at_delhi() == [pathways[1], "."]

    await until(has_moved)


async def test_first_and_last_location_of_an_mpd_lead_to_the_preferred_zone(start, get, running):
    pune = await start("pune", steering__enabled="true", node__drain_s="3")
    delhi = await start("delhi", steering__enabled="true")
    reload_url = location_of(await get(f"{pune.url}/v1/route{MPD_PATH}"))

    async def leads_to(*zones):
        mpd = (await get(reload_url)).body.decode()
        return re.findall(r"<Location>(.*?)/live/", mpd) == [zone.url for zone in zones]

    assert await leads_to(pune, delhi, pune)
    stopping = asyncio.create_task(running.stop("pune-0"))
    await until(lambda: leads_to(delhi))
    await stopping


async def test_node_tells_its_health_and_weight_without_token_or_origin(
    start, get, origin, running, tmp_path
):
    agent, log = reserve_address(), tmp_path / "access.log"
    own = {"public__agent_bind": str(agent), "node__drain_s": "30", "log__access_path": str(log)}
    pune = await start("pune", node__capacity="100", **own)
    await start("west", node__capacity="400", public__zone_advertise=pune.url)
    asked = dict(origin.counts)

    async def told():
        reader, writer = await asyncio.open_connection(*agent)
        line, ready = await reader.read(), await get(f"{pune.nodes[0].url}/v1/ready")
        writer.close()
        return ready.status, ready.body, line

    assert await told() == (200, b"ready\n", b"ready 25%\n")
    reader, writer = await asyncio.open_connection(*pune.nodes[0].url.removeprefix("http://").split(":"))
    writer.write(b"GET /v1/ready HTTP/1.0\r\n\r\n")  # as HAProxy asks, without a Host
    assert (await reader.read()).endswith(b"\r\n\r\nready\n")
    writer.close()
    assert origin.counts == asked
    stopping = asyncio.create_task(running.stop("pune-0"))
    await until(lambda: pune.nodes[0].node._server.draining)
    assert await told() == (503, b"draining\n", b"drain\n")
    served = await get(pune.url + SEGMENT)
    assert (served.status, served.redirects) == (200, 0)
    await until(lambda: log.exists() and SEGMENT in log.read_text())
    assert "/v1/ready" not in log.read_text()
    stopping.cancel()


async def test_absolute_paths_and_redirects_of_the_origin_stay_in_a_routed_session(start, get, origin):
    key = b'#EXT-X-KEY:METHOD=AES-128,URI="/keys/1"\n#EXTINF'
    origin.serve(LOW, MEDIA.replace(b"7.m4s", SEGMENT.encode()).replace(b"#EXTINF", key), HLS)
    origin.serve("/live/moved.m3u8", b"", {"Location": MAIN, "Cache-Control": "max-age=1"}, status=302)
    origin.serve(MPD_PATH, (MPD % b"").replace(b'"v240/', b'"/live/v240/'), {"Cache-Control": "max-age=1"})
    pune, delhi = await start("pune", has_address=False), await start("delhi", has_address=False)
    _, playlist, segment = await play(get, f"{pune.url}/v1/route{MAIN}?zone=delhi")
    assert segment.url == delhi.url + SEGMENT
    assert b'URI="/keys/1"' in playlist.body  # a proxy may send it to another server
    assert (await get(f"{pune.url}/v1/route/live/moved.m3u8")).url == f"{pune.url}/v1/route{MAIN}"
    assert b'media="/v1/route/live/v240/' in (await get(f"{pune.url}/v1/route{MPD_PATH}")).body
    origin.serve("/live/own.mpd", MPD % b"<Location>/live/own.mpd</Location>", {"Cache-Control": "max-age=1"})
    url = f"{pune.url}/v1/route/live/own.mpd?zone=delhi"
    for _ in range(2):
        url = location_of(await get(url, "b"))
        assert url == f"{pune.url}/v1/route/edge-node=delhi-0/live/own.mpd"


@pytest.mark.parametrize("path", [MAIN, MPD_PATH])
async def test_a_viewer_starts_where_they_asked_and_is_steered_later(start, get, path, tmp_path):
    (places := tmp_path / "places").write_text("203.0.113.0/24 delhi\n")
    settings = {"steering__enabled": "true", "routing__places_file": str(places)}
    pune, delhi = await start("pune", 2, **settings), await start("delhi", **settings)
    here, there = address_name(pune.url), address_name(delhi.url)
    for _ in range(3):  # also if the node knows the viewer from an earlier start
        answer = await get(f"{pune.url}/v1/route{path}")
        assert answer.redirects == 0
        assert re.search('(?:PATHWAY-ID|defaultServiceLocation)="(.*?)"', answer.body.decode())[1] == here
        server = re.search(r"http://[\d.:]+/v1/steering/[\w/]+", answer.body.decode())[0]
        first = orjson.loads((await get(server)).body)
        later = orjson.loads((await get(first["RELOAD-URI"])).body)
        assert (first["TTL"], first["PATHWAY-PRIORITY"][:2]) == (12, [here, there])
        assert later["PATHWAY-PRIORITY"][:2] == [there, here]
        assert later["RELOAD-URI"].startswith(delhi.url)


@pytest.mark.parametrize("path", [MAIN, f"/v1/route{MAIN}", MPD_PATH])
async def test_a_session_that_begins_while_its_zone_is_down_moves_there_later(
    start, get, running, path, tmp_path
):
    (places := tmp_path / "places").write_text("203.0.113.0/24 delhi\n")
    settings = {"steering__enabled": "true", "routing__places_file": str(places)}
    pune = await start("pune", **settings)
    await start("delhi", **settings)

    async def begin(url, viewer):
        return re.search(r"http://[\d.:]+/v1/steering/[\w/]+", (await get(url, viewer)).body.decode())[0]

    async def prefers(server, zone):
        return orjson.loads((await get(server)).body)["PATHWAY-PRIORITY"][0] == address_name(zone.url)

    before = await begin(pune.url + MAIN, "before")
    await running.stop("delhi-0")
    await until(lambda: pune.nodes[0].node.serving.steering.shards.table.is_down("delhi"))
    meanwhile = await begin(pune.url + path, "meanwhile")
    assert await prefers(meanwhile, pune)

    delhi = await start("delhi", **settings)
    await until(lambda: prefers(meanwhile, delhi))
    assert await prefers(before, pune)


async def test_starts_of_other_zones_leave_room_and_need_steering(start, get, origin):
    origin.serve("/live/own.m3u8", MULTIVARIANT + b'#EXT-X-DEFINE:NAME="a",VALUE="b"\n', HLS)
    pune = await start("pune", steering__enabled="true", node__capacity="5")
    await start("delhi", steering__enabled="true")
    assert (await get(f"{pune.url}/v1/route/live/own.m3u8?zone=delhi")).redirects == 1
    answers = [await get(f"{pune.url}/v1/route{MAIN}?zone=delhi", f"guest-{number}") for number in range(6)]
    assert [answer.redirects for answer in answers] == [0, 0, 0, 0, 1, 1]
    assert (await get(pune.url + MAIN, "own")).redirects == 0


async def test_overflow_starts_in_a_full_zone_within_its_margin(start, get, monkeypatch):
    pune = await start("pune", steering__enabled="true", **PEAK)
    await start("delhi", steering__enabled="true", admission__kbps="1000000")
    await get(pune.url + MAIN)
    audience = MockAudience(pune.nodes[0], monkeypatch)
    for viewers, redirects in ((10, 0), (11, 1)):
        await audience.grow_to(viewers)
        for prefix in ("", "/v1/route"):
            answer = await get(pune.url + prefix + MAIN, f"{viewers}-{len(prefix)}")
            assert (answer.redirects, b'/start"' in answer.body) == (redirects, not redirects)


async def test_a_signed_stream_is_ready_in_another_zone_and_still_needs_a_token(start, get, origin, tmp_path):
    signer = Signer(tmp_path)
    settings = {
        "signing__keys_file": str(signer.file),
        "signing__required_prefixes": "/live/",
        "signing__authority": HOST,
    }
    pune, delhi = await start("pune", **settings), await start("delhi", **settings)
    url = f"{pune.url}{MAIN}?{TOKEN_FIELD}={signer.token()}"
    await asyncio.gather(*(get(url, str(number)) for number in range(30)))
    await until(lambda: all(zone.nodes[0].node.prewarm.unused_bytes for zone in (pune, delhi)))
    assert (await get(delhi.url + SEGMENT)).status == 403
    answer = await get(f"{delhi.url}{SEGMENT}?{TOKEN_FIELD}={signer.token()}")
    assert (answer.status, origin.counts[SEGMENT], origin.counts[HIGH]) == (200, 2, 0)
    assert [stream["path"] for stream in delhi.nodes[0].node.prewarm.status()["streams"]] == [MAIN]
