"""Anti-entropy: two nodes compare digests, then buckets, then entries, and send only what the other one lacks."""

from edge.gossip.bulk import Bulk
from edge.gossip.core import Core
from edge.gossip.members import GONE, bucket_of
from edge.model import Address, Member, Status
from edge.state.orders.events import EventLog
from edge.wire.messages import (
    BUCKET_BYTES,
    BUCKETS,
    EVENT_BYTES,
    EVENTS_BYTES,
    ROOT_BYTES,
    BucketDigests,
    BucketEntries,
    EventMessage,
    LoadRow,
    Loads,
    QualityRow,
    RecordRequest,
    RootDigest,
    TopRow,
    Tops,
    encode,
    encode_record,
)

_MEMBERS_PER_MESSAGE = 7  # with names of 63 bytes and `_EVENTS_PER_MESSAGE` digests they fit a datagram
_EVENTS_PER_MESSAGE = EVENTS_BYTES // EVENT_BYTES
_NO_NAME = "~"  # `low` and `high` of a message that has only events
_ENTRIES_MAX = 128  # messages in one answer; later syncs compare the other buckets
_RECORDS_MAX = 256  # in one answer; a peer that lacks more asks again in the next sync
_PUSH_MAX = 16  # records of one bucket that are sent without a request
_BULK_SHARE = 8  # a bulk sync needs at least one missing record among this many compared ones
_BULK_MARGIN = 4  # one bucket may by chance lack this many times the average


