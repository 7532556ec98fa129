"""CORS: which pages may read a response.

Those of the sites in `cors_sites` of the service, if it has any. Otherwise those that the origin names, or all if it
says nothing. Browsers refuse `*` for requests with credentials.
"""

import re
from collections.abc import Mapping
from functools import lru_cache

from edge.http.fields import joined_field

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


def keep_policy(fields: dict[str, str], received: Mapping[str, str], *, has_seen_site: bool) -> None:
    """Change the fields of a response to be stored, so that they say what the origin's do.

    `has_seen_site`: the origin got the viewer's Origin, and has sent all its fields, which a 304 need not have.
    """
    if site := received.get(ALLOW_ORIGIN):
        fields[ALLOW_ORIGIN] = site
        fields.pop(ALLOW_CREDENTIALS, None)
        if site != "*" and received.get(ALLOW_CREDENTIALS) == "true":
            fields[ALLOW_CREDENTIALS] = "true"
    elif has_seen_site and _varies_by_origin(received):
        del fields[ALLOW_ORIGIN]  # it allows only other sites
    if fields.get(ALLOW_ORIGIN) != "*":
        _vary_by_origin(fields)


def allow(fields: dict[str, str], origin: str) -> None:
    """Change the fields of a response so that the page with this Origin may use it, also with credentials."""
    fields |= {ALLOW_ORIGIN: origin, ALLOW_CREDENTIALS: "true"} if origin else {ALLOW_ORIGIN: "*"}


def site_pattern(site: str) -> str:
    """A regular expression for an entry of `cors_sites`."""
    return site.replace(".", r"\.").replace("*", "[a-z0-9.-]+")


def page_of(request: Mapping[str, str]) -> str:
    """The site of the page that has sent a request.

    After a redirect to another host, such as a node, browsers send `Origin: null`. Then the Referer names the site.
    """
    origin = request.get("Origin", "")
    found = _REFERRING_SITE.match(request.get("Referer", "")) if origin == "null" else None
    return found[0] if found else origin


def restrict(fields: dict[str, str], request: Mapping[str, str], sites: tuple[str, ...]) -> None:
    """Change the fields of a response so that only pages of these sites may read it; without any, of the origin's."""
    page = page_of(request)
    if not sites:
        if page and page == fields.get(ALLOW_ORIGIN):
            fields[ALLOW_ORIGIN] = request["Origin"]
        return
    if _any_of(sites).fullmatch(page):
        allow(fields, request["Origin"])
    else:
        fields.pop(ALLOW_ORIGIN, None)
        fields.pop(ALLOW_CREDENTIALS, None)
    _vary_by_origin(fields)


def _varies_by_origin(fields: Mapping[str, str]) -> bool:
    return "origin" in joined_field(fields, "Vary").lower().replace(",", " ").split()


def _vary_by_origin(fields: dict[str, str]) -> None:
    if not _varies_by_origin(fields):
        fields["Vary"] = f"{fields['Vary']}, Origin" if fields.get("Vary") else "Origin"


@lru_cache(maxsize=256)
def _any_of(sites: tuple[str, ...]) -> re.Pattern[str]:
    return re.compile("|".join(map(site_pattern, sites)))
