"""Hands responses to aiohttp, without copying their bodies."""

import asyncio
import time
from collections.abc import Callable
from contextlib import aclosing, suppress

from aiohttp import web
from aiohttp.abc import AbstractStreamWriter
from aiohttp.payload import BytesPayload, Payload

from edge.http.body import ArrivingBody, Body, Pieces
from edge.http.response import Pace, Response

OnSent = Callable[[int], None]  # called with a number of bytes
# Of a paced body. dash.js does not count the first bytes that it gets, and hls.js projects from them to the end.
_HEAD_SHARE = 0.08


class _RangePayload(BytesPayload):
    """A part of a body in memory. aiohttp's class would log a warning if it is large."""

    def __init__(self, span: memoryview) -> None:
        Payload.__init__(self, span, content_type="application/octet-stream")
        self._size = span.nbytes


class _PacedBody(Body):
    """A body in three parts: its head at once, nearly all the rest after a pause, and the last byte at the end.

    Players measure how long a whole body takes. So this has the effect of a slow link, but costs only two timers, and
    a viewer whose link is slow anyway loses only the pause.

    Args:
        body: all of an object, or a range.
        pace: of the whole object.
        received_at: when the request came, monotonic seconds.
    """

    def __init__(self, body: bytes | memoryview | Body, pace: Pace, received_at: float) -> None:
        self._body = body if isinstance(body, Body) else ArrivingBody.of(bytes(body))
        self.size = self._body.size
        share = min(1.0, self.size / pace.size_bytes) if self.size is not None else 1.0
        self._head_bytes = round(_HEAD_SHARE * share * pace.size_bytes)
        self._resume_at = received_at + share * pace.pause_s
        self._end_at = received_at + share * pace.duration_s

    async def pieces(self, first: int = 0, size: int | None = None) -> Pieces:
        """See `Body.pieces`."""
        head_bytes = self._head_bytes
        last = b""
        async with aclosing(self._body.pieces(first, size)) as pieces:
            async for piece in pieces:
                rest = memoryview(piece)[:-1]
                if last:
                    yield last
                last = bytes(piece[-1:])
                if 0 < head_bytes <= len(rest):
                    yield rest[:head_bytes]
                    await asyncio.sleep(self._resume_at - time.monotonic())
                    rest = rest[head_bytes:]
                    head_bytes = 0
                head_bytes -= len(rest)
                if rest:
                    yield rest
        await asyncio.sleep(self._end_at - time.monotonic())
        if last:
            yield last


class _StreamPayload(Payload):
    """A body that is sent piece by piece; in chunks if its size is not known."""

    def __init__(self, body: Body, on_sent: OnSent) -> None:
        super().__init__(body, content_type="application/octet-stream")
        self._size = body.size
        self._on_sent = on_sent

    def decode(self, encoding: str = "utf-8", errors: str = "strict") -> str:
        """Not supported; aiohttp needs it only to print a payload."""
        raise TypeError(f"a streamed body cannot be decoded ({encoding}, {errors})")

    async def write(self, writer: AbstractStreamWriter) -> None:
        """Send the body. If reading it fails, the connection is closed."""
        # aiohttp keeps a response until the next request on its connection.
        body, self._value = self._value, None
        if body is None:  # after `send` has failed, aiohttp tries the response again
            raise ConnectionResetError("the body was not sent to its end")
        writer.send_headers()  # otherwise aiohttp sends them with the first piece
        async with aclosing(body.pieces()) as pieces:  # ends requests for the rest if the viewer has left
            async for piece in pieces:
                await writer.write(piece)
                self._on_sent(len(piece))


def to_web_response(response: Response, on_sent: OnSent, received_at: float | None = None) -> web.Response:
    """A response for aiohttp. `on_sent` is called for each piece of a `Body`, but not for bytes in memory.

    `received_at` is when the request came, in monotonic seconds. Without it, the pace of the response is not kept here.
    """
    body = response.body
    payload: bytes | Payload
    if response.pace and received_at is not None:
        paced = _PacedBody(body, response.pace, received_at)
        payload = _StreamPayload(paced, on_sent if isinstance(body, Body) else lambda _: None)
    elif isinstance(body, bytes):
        payload = body
    else:
        payload = _StreamPayload(body, on_sent) if isinstance(body, Body) else _RangePayload(body)
    converted = web.Response(status=response.status, body=payload, headers=response.headers)
    for cookie in response.cookies:
        converted.headers.add("Set-Cookie", cookie)
    return converted


async def send(received: web.BaseRequest, response: web.StreamResponse) -> bool:
    """Send a response now; return whether all of it was sent. Otherwise, close the connection."""
    with suppress(ConnectionError):  # the client has left, or the body could not be read to its end
        await response.prepare(received)
        await response.write_eof()
        return True
    if received.transport:
        received.transport.abort()
    return False
