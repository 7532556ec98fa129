"""Other CDNs get the viewers for whom running nodes have no room."""

import time

import pytest
from aiohttp import web
from aiohttp.test_utils import TestServer

from edge.config import MonsoonConfig
from edge.decide.overload.policy import policy_for_level
from edge.http.explain import EXPLAIN
from wait import until

MAIN = "/live/main.m3u8"
MULTIVARIANT = b"#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=300000\nlow.m3u8\n"


class MockCdn:
    """Stands for a commercial CDN: counts health checks, and fails them on demand."""

    def __init__(self):
        self.status = 200
        self.checks = 0
        app = web.Application()
        app.router.add_get("/health", self._health)
        self.server = TestServer(app, host="127.0.0.1")

    async def _health(self, _request):
        self.checks += 1
        return web.Response(status=self.status)


@pytest.fixture
async def mock_cdn():
    cdn = MockCdn()
    async with cdn.server:
        yield cdn


@pytest.fixture
def origin(origin):
    origin.serve(MAIN, MULTIVARIANT, {"Content-Type": "application/vnd.apple.mpegurl"})
    return origin


@pytest.fixture
def ask(http):
    async def ask(node, viewer, path=MAIN, **fields):
        headers = {"CMCD-Session": f'sid="{viewer}"', **fields}
        async with http.get(node.member.public + path, headers=headers, allow_redirects=False) as answer:
            return answer.status, answer.headers.get("Location", ""), answer.headers.get("Edge-Route", "")

    return ask


def write(path, text):
    path.write_text(text)
    return str(path)


async def test_a_full_node_sends_new_sessions_to_the_cdn_up_to_its_bound(running, ask, tmp_path):
    file = write(
        tmp_path / "services.toml",
        '[[cdns]]\nname = "backup"\nurl = "https://cdn.example.com/edge/"\nmax_mbps = 2\nviewer_kbps = 1000\n',
    )
    pune = await running.start("pune", node__capacity="1", cache__services_file=file)
    assert (await ask(pune, "a"))[0] == 200
    location = f"https://cdn.example.com/edge{MAIN}"
    assert await ask(pune, "b") == (302, location, "backup; no node has capacity")
    assert await ask(pune, "c", f"{MAIN}?a=1&edge-moved=1") == (
        302,
        f"{location}?a=1",
        "backup; no node has capacity",
    )
    assert (await ask(pune, "d"))[0] == 503
    assert (await ask(pune, "a"))[0] == 200
    # Viewers who are watching already do not mean that there is room.
    assert pune.cdns.selector.overflowing == {1.0}


async def test_route_sends_viewers_to_the_cdn_while_all_nodes_are_full(running, ask, http, tmp_path):
    text = '[[cdns]]\nname = "backup"\nurl = "https://cdn.example.com"\n'
    pune = await running.start(
        "pune", node__capacity="1", cache__services_file=write(tmp_path / "services.toml", text)
    )
    assert (await ask(pune, "a"))[0] == 200
    await until(lambda: pune.gossip.view().node("pune").load.value.streams == 1)
    url = f"https://cdn.example.com{MAIN}?a=1"
    assert await ask(pune, "b", f"/v1/route?path={MAIN}&a=1") == (302, url, "backup; no node has capacity")
    async with http.get(f"{pune.member.public}/v1/route?path={MAIN}&a=1&format=json") as answer:
        found = await answer.json()
    assert (found["node"], found["url"], found["reason"]) == ("backup", url, "no node has capacity")
    assert pune.serving.routes.refused == 0


async def test_failover_gets_viewers_only_if_no_node_takes_them(running, ask, tmp_path):
    text = '[[cdns]]\nname = "backup"\nurl = "https://cdn.example.com"\nrole = "failover"\n'
    pune = await running.start(
        "pune", node__capacity="1", cache__services_file=write(tmp_path / "services.toml", text)
    )
    assert (await ask(pune, "a"))[0] == 200
    await until(lambda: pune.gossip.view().node("pune").load.value.streams == 1)
    assert (await ask(pune, "b", f"/v1/route?path={MAIN}"))[0] == 503
    pune._publisher.draining = True
    await until(lambda: not pune.gossip.view().node("pune").takes_viewers)
    pune.serving.routes.router.refresh()
    location = f"https://cdn.example.com{MAIN}"
    assert await ask(pune, "b", f"/v1/route?path={MAIN}") == (302, location, "backup; no node takes viewers")


