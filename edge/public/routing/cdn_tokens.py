"""Tokens for URLs at other CDNs. Each allows everything in the folder of a playlist, because players need its segments.

| kind | made by | field |
| --- | --- | --- |
| `cloudfront` | Amazon CloudFront, custom policy | `Policy`, `Signature`, `Key-Pair-Id` |
| `akamai` | Akamai EdgeAuth 2.0, with an access list | `hdnts` |
| `rfc9246` | URI signing | `URISigningPackage` |
| `rfc9246-path` | URI signing | the same in the folder's path, which players keep for relative URIs |
"""

import functools
import hmac
import math
import re
from collections.abc import Callable
from typing import NamedTuple
from urllib.parse import urlsplit

from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import padding, rsa

from edge.config import TOKEN_FIELD
from edge.config.cdns import CDNS_MAX, Cdn
from edge.model import ConfigError
from edge.net.text_files import SAVE_AS_UTF8, decode_text, read_bytes
from edge.public.signing.container import claim_for_prefix
from edge.public.signing.formats.cloudfront import create_policy, encode
from edge.public.signing.keys import parse_keys
from edge.public.signing.token import create_token

AKAMAI_FIELD = "hdnts"
ISSUER = "edge"  # Traffic Server finds its keys by the claim iss
# The tokens of one folder are the same for so long, because an RSA signature takes a millisecond.
EXPIRES_STEP_S = 300
CACHED_TOKENS = 4096
# Wildcards and separators in policies and access lists. A viewer's path must not widen what the token allows.
_SPECIAL = re.compile(r'[*?"\\]')
_SPECIAL_AT_AKAMAI = re.compile(r'[*?"\\!~&]')

Sign = Callable[[str, int], str]  # folder's URL and Unix time of expiry → fields for the query


class CdnSigner(NamedTuple):
    """Signs the URLs of one CDN, in any process."""

    cdn: Cdn
    key: bytes  # the contents of its key file

    def url(self, url: str, query: str, now: float, expires_max: float = math.inf) -> str:
        """The URL with `query`, and with a token for its whole folder. `now` and `expires_max` are Unix times.

        The token lasts for `signing_ttl_s`, rounded up so that it can be cached, but not beyond `expires_max`.
        """
        expires = (int(now + self.cdn.signing_ttl_s) // EXPIRES_STEP_S + 1) * EXPIRES_STEP_S
        folder, _, name = url.rpartition("/")
        special = _SPECIAL_AT_AKAMAI if self.cdn.signing == "akamai" else _SPECIAL
        folder = special.sub(lambda found: f"%{ord(found[0]):02X}", folder)
        token = _sign_function(self)(f"{folder}/", int(min(expires, expires_max)))
        # A token in the path is attached to the folder's name. The root has none, so there it goes into the query.
        if self.cdn.signing == "rfc9246-path" and urlsplit(folder).path:
            return f"{folder};{token}/{name}?{query}" if query else f"{folder};{token}/{name}"
        return f"{folder}/{name}?{query}&{token}" if query else f"{folder}/{name}?{token}"


def create_signer(cdn: Cdn) -> CdnSigner:
    """The signer of a CDN whose URLs are signed.

    Raises:
        ConfigError: the key file cannot be used.
    """
    signer = CdnSigner(cdn, read_bytes(cdn.signing_key_file, _field(cdn)))
    _sign_function(signer)
    return signer


@functools.lru_cache(maxsize=CDNS_MAX)
def _sign_function(signer: CdnSigner) -> Sign:
    create = {"cloudfront": _cloudfront, "akamai": _akamai}.get(signer.cdn.signing, _rfc9246)
    return functools.lru_cache(maxsize=CACHED_TOKENS)(create(*signer))


def _cloudfront(cdn: Cdn, content: bytes) -> Sign:
    try:
        key = serialization.load_pem_private_key(content, password=None)
    except ValueError, TypeError, UnsupportedAlgorithm:  # not PEM, encrypted, or of an unknown type
        key = None
    if not isinstance(key, rsa.RSAPrivateKey):
        hint = "create one with `openssl genrsa 2048`"
        raise ConfigError(_field(cdn), f"{cdn.signing_key_file} is not a private RSA key in PEM", hint)

    def sign(folder: str, expires: int) -> str:
        policy = create_policy(f"{folder}*", expires)
        signature = key.sign(policy, padding.PKCS1v15(), hashes.SHA1())  # noqa: S303  (as CloudFront wants it)
        return f"Policy={encode(policy)}&Signature={encode(signature)}&Key-Pair-Id={cdn.signing_key_id}"

    return sign


def _akamai(cdn: Cdn, content: bytes) -> Sign:
    try:
        key = bytes.fromhex(decode_text(content))
    except UnicodeDecodeError:
        raise ConfigError(_field(cdn), f"{cdn.signing_key_file} is not UTF-8 text", SAVE_AS_UTF8) from None
    except ValueError:
        key = b""
    if not key:
        hint = "use the key of the Akamai property"
        raise ConfigError(
            _field(cdn), f"{cdn.signing_key_file} does not have an even number of hex digits", hint
        )

    def sign(folder: str, expires: int) -> str:
        token = f"exp={expires}~acl={urlsplit(folder).path}*"
        return f"{AKAMAI_FIELD}={token}~hmac={hmac.digest(key, token.encode(), 'sha256').hex()}"

    return sign


def _rfc9246(cdn: Cdn, content: bytes) -> Sign:
    keys = [key for key in parse_keys(content, cdn.signing_key_file, _field(cdn)) if key.sign_key is not None]
    if not keys:
        hint = "name the file that `edge keygen --jwks` created"
        raise ConfigError(_field(cdn), f"{cdn.signing_key_file} has public keys only", hint)

    def sign(folder: str, expires: int) -> str:
        # No `cdnistt`: a CDN that renews tokens would let viewers play after their own token has expired.
        claims = {"iss": ISSUER, "exp": expires, "cdniv": 1, "cdniuc": claim_for_prefix(folder)}
        return f"{TOKEN_FIELD}={create_token(claims, keys[0])}"

    return sign


def _field(cdn: Cdn) -> str:
    return f"cdns.{cdn.name}.signing_key_file"
