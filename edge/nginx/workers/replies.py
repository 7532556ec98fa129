"""Responses in the form in which a worker sends them: the head as bytes, so that many viewers cost one conversion."""

from collections.abc import Callable, Collection
from dataclasses import dataclass
from email.utils import formatdate
from http import HTTPStatus

from edge.http.body import ArrivingBody, Body
from edge.http.request import Request
from edge.http.response import Response
from edge.nginx.workers.messages import Sharing

HEAD_END = b"\r\n\r\n"
CHUNKED = b"\r\nTransfer-Encoding: chunked\r\n"
# Says that there is no response; nginx then serves a stale object or its own error. If a worker only closed the
# connection, nginx would take it for dead and repeat the request.
INVALID_HEAD = b"HTTP/1.1 502 Bad Gateway\r\n\0\r\n\r\n"
WITHOUT_BODY = (204, 304)
_PHRASES = {status.value: status.phrase for status in HTTPStatus}


class RelayedBody(ArrivingBody):
    """A body from another process. No cache looks after it, so it ends when nobody can read it any more."""


@dataclass(slots=True)
class Reply:
    """A response of this worker's cache, or of another process."""

    head: bytes
    body: bytes | memoryview | Body
    sharing: Sharing
    on_sent: Callable[[int], None] | None = None  # gets the bytes of a `Body` that the first viewer has got

    @classmethod
    def of(cls, request: Request, response: Response, sharing: Sharing) -> "Reply":
        """Convert a response."""
        headers, body = response.headers, response.body
        size = body.size if isinstance(body, Body) else len(body)
        if "Date" not in headers:
            headers["Date"] = formatdate(usegmt=True)
        if response.status in WITHOUT_BODY:
            body = b""
        else:
            headers |= {"Transfer-Encoding": "chunked"} if size is None else {"Content-Length": str(size)}
            if size != 0:
                headers.setdefault("Content-Type", "application/octet-stream")
        head = head_of(
            response.status, (*headers.items(), *(("Set-Cookie", one) for one in response.cookies))
        )
        return cls(head, b"" if request.method == "HEAD" else body, sharing)

    def to_response(self) -> Response:
        """The reverse of `of`."""
        response = Response(int(self.head[9:12]), {}, self.body, is_failure=self.sharing.is_dropped)
        for line in self.head[:-4].decode(errors="surrogateescape").split("\r\n")[1:]:
            name, _, value = line.partition(": ")
            if name == "Set-Cookie":
                response.cookies += (value,)
            elif name != "Transfer-Encoding":
                response.headers[name] = value
        return response


def head_of(status: int, fields: Collection[tuple[str, str]]) -> bytes:
    """The head of a response.

    Raises:
        ValueError: a field has a line break, which would begin another field.
    """
    lines = "".join([f"{name}: {value}\r\n" for name, value in fields])
    if not lines.count("\r") == lines.count("\n") == len(fields):
        raise ValueError("a header field has a line break")
    return f"HTTP/1.1 {status} {_PHRASES.get(status, '')}\r\n{lines}\r\n".encode(errors="surrogateescape")


def with_field(head: bytes, name: str, value: str) -> bytes:
    """A head with one field replaced or added."""
    start = f"\r\n{name}: ".encode()
    before, found, after = head.partition(start)
    line = start + value.encode(errors="surrogateescape")
    return before + line + after[after.index(b"\r") :] if found else head[:-4] + line + HEAD_END
