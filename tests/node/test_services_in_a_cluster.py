"""Several services in a cluster of three nodes: two hosts with their own origins and rules, which change meanwhile."""

import asyncio
import json
import time
from urllib.parse import urljoin, urlsplit

import pytest
from aiohttp import web

from cache.fake_origin import PretendOrigin
from http_client import Viewer, fetch
from running_node import joined
from wait import until

LIVE, VOD = "live.example.com", "vod.example.com"
SERVICES = """
[[services]]
name = "live"
hosts = ["live.example.com"]
origins = ["LIVE"]
origin_path = "/out/v1"
origin_host = "packager.internal"
origin_headers_file = "FOLDER/live"
query = "only channel"
ttl_max_s = 0

[[services]]
name = "vod"
hosts = ["*.example.com"]
origins = ["VOD"]
origin_headers_file = "FOLDER/vod"
query = "except sid"
ttl_min_s = 60
"""
MASTER = b"#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=1\n/out/v1/low/list.m3u8\n"
MEDIA = b"#EXTM3U\n#EXT-X-TARGETDURATION:4\n#EXTINF:4,\n/out/v1/low/7.ts\n#EXTINF:4,\n8.ts\n#EXT-X-ENDLIST\n"


class Site:
    """Three nodes in a zone, each with its own file, and the origins of two services."""

    def __init__(self, folder, running):
        self.live, self.vod = PretendOrigin(), PretendOrigin()
        self.files = {name: folder / f"{name}.toml" for name in "abc"}
        self.nodes = []
        self._folder = folder
        self._running = running

    async def start(self, **settings):
        for origin in (self.live, self.vod):
            await origin.start()
        for name in ("live", "vod"):
            (self._folder / name).write_text(f"X-Key: {name}\n")
        for name, file in self.files.items():
            file.write_text(self.services())
            own = {"node__zone": "west", "cache__services_file": str(file)}
            self.nodes.append(await self._running.start(name, **own, **settings))
        await joined(*self.nodes)

    def services(self):
        text = SERVICES.replace("LIVE", self.live.url).replace("VOD", self.vod.url)
        return text.replace("FOLDER", str(self._folder))


@pytest.fixture
async def site(tmp_path, running, request):
    """A parameter sets more settings of the nodes."""
    site = Site(tmp_path, running)
    await site.start(**getattr(request, "param", {}))
    yield site
    for origin in (site.live, site.vod):
        await origin.stop()


async def test_each_host_has_its_origin_and_rules(site, http):
    headers = {"Cache-Control": "max-age=10"}
    site.live.serve("/out/v1/a.mp4", b"live", headers)
    site.vod.serve("/a.mp4", b"vod", headers | {"Cache-Control": "max-age=0"})
    for node in site.nodes:
        viewer = Viewer(http, node.member.public)
        for session in "12":
            path = f"/a.mp4?channel=3&sid={session}"
            assert (await viewer.get(path, Host=LIVE)).body == b"live"
            assert (await viewer.get(path, Host=VOD)).body == b"vod"
        assert (await viewer.get("/a.mp4?channel=3", Host="other.example.org")).status == 404
    assert {one.query_string for one in (*site.live.seen, *site.vod.seen)} == {"channel=3"}
    assert {(one.headers["Host"], one.headers["X-Key"]) for one in site.live.seen} == {
        ("packager.internal", "live")
    }
    assert {one.headers["X-Key"] for one in site.vod.seen} == {"vod"}
    assert (len(site.live.seen), len(site.vod.seen)) == (6, 1)  # ttl_max_s = 0, ttl_min_s = 60


@pytest.mark.parametrize("site", [{"origin__check_path": "/up", "origin__check_s": "0.1"}], indirect=True)
async def test_health_checks_have_the_fields_of_the_service(site, http):
    async def answer(request):
        return web.Response(status=200 if request.headers.get("X-Key") == "live" else 403)

    site.live.on("/up", answer)

    async def states():
        view = json.loads((await fetch(http, f"{site.nodes[0].member.admin}/v1/view")).body)
        return {one["service"]: one["up"] for one in view["origins"] if one["checks"] > 3}

    await until(lambda: site.live.counts["/up"] > 12)
    await until(lambda: _equals(states, {"": False, "live": True, "vod": False}))


