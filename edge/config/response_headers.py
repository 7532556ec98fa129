"""`response_headers` of a service: header fields that viewers get in place of the origin's."""

import re
from functools import lru_cache

from edge.model import ConfigError

_FIELD = re.compile(r"([A-Za-z0-9][A-Za-z0-9-]{0,63}):[ \t]*([\x20-\x7e]{0,1024})")
# Fields that describe one object or one connection, or on which caches and browsers depend.
_RESERVED = frozenset(
    (
        *(
            "accept-ranges",
            "age",
            "alt-svc",
            "cache-control",
            "cache-status",
            "cache-tag",
            "cdn-cache-control",
        ),
        *(
            "connection",
            "content-encoding",
            "content-length",
            "content-range",
            "content-type",
            "date",
            "etag",
        ),
        *("expires", "keep-alive", "last-modified", "location", "server", "set-cookie", "surrogate-key"),
        *("trailer", "transfer-encoding", "upgrade", "vary"),
    )
)
_CORS = ("access-control-allow-origin", "access-control-allow-credentials")


@lru_cache(maxsize=256)
def parse_response_headers(lines: tuple[str, ...], where: str = "") -> dict[str, tuple[str, str]]:
    """Name and value of each `Name: value`, by the name in lower case. An empty value removes the field.

    Raises:
        ConfigError: a line is invalid; the error names `where`.
    """
    fields: dict[str, tuple[str, str]] = {}
    for line in lines:
        if not (found := _FIELD.fullmatch(line)):
            raise ConfigError(
                where, f"{line[:80]!r} is not a header field", "use e.g. Timing-Allow-Origin: *"
            )
        name = found[1]
        lowered = found[1].lower()
        if lowered in _RESERVED or lowered in _CORS or lowered.startswith(("edge-", "x-accel-")):
            hint = "use cors_sites" if lowered in _CORS else "remove it"
            raise ConfigError(where, f"{name} is set by the cache itself", hint)
        if lowered in fields:
            raise ConfigError(where, f"{name} is given twice", "join the values with a comma")
        fields[lowered] = (name, found[2].strip())
    return fields
