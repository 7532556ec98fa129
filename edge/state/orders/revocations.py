"""Revoked tokens and subscribers, by their ids.

An order revokes some ids until a time, or undoes that. It travels as a record of the purge streams, the numbered logs
that gossip replicates. Those keep only their latest records, so this table keeps all orders that still count. The order
with the highest rank, the latest, wins. So orders and whole tables may be merged in any sequence, and repeatedly.
"""

import hashlib
import math
import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Annotated, NamedTuple

from msgspec import Meta, Struct

from edge.model import REVOCATION, PurgeRecord, Version
from edge.state.orders.events import TICK_BITS

ID_PATTERN = "[0-9a-f]{16}"
REVOCATIONS_MAX = 250_000  # no node accepts more orders; from other nodes it takes twice as many
REVOKED_FOR_MAX_S = 366 * 86_400  # if an order names a time
NO_END = 32_503_680_000  # as `until_s`: the year 3000
UNDO_KEPT_S = 30 * 86_400  # an order that ends a revocation is kept for the nodes that are away
_IDS_PER_RECORD = 400
_MERGED_AT_ONCE = 1000
_KEY = re.compile(f"{REVOCATION}{ID_PATTERN}(?: {ID_PATTERN})*")
_UNTIL = re.compile("[0-9]{1,12}")

Id = Annotated[str, Meta(pattern=rf"^{ID_PATTERN}\Z")]


class Holder(NamedTuple):
    """The ids by which a token can be revoked. They are hashes, so logs may have them."""

    token_id: str = ""
    subscriber_id: str = ""  # empty: the token names no subscriber


def token_id(token: str) -> str:
    """The id of a JWT. It leaves out the signature, of which a viewer could make several valid ones."""
    return _hash(token.rpartition(".")[0])


def subscriber_id(name: str) -> str:
    """The id of the claim `sub`."""
    return _hash(f"sub:{name}")


def holder_of(unique: bytes, subscriber: str) -> Holder:
    """The ids of a token that is no JWT. `unique` is a part of it that no viewer can change."""
    return Holder(_hash(unique.hex()), subscriber and subscriber_id(subscriber))


def _hash(text: str) -> str:
    return hashlib.sha256(text.encode(errors="replace")).hexdigest()[:16]


class Revocation(Struct, frozen=True, array_like=True, gc=False):
    """The latest order about an id. Times are seconds since 1970."""

    rank: Version  # of its record
    until_s: Version  # 0: the order has undone earlier ones
    # When the entry may be deleted. Until then, a node that was away could bring back an earlier order about the id.
    keep_s: Version


def _combine(first: Revocation, second: Revocation) -> Revocation:
    """The later of two orders about an id. It is kept for as long as either has to be.

    An order without an end would hold the entry for ever. Once it is replaced, it counts for `UNDO_KEPT_S`.
    """
    rank, until_s = max((first.rank, first.until_s), (second.rank, second.until_s))
    ordered_s = rank // 1000  # a rank is about a time in milliseconds
    keep_endless_s = NO_END if until_s >= NO_END else ordered_s + UNDO_KEPT_S
    keep_s = max(order.keep_s if order.keep_s < NO_END else keep_endless_s for order in (first, second))
    return Revocation(rank, until_s, keep_s)


def record_keys(ids: Sequence[str]) -> Iterator[str]:
    """The keys of the records for an order. Their body is `Revocation.until_s`."""
    for first in range(0, len(ids), _IDS_PER_RECORD):
        yield REVOCATION + " ".join(ids[first : first + _IDS_PER_RECORD])


def ids_in(record: PurgeRecord) -> list[str]:
    """The ids in a record; none if it is malformed."""
    is_valid = _KEY.fullmatch(record.key) and _UNTIL.fullmatch(record.body)
    return record.key.removeprefix(REVOCATION).split(" ") if is_valid else []


