"""Adds the reports of workers to what the main process knows and counts."""

import itertools
import math
import time
from collections import Counter
from collections.abc import Callable
from dataclasses import KW_ONLY, dataclass

from edge.decide.routing.cdns import CdnSelector
from edge.http.observer import Observer
from edge.http.response import Lease
from edge.nginx import access_log
from edge.nginx.protocol import SHED
from edge.nginx.workers.caches import WorkerCaches
from edge.nginx.workers.counts import Counts, add_by_label
from edge.nginx.workers.messages import Watched, WorkerReport
from edge.public.authorization import Authorizer
from edge.public.overload.protection import Overload
from edge.state.bounded import BoundedDict
from edge.state.overload.traffic import Traffic
from edge.state.smoothing import DecayingSum

_LEASES_MAX = 16_384
# From so many requests a second for media that follow another one, these are spread over all workers for a while.
CROWD_RATE = 500.0
_CROWDED_S = 30.0


@dataclass(eq=False, repr=False)
class Totals:
    """What all workers have reported."""

    cache: WorkerCaches  # has the counters of services, and knows which streams are watched
    traffic: Traffic  # gets requests and viewers
    overload: Overload  # gets the numbers of new sessions and of refused recordings
    authorizer: Authorizer  # counts tokens and refused viewers
    _: KW_ONLY
    cdns: CdnSelector  # counts viewers towards the bounds of other CDNs
    edits: Counter[str]  # see `Editor.counts`
    log_lines: dict[str, int]  # counts the lines of the access log, by result
    observer: Observer  # counts spans

    def __post_init__(self) -> None:
        self._counts = Counts()
        self._lease_numbers = itertools.count(1)
        self._lease_counters = BoundedDict[int, tuple[Callable[[int], None], ...]](_LEASES_MAX)
        self._watched = Counter[str]()  # requests by folder, until the next `update`
        self._media_followers = DecayingSum()
        self._crowded_until = -math.inf
        self._unlogged = 0  # requests without a line, for whatever reason
        self._lost_lines = 0
        self._started_workers = set[int]()
        self._earlier_log_bytes = 0

    @property
    def totals(self) -> dict[str, int]:
        """See `Figures`."""
        counts = self._counts
        return {
            "nginx_log_lines": counts.log_lines,
            "nginx_log_junk": counts.malformed_lines,
            "nginx_log_skipped_bytes": counts.skipped_log_bytes,
            "nginx_log_earlier_bytes": self._earlier_log_bytes,
            "nginx_log_lost_lines": self._lost_lines,
            "nginx_limited": counts.limited,
            "nginx_answers_stored": counts.stored,
            "nginx_warmed": counts.prefetched,
            "nginx_warm_errors": counts.prefetch_errors,
            "worker_relayed": counts.relayed,
            "worker_playlist_errors": counts.playlist_errors,
        }

    @property
    def reasons(self) -> dict[str, dict[str, int]]:
        """See `Figures`."""
        counts = self._counts
        return {
            "nginx_answers_passed": dict(counts.not_stored),
            "nginx_served": {status: counts.by_cache_status[status] for status in access_log.CACHE_STATUSES},
            "worker_requests": {
                "forwarded": counts.leaders,
                "shared": counts.followers,
                "authorized": counts.authorized,
                "dropped": counts.dropped,
            },
        }

    @property
    def is_crowded(self) -> bool:
        """See `CROWDED_FLAG`."""
        return time.monotonic() < self._crowded_until

    def register(self, lease: Lease | None) -> None:
        """Replace the counters of a lease by a number, under which a worker will report its followers."""
        if lease and lease.counters:
            lease.number = next(self._lease_numbers)
            self._lease_counters.put(lease.number, lease.counters)
            lease.counters = ()

    def add(self, worker: int, report: WorkerReport) -> None:
        """Count a report of the worker with a number."""
        now = time.monotonic()
        self.traffic.set_viewers(worker, report.viewers, report.arrived)
        self.traffic.record_batch(report.batch, now)
        for folder in report.watched:
            self.cache.live.on_viewer_request(folder)
        self._watched.update(report.watched)
        self._media_followers.add(report.counts.media_followers, now)
        if self._media_followers.rate(now) >= CROWD_RATE:
            self._crowded_until = now + _CROWDED_S
        services = self.cache.services
        for name, (hits, size_bytes) in report.service_hits.items():
            if counters := services.counters.get(name) if name else services.others:
                counters.requests += hits
                counters.hits += hits
                counters.served_bytes += size_bytes
        self.overload.session_queue.add_arrivals(report.arrivals)
        self._count_earlier_log(worker, report.counts)
        self._add_counts(report.counts)

    def update(self, nginx_requests: int) -> None:
        """Send all workers the watched folders. Count the lines that nginx could not log for its total of requests."""
        workers = self.cache.workers
        if self._watched:
            workers.tell(Watched(dict(self._watched)))
            self._watched.clear()
        unlogged = nginx_requests - self._counts.log_lines
        if any(report.is_log_full for report in workers.reports.values()):
            unlogged = max(unlogged, self._unlogged)  # some lines were only late
            self._lost_lines += unlogged - self._unlogged
        self._unlogged = unlogged

    def _count_earlier_log(self, worker: int, counts: Counts) -> None:
        """What nginx has logged before the node started is no loss. What it logs while a worker restarts is."""
        if worker not in self._started_workers:
            self._started_workers.add(worker)
            self._earlier_log_bytes += counts.skipped_log_bytes
            counts.skipped_log_bytes = 0

    def _add_counts(self, counts: Counts) -> None:
        """Add them up, also where the main process counts the same events."""
        while counts.followers_by_lease:
            number, followers = counts.followers_by_lease.popitem()
            for counter in self._lease_counters.get(number, ()):
                counter(followers)
        for name, viewer in counts.at_bounded_cdns:
            if state := self.cdns.by_name.get(name):
                state.add(viewer, time.monotonic())
        counts.at_bounded_cdns.clear()
        self._counts.add(counts)
        self.overload.shed["recorded"] += counts.by_cache_status[SHED]
        self.traffic.tokens.overflowed += counts.overflowed_tokens
        add_by_label(self.edits, counts.edits)
        add_by_label(self.log_lines, counts.operators_log)
        add_by_label(self.authorizer.places.refused, counts.refused_places)
        if guard := self.authorizer.tokens:
            add_by_label(guard.refused, counts.refused_tokens)
            guard.verifiers.verified_elsewhere += counts.verified_tokens
        for outcome, count in counts.spans.items():
            self.observer.add_count(outcome, count)
