"""The format of the file of a stored response.

```text
 0  8 s   magic number
 8  u32   bytes of metadata              56  f64   stale from, wall clock; +inf: fresh. A soft purge overwrites it
12  u32   zero                           64  u32   CRC-32 of those eight bytes
16  u64   bytes of body                  68  JSON  metadata
24  16 s  digest of body                     ...   body
40  16 s  digest of bytes 0 to 39 and of the metadata
```

Little endian; digests are BLAKE2b of 16 bytes.
"""

import struct
import zlib
from collections.abc import Iterable
from hashlib import blake2b
from typing import NamedTuple

import msgspec

from edge.http.response import Lifetime

META_MAX_BYTES = 1024 * 1024
META_OFFSET = 68
STALE_OFFSET = 56
_MAGIC = b"edgeobj1"
_FIXED = struct.Struct("<8sIIQ16s")
_STALE = struct.Struct("<dI")
_DIGEST_BYTES = 16
_BLOCK_BYTES = 4096  # allocation unit of common file systems
_NEVER = float("inf")


class DamagedError(Exception):
    """A file is incomplete, damaged or has another format."""


class Meta(msgspec.Struct, frozen=True, gc=False):
    """A stored response without its body. Times are those of the wall clock."""

    key: str
    status: int
    headers: dict[str, str]
    etag: str
    last_modified: str
    stored_at: float
    initial_age_s: float
    lifetime: Lifetime
    tags: tuple[str, ...]
    purges: int  # number of the latest purge when it was stored; later ones may match it


class FixedHeader(NamedTuple):
    """The part of fixed size at the beginning of a file."""

    meta_bytes: int
    body_bytes: int
    body_digest: bytes
    stale_from: float  # wall clock; infinite unless a soft purge matched it

    @property
    def file_bytes(self) -> int:
        """The size that the file must have."""
        return META_OFFSET + self.meta_bytes + self.body_bytes


_encoder = msgspec.json.Encoder()
_decoder = msgspec.json.Decoder(Meta)


def encode_meta(meta: Meta) -> bytes:
    """Encode metadata.

    Raises:
        ValueError: a header field cannot be encoded, or the metadata is too large.
    """
    encoded = _encoder.encode(meta)
    if len(encoded) > META_MAX_BYTES:
        raise ValueError("the metadata is too large")
    return encoded


def build_header(meta: bytes, body_bytes: int, body_digest: bytes) -> bytes:
    """The fixed header before metadata and body."""
    fixed = _FIXED.pack(_MAGIC, len(meta), 0, body_bytes, body_digest)
    return fixed + digest((fixed, meta)) + stale_field(_NEVER)


def parse_fixed_header(start: bytes) -> FixedHeader:
    """Parse the fixed header. `parse_meta` checks its digest.

    Raises:
        DamagedError: the file has another format.
    """
    if len(start) < META_OFFSET:
        raise DamagedError("the file is shorter than its header")
    magic, meta_bytes, _, body_bytes, digest = _FIXED.unpack_from(start)
    stale_from, crc = _STALE.unpack_from(start, STALE_OFFSET)
    if (
        magic != _MAGIC
        or meta_bytes > META_MAX_BYTES
        or zlib.crc32(start[STALE_OFFSET : STALE_OFFSET + 8]) != crc
    ):
        raise DamagedError("the file has another format")
    return FixedHeader(meta_bytes, body_bytes, digest, stale_from)


def parse_meta(start: bytes, meta: bytes) -> Meta:
    """Decode the metadata that follows the fixed header `start`.

    Raises:
        DamagedError: it is damaged, or was written by an incompatible version.
    """
    if digest((start[: _FIXED.size], meta)) != start[_FIXED.size : STALE_OFFSET]:
        raise DamagedError("the header is damaged")
    try:
        return _decoder.decode(meta)
    except msgspec.MsgspecError, UnicodeDecodeError, RecursionError:
        raise DamagedError("the metadata has another format") from None


def stale_field(stale_from: float) -> bytes:
    """The twelve bytes at `STALE_OFFSET`."""
    packed = struct.pack("<d", stale_from)
    return packed + struct.pack("<I", zlib.crc32(packed))


def digest(parts: Iterable[bytes]) -> bytes:
    """The digest of several parts as if they were one."""
    hasher = blake2b(digest_size=_DIGEST_BYTES, usedforsecurity=False)
    for part in parts:
        hasher.update(part)
    return hasher.digest()


def size_on_disk(meta_bytes: int, body_bytes: int) -> int:
    """The space that a file takes, in whole blocks."""
    return -(-(META_OFFSET + meta_bytes + body_bytes) // _BLOCK_BYTES) * _BLOCK_BYTES
