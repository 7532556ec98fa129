"""What to fetch before viewers of this node request it: the starts of rising streams, and popular rewinds.

A stream's start is what a new viewer requests first. Its score is the rate at which sessions begin, weighted by how
similar their viewers are to those of this node. A rewind is an older segment to which viewers jump back.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from edge.decide.origins.popularity import Trend
from edge.decide.overload.policy import DegradationPolicy
from edge.state.token_bucket import TokenBucket
from edge.state.view import ClusterView

READY_S = 45.0  # after the last reason to expect viewers of a stream, if sessions still begin somewhere
READY_MAX = 8  # streams
_START_RATE_FACTOR = 0.02  # the lowest score of a stream, relative to that of a segment
_RISE = 1.5  # of its score since it last rose
_FALL_S = 120.0  # time constant with which that score follows a lower one
_OVERFLOW_LOAD = 0.8  # a node above it may soon send viewers elsewhere
_BURST_S = 2.0
# Without `prewarm.rate_min`
_RATE_PER_VIEWER = 1 / 500
_RATE_MIN = 0.2
_RATE_MAX = 5.0


class ByteBudget:
    """Limits prefetches to a number of bytes per second. A fetch is charged afterwards, when its size is known."""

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
    seen_at: float
    baseline: float = 0.0  # the score when the stream last rose; it slowly follows a lower one
    ready_until: float = 0.0

    def update(self, score: float, now: float) -> bool:
        """Record a score, and return whether it is a rise: at least `_RISE` times the baseline.

        A rise becomes the new baseline. So after a rise to 10, the next one needs 15.
        """
        if score < self.baseline:
            self.baseline += (score - self.baseline) * (now - self.seen_at) / _FALL_S
        self.seen_at = now
        is_rising = score >= _RISE * self.baseline
        if is_rising:
            self.baseline = score
        return is_rising


class ReadyStreams:
    """The streams whose starts a node keeps in its cache.

    A stream is expected while it rises elsewhere, while sessions of it begin in this zone, and while they begin at a
    node that is nearly full. An audience that stays elsewhere is no reason.
    """

    def __init__(self, rate_min: float | None) -> None:
        self._rate_min = rate_min  # the setting
        self._rises = dict[str, _Rise]()

    def update(self, streams: Sequence[Trend], view: ClusterView, now: float) -> list[str]:
        """Which of the `streams`, in which sessions begin, to keep ready now. The most popular come first."""
        me = view.me
        score_min = _START_RATE_FACTOR * _score_min(view, self._rate_min)
        streams = [trend for trend in streams if trend.score >= score_min]
        self._rises = {trend.path: self._rises.get(trend.path, _Rise(now)) for trend in streams}
        for trend in streams:
            rise = self._rises[trend.path]
            is_rising = rise.update(trend.score, now)
            is_here = me is not None and me.member.zone in dict(trend.zones)
            nodes = filter(None, map(view.node, trend.nodes))
            if is_rising or is_here or any(node.ratio >= _OVERFLOW_LOAD for node in nodes):
                rise.ready_until = now + READY_S
        return [path for path, rise in self._rises.items() if now < rise.ready_until][:READY_MAX]


def may_prefetch(view: ClusterView, policy: DegradationPolicy) -> bool:
    """Whether this node fetches anything that no operator has announced."""
    me = view.me
    return me is not None and me.takes_viewers and not policy.cached_only


def select_rewinds(rewinds: Iterable[Trend], view: ClusterView, rate_min: float | None) -> list[str]:
    """The paths that are worth fetching at a node. Those that its own viewers request are being fetched already."""
    score_min = _score_min(view, rate_min)
    return [trend.path for trend in rewinds if trend.score >= score_min and view.self_name not in trend.nodes]


def _score_min(view: ClusterView, rate_min: float | None) -> float:
    """The lowest score of a segment to fetch. Unless it is set, what counts as popular follows the audience."""
    if rate_min:
        return rate_min
    return min(_RATE_MAX, max(_RATE_MIN, _RATE_PER_VIEWER * sum(node.viewers for node in view.alive)))
