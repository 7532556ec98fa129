"""Merges member records and status claims: join, suspicion, refutation, leave and removal.

Only a member itself raises its incarnation, and only to refute. The others can only claim a worse status for the
incarnation that they know: suspect, and after the suspicion timeout unreachable.
"""

from msgspec import structs

from edge.gossip.core import Core
from edge.gossip.detection.partition import PartitionDetector
from edge.gossip.detection.suspicion import Suspicion, extra_pings, min_timeout_s
from edge.gossip.members import GONE, Change
from edge.gossip.name_disputes import NameDisputes
from edge.gossip.name_guard import NameGuard
from edge.gossip.outbox import MESSAGE_MAX_BYTES
from edge.gossip.trust.signatures import RETRY_S
from edge.model import (
    GENERATION_MAX,
    KEY_BYTES,
    PRESENT,
    Address,
    Member,
    Status,
    first_version,
    generation_of,
    incarnation_of,
)
from edge.wire.messages import Announce, Claim, LoadRow, Loads, Ping, TopRow, Tops, encode, encode_record

NAMES_PER_ADDRESS_MAX = 4  # live members; a process may restart under a new name before the old one is missed
_LAST_PINGS_S = (0.25, 0.12)  # before the end of a suspicion
_LEAVE_FANOUT = 16  # members that get the leave message directly
_STARTUP_S = 5.0  # after the first contact; a newer record of our name is then a previous run, later a rival
_REMOVE_EVERY_S = 30.0
PARTITIONED_KEEP_S = 86_400.0  # for members on the other side of a partition, which can last hours
_EXTRA_PING_S = 0.25  # wait for the answer to one more ping before a suspect is declared unreachable
_DEFER_S = 0.25  # until the next check, while the partition detector defers a verdict


