"""Origin requests while viewers arrive faster and faster at two zones of four real nodes (`serve.origin`)."""

import asyncio
import random
import signal
import statistics
import time
from collections import Counter
from collections.abc import AsyncIterator, Callable, Iterator, Sequence
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from dataclasses import dataclass

import aiohttp
from aiohttp import web

from loadtest.checks.bench.rows import Row, rows_about
from loadtest.load.nodes.client import http_client, wait_until_joined
from loadtest.load.nodes.cluster import Node, run_nodes, zoned_settings

_NODES, _ZONES = 8, 2
_SEGMENT_S = 1.0
_FIRST_NUMBER = 1000  # of the segments
_BODY = bytes(60_000)
_RENDITIONS = ("v240", "v480")
_PLAYLIST_SEGMENTS = 6
_FIRST_BYTE_S, _REST_S = 0.08, 0.1  # of an origin response
_RUN_S = 20.0
_VIEWERS_FIRST, _VIEWERS_LAST = 40, 240


class FlashCrowdOrigin:
    """Publishes segments by the clock, and counts the requests for each; `on_segment` gets path and `CDN-Loop`."""

    def __init__(self) -> None:
        self.requests: Counter[str] = Counter()
        self.on_segment: Callable[[str, str], None] = lambda _path, _cdn_loop: None
        self._start = time.monotonic()

    @property
    def newest(self) -> int:
        """Number of the newest segment."""
        return _FIRST_NUMBER + int((time.monotonic() - self._start) / _SEGMENT_S)

    async def handle(self, request: web.BaseRequest) -> web.StreamResponse:
        """Send a playlist, or a segment in two parts with a pause between them."""
        path = request.rel_url.raw_path
        rendition, name = path.split("/")[-2:]
        if name == "main.m3u8":
            return self._playlist()
        self.requests[path] += 1
        self.on_segment(path, request.headers.get("CDN-Loop", ""))
        await asyncio.sleep(_FIRST_BYTE_S)
        if rendition not in _RENDITIONS or _number_in(name) > self.newest:
            return web.Response(status=404)
        headers = {
            "Content-Type": "video/mp4",
            "Cache-Control": "max-age=60",
            "Content-Length": str(len(_BODY)),
        }
        response = web.StreamResponse(headers=headers)
        half = len(_BODY) // 2
        with suppress(ConnectionError):  # the node was killed
            await response.prepare(request)
            await response.write(_BODY[:half])
            await asyncio.sleep(_REST_S)
            await response.write(_BODY[half:])
        return response

    def _playlist(self) -> web.Response:
        first = self.newest - _PLAYLIST_SEGMENTS + 1
        lines = ["#EXTM3U", f"#EXT-X-TARGETDURATION:{int(_SEGMENT_S)}", f"#EXT-X-MEDIA-SEQUENCE:{first}"]
        for number in range(first, first + _PLAYLIST_SEGMENTS):
            lines += [f"#EXTINF:{_SEGMENT_S},", f"{number}.m4s"]
        return web.Response(text="\n".join(lines), content_type="application/vnd.apple.mpegurl")


class _Viewers:
    """Each viewer follows the playlist of one rendition, and fetches its last segment as soon as it is new."""

    def __init__(self, nodes: Sequence[Node], session: aiohttp.ClientSession) -> None:
        self.failed = 0  # requests
        self._nodes, self._session = nodes, session
        self._rng = random.Random(1)
        self._end = 0.0

    async def watch(self, seconds: float) -> None:
        """Let viewers arrive at a growing rate until the time is over."""
        start = time.monotonic()
        self._end = start + seconds
        async with asyncio.TaskGroup() as group:
            for number in range(_VIEWERS_LAST):
                share = max(0.0, (number - _VIEWERS_FIRST) / (_VIEWERS_LAST - _VIEWERS_FIRST))
                due = start + 0.8 * seconds * share**0.5  # half of them in the last quarter of the rise
                rendition = _RENDITIONS[number % len(_RENDITIONS)]
                group.create_task(self._watch_one(due, self._rng.random(), rendition))

    async def _watch_one(self, due: float, phase: float, rendition: str) -> None:
        await asyncio.sleep(max(0.0, due - time.monotonic()))
        played, url = "", self._choose_node()
        while time.monotonic() < self._end:
            playlist = await self._fetch(f"{url}/live/{rendition}/main.m3u8")
            if not playlist:
                url = self._choose_node()
                continue
            newest = playlist.rstrip().rpartition(b"\n")[2].decode()
            if newest != played:
                await self._fetch(f"{url}/live/{rendition}/{newest}")
                played = newest
            await asyncio.sleep(_SEGMENT_S * (0.5 + 0.2 * phase))

    def _choose_node(self) -> str:
        return self._rng.choice([one.public_url for one in self._nodes if one.process.running])

    async def _fetch(self, url: str) -> bytes:
        """The body; empty, and counted, if the request fails."""
        with suppress(aiohttp.ClientError, TimeoutError):
            async with self._session.get(url) as response:
                body = await response.read()
                if response.status == 200:
                    return body
        self.failed += 1
        await asyncio.sleep(0.05)
        return b""


