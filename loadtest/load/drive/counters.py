"""What a worker counts, for each second while it runs and in total at its end."""

import time
from collections import Counter
from dataclasses import dataclass, field
from typing import NamedTuple

from edge.player.counts import KINDS, Counts
from loadtest.load.drive.histograms import COARSE, Histogram

_KEYS_MAX = 20_000
_OTHERS = "others"


class Failure(NamedTuple):
    """Failed requests that were due in the same second of the run, and ended in the same second."""

    due_s: int
    ended_s: int
    reason: str


class SecondCounts(NamedTuple):
    """One second of one worker."""

    second: int
    sums: dict[str, float]  # growth of `Counters.counts`, and viewers by their state
    errors: dict[str, int]  # by reason
    latencies: str  # an encoded coarse histogram
    lateness_s: float  # the worst
    processor: float  # share of a core that the worker used


class WorkerResult(NamedTuple):
    """The totals of one worker; histograms are encoded."""

    histograms: dict[str, str]  # latencies by kind of request, startup and lateness
    failures: dict[Failure, int]
    nodes: dict[str, int]
    rungs: dict[str, int]
    counts: dict[str, float]


@dataclass(slots=True)
class Counters(Counts):
    """Counters of one worker; `start` is the beginning of the run, monotonic seconds."""

    start: float
    latencies: dict[str, Histogram] = field(default_factory=lambda: {kind: Histogram() for kind in KINDS})
    startup: Histogram = field(default_factory=Histogram)
    lateness: Histogram = field(default_factory=Histogram)  # of the worker's timers
    failures: Counter[Failure] = field(default_factory=Counter)
    nodes: Counter[str] = field(default_factory=Counter)
    _counts_before: dict[str, float] = field(default_factory=dict)
    _second_latencies: Histogram = field(default_factory=lambda: Histogram(COARSE))
    _second_errors: Counter[str] = field(default_factory=Counter)
    _second_lateness_s: float = 0.0

    def on_response(self, kind: str, seconds: float) -> None:
        """Count a latency, from when the request was due."""
        self.latencies[kind].record(seconds)
        self._second_latencies.record(seconds)

    def on_failure(self, reason: str, due: float) -> None:
        """Count a request that was due at a time, monotonic seconds, and has failed now."""
        failure = Failure(int(due - self.start), int(time.monotonic() - self.start), reason)
        if failure not in self.failures and len(self.failures) >= _KEYS_MAX:
            failure = failure._replace(reason=_OTHERS)
        self.failures[failure] += 1
        self.counts["failed"] += 1
        self._second_errors[reason] += 1

    def on_served(self, host: str) -> None:
        """Count a response of a node."""
        self.nodes[host if host in self.nodes or len(self.nodes) < _KEYS_MAX else _OTHERS] += 1

    def on_startup(self, seconds: float) -> None:
        """Count the time until a first picture."""
        self.startup.record(seconds)

    def on_timer(self, late_s: float) -> None:
        """Count how late a timer was."""
        self.lateness.record(late_s)
        self._second_lateness_s = max(self._second_lateness_s, late_s)

    def take_second(self, second: int, viewers: dict[str, float], processor: float) -> SecondCounts:
        """What was counted since the last call; `viewers` are their numbers by state."""
        sums = {name: value - self._counts_before.get(name, 0) for name, value in self.counts.items()}
        errors, latencies = dict(self._second_errors), self._second_latencies.encode()
        counts = SecondCounts(second, sums | viewers, errors, latencies, self._second_lateness_s, processor)
        self._counts_before, self._second_lateness_s = dict(self.counts), 0.0
        self._second_latencies.reset()
        self._second_errors.clear()
        return counts

    def result(self) -> WorkerResult:
        """All totals."""
        histograms = self.latencies | {"startup": self.startup, "lateness": self.lateness}
        encoded = {name: one.encode() for name, one in histograms.items()}
        return WorkerResult(
            encoded, dict(self.failures), dict(self.nodes), dict(self.rungs), dict(self.counts)
        )
