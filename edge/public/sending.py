"""Hands responses to aiohttp, without copying their bodies."""

from collections.abc import Callable
from contextlib import aclosing

from aiohttp import web
from aiohttp.abc import AbstractStreamWriter
from aiohttp.payload import BytesPayload, Payload

from edge.http.body import Body
from edge.http.response import Response

OnSent = Callable[[int], None]  # called with a number of bytes


class _RangePayload(BytesPayload):
    """A part of a body in memory. aiohttp's class would log a warning if it is large."""

    def __init__(self, span: memoryview) -> None:
        Payload.__init__(self, span, content_type="application/octet-stream")
        self._size = span.nbytes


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


def to_web_response(response: Response, on_sent: OnSent) -> web.Response:
    """A response for aiohttp. `on_sent` is called for each piece of a `Body`, but not for bytes in memory."""
    body = response.body
    payload: bytes | Payload
    if isinstance(body, bytes):
        payload = body
    else:
        payload = _StreamPayload(body, on_sent) if isinstance(body, Body) else _RangePayload(body)
    converted = web.Response(status=response.status, body=payload, headers=response.headers)
    for cookie in response.cookies:
        converted.headers.add("Set-Cookie", cookie)
    return converted


async def send(received: web.BaseRequest, response: web.StreamResponse | None) -> bool:
    """Send a response now; return whether all of it was sent. Otherwise, and for None, close the connection."""
    if response is not None:
        try:
            await response.prepare(received)
            await response.write_eof()
        except ConnectionError:
            pass  # the client has closed the connection, or the body could not be read to its end
        else:
            return True
    if received.transport:
        received.transport.abort()
    return False
