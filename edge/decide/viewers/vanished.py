"""Finds the viewers whom a node has lost. They send no requests, so they cannot tell anybody that they stall.

A loss begins when a node stops answering, when most of its viewers' requests fail, or when nearly all fall silent at
once. Its viewers are then missing as far as both of these hold:

- Their sessions are at no node, as the lists of the census show. So those who have moved are not missing.
- The cluster has fewer viewers than before. So those who have loaded their player again, with a new session, are not.

For example, a node with 100 viewers loses power. The sessions of 70 appear at other nodes, and the cluster has 20
viewers fewer than before. Then 20 are missing. Times are monotonic seconds.
"""

from collections import deque
from dataclasses import dataclass
from typing import NamedTuple

from edge.decide.viewers.census import Census
from edge.model import Status
from edge.state.view import ClusterView

VANISHED_FOR_S = 120.0  # by then they have given up
# If this share of a node's viewers get errors or a stuck stream, those who leave have given up.
FAILING_SHARE = 0.5
_SILENT_S = 5.0  # for which the viewers of a node that does not answer have a buffer, and time to move
_DROP_S = 8.0  # "at once": in this time,
_DROP_TO = 0.2  # to this share,
_DROP_FROM_MIN = 10  # from so many viewers
_HISTORY_S = 30.0
_STEADY = 0.7  # before a drop, the node had this share of the most that it has had in `_HISTORY_S`
_BACK = 0.1  # if no more than this share of a node's viewers are missing, they have all come back,
_BACK_S = 5.0  # provided that it stays so for this long
_MOST = 0.5  # of a node's sessions; only while more are unseen is growth taken to go on


class _Moment(NamedTuple):
    at: float
    loads: dict[str, int]  # the viewers of each node
    census: Census
    total: int  # of the census
    scale: float  # from loads to viewers, since a load has those who have just left or moved


@dataclass(slots=True)
class _Loss:
    before: _Moment
    growth_per_s: float  # of the audience, until then
    since: float
    missing_at: float  # when viewers were last missing


class VanishedViewers:
    """Follows the viewers of all nodes. Call `update` about once a second."""

    def __init__(self) -> None:
        self._history = deque[_Moment]()  # of the last `_HISTORY_S`
        self._silent: list[str] = []  # the nodes that do not answer
        self._losses: dict[str, _Loss] = {}  # by node
        # Whether this node's missing viewers had no picture. Otherwise they may have left.
        self.have_given_up = False

    def update(
        self,
        view: ClusterView,
        census: Census,
        now: float,
        *,
        is_failing: bool,
        may_lose: bool,
        refused: int = 0,
    ) -> dict[str, int]:
        """Return the missing viewers of this node and of those that do not answer, by node.

        Args:
            view: the cluster.
            census: the latest one.
            now: the time.
            is_failing: see `FAILING_SHARE`.
            may_lose: whether this node's viewers have a reason to go: their stream has ended, or the node leaves.
            refused: the viewers that this node has lately refused, for other reasons than a lack of room.
        """
        me = view.self_name
        while self._history and self._history[0].at < now - _HISTORY_S:
            self._history.popleft()
        loads = {node.name: node.viewers for node in view.nodes}
        total = census.watching
        all_loads = sum(loads.get(name, 0) for name in census.present)
        self._history.append(
            _Moment(now, loads, census, total, total / all_loads if all_loads > total else 1.0)
        )
        self._find_lost_nodes(view, now)
        self._find_own_loss(me, refused, now, is_failing=is_failing)
        # Another node that answers again reports its missing viewers itself.
        self._losses = {
            name: loss
            for name, loss in self._losses.items()
            if (not may_lose if name == me else name in self._silent)
            and now < min(loss.since + VANISHED_FOR_S, loss.missing_at + _BACK_S)
        }
        # A lost node is judged once its viewers have had time to move, and the census has noticed the loss.
        due = {
            name: loss
            for name, loss in self._losses.items()
            if name == me or (now >= loss.since + _SILENT_S and name not in census.present)
        }
        missing = _missing(due, self._history[-1], me) if due else {}
        for name, loss in self._losses.items():
            if name not in due or name in missing or (name == me and is_failing):
                loss.missing_at = now
        return missing

    def _find_lost_nodes(self, view: ClusterView, now: float) -> None:
        silent = [
            node.name for node in view.nodes if not node.alive and node.member.status is not Status.LEFT
        ]
        for name in silent:
            if name not in self._silent:
                answered = (moment for moment in reversed(self._history) if moment.census.present.get(name))
                self._begin(name, next(answered, self._history[0]), now)
        self._silent = silent

    def _find_own_loss(self, me: str, refused: int, now: float, *, is_failing: bool) -> None:
        if me in self._losses:
            return
        loads = [moment.loads.get(me, 0) for moment in self._history]
        before = max(moment.loads.get(me, 0) for moment in self._history if moment.at >= now - _DROP_S)
        has_dropped = before >= max(_DROP_FROM_MIN, _STEADY * max(loads)) and loads[-1] <= _DROP_TO * before
        if has_dropped or is_failing:
            # Loads follow late, so the moment before the loss is that in which the census had most viewers here.
            fullest = max(reversed(self._history), key=lambda moment: len(moment.census.present.get(me, ())))
            self._begin(me, fullest, now)
            self.have_given_up = is_failing or refused >= FAILING_SHARE * before

    def _begin(self, name: str, before: _Moment, now: float) -> None:
        # The audience must have grown for a while, and still have done so just before.
        lately = next(moment for moment in self._history if moment.at >= before.at - _DROP_S)
        rates = (
            (before.total - then.total) / max(1.0, before.at - then.at) for then in (self._history[0], lately)
        )
        self._losses[name] = _Loss(before, max(0.0, min(rates)), now, now)


def _missing(losses: dict[str, _Loss], now: _Moment, me: str) -> dict[str, int]:
    """The missing viewers by node, without the nodes whose viewers are back."""
    present = {hashed for hashes in now.census.present.values() for hashed in hashes}
    had = dict[str, float]()
    unseen = dict[str, float]()
    expected = 0.0  # viewers of the cluster
    for name, loss in losses.items():
        before = loss.before
        listed = [hashed for hashed in before.census.present.get(name, ()) if hashed < now.census.below]
        share = sum(hashed not in present for hashed in listed) / len(listed) if listed else 1.0
        had[name] = before.loads.get(name, 0) * before.scale
        unseen[name] = share * had[name]
        # A growing audience must not hide a loss. But a few unseen sessions may as well have ended by themselves.
        if share <= _MOST:
            loss.growth_per_s = 0.0
        expected = max(expected, before.total + loss.growth_per_s * (now.at - before.at))
    lacking = max(0.0, expected - now.total)
    # Each live node that has lost viewers reports only its own part of those that the cluster lacks.
    if me in losses:
        declines = {
            name: max(0, load - now.loads.get(name, 0)) for name, load in losses[me].before.loads.items()
        }
        unseen[me] = min(unseen[me], lacking * declines.get(me, 0) / max(1, sum(declines.values())))
    factor = min(1.0, lacking / (sum(unseen.values()) or 1))
    missing = {name: round(factor * viewers) for name, viewers in unseen.items()}
    return {name: count for name, count in missing.items() if count > _BACK * had[name]}
