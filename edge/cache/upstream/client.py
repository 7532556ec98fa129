"""Sends one request to an origin or another node, and receives its response.

A body that is small, or complete within milliseconds, is received before the response is returned. If that fails, the
request can be repeated. So is a playlist, because its lifetime and its URIs depend on all of it. Other bodies are
streamed to viewers while they arrive.
"""

import asyncio
import math
import re
import zlib
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from fnmatch import fnmatchcase
from functools import partial
from weakref import WeakValueDictionary

import aiohttp
from msgspec import Struct
from multidict import CIMultiDict
from yarl import URL

from edge.cache.lifetime import is_playlist
from edge.cache.settings import PATIENT_S, CacheSettings
from edge.cache.shared_limit import FillClaim, SharedLimit
from edge.cache.upstream.dns import CachingResolver, FollowingConnector
from edge.cache.upstream.fetch import Failure, Fetch, UpstreamError, UpstreamResponse
from edge.http.body import LARGE_BYTES, ArrivingBody
from edge.http.keys import MEDIA, SLICE_BYTES, Kind
from edge.http.ranges import parse_content_range
from edge.http_client import ClientTls, create_client
from edge.playlists.parse import format_of
from edge.wire.peer_auth import HEADER

SMALL_BYTES = 64 * 1024  # arrives in a few packets, so streaming it gains nothing
CHECK_EVERY_S = 0.5  # whether a silent node is lost
_MOMENT_S = 0.01
_PAGE_MAX_BYTES = 512 * 1024
_FIELD_MAX_BYTES = 70 * 1024  # CDNs accept response headers of 69 KB, which may be one field
# Some load balancers add this with their cookie. It is about that field only (RFC 9111 §5.2.2.4).
_ABOUT_COOKIES = re.compile(r'\s*(no-cache|private)="?set-cookie"?\s*(,\s*|$)', re.IGNORECASE)

_IsLost = Callable[[], bool] | None


class _Transfer(Struct, eq=False):
    """What one request holds: a slot of the service's connections, and its response."""

    slots: SharedLimit | None = None
    response: aiohttp.ClientResponse | None = None
    is_streamed: bool = False  # then it lasts for as long as the body arrives

    def free_slot(self) -> None:
        if self.slots:
            self.slots.release(self)

    def close(self) -> None:
        if self.response:
            self.response.close()
        self.free_slot()


