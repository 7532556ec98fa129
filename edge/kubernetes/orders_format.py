"""The content of the ConfigMap with operators' orders. The chart's README describes the format."""

from collections import defaultdict
from collections.abc import Iterable, Mapping

import msgspec
from msgspec import Struct

from edge.model import Durable
from edge.state.orders.revocations import Id, Revocation

DATA_KEY = "orders.json"
REVOCATIONS_KEY = "revocations.json"
VERSION = 1
ORDERS_MAX = 1024  # as many as the event log holds
SIZE_MAX_BYTES = 768 << 10  # of the events
BOTH_MAX_BYTES = 960 << 10  # a ConfigMap holds 1 MiB


class ContentError(Exception):
    """The content of a `key` of the ConfigMap cannot be used. This error is handled within the package.

    If it `is_newer`, a later version wrote it; otherwise it is damaged.
    """

    def __init__(self, key: str, message: str, *, is_newer: bool = False) -> None:
        super().__init__(message)
        self.key = key
        self.is_newer = is_newer


class _Header(Struct):
    version: int


class _Content(_Header):
    events: list[Durable]


class _Revocations(_Header):
    orders: list[tuple[Revocation, list[Id]]]


def decode_orders(text: str) -> list[Durable]:
    """The events in the value of `DATA_KEY`, which is empty in a new ConfigMap.

    Raises:
        ContentError: the text is damaged, or has a newer format.
    """
    return _decode(DATA_KEY, text, _Content).events if text.strip() else []


def decode_revocations(text: str) -> dict[str, Revocation]:
    """As `decode_orders`, for `REVOCATIONS_KEY`."""
    orders = _decode(REVOCATIONS_KEY, text, _Revocations).orders if text.strip() else []
    return {ident: order for order, ids in orders for ident in ids}


def _decode[Value: _Header](key: str, text: str, kind: type[Value]) -> Value:
    try:
        version = msgspec.json.decode(text, type=_Header).version
        if version != VERSION:
            raise ContentError(key, f"format {version} instead of {VERSION}", is_newer=version > VERSION)
        return msgspec.json.decode(text, type=kind)
    except (msgspec.DecodeError, RecursionError) as error:
        raise ContentError(key, str(error)) from None


def encode_revocations(entries: Mapping[str, Revocation], room_bytes: int) -> tuple[str, bool]:
    """The value of `REVOCATIONS_KEY`, with the latest orders that fit; and whether all have."""
    ids = defaultdict[Revocation, list[str]](list)
    for ident, order in entries.items():
        ids[order].append(ident)
    lines = []
    for order in sorted(ids, key=msgspec.structs.astuple, reverse=True):
        line = msgspec.json.encode((order, sorted(ids[order]))).decode()
        if (room_bytes := room_bytes - len(line) - len(",\n")) < 0:
            break
        lines.append(line)
    return _document("orders", lines) if entries else "", len(lines) == len(ids)


def encode_orders(events: Iterable[Durable]) -> str:
    """The value of `DATA_KEY`, with one event in each line."""
    return _document("events", (msgspec.json.encode(event).decode() for event in events))


def _document(name: str, lines: Iterable[str]) -> str:
    items = ",\n".join(lines)
    return f'{{"version": {VERSION}, "{name}": [\n{items}\n]}}\n'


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
