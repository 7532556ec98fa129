"""The messages of the gossip protocol. A payload is a JSON list of messages, and each message a JSON array.

The first element of a message is its tag, the others are its fields in order. So names may change, but the order may
not, and new fields must come last and have a default. JSON is readable in a debugger, and compressed with the trained
dictionary it is within 2% of a binary encoding. A payload is decoded and validated as a whole before any message is
applied.
"""

from typing import Annotated

import msgspec
from msgspec import Meta, Struct

from edge.model import (
    NO_DEMAND,
    NO_HEALTH,
    SIGNATURE_BYTES,
    Count,
    Demand,
    Durable,
    KeyIds,
    Label,
    Load,
    Member,
    Name,
    Percent,
    Port,
    PurgeRecord,
    Quality,
    RegionSum,
    Status,
    TopSegments,
    Version,
    ViewerHealth,
)
from edge.wire.errors import decode_with

BUCKETS = 32
BUCKET_BYTES = 4
ROOT_BYTES = 8
ROWS_MAX = 1024
EVENT_BYTES = 8  # digest of a durable event
EVENTS_BYTES = 64 * EVENT_BYTES
PEER_SCORES_MAX = 8
HEADS_MAX = 12  # in one message; with the largest numbers they fit a datagram
PART_BYTES = 750  # of a long purge record; in Base64 they fit a datagram
AGE_MAX_MS = 2**40

Host = Annotated[str, Meta(min_length=1, max_length=253)]
Age = Annotated[int, Meta(ge=0, le=AGE_MAX_MS)]  # milliseconds, measured by monotonic clocks


class Ping(Struct, frozen=True, array_like=True, tag=0):
    """A probe, answered by an `Ack` if `target` is the receiver's name."""

    seq: Count
    source: Name
    target: Name
    # Of the target's load as known to the source; a previous run may have counted higher.
    load_version: Version = 0


class Ack(Struct, frozen=True, array_like=True, tag=1):
    """The answer to a `Ping`, possibly forwarded by a helper. `seq` is that of the ping or of the `PingReq`."""

    seq: Count
    source: Name  # the member that was pinged
    wall_ms: Count = 0  # its Unix time in milliseconds when it answered; 0: unknown


class PingReq(Struct, frozen=True, array_like=True, tag=2):
    """Asks a helper to ping `target` and to report the result (SWIM's indirect probe)."""

    seq: Count
    source: Name
    target: Name
    host: Host
    port: Port


class Nack(Struct, frozen=True, array_like=True, tag=3):
    """A helper's answer to a `PingReq` when the target did not answer in time (Lifeguard)."""

    seq: Count
    source: Name


class Announce(Struct, frozen=True, array_like=True, tag=4):
    """A complete member record."""

    member: Member
    # Seconds since the sender noticed that the member is gone.
    away_s: Annotated[int, Meta(ge=0, le=2**31)] = 0


class Claim(Struct, frozen=True, array_like=True, tag=5):
    """A change of a member's status: reported by `accuser`, or by the member itself to refute or to leave."""

    name: Name
    incarnation: Version
    status: Status
    accuser: Name
    # The member's own signature of its changed record.
    signature: Annotated[bytes, Meta(max_length=SIGNATURE_BYTES)] = b""


class LoadRow(Struct, frozen=True, array_like=True, gc=False):
    """The load of one node. Each report of a node has a higher version than the one before (`edge.gossip.publish`)."""

    node: Name
    version: Count
    load: Load
    applied: Count = 0  # digest of the durable events that the node has applied, which acknowledges them
    keys: KeyIds = b""
    purges: Count = 0  # digest of the purge streams as far as the node has applied them


class QualityRow(Struct, frozen=True, array_like=True, gc=False):
    """Playback quality and health of one node's viewers, by zone and provider; versioned like `LoadRow`."""

    node: Name
    version: Count
    quality: Quality
    health: ViewerHealth = NO_HEALTH


class PeerScore(Struct, frozen=True, array_like=True, gc=False):
    """The sender's own reputation score for another node (`edge.gossip.trust.reputation`)."""

    node: Name
    score: Percent


