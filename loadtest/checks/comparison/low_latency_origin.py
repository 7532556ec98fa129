"""`python -m loadtest.checks.comparison.low_latency_origin`: the stream of `edge origin` as low-latency HLS.

A part is a quarter of a segment's bytes. Only the load test's viewers can play that, since they decode nothing.
"""

import asyncio
import time

from aiohttp import web

from edge.demo.origin import media, playlist
from loadtest.checks.bench.servers.paced_origin import PART_S, PARTS, live_playlist
from loadtest.checks.comparison.topology import ORIGIN, PUBLIC_PORT, STREAM_PATH

_PLAYLIST = "application/vnd.apple.mpegurl"
_HELD_MAX_S = 6.0  # three target durations, as RFC 8216bis §6.2.5.2 says
_LATE_S = 0.002  # timers may be slightly early


class LowLatencyOrigin:
    """Holds the requests for a playlist or a part that does not exist yet."""

    def __init__(self) -> None:
        self._library = media.load()
        self._requests = 0

    def app(self) -> web.Application:
        """The aiohttp application."""
        app = web.Application()
        app.router.add_get(STREAM_PATH, self._multivariant)
        app.router.add_get("/live/{track}/playlist.m3u8", self._playlist)
        app.router.add_get("/live/{track}/init.mp4", self._init)
        app.router.add_get(r"/live/{track}/{kind:part|segment}-{number:\d{1,12}}.m4s", self._media)
        app.router.add_get("/_origin/requests", self._count)
        return app

    async def _multivariant(self, _request: web.Request) -> web.Response:
        return self._respond(playlist.multivariant(self._library).encode(), _PLAYLIST, 60)

    async def _playlist(self, request: web.Request) -> web.Response:
        number, part = request.query.get("_HLS_msn", ""), request.query.get("_HLS_part", str(PARTS - 1))
        if is_held := number.isdecimal() and part.isdecimal():
            await _wait_for_part(int(number) * PARTS + int(part))
        text = live_playlist(time.time(), has_parts=True)
        return self._respond(text.encode(), _PLAYLIST, 12 if is_held else 1)

    async def _init(self, request: web.Request) -> web.Response:
        track = self._track(request)
        return self._respond(track.init, f"{track.kind}/mp4", 3600)

    async def _media(self, request: web.Request) -> web.Response:
        track, number = self._track(request), int(request.match_info["number"])
        if request.match_info["kind"] == "segment":
            await _wait_for_part((number + 1) * PARTS - 1)
            body = self._library.segment(track, number)
        else:
            await _wait_for_part(number)
            whole, index = self._library.segment(track, number // PARTS), number % PARTS
            body = whole[index * len(whole) // PARTS : (index + 1) * len(whole) // PARTS]
        return self._respond(body, f"{track.kind}/mp4", 3600)

    async def _count(self, _request: web.Request) -> web.Response:
        return web.json_response({"total": self._requests})

    def _track(self, request: web.Request) -> media.MediaTrack:
        if track := self._library.track(request.match_info["track"]):
            return track
        raise web.HTTPNotFound

    def _respond(self, body: bytes, content_type: str, max_age_s: int) -> web.Response:
        self._requests += 1
        headers = {"Content-Type": content_type, "Cache-Control": f"public, max-age={max_age_s}"}
        return web.Response(body=body, headers=headers)


async def _wait_for_part(number: int) -> None:
    """Wait until a part is complete; parts are numbered by the time since 1970."""
    wait_s = (number + 1) * PART_S + _LATE_S - time.time()
    if wait_s > _HELD_MAX_S:
        raise web.HTTPBadRequest(text="too far in the future\n")
    await asyncio.sleep(max(0.0, wait_s))


if __name__ == "__main__":
    web.run_app(LowLatencyOrigin().app(), host=ORIGIN.address, port=PUBLIC_PORT, access_log=None)
