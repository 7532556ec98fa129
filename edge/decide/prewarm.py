"""What to fetch before viewers of this node request it: the starts of rising streams, and popular rewinds.

Rewinds above the minimum rate come from the zone's owner or the origin, as for a viewer. While links or the origin
fail, all segments above half of that rate are fetched too, but only from reachable nodes that have them cached. If the
origin is to be spared, that holds for rewinds as well.
"""

import math
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass

from edge.decide.degradation import DegradationPolicy
from edge.decide.popularity import Trend
from edge.state.bounded import BoundedDict
from edge.state.token_bucket import TokenBucket
from edge.state.view import ClusterView

READY_S = 45.0  # after the last reason to expect viewers of a stream
READY_MAX = 8  # streams
_START_RATE_FACTOR = 0.02  # the lowest score of a stream, relative to that of a segment
_RISE = 1.5  # of its score since it last rose
_FALL_S = 120.0  # time constant with which that score follows a lower one
_OVERFLOW_LOAD = 0.8  # a node above it may soon send viewers elsewhere
_STREAMS_MAX = 256
_WIDE_RATE_FACTOR = 0.5
_BURST_S = 2.0


@dataclass(frozen=True, slots=True)
class Prefetch:
    """A path to fetch, and why."""

    path: str
    reason: str
    holders: tuple[str, ...] = ()  # names of the only nodes to ask; empty: the usual sources of a fill


class ByteBudget:
    """Limits prefetches to a number of bytes per second. A fetch is charged afterwards, when its size is known.

    Args:
        bytes_per_s: the usual rate.
    """

    def __init__(self, bytes_per_s: float) -> None:
        self._bytes_per_s = bytes_per_s
        self._bucket = TokenBucket(bytes_per_s, bytes_per_s * _BURST_S, now=0.0)

    def has_bytes(self, now: float) -> bool:
        """Whether a fetch may begin."""
        return self._bucket.tokens(now) > 0

    def scale(self, factor: float) -> None:
        """Set the rate to a multiple of the usual one."""
        self._bucket.rate = self._bytes_per_s * factor
        self._bucket.burst = self._bucket.rate * _BURST_S

    def spend(self, size_bytes: int) -> None:
        """Charge a fetch."""
        self._bucket.spend(size_bytes)


@dataclass(slots=True)
class _Rise:
    score: float = 0.0  # when the stream last rose
    seen_at: float = -math.inf
    ready_until: float = -math.inf


class ReadyStreams:
    """The streams whose starts a node keeps in its cache.

    A stream is expected while it rises elsewhere, while sessions of it begin in this zone, and while they begin at a
    node that is nearly full. An audience that stays elsewhere is no reason.

    Args:
        rate_min: the lowest score of a segment to fetch.
    """

    def __init__(self, rate_min: float) -> None:
        self._score_min = rate_min * _START_RATE_FACTOR
        self._rises = BoundedDict[str, _Rise](_STREAMS_MAX)

    def update(self, streams: Sequence[Trend], view: ClusterView, now: float) -> list[str]:
        """The paths to keep ready now, the most popular first."""
        me = view.node(view.self_name)
        for trend in streams:
            if trend.score < self._score_min:
                break
            rise = self._rises.get(trend.path) or _Rise()
            if now - rise.seen_at > _FALL_S:
                rise.score = 0.0
            elif trend.score < rise.score:
                rise.score += (trend.score - rise.score) * (now - rise.seen_at) / _FALL_S
            rise.seen_at = now
            if is_rising := trend.score >= _RISE * rise.score:
                rise.score = trend.score
            is_here = me is not None and me.member.zone in dict(trend.zones)
            nodes = filter(None, map(view.node, trend.nodes))
            if is_rising or is_here or any(node.ratio >= _OVERFLOW_LOAD for node in nodes):
                rise.ready_until = now + READY_S
            self._rises.put(trend.path, rise)
        scores = {trend.path: trend.score for trend in streams}
        ready = [path for path, rise in self._rises.items() if now < rise.ready_until]
        return sorted(ready, key=lambda path: -scores.get(path, 0.0))[:READY_MAX]


def may_prefetch(view: ClusterView, policy: DegradationPolicy) -> bool:
    """Whether this node fetches anything that no operator has announced."""
    me = view.node(view.self_name)
    return me is not None and me.takes_viewers and not policy.cached_only


def select_prefetches(
    trends: Iterable[Trend],
    view: ClusterView,
    policy: DegradationPolicy,
    rate_min: float,
    spares_origin: Callable[[str], bool],
    *,
    are_rewinds: bool = True,
) -> Iterator[Prefetch]:
    """Yield the popular paths that are worth fetching, most popular first. Some of them may be cached already.

    Paths that viewers of this node request are left out: they are being fetched, or cannot be cached.

    Args:
        trends: highest score first.
        view: the cluster.
        policy: of the node.
        rate_min: lowest score to fetch, requests per second.
        spares_origin: whether a path must not come from the origin.
        are_rewinds: False if the paths are worth fetching only while links or the origin fail.
    """
    if not may_prefetch(view, policy):
        return
    reachable = {node.name: None for node in view.nodes if node.takes_viewers}
    for trend in trends:
        if trend.score < rate_min * _WIDE_RATE_FACTOR:
            return
        is_rare = trend.score < rate_min or not are_rewinds
        is_spared = spares_origin(trend.path)
        if view.self_name in trend.nodes or (is_rare and not (is_spared or policy.wide_prefetch)):
            continue
        only_cached = is_rare or is_spared
        holders = tuple(name for name in trend.nodes if name in reachable) if only_cached else ()
        if holders or not only_cached:
            yield Prefetch(trend.path, f"{trend.rate:.1f} requests/s at {len(trend.nodes)} nodes", holders)
