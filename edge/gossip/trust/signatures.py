"""Signs this node's own member record, and refuses records that their owner did not sign.

The first key seen with a name is pinned to it. The pins are part of the member table: they have the same bound, and a
name that is forgotten there is free again. A pin also ends when its owner leaves, which is a signed message, or after
it was unreachable for `pin_s`. Records that are no newer than the known one are not verified, and no signature is
verified twice.

Nodes do not forward what they refuse. So a signing peer that forwards a forged record either created it or has no
pinned key for that name yet. Only a record whose signature does not match the key inside it is proof.
"""

from collections.abc import Callable
from dataclasses import dataclass
from enum import StrEnum
from typing import Literal, NamedTuple

from msgspec.structs import replace

from edge.gossip.event_queue import Emit
from edge.gossip.members import GONE, MemberTable, Peer, adds_signature
from edge.gossip.outbox import Outbox
from edge.gossip.trust.reputation import Fault, Reputation
from edge.model import Address, Member, Status
from edge.wire.messages import Announce, Claim, RecordRequest, encode, encode_record
from edge.wire.signatures import Signer, has_valid_signature

PIN_S = 60.0
# Invalid signatures of one sender within a second, after which its records are refused unchecked.
FAILURES_MAX = 8
_SENDERS_MAX = 1024  # counted within a second
_PROVEN = 1.0  # probability that the sender forged the record itself
_LIKELY = 0.3
_MISTAKES_MAX = 3  # seconds with faults of one sender, after which further ones are proof of forgery
_EVENT_EVERY_S = 10.0
_SHARED_NAME_EVERY_S = 60.0
RETRY_S = 5.0  # between two attempts to get this node's name back

Mode = Literal["off", "verify", "require"]


class RecordRefusal(StrEnum):
    """Why a record was refused. Each value is a label value of `edge_signatures_refused_total`."""

    INVALID = "wrong"
    OTHER_KEY = "other_key"  # a valid signature, but not with the key pinned to the name
    MISSING = "missing"  # unsigned, though a key is pinned to the name
    UNSIGNED = "unsigned"  # unsigned, though every node must sign
    NOT_CHECKED = "unread"  # after too many invalid signatures of the same sender


_REASONS = {
    RecordRefusal.INVALID: "its signature is invalid",
    RecordRefusal.OTHER_KEY: "it is signed with another key than before",
    RecordRefusal.MISSING: "it is not signed, but earlier records were",
    RecordRefusal.UNSIGNED: "it is not signed",
    RecordRefusal.NOT_CHECKED: "too many invalid signatures came before it",
}


@dataclass(frozen=True, slots=True)
class Signing:
    """How one process signs its record and which records it accepts."""

    signer: Signer | None = None
    mode: Mode = "off"
    pin_s: float = PIN_S


UNSIGNED = Signing()


class Blame(NamedTuple):
    """Forgeries held against one sender."""

    second: int  # of the latest one
    seconds: int  # number of seconds with any
    weight: float  # in the latest second


