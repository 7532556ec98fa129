"""The content of the ConfigMap with operators' orders. The chart's README describes the format."""

from collections.abc import Iterable

import msgspec
from msgspec import Struct

from edge.decide import cdn_changes, origin_changes, override, scheduled
from edge.model import Durable, EventKind

DATA_KEY = "orders.json"
VERSION = 1
ORDERS_MAX = 1024  # as many as the event log holds
SIZE_MAX_BYTES = 768 << 10  # a ConfigMap holds 1 MiB
# Only these events are saved and restored. Many people can read a ConfigMap, so key commands must never be listed here.
_KEY_PREFIXES = {
    EventKind.SCHEDULE: (scheduled.KEY_PREFIX,),
    EventKind.OVERRIDE: (origin_changes.KEY_PREFIX, cdn_changes.KEY_PREFIX, override.KEY_PREFIX),
}


class ContentError(Exception):
    """The content cannot be used. This error is handled within the package.

    Args:
        message: what is wrong.
        is_newer: whether a later version wrote it; otherwise it is damaged.
    """

    def __init__(self, message: str, *, is_newer: bool = False) -> None:
        super().__init__(message)
        self.is_newer = is_newer


class _Header(Struct):
    version: int


class _Content(_Header):
    events: list[Durable]


def is_order(event: Durable) -> bool:
    """Whether an event belongs in the ConfigMap."""
    return event.key.startswith(_KEY_PREFIXES.get(event.kind, ()))


def decode_orders(text: str) -> list[Durable]:
    """The events in the value of `DATA_KEY`, which is empty in a new ConfigMap.

    Raises:
        ContentError: the text is damaged, or has a newer format.
    """
    if not text.strip():
        return []
    try:
        version = msgspec.json.decode(text, type=_Header).version
        if version != VERSION:
            raise ContentError(f"format {version} instead of {VERSION}", is_newer=version > VERSION)
        return msgspec.json.decode(text, type=_Content).events
    except (msgspec.DecodeError, RecursionError) as error:
        raise ContentError(str(error)) from None


def encode_orders(events: Iterable[Durable]) -> str:
    """The value of `DATA_KEY`, with one event in each line."""
    lines = ",\n".join(msgspec.json.encode(event).decode() for event in events)
    return f'{{"version": {VERSION}, "events": [\n{lines}\n]}}\n'


def newest_orders(events: Iterable[Durable], future_s: float) -> list[Durable]:
    """The newest event of each kind and key, those that expire last first.

    Expired events stay, so that a pod with a wrong clock removes nothing. Nodes reject an event that is dated after the
    Unix time `future_s`, so any other event of its key replaces it.
    """
    ranked = sorted(events, key=lambda event: (event.created_s <= future_s, event.rank))
    newest = {(event.kind, event.key): event for event in ranked}
    return sorted(newest.values(), key=lambda event: (-event.expires_ms, event.kind, event.key))


def within_limits(events: list[Durable]) -> list[Durable]:
    """As many of the first events as fit into the ConfigMap."""
    size_bytes = len(encode_orders([]))
    for index, event in enumerate(events[:ORDERS_MAX]):
        size_bytes += len(msgspec.json.encode(event)) + len(",\n")
        if size_bytes > SIZE_MAX_BYTES:
            return events[:index]
    return events[:ORDERS_MAX]
