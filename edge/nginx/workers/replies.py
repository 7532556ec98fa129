"""A response on its way from the process that has made it to nginx."""

import time
from collections.abc import Callable
from email.utils import formatdate
from enum import Enum, auto
from functools import lru_cache
from http import HTTPStatus

from msgspec import Struct

from edge.http.body import ArrivingBody, Body
from edge.http.response import Response
from edge.public.gate import PlaylistRole

WITHOUT_BODY = (204, 304)
_PHRASES = {status.value: status.phrase for status in HTTPStatus}


class NoReply(Enum):
    """Why there is no response."""

    FAILED = auto()
    """nginx is to serve a stale object, or its own error."""
    RESTART = auto()
    """The folder's worker has died or has other `Rules`. The request is to begin again."""


class RelayedBody(ArrivingBody):
    """A body from another process. No cache looks after it."""

    def cancel_if_unused(self) -> None:
        """Stop receiving it if nobody reads it, and nobody can begin to."""
        if not (self.is_read or self.is_kept):
            self.cancel()


class Reply(Struct):
    """A response, and what the viewer's worker needs to know of its object."""

    response: Response
    is_object: bool = False  # False: the node has generated it
    is_live: bool = False  # then it may use all memory for leased bodies
    role: PlaylistRole | None = None
    on_sent: Callable[[int], None] | None = None  # gets the bytes of a `Body` that were sent
    _head: bytes = b""

    def head(self) -> bytes:
        """The head in HTTP/1.1. Followers cost no further conversion.

        Raises:
            ValueError: a field has a line break, which would begin another field.
        """
        self._head = self._head or _head_of(self.response)
        return self._head


def _head_of(response: Response) -> bytes:
    status = response.status
    headers = dict(response.headers)
    if "Date" not in headers:
        headers["Date"] = _date(int(time.time()))
    if status not in WITHOUT_BODY:
        size = response.body.size if isinstance(response.body, Body) else len(response.body)
        headers |= {"Transfer-Encoding": "chunked"} if size is None else {"Content-Length": str(size)}
        if size != 0:
            headers.setdefault("Content-Type", "application/octet-stream")
    lines = [f"{name}: {value}\r\n" for name, value in headers.items()]
    lines += [f"Set-Cookie: {cookie}\r\n" for cookie in response.cookies]
    text = "".join(lines)
    if not text.count("\r") == text.count("\n") == len(lines):
        raise ValueError("a header field has a line break")
    return f"HTTP/1.1 {status} {_PHRASES.get(status, '')}\r\n{text}\r\n".encode(errors="surrogateescape")


@lru_cache(maxsize=1)
def _date(second: int) -> str:
    return formatdate(second, usegmt=True)
