"""Rotates the gossip keys of a running node, in an order that makes no datagram undecryptable.

Every node publishes the ids of its keys, the primary one first: those it started with in its member record, and in its
load rows the present ones if they differ. From this alone each node decides:

- A new key is used for decryption immediately.
- A new primary key encrypts as soon as every live member has it. Until then the old primary key does.
- Datagrams for a member that lacks the primary key are encrypted with the first key that it has. So a node that returns
  with old keys can still talk to the others, as long as they keep these keys.
- An old key is removed once every member encrypts with another key that remains here. This includes unreachable
  members that are not yet forgotten (`keep_s`). Datagrams on their way get a grace period.

A member whose keys are not known yet blocks the change.
"""

from collections.abc import Sequence

from msgspec.structs import replace

from edge.gossip.event_queue import Emit
from edge.gossip.identity import Identity
from edge.gossip.members import MemberTable
from edge.gossip.timers import Timer, Timers
from edge.model import PRESENT, Address, Member, Status, first_version, shorten_names
from edge.state.bounded import BoundedDict
from edge.wire.compress import default_compressor
from edge.wire.errors import Drop
from edge.wire.frame import HEADER, Decryptor, Encryptor, Recipient
from edge.wire.keys import KeyRing, key_id

GRACE_S = 2.0  # for datagrams on their way, before an unneeded key is removed
_CHECK_EVERY_S = 0.25
_UNKNOWN_KEY_EVERY_S = 60.0  # at most one event about unknown keys in this time
_BLOCKED_AFTER_S = 5.0  # after which an event tells what blocks a change
_ADDRESSES_MAX = 256


