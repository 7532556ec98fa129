"""When viewers arrive and leave, decided before the start, so that the number of viewers follows a scenario's curve.

Each place in the audience has a random threshold up to the peak, and is occupied while more viewers want to watch than
that. So arrivals while the curve rises are a Poisson process, and at the peak all places are occupied. Another viewer
follows each who leaves; the lengths of sessions are exponential.
"""

import ipaddress
import random
from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from operator import neg
from typing import NamedTuple

from loadtest.load.scenario.curve import ViewerCurve
from loadtest.load.scenario.schema import Scenario

_STEP_S = 0.25
_STEPS_MAX = 20_000
_FIRST_S = 10.0  # in which viewers arrive who watch from the beginning


class Session(NamedTuple):
    """One session of a viewer, seconds of the run."""

    begin_s: float
    end_s: float
    place: int
    number: int  # of the sessions at that place


@dataclass(frozen=True, slots=True)
class Demand:
    """Viewers who want to watch: `wanted[i]` at `times[i]`, interpolated between."""

    seconds: float
    session_s: float  # mean length of a session
    viewers: int  # at the peak
    times: Sequence[float]
    wanted: Sequence[float]
    slopes: Sequence[tuple[int, int]] = field(init=False)  # first and last index of each rise and fall

    def __post_init__(self) -> None:
        """Find the rises and falls."""
        object.__setattr__(self, "slopes", list(_slopes(self.wanted)))

    def at(self, at_s: float) -> float:
        """Viewers who want to watch at a time."""
        after = bisect_right(self.times, at_s)
        if not 0 < after < len(self.times):
            return self.wanted[0 if after == 0 else -1]
        share = (at_s - self.times[after - 1]) / (self.times[after] - self.times[after - 1])
        return self.wanted[after - 1] + share * (self.wanted[after] - self.wanted[after - 1])


def _slopes(values: Sequence[float]) -> Iterator[tuple[int, int]]:
    """Parts that only rise or only fall; each begins where the last ends."""
    first, rises = 0, None
    for index in range(1, len(values)):
        if values[index] == values[index - 1]:
            continue
        if rises not in (None, values[index] > values[index - 1]):
            yield first, index - 1
            first = index - 1
        rises = values[index] > values[index - 1]
    yield first, len(values) - 1


def create_demand(scenario: Scenario, viewers: int, speed: float) -> Demand:
    """The curve of a scenario, scaled to `viewers` at its peak and `speed` times as fast."""
    seconds = scenario.for_s / speed
    steps = int(min(_STEPS_MAX, seconds / _STEP_S)) + 1
    times = [seconds * step / max(1, steps - 1) for step in range(steps)]
    curve = ViewerCurve(scenario)
    values = [curve.viewers(at_s * speed) for at_s in times]
    scale = viewers / max(*values, 1e-9)
    wanted = [scale * one for one in values]
    return Demand(seconds, scenario.audience.session_s / speed, viewers, times, wanted)


def places_of(viewers: int, index: int, of: int) -> range:
    """The places of one of several machines."""
    return range(index, viewers, of)


def create_sessions(demand: Demand, places: Iterable[int], seed: int) -> list[Session]:
    """All sessions at these places, in order of time; they do not depend on the other places."""
    return sorted(one for place in places for one in _sessions_at(demand, place, seed))


def address_in(network: str, number: int) -> str:
    """The address of the session with this number. Consecutive numbers are in different /24 parts of the network."""
    addresses = ipaddress.IPv4Network(network)
    host, part = divmod(number, addresses.num_addresses // 256)
    return str(addresses[256 * part + 1 + host % 254])


def _sessions_at(demand: Demand, place: int, seed: int) -> Iterator[Session]:
    rng = random.Random(f"{seed}:{place}")
    threshold, number = rng.uniform(0.0, demand.viewers), 0
    for begin_s, end_s in _times_above(demand, threshold):
        at_s = begin_s if begin_s > 0 else rng.uniform(0.0, min(_FIRST_S, end_s))
        while at_s < end_s:
            leaves_s = at_s + rng.expovariate(1 / demand.session_s)
            yield Session(at_s, min(leaves_s, end_s), place, number)
            at_s, number = leaves_s, number + 1


def _times_above(demand: Demand, threshold: float) -> Iterator[tuple[float, float]]:
    """Start and end of each time in which more than `threshold` viewers want to watch."""
    begin_s = 0.0 if demand.wanted[0] > threshold else None
    for first, last in demand.slopes:
        if (demand.wanted[first] > threshold) == (demand.wanted[last] > threshold):
            continue
        at_s = _crossing(demand, threshold, first, last)
        if begin_s is None:
            begin_s = at_s
        else:
            yield begin_s, at_s
            begin_s = None
    if begin_s is not None:
        yield begin_s, demand.seconds


def _crossing(demand: Demand, threshold: float, first: int, last: int) -> float:
    """When a rise or fall crosses the threshold."""
    values = demand.wanted
    if values[last] > threshold:
        after = bisect_right(values, threshold, first, last + 1)
    else:
        after = bisect_left(values, -threshold, first, last + 1, key=neg)
    low, high = values[after - 1], values[after]
    left, right = demand.times[after - 1], demand.times[after]
    return left + (right - left) * (threshold - low) / (high - low)
