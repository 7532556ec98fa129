"""Purge streams: which purges exist, and the latest of them.

Each process numbers the purges that it accepts, in a stream of its own. A node takes the records of a stream only in
order, so one number for each stream says exactly what it has (a version vector). No clock is involved.

Only the latest records are kept. A node that needs an older one has a gap, and revalidates everything instead.

A record's `number` is its position in its stream, and is the same on all nodes. An entry's `serial` is its position in
the order of arrival at this node, across all streams. The head of a stream is the last record that this node has of it.
A `rank` orders the records of different streams: it is higher than all ranks that the record's creator knew.
"""

import hashlib
import math
import struct
from collections.abc import Iterable
from typing import NamedTuple

from msgspec import Struct

from edge.model import Head, PurgeRecord
from edge.state.bounded import BoundedDict

RECORDS_MAX = 32_768
RECORDS_MAX_BYTES = 8 << 20  # of keys and bodies
STREAMS_MAX = 1024
LATE_S = 5.0  # younger purges are fetched and applied at a pace that viewers do not notice, older ones at full speed
_HISTORY = 4096  # earlier digests of this node that those of other nodes are compared with
_UNKNOWN_STREAMS = 0  # the stream of a gap, if this node does not know in which streams it has missed records
_DIGEST_BYTES = 6
_POSITION = struct.Struct(">QQ")


class Entry(Struct, frozen=True, gc=False):
    """A record at one node."""

    serial: int  # counts the entries of this node in the order of their arrival
    record: PurgeRecord
    ordered_at: float  # at the latest, by this node's monotonic clock
    digest: int = 0  # of all streams with this entry; 0: not known


class SavedPurges(NamedTuple):
    """What a node stores of the streams."""

    heads: list[Head]
    entries: list[Entry]  # with consecutive serials
    applied: int  # serial of the last entry that the cache has applied
    trimmed_at: float = -math.inf  # see `PurgeStreams`


