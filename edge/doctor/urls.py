"""Resolves the URIs that servers send, and writes URLs without their tokens."""

import re
from collections.abc import Mapping
from urllib.parse import quote, urljoin, urlsplit

from yarl import URL

from edge.http.keys import object_query
from edge.http.marks import NODE_MARK, without_tokens

URL_MAX = 8192  # characters
WOWZA_SESSION = r"_w(\d{5,10})(?=[_.])"  # in a file name; a shorter number may be a width
_SHOWN_MAX = 160
_SAFE = "/._~!$&'()*+,;=:@%?-"
_HOST = re.compile(r"[\w.:-]{1,253}", re.ASCII)
_WITH_VALUE = re.compile(f"/(?!{NODE_MARK})[^/=]*=[^/]*")  # other CDNs have their tokens in such segments


def resolve(base: str, uri: str) -> str:
    """The absolute URL that a player would request.

    Raises:
        ValueError: it is not a URL for HTTP.
    """
    parts = urlsplit(urljoin(base, uri.strip()))
    if parts.scheme not in ("http", "https") or not parts.hostname or len(uri) > URL_MAX:
        raise ValueError("not a URL for HTTP")
    origin = URL.build(scheme=parts.scheme, host=parts.hostname, port=parts.port)
    if not _HOST.fullmatch(origin.raw_host or ""):
        raise ValueError("not a host")
    query = f"?{quote(parts.query, safe=_SAFE)}" if parts.query else ""
    return f"{origin}{quote(parts.path or '/', safe=_SAFE)}{query}"


def origin_of(url: str) -> str:
    """Scheme, host and port of a resolved URL."""
    return "/".join(url.split("/", 3)[:3])


def host_of(url: str) -> str:
    """The host of a resolved URL, without its port."""
    return urlsplit(url).hostname or ""


def query_of(url: str) -> str:
    """The raw query."""
    return url.partition("?")[2]


def key_fields(url: str) -> dict[str, str]:
    """The raw fields of the query that are part of the cache key by default."""
    return dict(field.partition("=")[::2] for field in object_query(query_of(url)).split("&") if field)


def with_fields(url: str, fields: Mapping[str, str | None]) -> str:
    """A URL with these raw fields in its query, in place of those with their names. None removes a field."""
    kept = [field for field in query_of(url).split("&") if field and field.partition("=")[0] not in fields]
    query = "&".join([*kept, *(f"{name}={value}" for name, value in fields.items() if value is not None)])
    return url.partition("?")[0] + (f"?{query}" if query else "")


def file_of(url: str) -> str:
    """The last segment of the path."""
    return url.partition("?")[0].rpartition("/")[2]


def shown(url: str) -> str:
    """A resolved URL for people: without its query, and without tokens and sessions in its path."""
    text = _WITH_VALUE.sub("/…", without_tokens(url.partition("?")[0]))
    text = re.sub(WOWZA_SESSION, "_w…", text)
    return text if len(text) <= _SHOWN_MAX else f"{text[:_SHOWN_MAX]}…"
