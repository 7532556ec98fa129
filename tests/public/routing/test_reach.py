"""Without a setting, a viewer gets content steering only if they have a choice of URLs that they can reach."""

import m3u8
import orjson
import pytest

from http_client import Viewer
from wait import until

MAIN = "/live/main.m3u8"
MPD = "/live/main.mpd"
MULTIVARIANT = b"#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=800000\nv240/playlist.m3u8\n"
HOSTS = ("http://10.0.0.1:7780", "http://10.0.0.2:7780", "http://10.0.0.3:7780")
NAMES = ("https://a.cdn.test", "https://b.cdn.test")
AT_FIRST = {"Host": "10.0.0.1:7780"}


@pytest.fixture
async def origin(origin):
    origin.serve(MAIN, MULTIVARIANT, {"Cache-Control": "max-age=60"})
    origin.serve(MPD, b'<MPD type="dynamic" minimumUpdatePeriod="PT2S"><Period id="1"/></MPD>')
    return origin


@pytest.fixture
def start(running, http):
    """Starts a node for each URL that viewers are to get; returns a client of each, which uses loopback."""

    async def start(urls, field="public__advertise", **settings):
        viewers = []
        for number, url in enumerate(urls):
            node = await running.start(f"n{number}", **({"node__zone": "pune", field: url} | settings))
            viewers.append(Viewer(http, f"http://{node.config.public.bind}"))

        def knows_all(node):
            return sum(other.takes_viewers for other in node.serving.steering.shards.table.view.nodes) == len(
                urls
            )

        await until(lambda: all(map(knows_all, running.nodes.values())))
        return viewers

    return start


async def is_steered(viewer, path=MAIN, **fields):
    answer = await viewer.get(path, **fields)
    assert answer.status == 200
    return b"STEERING" in answer.body


@pytest.mark.parametrize("prefix", ["", "/v1/route"])
async def test_viewer_at_a_host_learns_of_the_others(start, prefix):
    first, *_ = await start(HOSTS)
    playlist = m3u8.loads((await first.get(prefix + MAIN, **AT_FIRST)).body.decode())
    assert {variant.uri for variant in playlist.playlists} >= {
        f"{url}/live/v240/playlist.m3u8" for url in HOSTS
    }
    assert "edge-node" not in playlist.dumps()


async def test_routed_mpd_is_reloaded_at_the_preferred_host(start):
    first, *_ = await start(HOSTS)
    text = (await first.get(f"/v1/route{MPD}", **AT_FIRST)).body.decode()
    preferred = HOSTS[int(text.partition('defaultServiceLocation="n')[2][0])]
    assert text.partition("<Location")[2].partition(">")[2].startswith(f"{preferred}{MPD}?edge-shard=")


async def test_players_ask_a_host_at_which_they_do_not_play(start):
    viewers = await start(HOSTS)
    for viewer in viewers:
        manifest = orjson.loads((await viewer.get("/v1/steering/hls/pune/3")).body)
        preferred = HOSTS[int(manifest["PATHWAY-PRIORITY"][0][1])]
        assert manifest["RELOAD-URI"].removesuffix("/v1/steering/hls/pune/3") in set(HOSTS) - {preferred}


async def test_routed_viewer_is_steered_in_the_zone_that_routing_has_chosen(start, running):
    first, *_ = await start(HOSTS[:2])
    await running.start("far", public__advertise=HOSTS[2])
    await until(lambda: running.nodes["n0"].serving.steering.shards.table.has_zone("far"))

    async def preferred():
        body = (await first.get(f"/v1/route{MAIN}?zone=far", **AT_FIRST)).body
        return m3u8.loads(body.decode()).content_steering.pathway_id == "far"

    await until(preferred)


async def test_routed_viewer_stays_with_the_node_of_their_provider(start):
    first, *_ = await start(HOSTS, node__isp="jio")
    assert b"edge-node=" in (await first.get(f"/v1/route{MAIN}?isp=jio", **AT_FIRST)).body


async def test_viewer_who_has_come_another_way_gets_the_playlist_as_it_is(start):
    first, *_ = await start(HOSTS)
    for fields in (
        {"Host": "video.example.com"},
        AT_FIRST | {"X-Forwarded-For": "192.0.2.1"},
        AT_FIRST | {"X-Forwarded-Proto": "https"},
        AT_FIRST | {"CDN-Loop": "cloudflare"},
        AT_FIRST | {"Via": "2.0 abc.cloudfront.net"},
        AT_FIRST | {"Cookie": "URISigningPackage=a.b.c"},
    ):
        assert (await first.get(MAIN, **fields)).body == MULTIVARIANT, fields
        assert b"edge-node=" in (await first.get(f"/v1/route{MAIN}", **fields)).body, fields


@pytest.mark.parametrize(
    "urls",
    [
        HOSTS[:1],
        ("http://127.0.0.1:7780", "http://127.0.0.2:7780"),
        ("http://a.cdn.test", HOSTS[1]),
        ("https://a.cdn.test", "http://b.cdn.test"),
    ],
    ids=["one node", "loopback", "private", "without TLS"],
)
async def test_viewer_is_not_steered_without_another_url_of_the_same_kind(start, urls):
    first, *_ = await start(urls)
    assert not await is_steered(first, Host=urls[0].partition("//")[2])


@pytest.mark.parametrize(
    ("urls", "host", "expected"),
    [
        (NAMES, "a.cdn.test", True),
        (NAMES, "cdn.test", True),
        (NAMES, "video.example.com", False),
        (NAMES[:1] * 2, "a.cdn.test", False),
    ],
)
async def test_viewer_at_a_zone_address_is_steered_if_there_is_another(start, urls, host, expected):
    first, *_ = await start(urls, "public__zone_advertise", routing__trusted_proxies="127.0.0.1")
    assert await is_steered(first, f"/v1/route{MAIN}", Host=host, X_Forwarded_Proto="https") == expected


@pytest.mark.parametrize("enabled", [True, False])
async def test_a_setting_applies_to_all_viewers(start, enabled):
    first, *_ = await start(HOSTS, steering__enabled=str(enabled).lower())
    assert await is_steered(first, **AT_FIRST) == enabled
    assert await is_steered(first, Host="video.example.com") == enabled
    assert await is_steered(first, f"/v1/route{MAIN}", **AT_FIRST) == enabled
    assert not await is_steered(first, f"/v1/route{MAIN}", Host="video.example.com")
