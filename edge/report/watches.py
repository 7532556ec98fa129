"""Chooses what a node records for the timeline about orders, bitrate caps, and the worst figures of shortages."""

import math
from collections.abc import Callable

from edge.decide.orders.table import CDN_CHANGES, ORIGIN_CHANGES, ORIGIN_CHOICES, OVERRIDES, SIGNING_KEYS
from edge.decide.overload.thresholds import Cause
from edge.gossip import GossipNode
from edge.model import PURGE_BATCH_MAX, Durable
from edge.node.orders.events import DurableEvents
from edge.node.overload.monsoon import MonsoonRunner
from edge.report.orders import describe_order, describe_purge
from edge.report.records import ORDER, PURGE, WORST, Event
from edge.report.timeline import CAP, highest_figure
from edge.state.bounded import BoundedDict
from edge.state.orders.events import TICK_BITS

_KEYS_MAX = 1024
_PEAK_S = 15.0  # a figure that has not risen for so long is noted


class OrderWatch:
    """Calls `on_order` for the orders that were given since this process started."""

    def __init__(self, gossip: GossipNode, events: DurableEvents, on_order: Callable[[Event], None]) -> None:
        self._gossip = gossip
        self._events = events
        self._on_order = on_order
        self._started_s = events.wall_s()
        self._bodies = BoundedDict[str, str](_KEYS_MAX)  # by key; a renewal has the same body
        self._serial = 0
        for order_type in (OVERRIDES, ORIGIN_CHANGES, ORIGIN_CHOICES, CDN_CHANGES, SIGNING_KEYS):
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
        if keys := [record.key for record in records if record.is_purge]:
            text = describe_purge(keys[0]) + (" and more" if keys[1:] else "")
            self._on_order(Event(self._events.wall_s(), PURGE, "", text))
        if any(record.is_revocation for record in records):
            self._on_order(
                Event(self._events.wall_s(), PURGE, "", "an operator changed which tokens are revoked")
            )

    def _on_override(self, event: Durable) -> None:
        is_new = event.created_s >= self._started_s and self._bodies.get(event.key) != event.body
        self._bodies.put(event.key, event.body)
        if is_new:
            text = describe_order(event.kind.name.lower(), event.key, event.body, event.created_s)
            self._on_order(Event(event.created_s, ORDER, event.key, text))


class CapWatch:
    """Thins out the changes of bitrate caps, of which a bad evening has thousands."""

    def __init__(self) -> None:
        self._capped: set[str] = set()  # places
        self._lowest = BoundedDict[str, float](_KEYS_MAX)  # kbit/s by place, since there was no cap anywhere

    def is_news(self, text: str) -> bool:
        """Whether a change gives a place its lowest cap so far, or ends the last of all caps."""
        if (change := CAP.match(text)) is None:
            return True
        place, kbps = change.groups()
        if kbps is None:
            self._capped.discard(place)
            if not self._capped:
                self._lowest.clear()
            return not self._capped
        self._capped.add(place)
        before = self._lowest.get(place, math.inf)
        self._lowest.put(place, min(before, int(kbps)))
        return int(kbps) < before


class WorstWatch:
    """Calls `on_peak` with the worst figure of each shortage. Its events have only those at which something changed."""

    def __init__(self, monsoon: MonsoonRunner, on_peak: Callable[[Event], None]) -> None:
        self._monsoon = monsoon
        self._on_peak = on_peak
        self._worst: dict[tuple[Cause, int], float] = {}  # by cause and level of the node
        self._pending: dict[tuple[Cause, int], Event] = {}

    def check(self, wall_s: float) -> None:
        """Compare the present shortages with those before."""
        level = self._monsoon.overload.policy.level
        before, self._worst = self._worst, {}
        for shortage in self._monsoon.shortages:
            if shortage.cause is Cause.BANDWIDTH:
                text = f"{shortage.what}; for {shortage.whom}: {shortage.remedy}"
            elif shortage.level and level:
                text = f"monsoon mode is at level {level}: {shortage.what}"
            else:
                continue
            key = (shortage.cause, level)
            if (figure := highest_figure(shortage.what)) > before.get(key, 0):
                self._pending[key] = Event(wall_s, WORST, "", text)
            self._worst[key] = max(figure, before.get(key, 0))
        for key, event in list(self._pending.items()):
            if key not in self._worst or wall_s >= event.at_s + _PEAK_S:
                self._on_peak(self._pending.pop(key))