@dataclass(eq=False, repr=False)
class UpstreamClient:
    """The connections of one cache. Each service has up to `connections_max` to each server.

    Live fills get them first. Requests that a server holds on purpose do not count, so they keep no others waiting.
    """

    name: str  # of this cache in CDN-Loop (RFC 8586) and Via
    settings: CacheSettings  # limits and timeouts
    clock: Callable[[], float]  # the cache's, seconds
    traces: Sequence[aiohttp.TraceConfig] = ()  # callbacks for each request

    def __post_init__(self) -> None:
        self._session: aiohttp.ClientSession | None = None
        self._resolver: CachingResolver | None = None
        self._slots = WeakValueDictionary[tuple[str, str], SharedLimit]()  # by service and server

    async def start(self) -> None:
        """Open the connection pool."""
        self._resolver = CachingResolver()
        self._session = create_client(
            connector=FollowingConnector(self._resolver),
            auto_decompress=False,
            trace_configs=list(self.traces),
            middlewares=(_disable_retries,),
            max_line_size=_FIELD_MAX_BYTES,
            max_field_size=_FIELD_MAX_BYTES,
        )

    async def close(self) -> None:
        """Close all connections."""
        if self._session:
            await self._session.close()
        if self._resolver:
            await self._resolver.close()

    def look_up_again(self, url: URL) -> None:
        """Look up the host of `url` in the background, at most once a second. Later requests go where it has moved."""
        if self._resolver:
            with suppress(ValueError):  # an invalid port
                self._resolver.look_up_again(url)

    async def get(
        self,
        fetch: Fetch,
        url: URL,
        fields: Mapping[str, str],
        tls: ClientTls,
        slow_at: float = math.inf,
        *,
        is_lost: _IsLost = None,
    ) -> UpstreamResponse:
        """Send a GET request with the conditions of `fetch` and further `fields`; `is_lost` is given for nodes.

        Raises:
            UpstreamError: there is no usable response until the deadline, or no header until the loop's time `slow_at`.
        """
        assert self._session, "start() first"
        started_at = self.clock()
        headers = {"Accept-Encoding": "identity", "User-Agent": "edge", "Via": f"1.1 {self.name}"}
        headers |= {**fetch.fields, **fields, "CDN-Loop": fetch.cdn_loop.after(self.name).field}
        timeout = asyncio.timeout_at(min(slow_at, fetch.deadline))
        transfer = _Transfer()
        try:
            async with timeout:
                if not (fetch.origin_hold_s or fetch.is_probe):
                    transfer.slots = self._slots_at(fetch, url)
                    await transfer.slots.take(transfer, fetch.claim or FillClaim(fetch.key.service.name))
                connect_s = self.settings.connect_timeout_s
                if not fetch.has_alternative:  # it ends before the deadline, so that the failure has its name
                    connect_s = max(connect_s, min(fetch.left_s, PATIENT_S) - _MOMENT_S)
                response = await self._session.get(
                    url,
                    headers=headers,
                    allow_redirects=False,
                    timeout=aiohttp.ClientTimeout(sock_connect=connect_s, ceil_threshold=math.inf),
                    ssl=tls.context,
                    server_hostname=tls.name if url.scheme == "https" else None,
                )
                transfer.response = response
                if slow_at < fetch.deadline:
                    timeout.reschedule(fetch.deadline)
                delay_s = self.clock() - started_at
                _check_status(response, fetch, is_node=is_lost is not None)
                body = await self._receive(response, fetch, transfer, is_lost)
        except (UpstreamError, aiohttp.ClientError, TimeoutError) as error:
            is_slow = timeout.expired() and timeout.when() != fetch.deadline
            raise self._on_failure(url, _failure_of(error, is_slow=is_slow)) from None
        finally:
            if not transfer.is_streamed:
                transfer.close()
        received = UpstreamResponse(response.status, CIMultiDict(response.headers), body, delay_s)
        _drop_cookies(received.headers, fetch.key.service.ignore_cookies)
        return _as_whole(received, fetch, self.settings.object_max_bytes)

    def _slots_at(self, fetch: Fetch, url: URL) -> SharedLimit:
        """The connections that the service may have to a server."""
        if (slots := self._slots.get(place := (fetch.key.service.name, url.raw_authority))) is None:
            slots = self._slots[place] = SharedLimit(self.settings.connections_max, is_of_one_service=True)
        return slots

    async def _receive(
        self, response: aiohttp.ClientResponse, fetch: Fetch, transfer: _Transfer, is_lost: _IsLost
    ) -> bytes | ArrivingBody:
        """The body. If it is streamed, it closes the `transfer` at its end."""
        size = response.content_length
        size_max = self.settings.object_max_bytes
        size_max = max(size_max, SLICE_BYTES) if fetch.key.slice else size_max
        if response.content.is_eof() and response.content.total_bytes <= size_max:  # it came with the header
            return response.content.read_nowait()
        may_stream = _may_stream(response, fetch, size_max)
        content = bytearray()
        # A body that stalls must leave time for another origin.
        pause_s = min(self.settings.read_timeout_s, self.settings.live_timeout_s / 2)
        pause_s = pause_s if fetch.has_alternative else PATIENT_S
        may_be_playlist = response.status == 200 and fetch.key.kind is Kind.OTHER
        if may_stream and may_be_playlist and (size or 0) <= LARGE_BYTES:
            # Only the first bytes tell whether it is a playlist.
            content += await self._read_piece(response, pause_s)
            may_stream = format_of(bytes(content)) is None
        if not may_stream:
            while max(size or 0, len(content)) <= size_max:
                if not (piece := await self._read_piece(response, pause_s)):
                    return bytes(content)
                content += piece
            raise UpstreamError(Failure.TOO_LARGE)
        body = ArrivingBody(size, size_max, partial(self._read, fetch, transfer, is_lost))
        body.add(bytes(content))
        transfer.is_streamed = True
        body.reading.add_done_callback(lambda _: transfer.close())  # it may be cancelled before it begins
        # Nothing is read before the caller has decided whether to request slices.
        if (size or 0) > LARGE_BYTES:
            return body
        try:
            await asyncio.wait((body.reading,), timeout=self.settings.stream_after_s)
        except asyncio.CancelledError:
            body.cancel()
            raise
        if not body.reading.done():
            return body
        body.reading.result()
        return body.finish()

    async def _read(self, fetch: Fetch, transfer: _Transfer, is_lost: _IsLost, body: ArrivingBody) -> None:
        """Receive a streamed body. After a short pause, it is given up only if another source would do better."""
        response = transfer.response
        assert response
        has_rest = fetch.key.slice or (body.size and response.headers.get("ETag", "").startswith('"'))
        # A node may only pass on the pause of the origin.
        is_replaceable = fetch.has_alternative and (has_rest or (fetch.expected and not is_lost))
        is_urgent = fetch.expected and body.size  # one without a size may pause with its encoder
        paused_s = 0.0
        while not response.content.at_eof() or response.content.exception():
            try:
                body.add(await self._read_piece(response, CHECK_EVERY_S))
                paused_s = 0.0
            except UpstreamError as error:
                paused_s += CHECK_EVERY_S
                body.is_stalled = paused_s >= self.settings.read_timeout_s
                # Gossip may suspect a node wrongly, so that counts only during a pause.
                is_gone = (body.is_stalled or is_urgent) and is_lost and is_lost()
                is_in_vain = is_gone or (body.is_stalled and is_replaceable) or paused_s >= PATIENT_S
                if is_in_vain or error.failure is not Failure.TIMEOUT:
                    raise self._on_failure(response.url, error.failure) from None
            if not body.is_shared:  # it has the pace of a viewer, for whom other fills must not wait
                transfer.free_slot()
            await body.wait_until_needed()

    async def _read_piece(self, response: aiohttp.ClientResponse, pause_s: float) -> bytes:
        """The next bytes of a body; empty at its end. The server may pause for `pause_s`."""
        content = response.content
        try:
            if content.at_eof():
                return content.read_nowait()  # it raises if the body was cut off
            async with asyncio.timeout(None if content.is_eof() else pause_s):
                if response.content_length is None:  # chunks may be tiny, so they are joined
                    return await content.readany()
                piece, _ = await content.readchunk()  # as it has arrived, without a copy
                return piece
        except TimeoutError:
            raise UpstreamError(Failure.TIMEOUT) from None
        except aiohttp.ClientError:
            raise UpstreamError(Failure.BROKEN) from None

    def _on_failure(self, url: URL, failure: Failure) -> UpstreamError:
        """The error to raise. If the server fails in any way, its name is looked up again: it may have moved."""
        if failure.is_servers_fault:
            self.look_up_again(url)
        return UpstreamError(failure)


