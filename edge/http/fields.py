"""Reads header fields (RFC 9110 §5)."""

from collections.abc import Mapping
from datetime import UTC, datetime
from email.utils import parsedate_to_datetime
from functools import lru_cache

from multidict import MultiDict, MultiDictProxy


def field_lines(headers: Mapping[str, str], name: str) -> list[str]:
    """The values of all lines of a field, without empty ones."""
    if name not in headers:
        return []
    lines = headers.getall(name) if isinstance(headers, (MultiDict, MultiDictProxy)) else [headers[name]]
    return list(filter(None, lines))


def joined_field(headers: Mapping[str, str], name: str) -> str:
    """The value of a list field: all its lines, joined by commas."""
    return ", ".join(field_lines(headers, name)) if name in headers else ""


@lru_cache(maxsize=64)  # all responses of one second have the same Date
def parse_http_date(text: str | None) -> datetime | None:
    """The time of a date field, with its time zone; None if it is absent or malformed."""
    try:
        date = parsedate_to_datetime(text) if text else None
    except ValueError, OverflowError:
        return None
    # -0000 means an unknown time zone.
    return date.replace(tzinfo=UTC) if date and date.tzinfo is None else date


def unmodified_s(headers: Mapping[str, str]) -> float | None:
    """Seconds from the Last-Modified of a response to its Date; None if one of them is missing."""
    modified = parse_http_date(headers.get("Last-Modified"))
    date = parse_http_date(headers.get("Date")) if modified else None
    return (date - modified).total_seconds() if modified and date else None
