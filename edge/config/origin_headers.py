"""The file of `origin_headers_file`: header fields of each request to the origins of a service."""

import re

from edge.model import ConfigError

FIELDS_MAX = 64
_FIELD = re.compile(r"([A-Za-z0-9!#$%&'*+.^_`|~-]+):[ \t]*([\x21-\x7e](?:[\x20-\x7e\t]*[\x21-\x7e])?)[ \t]*")
# Fields that the cache sets itself, or that belong to one connection.
_RESERVED = frozenset(
    (
        *("accept-encoding", "accept-language", "cdn-loop", "connection", "content-length", "host"),
        *("if-match", "if-modified-since", "if-none-match", "if-range", "if-unmodified-since", "keep-alive"),
        *("range", "te", "trailer", "transfer-encoding", "upgrade", "via"),
    )
)


def is_reserved(name: str) -> bool:
    """Whether only the cache sets a header field of requests to the origin."""
    return name.lower() in _RESERVED or name.lower().startswith("edge-")


def parse_origin_headers(text: str, where: str) -> dict[str, str]:
    """The fields in a text with one `Name: value` per line. Empty lines and those that begin with # are ignored.

    Raises:
        ConfigError: a line is invalid. The message has its number, but not its text, which may be secret.
    """
    fields: dict[str, str] = {}
    for number, line in enumerate(text.splitlines(), 1):
        if not line.strip() or line.lstrip().startswith("#"):
            continue
        place = f"{where}:{number}"
        match = _FIELD.fullmatch(line)
        if not match:
            raise ConfigError(place, "is not a header field", "use e.g. Authorization: Bearer abc")
        name, value = match.groups()
        if is_reserved(name):
            hint = "use origin_host" if name.lower() == "host" else "remove it"
            raise ConfigError(place, f"{name} is set by the cache itself", hint)
        if name.title() in fields:
            raise ConfigError(place, f"{name} is given twice", "remove one of them")
        fields[name.title()] = value
    if len(fields) > FIELDS_MAX:
        raise ConfigError(where, f"has {len(fields)} fields", f"use at most {FIELDS_MAX}")
    return fields
