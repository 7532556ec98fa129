"""The steps of "Begin beside your present CDN" in docs/other-cdns.md, with nodes and simulated players."""

import asyncio
import random
import time

import pytest
from aiohttp import web
from aiohttp.test_utils import TestServer

from edge.config import TOKEN_FIELD
from edge.demo.origin import media
from edge.demo.origin.server import Origin
from edge.player.access import Access, Ticket
from edge.player.counts import Counts
from edge.player.viewer import PLAYERS, Viewer, ViewerProfile
from node.routing.beside_a_cdn import BEGIN, GO_BACK, RAISE, follow
from public.signing.signer import Signer
from running_node import Running
from wait import until

MAIN = "/live/main.m3u8"
SEGMENT_S = 2
WATCH_S = 30


class PresentCdn(TestServer):
    """A mock that serves the stream. If it has a token, it wants that in the query, or in the cookie that it sets."""

    def __init__(self):
        self.token = ""
        app = Origin(media.load()).app()
        app.middlewares.append(self._authorize)
        super().__init__(app)

    @web.middleware
    async def _authorize(self, request, handler):
        if request.query.get(TOKEN_FIELD, request.cookies.get("session", "")) != self.token:
            return web.Response(status=403)
        response = await handler(request)
        response.set_cookie("session", self.token)
        return response


class Pilot:
    """Two nodes beside the CDN."""

    def __init__(self, running, cdn, http):
        self.running, self._http = running, http
        self.counts = Counts()
        self._node = running.nodes["pune"]
        self._query = f"?{TOKEN_FIELD}={cdn.token}" if cdn.token else ""
        self.cdn_host = f"{cdn.host}:{cdn.port}"
        self.cdn_url = f"http://{self.cdn_host}{MAIN}{self._query}"
        self.url = f"{self._node.member.public}/v1/route{MAIN}{self._query}"

    async def follow(self, block):
        await follow(block, self._node, f"http://{self.cdn_host}")

    async def kept(self, viewers):
        """Those of the viewers whose new sessions stay at the nodes."""
        found = set()
        for viewer in viewers:
            headers = {"User-Agent": f"player {viewer}"}
            async with self._http.get(self.url, headers=headers, allow_redirects=False) as response:
                if response.status == 200:
                    found.add(viewer)
                else:
                    assert response.headers["Location"] == self.cdn_url
        return found

    def watch(self, group, numbers):
        """Start players of each kind, which load the CDN's URL after a fatal error."""
        viewers = []
        for number in numbers:
            player = list(PLAYERS)[number % len(PLAYERS)]
            profile = ViewerProfile(
                (self.url, self.cdn_url), Ticket(Access(), number), screen=(0, 4), player=player
            )
            viewers.append(Viewer(profile, self.counts, None, random.Random(number), time.monotonic()))
            group.create_task(viewers[-1].watch(time.monotonic() + WATCH_S))
        return viewers


@pytest.fixture(params=["free", "tokens"])
async def pilot(request, http, tmp_path):
    async with TestServer(Origin(media.load()).app()) as origin, PresentCdn() as cdn:
        settings = {}
        if request.param == "tokens":
            signer = Signer(tmp_path)
            cdn.token = signer.token(cdniuc="regex:https?://[^/]*/live/.*")
            settings |= {"signing__keys_file": str(signer.file), "signing__required_prefixes": "/live/"}
        running = Running(f"http://{origin.host}:{origin.port}")
        await running.start_nodes("pune", "delhi", **settings)
        await asyncio.sleep(2)
        yield Pilot(running, cdn, http)
        await running.end()


@pytest.mark.sim
async def test_nodes_get_their_share_of_new_sessions(pilot):
    await pilot.follow(BEGIN)
    assert len(await pilot.kept(range(300))) == pytest.approx(15, abs=8)
    await pilot.follow(RAISE)
    assert len(await pilot.kept(range(300, 500))) == pytest.approx(100, abs=15)
    await pilot.follow(GO_BACK)
    assert not await pilot.kept(range(500, 600))


@pytest.mark.sim
@pytest.mark.nightly(but="tokens-stop")
@pytest.mark.parametrize("how", ["stop", "crash"])
async def test_running_sessions_go_back(pilot, how):
    await pilot.follow(BEGIN)
    await pilot.follow(RAISE)
    async with asyncio.TaskGroup() as group:
        viewers = pilot.watch(group, range(8))
        await until(lambda: all(viewer.segments > 8 for viewer in viewers))
        at_nodes = [number for number, viewer in enumerate(viewers) if viewer.host != pilot.cdn_host]
        assert len({number % len(PLAYERS) for number in at_nodes}) == len(PLAYERS)
        if how == "stop":
            await pilot.follow(GO_BACK)
        await asyncio.gather(*map(getattr(pilot.running, how), pilot.running.nodes))
        viewers += pilot.watch(group, range(8, 10))
    assert {viewer.host for viewer in viewers} == {pilot.cdn_host}
    counts = pilot.counts.counts
    assert (counts["gave_up"], counts["failed_starts"]) == (0, 0)
    # A player's retries take about as long as its buffer lasts.
    assert counts["stalls"] <= len(at_nodes)
    assert counts["stalled_s"] < SEGMENT_S * len(at_nodes)
