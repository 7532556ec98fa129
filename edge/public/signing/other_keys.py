"""Keys files in the forms in which other CDNs have them: secrets in hexadecimal digits, and public keys in PEM."""

import re

from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.hazmat.primitives.serialization import load_pem_public_key

from edge.config.signing import RFC_9246, KeysFile
from edge.model import ConfigError
from edge.net.text_files import decode_text
from edge.public.signing.keys import KEYS_MAX, Key, parse_keys

_SECRET = re.compile(r"((?:[0-9A-Fa-f]{2})+)(?:\s+salt=(\S+))?")
_PEM_START = "-----BEGIN "
_RSA_BITS_MIN = 2048
# Akamai's keys for video have at most 32 digits. One token is enough to find a very short key by trying all.
_DIGITS_MIN = {"akamai": 16, "cat": 32}


def parse_keys_for(file: KeysFile, content: bytes, field: str) -> tuple[Key, ...]:
    """The keys in a file, in a form that fits the format of its tokens.

    Raises:
        ConfigError: there are none or too many, or one is invalid. The message has no secret.
    """
    if file.format == RFC_9246:
        return parse_keys(content, file.path, field)
    try:
        text = decode_text(content)
    except UnicodeDecodeError:
        raise ConfigError(field, f"{file.path} is not text", "save it as UTF-8") from None
    if file.format == "cat" and text.lstrip().startswith("{"):
        return parse_keys(content, file.path, field)
    if file.format == "cloudfront" or (file.format == "cat" and _PEM_START in text):
        blocks = enumerate(text.split(_PEM_START)[1:], 1)
        form = "public keys in PEM"
        keys = [
            _public_key(_PEM_START + block, f"{file.path}, key {number}", field) for number, block in blocks
        ]
    else:
        lines = enumerate(map(str.strip, text.split("\n")), 1)
        form = "keys in hexadecimal digits"
        keys = [
            _secret(line, _DIGITS_MIN[file.format], f"{file.path}, line {number}", field)
            for number, line in lines
            if line[:1] not in "#"
        ]
    if not 1 <= len(keys) <= KEYS_MAX:
        raise ConfigError(
            field, f"{file.path} has {len(keys)} keys", f"{file.format} needs 1 to {KEYS_MAX} {form}"
        )
    return tuple(keys)


def _secret(line: str, digits_min: int, where: str, field: str) -> Key:
    if not (found := _SECRET.fullmatch(line)) or len(found[1]) < digits_min:
        hint = (
            f"write an even number of hexadecimal digits, at least {digits_min}; "
            "then a space and salt=TEXT if there is one"
        )
        raise ConfigError(field, f"{where} is no key", hint)
    return Key("", "HS256", bytes.fromhex(found[1]), None, found[2] or "")


def _public_key(pem: str, where: str, field: str) -> Key:
    try:
        key = load_pem_public_key(pem.encode())
    except ValueError, UnsupportedAlgorithm:
        hint = "`openssl pkey -pubout -in FILE` prints that of a private key"
        raise ConfigError(field, f"{where} is no public key in PEM", hint) from None
    if isinstance(key, rsa.RSAPublicKey) and key.key_size >= _RSA_BITS_MIN:
        return Key("", "PS256", key, None)
    if isinstance(key, ec.EllipticCurvePublicKey) and isinstance(key.curve, ec.SECP256R1):
        return Key("", "ES256", key, None)
    raise ConfigError(
        field, f"{where} has an unsupported type", f"use RSA with {_RSA_BITS_MIN} bits or more, or P-256"
    )
