"""Makes nginx fetch new segments and parts before viewers request them.

Otherwise all live viewers would request a new segment at the same time, and nginx would forward all of them.
With few viewers that costs less than a prefetch, which passes the body through this process once more.
"""

import asyncio
from collections.abc import Sequence

import aiohttp
from yarl import URL

from edge.cache.purge import Purge
from edge.cache.segment_names import PATTERNS_MAX
from edge.http.keys import path_of
from edge.http_client import create_client
from edge.net.tasks import cancel_and_wait
from edge.state.bounded import BoundedDict
from edge.state.smoothing import DecayingSum

WAIT_S = 0.2  # a playlist is delayed by at most this time
_FETCH_MAX_S = 5.0
_FETCHES_MAX = 256
HIGH_RATE = 3.0  # requests per second for the segments of a rendition; six viewers with segments of 2 s


class SegmentRequests:
    """How often viewers request segments, by folder."""

    def __init__(self) -> None:
        self._requests = BoundedDict[str, DecayingSum](PATTERNS_MAX)

    def add(self, folder: str, requests: int, now: float) -> None:
        """Count requests in a folder, which ends with a slash."""
        total = self._requests.get(folder) or DecayingSum()
        total.add(requests, now)
        self._requests.put(folder, total)

    def is_high(self, target: str, now: float, every_s: float = 1.0) -> bool:
        """Whether several viewers will request new media at the same time. With parts, each asks `every_s` seconds."""
        total = self._requests.get(path_of(target).rpartition("/")[0] + "/")
        return total is not None and total.rate(now) * min(every_s, 1.0) >= HIGH_RATE


class Prefetcher:
    """Sends requests to nginx as a viewer would.

    Args:
        url: of nginx on this machine, http(s)://host:port. Its certificate, which is for another host, is not checked.
        user_agent: by which these requests are recognised.
    """

    def __init__(self, url: str, user_agent: str) -> None:
        self._url = url
        self._user_agent = user_agent
        self.in_nginx = BoundedDict[str, None](PATTERNS_MAX)  # the latest objects that nginx has got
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
        await cancel_and_wait(*self._fetches.values())
        if self._http:
            await self._http.close()

    def on_purge(self, purge: Purge) -> None:
        """Forget what nginx may have lost."""
        if purge.what == "url":
            self.in_nginx.pop(purge.value, None)
        else:
            self.in_nginx.clear()

    def new_of(self, segments: Sequence[str]) -> list[str]:
        """Of the last segments of a playlist, those from the first one that nginx has; without any, the newest."""
        return list(
            segments[next((at for at, segment in enumerate(segments) if segment in self.in_nginx), -1) :]
        )

    async def prefetch(self, *paths: str) -> None:
        """Make nginx fetch normal paths, unless it has them. Wait for that for up to `WAIT_S`."""
        if tasks := [task for path in paths if (task := self.start_fetch(path))]:
            await asyncio.wait(tasks, timeout=WAIT_S)

    def start_fetch(self, path: str) -> asyncio.Task[None] | None:
        """As `prefetch`, without waiting; return the fetch if there is one."""
        task = self._fetches.get(path)
        if task is None and self._http and path not in self.in_nginx and len(self._fetches) < _FETCHES_MAX:
            task = self._fetches[path] = asyncio.create_task(self._fetch(self._http, path))
            task.add_done_callback(lambda _: self._fetches.pop(path))
        return task

    async def _fetch(self, http: aiohttp.ClientSession, path: str) -> None:
        try:
            # The User-Agent replaces a token, so it must not reach the host of a redirect.
            async with http.get(URL(path, encoded=True), allow_redirects=False) as response:
                async for _ in response.content.iter_any():
                    pass
                self.fetched += response.status == 200
                self.failed += response.status != 200
                if response.status == 200:
                    self.in_nginx.put(path, None)
        except aiohttp.ClientError, TimeoutError:
            self.failed += 1
