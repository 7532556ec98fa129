"""CORS: pages of all sites may read responses.

Browsers refuse `*` for requests with credentials. So a service that forwards Origin lets its origin name the site.
"""

import re
from collections.abc import Mapping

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


def preflight_fields(headers: Mapping[str, str]) -> dict[str, str]:
    """The response to a preflight. It names all headers that the player wants to send: `*` excludes some."""
    wanted = joined_field(headers, "Access-Control-Request-Headers")
    return PREFLIGHT | ({ALLOW_HEADERS: wanted} if _HEADER_NAMES.fullmatch(wanted) else {})


def credentials_fields(forwarded: Forwarded) -> dict[str, str]:
    """The fields that allow credentials for the site of a viewer; none if the origin does not learn the site."""
    site = forwarded.get("Origin")
    return {ALLOW_ORIGIN: site, ALLOW_CREDENTIALS: "true"} if site else {}
