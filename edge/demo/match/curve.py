"""The audience over time: straight lines between points, changed by one event after another, minus breaks."""

from bisect import bisect_right
from collections.abc import Iterable, Sequence
from typing import NamedTuple

from edge.demo.match.events import Drinks, Event, Innings, Rain, StarWalksIn, Wicket

_BREAK_EDGE_S = 60.0  # in which viewers leave at the start of a break, and come back at its end; assumption
_MINUTE_S = 60.0


class _Break(NamedTuple):
    """A time in which a share of the viewers is away."""

    at_s: float
    for_s: float
    drop: float

    def remaining(self, at_s: float) -> float:
        """Share of the viewers who watch at a time."""
        since_s = at_s - self.at_s
        left_s = self.at_s + self.for_s - at_s
        edge_s = min(_BREAK_EDGE_S, self.for_s / 2)
        return 1 - self.drop * max(0.0, min(1.0, since_s / edge_s, left_s / edge_s))


class Curve:
    """Viewers who want to watch, by time, as a share of the peak.

    Args:
        start: their share at the beginning.
        events: in order of time.
    """

    def __init__(self, start: float, events: Iterable[Event]) -> None:
        self._times: list[float] = [0.0]
        self._shares: list[float] = [start]
        self._breaks: list[_Break] = []
        for event in events:
            self._add(event)

    @classmethod
    def through(cls, points: Sequence[tuple[float, float]]) -> Curve:
        """Straight lines between these times and shares, which are in order of time."""
        curve = cls(0.0, ())
        curve._times = [at_s for at_s, _ in points]
        curve._shares = [share for _, share in points]
        return curve

    def share(self, at_s: float) -> float:
        """Their share at a time."""
        share = self._share_without_breaks(at_s)
        for pause in self._breaks:
            share *= pause.remaining(at_s)
        return share

    def knots(self) -> list[float]:
        """Times at which the curve changes its slope, in order."""
        breaks = [at_s for pause in self._breaks for at_s in (pause.at_s, pause.at_s + pause.for_s)]
        return sorted({*self._times, *breaks})

    def _share_without_breaks(self, at_s: float) -> float:
        index = bisect_right(self._times, at_s) - 1
        if index + 1 >= len(self._times):
            return self._shares[-1]
        start_s = self._times[index]
        end_s = self._times[index + 1]
        before = self._shares[index]
        after = self._shares[index + 1]
        return before + (after - before) * (at_s - start_s) / (end_s - start_s)

    def _add(self, event: Event) -> None:
        """Continue from the current value; what earlier events planned for later does not happen."""
        if isinstance(event, Drinks):
            self._breaks.append(_Break(event.at_s, event.for_s, event.drop))
            return
        current = self._share_without_breaks(event.at_s)
        keep = bisect_right(self._times, event.at_s)
        del self._times[keep:], self._shares[keep:]
        self._add_point(event.at_s, current)
        for after_s, share in _points(event, current):
            self._add_point(event.at_s + after_s, share)

    def _add_point(self, at_s: float, share: float) -> None:
        if self._times[-1] == at_s:
            self._shares[-1] = share
        else:
            self._times.append(at_s)
            self._shares.append(share)


def _points(event: Event, current: float) -> list[tuple[float, float]]:
    """Seconds after an event, and the share of the peak then."""
    if isinstance(event, Innings):
        return [(event.over_s, event.share), (event.over_s + event.body_s, event.body)]
    if isinstance(event, StarWalksIn):
        steep = current + event.steepest_per_min * event.steep_s / _MINUTE_S
        if event.steep_s < event.over_s and steep < event.share:
            return [(event.steep_s, steep), (event.over_s, event.share)]
        return [(event.over_s, event.share)]
    if isinstance(event, Wicket):
        drop = [(event.over_s, current * (1 - event.drop))]
        return [*drop, (event.over_s + event.rest_s, event.rest)] if event.ends else drop
    if isinstance(event, Rain):
        return [(event.over_s, current * (1 - event.drop))]
    assert not isinstance(event, Drinks)
    return [(event.over_s, event.share)]
