"""Finds the tokens of other formats in requests, and wraps them so that they fit wherever a JWT does.

    hdnts=exp=…~acl=/live/*~hmac=…     as the login service has made it
    akamai.FIELDS.DIGEST               as nodes write it into paths and queries

Wrapping needs no key and grants nothing. The digest stands where a JWT has its signature: nginx finds stored answers by
that part.

The token of a session has one more field, `edge-session=SECONDS.HMAC`: see `edge.public.signing.formats.akamai`.
"""

import base64
import hashlib
import re
import string
from collections.abc import Mapping
from contextlib import suppress
from functools import lru_cache
from urllib.parse import quote

from edge.config.services import Service
from edge.config.signing import CLOUDFRONT_COOKIE, TOKEN_NAMES

WRAPPED = re.compile(rf"({'|'.join(TOKEN_NAMES)})\.([\w-]++)\.[\w-]{{43}}", re.ASCII)
SESSION_FIELD = "&edge-session="
_IN_URL = string.punctuation.replace("#", "")


def wrap(form: str, fields: str) -> str:
    """Wrap the fields of a query that are one token; empty without any."""
    if not fields:
        return ""
    text = quote(fields, _IN_URL, errors="replace").encode()
    return f"{form}.{_encode(text)}.{_encode(hashlib.sha256(text).digest())}"


def unwrap(token: str) -> tuple[str, str]:
    """The format and the fields of a token, which are safe in a URL; empty unless `wrap` has made it."""
    if found := WRAPPED.fullmatch(token):
        with suppress(ValueError):
            fields = base64.urlsafe_b64decode(f"{found[2]}==").decode()
            if wrap(found[1], fields) == token:
                return found[1], fields
    return "", ""


def without_session(token: str) -> str:
    """The token with which a session has begun. Any other token stays as it is."""
    form, fields = unwrap(token)
    return wrap(form, fields.partition(SESSION_FIELD)[0]) if form else token


def wrapped_from_query(service: Service, query: str) -> str:
    """The token in a raw query, if it has the format of a service."""
    if not (query and (names := service.token_names.fields)):
        return ""
    fields = [field for field in query.split("&") if field.partition("=")[0] in names]
    return wrap(service.signing_format, "&".join(fields))


def wrapped_from_headers(service: Service, headers: Mapping[str, str]) -> str:
    """As `wrapped_from_query`, for the format's own header field, or else cookies."""
    names = service.token_names
    if names.header and (value := headers.get(names.header)):
        return wrap(service.signing_format, f"{names.fields[0]}={value}")
    cookies = _cookie_pattern(names.cookies).findall(headers.get("Cookie", ""))
    # Browsers send the cookie for the longest path first.
    fields = {name: f"{name.removeprefix(CLOUDFRONT_COOKIE)}={value}" for name, value in reversed(cookies)}
    return wrap(service.signing_format, "&".join(fields.values()))


def without_token_fields(service: Service, query: str) -> str:
    """A raw query without the fields that `wrapped_from_query` reads."""
    names = service.token_names.fields
    return (
        "&".join([field for field in query.split("&") if field.partition("=")[0] not in names])
        if names
        else query
    )


@lru_cache(maxsize=128)
def _cookie_pattern(names: tuple[str, ...]) -> re.Pattern[str]:
    return re.compile(rf'(?<![^; ])({"|".join(names)})="?([^;"]+)')


def _encode(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).decode().rstrip("=")
