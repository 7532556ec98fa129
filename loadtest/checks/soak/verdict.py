"""Whether memory and descriptors stay constant: a robust slope after the warm-up, and its maximum."""

import math
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

import numpy as np

HOUR_S = 3600.0
RISE_SHARE_MAX = 0.02  # of the memory, in an hour
RISE_BYTES_MAX = 2e6  # in an hour, for processes with little memory
RISE_FILES_MAX = 6.0  # descriptors in an hour; connections of viewers vary
WARM_UP_S = 900.0  # until caches are full, and entries with a lifetime have reached their final number
WARM_UP_SHARE = 0.25  # of a shorter run
JUDGED_MIN_S = 1200.0  # in less time, the slope is mostly noise
_POINTS_MAX = 1000  # because all pairs are compared


@dataclass(frozen=True, slots=True)
class Sample:
    """One process at one moment."""

    at_s: float
    node: str
    life: int  # how often the node was restarted
    own_bytes: int  # memory that no other process shares (USS)
    pss_bytes: int
    rss_bytes: int
    files: int  # open descriptors
    cpu_s: float
    metrics: dict[str, float]  # from /metrics; empty if it did not answer


@dataclass(frozen=True, slots=True)
class Verdict:
    """The result for one node; `_h` means in an hour."""

    node: str
    samples: int
    judged_s: float
    median_bytes: float
    rise_bytes_h: float
    allowed_bytes_h: float
    rise_files_h: float
    cores: float

    @property
    def judged(self) -> bool:
        """Whether it was observed for long enough."""
        return self.judged_s >= JUDGED_MIN_S

    @property
    def flat(self) -> bool:
        """Whether neither memory nor descriptors rise; true if it is not judged."""
        rises = self.rise_bytes_h > self.allowed_bytes_h or self.rise_files_h > RISE_FILES_MAX
        return not self.judged or not rises

    def to_json(self) -> dict[str, Any]:
        """The verdict as in the report."""
        return {
            "node": self.node,
            "samples": self.samples,
            "judged_s": round(self.judged_s, 1),
            "median_bytes": round(self.median_bytes),
            "rise_bytes_h": round(self.rise_bytes_h),
            "allowed_bytes_h": round(self.allowed_bytes_h),
            "rise_files_h": round(self.rise_files_h, 2),
            "cores": round(self.cores, 4),
            "judged": self.judged,
            "flat": self.flat if self.judged else None,
        }


def warm_up_s(length_s: float) -> float:
    """How long the beginning of a soak is not judged."""
    return min(WARM_UP_S, WARM_UP_SHARE * length_s)


def judge(samples: Sequence[Sample], length_s: float) -> list[Verdict]:
    """A verdict for each node, over the longest time without a restart. Each restart has its own warm-up."""
    lives: dict[tuple[str, int], list[Sample]] = {}
    started_s: dict[tuple[str, int], float] = {}
    for sample in samples:
        key = (sample.node, sample.life)
        started_s.setdefault(key, sample.at_s if sample.life else 0.0)
        if sample.at_s >= started_s[key] + warm_up_s(length_s):
            lives.setdefault(key, []).append(sample)
    longest: dict[str, list[Sample]] = {}
    for (node, _), life in lives.items():
        if len(life) > len(longest.get(node, ())):
            longest[node] = life
    return [_judge_life(life) for life in longest.values()]


def _judge_life(life: list[Sample]) -> Verdict:
    times, own_bytes = [one.at_s for one in life], [float(one.own_bytes) for one in life]
    span_s, median_bytes = times[-1] - times[0], float(np.median(own_bytes))
    return Verdict(
        node=life[0].node,
        samples=len(life),
        judged_s=span_s,
        median_bytes=median_bytes,
        rise_bytes_h=slope(times, own_bytes) * HOUR_S,
        allowed_bytes_h=max(RISE_BYTES_MAX, RISE_SHARE_MAX * median_bytes),
        rise_files_h=slope(times, [float(one.files) for one in life]) * HOUR_S,
        cores=(life[-1].cpu_s - life[0].cpu_s) / span_s if span_s else 0.0,
    )


def slope(times: Sequence[float], values: Sequence[float]) -> float:
    """The Theil–Sen estimator: the median slope of all pairs, which single steps and spikes hardly change."""
    stride = max(1, math.ceil(len(times) / _POINTS_MAX))
    x, y = np.asarray(times[::stride]), np.asarray(values[::stride])
    if len(x) < 2:
        return 0.0
    first, second = np.triu_indices(len(x), 1)
    return float(np.median((y[second] - y[first]) / (x[second] - x[first])))
