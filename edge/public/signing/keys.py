"""The keys that verify signed URLs, from a JWKS file (RFC 7517).

| kty | algorithm |
| --- | --- |
| oct, 32 bytes or more | HS256 |
| EC, P-256 | ES256 |
| OKP, Ed25519 | EdDSA |

Each key is used with its one algorithm only, whatever the header of a token says. Keys for encryption are left out.
"""

import base64
import binascii
import hashlib
import re
import secrets
from collections.abc import Mapping
from typing import Any, NamedTuple

import msgspec
from cryptography.hazmat.primitives.asymmetric import ec, ed25519
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat
from jwt import PyJWK
from jwt.algorithms import ECAlgorithm, HMACAlgorithm, OKPAlgorithm
from jwt.exceptions import PyJWTError

from edge.model import ConfigError
from edge.net.text_files import SAVE_AS_UTF8, decode_text, read_bytes

FIELD = "signing.keys_file"
KEYS_MAX = 16
SECRET_BYTES = 32  # minimum for HS256 (RFC 7518 §3.2)
ALGORITHMS = {"oct": "HS256", "EC": "ES256", "OKP": "EdDSA"}
# RFC 7518 §4.1, §5.1
_JWE_ALGORITHM = re.compile(r"dir|A\d{3}(GCM|KW|CBC).*|(ECDH-ES|RSA-OAEP|RSA1_5|PBES2).*")
_HINT = "create a key with `edge keygen --jwks HS256`"


class Key(NamedTuple):
    """One key."""

    kid: str  # may be empty
    algorithm: str
    verify_key: Any
    sign_key: Any  # None if the file has only the public key
    salt: str = ""  # only Akamai's keys have one

    @property
    def material(self) -> bytes:
        """The bytes of `verify_key`, which are the same in every file that has the key."""
        key = self.verify_key
        return (
            key + self.salt.encode()
            if isinstance(key, bytes)
            else key.public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)
        )

    @property
    def fingerprint(self) -> str:
        """See `fingerprint_of`."""
        return fingerprint_of(self.material)

    @property
    def ident(self) -> str:
        """By which operators name it."""
        return self.kid or self.fingerprint


def fingerprint_of(material: bytes) -> str:
    """Stands for `Key.material` in logs and lists."""
    return hashlib.sha256(b"edge signing key " + material).hexdigest()[:16]


def read_keys(path: str, field: str = FIELD) -> tuple[Key, ...]:
    """Read the keys in a file; `field` is the setting that names it.

    Raises:
        ConfigError: the file cannot be read, or has an invalid or unsupported key.
    """
    return parse_keys(read_bytes(path, field), path, field)


def read_signing_key(path: str, key_id: str | None, field: str) -> Key:
    """The private key with this id in a file, or the first one.

    Raises:
        ConfigError: there is none.
    """
    matching = [
        key for key in read_keys(path, field) if key.sign_key is not None and key_id in (None, key.kid)
    ]
    if not matching:
        which = f"no private key with the id {key_id}" if key_id else "public keys only"
        raise ConfigError(field, f"{path} has {which}", "pass the file that `edge keygen --jwks` created")
    return matching[0]


def parse_keys(content: bytes, path: str, field: str) -> tuple[Key, ...]:
    """The keys in the contents of a file.

    Raises:
        ConfigError: one is invalid or unsupported.
    """
    try:
        found = msgspec.json.decode(decode_text(content))
    except UnicodeDecodeError:
        raise ConfigError(field, f"{path} is not UTF-8 text", SAVE_AS_UTF8) from None
    except (msgspec.DecodeError, RecursionError) as error:
        raise ConfigError(field, f"{path} is not JSON: {error}", _HINT) from None
    listed = found.get("keys") if isinstance(found, dict) else None
    if not isinstance(listed, list) or not 1 <= len(listed) <= KEYS_MAX:
        raise ConfigError(field, f"{path} must contain a list of 1 to {KEYS_MAX} keys", _HINT)
    keys = tuple(
        parse_key(jwk, f"{path}, key {number}", field)
        for number, jwk in enumerate(listed, 1)
        if not is_for_encryption(jwk)
    )
    if not keys:
        raise ConfigError(field, f"{path} has only keys for encryption", _HINT)
    named = [key.kid for key in keys if key.kid]
    if len(set(named)) < len(named):
        raise ConfigError(field, f"{path} has two keys with the same kid", "give each key its own")
    return keys


