"""Gives a new host the keys that are in use, which commands may have changed since `edge init` wrote its folder.

They are encrypted with the join key, which `edge init` gives to nodes only, and which never crosses the network. A node
without that file beside its keys file hands over nothing.
"""

import secrets
from pathlib import Path

import msgspec
from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from edge.config import Config
from edge.wire.keys import parse_key

HANDOVER_PATH = "/v1/keys/handover"
JOIN_KEY = "join.key"
CLUSTER_KEY = "cluster.key"
ADMIN_TOKEN = "admin.token"  # noqa: S105  (a file)
PUBLIC_KEYS = "keys.json"
_NONCE_BYTES = 12


def encrypt_keys(config: Config) -> str:
    """This node's key files, for `decrypt_keys`.

    Raises:
        OSError, ValueError: there is no valid join key, or a file cannot be read.
    """
    cipher = _cipher(Path(config.gossip.keys_file).with_name(JOIN_KEY).read_text("ascii"))
    paths = {
        CLUSTER_KEY: config.gossip.keys_file,
        ADMIN_TOKEN: config.admin.token_file,
        PUBLIC_KEYS: config.signing.keys_file,
    }
    files = {name: Path(path).read_bytes() for name, path in paths.items() if path}
    nonce = secrets.token_bytes(_NONCE_BYTES)
    return (nonce + cipher.encrypt(nonce, msgspec.json.encode(files), None)).hex()


def decrypt_keys(text: str, join_key: str) -> dict[str, bytes]:
    """The key files by their names; none if the text was not encrypted with that join key."""
    try:
        data = bytes.fromhex(text)
        plain = _cipher(join_key).decrypt(data[:_NONCE_BYTES], data[_NONCE_BYTES:], None)
        files = msgspec.json.decode(plain, type=dict[str, bytes])
    except InvalidTag, ValueError:
        return {}
    return {name: files[name] for name in (CLUSTER_KEY, ADMIN_TOKEN, PUBLIC_KEYS) if name in files}


def _cipher(join_key: str) -> AESGCM:
    return AESGCM(parse_key(join_key.strip()) or b"")  # raises ValueError for an invalid one
