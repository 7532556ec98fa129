"""Bulk sync over HTTP. The gossip engine decides when and with whom.

    GET /v1/sync
    Authorization: Gossip <base64url of an encrypted frame>

| status | meaning |
| --- | --- |
| 200 | the body consists of frames, each after its length in four bytes |
| 401 | the frame does not belong to this cluster, or was used before |
| 421 | the frame is for another process |
| 503 | busy; the body may be a frame with members to ask instead |

The frame, which is encrypted with the gossip key, authenticates the request. Nodes never send each other admin tokens.
"""

import asyncio
import base64
import binascii
import logging
from collections.abc import Callable
from dataclasses import dataclass

import aiohttp
from aiohttp import web

from edge.gossip import GossipNode
from edge.gossip.bulk import IDLE_S, TIMEOUT_S, BulkFetch
from edge.gossip.bulk_server import RETRY_AFTER_S, Answer, Verdict
from edge.http_client import ClientTls, create_client
from edge.net.tasks import cancel_and_wait
from edge.wire.bulk import FRAME_MAX_BYTES, LENGTH
from edge.wire.frame import DATAGRAM_MAX_BYTES

log = logging.getLogger(__name__)

_SCHEME = "Gossip "
_RETRY_MAX_S = 60.0
_OCTETS = {"Content-Type": "application/octet-stream"}

Now = Callable[[], float]


@dataclass(eq=False, repr=False)
class BulkClient:
    """Carries out bulk syncs with one peer at a time."""

    node: GossipNode  # the gossip engine
    now: Now  # monotonic clock, seconds
    pump: Callable[[], None]  # called after each change of the engine
    tls: ClientTls | None = None  # how the certificates of other admin ports are verified

    def __post_init__(self) -> None:
        self._tls = self.tls or ClientTls()
        self._task: asyncio.Task[None] | None = None

    def start_next(self) -> None:
        """Start the next bulk sync, if the engine asks for one. Call it in the running loop."""
        if fetch := self.node.bulk.next():
            if self._task:  # the engine has given up the previous one
                self._task.cancel()
            self._task = asyncio.create_task(self._sync(fetch))

    async def close(self) -> None:
        """Cancel a running bulk sync."""
        await cancel_and_wait(self._task)

    async def _sync(self, fetch: BulkFetch) -> None:
        try:
            async with asyncio.timeout(max(0.0, fetch.deadline - self.now())):
                await self._request(fetch)
        except (aiohttp.ClientError, OSError, ValueError, EOFError) as error:  # TimeoutError is an OSError
            log.info("bulk sync of %s (%s) failed: %s", fetch.name, fetch.url, error or type(error).__name__)
            self.node.bulk.failed(fetch, self.now())
        self.pump()

    async def _request(self, fetch: BulkFetch) -> None:
        bulk = self.node.bulk
        headers = {"Authorization": _credential(fetch.request)}
        timeout = aiohttp.ClientTimeout(total=None, sock_connect=IDLE_S, sock_read=IDLE_S)
        async with (
            create_client(timeout=timeout, auto_decompress=False) as http,
            http.get(
                fetch.url,
                headers=headers,
                allow_redirects=False,
                ssl=self._tls.context,
                server_hostname=self._tls.name,
            ) as response,
        ):
            if response.status == 503:
                hints = await _read_small(response.content, DATAGRAM_MAX_BYTES)
                bulk.turned_away(fetch, _retry_s(response.headers.get("Retry-After", "")), hints, self.now())
            elif response.status != 200:
                raise ValueError(f"status {response.status}")
            elif await self._read_frames(fetch, response.content):
                bulk.done(fetch, self.now())

    async def _read_frames(self, fetch: BulkFetch, content: aiohttp.StreamReader) -> bool:
        """Read all frames. Return False if the engine rejects one."""
        frames = 0
        started_at = self.now()
        while (data := await _read_frame(content)) is not None:
            if not self.node.bulk.frame(fetch, data, self.now()):
                return False
            frames += 1
            self.pump()
        log.info("bulk sync of %s: %d frames in %.3f s", fetch.name, frames, self.now() - started_at)
        return True


@dataclass(eq=False, repr=False)
class BulkHandler:
    """The handler of `/v1/sync`."""

    node: GossipNode  # the gossip engine
    now: Now  # monotonic clock, seconds

    async def handle(self, request: web.Request) -> web.StreamResponse:
        """Respond to one request."""
        answer = self.node.bulk_server.answer(_encrypted_frame(request), self.now())
        try:
            match answer.verdict:
                case Verdict.SERVED:
                    return await _stream(request, answer)
                case Verdict.BUSY:
                    headers = {"Retry-After": str(RETRY_AFTER_S)} | _OCTETS
                    return web.Response(status=503, body=b"".join(answer.frames), headers=headers)
                case Verdict.MISDIRECTED:
                    return web.Response(status=421, text="this request is for another process\n")
                case Verdict.REFUSED:
                    headers = {"WWW-Authenticate": "Gossip"}
                    text = "needs a new frame of this cluster\n"
                    return web.Response(status=401, text=text, headers=headers)
        finally:
            answer.close()


async def _stream(request: web.Request, answer: Answer) -> web.StreamResponse:
    response = web.StreamResponse(headers=_OCTETS)
    await response.prepare(request)
    try:
        async with asyncio.timeout(TIMEOUT_S):
            for frame in answer.frames:
                await response.write(LENGTH.pack(len(frame)) + frame)
                await asyncio.sleep(0)  # write() does not always yield to other tasks
            await response.write_eof()
    except OSError:  # the client must notice that the response is incomplete
        if request.transport:
            request.transport.abort()
    return response


async def _read_frame(content: aiohttp.StreamReader) -> bytes | None:
    """Read the next frame; None at the end.

    Raises:
        EOFError: the last frame is incomplete.
        ValueError: the frame is too long.
    """
    try:
        prefix = await content.readexactly(LENGTH.size)
    except asyncio.IncompleteReadError as error:
        if error.partial:
            raise
        return None
    (length,) = LENGTH.unpack(prefix)
    if length > FRAME_MAX_BYTES:
        raise ValueError(f"the frame has {length} bytes, more than {FRAME_MAX_BYTES}")
    return await content.readexactly(length)


async def _read_small(content: aiohttp.StreamReader, max_bytes: int) -> bytes:
    """Read a body of up to `max_bytes`; b"" if it is larger."""
    data = b""
    while len(data) <= max_bytes and (part := await content.read(max_bytes + 1)):
        data += part
    return data if len(data) <= max_bytes else b""


def _credential(frame: bytes) -> str:
    return _SCHEME + base64.urlsafe_b64encode(frame).decode()


def _encrypted_frame(request: web.Request) -> bytes:
    """The frame in the Authorization header; b"" if there is none."""
    header = request.headers.get("Authorization", "")
    if not header.startswith(_SCHEME):
        return b""
    try:
        return base64.b64decode(header.removeprefix(_SCHEME), altchars="-_", validate=True)
    except binascii.Error, ValueError:
        return b""


def _retry_s(text: str) -> float:
    return min(_RETRY_MAX_S, float(text)) if text.isascii() and text.isdigit() else RETRY_AFTER_S
