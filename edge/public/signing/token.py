"""Creates and verifies tokens: JWTs (RFC 7519) with the claims of RFC 9246.

A token with an unsupported restriction is refused: `cdniip` (the viewer's address), `jti` (valid for a single request,
which cannot play a stream), and unknown claims that `cdnicrit` lists.
"""

import base64
import re
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import lru_cache
from typing import Annotated, Any, NamedTuple

import msgspec
from jwt import Key as BoundKey
from jwt import PyJWS
from jwt.exceptions import InvalidSignatureError, PyJWTError
from msgspec import Meta, Struct

from edge.config import SigningConfig
from edge.public.signing.conditions import Conditions
from edge.public.signing.container import Container, ContainerError, parse_container
from edge.public.signing.keys import Key, fingerprint_of
from edge.state.orders.revocations import Holder, Id, subscriber_id, token_id

TOKEN_MAX = 3072  # characters; cookies end at 4,096 bytes (RFC 6265 §6.1)
REASONS = {
    "missing": "is missing",
    "malformed": "does not have the format that this path needs",
    "key": "uses an unknown key",
    "signature": "has an invalid signature",
    "claim": "lacks a claim, or has an unsupported one",
    "container": "has an unsupported URI container",
    "issuer": "has an unknown issuer",
    "audience": "is for another audience",
    "early": "is not valid yet",
    "expired": "has expired",
    "uri": "is not valid for this URI",
    "revoked": "is revoked",
}
_SUPPORTED = frozenset(
    ("iss", "aud", "exp", "nbf", "iat", "sub", "cdniv", "cdnicrit", "cdniuc", "cdniets", "cdnistt", "cdnistd")
)
RENEW_BY_COOKIE = 1  # value of `cdnistt`: viewers get renewed tokens as cookies
_COMPACT = re.compile(r"[\w-]+\.[\w-]+\.[\w-]+", re.ASCII)
# A lookahead, so that matches can overlap: in a URL, the text before a JWT may also begin with "ey".
_IN_TEXT = re.compile(r"(?<![\w-])(?=(ey[\w-]++=*+\.(ey[\w-]++)=*+\.))", re.ASCII)
FOREVER = 2.0**53
_jws = PyJWS()


class TokenError(ValueError):
    """A token is invalid; `reason` is a key of `REASONS`. It has a `holder` if its signature is valid."""

    def __init__(self, reason: str, holder: Holder | None = None) -> None:
        super().__init__(REASONS[reason])
        self.reason = reason
        self.holder = holder


Time = Annotated[float, Meta(ge=0, le=FOREVER)]
Scope = Container | Conditions


class _Claims(Struct, frozen=True):
    cdniuc: str
    exp: Time = FOREVER
    nbf: Time = 0.0
    iss: str = ""
    aud: str | list[str] | None = None
    cdniv: int = 1
    cdnicrit: str = ""
    cdniip: Any = None
    jti: Any = None
    cdnistt: int = 0
    cdniets: Annotated[float, Meta(gt=0, le=FOREVER)] | None = None
    cdnistd: Annotated[int, Meta(ge=0)] = 0
    sub: Any = None
    edge_id: Id | None = None  # a renewed token keeps the id of the first one


class _Header(Struct, frozen=True):
    alg: str
    kid: str = ""
    crit: Any = None
    b64: bool = True


@dataclass(frozen=True, slots=True)
class Renewal:
    """How viewers get new tokens while they watch (RFC 9246 §2.1.12 to §2.1.14)."""

    lifetime_s: float  # of the new token
    depth: int  # number of path segments that the cookie is for; 0: it is for all paths
    claims: bytes  # of the old token


@dataclass(frozen=True, slots=True)
class Grant:
    """The content of a valid token. Times are seconds since 1970, extended by `signing.leeway_s`."""

    container: Scope
    valid_from: float
    valid_until: float
    expires: float  # without the leeway
    renewal: Renewal | None = None  # None: the token is not renewed
    key: bytes = field(default=b"", repr=False)  # `Key.material` of the one that has verified it
    holder: Holder = Holder()  # noqa: RUF009  (a tuple)
    session_s: int = 0  # by how much a session that it begins outlasts it; 0 for the token of a session
    key_reference: str = ""  # see `TokenUse.record`

    def for_session(self, session_s: int) -> Grant:
        """The same for some more seconds. It begins no further session."""
        valid_until = self.valid_until + session_s
        expires = self.expires + session_s
        return replace(self, valid_until=valid_until, expires=expires, session_s=0)


class Summary(NamedTuple):
    """What a token of any format says about itself. Times are seconds since 1970."""

    holder: Holder
    begins: float
    expires: float

    def grant(self, scope: Scope, key: Key, config: SigningConfig, renewal: Renewal | None = None) -> Grant:
        """The grant of the token, once a key has verified it."""
        valid_from = self.begins - config.leeway_s
        valid_until = self.expires + config.leeway_s
        material = key.material
        return Grant(
            scope,
            valid_from,
            valid_until,
            self.expires,
            renewal,
            material,
            self.holder,
            key_reference=fingerprint_of(material),
        )


