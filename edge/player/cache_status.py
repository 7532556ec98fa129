"""What the headers of a response say about the caches that it came through."""

import re
from collections.abc import Mapping

_HIT = re.compile(r"hit|stale|updating", re.IGNORECASE)
_STANDARD_HIT = re.compile(r";\s*hit\b")
_COLLAPSED = re.compile(r";\s*collapsed\b")


def cache_result(headers: Mapping[str, str]) -> str:
    """`hit` at the nearest cache; `miss` there, but no request to the origin; `origin`; empty if unknown.

    `Cache-Status` (RFC 9211) goes first. The other headers are those of CloudFront, Fastly, Akamai, Cloudflare and
    nginx. In all of them the cache that is nearest to the viewer is the last.
    """
    if status := headers.get("Cache-Status"):
        if _STANDARD_HIT.search(status.rpartition(",")[2]):
            return "hit"
        return "miss" if _STANDARD_HIT.search(status) or _COLLAPSED.search(status) else "origin"
    if status := headers.get("X-Cache") or headers.get("CF-Cache-Status") or headers.get("X-Cache-Status"):
        if _HIT.search(status.rpartition(",")[2]):
            return "hit"
        return "miss" if _HIT.search(status) else "origin"
    return ""