@dataclass(frozen=True, slots=True)
class OriginRequests:
    """Requests to the origin for one segment and zone, and what the viewers got."""

    mean: float
    failed: int


def origin_requests() -> Iterator[Row]:
    """`serve.origin`: with healthy nodes, and with the death of a node that is filling."""
    for name, what, measure, target in (
        ("healthy", "all healthy", _healthy, 1.0),
        ("owner", "an owner killed during a fill", _with_dead_owner, 1.2),
    ):
        requests = asyncio.run(measure())
        yield from rows_about(
            f"flash crowd, 2 zones of 4 nodes, {what}",
            f"serve.origin.{name}",
            ("mean", "origin requests per segment and zone", requests.mean, "requests", target),
            ("failed", "failed requests of viewers", requests.failed, "requests"),
        )


async def _healthy() -> OriginRequests:
    async with _nodes_and_origin() as (nodes, origin):
        return await _measure(nodes, origin)


async def _with_dead_owner() -> OriginRequests:
    """Kill the first node of the first zone that requests a segment of the second half, before it has received it."""
    async with _nodes_and_origin() as (nodes, origin):
        zone = {one.name: one for one in nodes if one.zone == nodes[0].zone}
        first = origin.newest + int(_RUN_S / 2 / _SEGMENT_S)

        def kill(path: str, cdn_loop: str) -> None:
            name = cdn_loop.rpartition(",")[2].strip()
            if _number_in(path) >= first and name in zone and all(one.process.running for one in nodes):
                call_later = asyncio.get_running_loop().call_later
                call_later(_FIRST_BYTE_S + _REST_S / 2, zone[name].process.signal, signal.SIGKILL)

        origin.on_segment = kill
        requests = await _measure(nodes, origin)
        if all(one.process.running for one in nodes):
            raise RuntimeError("no node of the zone requested a segment from the origin, so none was killed")
        return requests


@asynccontextmanager
async def _nodes_and_origin() -> AsyncIterator[tuple[Sequence[Node], FlashCrowdOrigin]]:
    async with AsyncExitStack() as stack:
        origin = FlashCrowdOrigin()
        runner = web.ServerRunner(web.Server(origin.handle, access_log=None))
        await runner.setup()
        stack.push_async_callback(runner.cleanup)
        await web.TCPSite(runner, "127.0.0.1", 0).start()
        url = f"http://127.0.0.1:{runner.addresses[0][1]}"
        nodes = stack.enter_context(run_nodes(url, zoned_settings(_NODES, _ZONES)))
        await wait_until_joined(nodes)
        yield nodes, origin


async def _measure(nodes: Sequence[Node], origin: FlashCrowdOrigin) -> OriginRequests:
    first = origin.newest + 1
    async with http_client() as session:
        viewers = _Viewers(nodes, session)
        await viewers.watch(_RUN_S)
    numbers = range(first, origin.newest - 1)
    counts = [
        origin.requests[f"/live/{name}/{number}.m4s"] / _ZONES for name in _RENDITIONS for number in numbers
    ]
    return OriginRequests(statistics.fmean(counts), viewers.failed)


def _number_in(path: str) -> int:
    return int(path.rpartition("/")[2].partition(".")[0])
