"""The wire format of a bulk sync over TCP: an encrypted request, answered by encrypted frames of records.

The frames are those of datagrams, with the same keys and replay windows, but larger (PROTOCOL.md, Anti-entropy). A
request cannot be replayed as a datagram, since it is not a list of messages; nor a datagram as an answer, which may
hold only records.
"""

import struct
from collections.abc import Iterable, Iterator
from typing import Annotated

import msgspec
from msgspec import Meta, Struct

from edge.model import Name, Version
from edge.wire.compress import INFLATED_MAX_BYTES
from edge.wire.errors import decode_with
from edge.wire.frame import OVERHEAD_BYTES
from edge.wire.messages import BUCKET_BYTES, BUCKETS, Announce, EventMessage, Loads, Tops, join

# Payload of one frame; a larger one would block the receiver's event loop for longer.
PAYLOAD_BYTES = INFLATED_MAX_BYTES // 2
FRAME_MAX_BYTES = INFLATED_MAX_BYTES + OVERHEAD_BYTES
LENGTH = struct.Struct(">I")  # precedes each frame of an answer


class BulkRequest(Struct, frozen=True, array_like=True, tag=16):
    """Asks for all records in the buckets whose digests differ. Valid once, for one process of the target."""

    source: Name
    target: Name
    # Generation of the target's process, because a later process does not know which counters were used.
    generation: Version
    digests: Annotated[bytes, Meta(min_length=BUCKETS * BUCKET_BYTES, max_length=BUCKETS * BUCKET_BYTES)]


BulkRecord = Announce | Loads | Tops | EventMessage

_request_decoder = msgspec.json.Decoder(BulkRequest)
_records_decoder = msgspec.json.Decoder(list[BulkRecord])


def decode_request(payload: bytes) -> BulkRequest:
    """Decode a request.

    Raises:
        DecodeError: the payload is something else.
    """
    return decode_with(_request_decoder, payload)


def decode_records(payload: bytes) -> list[BulkRecord]:
    """Decode all records of one frame.

    Raises:
        DecodeError: a record is malformed, out of bounds, or of a kind that no answer holds.
    """
    return decode_with(_records_decoder, payload)


def batch_payloads(encoded: Iterable[bytes]) -> Iterator[bytes]:
    """Join encoded messages, in order, into payloads of about `PAYLOAD_BYTES`. No message is larger than a datagram."""
    batch = list[bytes]()
    size = 0
    for message in encoded:
        batch.append(message)
        size += len(message) + 1
        if size >= PAYLOAD_BYTES:
            yield join(batch)
            batch = []
            size = 0
    if batch:
        yield join(batch)