def summarize_jwt(text: str) -> Summary | None:
    """The first JWT in a text. Its signature is not checked. One that is renewed never expires."""
    for found in _IN_TEXT.finditer(text):
        with suppress(ValueError, msgspec.DecodeError, RecursionError):
            claims = msgspec.json.decode(base64.urlsafe_b64decode(found[2] + "=="), type=_Claims)
            summary = _summarize(found[1], claims)
            return summary._replace(expires=FOREVER) if claims.cdnistt == RENEW_BY_COOKIE else summary
    return None


def check_parties(issuer: str, audience: str | list[str] | None, config: SigningConfig) -> None:
    """Check the claims `iss` and `aud`.

    Raises:
        TokenError: one of them does not match the settings.
    """
    if config.issuers and issuer not in config.issuers:
        raise TokenError("issuer")
    audiences = [audience] if isinstance(audience, str) else audience
    if audiences is not None and config.audience not in audiences:
        raise TokenError("audience")


def has_compact_form(token: str) -> bool:
    """Whether a token is three parts of base64url and nothing else. One with padding is valid, too."""
    return _COMPACT.fullmatch(token) is not None


def verify_token(token: str, keys: Sequence[Key], config: SigningConfig) -> Grant:
    """Check everything except the time and the URI.

    Raises:
        TokenError: the token is invalid.
    """
    if len(token) > TOKEN_MAX or token.count(".") != 2:
        raise TokenError("malformed")
    known = _parse_header(token.partition(".")[0])
    if known.crit is not None or not known.b64:
        raise TokenError("claim")
    fits = [key for key in keys if key.algorithm == known.alg and (not known.kid or key.kid == known.kid)]
    if not fits:
        raise TokenError("key")
    return _check_claims(token, *_verify_signature(token, fits), config)


def renew_token(renewal: Renewal, grant: Grant, key: Key, now: float) -> tuple[str, Grant]:
    """A token like the old one that expires later, and what it grants."""
    claims = msgspec.json.decode(renewal.claims)
    expires = int(now + renewal.lifetime_s)
    changed = {
        "exp": expires,
        "edge_id": grant.holder.token_id,
        **({"iat": int(now)} if "iat" in claims else {}),
    }
    later = replace(
        grant,
        valid_until=expires + grant.valid_until - grant.expires,
        expires=expires,
        key_reference=key.fingerprint,
    )
    return create_token(claims | changed, key), later


def create_token(claims: dict[str, Any], key: Key) -> str:
    """Create a token with these claims."""
    header = {"kid": key.kid} if key.kid else None
    return _jws.encode(msgspec.json.encode(claims), _bind(key.sign_key, key.algorithm), headers=header)


def _bind(key: Any, algorithm: str) -> BoundKey:
    """For a secret, `load` is slow: it tries to read it as a public key."""
    return BoundKey.from_secret(key) if algorithm == "HS256" else BoundKey.load(key, algorithm)


@lru_cache(maxsize=64)
def _parse_header(encoded: str) -> _Header:
    """All tokens of one key have the same header."""
    try:
        return msgspec.convert(_jws.get_unverified_header(f"{encoded}.."), _Header)
    except PyJWTError, msgspec.ValidationError, ValueError:
        raise TokenError("malformed") from None


def _verify_signature(token: str, keys: Sequence[Key]) -> tuple[bytes, Key]:
    for key in keys:
        try:
            payload: bytes = _jws.decode(token, _bind(key.verify_key, key.algorithm))
        except InvalidSignatureError:
            continue
        except PyJWTError, ValueError:
            raise TokenError("malformed") from None
        return payload, key
    raise TokenError("signature")


def _check_claims(token: str, payload: bytes, key: Key, config: SigningConfig) -> Grant:
    try:
        claims = msgspec.json.decode(payload, type=_Claims)
    except msgspec.DecodeError, UnicodeDecodeError, RecursionError:
        raise TokenError("claim") from None
    critical = [name.strip() for name in claims.cdnicrit.split(",") if name.strip()]
    restricted = claims.cdniip is not None or claims.jti is not None
    if claims.cdniv != 1 or restricted or not _SUPPORTED.issuperset(critical):
        raise TokenError("claim")
    check_parties(claims.iss, claims.aud, config)
    try:
        allowed = parse_container(claims.cdniuc)
    except ContainerError:
        raise TokenError("container") from None
    renewal = None
    if claims.cdnistt == RENEW_BY_COOKIE and claims.cdniets:
        renewal = Renewal(claims.cdniets, claims.cdnistd, payload)
    return _summarize(token, claims).grant(allowed, key, config, renewal)


def _summarize(token: str, claims: _Claims) -> Summary:
    subscriber = subscriber_id(str(claims.sub)) if isinstance(claims.sub, str | int) else ""
    return Summary(Holder(claims.edge_id or token_id(token), subscriber), claims.nbf, claims.exp)
