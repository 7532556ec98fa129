"""Which incidents a seed gives, and in which order."""

import random
from collections.abc import Iterator, Sequence
from itertools import chain
from typing import NamedTuple

from loadtest.checks.match.incidents import INCIDENTS
from loadtest.checks.match.topology import CITIES, City
from loadtest.load.nodes.network import Host

_RESTART_ALL = (["rollback", "upgrade"], ["settings"])
_LASTS_S = (15.0, 75.0)  # the longer faults give alerts time to fire
_PAUSE_S = (10.0, 15.0)
_EARLY = 2  # other incidents among those that restart all nodes


class Step(NamedTuple):
    """One incident."""

    name: str
    city: City
    host: Host
    lasts_s: float
    pause_s: float  # after everything is normal again


def plan(seed: int, only: Sequence[str] = ()) -> Iterator[Step]:
    """The steps without end, or those named in `only`. One node of each city is spared, so that a leak would show."""
    rng = random.Random(seed)
    victims = [(city, rng.choice(city.nodes)) for city in CITIES]
    for name in only or _names(rng):
        city, host = rng.choice(victims)
        yield Step(name, city, host, rng.uniform(*_LASTS_S), rng.uniform(*_PAUSE_S))


def _names(rng: random.Random) -> Iterator[str]:
    """Each incident comes before any is repeated. Those that restart all nodes come early, and once."""
    repeated = [name for name in INCIDENTS if name not in chain(*_RESTART_ALL)]
    rng.shuffle(repeated)
    early = [*_RESTART_ALL, *([name] for name in repeated[:_EARLY])]
    rng.shuffle(early)
    for names in (*early, repeated[_EARLY:]):
        yield from names
    while True:
        rng.shuffle(repeated)
        yield from repeated
