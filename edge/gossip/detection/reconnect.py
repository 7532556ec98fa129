"""Reconnects to members on the other side of a partition.

All members of one side together ping the lost members at a steady rate. The first answer means that the partition may
be over, so everybody then pings in bursts. Each ping carries the suspicion that the lost member has to refute; a
member that refutes before the two sides exchange their member tables is not suspected again because of what the other
table says.
"""

from edge.gossip.core import Core
from edge.gossip.detection.partition import PartitionDetector
from edge.gossip.membership import Membership
from edge.gossip.sync import Sync
from edge.model import Member, Status

_PINGS_PER_S = 4.0  # of all members of this side together, at least
_PAUSE_MAX_S = 2.5  # mean pause between two pings of one node; a single pause can be twice as long
_PAUSE_MIN_S = 0.25  # the same for a node without any reachable peer
_BURST_EVERY_S = 0.05
_BURST_PINGS = 4
_BURSTS_FOR_S = 1.0  # after the latest answer from the other side
_SYNCS = 4  # members of this side, on average, that start a table exchange with a member that is back


class PartitionReconnector:
    """Pings the members that were lost in a partition, until they answer."""

    def __init__(
        self, core: Core, membership: Membership, sync: Sync, partitions: PartitionDetector, now: float
    ) -> None:
        self._core = core
        self._membership = membership
        self._sync = sync
        self._partitions = partitions
        self._bursts_until = now
        self._replied: dict[str, float] = {}  # time of the latest reply to each lost member
        core.timers.at(now + core.jitter(_PAUSE_MIN_S), self._ping_one)

    def on_datagram(self, member: Member, now: float) -> None:
        """Answer a datagram of a lost member with the suspicion to refute, at most once in `_BURST_EVERY_S`."""
        if now - self._replied.get(member.name, -_BURSTS_FOR_S) >= _BURST_EVERY_S:
            self._replied[member.name] = now
            self._membership.ping_with_suspicion(member)

    def on_return(self, member: Member, now: float) -> None:
        """Start pinging all lost members in bursts, because one of them is alive again."""
        core = self._core
        if now >= self._bursts_until:
            pause_s = self._burst_pause_s()
            # The nodes of the larger side take turns; otherwise all of them would begin at once.
            delay_s = core.rng.uniform(0, pause_s) if pause_s > _BURST_EVERY_S else 0.0
            core.timers.at(now + delay_s, self._burst)
        self._bursts_until = now + _BURSTS_FOR_S
        if core.rng.random() * core.members.count(Status.ALIVE) < _SYNCS:
            core.timers.at(now + _BURSTS_FOR_S / 4, lambda _: self._start_sync(member))

    def _start_sync(self, member: Member) -> None:
        self._core.outbox.send(member.address, self._sync.root_message())

    def _burst(self, now: float) -> None:
        if now < self._bursts_until and self._send_pings(_BURST_PINGS):
            self._core.timers.at(now + self._core.jitter(self._burst_pause_s()), self._burst)
        else:
            self._bursts_until = now

    def _burst_pause_s(self) -> float:
        """Return the time between two bursts: longer on the larger side, so that the other one is not flooded."""
        lost = max(1, len(self._partitions.lost_members()))
        return _BURST_EVERY_S * max(1.0, self._core.members.count(Status.ALIVE) / lost)

    def _ping_one(self, now: float) -> None:
        core = self._core
        pause_s = _PAUSE_MIN_S
        if self._partitions.partition:
            self._send_pings(1)
            pause_s = min(_PAUSE_MAX_S, max(_PAUSE_MIN_S, core.members.count(Status.ALIVE) / _PINGS_PER_S))
        else:
            self._replied.clear()
        # A random pause, because all nodes detect the partition at about the same time and must not ping in step.
        core.timers.at(now + core.rng.uniform(0, 2 * pause_s), self._ping_one)

    def _send_pings(self, count: int) -> bool:
        """Ping `count` random lost members. Return False if there are none."""
        lost = self._partitions.lost_members()
        for member in self._core.rng.sample(lost, min(count, len(lost))):
            self._membership.ping_with_suspicion(member)
        return bool(lost)