class RegionRow(Struct, frozen=True, array_like=True, gc=False):
    """The sums of one region, published by one of its nodes; versioned like `LoadRow`."""

    node: Name
    version: Count
    sums: RegionSum


class Loads(Struct, frozen=True, array_like=True, tag=6):
    """Loads of many nodes. Rows in one message compress better than one message for each node.

    `peer_scores` are the sender's own, never forwarded, and None if it has none to report.
    """

    rows: Annotated[list[LoadRow], Meta(max_length=ROWS_MAX)]
    quality: Annotated[list[QualityRow], Meta(max_length=ROWS_MAX)] = []
    peer_scores: Annotated[list[PeerScore], Meta(max_length=PEER_SCORES_MAX)] | None = None
    regions: Annotated[list[RegionRow], Meta(max_length=ROWS_MAX)] = []


class TopRow(Struct, frozen=True, array_like=True, gc=False):
    """The most requested segments of one node; versioned like `LoadRow`."""

    node: Name
    version: Count
    top: TopSegments
    demand: Demand = NO_DEMAND


class Tops(Struct, frozen=True, array_like=True, tag=7):
    """The most requested segments of many nodes."""

    rows: Annotated[list[TopRow], Meta(max_length=ROWS_MAX)]


class RootDigest(Struct, frozen=True, array_like=True, tag=8):
    """Anti-entropy, level 1: digest of all member records and events. If it is equal, nothing follows."""

    digest: Annotated[bytes, Meta(min_length=ROOT_BYTES, max_length=ROOT_BYTES)]


class BucketDigests(Struct, frozen=True, array_like=True, tag=9):
    """Anti-entropy, level 2: one digest for each bucket of records and events."""

    digests: Annotated[bytes, Meta(min_length=BUCKETS * BUCKET_BYTES, max_length=BUCKETS * BUCKET_BYTES)]


class BucketEntries(Struct, frozen=True, array_like=True, tag=10):
    """Anti-entropy, level 3: the sender's records in one bucket with `low` <= name < `high` ("" means no bound).

    The message whose `low` is "" also has the digests of the events in the bucket: all of them, unless they fill the
    field.
    """

    bucket: Annotated[int, Meta(ge=0, lt=BUCKETS)]
    low: Label
    high: Label
    records: Annotated[tuple[tuple[Name, Version, Status], ...], Meta(max_length=1024)]
    events: Annotated[bytes, Meta(max_length=EVENTS_BYTES)] = b""


class RecordRequest(Struct, frozen=True, array_like=True, tag=11):
    """Asks for the member records with these names and the events with these digests."""

    names: Annotated[tuple[Name, ...], Meta(max_length=1024)]
    events: Annotated[bytes, Meta(max_length=EVENTS_BYTES)] = b""


class Join(Struct, frozen=True, array_like=True, tag=12):
    """Asks to join the cluster; answered by a `JoinReply` and records."""

    member: Member


class JoinReply(Struct, frozen=True, array_like=True, tag=13):
    """The answer to a `Join`."""

    source: Name
    known_incarnation: Version  # latest one known of the joining node's name; 0: none
    records: Count  # number of members and durable events that the joining node can get


class EventMessage(Struct, frozen=True, array_like=True, tag=14):
    """A durable event."""

    event: Durable


class Pull(Struct, frozen=True, array_like=True, tag=15):
    """Asks for the updates that the receiver would gossip next (pull and push-pull gossip)."""


# Tag 16 is that of `edge.wire.bulk.BulkRequest`.


class PurgeMessage(Struct, frozen=True, array_like=True, tag=17):
    """A record of a purge stream."""

    record: PurgeRecord
    age_ms: Age = 0  # it was ordered at least so long ago


class PurgePart(Struct, frozen=True, array_like=True, tag=18):
    """Some bytes of an encoded `PurgeMessage` that is too long for a datagram."""

    stream: Count
    number: Count
    offset: Count
    size: Annotated[int, Meta(ge=1, le=32_768)]  # of the whole message
    data: Annotated[bytes, Meta(min_length=1, max_length=PART_BYTES)]
    age_ms: Age = 0


