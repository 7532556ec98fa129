"""Prewarming: fetches objects before viewers of this node request them.

These are segments that are popular elsewhere, and paths that operators have announced or scheduled. Fetches are limited
in bytes per second and in stored bytes, and are not counted as viewers' requests. The recently popular segments are
also remembered, because degraded service keeps them longer.
"""

import asyncio
import logging
import time
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from typing import Any

from edge.cache.backend import Backend
from edge.cache.base import NodeCache, PrewarmResult
from edge.config import Config
from edge.decide.degradation import DegradationPolicy
from edge.decide.popularity import Popularity, RecentlyPopular
from edge.decide.prewarm import ByteBudget, Prefetch, select_prefetches
from edge.http.keys import BadTargetError, Kind, kind_of
from edge.model import Durable, EventKind
from edge.node.announcements import Announcements
from edge.node.events import DurableEvents
from edge.node.schedule import Schedule
from edge.state.traffic import Traffic
from edge.state.view import ClusterView

log = logging.getLogger(__name__)

UPDATE_EVERY_S = 1.0
QUEUE_MAX = 1024  # announced objects that wait to be fetched
_RETRY_S = 30.0
_FAILED_MAX = 1024  # paths
_DEPTH = 2  # follow links from a multivariant playlist to media playlists, and from these to segments
_TRENDS_SHOWN = 20


@dataclass(slots=True)
class PrewarmCounters:
    """Totals since the start. Each is a metric, `edge_prewarm_<name>_total`."""

    fetched: int = 0  # objects
    fetched_bytes: int = 0
    failed: int = 0  # objects that could not be fetched or stored
    held: int = 0  # announced objects that were cached already
    used: int = 0  # fetched segments that a viewer of this node requested later
    unused: int = 0  # fetched segments that left the cache without a request
    # Prefetches that were not started, by the limit that was reached.
    refused: dict[str, int] = field(default_factory=lambda: {"budget": 0, "store": 0, "queue": 0, "busy": 0})


