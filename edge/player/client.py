"""The HTTP client of one viewer. libcurl does the work, because a client in Python costs more than a cache's answer."""

import asyncio
import errno
import functools
import select
import time
from collections import deque
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from typing import Any, NamedTuple

import pycurl
from multidict import CIMultiDict

from edge.player.load_policy import FRAGMENT, LoadPolicy

EXHAUSTED = "no sockets left"  # at this machine
_EXHAUSTED_ERRORS = errno.EMFILE, errno.ENFILE, errno.EADDRNOTAVAIL, errno.EADDRINUSE, errno.ENOBUFS
_BODY_MAX_BYTES = 32 * 1024 * 1024  # of what is kept; media are only counted
_CHECK_S = 0.05  # how often timeouts are checked; one timer for each request would cost more
_CONNECTIONS_KEPT = 8  # by one viewer
_OWN = pycurl.LOCK_DATA_CONNECT, pycurl.LOCK_DATA_COOKIE, pycurl.LOCK_DATA_DNS, pycurl.LOCK_DATA_SSL_SESSION
_OPTIONS = {
    pycurl.ACCEPT_ENCODING: "gzip, deflate",
    pycurl.BUFFERSIZE: 64 * 1024,
    pycurl.COOKIEFILE: "",  # keeps cookies, in memory
    pycurl.DNS_CACHE_TIMEOUT: 10,
    pycurl.MAXREDIRS: 10,
    pycurl.NOSIGNAL: 1,
    pycurl.PATH_AS_IS: 1,
    pycurl.PROTOCOLS: pycurl.PROTO_HTTP | pycurl.PROTO_HTTPS,
    pycurl.PROXY: "",  # whatever the environment says
    # In the order of browsers.
    pycurl.TLS13_CIPHERS: "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256",
}
_PROBLEMS = {
    pycurl.E_COULDNT_CONNECT: "unreachable",
    pycurl.E_COULDNT_RESOLVE_HOST: "unreachable",
    pycurl.E_INTERFACE_FAILED: "unreachable",
    pycurl.E_SSL_CONNECT_ERROR: "unreachable",
    pycurl.E_PEER_FAILED_VERIFICATION: "certificate",
    pycurl.E_TOO_MANY_REDIRECTS: "too many redirects",
    pycurl.E_WRITE_ERROR: "too large",
}


class Response(NamedTuple):
    """What has come for a request. Times are seconds since it was sent."""

    url: str  # after redirects
    status: int  # 0: no response
    headers: Mapping[str, str]
    body: bytes  # of media, only the last piece
    size: int
    seconds: float
    first_byte_s: float = 0.0
    redirects: int = 0
    problem: str = ""  # why it is incomplete, one of a fixed set of words
    detail: str = ""

    @property
    def host(self) -> str:
        """With its port, if the URL has one."""
        return self.url.split("/", 3)[2].partition("?")[0].rpartition("@")[2]


class Client:
    """Has connections, cookies, answers of DNS and TLS sessions of its own, until `close`.

    `options` are those of libcurl. `headers` and `cookies` are lines, the latter as in Netscape's cookie file.
    """

    def __init__(self, options: Mapping[int, Any], headers: Iterable[str], cookies: Iterable[str]) -> None:
        self._transfers = _transfers_of(asyncio.get_running_loop())
        self._share = pycurl.CurlShare()
        for kind in _OWN:
            self._share.setopt(pycurl.SH_SHARE, kind)
        self._options = {pycurl.SHARE: self._share, **_OPTIONS, **options}
        self._headers = list(headers)
        self._idle = [self._create_handle()]
        for cookie in cookies:
            self._idle[0].setopt(pycurl.COOKIELIST, cookie.encode())

    async def get(
        self,
        url: str,
        headers: Iterable[str] = (),
        policy: LoadPolicy = FRAGMENT,
        *,
        byte_range: str = "",
        is_media: bool = False,
        follows_redirects: bool = True,
        on_bytes: Callable[[int], None] = lambda _: None,
    ) -> Response:
        """Send a request. A failure raises nothing, but is the `problem` of the response."""
        lines = [*self._headers, *headers]
        if byte_range:
            lines += f"Range: bytes={byte_range}", "Accept-Encoding: identity"
        handle = self._idle.pop() if self._idle else self._create_handle()
        transfer = _Transfer(handle, policy, on_bytes, is_media=is_media, is_range=bool(byte_range))
        try:
            handle.setopt(pycurl.URL, url.encode(errors="replace").replace(b"\0", b"%00"))
            handle.setopt(pycurl.HTTPHEADER, list(map(str.encode, lines)))
            handle.setopt(pycurl.FOLLOWLOCATION, follows_redirects)
            self._transfers.start(transfer)
            return transfer.response(url, *await transfer.ended)
        finally:
            self._transfers.end(handle)
            self._idle.append(handle)

    def close(self) -> None:
        """Close all connections. No request may be running."""
        while self._idle:
            self._idle.pop().close()
        self._share.close()

    def _create_handle(self) -> pycurl.Curl:
        handle = pycurl.Curl()
        for option, value in self._options.items():
            handle.setopt(option, value)
        return handle