class Revocations:
    """The table. An id is `in` it while it is revoked; only `expire` lets time pass."""

    def __init__(self) -> None:
        self.entries: dict[str, Revocation] = {}
        self.revoked = 0  # number of ids that are revoked now
        self.digest = 0  # equal on nodes with the same orders
        self.version = 0  # counts changes
        self.dropped = 0  # entries that did not fit
        self._subscribers: list[Callable[[str], None]] = []  # callbacks, see `subscribe`
        self._now_s = 0.0  # the time of the last `expire`
        self._due_s = math.inf  # before this time, no revocation ends and no entry may be deleted

    def __contains__(self, ident: object) -> bool:
        entry = self.entries.get(ident)  # type: ignore[call-overload]
        return entry is not None and entry.until_s > self._now_s

    def subscribe(self, subscriber: Callable[[str], None]) -> None:
        """Call `subscriber` with each id whose entry has changed or ended."""
        self._subscribers.append(subscriber)

    def apply(self, record: PurgeRecord) -> int:
        """Merge the order in a record, if it has one, and return the number of its ids."""
        if ids := ids_in(record):
            until_s = int(record.body)
            ordered_s = (record.at >> TICK_BITS) // 1000
            is_undo = until_s == 0
            order = Revocation(record.rank, until_s, keep_s=ordered_s + UNDO_KEPT_S if is_undo else until_s)
            for ident in ids:
                self.merge(ident, order)
        return len(ids)

    def merge_all(self, table: Mapping[str, Revocation], now_s: float) -> Iterator[None]:
        """Merge another table. It yields now and then, so that the caller can let other work run."""
        for number, (ident, order) in enumerate(table.items(), 1):
            if order.keep_s > now_s:
                self.merge(ident, order)
            if number % _MERGED_AT_ONCE == 0:
                yield

    def merge(self, ident: str, order: Revocation) -> None:
        """Add an order, unless a later one is known. If the table is full, a new id is only counted in `dropped`."""
        if (known := self.entries.get(ident)) is not None:
            order = _combine(known, order)
            if order == known:
                return
            self._remove(ident)
        elif len(self.entries) >= 2 * REVOCATIONS_MAX:
            self.dropped += 1
            return
        self.entries[ident] = order
        if order.until_s > self._now_s:
            self.revoked += 1
        self.digest ^= _digest_of(ident, order)
        self._due_s = min(self._due_s, self._next_end_s(order))
        self._on_change(ident)

    def expire(self, now_s: float) -> None:
        """Advance the table's time: end the revocations that are over, and delete entries past their `keep_s`.

        It scans all entries only if one is due, or if the clock has gone back.
        """
        if self._now_s <= now_s < self._due_s:
            self._now_s = now_s
            return
        before_s, self._now_s = self._now_s, now_s
        # An entry changes if it need no longer be kept, or if the clock has passed its end, in either direction.
        changed = [
            ident
            for ident, revocation in self.entries.items()
            if revocation.keep_s <= now_s or (revocation.until_s > now_s) != (revocation.until_s > before_s)
        ]
        for ident in changed:
            if self.entries[ident].keep_s <= now_s:
                self._remove(ident)
            self._on_change(ident)
        self.revoked = sum([revocation.until_s > now_s for revocation in self.entries.values()])
        self._due_s = min(map(self._next_end_s, self.entries.values()), default=math.inf)

    def _next_end_s(self, order: Revocation) -> int:
        return order.until_s if order.until_s > self._now_s else order.keep_s

    def _remove(self, ident: str) -> None:
        order = self.entries.pop(ident)
        if order.until_s > self._now_s:
            self.revoked -= 1
        self.digest ^= _digest_of(ident, order)

    def _on_change(self, ident: str) -> None:
        self.version += 1
        for subscriber in self._subscribers:
            subscriber(ident)


def _digest_of(ident: str, order: Revocation) -> int:
    text = f"{ident} {order.rank} {order.until_s}"
    return int.from_bytes(hashlib.blake2b(text.encode(), digest_size=8).digest(), "big")
