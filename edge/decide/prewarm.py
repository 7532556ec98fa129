"""Which popular segments to fetch before viewers of this node request them.

Segments above the minimum rate come from the zone's owner or the origin, as for a viewer. While links or the origin
fail, segments above half of that rate are fetched too, but only from reachable nodes that have them cached. If the
origin is to be spared, that holds for all of them.
"""

from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass

from edge.decide.degradation import DegradationPolicy
from edge.decide.popularity import Trend
from edge.state.token_bucket import TokenBucket
from edge.state.view import ClusterView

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


def select_prefetches(
    trends: Iterable[Trend],
    view: ClusterView,
    policy: DegradationPolicy,
    rate_min: float,
    spares_origin: Callable[[str], bool],
) -> Iterator[Prefetch]:
    """Yield the popular paths that are worth fetching, most popular first. Some of them may be cached already.

    Paths that viewers of this node request are left out: they are being fetched, or cannot be cached.

    Args:
        trends: highest score first.
        view: the cluster.
        policy: of the node.
        rate_min: lowest score to fetch, requests per second.
        spares_origin: whether a path must not come from the origin.
    """
    me = view.node(view.self_name)
    if me is None or not me.takes_viewers or policy.cached_only:
        return
    reachable = {node.name: None for node in view.nodes if node.takes_viewers}
    for trend in trends:
        if trend.score < rate_min * _WIDE_RATE_FACTOR:
            return
        is_rare = trend.score < rate_min
        is_spared = spares_origin(trend.path)
        if me.name in trend.nodes or (is_rare and not (is_spared or policy.wide_prefetch)):
            continue
        only_cached = is_rare or is_spared
        holders = tuple(name for name in trend.nodes if name in reachable) if only_cached else ()
        if holders or not only_cached:
            yield Prefetch(trend.path, f"{trend.rate:.1f} requests/s at {len(trend.nodes)} nodes", holders)