class _Transfer:
    """One request. For media, the callbacks of libcurl are built-in methods, so that no Python code runs."""

    def __init__(
        self,
        handle: pycurl.Curl,
        policy: LoadPolicy,
        on_bytes: Callable[[int], None],
        *,
        is_media: bool,
        is_range: bool,
    ) -> None:
        self.handle = handle
        self.ended: asyncio.Future[tuple[str, str]] = asyncio.Future()  # with the problem and its detail
        self._policy = policy
        self._on_bytes = on_bytes
        self._is_range = is_range
        self._lines: list[bytes] = []
        self._pieces: deque[bytes] = deque(maxlen=1 if is_media else None)
        self._kept_bytes = 0
        self._size = 0
        self._sent = self._heard = time.monotonic()
        handle.setopt(pycurl.HEADERFUNCTION, self._lines.append)
        handle.setopt(pycurl.WRITEFUNCTION, self._pieces.append if is_media else self._keep)

    def count_bytes(self) -> None:
        """Count what has come since the last call."""
        if grown := self.handle.getinfo(pycurl.SIZE_DOWNLOAD_T) - self._size:
            self._size += grown
            self._heard = time.monotonic()
            self._on_bytes(grown)

    def problem(self, now: float) -> str:
        """Why it must be given up; empty if it may go on."""
        self.count_bytes()
        status = self._status()
        policy = self._policy
        if self._is_range and status == 200:
            return "range ignored"
        if not status:
            self._heard = now
        limit_s = policy.load_s if status else min(policy.first_byte_s, policy.load_s)
        return "timeout" if now - self._sent >= limit_s or now - self._heard >= policy.silence_s else ""

    def response(self, url: str, problem: str, detail: str) -> Response:
        """What has come, after the end."""
        info = self.handle.getinfo
        lines = self._lines
        if redirects := info(pycurl.REDIRECT_COUNT):
            url = info(pycurl.EFFECTIVE_URL)
            lines = lines[max(index for index, line in enumerate(lines) if line.startswith(b"HTTP/")) :]
        body = b"".join(self._pieces)
        self._pieces.clear()  # the idle handle still refers to them
        times = time.monotonic() - self._sent, info(pycurl.STARTTRANSFER_TIME_T) / 1e6
        headers = CIMultiDict(map(_field, lines[1:-1]))
        return Response(url, self._status(), headers, body, self._size, *times, redirects, problem, detail)

    def _status(self) -> int:
        """That of the final response; 0 while a redirect is being followed."""
        status: int = self.handle.getinfo(pycurl.RESPONSE_CODE)
        is_final = not 300 <= status < 400 or (self.ended.done() and not self.ended.result()[0])
        return status if is_final else 0

    def _keep(self, piece: bytes) -> int:
        self._pieces.append(piece)
        self._kept_bytes += len(piece)
        return len(piece) if self._kept_bytes <= _BODY_MAX_BYTES else 0


class _Transfers:
    """The running requests of all viewers in an event loop.

    libcurl names its sockets anew for each request. An epoll of our own takes them for much less than the loop does.
    """

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._running: dict[pycurl.Curl, _Transfer] = {}
        self._is_checking = False
        self._is_due = False  # whether libcurl's timers may have expired
        self._epoll = select.epoll()
        self._multi = pycurl.CurlMulti()
        self._multi.setopt(pycurl.M_MAXCONNECTS, _CONNECTIONS_KEPT)
        self._multi.setopt(pycurl.M_SOCKETFUNCTION, self._on_socket)
        self._multi.setopt(pycurl.M_TIMERFUNCTION, self._on_timer)
        loop.add_reader(self._epoll.fileno(), self._work)

    def start(self, transfer: _Transfer) -> None:
        """Begin a transfer."""
        self._running[transfer.handle] = transfer
        self._multi.add_handle(transfer.handle)
        if not self._is_checking:
            self._is_checking = True
            self._loop.call_later(_CHECK_S, self._check)

    def end(self, handle: pycurl.Curl, problem: str = "", detail: str = "") -> None:
        """End the transfer of a handle, if it has one."""
        if transfer := self._running.pop(handle, None):
            transfer.count_bytes()
            self._multi.remove_handle(handle)
            if not transfer.ended.done():
                transfer.ended.set_result((problem, detail))

    def _work(self) -> None:
        if self._is_due:
            self._is_due = False
            self._multi.socket_action(pycurl.SOCKET_TIMEOUT, 0)
        for descriptor, _ in self._epoll.poll(0):
            self._multi.socket_action(descriptor, 0)
        _, complete, failed = self._multi.info_read()
        for handle in complete:
            self.end(handle)
        for handle, code, message in failed:
            is_exhausted = handle.getinfo(pycurl.OS_ERRNO) in _EXHAUSTED_ERRORS
            self.end(handle, EXHAUSTED if is_exhausted else _PROBLEMS.get(code, "connection"), message)

    def _check(self) -> None:
        self._is_due = True
        self._work()  # first, so that a pause of this process causes no timeouts
        now = time.monotonic()
        for handle, transfer in list(self._running.items()):
            if not transfer.ended.done() and (problem := transfer.problem(now)):
                self.end(handle, problem)
        self._is_checking = bool(self._running)
        if self._is_checking:
            self._loop.call_later(_CHECK_S, self._check)

    def _on_timer(self, timeout_ms: int) -> None:
        if timeout_ms == 0 and not self._is_due:  # later ones are left to `_check`
            self._is_due = True
            self._loop.call_soon(self._work)

    def _on_socket(self, what: int, descriptor: int, *_: object) -> None:
        if what == pycurl.POLL_REMOVE:
            with suppress(OSError):  # it is closed already
                self._epoll.unregister(descriptor)
            return
        events = (what & pycurl.POLL_IN and select.EPOLLIN) | (what & pycurl.POLL_OUT and select.EPOLLOUT)
        try:
            self._epoll.register(descriptor, events)
        except FileExistsError:
            self._epoll.modify(descriptor, events)


@functools.lru_cache(maxsize=1)
def _transfers_of(loop: asyncio.AbstractEventLoop) -> _Transfers:
    return _Transfers(loop)


@functools.lru_cache(maxsize=1024)
def _field(line: bytes) -> tuple[str, str]:
    name, _, value = line.decode("latin-1").partition(":")
    return name, value.strip()
