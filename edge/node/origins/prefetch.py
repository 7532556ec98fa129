"""Fetches an object and what its playlists lead to, within limits. `prewarm` says what and for how long.

Announced content is what an operator has asked to prewarm. It has its own bandwidth and concurrency, and never waits
for other prefetches. A job without a deadline keeps a stream ready: it fetches objects again before they expire.
"""

import asyncio
import math
import time
from collections.abc import Callable
from contextlib import nullcontext
from dataclasses import dataclass, field
from typing import NamedTuple

from edge.cache.backend import Backend
from edge.cache.base import NodeCache, PrewarmOptions, PrewarmResult
from edge.cache.upstream.fetch import Failure
from edge.config import Config
from edge.decide.origins.prewarm import ByteBudget
from edge.http.keys import MEDIA, Kind, kind_of
from edge.state.bounded import BoundedDict

QUEUE_MAX = 4096  # objects that wait, of announced content and of the rest
RETRY_S = 30.0  # after a failure
UNUSED_S = 60.0  # after this time without a request, a segment no longer takes from `prewarm.store_share`
WAITING = "waiting"
_FAILED_MAX = 1024  # paths
_TRANSIENT = frozenset(Failure) - {Failure.TOO_LARGE}  # announced objects are tried again after these
_DEPTH = 2  # follow links from a multivariant playlist to media playlists, and from these to segments
_LIMIT_WAIT_S = 0.25
_LEAD_S = 0.05  # an object is revalidated so long before it expires, plus the time that this takes
_PAUSE_MIN_S = 0.25
_PAUSE_STALE_S = 1.0  # for a live playlist that is never fresh
_PAUSE_MAX_S = 15.0  # it may have been purged or evicted


@dataclass(slots=True)
class PrewarmCounters:
    """Totals since the start. Each is a metric, `edge_prewarm_<name>_total`."""

    fetched: int = 0  # objects
    fetched_bytes: int = 0
    failed: int = 0  # objects that could not be fetched or stored
    held: int = 0  # announced objects that were cached already
    used: int = 0  # fetched segments that a viewer of this node requested later
    used_bytes: int = 0
    unused: int = 0  # fetched segments without a request within `UNUSED_S`
    # Prefetches that were not started, or only later, by the limit that was reached.
    refused: dict[str, int] = field(default_factory=lambda: {"budget": 0, "store": 0, "queue": 0, "busy": 0})


@dataclass(slots=True, eq=False)
class Job:
    """An object to fetch, with what it leads to."""

    path: str
    until: float = math.inf  # no fetch begins later
    is_announced: bool = False
    # Of an announcement, by path: "" once the object is stored, else `WAITING` or why it has failed.
    problems: dict[str, str] = field(default_factory=dict)

    @property
    def keeps_fresh(self) -> bool:
        """Whether it keeps a stream ready: it fetches the lowest renditions, and again before they expire."""
        return self.until == math.inf

    def note(self, path: str, problem: str) -> None:
        """Record the state of an object."""
        if self.is_announced:
            self.problems[path] = problem


@dataclass(slots=True)
class _Limits:
    budget: ByteBudget
    fetches: asyncio.Semaphore
    waiting: int = 0


class _Unused(NamedTuple):
    size_bytes: int
    until: float
    job: Job


