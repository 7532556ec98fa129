"""The origin's HTTP server: playlists, segments, request counts, and faults on demand.

/live/main.m3u8                       multivariant playlist
/live/<track>/playlist.m3u8           sliding window
/live/<track>/init.mp4, <number>.m4s  media; number = Unix seconds // 2
/_origin/requests                     {"total": …, "paths": {…}, "caches": {name in Via: {path: …}}, "uncounted": …}
POST /_origin/fault                   {"mode": "down", "for_s": 30}, as JSON, from loopback only

The modes of a fault are `down` (503), `slow`, `gone` (404), `frozen` and `ok`. While the encoder is frozen, playlists
stay as they are, and later segments are 404.
"""

import asyncio
import hashlib
import ipaddress
import json
import time
from collections import Counter
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from email.utils import formatdate
from pathlib import Path

from aiohttp import hdrs, web

from edge.demo.origin import media, playlist
from edge.demo.origin.media import Library
from edge.model import Address, ConfigError

DVR_S = 600  # how long segments are served after they left the playlist
PATHS_MAX = 10_000
SLOW_S = 3.0
FAULT_MAX_S = 3600.0
_MODES = ("down", "slow", "gone", "frozen", "ok")
_CACHE_NAME_MAX = 63
_PLAYLIST = "application/vnd.apple.mpegurl"
_IMMUTABLE = "public, max-age=3600, immutable"

Handler = Callable[[web.Request], Awaitable[web.StreamResponse]]


@dataclass(frozen=True, slots=True)
class OriginSettings:
    """Options of the origin."""

    bind: Address
    media: Path = media.SHIPPED
    window: int = playlist.WINDOW  # segments in a playlist


@dataclass(frozen=True, slots=True)
class Resource:
    """The current content of a path and its headers."""

    body: bytes
    content_type: str
    cache_control: str
    modified_s: int  # Unix seconds


@dataclass(eq=False, repr=False)
class Origin:
    """The request handlers."""

    library: Library  # the media
    window: int = playlist.WINDOW  # segments in a playlist
    clock: Callable[[], float] = time.time  # Unix time, seconds

    def __post_init__(self) -> None:
        self._requests: Counter[tuple[str, str]] = Counter()  # by cache and path
        self._uncounted = 0
        self._fault = "ok"
        self._fault_until = 0.0
        self._frozen_at_s = 0.0

    def app(self) -> web.Application:
        """The aiohttp application."""
        app = web.Application(middlewares=[self._count_and_fail])
        app.on_response_prepare.append(_allow_any_page)
        app.router.add_get("/live/main.m3u8", self._main)
        app.router.add_get("/live/{track}/playlist.m3u8", self._playlist)
        app.router.add_get("/live/{track}/init.mp4", self._init)
        app.router.add_get(r"/live/{track}/{number:\d{1,12}}.m4s", self._segment)
        app.router.add_get("/_origin/requests", self._counts)
        app.router.add_post("/_origin/fault", self._set_fault)
        return app

    @web.middleware
    async def _count_and_fail(self, request: web.Request, handler: Handler) -> web.StreamResponse:
        """Middleware that counts media requests and applies the current fault."""
        if not request.path.startswith("/live/"):
            return await handler(request)
        cache_and_path = (_cache_of(request), request.path)
        if cache_and_path in self._requests or len(self._requests) < PATHS_MAX:
            self._requests[cache_and_path] += 1
        else:
            self._uncounted += 1
        if self.clock() < self._fault_until:
            if self._fault == "down":
                return web.Response(status=503, headers={"Cache-Control": "no-store", "Retry-After": "1"})
            if self._fault == "gone":
                raise web.HTTPNotFound(text="no such stream\n")
            if self._fault == "slow":
                await asyncio.sleep(SLOW_S)
        return await handler(request)

    async def _main(self, request: web.Request) -> web.Response:
        body = playlist.multivariant(self.library).encode()
        return _respond(request, Resource(body, _PLAYLIST, "public, max-age=60", self.library.modified_s))

    async def _playlist(self, request: web.Request) -> web.Response:
        track = self._track(request)
        now_s = self._encoder_time_s()
        text = playlist.media(self.library, track, now_s, self.window)
        modified_s = self._published_s(playlist.newest_segment(self.library, now_s))
        return _respond(request, Resource(text.encode(), _PLAYLIST, "public, max-age=1", modified_s))

    async def _init(self, request: web.Request) -> web.Response:
        track = self._track(request)
        return _respond(
            request, Resource(track.init, f"{track.kind}/mp4", _IMMUTABLE, self.library.modified_s)
        )

    async def _segment(self, request: web.Request) -> web.Response:
        track = self._track(request)
        number = int(request.match_info["number"])
        newest = playlist.newest_segment(self.library, self._encoder_time_s())
        if number > newest:
            raise web.HTTPNotFound(headers={"Cache-Control": "max-age=1"}, text="not published yet\n")
        if number <= newest - self.window - DVR_S // self.library.segment_s:
            raise web.HTTPNotFound(headers={"Cache-Control": "max-age=60"}, text="no longer kept\n")
        body = self.library.segment(track, number)
        return _respond(request, Resource(body, f"{track.kind}/mp4", _IMMUTABLE, self._published_s(number)))

    def _encoder_time_s(self) -> float:
        """Up to when the stream is encoded, Unix seconds."""
        now_s = self.clock()
        return self._frozen_at_s if self._fault == "frozen" and now_s < self._fault_until else now_s

    def _published_s(self, number: int) -> int:
        """When segment `number` was published, Unix seconds."""
        return (number + 1) * self.library.segment_s

    def _track(self, request: web.Request) -> media.MediaTrack:
        if track := self.library.track(request.match_info["track"]):
            return track
        names = ", ".join(track.name for track in self.library.tracks)
        raise web.HTTPNotFound(text=f"no such track; there are {names}\n")

    async def _counts(self, request: web.Request) -> web.Response:
        total = self._requests.total() + self._uncounted
        paths: Counter[str] = Counter()
        caches: dict[str, dict[str, int]] = {}
        for (cache, path), count in self._requests.items():
            paths[path] += count
            caches.setdefault(cache, {})[path] = count
        counts = {"total": total, "paths": paths, "caches": caches, "uncounted": self._uncounted}
        return web.json_response(counts)

    async def _set_fault(self, request: web.Request) -> web.Response:
        if not request.remote or not ipaddress.ip_address(request.remote).is_loopback:
            raise web.HTTPForbidden(text="faults can be set from loopback only\n")
        if request.content_type != "application/json":  # other sites cannot send it without a preflight
            raise web.HTTPUnsupportedMediaType(text="Content-Type must be application/json\n")
        try:
            fault = json.loads(await request.text())
            mode = str(fault["mode"])
            for_s = float(fault["for_s"])
        except ValueError, KeyError, TypeError:
            mode = ""
            for_s = 0.0
        if mode not in _MODES or not 0 <= for_s <= FAULT_MAX_S:
            modes = " | ".join(f'"{known}"' for known in _MODES)
            text = f'the body must be {{"mode": {modes}, "for_s": 0 to {FAULT_MAX_S:.0f}}}\n'
            raise web.HTTPBadRequest(text=text)
        self._frozen_at_s = self._encoder_time_s()  # a repeated `frozen` only extends the fault
        self._fault = mode
        self._fault_until = self.clock() + for_s
        return web.json_response({"mode": mode, "for_s": for_s})


