"""Purge records in datagrams. One that is too long for a datagram, as with a URL of 4,096 bytes, goes in parts."""

import msgspec

from edge.model import PurgeRecord
from edge.wire.errors import decode_with
from edge.wire.messages import AGE_MAX_MS, PART_BYTES, PurgeMessage, PurgePart, encode

_decoder = msgspec.json.Decoder(PurgeMessage)


def age_ms(age_s: float) -> int:
    """An age for a message. It is rounded down, because a purge must never seem older than it is."""
    return int(min(AGE_MAX_MS, max(0.0, 1000 * age_s)))


def encode_purge(record: PurgeRecord, age_s: float) -> list[bytes]:
    """Return the messages with a record that was ordered at least `age_s` ago."""
    if len(message := encode(PurgeMessage(record, age_ms(age_s)))) <= PART_BYTES:
        return [message]
    whole = encode(PurgeMessage(record))  # the same at every node and time, so that all parts fit together
    return [
        encode(
            PurgePart(
                record.stream, record.number, at, len(whole), whole[at : at + PART_BYTES], age_ms(age_s)
            )
        )
        for at in range(0, len(whole), PART_BYTES)
    ]


def decode_parts(data: bytes) -> PurgeRecord:
    """Decode the joined parts of a record.

    Raises:
        DecodeError: they are something else.
    """
    return decode_with(_decoder, data).record
