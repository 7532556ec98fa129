"""Adds keys to the contents of a JWKS file, and removes them. All else in the file stays."""

from typing import Any

import msgspec

from edge.model import ConfigError
from edge.net.text_files import decode_text
from edge.public.signing.keys import Key, is_for_encryption, parse_key, parse_keys

_PUBLIC_FIELDS = ("kty", "crv", "x", "y", "kid", "alg", "use")


class LastKeyError(ConfigError):
    """A removal would leave a file without a key."""


def public_keys(content: bytes, name: str, field: str) -> list[tuple[Key, dict[str, Any]]]:
    """The keys of a JWKS, each with the fields that nodes need.

    Raises:
        ConfigError: one is invalid, or secret.
    """
    keys = parse_keys(content, name, field)
    if any(key.sign_key is not None for key in keys):
        hint = "use what `edge keygen --public` prints, or put a secret into each node's keys file yourself"
        raise ConfigError(field, f"{name} has a private or HS256 key, which is never sent to nodes", hint)
    listed = [jwk for jwk in msgspec.json.decode(decode_text(content))["keys"] if not is_for_encryption(jwk)]
    return [
        (key, {part: jwk[part] for part in _PUBLIC_FIELDS if part in jwk})
        for key, jwk in zip(keys, listed, strict=True)
    ]


def with_key(content: bytes, path: str, key_id: str, jwk: str) -> bytes:
    """The contents with a JWK in place of the key with an id; without that key if `jwk` is empty.

    Raises:
        LastKeyError: it has no other key.
        ConfigError: the file is invalid, or would be.
    """
    field = f"signing key {key_id}"
    present = [key.fingerprint for key in parse_keys(content, path, field) if key.ident == key_id]
    added = public_keys(b'{"keys": [%b]}' % jwk.encode(), "the order", field) if jwk else []
    if present == [key.fingerprint for key, _ in added]:
        return content  # which may have the private part, for renewals
    document = msgspec.json.decode(decode_text(content))
    kept = [
        listed
        for listed in document["keys"]
        if is_for_encryption(listed) or parse_key(listed, path, field).ident != key_id
    ]
    if not added and all(map(is_for_encryption, kept)):
        raise LastKeyError(field, f"is the only key in {path}", "add another one first")
    document["keys"] = kept + [fields for _, fields in added]
    changed = msgspec.json.format(msgspec.json.encode(document)) + b"\n"
    parse_keys(changed, path, field)
    return changed
