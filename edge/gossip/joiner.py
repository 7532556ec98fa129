"""Joins the cluster through seeds, answers joining nodes, and pings unreachable members.

Partitions heal without an operator because both sides keep trying: unreachable members are pinged with back-off until
they are forgotten, and seeds are contacted for as long as the process runs.
"""

from enum import Enum, auto

from msgspec import structs

from edge.gossip.core import Core
from edge.gossip.members import Peer
from edge.gossip.membership import Membership
from edge.gossip.name_guard import NameGuard
from edge.gossip.sync import Sync
from edge.model import PRESENT, Address, Member, Status, generation_of
from edge.state.bounded import BoundedDict
from edge.wire.messages import Announce, Join, JoinReply, encode, encode_record

_SEEDS_AT_ONCE = 8
_RETRY_MIN_S = 0.25
_RETRY_MAX_S = 5.0
_CHECK_EVERY_S = 0.1
_SEEDS_MAX = 1024


class SeedState(Enum):
    """What is known of the address of a seed."""

    OWN = auto()
    """It leads to this node."""
    ANSWERS = auto()
    ABSENT = auto()
    """Its machine has said that no process listens there."""
    SILENT = auto()


class Joiner:
    """Keeps a node in contact with seeds and with members that became unreachable."""

    def __init__(self, core: Core, membership: Membership, sync: Sync, names: NameGuard, now: float) -> None:
        self._core = core
        self._names = names
        self._membership = membership
        self._sync = sync
        self._seeds: list[Address] = []
        self._states = BoundedDict[Address, SeedState](_SEEDS_MAX)
        self._retry_s = _RETRY_MIN_S
        self._seed_answered = True
        self._next_pings: dict[str, tuple[float, float]] = {}  # unreachable member: time, and pause after it
        self._seed_timer = core.timers.at(now, self._contact_seeds)
        core.timers.at(now + _CHECK_EVERY_S, self._ping_unreachable)

    def set_seeds(self, seeds: list[Address], now: float) -> None:
        """Replace the seeds. A node without live peers contacts new ones at once."""
        changed = seeds != self._seeds
        self._seeds = seeds
        if changed and not self._core.members.count_others(self._core.name, Status.ALIVE):
            self._seed_timer.cancel()
            self._retry_s = _RETRY_MIN_S
            self._contact_seeds(now)

    @property
    def knows_all_seeds(self) -> bool:
        """Whether every seed is in the member table, with any status."""
        return all(self._core.members.by_address(seed) for seed in self._seeds)

    def state_of(self, seed: Address) -> SeedState:
        """What the latest attempt to contact a seed has shown, unless it is a member."""
        if seed == self._core.me.address:
            return SeedState.OWN
        peer = self._core.members.by_address(seed)
        is_member = peer is not None and peer.member.status in PRESENT
        return SeedState.ANSWERS if is_member else self._states.get(seed, SeedState.SILENT)

    def on_refused(self, address: Address) -> None:
        """No process listens at an address."""
        self._states.put(address, SeedState.ABSENT)

    def on_join(self, message: Join, source: Address, now: float) -> None:
        """Add a joining node, or tell it that its name is known with a higher incarnation."""
        core = self._core
        member = message.member
        if member.name == core.name and member.address == core.me.address:
            self._states.put(source, SeedState.OWN)
            return
        peer = core.members.get(member.name)
        known = peer.member.incarnation if peer and _is_older_run(member, peer) else 0
        if peer and not known and peer.member.status in PRESENT and peer.member.address != member.address:
            self._check_holder(peer.member, message, source, now)
            return
        self._admit(message, source, known, now)

    def _check_holder(self, holder: Member, message: Join, source: Address, now: float) -> None:
        """Add a joining process only if the process that has its name does not answer any more."""

        def on_result(answered: bool, now: float) -> None:
            if answered:
                self._core.counters.names_taken += 1
                self._core.outbox.send(source, encode_record(holder))
            else:
                self._admit(message, source, 0, now)

        if holder.name == self._core.name:
            on_result(True, now)
        else:
            self._names.check(holder, on_result, now)  # if it is checked already, the process will ask again

    def _admit(self, message: Join, source: Address, known: int, now: float) -> None:
        """Answer a joining process; add it, unless its name is `known` with a higher incarnation."""
        core = self._core
        member = message.member
        if known or member.address != source:
            core.keys.learn_joiner(source, member.key_ids)
        core.outbox.send(source, encode(JoinReply(core.name, known, self._sync.record_count)))
        core.outbox.send(source, *self._sync.encode_records([core.name], now))
        if not known:
            self._membership.merge_record(Announce(member), now, source)

    def on_join_reply(self, message: JoinReply, source: Address, now: float) -> None:
        """Fetch the records of a seed. If it knows a newer incarnation of this node's name, raise ours first."""
        self._seed_answered = True
        self._states.put(source, SeedState.ANSWERS)
        self._core.keys.on_seed_result(answered=True)
        me = self._core.me
        if message.known_incarnation >= me.incarnation:
            self._membership.raise_generation(generation_of(message.known_incarnation) + 1, now)
            self._core.outbox.send(source, encode(Join(self._core.me)))
        else:
            self._sync.on_joined(source, message.records, now)

    def _contact_seeds(self, now: float) -> None:
        """Send a join to some seeds: often while this node is alone, else every `reseed_s`."""
        core = self._core
        alone = not core.members.count_others(core.name, *PRESENT)
        seeds = [address for address in self._seeds if address != core.me.address]
        if not self._seed_answered:
            core.counters.seeds_failed += 1
            core.keys.on_seed_result(answered=False)
        if seeds and not self._membership.leaving:
            self._seed_answered = False
            message = encode(Join(core.me))
            for seed in core.rng.sample(seeds, min(_SEEDS_AT_ONCE, len(seeds))):
                self._states.pop(seed, None)
                core.outbox.send(seed, message)
        pause_s = self._retry_s if alone else core.config.reseed_s
        self._retry_s = min(_RETRY_MAX_S, 2 * self._retry_s) if alone else _RETRY_MIN_S
        self._seed_timer = core.timers.at(now + core.jitter(pause_s), self._contact_seeds)

    def _ping_unreachable(self, now: float) -> None:
        """Ping each unreachable member whose pause is over. `PartitionReconnector` pings partitioned ones."""
        core = self._core
        config = self._core.config
        core.timers.at(now + _CHECK_EVERY_S, self._ping_unreachable)
        if not core.members.count(Status.UNREACHABLE):
            return
        unreachable = [
            member
            for member in core.others(Status.UNREACHABLE)
            if not core.members.is_partitioned(member.name)
        ]
        names = {member.name for member in unreachable}
        self._next_pings = {name: ping for name, ping in self._next_pings.items() if name in names}
        for member in unreachable:
            due, pause_s = self._next_pings.get(
                member.name, (now + core.jitter(config.reconnect_min_s), config.reconnect_min_s)
            )
            if now >= due:
                pause_s = min(config.reconnect_max_s, 2 * pause_s)
                due = now + core.jitter(pause_s)
                self._membership.ping_with_suspicion(member)
            self._next_pings[member.name] = (due, pause_s)


def _is_older_run(member: Member, known: Peer) -> bool:
    """Whether a record with this name is known that the joining process cannot replace.

    Its incarnation is higher, or equal with other contents: then both processes were started in the same second.
    """
    if known.member.incarnation != member.incarnation:
        return known.member.incarnation > member.incarnation
    return structs.replace(known.member, status=member.status) != member
