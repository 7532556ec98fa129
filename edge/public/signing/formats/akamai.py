"""Akamai's EdgeAuth 2.0: `st=…~exp=…~acl=/live/*!/clips/*~id=…~data=…~hmac=…`.

The HMAC is that of the fields before it, then of `url=` and the path if there is no access list, then of the salt.

A node that gets a valid token can add `&edge-session=SECONDS.HMAC`, with which it is valid for so much longer.
That field depends only on token, key and setting. So all nodes write the same one, and check it without state.
"""

import hmac
import re
from collections.abc import Sequence
from dataclasses import replace
from urllib.parse import quote_plus, unquote, unquote_plus

from edge.config import SigningConfig
from edge.config.signing import NO_OPTIONS, AkamaiOptions
from edge.http.wrapped_tokens import SESSION_FIELD, unwrap, wrap
from edge.public.signing.conditions import Condition, Conditions, UriPart, wildcards
from edge.public.signing.container import Container, uri_digest
from edge.public.signing.keys import Key
from edge.public.signing.token import TOKEN_MAX, Grant, Summary, TokenError
from edge.state.orders.revocations import holder_of

_TOKEN = re.compile(r"((?:ip|st|exp|acl|id|data)=.*)~hmac=([0-9A-Fa-f]+)")
_ALGORITHMS = {64: "sha256", 40: "sha1", 32: "md5"}  # by the number of digits
_SUPPORTED = frozenset(("st", "exp", "acl", "id", "data"))  # not `ip`
_FIELD_START = re.compile(r"~(?=\w+=)")
_TIME = re.compile("[0-9]{1,15}")
_CONSTANT_DATA = "hdntl"  # Akamai writes it into the tokens of all its own sessions


def summarize(fields: str, options: AkamaiOptions = NO_OPTIONS) -> Summary:
    """See `Format`."""
    return _summarize(*_spellings(fields)[0], options)


def verify(
    fields: str, keys: Sequence[Key], config: SigningConfig, uri: str, options: AkamaiOptions = NO_OPTIONS
) -> Grant:
    """See `Format`."""
    original, has_session, session = fields.partition(SESSION_FIELD)
    grant = _verify_original(original, keys, config, uri, options)
    if not has_session:
        return grant
    if not _TIME.fullmatch(seconds := session.partition(".")[0]):
        raise TokenError("malformed")
    if not hmac.compare_digest(session, _session_value(original, int(seconds), grant.key)):
        raise TokenError("signature")
    # A lower setting shortens sessions. A higher one must not let them outlast their revocations.
    return grant.for_session(min(int(seconds), grant.session_s))


def begin_session(token: str, grant: Grant) -> tuple[str, Grant]:
    """The token of a session and its grant, for a valid wrapped token. One that would get too long stays as it is."""
    form, fields = unwrap(token)
    session = wrap(form, fields + SESSION_FIELD + _session_value(fields, grant.session_s, grant.key))
    return (session, grant.for_session(grant.session_s)) if len(session) <= TOKEN_MAX else (token, grant)


def _session_value(fields: str, session_s: int, key: bytes) -> str:
    """No token begins as the signed text does, so a login service cannot be made to sign it."""
    digest = hmac.digest(key, f"edge session {session_s} {fields}".encode(), "sha256")
    return f"{session_s}.{digest[:16].hex()}"


def _verify_original(
    fields: str, keys: Sequence[Key], config: SigningConfig, uri: str, options: AkamaiOptions
) -> Grant:
    for signed, digits in _spellings(fields):
        values = _values(signed)
        if "acl" not in values and not uri:
            raise TokenError("uri")
        messages = [signed] if "acl" in values else [f"{signed}~url={url}" for url in _signed_urls(uri)]
        if key := next(
            (key for key in keys for message in messages if _has_signed(key, message, digits)), None
        ):
            if not _SUPPORTED.issuperset(values):
                raise TokenError("claim")
            summary = _summarize(signed, digits, options)
            if "acl" not in values:
                return summary.grant(Container(digest=uri_digest(uri)), key, config)
            grant = summary.grant(_access_list(values["acl"]), key, config)
            return replace(grant, session_s=options.session_s)
    raise TokenError("signature")


def _spellings(fields: str) -> list[tuple[str, str]]:
    """The signed text and the HMAC: as they stand, and as they were if someone has percent-encoded them since."""
    value = fields.partition("&")[0].partition("=")[2]
    matches = filter(None, map(_TOKEN.fullmatch, dict.fromkeys((value, unquote(value)))))
    if spellings := [(match[1], match[2].lower()) for match in matches if len(match[2]) in _ALGORITHMS]:
        return spellings
    raise TokenError("malformed")


def _values(signed: str) -> dict[str, str]:
    fields = [field.partition("=")[::2] for field in _FIELD_START.split(signed)]
    if len(values := dict(fields)) < len(fields):  # a viewer may have chosen the text of `data`
        raise TokenError("claim")
    return values


def _summarize(signed: str, digits: str, options: AkamaiOptions) -> Summary:
    values = _values(signed)
    times = (values.get("st", "0"), values.get("exp", ""))
    if not all(map(_TIME.fullmatch, times)):
        raise TokenError("claim")
    data = values.get("data", "")
    subscriber = unquote(values.get("id") or ("" if options.ignores_data or data == _CONSTANT_DATA else data))
    return Summary(holder_of(bytes.fromhex(digits), subscriber), *map(int, times))


def _signed_urls(uri: str) -> set[str]:
    """Path and query: as they are, and as "escape early" writes them in Akamai's libraries for Python and Java."""
    target = "/" + uri.split("/", 3)[-1]
    escaped = re.sub("%..", lambda escape: escape[0].lower(), quote_plus(target, errors="replace"))
    return {target, escaped, escaped.replace("%2a", "*").replace("~", "%7e")}


def _has_signed(key: Key, message: str, digits: str) -> bool:
    salted = f"{message}~salt={key.salt}" if key.salt else message
    digest = hmac.digest(key.verify_key, salted.encode(errors="replace"), _ALGORITHMS[len(digits)])
    return hmac.compare_digest(digest.hex(), digits)


def _access_list(patterns: str) -> Conditions:
    # "Escape early" leaves no slash. In any other list, an escape is a part of the path, and never a wildcard.
    if "/" not in patterns and "%2f" in patterns.lower():
        patterns = unquote_plus(patterns)
    return Conditions(
        tuple((Condition(UriPart.PATH, wildcards(pattern)),) for pattern in patterns.split("!"))
    )