def _cache_of(request: web.Request) -> str:
    """Name of the requesting cache, from the Via header (RFC 9110 §7.6.3); empty for other clients."""
    return request.headers.get(hdrs.VIA, "").rpartition(" ")[2][:_CACHE_NAME_MAX]


async def _allow_any_page(request: web.Request, response: web.StreamResponse) -> None:
    """Allow players on any site to read media and errors (CORS)."""
    if request.path.startswith("/live/"):
        response.headers["Access-Control-Allow-Origin"] = "*"


def _respond(request: web.Request, resource: Resource) -> web.Response:
    """Create a 200, 206, 304 or 416 response for the request's conditions and range (RFC 9110)."""
    body = resource.body
    etag = hashlib.blake2b(body, digest_size=8).hexdigest()
    headers = {
        "Accept-Ranges": "bytes",
        "Cache-Control": resource.cache_control,
        "Content-Type": resource.content_type,
        "ETag": f'"{etag}"',
        "Last-Modified": formatdate(resource.modified_s, usegmt=True),
    }
    if _is_not_modified(request, etag, resource.modified_s):
        return web.Response(status=304, headers=headers)
    valid = request.headers.get(hdrs.IF_RANGE) in (None, headers["ETag"], headers["Last-Modified"])
    if hdrs.RANGE not in request.headers or not valid:
        return web.Response(body=body, headers=headers)
    try:
        first, end, _ = request.http_range.indices(len(body))
    except ValueError:  # malformed or several ranges: the full body is a correct response
        return web.Response(body=body, headers=headers)
    if first >= end:
        return web.Response(status=416, headers=headers | {"Content-Range": f"bytes */{len(body)}"})
    headers["Content-Range"] = f"bytes {first}-{end - 1}/{len(body)}"
    return web.Response(status=206, body=body[first:end], headers=headers)


def _is_not_modified(request: web.Request, etag: str, modified_s: int) -> bool:
    """Whether the client has this version (RFC 9110 §13.2.2: If-None-Match takes precedence over the date)."""
    if request.if_none_match is not None:
        return any(tag.value in ("*", etag) for tag in request.if_none_match)
    since = request.if_modified_since
    return since is not None and modified_s <= since.timestamp()


async def serve(settings: OriginSettings, stop: asyncio.Event, on_ready: Callable[[Address], None]) -> None:
    """Serve the stream until `stop` is set; `on_ready` is called with the actual address.

    Raises:
        ConfigError: the media cannot be read, or the address is not available.
    """
    origin = Origin(media.load(settings.media), settings.window)
    runner = web.AppRunner(origin.app(), access_log=None, handle_signals=False, shutdown_timeout=1.0)
    await runner.setup()
    try:
        site = web.TCPSite(runner, settings.bind.host, settings.bind.port, backlog=1024)
        try:
            await site.start()
        except OSError as error:
            problem = f"cannot listen on {settings.bind}: {error.strerror or error}"
            raise ConfigError("--bind", problem, "choose another port, or 0 for any free port") from None
        host, port = runner.addresses[0][:2]
        on_ready(Address(host, port))
        await stop.wait()
    finally:
        await runner.cleanup()