_FAILURES = (  # subclasses first
    (aiohttp.ConnectionTimeoutError, Failure.CONNECT_TIMEOUT),
    (TimeoutError, Failure.TIMEOUT),
    (aiohttp.ClientSSLError, Failure.TLS),
    (aiohttp.ClientConnectorError, Failure.CONNECT),
    (aiohttp.ClientError, Failure.BROKEN),
)


def _failure_of(error: Exception, *, is_slow: bool) -> Failure:
    if isinstance(error, UpstreamError):
        return error.failure
    return Failure.SLOW if is_slow else next(name for kind, name in _FAILURES if isinstance(error, kind))


def parse_url(text: str) -> URL:
    """An encoded URL.

    Raises:
        UpstreamError: it is invalid.
    """
    with suppress(ValueError):
        if (url := URL(text, encoded=True)).port and url.raw_host:  # it is parsed only now
            return url
    raise UpstreamError(Failure.BAD_URL)


def _check_status(response: aiohttp.ClientResponse, fetch: Fetch, *, is_node: bool) -> None:
    """Raise an `UpstreamError` if a status is a failure. A 429 may be a limit for a single viewer."""
    status = response.status
    is_from_origin = not is_node or response.headers.get("Cache-Status", "").endswith(
        f"detail={Failure.NOT_YET}"
    )
    if status == 503 and fetch.key.is_blocking_reload and is_from_origin:
        raise UpstreamError(Failure.NOT_YET)
    if status in (500, 502, 503, 504) or (status == 429 and not (fetch.forwarded or fetch.cdn_loop.client)):
        raise UpstreamError(Failure(f"status_{status}"))
    if status >= 500:
        raise UpstreamError(Failure.STATUS_5XX)
    if status == 206 and "Range" not in fetch.fields:
        raise UpstreamError(Failure.NOT_ASKED_FOR)