async def test_a_degraded_node_sends_new_sessions_to_the_cdn(running, ask, tmp_path):
    text = '[[cdns]]\nname = "backup"\nurl = "https://cdn.example.com"\n'
    pune = await running.start(
        "pune", node__capacity="10", cache__services_file=write(tmp_path / "services.toml", text)
    )
    for number in range(9):
        assert (await ask(pune, f"viewer-{number}"))[0] == 200
    pune.serving.overload.policy = policy_for_level(3, MonsoonConfig())
    assert await ask(pune, "new") == (302, f"https://cdn.example.com{MAIN}", "backup; no node has capacity")
    assert (await ask(pune, "viewer-1"))[0] == 200


async def test_an_unhealthy_cdn_gets_nobody(running, ask, mock_cdn, tmp_path):
    url = str(mock_cdn.server.make_url("")).rstrip("/")
    text = f'[[cdns]]\nname = "backup"\nurl = "{url}"\ncheck_path = "/health"\ncheck_s = 1\ncheck_timeout_s = 1\n'
    file = write(tmp_path / "services.toml", text)
    pune = await running.start("pune", node__capacity="1", cache__services_file=file)
    [state] = pune.cdns.selector.states
    assert (await ask(pune, "a"))[0] == 200
    await until(lambda: state.checks)
    assert (await ask(pune, "b"))[0] == 302
    mock_cdn.status = 500
    await until(lambda: not state.healthy, 10)
    assert (await ask(pune, "c"))[0] == 503
    mock_cdn.status = 200
    await until(lambda: state.healthy, 10)
    assert (await ask(pune, "c"))[0] == 302
    assert state.checks_failed >= 2


async def test_a_fixed_share_of_new_sessions_uses_the_cdn(running, ask, tmp_path):
    text = '[[cdns]]\nname = "other"\nurl = "https://cdn.example.com"\nrole = "share"\npercent = 50\n'
    pune = await running.start("pune", cache__services_file=write(tmp_path / "services.toml", text))
    statuses = [(await ask(pune, f"viewer-{number}"))[0] for number in range(60)]
    assert 15 < statuses.count(302) < 45
    assert statuses.count(200) + statuses.count(302) == 60


@pytest.mark.parametrize("path", [MAIN, f"/v1/route{MAIN}", f"/v1/route?path={MAIN}"])
@pytest.mark.parametrize("role", ["overflow", "failover"])
async def test_header_of_the_doctor_avoids_a_share_but_gets_no_room(running, ask, tmp_path, path, role):
    text = '[[cdns]]\nname = "present"\nurl = "https://present.example.com"\nrole = "share"\npercent = 100\n'
    text += f'[[cdns]]\nname = "backup"\nurl = "https://cdn.example.com"\nrole = "{role}"\n'
    pune = await running.start(
        "pune", node__capacity="1", cache__services_file=write(tmp_path / "services.toml", text)
    )
    assert (await ask(pune, "a", **{EXPLAIN: "1"}))[0] == 200
    await until(lambda: pune.gossip.view().node("pune").load.value.streams == 1)
    pune.serving.routes.router.refresh()
    full = (302, f"https://cdn.example.com{MAIN}") if role == "overflow" else (503, "")
    assert (await ask(pune, "b", path, **{EXPLAIN: "1"}))[:2] == full
    assert (await ask(pune, "c", path))[:2] == (302, f"https://present.example.com{MAIN}")


async def test_a_changed_file_is_used_and_a_wrong_one_is_not(running, tmp_path):
    path = tmp_path / "services.toml"
    text = '[[cdns]]\nname = "a"\nurl = "https://cdn.example.com"\n'
    pune = await running.start("pune", cache__services_file=write(path, text))
    write(path, text.replace('"a"', '"new"'))
    await until(lambda: [one.cdn.name for one in pune.cdns.selector.states] == ["new"], 10)
    write(path, text.replace("https", "ftp"))
    await until(lambda: pune.services.files.failures, 10)
    assert [one.cdn.name for one in pune.cdns.selector.states] == ["new"]


