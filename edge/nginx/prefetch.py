"""Makes nginx fetch the newest segment or part before viewers request it.

Otherwise all live viewers would request a new segment at the same time, and nginx would forward all of them.
"""

import asyncio

import aiohttp
from yarl import URL

from edge.http_client import create_client
from edge.model import Address
from edge.net.sockets import has_ipv6
from edge.nginx.cache_index import NginxCacheIndex

WAIT_S = 0.2  # a playlist is delayed by at most this time
_FETCH_MAX_S = 5.0
_FETCHES_MAX = 256
_PIECE_BYTES = 256 * 1024


class Prefetcher:
    """Sends requests to nginx as a viewer would.

    Args:
        url: of nginx on this machine, http(s)://host:port. Its certificate, which is for another host, is not checked.
        user_agent: by which these requests are recognised.
        index: of nginx's cache.
    """

    def __init__(self, url: str, user_agent: str, index: NginxCacheIndex) -> None:
        self._url = url
        self._user_agent = user_agent
        self._index = index
        self._http: aiohttp.ClientSession | None = None
        self._fetches: dict[str, asyncio.Task[None]] = {}  # by path
        self.fetched = 0
        self.failed = 0

    def start(self) -> None:
        """Open the connection pool."""
        self._http = create_client(
            base_url=self._url,
            connector=aiohttp.TCPConnector(limit=_FETCHES_MAX, ssl=False),
            timeout=aiohttp.ClientTimeout(total=_FETCH_MAX_S),
            headers={"User-Agent": self._user_agent},
        )

    async def close(self) -> None:
        """Cancel all fetches and close the connections."""
        for task in self._fetches.values():
            task.cancel()
        await asyncio.gather(*self._fetches.values(), return_exceptions=True)
        if self._http:
            await self._http.close()

    async def prefetch(self, path: str) -> None:
        """Make nginx fetch a normal path, unless it has it. Wait for that for up to `WAIT_S`."""
        if task := self.start_fetch(path):
            await asyncio.wait((task,), timeout=WAIT_S)

    def start_fetch(self, path: str) -> asyncio.Task[None] | None:
        """As `prefetch`, without waiting; return the fetch if there is one."""
        task = self._fetches.get(path)
        if task is None and self._http and path not in self._index and len(self._fetches) < _FETCHES_MAX:
            task = self._fetches[path] = asyncio.create_task(self._fetch(self._http, path))
            task.add_done_callback(lambda _: self._fetches.pop(path))
        return task

    async def _fetch(self, http: aiohttp.ClientSession, path: str) -> None:
        try:
            # The User-Agent replaces a token, so it must not reach the host of a redirect.
            async with http.get(URL(path, encoded=True), allow_redirects=False) as response:
                async for _ in response.content.iter_chunked(_PIECE_BYTES):
                    pass
                self.fetched += response.status == 200
                self.failed += response.status != 200
        except (aiohttp.ClientError, TimeoutError):
            self.failed += 1


def as_local(bound: Address) -> Address:
    """The address at which this machine reaches a server that may listen on all addresses."""
    loopback = {"0.0.0.0": "127.0.0.1", "::": "::1" if has_ipv6() else "127.0.0.1"}  # noqa: S104
    return Address(loopback.get(bound.host, bound.host), bound.port)
