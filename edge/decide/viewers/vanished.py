"""Finds viewers who have vanished from a node: they can no longer tell anybody that they stall.

Viewers who leave do so one by one, and those who move appear at another node. So viewers count as vanished only

- if their node stops answering, loses nearly all of them at once, or loses them while most are in trouble,
- and as far as the whole cluster has fewer viewers than before.

Times are monotonic seconds.
"""

from collections import deque
from dataclasses import dataclass, field
from functools import cached_property

from edge.model import Status
from edge.state.view import ClusterView
from edge.state.viewers.active import VIEWER_TTL_S

VANISHED_FOR_S = 120.0  # by then they have given up
TROUBLED_SHARE = 0.5  # of a node's viewers; at or above it, those who leave have given up
_SILENT_S = 4.0  # for which the viewers of a node that does not answer have a buffer, and time to move
_DROP_S = 8.0  # "at once": in this time,
_DROP_TO = 0.2  # to this share,
_DROP_FROM_MIN = 10  # from so many viewers
_HISTORY_S = 30.0
_STEADY = 0.7  # before a drop, the node had this share of the most that it has had in `_HISTORY_S`
_BACK = 0.1  # if no more than this share of a node's viewers are missing, they have all come back


@dataclass(frozen=True)
class _Counts:
    at: float
    by_node: dict[str, int] = field(repr=False)

    @cached_property
    def total(self) -> int:
        return sum(self.by_node.values())


class VanishedViewers:
    """Follows the viewers of all nodes. Call `update` about once a second."""

    def __init__(self) -> None:
        self._history = deque[_Counts]()  # the viewers of each node at each update of the last `_HISTORY_S`
        self._silent_since: dict[str, float] = {}  # node → since when it has not answered
        # Node that has lost viewers → the counts before the loss, and when it was noticed
        self._losses: dict[str, tuple[_Counts, float]] = {}

    def update(self, view: ClusterView, now: float, *, is_troubled: bool, may_lose: bool) -> dict[str, int]:
        """Return the vanished viewers of this node and of those that do not answer, by node.

        Args:
            view: the cluster.
            now: the time.
            is_troubled: whether `TROUBLED_SHARE` of this node's viewers are in trouble.
            may_lose: whether this node's viewers have a reason to go: their stream has ended, or the node leaves.
        """
        me = view.self_name
        counts = self._count(view, now)
        self._find_losses(me, counts, is_troubled=is_troubled)
        vanished = dict[str, int]()
        missing_shares = dict[float, float]()  # by time of the earlier counts, which nodes of a zone share
        for name, (before, since) in list(self._losses.items()):
            if before.at not in missing_shares:
                missing_shares[before.at] = _missing_share(before, counts)
            had = before.by_node.get(name, 0)
            missing = round(max(0, had - counts.by_node.get(name, 0)) * missing_shares[before.at])
            is_back = missing <= _BACK * had and not (name == me and is_troubled)
            # Another node that answers again reports its vanished viewers itself.
            is_explained = may_lose if name == me else name not in self._silent_since
            if is_back or is_explained or now >= since + VANISHED_FOR_S:
                del self._losses[name]
            elif missing:
                vanished[name] = missing
        return vanished

    def _find_losses(self, me: str, counts: _Counts, *, is_troubled: bool) -> None:
        """Add `counts` to the history. For each node that begins to lose viewers, remember the counts from before."""
        now = counts.at
        for name, since in self._silent_since.items():
            # `_count` has just set the viewers of this silent node to 0.
            if not counts.by_node[name] and self._history and self._history[-1].by_node.get(name):
                self._losses[name] = (self._fewest(since - _SILENT_S, since), now)
        while self._history and self._history[0].at < now - _HISTORY_S:
            self._history.popleft()
        self._history.append(counts)
        if me in self._losses:
            return
        if self._has_dropped(me, now):
            # Viewers count for `VIEWER_TTL_S` after their last request, so the loss began before the drop.
            self._losses[me] = (self._fewest(now - VIEWER_TTL_S - _DROP_S, now - _DROP_S), now)
        elif is_troubled:
            self._losses[me] = (self._fewest(now - _SILENT_S, now), now)

    def _count(self, view: ClusterView, now: float) -> _Counts:
        """The viewers of each node. One that does not answer keeps its last count for `_SILENT_S`, and then has 0."""
        members = [node for node in view.nodes if node.member.status is not Status.LEFT]
        silent = [node.name for node in members if not node.alive]
        self._silent_since = {name: self._silent_since.get(name, now) for name in silent}
        last = self._history[-1].by_node if self._history else {}
        by_node = {node.name: node.viewers for node in members}
        for name, since in self._silent_since.items():
            by_node[name] = last.get(name, 0) if now < since + _SILENT_S else 0
        return _Counts(now, by_node)

    def _fewest(self, since: float, until: float) -> _Counts:
        """The lowest counts of a period, because a viewer who moves counts at both nodes for a while."""
        period = (sample for sample in self._history if since <= sample.at <= until)
        return min(period, key=lambda sample: sample.total, default=self._history[0])

    def _has_dropped(self, name: str, now: float) -> bool:
        """Whether a node has lost nearly all its viewers at once: from 100 to 20 or fewer within 8 s."""
        counts = [(sample.at, sample.by_node.get(name, 0)) for sample in self._history]
        before = max(count for at, count in counts if at >= now - _DROP_S)
        was_steady = before >= max(_DROP_FROM_MIN, _STEADY * max(count for _, count in counts))
        return was_steady and counts[-1][1] <= _DROP_TO * before


def _missing_share(before: _Counts, now: _Counts) -> float:
    """Of the viewers of nodes that have lost more than half of theirs, the share that has not appeared elsewhere.

    If such nodes have lost 1,000 and the cluster has 300 fewer than before, it is 0.3.
    """
    losses = ((had, had - now.by_node.get(name, 0)) for name, had in before.by_node.items())
    lost = sum(gone for had, gone in losses if 2 * gone > had)
    lacking = max(0, before.total - now.total)
    return min(1.0, lacking / lost) if lost else float(lacking > 0)
