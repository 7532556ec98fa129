"""Which bitrate a player chooses."""

import math
from bisect import bisect_right
from collections import deque
from collections.abc import Sequence
from dataclasses import dataclass, field
from operator import attrgetter

from edge.player.stream import Pathway

_SAFETY = 0.8  # share of the throughput that is used
_SAFETY_LOW_BUFFER = 0.5  # the same while less than one segment is buffered
_UP_SEGMENTS = 2.0  # that must be buffered before the player chooses a higher bitrate
_CAPPED_S = 30.0  # after which a bitrate that the node refused is tried again
_SAMPLES = 5
_SHORTEST_S = 1e-4
_KBPS = attrgetter("kbps")


class Throughput:
    """Harmonic mean of the last segments, which a single fast segment hardly changes."""

    def __init__(self) -> None:
        self.kbps: float | None = None  # before the first segment
        self._kilobit_s: deque[float] = deque(maxlen=_SAMPLES)

    def add(self, size: int, seconds: float) -> None:
        """Add a segment of `size` bytes."""
        self._kilobit_s.append(125 * max(seconds, _SHORTEST_S) / size if size else math.inf)
        self.kbps = len(self._kilobit_s) / sum(self._kilobit_s) or None

    def restart(self, size: int, seconds: float) -> None:
        """Forget all segments but this one."""
        self._kilobit_s.clear()
        self.add(size, seconds)


@dataclass(slots=True)
class Adaptation:
    """The bitrate of one viewer, who begins with the lowest; `screen` is as for `highest_for_screen`."""

    screen: tuple[int, int]
    throughput: Throughput = field(default_factory=Throughput)
    _kbps: float = 0.0
    _best_kbps: float = 0.0
    _cap_kbps: float = math.inf
    _refused_kbps: float = 0.0
    _refused_until: float = -math.inf
    _avoided_until: dict[float, float] = field(default_factory=dict)  # by bitrate, at the current pathway

    @property
    def is_lowered(self) -> bool:
        """Whether the viewer has had a higher bitrate."""
        return self._kbps < self._best_kbps

    def variant(self, pathway: Pathway, now: float) -> int:
        """The index of the variant to fetch."""
        rates = self._allowed(pathway, now)
        kbps = rates[self._index_in(rates)]
        return bisect_right(pathway.variants, kbps, key=_KBPS) - 1

    def update(self, pathway: Pathway, buffered: float, now: float) -> None:
        """Choose again after a segment; `buffered` counts segments."""
        rates = self._allowed(pathway, now)
        self._kbps = rates[choose_bitrate(rates, self._index_in(rates), self.throughput.kbps, buffered)]
        self._best_kbps = max(self._best_kbps, self._kbps)

    def follow_cap(self, cap_kbps: int | None, pathway: Pathway, now: float) -> bool:
        """Stay within the cap that the server has announced; return whether that newly rules out a bitrate."""
        if cap_kbps is None:
            self._cap_kbps = math.inf
            return False
        before = len(self._allowed(pathway, now))
        self._cap_kbps = cap_kbps
        return len(self._allowed(pathway, now)) < before

    def on_capped(self, kbps: float, now: float) -> None:
        """Avoid this bitrate and higher ones for some time."""
        self._refused_kbps = kbps
        self._refused_until = now + _CAPPED_S

    def switch_after_error(self, pathway: Pathway, now: float, avoid_s: float = math.inf) -> bool:
        """Leave the current bitrate for the next lower one, or else the highest. False if it is the last."""
        rates = self._allowed(pathway, now)
        failed = rates[self._index_in(rates)]
        others = [rate for rate in rates if rate != failed]
        if others:
            self._avoided_until[failed] = now + avoid_s
            self._kbps = max((rate for rate in others if rate < failed), default=others[-1])
        return bool(others)

    def forget_errors(self) -> None:
        """Allow the bitrates that have failed, since the viewer is at another server now."""
        self._avoided_until.clear()

    def on_too_slow(self, kbits: float, seconds: float) -> None:
        """Go to the lowest bitrate, because a segment was given up after some time. Assumes that half had come."""
        self.throughput.restart(round(1000 * kbits / 8 / 2), seconds)
        self._kbps = 0.0

    def _allowed(self, pathway: Pathway, now: float) -> list[float]:
        highest = highest_for_screen(*self.screen, len(pathway.variants))
        rates = [variant.kbps for variant in pathway.variants[: highest + 1]]
        rates = [rate for rate in rates if self._avoided_until.get(rate, now) <= now] or rates[:1]
        rates = [rate for rate in rates if rate <= self._cap_kbps] or rates[:1]
        if now < self._refused_until:
            return [rate for rate in rates if rate < self._refused_kbps] or rates[:1]
        return rates

    def _index_in(self, rates: list[float]) -> int:
        return max(0, bisect_right(rates, self._kbps) - 1)


def choose_bitrate(bitrates: Sequence[float], current: int, kbps: float | None, buffered: float) -> int:
    """The index of the next bitrate: one step up at a time, down as far as necessary.

    `bitrates` are those allowed, ascending; `kbps` is the throughput if known, and `buffered` counts segments.
    """
    current = min(current, len(bitrates) - 1)
    if kbps is None:
        return current
    usable = kbps * (_SAFETY if buffered >= 1 else _SAFETY_LOW_BUFFER)
    best = max(0, bisect_right(bitrates, usable) - 1)
    if best <= current:
        return best
    return current + 1 if buffered >= _UP_SEGMENTS else current


def highest_for_screen(rank: int, ranks: int, bitrates: int) -> int:
    """The index of the highest useful bitrate for a screen with this rank among all screen sizes."""
    return math.ceil((rank + 1) * bitrates / ranks) - 1
