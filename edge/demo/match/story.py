"""Says what the cluster did since a moment of the match began."""

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from edge.demo.match.moments import Moment

_CITIES_MAX = 2  # whose viewers are named in a sentence
_DEGRADED_MAX = 3  # that are named


@dataclass(frozen=True, slots=True)
class Figures:
    """Viewers and nodes at one time. Totals are since the start of the demo."""

    watching: int = 0
    # Viewers at a node of another city, by both cities (`edge.demo.viewers.ViewerCounts`).
    elsewhere: Mapping[str, int] = field(default_factory=dict)
    stalls: int = 0  # total
    prefetched: int = 0  # total of objects
    degraded: tuple[str, ...] = ()  # cities at degradation level 1 or higher


def describe(moment: Moment, passed_s: float, before: Figures, now: Figures) -> str:
    """A sentence about the viewers and one about the cluster, `passed_s` after a moment that began at `before`."""
    change = now.watching - before.watching
    viewers = f"{moment.title}: {now.watching:,} viewers"
    if change:
        viewers += f", {abs(change):,} {'more' if change > 0 else 'fewer'} than before"
    if (begins_s := round(moment.crowd_after_s - passed_s)) > 0:
        viewers += f"; play begins in {begins_s} s"
    actions = _list_moves(now.elsewhere)
    if moment.crowd and (prefetched := now.prefetched - before.prefetched):
        actions.insert(0, f"the nodes prefetched {prefetched:,} objects")
    if now.degraded:
        many = len(now.degraded) > _DEGRADED_MAX
        cities = f"{len(now.degraded)} cities" if many else _join(now.degraded)
        actions.append(f"{cities} limited the bitrate")
    stalls = now.stalls - before.stalls
    actions.append(f"players had to wait {stalls:,} times" if stalls else "no player had to wait")
    text = _join(actions)
    return f"{viewers}. {text[0].upper()}{text[1:]}."


def _list_moves(elsewhere: Mapping[str, int]) -> list[str]:
    """From where viewers watch, for the cities with the most viewers who watch from elsewhere."""
    by_city: dict[str, Counter[str]] = {}
    for pair, count in elsewhere.items():
        city, other = pair.split(" ")
        if count > 0:
            by_city.setdefault(city, Counter())[other] = count
    cities = sorted(by_city, key=lambda city: (-by_city[city].total(), city))
    return [
        f"{by_city[city].total():,} of {city}'s viewers moved to {_join(sorted(by_city[city]))}"
        for city in cities[:_CITIES_MAX]
    ]


def _join(parts: Sequence[str]) -> str:
    """`a, b and c`."""
    return " and ".join(filter(None, (", ".join(parts[:-1]), parts[-1])))
