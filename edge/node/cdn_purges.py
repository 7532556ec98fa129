"""Passes purges on to the other CDNs that accept them. Only the node that received a purge's order does it."""

import asyncio
import logging
from collections import Counter
from collections.abc import Callable
from typing import NamedTuple
from urllib.parse import quote, urlsplit

import aiohttp
from yarl import URL

from edge.cache.backend import Purges
from edge.cache.purge import Purge, split_prefix
from edge.config.cdns import Cdn
from edge.config.services import ServiceTable
from edge.http_client import create_client
from edge.model import ConfigError
from edge.net.text_files import read_text
from edge.node.cdns import Cdns

log = logging.getLogger(__name__)

PENDING_MAX = 1000  # purges of all CDNs together; further ones are dropped
REQUESTS_MAX = 8  # at a time
TIMEOUT_S = 10.0  # of one request
RETRY_S = (1, 2, 5, 10, 30, 60)  # pauses after failed requests; then the purge has failed
FRESH_S = 600.0  # older purges are repetitions, for example after a restart
FASTLY_API = "https://api.fastly.com"
_TRY_AGAIN = frozenset((408, 429))  # and all errors of the server


class PurgeRequest(NamedTuple):
    """The HTTP request that purges something at a CDN."""

    method: str
    url: str
    headers: dict[str, str]


def purge_request(cdn: Cdn, purge: Purge, token: str) -> PurgeRequest | None:
    """The request for a purge, whose path is the one that viewers use; None if the CDN has none for it.

    Fastly cannot purge a prefix, so everything in its service is purged then. The CDNs with `purge = "http"` get
    `PURGE /folder/*`, as nodes do; they cannot purge tags.
    """
    soft = {"Fastly-Soft-Purge": "1"} if purge.soft else {}
    if cdn.purge == "http":
        if purge.what == "tag":
            return None
        headers = {"Authorization": f"Bearer {token}"} if token else {}
        path = purge.value + ("*" if purge.what == "prefix" else "")
        return PurgeRequest("PURGE", (cdn.purge_url or cdn.url).rstrip("/") + path, headers | soft)
    api, headers = (cdn.purge_url or FASTLY_API).rstrip("/"), {"Fastly-Key": token}
    if purge.what == "url":
        url = urlsplit(cdn.url)
        return PurgeRequest(
            "POST", f"{api}/purge/{url.netloc}{url.path.rstrip('/')}{purge.value}", headers | soft
        )
    if not cdn.fastly_service:
        return None
    service = f"{api}/service/{cdn.fastly_service}"
    if purge.what == "tag":
        return PurgeRequest("POST", f"{service}/purge/{quote(purge.value, safe='')}", headers | soft)
    return PurgeRequest("POST", f"{service}/purge_all", headers)


class CdnPurges:
    """Carries out purges in the cache of this node and at other CDNs.

    Args:
        cache: carries out those in the cache.
        cdns: the other CDNs.
        node: name of this node.
    """

    def __init__(self, cache: Purges, cdns: Cdns, node: str) -> None:
        self._cache = cache
        self._cdns = cdns
        self._node = node
        self._waiting: asyncio.Queue[tuple[Cdn, Purge]] = asyncio.Queue()
        self._slots = asyncio.Semaphore(REQUESTS_MAX)
        self.pending = 0
        self.results: Counter[tuple[str, str]] = Counter()  # by CDN and done, failed, dropped or unsupported

    @property
    def recorded(self) -> bool:
        """Whether all purges so far are complete in the cache and survive a restart."""
        return self._cache.recorded

    def when_recorded(self, callback: Callable[[], None]) -> None:
        """Call `callback` once all purges so far are complete in the cache and survive a restart."""
        self._cache.when_recorded(callback)

    def purge(self, purge: Purge, ident: str = "", issued_s: float = 0.0) -> int:
        """Start a purge in the cache, and at the CDNs if this node received the order."""
        if ident.rpartition(" ")[0] == self._node and issued_s < FRESH_S:
            self._enqueue(purge)
        return self._cache.purge(purge, ident, issued_s)

    async def run(self) -> None:
        """Send purges to the CDNs until cancelled."""
        timeout = aiohttp.ClientTimeout(total=TIMEOUT_S)
        async with create_client(timeout=timeout) as http, asyncio.TaskGroup() as tasks:
            while True:
                tasks.create_task(self._purge_at(http, *await self._waiting.get()))

    def _enqueue(self, purge: Purge) -> None:
        for state in self._cdns.selector.states:
            cdn = state.cdn
            if cdn.purge == "none" or (seen := _as_viewers_see_it(purge, cdn, self._cdns.services)) is None:
                continue
            if self.pending >= PENDING_MAX:
                self._finish(cdn, seen, "dropped", f"{PENDING_MAX} others are waiting")
                continue
            self.pending += 1
            self._waiting.put_nowait((cdn, seen))

    async def _purge_at(self, http: aiohttp.ClientSession, cdn: Cdn, purge: Purge) -> None:
        """Send one purge to one CDN, and repeat it if it fails."""
        result = problem = ""
        for pause_s in (*RETRY_S, 0):
            async with self._slots:
                result, problem = await _send(http, cdn, purge)
            if result:
                break
            await asyncio.sleep(pause_s)
        self.pending -= 1
        self._finish(cdn, purge, result or "failed", problem)

    def _finish(self, cdn: Cdn, purge: Purge, result: str, problem: str) -> None:
        self.results[cdn.name, result] += 1
        if result == "done":
            log.info("purged %s:%s at CDN %s", purge.what, purge.value, cdn.name)
        else:
            log.warning("%s:%s is not purged at CDN %s: %s", purge.what, purge.value, cdn.name, problem)


async def _send(http: aiohttp.ClientSession, cdn: Cdn, purge: Purge) -> tuple[str, str]:
    """Send a purge once. The result is empty if it may succeed later; then comes the problem."""
    try:
        token = ""
        if cdn.purge_token_file:
            text = await asyncio.to_thread(
                read_text, cdn.purge_token_file, f"cdns.{cdn.name}.purge_token_file"
            )
            token = text.strip()
        if (wanted := purge_request(cdn, purge, token)) is None:
            return "unsupported", f"it cannot purge by {purge.what}"
        url = URL(wanted.url, encoded=True)
        async with http.request(
            wanted.method, url, headers=wanted.headers, allow_redirects=False
        ) as response:
            status = response.status
    except TimeoutError:
        return "", f"no answer within {TIMEOUT_S:g} s"
    except (aiohttp.ClientError, ConfigError, ValueError) as error:  # ValueError: a line break in the token
        return "", str(error) or type(error).__name__
    if status < 300 or (status == 404 and cdn.purge == "http"):  # some servers say so if nothing was stored
        return "done", ""
    return ("" if status >= 500 or status in _TRY_AGAIN else "failed"), f"status {status}"


def _as_viewers_see_it(purge: Purge, cdn: Cdn, services: ServiceTable) -> Purge | None:
    """The purge with the path that viewers use; None if the CDN has no objects of its service.

    CDNs cannot leave out longer prefixes, so these are purged as well.
    """
    if purge.what == "tag":
        return purge
    path = split_prefix(purge.value)[0] if purge.what == "prefix" else purge.value
    service = services.of_path(path)
    if not (cdn.serves(service.name if service else "") or (service is None and purge.what == "prefix")):
        return None
    return Purge(purge.what, path.removeprefix(service.scope if service else "") or "/", purge.soft)
