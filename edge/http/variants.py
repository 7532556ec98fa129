"""Variants of an object, among which `Vary` selects (RFC 9111 §4.1).

Only Accept-Language and the header fields that a service forwards select a variant, because the origin gets no other
field of a viewer. Keys have a digest of the forwarded fields, because their values may be secret.
"""

import hashlib
import re
from collections.abc import Mapping

from edge.http.keys import CacheKey
from edge.http.request import CREDENTIALS, Forwarded
from edge.http.response import StoredResponse

LANGUAGES_MAX = 3
_ABOUT_OBJECT = frozenset({301, 302, 303, 307, 308, 404, 410})  # other errors are about the request
_LANGUAGE = re.compile(
    r"\s*([A-Za-z]{1,8})(?:-[A-Za-z0-9-]{1,32})?\s*(?:;\s*q=([01](?:\.\d{0,3})?)\s*)?", re.ASCII
)


def varies_by_language(headers: Mapping[str, str]) -> bool:
    """Whether a response depends on Accept-Language."""
    return "accept-language" in headers.get("Vary", "").lower()


def forwarded_digest(forwarded: Forwarded, status: int, vary: str) -> str:
    """A digest of the forwarded fields on which a response with this status and Vary depends; "" if there are none.

    Origins seldom send `Vary` with errors. So a redirect or 404 is taken to depend on the credentials, and any other
    error on all forwarded fields.
    """
    if not forwarded:
        return ""
    names = {name.strip().title() for name in vary.split(",")}
    if status not in (200, 206):
        names.update(CREDENTIALS if status in _ABOUT_OBJECT else forwarded)
    selecting = [(name, forwarded[name]) for name in sorted(names & forwarded.keys())]
    return hashlib.blake2b(repr(selecting).encode(), digest_size=16).hexdigest() if selecting else ""


def fits(stored: StoredResponse, forwarded: Forwarded) -> bool:
    """Whether a response is right for a request with these forwarded fields."""
    return stored.digest == forwarded_digest(forwarded, stored.status, stored.headers.get("Vary", ""))


def variant_key(
    key: CacheKey, first: StoredResponse, forwarded: Forwarded, accepted: str = ""
) -> CacheKey | None:
    """The key of the variant that a request needs in place of the response under `key`; None if it needs no other.

    Args:
        key: of an object. Variants have no variants.
        first: the response under `key`.
        forwarded: fields of the request.
        accepted: its Accept-Language.
    """
    if key.text != key.target:
        return None
    languages = preferred_languages(accepted) if first.varies else ""
    digest = forwarded_digest(forwarded, 200, first.headers.get("Vary", "")) if first.status == 200 else ""
    if not languages and (not digest or digest == first.digest):
        return None
    return key.of_variant(languages, digest)


def preferred_languages(accepted: str) -> str:
    """An Accept-Language field in normal form: without regions, the preferred one first, at most `LANGUAGES_MAX`."""
    weights: dict[str, float] = {}
    for entry in accepted[:256].split(","):
        if match := _LANGUAGE.fullmatch(entry):
            weights.setdefault(match[1].lower(), float(match[2] or 1))
    languages = sorted(
        (language for language in weights if weights[language]), key=lambda language: -weights[language]
    )
    return ",".join(languages[:LANGUAGES_MAX])
