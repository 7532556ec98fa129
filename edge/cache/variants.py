"""Variants of an object, among which `Vary` selects (RFC 9111 §4.1).

Only Accept-Language and the header fields that a service forwards select a variant, because the origin gets no other
field of a viewer.

The first response has the key of the object. The keys of the others end with `#languages` or `#languages;digest`. The
digest stands for the forwarded fields, whose values may be secret.
"""

import hashlib
import re
from collections.abc import Mapping

from edge.cache.objects import StoredResponse
from edge.cache.services import CREDENTIALS, forwarded_fields

LANGUAGES_MAX = 3
_ABOUT_OBJECT = frozenset({301, 302, 303, 307, 308, 404, 410})  # other errors are about the request
_LANGUAGE = re.compile(
    r"\s*([A-Za-z]{1,8})(?:-[A-Za-z0-9-]{1,32})?\s*(?:;\s*q=([01](?:\.\d{0,3})?)\s*)?", re.ASCII
)


def varies_by_language(headers: Mapping[str, str]) -> bool:
    """Whether a response depends on Accept-Language."""
    return "accept-language" in headers.get("Vary", "").lower()


def forwarded_digest(status: int, vary: str) -> str:
    """A digest of those forwarded fields of the current request on which a response depends; "" if there are none.

    Origins seldom send `Vary` with errors. So a redirect or 404 is taken to depend on the credentials, and any other
    error on all forwarded fields.

    Args:
        status: of the response.
        vary: its Vary field.
    """
    if not (fields := forwarded_fields.get()):
        return ""
    names = {name.strip().title() for name in vary.split(",")}
    if status not in (200, 206):
        names.update(CREDENTIALS if status in _ABOUT_OBJECT else fields)
    selecting = [(name, fields[name]) for name in sorted(names & fields.keys())]
    return hashlib.blake2b(repr(selecting).encode(), digest_size=16).hexdigest() if selecting else ""


def fits_request(stored: StoredResponse) -> bool:
    """Whether a response is right for the forwarded fields of the current request."""
    return stored.digest == forwarded_digest(stored.status, stored.headers.get("Vary", ""))


def variant_key(key: str, first: StoredResponse, request_headers: Mapping[str, str]) -> str:
    """The key of the variant for the current request, as the response under `key` tells."""
    if "#" in key:
        return key
    variant = language_key(key, request_headers) if first.varies else key
    if first.status != 200 or (variant == key and fits_request(first)):
        return variant
    return with_digest(variant, forwarded_digest(first.status, first.headers.get("Vary", "")))


def with_digest(key: str, digest: str) -> str:
    """The key of the variant of `key` for forwarded fields with this digest; `key` itself without a digest."""
    target, _, variant = key.partition("#")
    return _join(target, f"{variant.partition(';')[0]};{digest}") if digest else key


def digest_of(key: str) -> str:
    """The digest in the key of a variant; "" if it has none."""
    return key.partition("#")[2].partition(";")[2]


def language_key(key: str, request_headers: Mapping[str, str]) -> str:
    """The key of the variant of `key` for a viewer: `key` itself if the viewer prefers no language.

    Languages are normalised: without regions, the preferred one first, at most `LANGUAGES_MAX`.
    """
    weights: dict[str, float] = {}
    for entry in request_headers.get("Accept-Language", "")[:256].split(","):
        if match := _LANGUAGE.fullmatch(entry):
            weights.setdefault(match[1].lower(), float(match[2] or 1))
    accepted = sorted((one for one in weights if weights[one]), key=lambda one: -weights[one])
    languages = accepted[:LANGUAGES_MAX]
    return _join(key, ",".join(languages)) if languages else key


def split_variant(key: str) -> tuple[str, dict[str, str]]:
    """The target that a key stands for, and the header field that selects its language."""
    target, mark, variant = key.partition("#")
    languages = variant.partition(";")[0]
    return target.removesuffix("?") if mark else key, {"Accept-Language": languages} if languages else {}


def _join(target: str, variant: str) -> str:
    return f"{target}{'' if '?' in target else '?'}#{variant}"