@dataclass(eq=False, repr=False)
class Signatures:
    """Signs and verifies member records for one node."""

    name: str  # of this node
    cluster: str  # its id is part of what is signed
    signing: Signing
    members: MemberTable
    outbox: Outbox
    reputation: Reputation
    emit: Emit
    announce_later: Callable[[float], None]  # called when a node with another key has this node's name

    def __post_init__(self) -> None:
        self.mode = self.signing.mode
        self.signed = 0
        self.verified = 0
        self.claims_ahead = 0  # suspicions of a newer record than the signed one known here
        self.refused = dict.fromkeys(RecordRefusal, 0)
        self.accepted = False  # whether a peer has the record of this very process
        self._second = 0
        self._failures: dict[Address | None, int] = {}  # invalid signatures in the current second, by sender
        self._blamed: dict[str, Blame] = {}
        self._event_at = float("-inf")
        self._name_taken_at = float("-inf")
        self._shared_name_at = float("-inf")
        self._address_taken = False  # whether the process that owns this node's name also had its address

    @property
    def enabled(self) -> bool:
        """Whether signatures are verified."""
        return self.mode != "off"

    def sign(self, member: Member) -> Member:
        """Return this node's own record with its signature, if the node has a key."""
        if self.signing.signer is None:
            return member
        self.signed += 1
        return self.signing.signer.sign(member)

    def accepts_record(self, member: Member, source: Address | None, now: float) -> bool:
        """Whether the record of another node may be merged. Old records are accepted, because merging ignores them."""
        peer = self.members.get(member.name)
        if not self.enabled or (
            peer and member.rank <= peer.member.rank and not adds_signature(member, peer.member)
        ):
            return True
        reason = self._check_record(member, peer, source, now)
        if reason is None:
            return True
        if peer and reason is RecordRefusal.OTHER_KEY and source == member.address:
            # The sender may be the owner with a new key. The known record tells it why it is refused.
            away_s = max(0, int(now - peer.status_since)) if peer.member.status in GONE else 0
            self.outbox.send(source, encode_record(peer.member, away_s))
        if peer and reason is RecordRefusal.OTHER_KEY:
            self._report_shared_name(member, peer.member, now)
        sender = self.members.by_address(source) if source else None
        proven = reason is RecordRefusal.INVALID or (sender is not None and sender.member.key == member.key)
        self._refuse(reason, member.name, source, now, _PROVEN if proven else _LIKELY)
        return False

    def apply_claim(self, member: Member, claim: Claim, source: Address | None, now: float) -> Member | None:
        """Return the record with the status of a claim, or None if the claim is refused.

        Any peer may say that a member is suspect or unreachable. Only the member may say that it is alive or leaves.
        """
        changed = replace(member, incarnation=claim.incarnation, status=claim.status)
        if claim.status in (Status.SUSPECT, Status.UNREACHABLE):
            # Only the owner can raise the incarnation of a signed record, so a newer record must exist.
            if claim.incarnation > member.incarnation and member.proof:
                self.claims_ahead += 1
                self._request_record(member.name, source)
                return None
            return changed
        if not (member.proof and claim.signature):
            if member.proof and self.enabled:
                self._refuse(RecordRefusal.MISSING, member.name, source, now)
                return None
            if claim.signature:
                self._request_record(member.name, source)
            return replace(changed, proof=b"")
        changed = replace(changed, proof=member.key + claim.signature)
        if self.enabled and (reason := self._check_signature(changed, source, now)):
            self._refuse(reason, member.name, source, now)
            return None
        return changed

    def accepts_own_record(self, message: Announce, source: Address | None, now: float) -> bool:
        """Whether a record of this node's name may come from this node: it has its key, or none because it is older.

        A record with a valid signature of another key tells a new process that its name is taken.
        """
        member = message.member
        me = self._me
        earlier = member.key == me.key and member.incarnation < me.incarnation
        if not self.enabled or earlier or _is_same_record(member, me):
            return True
        reason = RecordRefusal.MISSING if self.mode == "require" else None
        if member.proof:
            reason = self._check_signature(member, source, now)
            if reason is None and member.key != me.key:
                if not self.accepted:
                    free = member.status is Status.LEFT or message.away_s > self.signing.pin_s
                    if not free:
                        self._on_name_taken(member, now)
                    return free
                reason = RecordRefusal.OTHER_KEY
        if reason:
            self._refuse(reason, member.name, source, now)
        return reason is None

    def accepts_claim(self, claim: Claim, source: Address | None, now: float) -> bool:
        """Whether this node must answer a claim about itself.

        If every node signs, no honest one can believe that this node has left, or know a newer incarnation of it.
        """
        ahead = claim.incarnation > self._me.incarnation or claim.status is Status.LEFT
        if self.mode == "require" and ahead:
            self._refuse(RecordRefusal.MISSING, claim.name, source, now)
            return False
        return True

    def waits_for_name(self, now: float) -> bool:
        """Whether another key owns this node's name, so that others ignore this node."""
        return not self.accepted and now - self._name_taken_at <= 2 * RETRY_S

    def name_is_taken(self, now: float) -> bool:
        """Whether another key owns this node's name at this address, so that the node must not answer pings.

        Its acks would keep the previous owner alive for the others, and the name would never become free.
        """
        return self._address_taken and self.waits_for_name(now)

    def _on_name_taken(self, owner: Member, now: float) -> None:
        """Announce this node again later, since another key owns its name."""
        if now - self._name_taken_at < RETRY_S:
            return
        self._name_taken_at = now
        self._address_taken = owner.address == self._me.address
        self.announce_later(now)
        text = f"the name {self.name} belongs to a node with another key, at {owner.address}; this node can"
        text += f" join once that one has left or been unreachable for {self.signing.pin_s:g} s, or under another name"
        self.emit("refused", self.name, text, now)

    def _report_shared_name(self, member: Member, known: Member, now: float) -> None:
        """Warn if two nodes that run have one name, as the pods of two releases may. Each node sees one of them."""
        both_run = member.status is Status.ALIVE and known.status is Status.ALIVE
        if (
            both_run
            and member.address != known.address
            and now - self._shared_name_at >= _SHARED_NAME_EVERY_S
        ):
            self._shared_name_at = now
            text = f"two nodes are called {member.name}, at {known.address} and {member.address}; others see only one"
            hint = "if they belong to two releases or sites, give their nodes different names"
            self.emit("shared-name", member.name, f"{text}: {hint}", now)

    @property
    def _me(self) -> Member:
        peer = self.members.get(self.name)
        assert peer is not None
        return peer.member

    def _check_record(
        self, member: Member, peer: Peer | None, source: Address | None, now: float
    ) -> RecordRefusal | None:
        pinned = peer.member.key if peer and not self._is_free(peer, now) else b""
        if not member.proof:
            if pinned:
                return RecordRefusal.MISSING
            return RecordRefusal.UNSIGNED if self.mode == "require" else None
        if pinned and member.key != pinned:
            return RecordRefusal.OTHER_KEY
        if peer and member.status is not Status.LEFT and _is_same_record(member, peer.member):
            return None  # only the status is new, which others may change
        return self._check_signature(member, source, now)

    def _check_signature(self, member: Member, source: Address | None, now: float) -> RecordRefusal | None:
        if int(now) != self._second:
            self._second = int(now)
            self._failures.clear()
        failures = self._failures.get(source, 0 if len(self._failures) < _SENDERS_MAX else FAILURES_MAX)
        if failures >= FAILURES_MAX:
            return RecordRefusal.NOT_CHECKED
        if has_valid_signature(member, self.cluster):
            self.verified += 1
            return None
        self._failures[source] = failures + 1
        return RecordRefusal.INVALID

    def _is_free(self, peer: Peer, now: float) -> bool:
        """Whether a name may get another key."""
        status = peer.member.status
        return status is Status.LEFT or (
            status is Status.UNREACHABLE and now - peer.status_since > self.signing.pin_s
        )

    def _request_record(self, name: str, source: Address | None) -> None:
        """Ask the sender of a claim for the record that the claim is about."""
        if source is not None:
            self.outbox.send(source, encode(RecordRequest((name,))))

    def _refuse(
        self, reason: RecordRefusal, name: str, source: Address | None, now: float, weight: float = _LIKELY
    ) -> None:
        self.refused[reason] += 1
        peer = self.members.by_address(source) if source else None
        sender = peer.member.name if peer else str(source or self.name)
        if peer and self._is_to_blame(reason, name, peer.member):
            # So many failures are no mistake, unless there are too many senders to count.
            if reason is RecordRefusal.NOT_CHECKED:
                weight = _PROVEN if source in self._failures else 0.0
            self._blame(
                sender, weight, now, mistake=reason in (RecordRefusal.OTHER_KEY, RecordRefusal.NOT_CHECKED)
            )
        if now - self._event_at >= _EVENT_EVERY_S:
            self._event_at = now
            self.emit("forged", name, f"refused a record of {name} from {sender}: {_REASONS[reason]}", now)

    def _is_to_blame(self, reason: RecordRefusal, name: str, sender: Member) -> bool:
        """Whether an honest sender would have refused the record, too. Nodes that do not sign do not verify either."""
        if reason is RecordRefusal.UNSIGNED or not sender.proof or name in (sender.name, self.name):
            return False
        peer = self.members.get(name)
        if reason is RecordRefusal.OTHER_KEY and (peer is None or peer.member.status is not Status.ALIVE):
            return False  # the name may be changing its owner
        if len(self._blamed) >= _SENDERS_MAX:
            self._blamed.clear()
        return True

    def _blame(self, sender: str, weight: float, now: float, *, mistake: bool) -> None:
        """Lower the sender's reputation. Within one second only the largest weight counts.

        `weight` is the probability that it forged the record. It may be a `mistake` if an honest node can send such a
        record repeatedly, because it has pinned another key.
        """
        last = self._blamed.get(sender, Blame(-1, 0, 0.0))
        same_second = last.second == int(now)
        seconds = last.seconds + (not same_second)
        if seconds > _MISTAKES_MAX and not mistake:
            weight = _PROVEN
        counted = last.weight if same_second else 0.0
        if weight > counted:
            self._blamed[sender] = Blame(int(now), seconds, weight)
            self.reputation.add_fault(sender, Fault.FORGED, now, weight - counted)


def _is_same_record(member: Member, known: Member) -> bool:
    """Whether two signed records differ in status at most."""
    return bool(known.proof) and replace(member, status=known.status) == known
