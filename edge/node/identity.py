"""The identity of a node in the cluster: its name, the cluster's keys, and the node's own key for signatures."""

import pathlib
import secrets

from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.serialization import (
    Encoding,
    NoEncryption,
    PrivateFormat,
    load_pem_private_key,
)

from edge.config import Config
from edge.gossip.node import Identity
from edge.gossip.trust.signatures import UNSIGNED, Signing
from edge.model import KEY_BYTES, ConfigError, Member
from edge.net.key_files import create_key_file
from edge.net.text_files import SMALL_MAX_BYTES, read_bytes, read_text
from edge.wire.frame import SESSION_BYTES
from edge.wire.keys import KeyRing
from edge.wire.signatures import Signer

_FIELD = "identity.file"
_HINT = "create one with `edge keygen --identity FILE`, or name a file that does not exist yet"


def create_identity(config: Config, member: Member, wall_offset_s: float) -> Identity:
    """Read or create everything that identifies this node. `wall_offset_s` is Unix time minus monotonic time.

    Raises:
        ConfigError: a key file cannot be read or created.
    """
    return Identity(
        member=member,
        cluster=config.node.cluster,
        ring=read_ring(config),
        session=secrets.token_bytes(SESSION_BYTES),
        wall_offset_s=wall_offset_s,
        signing=_signing(config),
    )


def create_identity_file(path: str, field: str) -> bytes:
    """Create a key, write it to a new file that only its owner can read, and return its 32 bytes.

    Raises:
        ConfigError: the file exists or cannot be written.
    """
    secret = secrets.token_bytes(KEY_BYTES)
    pem = Ed25519PrivateKey.from_private_bytes(secret).private_bytes(
        Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()
    )
    create_key_file(path, pem, field)
    return secret


def read_key_file(path: str, field: str) -> bytes:
    """Read the 32 bytes of the key in a file.

    Raises:
        ConfigError: the file cannot be read or has no Ed25519 key.
    """
    try:
        key = load_pem_private_key(read_bytes(path, field), None)
    except ValueError, TypeError, UnsupportedAlgorithm:
        raise ConfigError(field, f"{path} is not a private key in PEM", _HINT) from None
    if not isinstance(key, Ed25519PrivateKey):
        raise ConfigError(field, f"{path} is not an Ed25519 key", _HINT)
    return key.private_bytes_raw()


def _signing(config: Config) -> Signing:
    identity = config.identity
    if identity.signatures == "off":
        return UNSIGNED
    if not identity.file:
        secret = secrets.token_bytes(KEY_BYTES)
    elif pathlib.Path(identity.file).exists():
        secret = read_key_file(identity.file, _FIELD)
    else:
        secret = create_identity_file(identity.file, _FIELD)
    return Signing(Signer(secret, config.node.cluster), identity.signatures, identity.pin_s)


def read_ring(config: Config) -> KeyRing:
    """Read the cluster's keys; without a keys file, derive a key from the cluster's name, which is not secret.

    Raises:
        ConfigError: the file cannot be read or is invalid.
    """
    if not config.gossip.keys_file:
        return KeyRing.insecure(config.node.cluster)
    text = read_text(config.gossip.keys_file, "gossip.keys_file", SMALL_MAX_BYTES)
    return KeyRing.parse(text, config.gossip.keys_file)
