"""Puts operators' orders into words for the timeline."""

from collections.abc import Callable

from edge.decide.orders.table import CDN_CHANGES, ORIGIN_CHANGES, OVERRIDES, SIGNING_KEYS
from edge.gossip import GossipNode
from edge.model import PURGE_BATCH_MAX, Durable
from edge.node.orders import signing_key_orders
from edge.node.orders.events import DurableEvents
from edge.report.records import Event
from edge.report.wording import duration
from edge.state.bounded import BoundedDict
from edge.state.orders.events import TICK_BITS

ORDER = "order"
PURGE = "purge"
_KEYS_MAX = 1024
_DONE = {"add": "added or changed", "drain": "drained", "remove": "removed", "reset": "reset"}


class OrderWatch:
    """Calls `on_order` for the orders that were given since this process started."""

    def __init__(self, gossip: GossipNode, events: DurableEvents, on_order: Callable[[Event], None]) -> None:
        self._gossip = gossip
        self._events = events
        self._on_order = on_order
        self._started_s = events.wall_s()
        self._bodies = BoundedDict[str, str](_KEYS_MAX)  # by key; a renewal has the same body
        self._serial = 0
        for order_type in (OVERRIDES, ORIGIN_CHANGES, CDN_CHANGES, SIGNING_KEYS):
            events.subscribe(order_type, self._on_override)

    def check_purges(self) -> None:
        """Sum up the purges and revocations that this node has accepted since the last call."""
        streams = self._gossip.purges.streams
        records = [
            entry.record
            for entry in streams.after(self._serial, PURGE_BATCH_MAX)
            if entry.record.origin == self._events.node_name
            and (entry.record.at >> TICK_BITS) / 1000 >= self._started_s
        ]
        self._serial = streams.serial
        if keys := [record.key.replace(":", " ", 1) for record in records if record.is_purge]:
            text = f"an operator purged {keys[0]}" + (" and more" if keys[1:] else "")
            self._on_order(Event(self._events.wall_s(), PURGE, "", text))
        if any(record.is_revocation for record in records):
            self._on_order(
                Event(self._events.wall_s(), PURGE, "", "an operator changed which tokens are revoked")
            )

    def _on_override(self, event: Durable) -> None:
        is_new = event.created_s >= self._started_s and self._bodies.get(event.key) != event.body
        self._bodies.put(event.key, event.body)
        if is_new and (text := _describe(event)):
            self._on_order(Event(event.created_s, ORDER, event.key, f"an operator {text}"))


def _describe(event: Durable) -> str:
    if origin := ORIGIN_CHANGES.read(event):
        return f"{_DONE[origin.action]} origin {origin.server.name}"
    if cdn := CDN_CHANGES.read(event):
        return f"{_DONE[cdn.action]} CDN {cdn.name}"
    if SIGNING_KEYS.holds(event):
        action = {"": "removed", signing_key_orders.WITHDRAWN: "could not remove"}.get(event.body, "added")
        return f"{action} signing key {signing_key_orders.key_id_of(event)}"
    if forced := OVERRIDES.read(event):
        if forced.level is None:
            return f"ended the forced monsoon level of {forced.target}"
        length = duration(max(0, forced.until_ms / 1000 - event.created_s))
        return f"forced monsoon level {forced.level} on {forced.target} for {length}"
    return ""
