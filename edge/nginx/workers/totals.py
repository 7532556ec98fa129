"""Adds the reports of workers to what the main process knows and counts."""

import math
import time
from collections import Counter

from edge.cache.base import NodeCache
from edge.http.observer import Observer
from edge.nginx import access_log
from edge.nginx.protocol import SHED
from edge.nginx.workers.leases import Grants
from edge.nginx.workers.messages import Report
from edge.public.audience import Audience
from edge.public.authorization import Authorizer
from edge.state.decaying_sum import DecayingSum
from edge.state.traffic import Traffic

_TOTALS = (
    *("nginx_log_lost_lines", "nginx_limited", "nginx_answers_stored", "nginx_warmed", "nginx_warm_errors"),
    *("worker_relayed", "worker_playlist_errors"),
)
# From so many requests a second that share the response with media, these are spread over all workers for a while.
CROWD_RATE, _CROWDED_S = 500.0, 30.0


class Totals:
    """What all workers have reported.

    Args:
        cache: has the counters of services, and knows which streams are watched.
        traffic: gets requests and viewers.
        audience: gets CMCD data, and the number of refused recordings.
        grants: count the responses that workers have used again.
        authorizer: counts tokens and refused viewers.
        log_lines: counts the lines of the access log, by result.
        observer: counts spans.
    """

    def __init__(
        self,
        cache: NodeCache,
        traffic: Traffic,
        audience: Audience,
        grants: Grants,
        authorizer: Authorizer,
        *,
        log_lines: dict[str, int],
        observer: Observer,
    ) -> None:
        self._cache, self._traffic, self._quality, self._grants = cache, traffic, audience.quality, grants
        self._guard, self._refused = authorizer.tokens, authorizer.places.refused
        self._shed, self._log_lines = audience.shed, log_lines
        self._observer = observer
        self.watched = Counter[str]()  # requests by folder, until the owners are told
        self._shared_media, self._crowded_until = DecayingSum(), -math.inf
        self._unlogged = 0  # requests without a line, for whatever reason
        # By the names of metrics.
        self.totals = dict.fromkeys((*access_log.METRICS, *_TOTALS), 0)
        self.reasons = {
            "nginx_answers_passed": {},
            "nginx_served": dict.fromkeys(access_log.CACHE_STATUSES, 0),
            "worker_requests": dict.fromkeys(("forwarded", "shared", "authorized", "dropped"), 0),
        }

    @property
    def is_crowded(self) -> bool:
        """See `CROWDED_FLAG`."""
        return time.monotonic() < self._crowded_until

    def add(self, worker: int, report: Report) -> None:
        """Count a report of the worker with a number."""
        now = time.monotonic()
        self._traffic.set_viewers(worker, report.viewers, report.arrived)
        self._traffic.record_batch(report.batch, now)
        self._grants.count(report.uses)
        for folder in report.watched:
            self._cache.live.on_viewer_request(folder)
        self.watched.update(report.watched)
        self._shared_media.add(report.counts["shared_media", ""], now)
        if self._shared_media.rate(now) >= CROWD_RATE:
            self._crowded_until = now + _CROWDED_S
        for place, sample in report.samples:
            self._quality.add(place, sample)
        services = self._cache.services
        for name, (hits, size_bytes) in report.service_hits.items():
            if counters := services.counters.get(name) if name else services.others:
                counters.requests += hits
                counters.hits += hits
                counters.served_bytes += size_bytes
        for (metric, reason), count in report.counts.items():
            self._count(metric, reason, count)

    def count_lost_lines(self, requests: int, *, is_log_full: bool) -> None:
        """While nginx cannot write its log, count the lines that are missing for its total of `requests`."""
        unlogged = requests - self.totals["nginx_log_lines"]
        if is_log_full:
            unlogged = max(unlogged, self._unlogged)  # some lines were only late
            self.totals["nginx_log_lost_lines"] += unlogged - self._unlogged
        self._unlogged = unlogged

    def _count(self, metric: str, reason: str, count: int) -> None:
        if metric in self.totals:
            self.totals[metric] += count
        elif reason in self.reasons.get(metric, ()):
            self.reasons[metric][reason] += count
        elif metric == "nginx_answers_passed":
            self.reasons[metric][reason] = count
        elif metric == "spans":
            self._observer.add_count(reason, count)
        elif reason == SHED:
            self._shed["recorded"] += count
        elif metric == "tokens_overflowed":
            self._traffic.tokens.overflowed += count
        elif metric == "cache_collapsed":
            self._cache.counters.collapsed += count
        elif metric == "edits":
            self._grants.edits[reason] += count
        elif metric == "log_lines":
            self._log_lines[reason] += count
        elif self._guard and metric == "refused":
            (self._refused if reason in self._refused else self._guard.refused)[reason] += count
        elif self._guard and metric == "signing_verified":
            self._guard.verifiers.verified_elsewhere += count
