"""At the start of a node whose cache outlived the last process: learn of missed purges, or revalidate everything."""

from dataclasses import dataclass

from edge.gossip.core import Core
from edge.gossip.joiner import Joiner
from edge.gossip.purge_sync import PurgeSync
from edge.gossip.purges import Purges
from edge.gossip.sync import Sync
from edge.model import HARD, PRESENT, SOFT

PATIENCE_S = 3.0  # for a first peer, and for equal tables of members and events
SEEDS_PATIENCE_S = 1.0  # for the other seeds, because the first one to answer may have been away too
IDLE_PATIENCE_S = 10.0  # for a moment in which nothing is missing; there is none while purges keep coming
CATCH_UP_MAX_S = 30.0
_ASKED_MAX = 8  # members; the load rows of the others show whether they have more
_CHECK_EVERY_S = 0.02


@dataclass(eq=False, repr=False)
class CatchUp:
    """Decides when this node has learned all that it can."""

    core: Core
    purges: Purges  # gets a gap if the node cannot catch up
    purge_sync: PurgeSync  # asks the peers
    sync: Sync  # knows whether all members and durable events have arrived
    joiner: Joiner  # knows whether seeds are missing

    def __post_init__(self) -> None:
        self._asked: dict[str, None] = {}
        self._started_at = 0.0
        self._had_peers = False
        # The node may serve once it has applied this entry. None: not known yet.
        self.serial: int | None = None

    def start(self, now: float, *, is_needed: bool, had_peers: bool) -> None:
        """Begin. `had_peers`: other nodes may have accepted purges, so finding none is a reason to revalidate."""
        self._started_at = now
        self._had_peers = had_peers
        if is_needed:
            self.core.timers.at(now, self._check)
        else:
            self.serial = self.purges.streams.serial

    def _check(self, now: float) -> None:
        core = self.core
        waited_s = now - self._started_at
        members = core.others(*PRESENT)
        for member in members:
            if len(self._asked) < _ASKED_MAX and member.name not in self._asked:
                self._asked[member.name] = None
                self.purge_sync.ask(member.address, now)
        has_answers = self.purge_sync.completed > 0 if self._asked else bool(members)
        knows_all = self.sync.was_equal and (self.joiner.knows_all_seeds or waited_s >= SEEDS_PATIENCE_S)
        is_done = self.purge_sync.is_idle or (waited_s >= IDLE_PATIENCE_S and not self.purge_sync.is_asking)
        if is_done and has_answers and (knows_all or waited_s >= PATIENCE_S):
            self._end("", "", now)
        elif self.purge_sync.is_idle and waited_s >= PATIENCE_S:
            # Soft, because a node that is cut off may have lost the origin too, and stale objects then help.
            self._end(SOFT if self._had_peers or members else "", "no other node answers", now)
        elif waited_s >= CATCH_UP_MAX_S:
            self._end(HARD, f"fetching them took more than {CATCH_UP_MAX_S:g} s", now)
        else:
            core.timers.at(now + _CHECK_EVERY_S, self._check)

    def _end(self, gap: str, reason: str, now: float) -> None:
        if gap:
            self.purges.add_gap(gap, self._started_at)
            text = f"this node cannot learn which purges it has missed, because {reason}"
            self.core.emit("purges", self.core.name, text, now)
        self.serial = self.purges.streams.serial