def new_key(algorithm: str) -> dict[str, Any]:
    """Create a private key, as JWK."""
    jwk: dict[str, Any]
    if algorithm == "HS256":
        jwk = HMACAlgorithm.to_jwk(secrets.token_bytes(SECRET_BYTES), as_dict=True)
        jwk.pop("key_ops", None)
    elif algorithm == "ES256":
        jwk = ECAlgorithm.to_jwk(ec.generate_private_key(ec.SECP256R1()), as_dict=True)
    else:
        jwk = OKPAlgorithm.to_jwk(ed25519.Ed25519PrivateKey.generate(), as_dict=True)
    return {**jwk, "kid": secrets.token_hex(4), "alg": algorithm, "use": "sig"}


def public_part(jwk: Mapping[str, Any]) -> dict[str, Any]:
    """The public part of a private key.

    Raises:
        ConfigError: the key is symmetric.
    """
    if jwk.get("kty") == "oct":
        raise ConfigError("--public", "a symmetric key has no public part", "create an ES256 or EdDSA key")
    return {name: value for name, value in jwk.items() if name not in ("d", "key_ops")}


def is_for_encryption(jwk: Any) -> bool:
    """Whether a key says so by its use, its operations or its algorithm (RFC 7517 §4.2 to §4.4)."""
    if not isinstance(jwk, dict):
        return False
    operations = jwk.get("key_ops")
    if isinstance(operations, list) and operations:
        return "sign" not in operations and "verify" not in operations
    return jwk.get("use") == "enc" or bool(_JWE_ALGORITHM.fullmatch(str(jwk.get("alg"))))


def parse_key(jwk: Any, where: str, field: str) -> Key:
    """One JWK; `where` names it in errors.

    Raises:
        ConfigError: it is invalid or unsupported.
    """
    kind = jwk.get("kty") if isinstance(jwk, dict) else None
    algorithm = ALGORITHMS.get(kind) if isinstance(kind, str) else None
    if algorithm is None or jwk.get("alg", algorithm) != algorithm:
        raise ConfigError(field, f"{where} has an unsupported type", "use HS256, ES256 or EdDSA (Ed25519)")
    if not isinstance(jwk.get("kid", ""), str):
        raise ConfigError(field, f"{where} has a kid that is not a string", _HINT)
    if kind == "oct" and _secret_bytes(jwk.get("k")) < SECRET_BYTES:
        raise ConfigError(field, f"{where} is shorter than {SECRET_BYTES} bytes", _HINT)
    if kind == "EC" and jwk.get("crv") != "P-256":
        raise ConfigError(
            field, f"{where} does not use the curve P-256", "use HS256, ES256 or EdDSA (Ed25519)"
        )
    if kind == "OKP" and jwk.get("crv") != "Ed25519":
        raise ConfigError(
            field, f"{where} does not use the curve Ed25519", "use HS256, ES256 or EdDSA (Ed25519)"
        )
    try:
        key = PyJWK(dict(jwk), algorithm).key
        check = key.public_key() if kind != "oct" and "d" in jwk else key
    except (PyJWTError, ValueError, TypeError) as error:
        raise ConfigError(field, f"{where} is invalid ({type(error).__name__})", _HINT) from None
    return Key(jwk.get("kid", ""), algorithm, check, key if kind == "oct" or "d" in jwk else None)


def _secret_bytes(text: Any) -> int:
    try:
        return len(base64.urlsafe_b64decode(f"{text}==")) if isinstance(text, str) else 0
    except binascii.Error, ValueError:
        return 0
