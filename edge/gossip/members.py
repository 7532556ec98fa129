"""The member table: the newest record of each name, and digests of the whole table for anti-entropy."""

import functools
import hashlib
import random
from bisect import insort
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

import msgspec

from edge.gossip.detection.rtt import RttEstimator
from edge.gossip.member_counts import MemberCounts
from edge.gossip.outbox import MESSAGE_MAX_BYTES
from edge.model import (
    Address,
    ConfigError,
    Member,
    Status,
    first_version,
    generation_of,
    is_http_url,
    is_ip_address,
)
from edge.wire.messages import BUCKETS, ROOT_BYTES, encode_record

GONE = (Status.UNREACHABLE, Status.LEFT)


class Change(NamedTuple):
    """A record that was added to the table, and the one that it replaced, if any."""

    before: Member | None
    after: Member

    def describe_alive(self) -> str:
        """Return the text of the event about a member that is alive."""
        before, member = self
        name = member.name
        if before is None:
            return f"{name} joined"
        if before.status is not Status.ALIVE:
            return f"{name} is alive again"
        if member.address != before.address:
            reason = f"it was restarted, or two nodes are named {name}"
            return f"{name} changed its address from {before.address} to {member.address}: {reason}"
        if generation_of(member.incarnation) != generation_of(before.incarnation):
            return f"{name} was restarted"
        return f"{name} refuted a suspicion or changed its record, and announced itself anew"


@dataclass(slots=True, eq=False, repr=False)
class Peer:
    """A member, and what this node has measured about it."""

    member: Member
    status_since: float
    measured_rtt: RttEstimator | None = None  # created by the first probe
    clock_offset_s: float | None = None  # its wall clock minus ours, a moving mean
    port_closed: bool = False  # ICMP port unreachable, and no datagram since: the process has ended
    partitioned: bool = False  # lost in the current partition
    hidden: bool = False  # gone, and removed by an operator (`edge.gossip.forgotten`)
    status: Status = field(init=False)  # that of the record; but a partitioned member is not alive
    digest: int = field(init=False)

    def __post_init__(self) -> None:
        self.status = self.member.status
        self.digest = _digest(self.member)

    def update_status(self) -> None:
        """Set `status` after a change of `member` or `partitioned`."""
        alive = self.member.status is Status.ALIVE
        self.status = Status.SUSPECT if alive and self.partitioned else self.member.status

    @property
    def rtt(self) -> RttEstimator:
        """Round-trip time and loss of the link to this member."""
        if self.measured_rtt is None:
            self.measured_rtt = RttEstimator()
        return self.measured_rtt