class Keys:
    """The key ring of one node, and the key ids of the other members."""

    def __init__(self, identity: Identity, members: MemberTable, timers: Timers, emit: Emit) -> None:
        compressor = default_compressor()
        self.ring = self.target = identity.ring
        self.decryptor = Decryptor(self.ring, identity.cluster, compressor)
        self.encryptor = Encryptor(self.ring, identity.cluster, identity.session, compressor, self._key_for)
        self._name = identity.member.name
        self._members = members
        self._timers = timers
        self._emit = emit
        self._ids = self.ring.ids
        # Ids for which unreachable members, or missing keys, do not block a change.
        self._forced: Sequence[int] = ()
        self._reported: dict[str, bytes] = {}  # ids in the latest load row, by member
        self._backup_names = BoundedDict[Address, str](_ADDRESSES_MAX)  # members by their backup address
        self._joining = BoundedDict[Address, bytes](_ADDRESSES_MAX)  # ids of nodes that are joining
        self._failed_joins = 0  # in a row; selects the key for nodes whose keys are unknown
        self._timer: Timer | None = None
        self._target_since = 0.0
        self._unneeded_since: dict[int, float] = {}  # ids of keys that no member needs
        self._blocked_reported = True
        self._unknown_key_at = float("-inf")
        self._has_changed = False  # whether the ring differs from that in this node's record

    @property
    def own_ids(self) -> bytes:
        """The ids that this node publishes. Empty if its only key is the public default."""
        return self._ids if self.ring.secret else b""

    def add_ids(self, member: Member) -> Member:
        """Return this node's record with the ids of its keys."""
        ids = self.own_ids
        return replace(member, keys=ids[0] if len(ids) == 1 else ids)

    def ids_of(self, name: str) -> bytes:
        """Return the key ids of a member, its primary key first. Empty if unknown."""
        if name == self._name:
            return self.own_ids
        if (ids := self._reported.get(name)) is not None:
            return ids
        peer = self._members.get(name)
        return peer.member.key_ids if peer else b""

    def ids_for_row(self, name: str) -> bytes:
        """Return the key ids for a member's load row. Empty if they are those in its record."""
        if name == self._name:
            return self.own_ids if self._has_changed else b""
        return self._reported.get(name, b"")

    def on_load_row(self, name: str, ids: bytes, version: int) -> None:
        """Store the key ids of a load row. The caller ignores empty ones, which stand for those of the record."""
        peer = self._members.get(name)
        if peer and version >= first_version(peer.member.incarnation):
            self._reported[name] = ids
            self._joining.pop(peer.member.address, None)

    def forget(self, name: str) -> None:
        """Forget the reported keys of a member that is gone or was restarted."""
        self._reported.pop(name, None)
        if peer := self._members.get(name):
            self._joining.pop(peer.member.address, None)

    def learn_address(self, name: str, address: Address) -> None:
        """Store the backup address of a member, so that datagrams to it use a key that it has."""
        self._backup_names.put(address, name)

    def learn_joiner(self, address: Address, ids: bytes) -> None:
        """Store the key ids of a joining node until it reports them as a member."""
        self._joining.put(address, ids)

    def on_seed_result(self, *, answered: bool) -> None:
        """Note whether a seed answered. If none did, the next attempt uses another key."""
        self._failed_joins = 0 if answered else self._failed_joins + 1

    def rotate_to(self, ring: KeyRing, now: float, forced: Sequence[int] = ()) -> None:
        """Change to the keys of `ring` as soon as that is safe. Its first key becomes the primary one.

        Keys whose ids are in `forced` become primary even if members lack them, or are removed even if an unreachable
        member needs them.

        Raises:
            ConfigError: together with the old keys there are too many, or two keys have the same id.
        """
        old = [key for key in self.ring.keys if key not in ring.keys]
        KeyRing.of([*ring.keys, *old], "keys")
        if (ring, tuple(forced)) == (self.target, tuple(self._forced)):
            return
        self.target = ring
        self._forced = tuple(forced)
        self._target_since = now
        self._blocked_reported = False
        self._unneeded_since = {}
        if self._timer:
            self._timer.cancel()
        self._advance(now)

    def ring_for(self, name: str) -> KeyRing:
        """Return the ring with the key first that encrypts for this member."""
        return self.ring.led_by(self._key_for(name))

    def members_without(self, key: int) -> list[str]:
        """Return the live members that have not reported this key id."""
        others = self._members.select(PRESENT, exclude=self._name)
        return [member.name for member in others if key not in self.ids_of(member.name)]

    def members_needing(self, key: int) -> list[str]:
        """Return the members that would send undecryptable datagrams if this node removed the key."""
        statuses = PRESENT if key in self._forced else (*PRESENT, Status.UNREACHABLE)
        remaining = self._ids.replace(bytes((key,)), b"")
        others = self._members.select(statuses, exclude=self._name)
        return [member.name for member in others if not _has_primary_in(self.ids_of(member.name), remaining)]

    @property
    def is_rotated(self) -> bool:
        """Whether the latest `rotate_to` is complete."""
        return self.ring == self.target

    def blocked_by(self) -> str:
        """Describe what the change of keys waits for. Empty if it waits for nothing."""
        primary = key_id(self.target.keys[0])
        reasons = []
        if primary != self._ids[0] and (names := self.members_without(primary)):
            reasons.append(f"to encrypt with key {primary:02x}: {shorten_names(names)} must have it first")
        for key in self._removable():
            if key == self._ids[0]:
                reasons.append(f"to remove key {key:02x}: this node still encrypts with it")
            elif names := self.members_needing(key):
                reasons.append(
                    f"to remove key {key:02x}: {shorten_names(names)} must encrypt with another key first"
                )
        return "; ".join(reasons)

    def on_rejected(self, datagram: bytes, address: Address, reason: Drop, now: float) -> None:
        """Report a datagram of another cluster, or with a key that this node does not have, at most once a minute."""
        if now - self._unknown_key_at < _UNKNOWN_KEY_EVERY_S:
            return
        self._unknown_key_at = now
        if reason is Drop.UNKNOWN_KEY:
            key = HEADER.unpack(datagram[: HEADER.size])[2]
            text = f"{address} encrypts with key {key:02x}, which this node does not have"
            hint = "compare gossip.keys_file and node.cluster of both nodes, and see `edge keys list`"
        else:
            text = f"{address} belongs to another cluster, or has another key"
            hint = "compare node.cluster and gossip.keys_file of both nodes"
        self._emit("unknown-key", self._name, f"{text}; {hint}", now)

    def _key_for(self, recipient: Recipient) -> int:
        """Return the id of the first key that the recipient has, too."""
        if len(self._ids) == 1:
            return self._ids[0]
        ids = b"" if isinstance(recipient, str) else self._joining.get(recipient, b"")
        if not ids:
            name = recipient if isinstance(recipient, str) else self._name_at(recipient)
            if not name:
                return self._key_for_unknown()
            ids = self.ids_of(name)
        return next((key for key in self._ids if key in ids), self._ids[0])

    def _key_for_unknown(self) -> int:
        """Return the oldest key, which all members have until it is removed; after failed joins another one."""
        target = self.target.ids
        oldest = target[-1] if len(target) > 1 else self._ids[0]
        candidates = [oldest, *(key for key in self._ids if key != oldest)]
        return candidates[self._failed_joins % len(candidates)]

    def _name_at(self, address: Address) -> str:
        peer = self._members.by_address(address)
        return peer.member.name if peer else self._backup_names.get(address, "")

    def _removable(self) -> list[int]:
        return [key for key in self._ids if key not in self.target.ids]

    def _advance(self, now: float) -> None:
        """Do those steps of the change that are safe now. Check again soon if some remain."""
        self._timer = None
        primary = key_id(self.target.keys[0])
        if primary not in self._forced and self.members_without(primary):
            primary = self._ids[0]
        removed = [key for key in self._removable() if key != primary and self._is_unneeded(key, now)]
        keys = {
            key_id(key): key for key in (*self.target.keys, *self.ring.keys) if key_id(key) not in removed
        }
        self._set_ring(KeyRing(tuple(keys.values())).led_by(primary), now)
        if self.is_rotated:
            return
        overdue = not self._blocked_reported and now - self._target_since > _BLOCKED_AFTER_S
        if overdue and (reason := self.blocked_by()):
            self._blocked_reported = True
            self._emit("keys", self._name, f"{self._name} waits {reason}", now)
        self._timer = self._timers.at(now + _CHECK_EVERY_S, self._advance)

    def _is_unneeded(self, key: int, now: float) -> bool:
        """Whether no member has needed a key for the grace period."""
        if self.members_needing(key):
            self._unneeded_since.pop(key, None)
            return False
        return now - self._unneeded_since.setdefault(key, now) >= GRACE_S

    def _set_ring(self, ring: KeyRing, now: float) -> None:
        if ring == self.ring:
            return
        before, self._ids = self._ids, ring.ids
        self.ring = ring
        self._has_changed = True
        self.decryptor.set_ring(ring)
        self.encryptor.set_ring(ring)
        changes = [f"added key {key:02x}" for key in self._ids if key not in before]
        changes += [f"removed key {key:02x}" for key in before if key not in self._ids]
        if self._ids[0] != before[0]:
            changes.append(f"encrypts with key {self._ids[0]:02x}")
        for change in changes:
            self._emit("keys", self._name, f"{self._name} {change}", now)


def _has_primary_in(ids: bytes, remaining: bytes) -> bool:
    return bool(ids) and ids[0] in remaining
