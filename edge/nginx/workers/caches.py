"""The caches of all workers, as the main process sees them. It has their sums, and no object."""

import math
import time
from collections import Counter, defaultdict, deque
from collections.abc import Callable, Mapping
from dataclasses import replace
from itertools import chain

from edge.cache.backend import Figures
from edge.cache.base import DEFAULT_PREWARM, Listeners, NodeCache, PrewarmOptions, PrewarmResult
from edge.cache.purge import Purge
from edge.cache.reports import add_report
from edge.cache.tiers import TierSize
from edge.cache.tracks import TrackLink
from edge.cache.upstream.fetch import Failure
from edge.cache.upstream.origin import Origins
from edge.config import Config
from edge.decide.origins.link import LinkReport
from edge.decide.origins.sightings import Stuck
from edge.decide.origins.stream_checks import CHECK_MAX_S, StreamCheck
from edge.nginx.folders import worker_of
from edge.nginx.workers import messages
from edge.nginx.workers.pool import WorkerPool
from edge.state.smoothing import DecayingSum

_PREWARM_MAX_S = 600.0
_EQUAL_SHARE = 0.5  # of the memory is divided equally, and the rest by the bytes that each worker fills
_SHARE_STEPS = 256


class WorkerCaches(NodeCache):
    """Sends orders to the caches of the workers, and adds up their reports.

    This process checks the health of the `origins`, but fills nothing from them.
    """

    def __init__(self, origins: Origins, config: Config, workers: WorkerPool, listeners: Listeners) -> None:
        listeners = listeners._replace(
            on_moved=lambda stream, moved: workers.tell(messages.StreamMoved(stream, moved))
        )
        super().__init__(origins, config.monsoon, time.time, listeners)
        self.workers = workers
        self._has_disk = config.cache.disk_path != ""
        self._filled = defaultdict[int, DecayingSum](DecayingSum)  # bytes, by worker
        self._tiers: dict[int, list[TierSize]] = {}  # by worker, as last reported
        self._earlier_evictions = Counter[str]()  # of workers that have ended, by tier
        # A purge takes effect in memory before the next request. But one that a worker has not written to the journal
        # of the disk tier has to be repeated for its successor. `backlog` bounds them.
        self._unrecorded = deque[tuple[messages.PurgeOrder, list[Callable[[], None]]]]()

    @property
    def backlog(self) -> int:
        """Number of purges that wait for the disk tier."""
        return len(self._unrecorded)

    def when_recorded(self, callback: Callable[[], None]) -> None:
        """Call `callback` as soon as all purges so far survive a restart."""
        if self._unrecorded:
            self._unrecorded[-1][1].append(callback)
        else:
            callback()

    def purge(self, purge: Purge, ident: str = "", issued_s: float = 0.0, made_by: int | None = None) -> int:
        """See `PurgeBackend.purge`; the objects are counted later. The worker `made_by` has applied it already."""
        self.counters.purges += 1
        self.purges.add(purge, self._clock(), issued_s)
        order = messages.PurgeOrder(self.counters.purges, purge, ident, issued_s, made_by)
        if self._has_disk:
            self._unrecorded.append((replace(order, made_by=None), []))
        self.workers.tell(order)
        self.workers.end_leases()
        return 0

    async def prewarm(self, target: str, options: PrewarmOptions = DEFAULT_PREWARM) -> PrewarmResult:
        """See `NodeCache.prewarm`. nginx gets a copy."""
        worker = worker_of(target, self.workers.filling)
        result = await self.workers.call(worker, messages.Prewarm(target, options), _PREWARM_MAX_S)
        return result or PrewarmResult(0, reason=Failure.CLOSING.value)

    async def check_stream(self, path: str) -> StreamCheck:
        """See `NodeCache.check_stream`."""
        worker = worker_of(path, self.workers.filling)
        result = await self.workers.call(worker, messages.CheckStream(path), CHECK_MAX_S + 1)
        return result or StreamCheck(path, "the worker process has not answered")

    def figures(self) -> Figures:
        """See `NodeCache.figures`."""
        settings = self.origins.settings
        parts = [report.figures for report in self.workers.reports.values()]
        totals = {
            "memory": TierSize("memory", 0, settings.memory_bytes, 0, self._earlier_evictions["memory"])
        }
        for tier in chain(*self._tiers.values()):
            name = tier.name
            total = totals.get(name, TierSize(name, 0, tier.bytes_max, 0, self._earlier_evictions[name]))
            totals[name] = total._replace(
                size_bytes=total.size_bytes + tier.size_bytes,
                objects=total.objects + tier.objects,
                evictions=total.evictions + tier.evictions,
            )
        return Figures(
            list(totals.values()),
            gauges={"cache_disk_full": float(any(part.gauges["cache_disk_full"] for part in parts))},
            in_flight_bytes=sum(part.in_flight_bytes for part in parts),
            in_flight_max_bytes=settings.in_flight_bytes,
        )

    def stuck_streams(self) -> dict[str, tuple[str, Stuck]]:
        """See `Streams.stuck`."""
        found = [item for report in self.workers.reports.values() for item in report.stuck.items()]
        return dict(sorted(found, key=lambda item: -item[1][1].since))

    def live_streams(self) -> list[str]:
        """See `Streams.live`."""
        return [name for report in self.workers.reports.values() for name in report.live_streams]

    def add_links(self, links: Mapping[str, TrackLink]) -> None:
        """See `NodeCache.add_links`."""
        if links:
            super().add_links(links)
            self.workers.tell(messages.TrackLinks(links))

    def shares(self) -> list[float]:
        """Each worker's share of the memory, and of what nginx may write."""
        now = self._clock()
        filling = self.workers.filling
        rates = [self._filled[number].rate(now) + 1.0 for number in range(filling)]
        shares = (_EQUAL_SHARE / filling + (1 - _EQUAL_SHARE) * rate / sum(rates) for rate in rates)
        return [round(share * _SHARE_STEPS) / _SHARE_STEPS for share in shares]

    def first_orders(self) -> list[messages.Order]:
        """What a worker that starts has missed."""
        moves = [messages.StreamMoved(stream, moved) for stream, moved in self.streams.moved.items()]
        return [
            self.purges,
            messages.StreamNames(dict(self.streams.names)),
            messages.TrackLinks(dict(self.streams.tracks.links)),
            *moves,
            *(order for order, _ in self._unrecorded),
        ]

    def add(self, worker: int, report: messages.WorkerReport) -> None:
        """Count a report of the worker with a number."""
        assert report.cache
        self._tiers[worker] = report.figures.tiers
        self._filled[worker].add(report.cache.counters.get("filled_bytes", 0), self._clock())
        self.lag_s = max(latest.lag_s for latest in self.workers.reports.values())
        if names := add_report(self, worker, report.cache):
            self.workers.tell(messages.StreamNames(names))
        for order in report.moves:
            self.streams.follow(order.stream, order.moved)
            self.workers.tell(order)
            self.listeners.announce_move(order.stream, order.moved.move)
        while worker == 0 and self._unrecorded and self._unrecorded[0][0].number <= report.recorded:
            for callback in self._unrecorded.popleft()[1]:
                callback()

    def on_end(self, worker: int) -> None:
        """A worker has ended, and its objects in memory are gone."""
        self._earlier_evictions.update({tier.name: tier.evictions for tier in self._tiers.pop(worker, ())})
        for link in self.remedies.links.states.values():
            link.add_report(worker, LinkReport([], -math.inf, -math.inf, prefers_detour=False), self._clock())