class MemberTable:
    """Merges member records; the higher (incarnation, status) wins.

    Merging is commutative, associative and idempotent, so records may arrive in any order and repeatedly.

    Args:
        members_max: maximum number of members; records of further names are refused.
        is_forgotten: whether to hide a member that is gone.
    """

    def __init__(self, members_max: int, is_forgotten: Callable[[Member], bool] = lambda _: False) -> None:
        self._members_max = members_max
        self._is_forgotten = is_forgotten
        self._peers: dict[str, Peer] = {}
        self._names: dict[Address, str] = {}
        self._root = 0
        self._buckets = [0] * BUCKETS
        self._bucket_names: list[list[str]] = [[] for _ in range(BUCKETS)]  # sorted
        self._partitioned: list[str] = []
        self.counts = MemberCounts()  # without the hidden ones
        self.version = 0  # rises with every change
        self.removed = 0  # members
        self.refused = 0  # records that did not fit into the full table
        self.bad_addresses = 0  # records with an address that cannot be used

    def get(self, name: str) -> Peer | None:
        """Return the member with this name."""
        return self._peers.get(name)

    def lowest_report(self, name: str) -> int:
        """The lowest version of a report by the current process of a member; 0 if it is not known."""
        peer = self._peers.get(name)
        return first_version(peer.member.incarnation) if peer else 0

    def draw(self, rng: random.Random) -> Peer:
        """Return a random member, also a hidden one. The table must not be empty."""
        longest = max(map(len, self._bucket_names))
        while True:
            names = rng.choice(self._bucket_names)
            index = rng.randrange(longest)
            if index < len(names):  # otherwise members of short buckets would be drawn more often
                return self._peers[names[index]]

    def by_address(self, address: Address) -> Peer | None:
        """Return the member with this gossip address."""
        name = self._names.get(address)
        return self._peers.get(name) if name else None

    def peers(self) -> list[Peer]:
        """Return all members but the hidden ones, in the order in which they became known."""
        return [peer for peer in self._peers.values() if not peer.hidden]

    def all_peers(self) -> list[Peer]:
        """Return all members, also the hidden ones."""
        return list(self._peers.values())

    def select(self, statuses: Sequence[Status], exclude: str) -> list[Member]:
        """Return the members with one of these statuses, except the one named `exclude`."""
        return [
            peer.member
            for name, peer in self._peers.items()
            if peer.status in statuses and name != exclude and not peer.hidden
        ]

    def count(self, status: Status) -> int:
        """Return the number of members with this status."""
        return self.counts.by_status[status]

    def count_others(self, name: str, *statuses: Status) -> int:
        """Return the number of members with one of these statuses, except the one named `name`."""
        peer = self._peers.get(name)
        own = peer is not None and not peer.hidden and peer.status in statuses
        return sum([self.count(status) for status in statuses]) - own

    def is_alive(self, name: str) -> bool:
        """Whether a member is alive."""
        peer = self._peers.get(name)
        return peer is not None and peer.status is Status.ALIVE

    def is_partitioned(self, name: str) -> bool:
        """Whether a member is on the other side of a partition."""
        peer = self._peers.get(name)
        return peer is not None and peer.partitioned

    def set_partitioned(self, names: Sequence[str]) -> None:
        """Set which members are on the other side of a partition."""
        lost = dict.fromkeys(names)
        for name in [name for name in self._partitioned if name not in lost]:
            self._set_partitioned(name, partitioned=False)
        for name in names:
            self._set_partitioned(name, partitioned=True)
        self._partitioned = list(names)

    def _set_partitioned(self, name: str, *, partitioned: bool) -> None:
        peer = self._peers.get(name)
        if peer is None or peer.partitioned == partitioned:
            return
        before = peer.status
        peer.partitioned = partitioned
        peer.update_status()
        if peer.status is not before and not peer.hidden:
            self.counts.add(peer.member, before, -1)
            self.counts.add(peer.member, peer.status)
            self.version += 1

    def merge(self, member: Member, since: float) -> Change | None:
        """Add a record if it is newer than the known one. `since` is the time at which its status began."""
        peer = self._peers.get(member.name)
        if peer is None:
            if len(self._peers) >= self._members_max:
                self.refused += 1
                return None
            peer = self._peers[member.name] = Peer(member, since)
            insort(self._bucket_names[bucket_of(member.name)], member.name)
            before = None
        else:
            before = peer.member
            if member.rank <= before.rank:
                if adds_signature(member, before):
                    self._replace(peer, msgspec.structs.replace(member, status=before.status))
                return None
            self._toggle(member.name, peer.digest)
            if not peer.hidden:
                self.counts.add(before, peer.status, -1)
            if before.status is not member.status:
                peer.status_since = since
            self._replace(peer, member)
            peer.digest = _digest(member)
        if before is None or before.incarnation != member.incarnation:
            self.bad_addresses += not has_valid_addresses(member)
        self._toggle(member.name, peer.digest)
        peer.hidden = member.status in GONE and self._is_forgotten(member)
        if not peer.hidden:
            self.counts.add(member, peer.status)
        self._names[member.address] = member.name
        self.version += 1
        return Change(before, member)

    def hide_forgotten(self, name: str) -> bool:
        """Hide a member if it is gone and `is_forgotten`. Its record stays. Return whether this changed anything."""
        peer = self._peers.get(name)
        if (
            peer is None
            or peer.hidden
            or peer.member.status not in GONE
            or not self._is_forgotten(peer.member)
        ):
            return False
        peer.hidden = True
        peer.partitioned = False
        self.counts.add(peer.member, peer.status, -1)
        self.version += 1
        return True

    def remove(self, name: str) -> None:
        """Remove a record."""
        peer = self._peers.pop(name)
        self._bucket_names[bucket_of(name)].remove(name)
        self._toggle(name, peer.digest)
        if not peer.hidden:
            self.counts.add(peer.member, peer.status, -1)
        self._remove_address(peer.member)
        self.version += 1
        self.removed += 1

    @property
    def root(self) -> int:
        """Digest of all records; equal for equal tables."""
        return self._root

    @property
    def bucket_digests(self) -> list[int]:
        """Digest of each of the `BUCKETS` parts of the table."""
        return self._buckets

    def bucket(self, index: int) -> list[Member]:
        """Return the records of one bucket, ordered by name."""
        return [self._peers[name].member for name in self._bucket_names[index]]

    def __len__(self) -> int:
        return len(self._peers)

    def _toggle(self, name: str, digest: int) -> None:
        """Add a record to the digests, or remove it."""
        self._root ^= digest
        self._buckets[bucket_of(name)] ^= digest

    def _replace(self, peer: Peer, member: Member) -> None:
        if peer.member.address != member.address:
            peer.measured_rtt = None
        self._remove_address(peer.member)
        self._names[member.address] = member.name
        peer.member = member
        peer.update_status()
        self.version += 1

    def _remove_address(self, member: Member) -> None:
        if self._names.get(member.address) == member.name:
            del self._names[member.address]


def adds_signature(member: Member, known: Member) -> bool:
    """Whether `member` is the signed copy of the unsigned record `known`."""
    same = member.incarnation == known.incarnation and known.status is not Status.LEFT
    return same and bool(member.proof) and not known.proof


def has_valid_addresses(member: Member) -> bool:
    """Whether the hosts in a record are IP addresses, and its URLs are valid. A node without a typo ensures both."""
    hosts = (member.host, member.backup_host)
    urls = (member.public, member.admin)
    return all(is_ip_address(host) for host in hosts if host) and all(is_http_url(url) for url in urls if url)


def check_record_size(member: Member) -> None:
    """Check that this node's own record fits into a datagram.

    Raises:
        ConfigError: it does not.
    """
    size = len(encode_record(member))
    if size > MESSAGE_MAX_BYTES:
        problem = f"make a record of {size} bytes"
        raise ConfigError("node.tags", problem, f"at most {MESSAGE_MAX_BYTES} fit a datagram; use fewer tags")


@functools.lru_cache(maxsize=16_384)
def bucket_of(name: str) -> int:
    """Return the bucket of a member."""
    return hashlib.blake2b(name.encode(), digest_size=2).digest()[0] % BUCKETS


def _digest(member: Member) -> int:
    return _digest_of(member.name, member.incarnation, int(member.status))


@functools.lru_cache(maxsize=16_384)
def _digest_of(name: str, incarnation: int, status: int) -> int:
    text = f"{name}\0{incarnation}\0{status}"
    return int.from_bytes(hashlib.blake2b(text.encode(), digest_size=ROOT_BYTES).digest(), "big")
