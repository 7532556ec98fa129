"""Orders at this node: durable events and purges that operators' requests create, and their subscribers.

An order is something that all nodes must do. Most are durable events: gossip spreads them, each node stores them, and
the newest of each key wins. Purges and revocations are too many for that. They are records in purge streams, numbered
logs of which each process writes one. An entry's serial is its position in the order of arrival at this node.
"""

import asyncio
import logging
import math
import random
import time
from collections import Counter
from collections.abc import Awaitable, Callable, Iterator, Mapping
from contextlib import suppress
from dataclasses import KW_ONLY, dataclass
from functools import partial
from itertools import product
from typing import Any

from edge.cache.purge import KINDS, Purge, What, join_prefix, split_prefix
from edge.decide.orders.table import (
    CUSTOM_EVENTS,
    ORDER_TYPES,
    TTL_MAX_S,
    OrderType,
    RenewedBy,
    Text,
    is_stored,
)
from edge.gossip import GossipNode
from edge.gossip.events import EventRejectedError
from edge.gossip.purges import Order
from edge.http.copied_urls import without_secrets
from edge.model import (
    BODY_MAX_BYTES,
    HARD,
    PATH_MAX_BYTES,
    PURGE_MAX_BYTES,
    SOFT,
    ConfigError,
    Durable,
    EventKind,
)
from edge.net.tasks import wait_at_most
from edge.node.orders.cdn_purges import CdnPurges
from edge.node.orders.event_json import entries_of, event_json, purge_json
from edge.node.orders.purges import PAUSE_S, PurgeRunner
from edge.node.orders.store import OrderStore
from edge.state.orders.purges import Entry

log = logging.getLogger(__name__)

PURGE_TTL_S = 86_400  # for so long a purge is listed, and its copy for the backup path lasts
CHANGES_MAX = 128  # of each type
_RENEW_EVERY_S = 600.0
_RENEW_BELOW_S = TTL_MAX_S / 2
STORE_TIMEOUT_S = 3.0
APPLY_TIMEOUT_S = 2.0
# So long a purge waits for those before it. This slows down a client that sends more than the node applies.
TURN_TIMEOUT_S = 4.0
LISTED_MAX = 1024  # purges
ORIGINS_MAX = 64
OTHERS = "others"
BATCHES: dict[str, What] = {"urls": "url", "prefixes": "prefix", "tags": "tag"}
_CHECKED_AT_ONCE = 25  # purges of a batch

Handler = Callable[[Durable], None]
HasEffect = Mapping[OrderType[Any], Callable[[Any], bool]]  # for each type that the cluster renews
SaveElsewhere = Callable[[Durable], Awaitable[str]]  # returns why it has failed; empty if it has not


