"""The cluster's key ring: up to eight AES-256 keys. All of them decrypt, the first one encrypts.

Keys are rotated without a restart: add the new key on every node, then make it the first one, then remove the old key.
`edge.gossip.keys` takes care of this order.
"""

import base64
import binascii
import hashlib
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Self

from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.kdf.hkdf import HKDF

from edge.model import ConfigError

KEY_BYTES = 32
RING_MAX = 8
_HINT = "one base64 key of 32 bytes a line, as `edge keygen` prints it; the first one encrypts, all of them decrypt"


def key_id(key: bytes) -> int:
    """Return the byte that identifies a key in a frame. It reveals nothing useful about the key."""
    return hashlib.blake2b(key, digest_size=1, person=b"edge-key-id").digest()[0]


def fingerprint(key: bytes) -> str:
    """Return 16 hexadecimal digits that identify a key to users. They reveal nothing useful about the key."""
    return hashlib.blake2b(key, digest_size=8, person=b"edge-key-print").hexdigest()


def parse_key(text: str) -> bytes | None:
    """Return the key of one line as `edge keygen` prints it, or None if it is invalid."""
    try:
        key = base64.b64decode(text.strip(), validate=True)
    except binascii.Error, ValueError:
        return None
    return key if len(key) == KEY_BYTES else None


@dataclass(frozen=True, slots=True, repr=False)
class KeyRing:
    """One or more keys; the first one encrypts. The `repr` shows the ids, never the keys."""

    keys: tuple[bytes, ...]
    secret: bool = True  # False if anybody can compute the key, see `insecure`

    @classmethod
    def parse(cls, text: str, where: str) -> Self:
        """Read a keys file: one base64 key per line. Empty lines and lines that begin with # are ignored.

        Raises:
            ConfigError: a line is invalid. Names `where` and the line, never the key.
        """
        keys: list[bytes] = []
        for number, line in enumerate(text.splitlines(), 1):
            if not (stripped := line.strip()) or stripped.startswith("#"):
                continue
            if (key := parse_key(stripped)) is None:
                raise ConfigError(where, f"line {number} is no key", _HINT)
            keys.append(key)
        return cls.of(keys, where)

    @classmethod
    def of(cls, keys: Sequence[bytes], where: str) -> Self:
        """Create a ring.

        Raises:
            ConfigError: there are too few or too many keys, or two have the same id. Names `where`.
        """
        if not 1 <= len(keys) <= RING_MAX:
            raise ConfigError(where, f"{len(keys)} keys where 1 to {RING_MAX} are allowed", _HINT)
        if len({key_id(key) for key in keys}) != len(keys):
            raise ConfigError(where, "two keys share an id (one pair in 256 does)", "generate another key")
        return cls(tuple(keys))

    @classmethod
    def insecure(cls, cluster: str) -> Self:
        """Return the ring of a cluster without a keys file. Anybody can compute it, so use it on loopback only."""
        key = hashlib.blake2b(b"edge without a key: " + cluster.encode(), digest_size=KEY_BYTES).digest()
        return cls((key,), secret=False)

    @property
    def ids(self) -> bytes:
        """The ids of the keys, in their order."""
        return bytes(map(key_id, self.keys))

    def led_by(self, first: int) -> Self:
        """Return the ring with the key of id `first` moved to the front, if the ring contains it."""
        return type(self)(tuple(sorted(self.keys, key=lambda key: key_id(key) != first)), self.secret)

    def text(self) -> str:
        """Return the contents of a keys file. Use it for nothing else, since it shows the keys."""
        return "".join(f"{base64.b64encode(key).decode()}\n" for key in self.keys)

    def by_id(self) -> dict[int, bytes]:
        """Return the keys by id."""
        return {key_id(key): key for key in self.keys}

    def __repr__(self) -> str:
        return f"KeyRing(ids={[key_id(key) for key in self.keys]})"


def frame_key(ring_key: bytes, session: bytes, cluster: bytes) -> bytes:
    """Derive the key of one session with HKDF-SHA256 (RFC 5869): the session is the salt, the cluster the info."""
    return HKDF(algorithm=SHA256(), length=KEY_BYTES, salt=session, info=cluster).derive(ring_key)
