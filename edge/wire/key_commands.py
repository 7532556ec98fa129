"""Commands that change the key ring on all nodes, sent as durable events.

| event key | event body | meaning |
| --- | --- | --- |
| `keys:use` | `a1` | encrypt with key a1 |
| `keys:a1` | `+3f:…` | add key a1, which is encrypted with key 3f, so that it never shows on a screen, in a log or on
the page |
| `keys:a1` | `-` | remove key a1 |

A `!` at the end means: do not wait for members that are unreachable. Since the newest event of a key replaces earlier
ones, removing a key also removes the event that contained it.
"""

import base64
import binascii
from typing import NamedTuple

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from edge.wire.keys import KEY_BYTES, KeyRing, frame_key, key_id

PREFIX = "keys:"
NONCE_BYTES = 12
_USE = "use"
_SALT = b"edge key install"  # longer than a session, so that no frame is encrypted with the same key
_FORCE = "!"


class KeyCommand(NamedTuple):
    """A command to install, use or remove one key."""

    action: str  # install, use or remove
    key: int  # id of the key
    force: bool = False  # whether not to wait for unreachable members
    encrypted_with: int = 0  # id of the key that decrypts `encrypted_key`
    encrypted_key: bytes = b""

    @property
    def name(self) -> str:
        """Key of the durable event."""
        return PREFIX + (_USE if self.action == _USE else f"{self.key:02x}")

    @property
    def body(self) -> str:
        """Body of the durable event."""
        force = _FORCE if self.force else ""
        if self.action == "install":
            return f"+{self.encrypted_with:02x}:{base64.b64encode(self.encrypted_key).decode()}"
        return (f"{self.key:02x}" if self.action == _USE else "-") + force


def parse_command(name: str, body: str) -> KeyCommand | None:
    """Return the command in a durable event, or None if this version does not know it."""
    subject = name.removeprefix(PREFIX)
    force = body.endswith(_FORCE)
    try:
        if subject == _USE:
            return KeyCommand(_USE, _parse_id(body.removesuffix(_FORCE)), force)
        if body.removesuffix(_FORCE) == "-":
            return KeyCommand("remove", _parse_id(subject), force)
        encrypted_with, _, encoded = body.removeprefix("+").partition(":")
        if body.startswith("+"):
            encrypted_key = base64.b64decode(encoded, validate=True)
            return KeyCommand("install", _parse_id(subject), False, _parse_id(encrypted_with), encrypted_key)
    except ValueError, binascii.Error:
        pass
    return None


def create_install(key: bytes, ring: KeyRing, cluster: str, nonce: bytes) -> KeyCommand:
    """Return the command to add `key`, encrypted with the first key of the ring.

    `ring` has the current keys of all members, and `nonce` is `NONCE_BYTES` random bytes.
    """
    new = key_id(key)
    encrypted = _cipher(ring.keys[0], cluster).encrypt(nonce, key, _associated_data(new, cluster))
    return KeyCommand("install", new, False, key_id(ring.keys[0]), nonce + encrypted)


def decrypt_key(command: KeyCommand, ring: KeyRing, cluster: str) -> bytes | None:
    """Return the key that a command adds, or None if no key of the ring decrypts it."""
    if (ring_key := ring.by_id().get(command.encrypted_with)) is None:
        return None
    nonce = command.encrypted_key[:NONCE_BYTES]
    encrypted = command.encrypted_key[NONCE_BYTES:]
    try:
        key = _cipher(ring_key, cluster).decrypt(nonce, encrypted, _associated_data(command.key, cluster))
    except InvalidTag, ValueError:
        return None
    return key if len(key) == KEY_BYTES and key_id(key) == command.key else None


def _cipher(key: bytes, cluster: str) -> AESGCM:
    return AESGCM(frame_key(key, _SALT, cluster.encode()))


def _associated_data(key: int, cluster: str) -> bytes:
    return bytes((key,)) + cluster.encode()


def _parse_id(text: str) -> int:
    (ident,) = bytes.fromhex(text)
    return ident