class Membership:
    """Applies all changes of the member table, broadcasts them and reports them as events."""

    def __init__(
        self, core: Core, partitions: PartitionDetector, names: NameGuard, me: Member, now: float
    ) -> None:
        self._core = core
        self._partitions = partitions
        self._disputes = NameDisputes(
            core, names, self._on_other_run, self._on_first_answers, self.raise_generation
        )
        self._first_contact: float | None = None  # when the first record arrived from a peer
        self._suspicions: dict[str, Suspicion] = {}
        self.leaving = False
        self.conflict = ""  # why this process must stop, because another one uses its name
        core.members.merge(me, now)
        core.timers.at(now + _REMOVE_EVERY_S, self._remove_gone)

    def merge_record(self, message: Announce, now: float, source: Address | None = None) -> None:
        """Merge a member record from `source`."""
        member = message.member
        away_s = message.away_s
        if self._first_contact is None and source is not None:
            self._first_contact = now
        if member.name == self._core.name:
            self._on_own_record(message, now, source)
            return
        if self._too_many_names_at(member):
            return
        encoded = encode_record(member, away_s)
        if len(encoded) > MESSAGE_MAX_BYTES:
            self._core.counters.oversize += 1
        elif away_s > self._core.config.keep_s and self._core.members.get(member.name) is None:
            return  # already removed here, and soon at the sender
        elif not self._core.signatures.accepts_record(member, source, now):
            return
        elif change := self._core.members.merge(member, now - away_s):
            self._on_change(change, "", encoded, now, source)

    def merge_claim(self, claim: Claim, now: float, source: Address | None = None) -> None:
        """Merge a claim about a member's status, from `source` or from this node itself."""
        signatures = self._core.signatures
        if claim.name == self._core.name:
            if not self._would_evict_self(claim, now) and signatures.accepts_claim(claim, source, now):
                self._on_own_status(claim.incarnation, claim.status, now, source)
            return
        peer = self._core.members.get(claim.name)
        if peer is None or generation_of(peer.member.incarnation) != generation_of(claim.incarnation):
            return  # about another process of that name, whose record anti-entropy will bring
        if claim.status in (Status.ALIVE, Status.LEFT) and claim.accuser != claim.name:
            return  # only the member itself may claim this
        rank = (claim.incarnation, claim.status)
        if rank == peer.member.rank:
            self._confirm_suspicion(claim, now)
        elif rank > peer.member.rank and (member := signatures.apply_claim(peer.member, claim, source, now)):
            change = self._core.members.merge(member, now)
            assert change
            self._on_change(change, claim.accuser, encode(claim), now, source)

    def suspect(self, name: str, now: float) -> None:
        """Suspect a member, or confirm its suspicion, because this node's probe failed."""
        peer = self._core.members.get(name)
        if peer is None or peer.member.status not in PRESENT:
            return
        self.merge_claim(Claim(name, peer.member.incarnation, Status.SUSPECT, self._core.name), now)

    def can_suspect(self, name: str) -> bool:
        """Whether a failed probe of this member would start or confirm a suspicion."""
        peer = self._core.members.get(name)
        if peer is None or peer.member.status is not Status.SUSPECT:
            return peer is not None and peer.member.status is Status.ALIVE
        suspicion = self._suspicions.get(name)
        return suspicion is not None and suspicion.accepts(self._core.name)

    def extend_suspicions(self, paused_s: float) -> None:
        """Give all suspects the time for which this process was paused and did not read their refutations."""
        for name, suspicion in self._suspicions.items():
            suspicion.started += paused_s
            self._schedule_timeout(name, suspicion)

    def encode_suspicion(self, member: Member) -> bytes:
        """Return the claim about a suspected or unreachable member, which it needs to refute it."""
        return encode(Claim(member.name, member.incarnation, member.status, self._core.name))

    def ping_with_suspicion(self, member: Member) -> None:
        """Ping a missing member and send the claim about it, if any. No probe waits for an ack."""
        ping = encode(Ping(0, self._core.name, member.name))
        claim = [] if member.status is Status.ALIVE else [self.encode_suspicion(member)]
        self._core.outbox.send(member.address, ping, *claim)

    def raise_generation(self, generation: int, now: float) -> None:
        """Start a new incarnation above one that peers know from a previous run, when the clock was ahead."""
        self._core.signatures.accepted = False
        self._update_me(incarnation_of(min(generation, GENERATION_MAX)), self._core.me.status, now)
        self._broadcast_me(now)

    def leave(self, now: float) -> None:
        """Announce that this node leaves: directly to some members, which forward it."""
        if self.leaving:
            return
        self.leaving = True
        me = self._core.me
        encoded = self._update_me(me.incarnation, Status.LEFT, now)
        self._core.broadcasts.urgent.put(me.name, encoded, self._core.retransmit_limit())
        for member in self._core.sample(_LEAVE_FANOUT, *PRESENT):
            self._core.outbox.send(member.address, encoded)

    def _on_own_status(self, incarnation: int, status: Status, now: float, source: Address | None) -> None:
        """React to a status of this node as another one knows it."""
        me = self._core.me
        if generation_of(incarnation) > generation_of(me.incarnation):
            if not self._is_started(now):
                self.raise_generation(generation_of(incarnation) + 1, now)
            elif not self.conflict:
                self.conflict = f"another process gossips as {me.name}; every node needs a name of its own"
                self._core.emit("conflict", me.name, self.conflict, now)
        elif incarnation < me.incarnation:
            restarted = generation_of(incarnation) < generation_of(me.incarnation)
            # The sender has missed our start or our refutation.
            if source is not None and (restarted or status is not Status.ALIVE):
                self._core.outbox.send(source, encode_record(me))
        elif (incarnation, status) > me.rank:
            self._refute(incarnation, status, now)

    def _update_me(self, incarnation: int, status: Status, now: float) -> bytes:
        """Change this node's own record. Return the claim that tells others."""
        core = self._core
        me = core.signatures.sign(structs.replace(core.me, incarnation=incarnation, status=status))
        core.members.merge(me, now)
        return encode(Claim(me.name, incarnation, status, me.name, me.proof[KEY_BYTES:]))

    def _on_own_record(self, message: Announce, now: float, source: Address | None) -> None:
        """React to a record with this node's name."""
        member = message.member
        if not self._core.signatures.accepts_own_record(message, source, now):
            return
        # Any member could create an unsigned record, and answer pings at its address.
        is_credible = bool(member.proof) or not self._core.signatures.enabled
        started = self._is_started(now)
        if is_credible and not self.conflict and self._disputes.handles(member, source, now, started=started):
            return
        if _is_forged(member, self._core.me):
            self._override_forged(member, now)
        elif member.proof or not self._would_evict_self(member, now):
            self._on_other_run(member, source, now)

    def _on_other_run(self, member: Member, source: Address | None, now: float) -> None:
        self._on_own_status(member.incarnation, member.status, now, source)

    def _on_first_answers(self, first: Member, now: float) -> None:
        """This process must end, because an earlier one with its name still runs."""
        self.conflict = f"the process at {first.address} gossips as {first.name} already"
        self._core.emit("conflict", first.name, self.conflict, now)

    def _would_evict_self(self, message: Member | Claim, now: float) -> bool:
        """Whether an unsigned message claims that a newer process uses our name, though nodes sign their records."""
        newer = generation_of(message.incarnation) > generation_of(self._core.me.incarnation)
        return newer and self._core.signatures.enabled and self._is_started(now)

    def _is_started(self, now: float) -> bool:
        """Whether this node has been in contact long enough to know what peers remember of its previous run."""
        return self._first_contact is not None and now - self._first_contact >= _STARTUP_S

    def _refute(self, incarnation: int, status: Status, now: float) -> None:
        core = self._core
        me = core.me
        # A claim is smaller than the record, which matters when a partition heals and all members refute at once.
        core.broadcast_urgent(me.name, self._update_me(incarnation + 1, me.status, now), None, now)
        if not self.leaving:
            core.counters.refutations += 1
            core.awareness.add(1)
            text = f"another node reported {me.name} as {status.name.lower()}; {me.name} refuted it"
            core.emit("refuted", me.name, text, now)

    def _override_forged(self, forged: Member, now: float) -> None:
        """Replace a forged record of this node, for example with another address, by a newer true one."""
        core = self._core
        core.counters.disowned += 1
        self._update_me(forged.incarnation + 1, core.me.status, now)
        self._broadcast_me(now)
        core.emit("forged", core.name, f"a forged record of {core.name} was received and disowned", now)

    def _too_many_names_at(self, member: Member) -> bool:
        """Whether a record would add one more name to an address that has too many."""
        core = self._core
        if core.members.get(member.name) is not None or core.members.by_address(member.address) is None:
            return False
        names = sum(other.address == member.address for other in core.others(*PRESENT))
        if names < NAMES_PER_ADDRESS_MAX:
            return False
        core.counters.names_refused += 1
        return True

    def _broadcast_me(self, now: float) -> None:
        me = self._core.me
        self._core.broadcast_urgent(me.name, encode_record(me), None, now)

    def announce_later(self, now: float) -> None:
        """Try again to join under this node's name, which a node with another key has."""
        self._core.timers.at(now + RETRY_S, self._announce_again)

    def _announce_again(self, now: float) -> None:
        if not self._core.signatures.accepted:
            self._broadcast_me(now)

    def _confirm_suspicion(self, claim: Claim, now: float) -> None:
        """Count another accuser of a suspect, which shortens the timeout."""
        suspicion = self._suspicions.get(claim.name)
        if suspicion is None or not suspicion.confirm(claim.accuser):
            return
        self._core.broadcast_urgent(f"{claim.name} {claim.accuser}", encode(claim), None, now)
        self._schedule_timeout(claim.name, suspicion)

    def _on_change(
        self, change: Change, accuser: str, encoded: bytes, now: float, source: Address | None
    ) -> None:
        """Broadcast a change of another member, and update all state that depends on it."""
        core = self._core
        member = change.after
        for reports in (core.loads, core.popularity, core.qualities):  # those of its previous process
            reports.forget(member.name, before=first_version(member.incarnation))
        if change.before and generation_of(change.before.incarnation) != generation_of(member.incarnation):
            core.keys.forget(member.name)
            self._return_reports(member)
        if member.status is Status.ALIVE and (change.before is None or change.before.status not in PRESENT):
            core.peer_selector.add(member)
        suspicion = self._suspicions.pop(member.name, None)
        if suspicion:
            suspicion.set_timers()
            for confirmed_by in suspicion.accusers:
                core.broadcasts.urgent.remove(f"{member.name} {confirmed_by}")
        core.broadcast_urgent(member.name, encoded, source, now)
        core.emit(*_describe(change, suspicion, accuser, now), now)
        self._partitions.on_change(change, now)
        if member.status is Status.SUSPECT:
            self._suspicions[member.name] = suspicion = self._new_suspicion(member, now)
            suspicion.confirm(accuser)
            if accuser == core.name:
                # Lifeguard's buddy system: tell the suspect first, so that it can refute.
                core.outbox.send(member.address, encoded)
            self._schedule_timeout(member.name, suspicion)

    def _return_reports(self, member: Member) -> None:
        """Send a restarted node the reports of its previous run that look newer, because its clock was set back.

        The node then continues its versions above them.
        """
        core = self._core
        if load := core.loads.get(member.name):
            ids = core.keys.ids_for_row(member.name)
            row = LoadRow(member.name, load.version, load.value, load.applied, ids, load.purges)
            core.outbox.send(member.address, encode(Loads([row])))
        if top := core.popularity.get(member.name):
            core.outbox.send(
                member.address, encode(Tops([TopRow(member.name, top.version, top.value, top.demand)]))
            )

    def _new_suspicion(self, member: Member, now: float) -> Suspicion:
        config = self._core.config
        alive = self._core.members.count_others(self._core.name, Status.ALIVE)
        timeout_s = min_timeout_s(config.suspicion_mult, alive + 1, config.probe_period_s)
        min_s = max(config.suspicion_min_s, timeout_s)
        expected = min(config.suspicion_confirmations, alive)
        return Suspicion(member.incarnation, now, min_s, config.suspicion_max_factor * min_s, expected)

    def _schedule_timeout(self, name: str, suspicion: Suspicion) -> None:
        """Declare a suspect unreachable at the deadline. Each confirmation moves it, and calls this again."""
        timers = self._core.timers

        def expire(now: float) -> None:
            if self._partitions.defers_unreachable(name, now):
                suspicion.set_timers(timers.at(now + _DEFER_S, expire))
            elif self._sends_extra_ping(name, suspicion, now):
                suspicion.set_timers(timers.at(now + _EXTRA_PING_S, expire))
            else:
                claim = Claim(name, suspicion.incarnation, Status.UNREACHABLE, self._core.name)
                self.merge_claim(claim, now)

        def ping_again(_now: float) -> None:
            peer = self._core.members.get(name)
            if peer and self._core.name in suspicion.accusers:
                self.ping_with_suspicion(peer.member)

        pings = [timers.at(suspicion.deadline - before_s, ping_again) for before_s in _LAST_PINGS_S]
        suspicion.set_timers(*pings, timers.at(suspicion.deadline, expire))

    def _sends_extra_ping(self, name: str, suspicion: Suspicion, now: float) -> bool:
        """Ping a suspect once more if this node's own link is so poor that it may have missed the refutations."""
        peer = self._core.members.get(name)
        if peer is None or suspicion.extra_pings_sent >= extra_pings(self._core.probe_success.worst(now)):
            return False
        suspicion.extra_pings_sent += 1
        self.ping_with_suspicion(peer.member)
        return True

    def _remove_gone(self, now: float) -> None:
        """Remove members that have been gone for `keep_s`, and reports of nodes that are no members."""
        core = self._core
        for peer in core.members.all_peers():
            keep_s = core.config.keep_s
            if peer.partitioned:  # it must be pinged until the partition is over
                keep_s = max(keep_s, PARTITIONED_KEEP_S)
            expired = peer.member.status in GONE and now - peer.status_since > keep_s
            if expired and peer.member.name != core.name:
                core.members.remove(peer.member.name)
                core.keys.forget(peer.member.name)
        for reports in (core.loads, core.popularity, core.qualities):
            for name in reports.nodes():
                if core.members.get(name) is None:
                    reports.forget(name)
        core.timers.at(now + _REMOVE_EVERY_S, self._remove_gone)


def _is_forged(member: Member, me: Member) -> bool:
    """Whether a record names this very process, but has contents that this process never sent."""
    is_own = generation_of(member.incarnation) == generation_of(me.incarnation)
    same = structs.replace(member, incarnation=me.incarnation, status=me.status, proof=me.proof) == me
    return is_own and member.incarnation >= me.incarnation and not same


def _describe(change: Change, suspicion: Suspicion | None, accuser: str, now: float) -> tuple[str, str, str]:
    """Return kind, node and text of the event about a change."""
    name = change.after.name
    status = change.after.status
    if status is Status.ALIVE:
        return ("alive" if change.before else "joined", name, change.describe_alive())
    if status is Status.SUSPECT:
        return ("suspect", name, f"{name} is suspect: it did not answer {accuser or 'another node'}")
    if status is Status.LEFT:
        return ("left", name, f"{name} left")
    if suspicion is None:
        return ("unreachable", name, f"{name} is unreachable, as reported by {accuser or 'another node'}")
    waited_s = now - suspicion.started
    nodes = len(suspicion.accusers)
    text = f"{name} is unreachable: no answer for {waited_s:.1f} s, confirmed by {nodes} node{'s' * (nodes != 1)}"
    return ("unreachable", name, text)