@dataclass(eq=False, repr=False)
class JobRunner:
    """Runs the jobs of one node. Their fetches are not counted as viewers' requests."""

    config: Config  # all settings
    cache: NodeCache  # fetches the objects
    backend: Backend  # knows which ones are stored
    is_behind: Callable[[], bool]  # whether the node is too busy for prefetches

    def __post_init__(self) -> None:
        settings = self.config.prewarm
        bytes_per_s = settings.kbps * 1000 / 8
        # One set of limits for announced content (True), and one for all other prefetches (False)
        self._limits = {
            is_announced: _Limits(ByteBudget(bytes_per_s), asyncio.Semaphore(settings.concurrency))
            for is_announced in (True, False)
        }
        # Prefetching waits while segments that no viewer has requested take up so much.
        self._unused_max_bytes = settings.store_share * self.config.cache.memory_bytes
        self._retry_at = BoundedDict[str, float](_FAILED_MAX)  # path that has failed → when to try again
        self.unused = BoundedDict[str, _Unused](QUEUE_MAX)  # fetched segments without a request
        self.counters = PrewarmCounters()

    def scale_budgets(self, factor: float) -> None:
        """See `ByteBudget.scale`."""
        for limits in self._limits.values():
            limits.budget.scale(factor)

    def update_unused(self, was_requested: Callable[[str], bool], now: float) -> None:
        """Count and forget the segments that viewers have requested, and those that have waited too long."""
        for path, segment in list(self.unused.items()):
            if was_requested(path):
                self.counters.used += 1
                self.counters.used_bytes += segment.size_bytes
            elif now >= segment.until:
                self.counters.unused += 1
            else:
                continue
            del self.unused[path]

    def has_failed(self, path: str) -> bool:
        """Whether a fetch has failed within `RETRY_S`."""
        return time.monotonic() < self._retry_at.get(path, -math.inf)

    async def run(self, job: Job) -> None:
        """Fetch the objects of a job. If it keeps them fresh, it may go on until it is cancelled."""
        await self._follow(job, job.path, _DEPTH)

    async def _follow(self, job: Job, path: str, depth: int) -> None:
        """Fetch an object, and again whenever `_pause_s` says so. Do the same for its links, `depth` levels deep.

        Each link has a task, which is cancelled when a new version of the playlist no longer lists it.
        """
        links: dict[str, asyncio.Task[None]] = {}
        ttl_min_s = 0.0  # a cached copy that expires sooner is revalidated
        async with asyncio.TaskGroup() as group:
            while True:
                started_at = time.monotonic()
                result = await self._fetch(job, path, ttl_min_s)
                job.note(path, result.problem)
                # The next fetch begins so long before the object expires, because it may take as long as this one.
                lead_s = _LEAD_S + time.monotonic() - started_at
                follows_links = depth > 0 and (job.is_announced or not result.reason)
                linked = result.linked if follows_links else ()
                for gone in links.keys() - linked:
                    links.pop(gone).cancel()
                for link in linked:
                    if link not in links:
                        job.note(link, WAITING)
                        links[link] = group.create_task(self._follow(job, link, depth - 1))
                if (pause_s := _pause_s(job, result, lead_s)) is None:
                    return
                await asyncio.sleep(pause_s)
                ttl_min_s = lead_s + _LEAD_S  # the copy is still just fresh, and has to be revalidated anyway

    async def _fetch(self, job: Job, path: str, ttl_min_s: float) -> PrewarmResult:
        """Fetch one object as soon as the limits allow, and count it. Skip it if it is unwanted or too many wait."""
        limits = self._limits[job.is_announced]
        if not self._is_wanted(job, path):
            return PrewarmResult(0, reason="not_wanted")
        if limits.waiting >= QUEUE_MAX:
            self.counters.refused["queue"] += 1
            return PrewarmResult(0, reason="queue")
        limits.waiting += 1
        try:
            return await self._fetch_in_turn(job, path, limits, ttl_min_s)
        finally:
            limits.waiting -= 1

    async def _fetch_in_turn(self, job: Job, path: str, limits: _Limits, ttl_min_s: float) -> PrewarmResult:
        """Wait until no limit is reached and the origin need not be spared, then fetch the object.

        It gives up at the job's deadline. A wait for a limit is counted once in `counters.refused`.
        """
        # A playlist does not queue behind segments, because it would expire meanwhile.
        is_urgent = kind_of(path) is Kind.PLAYLIST and not job.is_announced
        key = self.cache.services.key_of(path)
        has_waited = False
        while True:
            async with nullcontext() if is_urgent else limits.fetches:
                if time.monotonic() >= job.until:
                    return PrewarmResult(0, reason="too_late")
                limit = self._reached_limit(job, limits)
                if not limit and not self.cache.remedies.spares_origin(key):
                    result = await self.cache.prewarm(path, PrewarmOptions(job.keeps_fresh, ttl_min_s))
                    limits.budget.spend(result.filled_bytes)
                    self._count(job, path, result)
                    return result
            if limit and not has_waited:
                self.counters.refused[limit] += 1
                has_waited = True
            await asyncio.sleep(_LIMIT_WAIT_S)

    def _is_wanted(self, job: Job, path: str) -> bool:
        """Whether a path is valid, and is announced or worth prefetching."""
        services = self.cache.services
        if not services.text_of(path):
            return False
        if job.is_announced:
            return True
        key = services.key_of(path)
        if job.keeps_fresh and key.service.forward_headers:
            return False  # without a viewer's headers, the origin may refuse a playlist that viewers get
        is_stored = not job.keeps_fresh and key.kind in MEDIA and self.backend.holds(path)
        return key.service.prewarm and not (is_stored or self.has_failed(path))

    def _reached_limit(self, job: Job, limits: _Limits) -> str | None:
        """The limit that holds a job back, as named in `PrewarmCounters.refused`; None if it may fetch."""
        if self.is_behind():
            return "busy"
        if not limits.budget.has_bytes(time.monotonic()):
            return "budget"
        if job.is_announced:
            return None
        unused_bytes = sum(
            segment.size_bytes for segment in self.unused.values() if not segment.job.is_announced
        )
        return "store" if unused_bytes >= self._unused_max_bytes else None

    def _count(self, job: Job, path: str, result: PrewarmResult) -> None:
        """Count the result of a fetch. Remember a failed path for `RETRY_S`, and a fetched segment as unused."""
        counters = self.counters
        now = time.monotonic()
        counters.fetched_bytes += result.filled_bytes
        if result.problem:
            counters.failed += 1
            self._retry_at.put(path, now + RETRY_S)
        elif result.filled_bytes:
            counters.fetched += 1
            if kind_of(path) is Kind.SEGMENT:  # viewers' requests are counted for segments only
                self.unused.put(path, _Unused(result.filled_bytes, now + UNUSED_S, job))
        else:
            counters.held += job.is_announced


def _pause_s(job: Job, result: PrewarmResult, lead_s: float) -> float | None:
    """Seconds until an object is fetched again: to retry it, or `lead_s` before it expires. None: never."""
    if not job.keeps_fresh:
        has_time = time.monotonic() + RETRY_S < job.until
        return RETRY_S if job.is_announced and result.reason in _TRANSIENT and has_time else None
    if result.problem:
        return RETRY_S + _LEAD_S
    if result.ttl_s == math.inf:  # it never expires
        return None
    if result.ttl_s <= 0:
        return _PAUSE_STALE_S
    return min(_PAUSE_MAX_S, max(_PAUSE_MIN_S, result.ttl_s - lead_s))