class PurgeStreams:
    """The head of each stream, and the latest `records_max` entries."""

    def __init__(self, records_max: int = RECORDS_MAX) -> None:
        self.records_max = records_max
        self._heads: dict[int, Head] = {}  # stream id → its head
        self._digests: dict[int, int] = {}  # stream id → digest of its head
        self._by_serial: dict[int, Entry] = {}
        self._by_number: dict[int, dict[int, Entry]] = {}  # stream id → record number → entry
        self._size_bytes = 0  # of the keys and bodies of all kept records
        self._history = BoundedDict[int, int](_HISTORY)  # earlier value of `digest` → `serial` at that time
        self.oldest = 1  # serial of the oldest entry that is kept
        self.serial = 0  # of the latest entry
        self.rank = 0  # the highest rank of any record
        self.digest = 0  # XOR of the digests of the heads; equal on nodes that have the same purges
        self.trimmed_at = -math.inf  # all purges that were trimmed or missed were ordered before this time

    def restore(self, saved: SavedPurges) -> None:
        """Take over what an earlier process has stored. The streams must be empty."""
        self.serial = saved.entries[-1].serial if saved.entries else saved.applied
        self.oldest = self.serial + 1 - len(saved.entries)
        self.trimmed_at = saved.trimmed_at
        for head in saved.heads:
            self._set_head(head)
        for entry in saved.entries[:-1]:
            self._keep(entry)
        if saved.entries:  # digests are not stored, and the heads give only that of the last entry
            last = saved.entries[-1]
            self._keep(Entry(self.serial, last.record, last.ordered_at, self.digest))
        self._history.put(self.digest, self.serial)

    def last(self, stream: int) -> int:
        """The number of the last record that this node has of a stream; 0 if it has none."""
        head = self._heads.get(stream)
        return head.last if head else 0

    def heads(self) -> list[Head]:
        """The heads of all streams."""
        return list(self._heads.values())

    @property
    def floor(self) -> int:
        """Streams with a lower rank may have been forgotten; 0 if none was."""
        return min(head.rank for head in self._heads.values()) if len(self._heads) >= STREAMS_MAX else 0

    def add(self, record: PurgeRecord, ordered_at: float) -> Entry:
        """Add the next record of a stream, or a gap, which stands for the missed ones up to its number."""
        if record.stream != _UNKNOWN_STREAMS:
            self._set_head(Head(record.stream, record.number, record.rank))
        if record.is_gap:  # like trimmed records, missed ones can no longer be listed
            self.trimmed_at = max(self.trimmed_at, ordered_at)
        self.serial += 1
        entry = Entry(self.serial, record, ordered_at, self.digest)
        self._keep(entry)
        self._history.put(self.digest, self.serial)
        return entry

    def trim(self, serial_max: int) -> None:
        """Remove the oldest entries while there are too many, but none after `serial_max`."""
        while self.oldest <= serial_max and (
            len(self._by_serial) > self.records_max or self._size_bytes > RECORDS_MAX_BYTES
        ):
            entry = self._by_serial.pop(self.oldest)
            record = entry.record
            self.oldest += 1
            self._size_bytes -= len(record.key) + len(record.body)
            self.trimmed_at = max(self.trimmed_at, entry.ordered_at)
            of_stream = self._by_number.get(record.stream, {})
            if of_stream.get(record.number) is entry:  # a later gap may have removed it from this index
                del of_stream[record.number]
                if not of_stream:
                    del self._by_number[record.stream]

    def find(self, stream: int, number: int) -> Entry | None:
        """The entry of a record, if it is still kept."""
        return self._by_number.get(stream, {}).get(number)

    def first(self, stream: int) -> int:
        """The lowest number such that this node can send that record of a stream and all later ones."""
        return self.last(stream) + 1 - len(self._by_number.get(stream, ()))

    def after(self, serial: int, count_max: int) -> list[Entry]:
        """The kept entries that follow a serial, in order."""
        first = max(serial + 1, self.oldest)
        return [self._by_serial[number] for number in range(first, min(first + count_max, self.serial + 1))]

    def newest_first(self) -> Iterable[Entry]:
        """All kept entries. Nothing may be added while they are read."""
        return reversed(self._by_serial.values())

    def serial_at(self, digest: int) -> int | None:
        """The serial up to which another node has all entries of this one, given that node's digest.

        None if this node never had that digest, so that the other may have purges that this one lacks.
        """
        return self._history.get(digest) if digest else 0

    def note_covered(self, digest: int) -> None:
        """Note that a node with this digest has no purge that this node lacks."""
        if self.serial_at(digest) is None:
            self._history.put(digest, 0)

    def __len__(self) -> int:
        return len(self._by_serial)

    def _keep(self, entry: Entry) -> None:
        """Index an entry by its serial, and by its stream and number."""
        record = entry.record
        self._by_serial[entry.serial] = entry
        self._size_bytes += len(record.key) + len(record.body)
        # Only records that lead up to the head without a gap are of use to other nodes.
        if record.is_gap or self.find(record.stream, record.number - 1) is None:
            self._by_number.pop(record.stream, None)
        if not record.is_gap and record.stream in self._heads:
            self._by_number.setdefault(record.stream, {})[record.number] = entry

    def _set_head(self, head: Head) -> None:
        """Note the head of a stream. In a full table, a new stream replaces the one that was unchanged for longest."""
        replaced = self._heads.get(head.stream)
        if replaced is None and len(self._heads) >= STREAMS_MAX:
            replaced = min(self._heads.values(), key=lambda candidate: (candidate.rank, candidate.stream))
            del self._heads[replaced.stream]
            self._by_number.pop(replaced.stream, None)
        if replaced:
            self.digest ^= self._digests.pop(replaced.stream)
        self._heads[head.stream] = head
        self._digests[head.stream] = _digest_of(head)
        self.digest ^= self._digests[head.stream]
        self.rank = max(self.rank, head.rank)


def _digest_of(head: Head) -> int:
    position = _POSITION.pack(head.stream, head.last)
    return int.from_bytes(hashlib.blake2b(position, digest_size=_DIGEST_BYTES).digest(), "big")
