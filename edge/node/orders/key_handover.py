"""Gives a new host the keys that are in use, which commands may have changed since `edge init` wrote its folder.

They are encrypted with the join key, which `edge init` gives to nodes only, and which never crosses the network. A node
without that file beside its keys file hands over nothing.
"""

from pathlib import Path

import msgspec

from edge.config import Config

HANDOVER_PATH = "/v1/keys/handover"
JOIN_KEY = "join.key"
CLUSTER_KEY = "cluster.key"
ADMIN_TOKEN = "admin.token"  # noqa: S105  (a file)
PUBLIC_KEYS = "keys.json"


def encrypt_keys(config: Config) -> str:
    """This node's key files, for `decrypt_keys`.

    Raises:
        OSError, ValueError: there is no valid join key, or a file cannot be read.
    """
    from cryptography.fernet import Fernet  # noqa: PLC0415  (most nodes never need it)

    cipher = Fernet(Path(config.gossip.keys_file).with_name(JOIN_KEY).read_bytes().strip())
    paths = {
        CLUSTER_KEY: config.gossip.keys_file,
        ADMIN_TOKEN: config.admin.token_file,
        PUBLIC_KEYS: config.signing.keys_file,
    }
    files = {name: Path(path).read_bytes() for name, path in paths.items() if path}
    return cipher.encrypt(msgspec.json.encode(files)).decode()


def decrypt_keys(text: str, join_key: str) -> dict[str, bytes]:
    """The key files by their names; none if the text was not encrypted with that join key."""
    from cryptography.fernet import Fernet, InvalidToken  # noqa: PLC0415

    try:
        files = msgspec.json.decode(Fernet(join_key.strip()).decrypt(text), type=dict[str, bytes])
    except InvalidToken, ValueError:
        return {}
    return {name: files[name] for name in (CLUSTER_KEY, ADMIN_TOKEN, PUBLIC_KEYS) if name in files}