class Sync:
    """Compares members and durable events with one peer at a time, at most every `sync_s`."""

    def __init__(self, core: Core, log: EventLog, bulk: Bulk, now: float) -> None:
        self._core = core
        self._log = log
        self._bulk = bulk
        self._not_before = now
        self._peer: Address | None = None  # of the latest sync that this node started
        self._compared = 0  # records in that sync
        self._missing = 0  # those of them that this node lacks
        self._reminded: tuple[Address | None, float] = (None, now)
        self.was_equal = False  # this node has had all members and events of a peer

    @property
    def digest(self) -> bytes:
        """Digest of all members and durable events; equal on nodes with equal data."""
        return (self._core.members.root ^ self._log.digest).to_bytes(ROOT_BYTES, "big")

    @property
    def record_count(self) -> int:
        """Number of members and durable events."""
        return len(self._core.members) + len(self._log)

    def root_message(self) -> bytes:
        """Return the digest as a message. It is part of every gossip datagram and probe."""
        return encode(RootDigest(self.digest))

    def on_root(self, message: RootDigest, source: Address, now: float) -> None:
        """Start a sync if a peer's digest differs."""
        if message.digest == self.digest:
            self._core.signatures.accepted = True  # equal digests mean that the peer has this node's record
            self.was_equal = True
        elif now >= self._not_before and not self._bulk.busy:
            self.start(source, now)

    def on_joined(self, peer: Address, records: int, now: float) -> None:
        """Fetch the records of the seed that answered: in bulk if it has many more than this node."""
        many = records - self.record_count >= self._core.config.bulk_from
        if not (many and self._bulk.takes(peer, now)) and now >= self._not_before:
            self.start(peer, now)

    def start(self, peer: Address, now: float) -> None:
        """Start a sync with `peer`."""
        self._not_before = now + self._core.jitter(self._core.config.sync_s)
        self._core.counters.syncs += 1
        self._peer = peer
        self._compared = 0
        self._missing = 0
        self._core.outbox.send(peer, encode(BucketDigests(self.bucket_digests)))

    def on_buckets(self, message: BucketDigests, source: Address) -> None:
        """Send the entries of the buckets that differ, unless a bulk sync is about to change them."""
        if self._bulk.busy:
            return
        differing = differing_buckets(self.bucket_digests, message.digests)
        if len(self._core.members) > _MEMBERS_PER_MESSAGE * (_ENTRIES_MAX - BUCKETS):
            self._core.rng.shuffle(differing)  # not all fit into one answer, so each one must get its turn
        sent = 0
        for index in differing:
            entries = self._encode_entries(index)
            self._core.outbox.send(source, *entries)
            sent += len(entries)
            if sent >= _ENTRIES_MAX:
                break

    def on_entries(self, message: BucketEntries, source: Address, now: float) -> None:
        """Request records that are newer at the peer, and send those that are newer here."""
        ours = {
            member.name: member
            for member in self._core.members.bucket(message.bucket)
            if message.low <= member.name and (not message.high or member.name < message.high)
        }
        theirs = {name: (incarnation, status) for name, incarnation, status in message.records}
        wanted = [
            name
            for name, rank in theirs.items()
            if bucket_of(name) == message.bucket and (name not in ours or rank > ours[name].rank)
        ]
        newer = [name for name, member in ours.items() if name not in theirs or member.rank > theirs[name]]
        new_events, unknown = self._compare_events(message)
        missing = len(wanted) + len(unknown) // EVENT_BYTES
        if missing and not self._fetches_in_bulk(message, missing, source, now):
            self._core.outbox.send(source, encode(RecordRequest(tuple(wanted), unknown)))
        if len(newer) + len(new_events) <= _PUSH_MAX:
            self._core.outbox.send(source, *self.encode_records(newer, now), *new_events)
        else:
            self._remind(source, now)

    def on_request(self, message: RecordRequest, source: Address, now: float) -> None:
        """Send the requested records and events."""
        events = [self._log.find(digest) for digest in _split(message.events)]
        encoded = [encode(EventMessage(event)) for event in events if event]
        self._core.outbox.send(source, *self.encode_records(list(message.names), now), *encoded)

    def encode_records(self, names: list[str], now: float) -> list[bytes]:
        """Return the records of these members and their latest reports as messages.

        The record of a member that is gone says for how long, so that all nodes remove it at about the same time and
        none sends it to those that already have.
        """
        core = self._core
        encoded = []
        for name in names[:_RECORDS_MAX]:
            if (peer := core.members.get(name)) is None:
                continue
            gone = peer.member.status in GONE
            encoded.append(encode_record(peer.member, max(0, int(now - peer.status_since)) if gone else 0))
            if peer.member.status is not Status.ALIVE:
                continue
            if load := core.loads.get(name):
                row = LoadRow(
                    name, load.version, load.value, load.applied, core.keys.ids_of(name), load.purges
                )
                encoded.append(encode(Loads([row])))
            if quality := core.qualities.get(name):
                told = QualityRow(name, quality.version, quality.value, quality.health)
                encoded.append(encode(Loads([], [told])))
            if top := core.popularity.get(name):
                encoded.append(encode(Tops([TopRow(name, top.version, top.value, top.demand)])))
        return encoded

    @property
    def bucket_digests(self) -> bytes:
        """Digests of the `BUCKETS` parts of members and durable events."""
        members = self._core.members.bucket_digests
        events = self._log.digests
        mask = (1 << 8 * BUCKET_BYTES) - 1
        digests = ((a ^ b) & mask for a, b in zip(members, events, strict=True))
        return b"".join(digest.to_bytes(BUCKET_BYTES, "big") for digest in digests)

    def _remind(self, peer: Address, now: float) -> None:
        """Send the digest to a peer that lacks many records, once in a sync, so that it starts a sync itself."""
        reminded, at = self._reminded
        if reminded != peer or now - at > self._core.config.sync_s / 2:
            self._reminded = (peer, now)
            self._core.outbox.send(peer, self.root_message())

    def _fetches_in_bulk(self, message: BucketEntries, missing: int, source: Address, now: float) -> bool:
        """Whether a bulk sync fetches the missing records. Start one if this node lacks many."""
        if source == self._peer:
            self._compared += len(message.records) + len(message.events) // EVENT_BYTES
            self._missing += missing
            expected = max(self._missing, missing * BUCKETS // _BULK_MARGIN)
            many = expected >= max(self._core.config.bulk_from, self._compared / _BULK_SHARE)
            if many and self._bulk.takes(source, now):
                return True
        return self._bulk.busy

    def _compare_events(self, message: BucketEntries) -> tuple[list[bytes], bytes]:
        """Return the events of a bucket that the peer lacks, encoded, and the digests of those that this node lacks."""
        ours = self._log.bucket(message.bucket)
        theirs = _split(message.events)
        known = dict.fromkeys(theirs)
        new_events = list[bytes]()
        # Otherwise the message does not list all of its events.
        if not message.low and len(theirs) < _EVENTS_PER_MESSAGE:
            new_events = [
                encode(EventMessage(event)) for digest, event in ours.items() if digest not in known
            ]
        return new_events, _join([digest for digest in theirs if digest not in ours])

    def _encode_entries(self, index: int) -> list[bytes]:
        """Return one bucket as messages, each complete for a range of names, with digests of some events."""
        members = _chunks(self._core.members.bucket(index), _MEMBERS_PER_MESSAGE)
        events = _chunks(list(self._log.bucket(index)), _EVENTS_PER_MESSAGE)
        lows = ["", *(chunk[0].name for chunk in members[1:])]
        ranges = list(zip(members, lows, [*lows[1:], ""], strict=True))
        ranges += [([], _NO_NAME, _NO_NAME)] * (len(events) - len(members))
        events += [[]] * (len(ranges) - len(events))
        return [
            encode(BucketEntries(index, low, high, tuple(map(_entry, chunk)), _join(digests)))
            for (chunk, low, high), digests in zip(ranges, events, strict=True)
        ]


def differing_buckets(ours: bytes, theirs: bytes) -> list[int]:
    """Return the indexes of the buckets whose digests differ."""
    parts = [slice(index * BUCKET_BYTES, (index + 1) * BUCKET_BYTES) for index in range(BUCKETS)]
    return [index for index, part in enumerate(parts) if ours[part] != theirs[part]]


def _entry(member: Member) -> tuple[str, int, Status]:
    return (member.name, member.incarnation, member.status)


def _chunks[Value](values: list[Value], size: int) -> list[list[Value]]:
    """Split a list. An empty one gives one empty chunk."""
    return [values[at : at + size] for at in range(0, len(values), size)] or [[]]


def _join(digests: list[int]) -> bytes:
    return b"".join(digest.to_bytes(EVENT_BYTES, "big") for digest in digests)


def _split(digests: bytes) -> list[int]:
    return [
        int.from_bytes(digests[at : at + EVENT_BYTES], "big") for at in range(0, len(digests), EVENT_BYTES)
    ]
