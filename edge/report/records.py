"""The record of one process for one block of ten minutes, as it is stored and sent (docs/compatibility.md).

Times are seconds since 1970 by the cluster's clock. Steps and blocks are numbered from then on.
"""

import operator
import struct
import zlib
from array import array
from collections.abc import Callable, Iterable, Sequence
from typing import Annotated, NamedTuple

import msgspec
from msgspec import Meta, Struct

STEP_S = 10
BLOCK_STEPS = 60
BLOCK_S = STEP_S * BLOCK_STEPS
SAMPLE_GAP_S = 5.0  # samples that are no further apart describe the time between them
_PACKED = struct.Struct(f"<{BLOCK_STEPS}f")
_DECODED_MAX_BYTES = 8 * 1024 * 1024

# The groups of series. Viewers are counted in viewer-seconds, so that all values add up.
TOTAL = "total"  # with the next four as names
VIEWERS = "viewers"  # also a group, by stream
SENT = "sent"  # bytes; also a group, by stream
REFUSED = "refused"
FROM_ORIGINS = "origins"  # bytes
TROUBLE = "trouble"  # by reason
STRANDED = "stranded"  # viewers of other nodes that do not answer, by node
CDN_SESSIONS = "cdn-sessions"  # by CDN
CDN_BYTES = "cdn-bytes"  # estimated, by CDN

# The kinds of events that only records have
ORDER = "order"
PURGE = "purge"
WORST = "worst"  # the highest figure of a shortage

# The states of a member
ALIVE = "alive"
LEFT = "left"
SILENT = "silent"
PARTITIONED = "partitioned"  # silent, together with others

type Series = "array[float]"  # a value for each step of a block
Packed = Annotated[bytes, Meta(min_length=_PACKED.size, max_length=_PACKED.size)]
Sums = dict[str, dict[str, Packed]]  # by group and name
_Integer = Annotated[int, Meta(ge=0, le=2**63 - 1)]  # as SQLite has them
Key = tuple[_Integer, _Integer]  # block and ident of a record
NameOf = Callable[[str], str]  # from a playlist to its stream


class Span(NamedTuple):
    """Whole steps of time."""

    start_s: int
    end_s: int

    @property
    def steps(self) -> int:
        """How many there are."""
        return (self.end_s - self.start_s) // STEP_S

    @property
    def blocks(self) -> range:
        """The blocks that have a part of it."""
        return range(self.start_s // BLOCK_S, -(-self.end_s // BLOCK_S))

    @property
    def with_margin(self) -> Span:
        """With the time around it, which shows what began before it and how things ended."""
        return Span(self.start_s - BLOCK_S, self.end_s + BLOCK_S)

    def part_of(self, block: int) -> slice:
        """Its steps in the series of a block."""
        first, end = (max(0, (at_s - block * BLOCK_S) // STEP_S) for at_s in self)
        return slice(first, end)


class Sighting(Struct, array_like=True, gc=False):
    """A time in which a node saw a member, or itself, in one state."""

    node: str
    generation: int  # tells the processes of the member apart
    state: str
    first_s: float
    last_s: float


class Event(Struct, frozen=True, array_like=True, gc=False):
    """Something that a node observed, or an operator's order."""

    at_s: float
    kind: str
    subject: str
    text: str
    is_fault: bool = False


class Scheduled(Struct, frozen=True, array_like=True, gc=False):
    """A scheduled event that was running."""

    start_s: float
    end_s: float
    seen_s: float  # if it was changed, the latest counts


class Notes(Struct):
    """The part of a record besides its sums."""

    node: str
    sightings: list[Sighting] = []
    events: list[Event] = []
    scheduled: dict[str, Scheduled] = {}
    dropped_events: dict[str, int] = {}  # by kind
    lacks_streams: bool = False  # there were more than it names
    serial: int = 0  # grows while the node adds to the record
    zone: str = ""  # of the node; only in a copy


class Row(NamedTuple):
    """An encoded record."""

    block: int
    ident: int  # random; a block has a record for each process
    notes: bytes
    sums: bytes
    is_copy: bool = False  # of another process, whose node has it as its own record or has lost it

    @property
    def key(self) -> Key:
        """The same for a record and all its copies."""
        return self.block, self.ident

    @property
    def size_bytes(self) -> int:
        """Of notes and sums."""
        return len(self.notes) + len(self.sums)


class Label(Struct, frozen=True, array_like=True, gc=False):
    """Says which version of whose record a node has."""

    key: Key
    serial: int
    node: str
    zone: str


class Sightings:
    """Joins sightings that continue each other, if they come in order. At most `size_max` are kept."""

    def __init__(self, size_max: int) -> None:
        self.all: list[Sighting] = []
        self._size_max = size_max
        self._latest: dict[tuple[str, int, str], Sighting] = {}

    def add(self, new: Sighting) -> bool:
        """Return whether there was room for it."""
        key = (new.node, new.generation, new.state)
        known = self._latest.get(key)
        if known and known.first_s <= new.first_s <= known.last_s + SAMPLE_GAP_S:
            known.last_s = max(known.last_s, new.last_s)
        elif len(self.all) < self._size_max:
            self._latest[key] = new
            self.all.append(new)
        else:
            return False
        return True


def empty_series() -> Series:
    """Zero for each step."""
    return array("f", bytes(_PACKED.size))


def merge_series[Key](
    table: dict[Key, Series],
    key: Key,
    values: Iterable[float],
    combine: Callable[[float, float], float] = operator.add,
) -> None:
    """Add values to a series in a table, step by step."""
    table[key] = array("f", map(combine, table[key], values, strict=False) if key in table else values)


def pack(values: Sequence[float]) -> bytes:
    """A series as it is stored."""
    return _PACKED.pack(*values)


def unpack(packed: bytes) -> tuple[float, ...]:
    """The values of a stored series."""
    return _PACKED.unpack(packed)


def encode(value: object) -> bytes:
    """Compressed MessagePack, with zlib's checksum."""
    return zlib.compress(msgspec.msgpack.encode(value), 1)


def decode[Value](data: bytes, kind: type[Value]) -> Value | None:
    """What `encode` was given; None if the data is damaged."""
    inflater = zlib.decompressobj()
    try:
        plain = inflater.decompress(data, _DECODED_MAX_BYTES)
        return msgspec.msgpack.decode(plain, type=kind) if inflater.eof else None
    except zlib.error, msgspec.DecodeError:
        return None
