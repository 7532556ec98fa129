"""Adds the reports of workers to what the main process knows and counts."""

import time
from typing import TYPE_CHECKING

from edge.cache.cache import EdgeCache
from edge.nginx import access_log
from edge.nginx.prefetch import Demand
from edge.nginx.services import NO_SERVICE
from edge.nginx.workers.grants import Grants
from edge.nginx.workers.messages import Report
from edge.public.quality import QualityMonitor
from edge.state.traffic import Traffic

if TYPE_CHECKING:  # importing it takes 60 ms, and only nodes with signed URLs need it
    from edge.public.signing.guard import TokenGuard


class Totals:
    """What all workers have reported.

    Args:
        cache: has the counters of services, and knows which streams are watched.
        traffic: gets requests and viewers.
        quality: gets CMCD data.
        grants: count the responses that workers have used again.
        guard: counts tokens; None: no path needs one.
        refused: counts viewers in excluded countries and networks, by reason.
        log_lines: counts the lines of the access log, by result.
    """

    def __init__(
        self,
        cache: EdgeCache,
        traffic: Traffic,
        quality: QualityMonitor,
        grants: Grants,
        guard: "TokenGuard | None",
        *,
        refused: dict[str, int],
        log_lines: dict[str, int],
    ) -> None:
        self._cache, self._traffic, self._quality, self._grants, self._guard = (
            cache,
            traffic,
            quality,
            grants,
            guard,
        )
        self._refused, self._log_lines = refused, log_lines
        self.demand = Demand()
        # By the names of metrics.
        self.totals = dict.fromkeys(access_log.METRICS, 0)
        self.reasons = {
            "nginx_served": dict.fromkeys(access_log.CACHE_STATUSES, 0),
            "worker_requests": dict.fromkeys(("forwarded", "shared", "authorized", "dropped"), 0),
        }

    def add(self, worker: int, report: Report) -> None:
        """Count a report of the worker with a number."""
        now = time.monotonic()
        self._traffic.set_viewers(worker, report.viewers, report.arrived)
        self._traffic.record_batch(report.batch, now)
        self._grants.count(report.uses)
        for folder, requests in report.watched.items():
            self._cache.live.on_viewer_request(folder)
            self.demand.add(folder, requests, now)
        for place, sample in report.samples:
            self._quality.add(place, sample)
        services = self._cache.services
        for name, (hits, size_bytes) in report.service_hits.items():
            if counters := services.others if name == NO_SERVICE else services.counters.get(name):
                counters.requests += hits
                counters.hits += hits
                counters.served_bytes += size_bytes
        for (metric, reason), count in report.counts.items():
            self._count(metric, reason, count)

    def _count(self, metric: str, reason: str, count: int) -> None:
        if metric in self.totals:
            self.totals[metric] += count
        elif reason in self.reasons.get(metric, ()):
            self.reasons[metric][reason] += count
        elif metric == "tokens_overflowed":
            self._traffic.tokens.overflowed += count
        elif metric == "cache_collapsed":
            self._cache.counters.collapsed += count
        elif metric == "log_lines":
            self._log_lines[reason] += count
        elif self._guard and metric == "refused":
            (self._refused if reason in self._refused else self._guard.refused)[reason] += count
        elif self._guard and metric == "signing_verified":
            self._guard.verifiers.verified_elsewhere += count
