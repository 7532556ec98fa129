"""The audit log of the admin port: one log line for each write request, and the latest entries for `GET /v1/audit`.

Only the fields that `edge.admin.routes` lists are recorded: the others may hold secrets.
"""

import logging
from collections import deque
from typing import Annotated, Any

import orjson
from msgspec import Meta, Struct
from msgspec.structs import asdict

from edge.http.copied_urls import without_secrets
from edge.net.text import printable

log = logging.getLogger("edge.audit")

ENTRIES_MAX = 1024
_TEXT_MAX = 200
_WITH_URLS = ("url", "prefix", "path")
_EVENT_FIELDS = ("kind", "key", "time", "origin")  # together they identify a durable event


class AuditEntry(Struct, frozen=True, kw_only=True):
    """One write request, and its outcome."""

    time: float  # Unix time, seconds
    who: str
    role: str
    address: str
    method: str
    path: str
    what: dict[str, Any]  # recorded fields of the request
    status: Annotated[int, Meta(ge=200, le=599)]
    event: dict[str, Any]  # identifies the durable event that was created; empty without one


class AuditLog:
    """The latest entries of one node, oldest first."""

    def __init__(self) -> None:
        self._entries: deque[dict[str, Any]] = deque(maxlen=ENTRIES_MAX)
        self.count = 0  # entries since the process started

    def add(self, entry: AuditEntry) -> None:
        """Log and store an entry."""
        fields = _printable(asdict(entry))
        self.count += 1
        self._entries.append(fields)
        what = orjson.dumps(fields["what"]).decode() if entry.what else ""
        log.info(
            "%s (%s, %s): %s %s %s: %d",
            *(fields["who"], entry.role, entry.address, entry.method, fields["path"], what, entry.status),
            extra={"audit": fields},
        )

    def entries(self) -> list[dict[str, Any]]:
        """The latest entries."""
        return list(self._entries)


def recorded_fields(body: object, names: tuple[str, ...]) -> dict[str, Any]:
    """The named fields of a request body that have a scalar value, and the length of lists. Long strings are cut."""
    if not isinstance(body, dict):
        return {}
    fields = {name: body[name] for name in names if isinstance(body.get(name, ()), str | int | float | None)}
    fields |= {name: len(body[name]) for name in names if isinstance(body.get(name), list)}
    fields |= {
        name: without_secrets(fields[name]) for name in _WITH_URLS if isinstance(fields.get(name), str)
    }
    return {name: value[:_TEXT_MAX] if isinstance(value, str) else value for name, value in fields.items()}


def created_event(response_body: object) -> dict[str, Any]:
    """The fields that identify the durable event in a response body; empty without one."""
    if not isinstance(response_body, bytes):
        return {}
    fields = orjson.loads(response_body)
    return {name: fields[name] for name in _EVENT_FIELDS} if fields.keys() >= set(_EVENT_FIELDS) else {}


def _printable(value: Any) -> Any:
    """A caller must not change how an entry reads, as with a character that reverses the direction of text."""
    if isinstance(value, dict):
        return {name: _printable(item) for name, item in value.items()}
    return printable(value) if isinstance(value, str) else value