async def _equals(function, value):
    return await function() == value


async def test_viewers_fields_reach_the_origin_through_the_owner(site, http):
    for file in site.files.values():
        file.write_text(site.services() + 'forward_headers = ["X-Session"]\n')
    for node in site.nodes:
        node.services.reload()
    await until(lambda: all(node.services.table.named("vod").forward_headers for node in site.nodes))
    for number in range(12):
        site.vod.serve(f"/{number}.mp4", b"vod")
        await Viewer(http, site.nodes[0].member.public).get(f"/{number}.mp4", Host=VOD, X_Session="7")
    assert sum(node.cache.counters.peer_requests for node in site.nodes) > 0
    assert [one.headers.get("X-Session") for one in site.vod.seen] == ["7"] * 12


async def test_nodes_that_do_not_know_a_service_yet_are_not_asked_for_it(site, http):
    for name, node in zip("bc", site.nodes[1:], strict=True):
        site.files[name].write_text("")
        node.services.reload()
    await until(lambda: not any(node.cache.services.table.services for node in site.nodes[1:]))
    for number in range(12):
        site.vod.serve(f"/{number}.mp4", b"vod")
        assert (
            await Viewer(http, site.nodes[0].member.public).get(f"/{number}.mp4", Host=VOD)
        ).body == b"vod"
    assert site.nodes[0].cache.counters.peer_errors["other_service"] > 0


@pytest.mark.parametrize("redirected", [False, True])
async def test_absolute_paths_in_playlists_lead_to_the_service(site, http, redirected):
    for path, body in (
        ("main.m3u8", MASTER),
        ("low/list.m3u8", MEDIA),
        ("low/7.ts", b"7"),
        ("low/8.ts", b"8"),
    ):
        site.live.serve(f"/out/v1/{path}", body)
    url, host = f"{site.nodes[0].member.public}/main.m3u8", {"Host": LIVE}
    if redirected:
        viewer = Viewer(http, site.nodes[0].member.public)
        answer = await viewer.get("/v1/route?path=/main.m3u8", Host=LIVE)
        url, host = answer.headers["Location"], {}
        assert urlsplit(url).path == "/@live/main.m3u8"
    segments = []

    async def play(url):
        async with http.get(url, headers=host) as answer:
            body = await answer.read()
        if not body.startswith(b"#EXTM3U"):
            segments.append(body)
            return
        for line in body.decode().splitlines():
            if not line.startswith("#"):
                await play(urljoin(url, line))

    await play(url)
    assert segments == [b"7", b"8"]


@pytest.mark.nightly
async def test_a_changed_file_fails_no_request(site, http):
    """Nodes read the change one after the other, as files do not arrive everywhere at once."""
    new = PretendOrigin()
    await new.start()
    for origin, body in ((site.live, b"old"), (new, b"new")):

        async def answer(_, body=body):
            await asyncio.sleep(0.02)
            return web.Response(body=body)

        origin.otherwise = answer
    answers, done = [], asyncio.Event()

    async def view(node):
        viewer, number = Viewer(http, node.member.public), 0
        while not done.is_set():
            number += 1
            found = await viewer.get(f"/{node.member.name}{number}.mp4", Host=LIVE)
            answers.append((node.member.name, found.status, found.body))

    viewers = [asyncio.create_task(view(node)) for node in site.nodes for _ in range(2)]
    await until(lambda: len(answers) > 50)
    started_at = time.monotonic()
    changed = site.services().replace(site.live.url, new.url).replace('"/out/v1"', '"/v2"')
    for file in site.files.values():
        file.write_text(changed)
        await asyncio.sleep(0.5)
    await until(lambda: {body for _, _, body in answers[-50:]} == {b"new"}, 10)
    took_s = time.monotonic() - started_at - 1.5
    done.set()
    await asyncio.gather(*viewers)
    assert {status for _, status, _ in answers} == {200}
    assert took_s < 5
    # Idle connections are kept for 55 s, and the pool looks for older ones just as often.
    await until(lambda: all(one.transport is None for one in site.live.seen), 2 * 55)
    await new.stop()