class Prewarmer:
    """Prewarming on one node.

    Args:
        config: all settings of the node.

    Raises:
        ConfigError: an entry of `prewarm.events` is invalid.
    """

    def __init__(
        self,
        config: Config,
        *,
        view: Callable[[], ClusterView],
        popularity: Popularity,
        cache: NodeCache,
        backend: Backend,
        traffic: Traffic,
        policy: Callable[[], DegradationPolicy],
        events: DurableEvents,
        is_behind: Callable[[], bool] = bool,  # see `SessionRate`
        schedule: Schedule | None = None,
        wall: Callable[[], float] = time.time,  # this node's clock, seconds since 1970
    ) -> None:
        self._view = view
        self._popularity = popularity
        self._cache = cache
        self._backend = backend
        self._traffic = traffic
        self._policy = policy
        self._is_behind = is_behind
        self._schedule = schedule
        self._config = config.prewarm
        self._peer_fill = config.cache.peer_fill
        self._unused_max_bytes = config.prewarm.store_share * config.cache.memory_bytes
        self._budget = ByteBudget(config.prewarm.kbps * 1000 / 8)
        self._recently_popular = RecentlyPopular(config.monsoon.stale_s)
        self.announcements = Announcements(view, events, config.prewarm.events, wall)
        self._announced: deque[tuple[Prefetch, int]] = deque()  # with the number of links to follow
        self._popular: deque[Prefetch] = deque()
        self._planned_policy: DegradationPolicy | None = None  # for which `_popular` was selected
        self._limit = ""  # the limit that stops fetches at the moment; a key of `PrewarmCounters.refused`
        self._unused: dict[str, int] = {}  # bytes of fetched segments without a request, by path
        self._failed: dict[str, float] = {}  # by path: when it may be tried again
        self._tasks: dict[str, asyncio.Task[None]] = {}
        self._changed = asyncio.Event()
        self._running = True
        self.counters = PrewarmCounters()
        events.subscribe(EventKind.SCHEDULE, "", self._on_event)

    @property
    def unused_bytes(self) -> int:
        """Bytes that were fetched and are stored, but not yet requested."""
        return sum(self._unused.values())

    async def run(self) -> None:
        """Call `update` every `UPDATE_EVERY_S`, and whenever an announced path is due, until cancelled."""
        self._running = True
        try:
            while True:
                self.update()
                with suppress(TimeoutError):
                    async with asyncio.timeout(self._pause_s()):
                        await self._changed.wait()
                        self._changed.clear()
        finally:
            self._running = False
            for task in self._tasks.values():
                task.cancel()
            await asyncio.gather(*self._tasks.values(), return_exceptions=True)

    def update(self) -> None:
        """Select what to fetch now, and start as many fetches as the limits allow."""
        now = time.monotonic()
        policy = self._policy()
        schedule = self._schedule
        self._recently_popular.update(self._popularity.snapshot(now), now)
        self._cache.retain(self._recently_popular if policy.retain_popular else ())
        self._update_unused()
        due = self.announcements.due()
        if schedule:
            due += schedule.due()
            self._budget.scale(schedule.budget_factor())
        for path in dict.fromkeys(due):
            self._enqueue(path, _DEPTH)
        if self._limit:
            self.counters.refused[self._limit] += len(self._popular)
        self._popular = deque(self._select_popular(now, policy))
        self._planned_policy = policy
        self._start_fetches()

    def status(self) -> dict[str, Any]:
        """Popular segments, announcements and counters, for `/v1/prewarm`."""
        counters = self.counters
        trends = self._popularity.snapshot(time.monotonic()).trends[:_TRENDS_SHOWN]
        return {
            "self": self._view().self_name,
            "trending": [
                {
                    "path": trend.path,
                    "rate": round(trend.rate, 1),
                    "score": round(trend.score, 1),
                    "zones": {zone: round(rate, 1) for zone, rate in trend.zones},
                    "nodes": len(trend.nodes),
                    "held": self._backend.holds(trend.path),
                }
                for trend in trends
            ],
            "announced": self.announcements.to_json(),
            "counters": {name: getattr(counters, name) for name in PrewarmCounters.__slots__},
            "unused_bytes": self.unused_bytes,
            "retained": len(self._recently_popular),
        }

    def _on_event(self, _event: Durable) -> None:
        """Call `update` soon: a new announcement or scheduled event may be due."""
        self._changed.set()

    def _pause_s(self) -> float:
        schedule = self._schedule
        waits = (self.announcements.next_s(), schedule.next_s() if schedule else None)
        return min([UPDATE_EVERY_S, *(wait_s for wait_s in waits if wait_s is not None)])

    def _update_unused(self) -> None:
        """Remove from `_unused` the segments that viewers have requested, and those that left the cache."""
        for path in list(self._unused):
            if self._traffic.was_requested(path):
                self.counters.used += 1
            elif not self._backend.holds(path):
                self.counters.unused += 1
            else:
                continue
            del self._unused[path]

    def _enqueue(self, path: str, link_depth: int) -> None:
        if len(self._announced) >= QUEUE_MAX:
            self.counters.refused["queue"] += 1
        else:
            self._announced.append((Prefetch(path, "announced"), link_depth))

    def _select_popular(self, now: float, policy: DegradationPolicy) -> list[Prefetch]:
        """Popular segments that are not cached here and have not just failed."""
        if not self._config.enabled:
            return []
        for path in [path for path, retry_at in self._failed.items() if retry_at <= now]:
            del self._failed[path]
        selected = []
        trends = self._popularity.snapshot(now).trends
        for prefetch in select_prefetches(
            trends, self._view(), policy, self._config.rate_min, self._spares_origin
        ):
            if prefetch.holders and not self._peer_fill:
                continue
            with suppress(BadTargetError):
                key = self._cache.services.key_of(prefetch.path)
                path = key.target
                if key.service.prewarm and not (
                    path in self._failed or path in self._tasks or self._backend.holds(path)
                ):
                    selected.append(Prefetch(path, prefetch.reason, prefetch.holders))
        return selected

    def _start_fetches(self) -> None:
        """Start as many fetches as the limits allow, announced objects first.

        Announced objects wait while their origin is spared.
        """
        policy = self._policy()
        now = time.monotonic()
        if policy != self._planned_policy:  # it may allow other sources; `update` selects again
            self._popular.clear()
        while self._running and ((announced := self._next_announced()) or self._popular):
            self._limit = self._reached_limit(now)
            if self._limit or len(self._tasks) >= self._config.concurrency:
                return
            if announced:
                self._announced.remove(announced)
            prefetch, link_depth = announced or (self._popular.popleft(), 0)
            if prefetch.path not in self._tasks:
                self._tasks[prefetch.path] = task = asyncio.create_task(self._fetch(prefetch, link_depth))
                task.add_done_callback(partial(self._on_fetched, prefetch.path))
        self._limit = ""

    def _next_announced(self) -> tuple[Prefetch, int] | None:
        return next(
            (announced for announced in self._announced if not self._spares_origin(announced[0].path)), None
        )

    def _spares_origin(self, path: str) -> bool:
        try:
            return self._cache.remedies.spares_origin(self._cache.services.key_of(path))
        except BadTargetError:
            return False

    def _reached_limit(self, now: float) -> str:
        if self._is_behind():
            return "busy"
        if not self._budget.has_bytes(now):
            return "budget"
        return "store" if self.unused_bytes >= self._unused_max_bytes else ""

    def _on_fetched(self, path: str, task: asyncio.Task[None]) -> None:
        del self._tasks[path]
        if task.cancelled():
            return
        if error := task.exception():
            log.error("prewarming %s failed", path, exc_info=error)
        self._start_fetches()

    async def _fetch(self, prefetch: Prefetch, link_depth: int) -> None:
        """Fetch an object, and enqueue what its playlist links to, up to `link_depth` links away."""
        path = prefetch.path
        result = await self._cache.prewarm(path, tuple(prefetch.holders))
        self._count(path, result)
        for linked in result.linked if link_depth else ():
            self._enqueue(linked, link_depth - 1)

    def _count(self, path: str, result: PrewarmResult) -> None:
        counters = self.counters
        counters.fetched_bytes += result.filled_bytes
        self._budget.spend(result.filled_bytes)
        if result.reason or result.status != 200:
            counters.failed += 1
            if len(self._failed) >= _FAILED_MAX:
                self._failed.clear()
            self._failed[path] = time.monotonic() + _RETRY_S
        elif result.filled_bytes:
            counters.fetched += 1
            if kind_of(path) is Kind.SEGMENT:  # viewers' requests are counted for segments only
                self._unused[path] = result.filled_bytes
        else:
            counters.held += 1