def _may_stream(response: aiohttp.ClientResponse, fetch: Fetch, size_max: int) -> bool:
    size = response.content_length
    if response.status == 206 and HEADER in response.headers:
        return True  # a node may have to receive all that is before the range, and would seem to be silent
    if response.status not in (200, 206) or is_playlist(fetch.key.path, response.headers):
        return False
    if fetch.key.path.endswith((".vtt", ".webvtt")) and (size or 0) <= min(size_max, LARGE_BYTES):
        return False  # it may name pictures
    if _is_gzip(response.headers) and fetch.key.kind not in MEDIA and (size or 0) <= size_max:
        return False  # it may be a playlist
    if fetch.key.kind in MEDIA and response.content_type == "text/html" and (size or 0) <= _PAGE_MAX_BYTES:
        return False  # it may be an error page
    return size is None or size > min(SMALL_BYTES, size_max)


def _is_gzip(headers: Mapping[str, str]) -> bool:
    return headers.get("Content-Encoding", "").lower() in ("gzip", "x-gzip")


def _as_whole(response: UpstreamResponse, fetch: Fetch, size_max: int) -> UpstreamResponse:
    """A range that has all of a new object as a 200, and a playlist without gzip, in which buckets may store it."""
    status = response.status
    headers = response.headers
    body = response.body
    content_range = parse_content_range(headers) if status == 206 and "If-Range" not in fetch.fields else None
    if content_range and content_range[:2] == (0, content_range[2] - 1):
        status = 200
    if status == 200 and isinstance(body, bytes) and _is_gzip(headers):
        with suppress(zlib.error):
            decoder = zlib.decompressobj(wbits=zlib.MAX_WBITS | 16)
            if format_of(plain := decoder.decompress(body, size_max)) and decoder.eof:
                del headers["Content-Encoding"]
                body = plain
    return UpstreamResponse(status, headers, body, response.delay_s)


async def _disable_retries(
    request: aiohttp.ClientRequest, send: aiohttp.ClientHandlerType
) -> aiohttp.ClientResponse:
    """A middleware that turns broken connections into errors for which aiohttp does not repeat the request.

    Its own retries would not count against the retry budget.
    """
    try:
        return await send(request)
    except aiohttp.ClientConnectorError:  # aiohttp does not repeat these
        raise
    except (aiohttp.ClientOSError, aiohttp.ServerDisconnectedError) as error:
        raise aiohttp.ClientPayloadError(str(error)) from error


def _drop_cookies(headers: CIMultiDict[str], names: tuple[str, ...]) -> None:
    """Remove the cookies of `ignore_cookies`, which would make each response personal. A name may end with `*`."""
    if not names or "Set-Cookie" not in headers:
        return
    for line in headers.popall("Set-Cookie"):
        if not any(fnmatchcase(line.partition("=")[0].strip(), name) for name in names):
            headers.add("Set-Cookie", line)
    for line in () if "Set-Cookie" in headers else headers.popall("Cache-Control", ()):
        if rest := _ABOUT_COOKIES.sub("", line).strip(", "):
            headers.add("Cache-Control", rest)


async def unless_lost(request: Awaitable[UpstreamResponse], is_lost: Callable[[], bool]) -> UpstreamResponse:
    """The response to a request to a node, unless gossip finds that the node is lost.

    A node that has lost power closes no connection, and waiting for a timeout would use up the players' buffers.

    Raises:
        UpstreamError: the request fails, or its node is lost first.
    """

    async def watch() -> None:
        await asyncio.sleep(CHECK_EVERY_S)
        while not is_lost():  # noqa: ASYNC110  (workers learn of gossip from snapshots)
            await asyncio.sleep(CHECK_EVERY_S)
        timeout.reschedule(0)

    watching = asyncio.create_task(watch())
    try:
        async with asyncio.timeout(None) as timeout:
            return await request
    except TimeoutError:
        raise UpstreamError(Failure.TIMEOUT) from None
    finally:
        watching.cancel()
