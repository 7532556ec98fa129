"""The time by which orders are dated and expire: that of most nodes, so that a wrong clock does no harm.

It is this node's own clock while that agrees with the majority, and otherwise the majority's. Without a majority, as
with two nodes that disagree, the time runs on as it is.
"""

from collections.abc import Callable
from dataclasses import dataclass
from statistics import median_low

from edge.gossip.core import Core
from edge.state.bounded import BoundedDict

TOLERANCE_S = 25.0  # twice this is less than nodes allow for the date of an event
_PEERS_MAX = 16  # the ones that were probed last
_STEP_MIN_S = 5.0


@dataclass(eq=False, repr=False)
class ClusterClock:
    """Sets `Core.cluster_offset_s`. Offsets are Unix time minus this node's monotonic time."""

    core: Core
    on_step: Callable[[float, float], None]  # called with the seconds by which the time has jumped, and `now`

    def __post_init__(self) -> None:
        self._offsets = BoundedDict[str, float](_PEERS_MAX)
        self._is_disputed = False  # not all clocks agree
        self._is_wrong = False  # this node's is not one of a majority

    def set_own(self, offset_s: float, now: float) -> None:
        """This node's clock was read again."""
        core = self.core
        step_s = offset_s - core.wall_offset_s
        core.wall_offset_s = offset_s
        for peer in core.members.all_peers():
            if peer.clock_offset_s is not None:
                peer.clock_offset_s -= step_s
        self._update(now)

    def on_probe(self, name: str, offset_s: float, now: float) -> None:
        """A probe has read the clock of a peer."""
        self._offsets.put(name, offset_s)
        if self._is_disputed or abs(offset_s - self.core.wall_offset_s) > TOLERANCE_S:
            self._update(now)

    def _update(self, now: float) -> None:
        core = self.core
        own_s = self.core.wall_offset_s
        offsets = [own_s, *(offset for name, offset in self._offsets.items() if core.members.is_alive(name))]
        agreeing = _count_near(offsets, own_s)
        middle_s = median_low(offsets)
        is_wrong = 2 * agreeing <= len(offsets)
        before_s = core.cluster_offset_s
        has_majority = 2 * _count_near(offsets, middle_s) > len(offsets)
        if not is_wrong:
            core.cluster_offset_s = own_s
        elif has_majority and abs(middle_s - before_s) > _STEP_MIN_S:
            core.cluster_offset_s = middle_s
        self._is_disputed = agreeing < len(offsets)
        if is_wrong and not self._is_wrong:
            others_s = median_low([other_s for other_s in offsets if abs(other_s - own_s) > TOLERANCE_S])
            text = f"this node's clock is {abs(own_s - others_s):.0f} s {'ahead of' if own_s > others_s else 'behind'}"
            core.emit("clock", core.name, f"{text} those of its peers; check NTP on this machine", now)
        elif self._is_wrong and not is_wrong:
            core.emit("clock-ok", core.name, "this node's clock no longer differs from most others", now)
        self._is_wrong = is_wrong
        if abs(core.cluster_offset_s - before_s) > _STEP_MIN_S:
            self.on_step(core.cluster_offset_s - before_s, now)


def _count_near(offsets: list[float], offset_s: float) -> int:
    return sum(abs(other_s - offset_s) <= TOLERANCE_S for other_s in offsets)
