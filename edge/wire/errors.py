"""Reasons for dropping a received datagram."""

from enum import StrEnum

import msgspec


class Drop(StrEnum):
    """Why a datagram was dropped. Each value is a label value of `edge_gossip_dropped_total`."""

    SHORT = "short"  # smaller than header and tag
    LONG = "long"  # larger than any datagram that a node sends
    VERSION = "version"  # unknown frame version
    DICTIONARY = "dictionary"  # compressed with an unknown dictionary
    UNKNOWN_KEY = "unknown_key"  # no key of the ring has this id
    AUTHENTICATION = "authentication"  # encrypted with another key, for another cluster, or modified
    REPLAY = "replay"  # the counter was used before in this session, or is too old to tell
    INFLATE = "inflate"  # not a zstd block, or too large when decompressed
    DECODE = "decode"  # decrypted, but not a valid list of messages
    FLOOD = "flood"  # not decrypted, because its sender exceeds the rate limit


class DecodeError(Exception):
    """A datagram that cannot be used. The gossip node counts it by `reason` and never raises it to its caller.

    No state has changed when it is raised, with one exception: after `Drop.INFLATE` and `Drop.DECODE` the counter of
    the frame is used up, because the frame was authentic.
    """

    def __init__(self, reason: Drop) -> None:
        super().__init__(reason.value)
        self.reason = reason


def decode_with[Value](decoder: msgspec.json.Decoder[Value], payload: bytes) -> Value:
    """Decode JSON from another node. Whatever is wrong with it raises a `DecodeError`."""
    try:
        return decoder.decode(payload)
    except msgspec.DecodeError, UnicodeDecodeError, RecursionError:
        raise DecodeError(Drop.DECODE) from None
