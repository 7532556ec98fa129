"""The signed URLs and cookies of Amazon CloudFront: a `Signature`, with a custom `Policy` or a canned one by `Expires`.

`Key-Pair-Id` is not signed, and only says which key to try. All keys are tried instead, so they need no ids.
"""

import base64
import re
from collections.abc import Sequence
from contextlib import suppress
from urllib.parse import unquote

import msgspec
from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, padding, utils
from msgspec import Struct, field

from edge.config import SigningConfig
from edge.public.signing.conditions import Condition, Conditions, UriPart, wildcards
from edge.public.signing.container import Container, uri_digest
from edge.public.signing.keys import Key
from edge.public.signing.token import Grant, Summary, Time, TokenError
from edge.state.orders.revocations import holder_of

_TO_BASE64 = str.maketrans("-_~", "+=/")
_FROM_BASE64 = str.maketrans("+=/", "-_~")
_HASHES: dict[str, type[hashes.HashAlgorithm]] = {"SHA1": hashes.SHA1, "SHA256": hashes.SHA256}
_RESOURCE = re.compile(r"(?:([a-z*?]+)://|(?=\*))([^/\\]+)(/.*?)?(?:\\\?(.*))?")
_WITH_PLAIN_QUERY = re.compile(r"([^\\]*?(?<!://))\?([^/?=\\]+=[^\\]*|\*)")
_BEFORE_QUERY = re.compile(rb"(?<!\\)\\\?")  # as Amazon's examples write it, although that is not JSON


class _Date(Struct, forbid_unknown_fields=True, frozen=True):
    seconds: Time = field(name="AWS:EpochTime")


class _Addresses(Struct, forbid_unknown_fields=True):
    network: str = field(name="AWS:SourceIp")


class _Condition(Struct, forbid_unknown_fields=True, rename="pascal"):
    date_less_than: _Date
    date_greater_than: _Date = _Date(0)
    ip_address: _Addresses | None = None


class _Statement(Struct, forbid_unknown_fields=True, rename="pascal"):
    condition: _Condition
    resource: str = "*"


class _Policy(Struct, forbid_unknown_fields=True, rename="pascal"):
    statement: tuple[_Statement] | _Statement


def create_policy(resource: str, expires: int) -> bytes:
    """A policy without other conditions, byte for byte like a canned one."""
    condition = {"DateLessThan": {"AWS:EpochTime": expires}}
    return msgspec.json.encode({"Statement": [{"Resource": resource, "Condition": condition}]})


def encode(data: bytes) -> str:
    """CloudFront's variant of base64."""
    return base64.b64encode(data).decode().translate(_FROM_BASE64)


def summarize(fields: str) -> Summary:
    """See `Format`."""
    policy, signature = _decode(_values(fields), "")
    return _summarize(_statement(policy), signature)


def verify(fields: str, keys: Sequence[Key], config: SigningConfig, uri: str) -> Grant:
    """See `Format`."""
    policy, signature = _decode(values := _values(fields), uri)
    if "Policy" not in values and not uri:
        raise TokenError("uri")
    if not (algorithm := _HASHES.get(values.get("Hash-Algorithm", "SHA1"))):
        raise TokenError("malformed")
    if not (key := next((key for key in keys if _has_signed(key, policy, signature, algorithm())), None)):
        raise TokenError("signature")
    statement = _statement(policy)
    # Some of Amazon's libraries write this network if they are given none.
    if statement.condition.ip_address not in (None, _Addresses("0.0.0.0/0")):
        raise TokenError("claim")
    scope = _scope(statement.resource) if "Policy" in values else Container(digest=uri_digest(uri))
    return _summarize(statement, signature).grant(scope, key, config)


def _values(fields: str) -> dict[str, str]:
    return {
        name: unquote(value)
        for name, _, value in (parameter.partition("=") for parameter in fields.split("&"))
    }


def _decode(values: dict[str, str], uri: str) -> tuple[bytes, bytes]:
    """The policy and its signature."""
    try:
        signature = base64.b64decode(values["Signature"].translate(_TO_BASE64), validate=True)
        if "Policy" in values:
            return base64.b64decode(values["Policy"].translate(_TO_BASE64), validate=True), signature
        return create_policy(uri, int(values["Expires"])), signature
    except KeyError, ValueError:
        raise TokenError("malformed") from None


def _has_signed(key: Key, policy: bytes, signature: bytes, algorithm: hashes.HashAlgorithm) -> bool:
    scheme = (ec.ECDSA(algorithm),) if key.algorithm == "ES256" else (padding.PKCS1v15(), algorithm)
    try:
        key.verify_key.verify(signature, policy, *scheme)
    except InvalidSignature:
        return False
    return True


def _statement(policy: bytes) -> _Statement:
    try:
        found = msgspec.json.decode(_BEFORE_QUERY.sub(rb"\\\\?", policy), type=_Policy).statement
    except msgspec.DecodeError, UnicodeDecodeError:
        raise TokenError("claim") from None
    return found[0] if isinstance(found, tuple) else found


def _summarize(statement: _Statement, signature: bytes) -> Summary:
    number = int.from_bytes(signature)
    condition = statement.condition
    with suppress(ValueError):
        number, _ = utils.decode_dss_signature(signature)  # with ECDSA, a viewer could change the second one
    holder = holder_of(b"%x" % number, "")
    return Summary(holder, condition.date_greater_than.seconds, condition.date_less_than.seconds)


def _scope(resource: str) -> Conditions:
    """A plain ? is a wildcard. Before `name=` or a last *, it may also begin a query, which must not be empty then."""
    scope = _resource(resource)
    if found := _WITH_PLAIN_QUERY.fullmatch(resource):
        with_query = _resource(rf"{found[1]}\?{'?*' if found[2] == '*' else found[2]}")
        return Conditions(scope.alternatives + with_query.alternatives, scope.authority)
    return scope


def _resource(resource: str) -> Conditions:
    """A wildcard stays within scheme, host, path or query. One at the very end also stands for the later parts."""
    if not (found := _RESOURCE.fullmatch(resource)):
        raise TokenError("container")
    scheme = found[1] or "*"
    host = found[2].lower()
    path = found[3]
    query = found[4]
    path = path or ("*" if host.endswith("*") else "/")
    query = ("*" if path.endswith("*") else "") if query is None else query
    patterns = {UriPart.SCHEME: scheme, UriPart.HOST_AND_PORT: host, UriPart.PATH: path, UriPart.QUERY: query}
    conditions = tuple(
        Condition(part, wildcards(pattern)) for part, pattern in patterns.items() if pattern != "*"
    )
    return Conditions((conditions,), "" if {"*", "?"} & set(scheme + host) else f"{scheme}://{host}")
