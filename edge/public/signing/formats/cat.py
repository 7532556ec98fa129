"""The Common Access Token (CTA-5007): a CBOR Web Token (RFC 8392) in base64url, with one MAC or signature."""

import base64
import glob
from collections.abc import Sequence
from typing import Any, Literal, NamedTuple
from urllib.parse import unquote

import cbor2
import msgspec
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

from edge.config import SigningConfig
from edge.public.signing.conditions import Condition, Conditions, UriPart, globbed
from edge.public.signing.container import Container, parse_container
from edge.public.signing.keys import Key
from edge.public.signing.token import FOREVER, Grant, Summary, Time, TokenError, check_parties
from edge.state.orders.revocations import holder_of

_MAC0 = 17
_SIGN1 = 18
_TAGS = (_MAC0, _SIGN1, 61, 64, 259)  # also CWT, and those with which JavaScript marks bytes and maps
_ITEMS_MAX = 200

# Header parameters
_ALG = 1
_CRIT = 2
_KID = 4

_ALGORITHMS = {"HS256": 5, "ES256": -7, "EdDSA": -8, "PS256": -37}
_CLAIMS = {
    1: "iss",
    2: "sub",
    3: "aud",
    4: "exp",
    5: "nbf",
    308: "catreplay",
    310: "catv",
    312: "catu",
    313: "catm",
}
_NO_RESTRICTIONS = (6, 7, 320, 322, 323)  # iat, cti, catifdata, catif, catr
_TEXT_MATCHES = {0: "{}", 1: "{}*", 2: "*{}", 3: "*{}*"}  # exact, prefix, suffix, contains
_REGEX_MATCH = 4


class _Claims(msgspec.Struct):
    iss: str = ""
    sub: str = ""
    aud: str | list[str] | None = None
    exp: Time = FOREVER
    nbf: Time = 0.0
    catreplay: Literal[0] = 0  # it may be used more than once
    catv: Literal[1] = 1
    catu: dict[int, dict[int, Any]] = {}
    catm: list[str] | None = None


class _Message(NamedTuple):
    protected: bytes
    unprotected: dict[Any, Any]
    payload: bytes
    signature: bytes


def summarize(fields: str) -> Summary:
    """See `Format`."""
    payload = _message(fields).payload
    return _summarize(payload, _claims(payload))


def verify(fields: str, keys: Sequence[Key], config: SigningConfig, uri: str) -> Grant:  # noqa: ARG001
    """See `Format`."""
    message = _message(fields)
    header = _load(message.protected)
    if not isinstance(header, dict) or _CRIT in header:
        raise TokenError("claim")
    if not (fits := [key for key in keys if _ALGORITHMS[key.algorithm] == header.get(_ALG)]):
        raise TokenError("key")
    if not (key := next((key for key in fits if _has_signed(key, message, header.get(_KID))), None)):
        raise TokenError("signature")
    claims = _claims(message.payload)
    if claims.catm is not None and "GET" not in claims.catm:
        raise TokenError("claim")
    check_parties(claims.iss, claims.aud, config)
    try:
        conditions = [
            Condition(UriPart(part), _match(*match))
            for part, matches in claims.catu.items()
            for match in matches.items()
        ]
    except ValueError:
        raise TokenError("container") from None
    return _summarize(message.payload, claims).grant(Conditions((tuple(conditions),)), key, config)


def _message(fields: str) -> _Message:
    value = unquote(fields.partition("&")[0].partition("=")[2]).rstrip("=")
    try:
        data = base64.b64decode(value + "=" * (-len(value) % 4), b"-_", validate=True)
        return msgspec.convert(_load(data), _Message, builtin_types=(bytes,))
    except ValueError, msgspec.ValidationError:
        raise TokenError("malformed") from None


def _load(data: bytes) -> Any:
    """Decode a little CBOR. Other tags are refused first: with references, a few bytes could take the decoder hours."""
    at = 0
    items = 0
    while at < len(data):
        major, argument = divmod(data[at], 32)
        at = at + 1
        items = items + 1
        if argument >= 24:
            size = 1 << argument - 24 if argument < 28 else 0
            at, argument = at + size, int.from_bytes(data[at : at + size])
        if items > _ITEMS_MAX or (major == 6 and argument not in _TAGS):
            raise TokenError("malformed")
        at += argument if major in (2, 3) else 0  # strings
    try:
        return cbor2.loads(data if at == len(data) else b"", tag_hook=lambda tag, _: tag.value)
    except cbor2.CBORDecodeError, ValueError, TypeError, MemoryError:
        raise TokenError("malformed") from None


def _has_signed(key: Key, message: _Message, kid: Any) -> bool:
    """The id of a key is only a hint (RFC 9052 §3.1), so each key is tried under the one that the token names."""
    from cwt import COSE, COSEKey, CWTError  # noqa: PLC0415  (importing it is slow, and few nodes need it)

    try:
        if key.algorithm == "HS256":
            tag = _MAC0
            own = COSEKey.from_symmetric_key(key.verify_key, key.algorithm, kid)
        else:
            pem = key.verify_key.public_bytes(Encoding.PEM, PublicFormat.SubjectPublicKeyInfo)
            tag = _SIGN1
            own = COSEKey.from_pem(pem, key.algorithm, kid)
        COSE.new().decode(cbor2.CBORTag(tag, list(message._replace(unprotected={}))), own)
    except CWTError, ValueError, TypeError:
        return False
    return True


def _claims(payload: bytes) -> _Claims:
    try:
        found = msgspec.convert(_load(payload), dict[int, Any])
        named = {_CLAIMS[key]: value for key, value in found.items() if key not in _NO_RESTRICTIONS}
        return msgspec.convert(named, _Claims)
    except KeyError, TokenError, msgspec.ValidationError:
        raise TokenError("claim") from None


def _summarize(payload: bytes, claims: _Claims) -> Summary:
    return Summary(holder_of(payload, claims.sub), claims.nbf, claims.exp)


def _match(kind: int, value: Any) -> Container:
    match value:
        case str(text) if kind in _TEXT_MATCHES:
            return globbed(_TEXT_MATCHES[kind].format(glob.escape(text)))
        case [str(expression)] if kind == _REGEX_MATCH:
            return parse_container(f"regex:{expression}")
    raise ValueError(kind)
