"""The most requested segments of the cluster, combined from the reports of all nodes.

Each node reports its most requested segments. Only requests of its own viewers count, not those of other nodes, so no
request is counted twice. Reports are short (`edge.model.TOP_SEGMENTS`), so a path's rate is a lower bound. Unreachable
nodes and those that left do not count; an old report of any other node loses weight with time.
"""

import heapq
import math
import re
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from fnmatch import fnmatchcase
from functools import lru_cache

from edge.model import Member, Status, TopSegments
from edge.state.reports import Report
from edge.state.view import ClusterView

TRENDS_MAX = 64
STALE_AFTER_S = 5.0  # rates always change, so a report that is unchanged for this long is outdated
FADE_S = 15.0  # time constant of the exponential decay from then on
LANGUAGES = "lang"  # tag of a node with the languages of its viewers, e.g. lang=hi+mr
_COUNTED = (Status.ALIVE, Status.SUSPECT)
_WEIGHT_ZONE = 1.0  # same zone
_WEIGHT_SIMILAR = 0.5  # same region or language
_WEIGHT_OTHER = 0.25  # elsewhere
_PREFERRED_FACTOR = 2.0
_SHARE_MIN = 0.01  # a report that has decayed below this share is left out
_DIGITS = re.compile(r"[0-9]+")

# The report of one node: its name, its zone, the decayed share, that share times the node's weight, and the paths.
# It is a plain tuple for speed, because there are hundreds.
_Row = tuple[str, str, float, float, TopSegments]


@dataclass(frozen=True, slots=True)
class Trend:
    """A popular path."""

    path: str
    rate: float  # requests per second of all nodes that report it
    score: float  # `rate`, weighted by how similar the viewers of these nodes are to those of this node
    zones: tuple[tuple[str, float], ...]  # requests per second by zone, sorted by zone
    nodes: tuple[str, ...]  # names of the nodes that report it, and so have it cached, sorted


def popular_segments(view: ClusterView, now: float, prefer: Sequence[str] = ()) -> tuple[Trend, ...]:
    """The most requested segments, highest score first. Paths that match a glob in `prefer` count twice."""
    return _trends(list(_rows(view, now, lambda top: top.value)), prefer)


def popular_streams(view: ClusterView, now: float, prefer: Sequence[str] = ()) -> tuple[Trend, ...]:
    """The streams in which most sessions begin. Their rates are sessions per second."""
    return _trends(list(_rows(view, now, lambda top: top.demand.streams)), prefer)


def popular_rewinds(view: ClusterView, now: float, prefer: Sequence[str] = ()) -> tuple[Trend, ...]:
    """The segments to which most viewers rewind."""
    return _trends(list(_rows(view, now, lambda top: top.demand.rewinds)), prefer)


def _best_scores(rows: list[_Row], prefer: Sequence[str]) -> list[tuple[str, float]]:
    """The `TRENDS_MAX` paths with the highest sums of weight * rate over all nodes, the highest first."""
    scores: dict[str, float] = {}
    get_score = scores.get  # looked up once: this loop is hot
    for _, _, _, weight, top in rows:
        for hot in top:
            path = hot.path
            scores[path] = get_score(path, 0.0) + weight * hot.rate
    if prefer:
        for path in scores:
            if any(fnmatchcase(path, glob) for glob in prefer):
                scores[path] *= _PREFERRED_FACTOR
    ordered = heapq.nsmallest(TRENDS_MAX, [(-score, path) for path, score in scores.items()])
    return [(path, -negative) for negative, path in ordered]


@lru_cache(maxsize=1024)
def stream_of(path: str) -> str:
    """The stream that a segment belongs to: its path and query, with # for each number after the last folder."""
    name_at = path.partition("?")[0].rfind("/") + 1
    return path[:name_at] + _DIGITS.sub("#", path[name_at:])


def _rows(
    view: ClusterView, now: float, paths_in: Callable[[Report[TopSegments]], TopSegments]
) -> Iterator[_Row]:
    """Yield a `_Row` for each node whose report counts. `paths_in` selects the list of paths in a report.

    An outdated report counts with the share exp(-outdated_s / `FADE_S`): 37% after 15 s.
    """
    me = view.me
    weights: dict[tuple[str, str, str], float] = {}  # `_weight` by audience, which many nodes share
    for node in view.nodes:
        member = node.member
        top = node.top
        if top is None or not (paths := paths_in(top)) or member.status not in _COUNTED:
            continue
        outdated_s = now - top.at - STALE_AFTER_S
        share = math.exp(-outdated_s / FADE_S) if outdated_s > 0 else 1.0
        if share < _SHARE_MIN:
            continue
        audience = (member.zone, member.region, member.tags.get(LANGUAGES, ""))
        if (weight := weights.get(audience)) is None:
            weight = _weight(me.member, *audience) if me else _WEIGHT_OTHER
            weights[audience] = weight
        yield member.name, member.zone, share, share * weight, paths


def _weight(me: Member, zone: str, region: str, languages: str) -> float:
    """How well the requests of another node's viewers predict those of this node's viewers."""
    if zone == me.zone:
        return _WEIGHT_ZONE
    own = me.tags.get(LANGUAGES, "")
    shared = own and languages and not set(own.split("+")).isdisjoint(languages.split("+"))
    return _WEIGHT_SIMILAR if shared or (region and region == me.region) else _WEIGHT_OTHER


def _trends(rows: list[_Row], prefer: Sequence[str]) -> tuple[Trend, ...]:
    """The paths with the best scores, each with its rates by zone and the nodes that report it."""
    best = _best_scores(rows, prefer)
    zones: dict[str, dict[str, float]] = {path: {} for path, _ in best}
    names: dict[str, list[str]] = {path: [] for path, _ in best}
    get_zones = zones.get
    for name, zone, share, _, top in rows:
        for hot in top:
            if (rates := get_zones(hot.path)) is not None:
                rates[zone] = rates.get(zone, 0.0) + share * hot.rate
                names[hot.path].append(name)
    return tuple(
        Trend(path, sum(zones[path].values()), score, tuple(sorted(zones[path].items())), tuple(names[path]))
        for path, score in best
    )