class PurgeQuery(Struct, frozen=True, array_like=True, tag=19):
    """Asks for records, and for the `PurgeHeads` of the streams from `low` on."""

    serial: Count
    low: Count
    # Streams, each with the last number that the sender has.
    wanted: Annotated[list[tuple[Count, Count]], Meta(max_length=HEADS_MAX)]


class StreamRange(Struct, frozen=True, array_like=True, gc=False):
    """The records of a stream that a node can send; none if `first` is above `last`."""

    stream: Count
    first: Count
    last: Count
    rank: Version


class PurgeHeads(Struct, frozen=True, array_like=True, tag=20):
    """Ends the answer to a `PurgeQuery`."""

    serial: Count
    digest: Count  # of all streams of the sender
    floor: Version  # it may have forgotten streams with a lower rank
    trimmed_ms: Age  # the records that it no longer has were ordered at least so long ago
    next_low: Count  # the first stream of the next page; 0: this is the last one
    ranges: Annotated[list[StreamRange], Meta(max_length=HEADS_MAX)]


AnyMessage = (
    Ping
    | Ack
    | PingReq
    | Nack
    | Announce
    | Claim
    | Loads
    | Tops
    | RootDigest
    | BucketDigests
    | BucketEntries
    | RecordRequest
    | Join
    | JoinReply
    | EventMessage
    | Pull
    | PurgeMessage
    | PurgePart
    | PurgeQuery
    | PurgeHeads
)

_encoder = msgspec.json.Encoder()
_decoder = msgspec.json.Decoder(list[AnyMessage])

_EMPTY_LAST_FIELD = b',""]'  # end of an array whose last field is empty

LOADS_FRAME = (b"[6,[", b"]]")  # encloses rows that were encoded separately
QUALITY_FRAME = (b"[6,[],[", b"]]")
REGIONS_FRAME = (b"[6,[],[],null,[", b"]]")
TOPS_FRAME = (b"[7,[", b"]]")


def encode_record(member: Member, away_s: int = 0) -> bytes:
    """Encode an `Announce`. Empty fields at the end of the record or the message are left out."""
    encoded = _encoder.encode(member)
    if not member.proof:
        encoded = encoded.removesuffix(_EMPTY_LAST_FIELD) + b"]"
        if member.keys == b"":
            encoded = encoded.removesuffix(_EMPTY_LAST_FIELD) + b"]"
    return b"[4," + encoded + (b",%d]" % away_s if away_s else b"]")


def encode_row(row: LoadRow) -> bytes:
    """Encode a row of `Loads`. Empty fields at its end, and at that of its load, are left out."""
    encoded = encode(row)
    load = row.load
    if load.way_in is None:
        zeros = 0 if load.bandwidth_source else 1 if load.bandwidth_kbps or load.capacity_max else 3
        before, _, after = encoded.rpartition(b",0" * zeros + b",null],")
        encoded = b"%b],%b" % (before, after)
    return encoded if row.purges else encoded.removesuffix(b",0]" if row.keys else b',"",0]') + b"]"


def encode(message: object) -> bytes:
    """Encode a message or a part of one. An empty signature of a claim is left out, and so is an empty demand."""
    encoded = _encoder.encode(message)
    if type(message) is Claim and not message.signature:
        return encoded.removesuffix(_EMPTY_LAST_FIELD) + b"]"
    if type(message) is TopRow and message.demand == NO_DEMAND:
        return encoded.removesuffix(b",[[],[]]]") + b"]"
    if type(message) is Tops:
        return b",".join(map(encode, message.rows)).join(TOPS_FRAME)
    return encoded


def join(encoded: list[bytes]) -> bytes:
    """Join encoded messages into a payload."""
    return b"[" + b",".join(encoded) + b"]"


def decode(payload: bytes) -> list[AnyMessage]:
    """Decode all messages of a payload.

    Raises:
        DecodeError: the payload is not a list, or a message is unknown, malformed or out of bounds.
    """
    return decode_with(_decoder, payload)