async def test_players_are_steered_to_the_cdn_last(running, http, tmp_path):
    text = (
        '[[services]]\nname = "live"\nhosts = ["live.example.com"]\n'
        '[[cdns]]\nname = "backup"\nurl = "https://cdn.example.com/edge"\n'
    )
    file = write(tmp_path / "services.toml", text)
    pune = await running.start("pune", steering__enabled="true", cache__services_file=file)
    await until(lambda: pune.gossip.view().node("pune").load)
    async with http.get(pune.member.public + MAIN, headers={"Host": "live.example.com"}) as answer:
        playlist = await answer.text()
    assert f"{pune.member.public}/@live/live/low.m3u8" in playlist
    assert "https://cdn.example.com/edge/live/low.m3u8" in playlist
    assert 'PATHWAY-ID="cdn-backup"' in playlist
    async with http.get(f"{pune.member.public}/v1/steering/hls/pune/0") as answer:
        manifest = await answer.json(content_type=None)
    assert manifest["PATHWAY-PRIORITY"] == ["pune", "cdn-backup", "."]


async def test_all_nodes_together_stay_within_the_bound(running, ask, tmp_path):
    text = '[[cdns]]\nname = "backup"\nurl = "https://cdn.example.com"\nmax_mbps = 9\nviewer_kbps = 1000\n'
    file = write(tmp_path / "services.toml", text)
    nodes = await running.start_nodes("pune", "agra", "goa", node__capacity="1", cache__services_file=file)
    for node in nodes:
        assert (await ask(node, node.member.name))[0] == 200
    views = [node.gossip.view for node in nodes]
    await until(lambda: all(one.load and one.load.value.streams for view in views for one in view().nodes))
    answers = [await ask(node, f"{node.member.name}-{number}") for number in range(12) for node in nodes]
    at_cdn = [one for one in answers if one[1].startswith("https://cdn.example.com")]
    assert len(at_cdn) == 9
    assert [state.viewers(time.monotonic()) for node in nodes for state in node.cdns.selector.states] == [
        3
    ] * 3


@pytest.mark.parametrize(
    ("report", "kbps"),
    [
        ("_HLS_pathway=%22cdn-near%22&_HLS_throughput=1000000", 1000),
        ("_HLS_pathway=cdn-near&_HLS_throughput=9000000&CMCD=bs", 0),
        ("_DASH_pathway=%22b,cdn-near%22&_DASH_throughput=%229000000,1000000%22", 1000),
    ],
)
@pytest.mark.parametrize("network", ["192.0.2.", "2001:db8::"], ids=["many clients", "one client"])
async def test_throughput_at_a_cdn_is_shown_and_moves_nobody(
    running, ask, http, tmp_path, report, kbps, network
):
    file = write(
        tmp_path / "services.toml",
        "".join(
            f'[[cdns]]\nname = "{name}"\nurl = "https://{name}.example.com"\n' for name in ("near", "far")
        ),
    )
    pune = await running.start(
        "pune",
        node__capacity="1",
        node__zone="west",
        cache__services_file=file,
        steering__enabled="true",
        routing__trusted_proxies="127.0.0.1",
    )
    assert (await ask(pune, "a"))[0] == 200
    assert (await ask(pune, "b"))[2] == "near; no node has capacity"
    for number in range(40):  # players at `near`, then at nodes
        query = report if number % 2 else "_HLS_pathway=pune&_HLS_throughput=9000000"
        headers = {"X-Forwarded-For": f"{network}{number}", "User-Agent": str(number)}
        url = f"{pune.member.public}/v1/steering/hls/west/0?{query}"
        assert (await http.get(url, headers=headers)).status == 200
    medians = [state.reports.median_kbps(time.monotonic()) for state in pune.cdns.selector.states]
    assert medians == [None if ":" in network else kbps, None]
    assert (await ask(pune, "c"))[2] == "near; no node has capacity"


@pytest.mark.parametrize("path", [MAIN, f"/v1/route?path={MAIN}", f"/v1/route{MAIN}"])
async def test_excluded_viewer_is_not_sent_to_the_cdn(running, ask, tmp_path, path):
    cdn = '[[cdns]]\nname = "partner"\nurl = "https://cdn.example.com"\nrole = "share"\npercent = 100\n'
    cdn += "checks_access = true\n"
    service = '[[services]]\nname = "live"\npaths = ["/live/"]\nallow = ["1.0.0.0/8"]\n'
    file = write(tmp_path / "services.toml", cdn + service)
    pune = await running.start("pune", cache__services_file=file, routing__trusted_proxies="127.0.0.1")
    assert "cdn.example.com" in (await ask(pune, "a", path, **{"X-Forwarded-For": "1.0.0.1"}))[1]
    assert "cdn.example.com" not in (await ask(pune, "b", path, **{"X-Forwarded-For": "2.0.0.1"}))[1]
