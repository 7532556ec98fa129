"""The latest events that this node observed, and the stream of events for `GET /v1/events/stream`."""

import logging
import time
from collections import Counter, deque
from collections.abc import Iterable, Iterator
from typing import Any

import orjson
from msgspec.structs import asdict

from edge.admin.view_json import SeenEvent
from edge.model import GossipEvent, UrgentEvent
from edge.node.orders.events import DurableEvents
from edge.report.records import Event

log = logging.getLogger("edge")

EVENTS_MAX = 200
_FREQUENT = frozenset(("suspect", "alive", "refuted"))  # normal on links that lose packets
_LOGGED_MAX = 5  # of each kind in a minute


class EventHistory:
    """The latest events, oldest first. `process` distinguishes their ids from those of an earlier process."""

    def __init__(self, process: str = "") -> None:
        self.process = process or f"{time.time_ns():x}"
        self.count = 0  # events so far; also the id of the latest one
        self._events: deque[SeenEvent] = deque(maxlen=EVENTS_MAX)
        self._frequent = Counter[str]()  # events of `_FREQUENT` in the current minute, by kind
        self._minute = 0
        self.restored = 0  # events of earlier processes

    def restore(self, events: Iterable[Event]) -> None:
        """Take the events of earlier processes, before the first of this one."""
        for event in events:
            self.count += 1
            self._events.append(SeenEvent(self.count, event.at_s, event.kind, event.subject, event.text))
        self.restored = self.count

    def add(self, event: GossipEvent) -> None:
        """Log and store an event. Of frequent kinds, only the first ones in a minute are logged one by one."""
        if event.kind not in _FREQUENT or self._is_logged(event):
            level = logging.WARNING if isinstance(event, UrgentEvent) else logging.INFO
            log.log(level, "%s", event.text, extra={"kind": event.kind, "node": event.node})
        self.count += 1
        self._events.append(SeenEvent(self.count, time.time(), event.kind, event.node, event.text))

    def _is_logged(self, event: GossipEvent) -> bool:
        """Count an event of a frequent kind, and log the sum of the last minute that had any."""
        if (minute := int(event.at / 60)) != self._minute:
            counts = [f"{count} {kind}" for kind, count in self._frequent.items() if count > _LOGGED_MAX]
            if counts:
                log.info("events in one minute: %s; `edge events` shows the latest", ", ".join(counts))
            self._frequent.clear()
            self._minute = minute
        self._frequent[event.kind] += 1
        return self._frequent[event.kind] <= _LOGGED_MAX

    def __iter__(self) -> Iterator[SeenEvent]:
        return iter(self._events)


class EventStream:
    """Server-sent events for one client: `seen` for events observed here, `durable` for durable events.

    A message `known` follows the events from before the connection. The id of each message is the id of the latest
    `seen` event. Durable events have no such order: a client that reconnects receives all of them again, and
    recognises them by kind, key, time and origin.

    `last_id` is the client's `Last-Event-ID`; empty without one.
    """

    def __init__(self, history: EventHistory, events: DurableEvents, last_id: str) -> None:
        self._history = history
        self._events = events
        process, _, number = last_id.rpartition("-")
        is_valid = process == history.process and number.isascii() and number.isdigit()
        self._last = int(number[:18]) if is_valid else 0
        if last_id and not is_valid:  # the client has followed the earlier process
            self._last = history.restored
        self._sent: frozenset[object] = frozenset()
        self._sent_known = False

    def read_new(self) -> bytes:
        """The messages since the last call; empty if there are none."""
        messages: list[tuple[str, dict[str, Any]]] = []
        if self._history.count > self._last:
            messages += [("seen", asdict(event)) for event in self._history if event.id > self._last]
            self._last = self._history.count
        durable, self._sent = self._events.changes_since(self._sent)
        messages += [("durable", event) for event in durable]
        if not self._sent_known:
            messages.append(("known", {"node": self._events.node_name}))
            self._sent_known = True
        return b"".join(self._encode(name, data) for name, data in messages)

    def _encode(self, name: str, data: dict[str, Any]) -> bytes:
        number = data.get("id", self._last)
        header = f"event: {name}\nid: {self._history.process}-{number}\ndata: ".encode()
        return header + orjson.dumps(data) + b"\n\n"