@dataclass(eq=False, repr=False)
class DurableEvents:
    """The durable events and purges of one node."""

    node: GossipNode  # the gossip core, which distributes them
    purges: PurgeRunner  # carries out purges here
    cdns: CdnPurges  # carries them out at other CDNs
    store: OrderStore  # stores all of them
    flush: Callable[[], None]  # sends pending datagrams
    _: KW_ONLY
    # Finds the object behind a URL; it also gets the name of the field, for errors.
    target_of: Callable[[str, str], str]
    save_elsewhere: SaveElsewhere | None = None  # a further place for events, outside this machine

    def __post_init__(self) -> None:
        self._handlers: list[tuple[OrderType[Any], Handler]] = []
        self.failures = 0  # exceptions in handlers
        self.origins: Counter[str] = Counter()  # processed events and purges, by the node that created them

    def subscribe(self, order_type: OrderType[Any], handler: Handler) -> None:
        """Call `handler` for each event of a type, also after a restart."""
        self._handlers.append((order_type, handler))

    def orders[Value](self, order_type: OrderType[Value]) -> list[Value]:
        """The latest order of each key of a type, the oldest first."""
        return order_type.read_all(self.node.durables())

    def process(self) -> None:
        """Process all new events and purges. Each is acknowledged once it would survive a restart."""
        self.cdns.process()
        self.purges.process()
        # Take all events before any is handled, because a handler may cause a `flush`, which calls this method again.
        events = list(iter(self.node.next_durable, None))
        for event in events:
            if event.kind is EventKind.PURGE:  # a copy of a record of the purge streams
                self.purges.apply_event(event, partial(self._confirm, event))
            else:
                self.count(event.origin)
                self._call_handlers(event)
                self.store.when_stored(partial(self._confirm, event))

    async def create_purge(self, fields: dict[str, Any]) -> dict[str, Any]:
        """Create purges from one of `KINDS` or `BATCHES`, and perhaps `soft` and `ttl_s`: all of them, or none.

        It pauses while it checks a large batch, so that viewers' requests do not wait.

        Raises:
            ConfigError: a path or tag cannot be purged.
            EventRejectedError: this node cannot take so many now.
        """
        orders = []
        for order in self._purge_orders(fields):
            orders.append(order)
            if len(orders) % _CHECKED_AT_ONCE == 0:
                await asyncio.sleep(PAUSE_S)
        return await self.append(orders)

    async def append(self, orders: list[Order]) -> dict[str, Any]:
        """Add records to this node's purge stream, and describe them. It waits a moment if there is no room.

        Raises:
            EventRejectedError: this node cannot take so many now.
        """
        await wait_at_most(APPLY_TIMEOUT_S, self.purges.wait_for_room(len(orders)))
        entries = self.node.purges.create(orders, time.monotonic())
        self.process()
        self.flush()
        return self._purges_json(entries)

    def create_user_event(self, fields: dict[str, Any]) -> dict[str, Any]:
        """Create a custom event from `key`, and perhaps `body` and `ttl_s`.

        Raises:
            ConfigError: the key is too long.
            EventRejectedError: the event log is full, or the body is too large.
        """
        return self.create(CUSTOM_EVENTS, Text(fields["key"], fields.get("body", "")), fields.get("ttl_s"))

    def create[Value](
        self, order_type: OrderType[Value], order: Value, ttl_s: int | None = None
    ) -> dict[str, Any]:
        """Send an order to all nodes, and describe its event. Without `ttl_s`, it has the lifetime of its type.

        Raises:
            ConfigError: its key is too long.
            EventRejectedError: the event log is full, or the body is too large.
        """
        key, body = order_type.write(order)
        kind = order_type.kind
        if len(key) > PATH_MAX_BYTES:
            hint = f"use at most {PATH_MAX_BYTES}"
            raise ConfigError(kind.name.lower(), f"has {len(key)} characters", hint)
        ttl_s = order_type.ttl_s if ttl_s is None else ttl_s
        return self._on_created(self.node.create_event(kind, key, body, ttl_s, time.monotonic()))

    def create_change[Value](self, order_type: OrderType[Value], change: Value) -> dict[str, Any]:
        """As `create`, for an operator's change of the configuration. These last, so their number is limited.

        Raises:
            ConfigError: it is too long.
            EventRejectedError: there are too many changes or events.
        """
        key, body = order_type.write(change)
        if len(body.encode()) > BODY_MAX_BYTES:
            raise ConfigError("settings", f"have more than {BODY_MAX_BYTES} bytes", "use shorter ones")
        keys = {event.key for event in self.node.durables() if order_type.read(event)}
        if len(keys) >= CHANGES_MAX and key not in keys:
            text = f"{len(keys)} changes are stored already; put them into the configuration"
            raise EventRejectedError(f"{text}, and wait until some expire")
        return self.create(order_type, change)

    def try_to_create[Value](
        self, order_type: OrderType[Value], order: Value, count_max: float = math.inf
    ) -> bool:
        """As `create`, for what this node has decided itself. Return False if the other nodes cannot be told.

        At most `count_max` events of the type may exist, so that operators' orders have room in the log.
        """
        key, body = order_type.write(order)
        others = sum(order_type.holds(event) and event.key != key for event in self.node.durables())
        try:
            if others >= count_max or len(body.encode()) > BODY_MAX_BYTES:
                raise EventRejectedError("there are too many such events, or the names are too long")
            self.create(order_type, order)
        except (EventRejectedError, ConfigError) as error:
            log.debug("other nodes are not told of %s: %s", key, error)
            return False
        return True

    async def keep_renewing(self, has_effect: HasEffect) -> None:
        """Call `renew` until cancelled. So orders last, unless no node runs for half a week."""
        while True:
            await asyncio.sleep(_RENEW_EVERY_S * random.uniform(0.9, 1.1))
            self.renew(has_effect, self.wall_s())

    def renew(self, has_effect: HasEffect, wall_s: float) -> None:
        """Renew the orders that still have an effect and would expire soon.

        One node is enough for that, so only the live member whose name sorts first does it.
        """
        first_member = min((node.name for node in self.node.view().alive), default="")
        if first_member != self.node_name:
            return
        expiring = [
            event for event in self.node.durables() if event.expires_ms / 1000 - wall_s < _RENEW_BELOW_S
        ]
        renewed_types = (order_type for order_type in ORDER_TYPES if order_type.renewal is RenewedBy.CLUSTER)
        for order_type, event in product(renewed_types, expiring):
            order = order_type.read(event)
            if order and has_effect[order_type](order):
                # The body is not written anew, because it may have fields of a later version.
                with suppress(EventRejectedError):  # it will be tried again
                    now = time.monotonic()
                    renewed = self.node.create_event(event.kind, event.key, event.body, TTL_MAX_S, now)
                    self._on_created(renewed)

    def forget_member(self, fields: dict[str, Any]) -> dict[str, Any]:
        """Remove the member `name`, which is unreachable or has left, from the tables of all nodes.

        Raises:
            ConfigError: there is no such member, or it is alive.
            EventRejectedError: the event log is full.
        """
        return self._on_created(self.node.forget_member(fields["name"], time.monotonic()))

    def minority_reason(self) -> str:
        """Why this node may be on the minority side of a partition; empty if it is not."""
        partition = self.node.view().partition
        if partition is None or partition.majority:
            return ""
        count = len(partition.island)
        reachable = f"{count} of {count + len(partition.lost)} members are reachable"
        if not partition.settled:
            return f"a network partition has just begun, and {reachable} so far; try again in a few seconds"
        return f"this node is on the minority side of a partition: {reachable}; use a node on the other side"

    async def acknowledge(self, created: dict[str, Any]) -> dict[str, Any]:
        """Wait until an order that was just created is stored and, if it is a purge, applied.

        The waits for disk and cache have timeouts. `created` is the description that the order's creation has returned.
        The result is that description, brought up to date, with whether the order is stored and why not. For a type of
        order that is never stored, it returns at once.
        """
        # `created` describes either entries of a purge stream or one durable event.
        entries = entries_of(self.node, created.get("purge_id", ""))
        event = None if entries else self._find(created["kind"], created["key"])
        if event and not is_stored(event):
            return created
        disk_problem, other_problem, _ = await asyncio.gather(
            self._wait_until_stored(),
            self._save_elsewhere(event),
            self._wait_for_turn(entries[-1].serial if entries else 0),
        )
        if entries:  # meanwhile, more nodes may have acknowledged it
            created = created | self._purges_json(entries)
        elif event:
            created = created | event_json(self.node, event)
        if not (disk_problem or other_problem):
            return created | {"stored": True}
        problems = "; ".join(filter(None, (disk_problem, other_problem)))
        has_failed = bool(other_problem) or self.store.is_configured  # a node without a folder has not failed
        return created | {"stored": False, "not_stored": problems, "store_failed": has_failed}

    async def finish(self) -> None:
        """Wait a moment until all purges so far are applied, at the end of the process."""
        await self._wait_until_applied(self.node.purges.streams.serial)
        self.purges.close()

    def to_json(self) -> list[dict[str, Any]]:
        """All current events and the latest purges, oldest first, each with the nodes that have acknowledged it."""
        return self.changes_since(frozenset())[0]

    def events_json(self) -> list[dict[str, Any]]:
        """As `to_json`, but only durable events."""
        return [event_json(self.node, event) for event in self.node.durables()]

    def find_purges(self, ident: str) -> list[dict[str, Any]]:
        """As `to_json`, but only the purges with this `purge_id`, if this node keeps them."""
        return [self._purges_json(entries)] if (entries := entries_of(self.node, ident)) else []

    def changes_since(self, known: frozenset[object]) -> tuple[list[dict[str, Any]], frozenset[object]]:
        """The events and purges that the caller has not seen yet, as in `to_json`; and `known` for the next call.

        `known` holds the events, and the serials of the purges, that the previous call has found.
        """
        entries = self.node.purges.latest(LISTED_MAX, time.monotonic())
        # A purge may also be copied into a durable event. It is listed only once, as an entry of its stream.
        # Creator and date identify a purge in both forms.
        listed_purges = {(entry.record.origin, entry.record.at) for entry in entries}
        events = [
            event
            for event in self.node.durables()
            if event.kind is not EventKind.PURGE or (event.origin, event.at) not in listed_purges
        ]
        new = [event_json(self.node, event) for event in events if event not in known]
        new += [self._purges_json([entry]) for entry in entries if entry.serial not in known]
        new.sort(key=lambda event: event["time"])
        serials = (entry.serial for entry in entries)
        return new, frozenset((*events, *serials))

    def count(self, origin: str) -> None:
        """Count events by origin, to find a node that creates too many; beyond `ORIGINS_MAX` nodes as `OTHERS`."""
        known = origin in self.origins or len(self.origins) < ORIGINS_MAX
        self.origins[origin if known else OTHERS] += 1

    def wall_s(self) -> float:
        """The cluster's time, by which events expire; seconds since 1970."""
        return self.node.wall_s(time.monotonic())

    @property
    def node_name(self) -> str:
        """Name of this node."""
        return self.node.member.name

    def _on_created(self, event: Durable) -> dict[str, Any]:
        """Process an event that this node has created, and describe it."""
        self.process()
        self.flush()
        return event_json(self.node, event)

    def _purge_orders(self, fields: dict[str, Any]) -> Iterator[Order]:
        """One order for each URL, prefix and tag in an operator's request."""
        soft = fields.get("soft", False)
        ttl_s = fields.get("ttl_s", PURGE_TTL_S)
        requested = [(what, fields[what]) for what in KINDS if what in fields]
        requested += [(what, value) for name, what in BATCHES.items() for value in fields.get(name, ())]
        for what, value in requested:
            purge = Purge(what, self._inside_cluster(what, value), soft)
            key = f"{what}:{purge.value}"
            if len(key) > PURGE_MAX_BYTES:
                raise ConfigError(what, f"has {len(key)} characters", f"use at most {PURGE_MAX_BYTES}")
            yield Order(key, SOFT if soft else HARD, ttl_s, self.cdns.names_for(purge))

    def _inside_cluster(self, what: What, value: str) -> str:
        """An operator's URL or prefix as the cache knows it. A tag stays as it is."""
        if what == "tag":
            return value
        url, left_out = split_prefix(value) if what == "prefix" else (value, ())
        return join_prefix(self.target_of(url, f"purge.{what}"), left_out)

    def _purges_json(self, entries: list[Entry]) -> dict[str, Any]:
        cdns = self.cdns.describe(entry.record for entry in entries)
        return purge_json(self.node, entries[-1], len(entries)) | {"cdns": cdns}

    def _find(self, kind: str, key: str) -> Durable | None:
        of_kind = (event for event in self.node.durables() if event.kind.name.lower() == kind)
        return next((event for event in of_kind if event.key == key), None)

    async def _wait_until_stored(self) -> str:
        """Return why the orders so far are not stored; empty once they are."""
        stored = asyncio.Event()
        self.store.when_stored(stored.set)
        try:
            await asyncio.wait_for(stored.wait(), STORE_TIMEOUT_S)
        except TimeoutError:
            return f"this node's disk has not stored it within {STORE_TIMEOUT_S:g} s"
        return self.store.problem

    async def _wait_for_turn(self, serial: int) -> None:
        """Wait until the cache has begun the purge with a serial, and then until it has applied it."""
        await wait_at_most(TURN_TIMEOUT_S, self.purges.wait_until_taken(serial))
        await self._wait_until_applied(serial)

    async def _wait_until_applied(self, serial: int) -> None:
        await wait_at_most(APPLY_TIMEOUT_S, self.purges.wait_until_applied(serial))

    async def _save_elsewhere(self, event: Durable | None) -> str:
        return await self.save_elsewhere(event) if event and self.save_elsewhere else ""

    def _confirm(self, event: Durable) -> None:
        self.node.confirm_durable(event, time.monotonic())
        self.flush()

    def _call_handlers(self, event: Durable) -> None:
        for order_type, handler in self._handlers:
            if order_type.holds(event):
                try:
                    handler(event)
                except Exception:  # gossip must go on
                    self.failures += 1
                    what = f"{order_type.kind.name.lower()} events {order_type.prefix}*"
                    log.exception("the handler of %s failed on %s", what, event.key)


def warn_unreadable(what: str, event: Durable) -> None:
    """Tell the operator that an order has no effect at this node."""
    key = without_secrets(event.key)
    log.warning(
        "%s %s by %s is ignored; it may need a newer version: %s", what, key, event.origin, event.body
    )
