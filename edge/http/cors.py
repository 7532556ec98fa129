"""CORS: pages of all sites may read responses, unless a service lists some in `cors_sites`.

Browsers refuse `*` for requests with credentials. These work for listed sites, and for those that the origin of a
service that forwards Origin names.
"""

import re
from collections.abc import Mapping
from functools import lru_cache

from edge.http.fields import joined_field
from edge.http.request import Forwarded

ALLOW_ORIGIN = "Access-Control-Allow-Origin"
ALLOW_CREDENTIALS = "Access-Control-Allow-Credentials"
ALLOW_HEADERS = "Access-Control-Allow-Headers"
EXPOSE_HEADERS = "Access-Control-Expose-Headers"
CORS = {
    ALLOW_ORIGIN: "*",
    EXPOSE_HEADERS: (
        "Age, Cache-Control, Cache-Status, CMSD-Dynamic, CMSD-Static, Content-Length, Content-Range, Date, ETag"
    ),
}
PREFLIGHT = CORS | {
    "Access-Control-Allow-Methods": "GET, HEAD, OPTIONS",
    ALLOW_HEADERS: (
        "Authorization, Cache-Control, CMCD-Object, CMCD-Request, CMCD-Session, CMCD-Status, If-Modified-Since, "
        "If-None-Match, If-Range, Pragma, Range"
    ),
    "Access-Control-Max-Age": "86400",
    "Vary": "Access-Control-Request-Headers, Origin",
}
HEADER_NAMES = r"[\w!#$%&'*+.^`|~-]+(?: *, *[\w!#$%&'*+.^`|~-]+)*"  # a list of them; nginx uses it as well
_HEADER_NAMES = re.compile(HEADER_NAMES, re.ASCII)
# A preflight or a redirect lets a page read no object, so every site may pass them with credentials.
WITHOUT_CONTENT = (204, 302, 307)
REFERRING_SITE = "[a-z][a-z0-9-]*://[^/?#]+"  # the beginning of a Referer
_REFERRING_SITE = re.compile(REFERRING_SITE)


def preflight_fields(headers: Mapping[str, str]) -> dict[str, str]:
    """The response to a preflight. It names all headers that the player wants to send: `*` excludes some."""
    wanted = joined_field(headers, "Access-Control-Request-Headers")
    return PREFLIGHT | ({ALLOW_HEADERS: wanted} if _HEADER_NAMES.fullmatch(wanted) else {})


def credentials_fields(forwarded: Forwarded) -> dict[str, str]:
    """The fields that allow credentials for the site of a viewer; none if the origin does not learn the site."""
    site = forwarded.get("Origin")
    return {ALLOW_ORIGIN: site, ALLOW_CREDENTIALS: "true"} if site else {}


def allow(fields: dict[str, str], origin: str) -> None:
    """Change the fields of a response so that the page with this Origin may use it, also with credentials."""
    fields |= {ALLOW_ORIGIN: origin, ALLOW_CREDENTIALS: "true"} if origin else {ALLOW_ORIGIN: "*"}


def site_pattern(site: str) -> str:
    """A regular expression for an entry of `cors_sites`."""
    return site.replace(".", r"\.").replace("*", "[a-z0-9.-]+")


def restrict(fields: dict[str, str], request: Mapping[str, str], sites: tuple[str, ...]) -> None:
    """Change the fields of a response so that only pages of these sites may read it.

    After a redirect to another host, such as a node, browsers send `Origin: null`. Then the Referer names the site.
    """
    origin = page = request.get("Origin", "")
    if origin == "null" and (found := _REFERRING_SITE.match(request.get("Referer", ""))):
        page = found[0]
    if _any_of(sites).fullmatch(page):
        allow(fields, origin)
    else:
        fields.pop(ALLOW_ORIGIN, None)
        fields.pop(ALLOW_CREDENTIALS, None)
    if "origin" not in (vary := fields.get("Vary", "")).lower().replace(",", " ").split():
        fields["Vary"] = f"{vary}, Origin" if vary else "Origin"


@lru_cache(maxsize=256)
def _any_of(sites: tuple[str, ...]) -> re.Pattern[str]:
    return re.compile("|".join(map(site_pattern, sites)))
