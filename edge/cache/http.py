"""Converts between aiohttp's requests and responses and those of the cache."""

from collections.abc import Callable
from contextlib import aclosing

from aiohttp import HttpVersion11, web
from aiohttp.abc import AbstractStreamWriter
from aiohttp.payload import BytesPayload, Payload
from msgspec.structs import replace

from edge.cache.cache import EdgeCache
from edge.cache.disk.body import BrokenBodyError, FileSpan
from edge.cache.fills.large_body import LargeSpan
from edge.cache.fills.streaming_body import ChangedBodyError, StreamingSpan
from edge.cache.objects import CacheRequest, CacheResponse
from edge.cache.respond import text_response
from edge.cache.viewer_name import viewer_name

OnSent = Callable[[int], None]  # called with a number of bytes


class RangePayload(BytesPayload):
    """A part of a body in memory, sent without copying it. aiohttp's class would log a warning if it is large."""

    def __init__(self, span: memoryview) -> None:
        Payload.__init__(self, span, content_type="application/octet-stream")
        self._size = span.nbytes


class StreamPayload(Payload):
    """A body that is read from disk while it is sent, or sent while it arrives from the origin.

    It is sent in chunks if its size is not known.
    """

    def __init__(self, span: FileSpan | StreamingSpan) -> None:
        super().__init__(span, content_type="application/octet-stream")
        self._size = len(span) if isinstance(span, FileSpan) else span.size

    def decode(self, encoding: str = "utf-8", errors: str = "strict") -> str:
        """Not supported; aiohttp needs it only to print a payload."""
        raise TypeError(f"a streamed body cannot be decoded ({encoding}, {errors})")

    async def write(self, writer: AbstractStreamWriter) -> None:
        """Send the body piece by piece. If reading it fails, the connection is closed."""
        span: FileSpan | StreamingSpan = self._value
        self._value = None  # aiohttp keeps a response until the next request on its connection
        if isinstance(span, StreamingSpan):
            writer.send_headers()  # otherwise aiohttp sends them with the first piece
        async with aclosing(span.pieces()) as pieces:  # ends requests for the rest if the viewer has left
            async for piece in pieces:
                await writer.write(piece)


async def serve(
    cache: EdgeCache, request: web.BaseRequest, path: str, on_sent: OnSent, *, peer: bool = False
) -> tuple[web.Response, int]:
    """Answer a request for an object.

    Args:
        cache: has the object, or fills it.
        request: of a viewer or another node.
        path: raw path of the object.
        on_sent: called with the bytes of a streamed body as they are sent.
        peer: whether another node sent the request.

    Returns:
        The response, and how many bytes of body it sends besides those reported to `on_sent`.
    """
    return to_web_response(request, await cache_response(cache, request, path, peer=peer), on_sent)


async def cache_response(
    cache: EdgeCache, request: web.BaseRequest, path: str, *, peer: bool = False
) -> CacheResponse:
    """The cache's response to a request; for the arguments see `serve`."""
    query = request.rel_url.raw_query_string
    return await sendable_response(
        cache, request, CacheRequest(request.method, path, query, request.headers, peer)
    )


def to_web_response(
    request: web.BaseRequest, response: CacheResponse, on_sent: OnSent
) -> tuple[web.Response, int]:
    """Convert a response of the cache; arguments and result are those of `serve`."""
    web_response = web.Response(status=response.status, body=payload(response.body), headers=response.headers)
    if request.method == "HEAD":
        return web_response, 0
    if isinstance(response.body, StreamingSpan):
        response.body.on_sent(on_sent)
        return web_response, 0
    return web_response, len(response.body)


async def sendable_response(
    cache: EdgeCache,
    request: web.BaseRequest,
    cache_request: CacheRequest,
    first: CacheResponse | None = None,
) -> CacheResponse:
    """The cache's response, in a form that the client can receive. `first` is that response if it is known already.

    A large body begins to arrive before the response is returned, so that an error can still be its status.

    HTTP/1.0 has no chunks: a body without a Content-Length ends there with the connection, so the client could not
    detect that it is incomplete.
    """
    loop = request.headers.get("CDN-Loop", "")
    for _ in range(2):  # once more if the origin has just replaced a large body
        response, first = first or await cache.handle(cache_request), None
        body = response.body
        if not isinstance(body, StreamingSpan):
            return response
        try:
            if isinstance(body, LargeSpan) and request.method != "HEAD":
                cache.services.forward(cache_request.path, request.headers)  # for the fills of slices
                await body.begin(loop if loop.isascii() and loop.isprintable() else "")
            elif body.size is None and request.version < HttpVersion11:
                return replace(response, body=await body.read())
        except ChangedBodyError:
            continue
        except BrokenBodyError:
            break
        return response
    headers = {"Cache-Control": "no-store", "Retry-After": "1"}
    return text_response(502, "the origin's response is incomplete\n", headers)


def payload(body: bytes | memoryview | FileSpan | StreamingSpan) -> bytes | Payload:
    """A body in a form that aiohttp sends without copying it."""
    if isinstance(body, bytes):
        return body
    return RangePayload(body) if isinstance(body, memoryview) else StreamPayload(body)


def identify_viewer(request: web.BaseRequest, address: str | None = None) -> tuple[str, bool]:
    """The name of a viewer, and whether the request has CMCD data. This runs for every request.

    Args:
        request: of the viewer.
        address: of the viewer, if another server forwarded the request.
    """
    query = request.rel_url.raw_query_string
    cmcd = query.partition("CMCD=")[2].partition("&")[0] if "CMCD=" in query else ""
    agent, session = request.headers.get("User-Agent", ""), request.headers.get("CMCD-Session", "")
    return viewer_name(address or request.remote, agent, cmcd, session), bool(cmcd or session)


def viewer_of(request: web.BaseRequest, address: str | None = None) -> str:
    """The name of a viewer; for the arguments see `identify_viewer`."""
    return identify_viewer(request, address)[0]
