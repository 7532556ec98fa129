"""The formats of tokens. Each turns a token into a `Grant`, and refuses restrictions that a grant cannot express."""

import re
from collections.abc import Sequence
from contextlib import suppress
from typing import Protocol

from edge.config import SigningConfig
from edge.config.signing import CLOUDFRONT_COOKIE, NO_OPTIONS, RFC_9246, AkamaiOptions
from edge.http.wrapped_tokens import WRAPPED, unwrap
from edge.public.signing.formats import akamai, cat, cloudfront
from edge.public.signing.keys import Key
from edge.public.signing.token import TOKEN_MAX, Grant, Summary, TokenError, summarize_jwt, verify_token


class Format(Protocol):
    """A module for one format. `fields` are those of a raw query. Both functions raise `TokenError`."""

    def summarize(self, fields: str) -> Summary:
        """What a token says about itself."""

    def verify(self, fields: str, keys: Sequence[Key], config: SigningConfig, uri: str) -> Grant:
        """See `verify_as`."""


_FORMATS: dict[str, Format] = {"akamai": akamai, "cloudfront": cloudfront, "cat": cat}


def verify_as(
    form: str,
    token: str,
    keys: Sequence[Key],
    config: SigningConfig,
    uri: str = "",
    *,
    options: AkamaiOptions = NO_OPTIONS,
) -> Grant:
    """Check everything except the time and the scope of a JWT, or of a wrapped token.

    Some tokens sign a URI without containing it. They need `uri`, with its query.

    Raises:
        TokenError: it is invalid; with the reason "uri" if it needs one.
    """
    if form == RFC_9246:
        return verify_token(token, keys, config)
    found, fields = unwrap(token)
    if found != form or len(token) > TOKEN_MAX:
        raise TokenError("malformed")
    if form == "akamai":
        return akamai.verify(fields, keys, config, uri, options)
    return _FORMATS[form].verify(fields, keys, config, uri)


def find_token(text: str, options: AkamaiOptions = NO_OPTIONS) -> Summary | None:
    """A token of any format that is given whole, in a URL, or as cookies. Its signature is not checked."""
    if summary := summarize_jwt(text):
        return summary
    candidates = [unwrap(found[0]) for found in WRAPPED.finditer(text)]
    query = re.sub(r"^(?:\w+:)?/[^?]*\?|#.*|\"", "", text)
    fields = [field.removeprefix(CLOUDFRONT_COOKIE) for field in re.split(r"&|[;:] +", query)]
    candidates += [("cloudfront", "&".join(fields))]
    candidates += [
        (form, name + field) for field in fields for name in ("=", "") for form in ("akamai", "cat")
    ]
    for form, candidate in candidates:
        with suppress(TokenError):
            if form == "akamai":
                return akamai.summarize(candidate, options)
            if form:
                return _FORMATS[form].summarize(candidate)
    return None
