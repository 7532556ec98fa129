"""Durable events: created here or received, broadcast, handed to the application, acknowledged.

There are no acknowledgement messages. Each load row carries a digest of the events that its node has applied. If that
equals a digest that this node had at some time, the other node has applied all events that this node had applied then.
"""

from collections import deque
from collections.abc import Callable, Iterable, Mapping

from msgspec import structs

from edge.gossip.ack_latency import AckLatency
from edge.gossip.core import Core
from edge.gossip.outbox import MESSAGE_MAX_BYTES
from edge.gossip.propagation import PropagationLatency
from edge.model import PRESENT, Address, Durable, EventKind
from edge.state.bounded import BoundedDict
from edge.state.orders.events import AHEAD_MAX_MS, NEVER_EVICTED, TICK_BITS, EventLog, HybridClock, digest_of
from edge.wire.messages import EventMessage, LoadRow, encode

_EXPIRE_EVERY_S = 1.0
_HISTORY = 256  # earlier digests of this node that acknowledgements are compared with
_APPLIED_MASK = (1 << 32) - 1


class EventRejectedError(Exception):
    """An event could not be created. The text gives the reason."""


class Events:
    """Creates, receives and acknowledges the durable events of one node.

    `on_new` is called with each new event, whether it was created here, and the time.
    """

    def __init__(
        self, core: Core, log: EventLog, on_new: Callable[[Durable, bool, float], None], now: float
    ) -> None:
        self._core = core
        self._log = log
        self._on_new = on_new
        self._clock = HybridClock()
        self._pending: deque[Durable] = deque()  # not yet taken by the application; the log's size bounds it
        self._serials: dict[int, int] = {}  # applied events by digest, numbered in the order of application
        self._serial = 0
        self._applied = 0  # XOR of the digests of all applied events
        self._history = BoundedDict[int, int](_HISTORY)  # latest serial at each earlier digest
        self._history.put(0, 0)
        self._ack_latency = AckLatency()
        self._propagation = PropagationLatency(core, now)
        self._removed_before = 0  # members that had been removed when `_applied_up_to` was last cleaned up
        self._applied_up_to: dict[str, int] = {}  # latest serial that each node is known to have applied
        # Events that have expired, or were stored with a date in the future. The clock may turn out to be wrong.
        self._set_aside = BoundedDict[tuple[EventKind, str], Durable](core.config.events_max)
        self._created: dict[int, None] = {}  # digests of the events in the log that this process has created
        core.timers.at(now + _EXPIRE_EVERY_S, self._expire)

    @property
    def version(self) -> tuple[int, int]:
        """Changes whenever `saved` does."""
        return self._log.digest, self._serial

    @property
    def dropped(self) -> int:
        """Number of events that a full log refused or evicted."""
        return self._log.refused + self._log.evicted

    @property
    def applied(self) -> int:
        """Digest of all unexpired events that this node has applied."""
        return self._applied & _APPLIED_MASK

    def create(self, kind: EventKind, key: str, body: str, ttl_s: int, now: float) -> Durable:
        """Create an event, and broadcast it. It does not expire before the event that it replaces.

        Raises:
            EventRejectedError: it does not fit into a datagram, the log is full, or the event that it replaces is
                dated in the future.
        """
        at = self._clock.next(self._wall_ms(now))
        replaced = self._log.get(kind, key)
        if replaced and replaced.at >= at:
            text = f"{key} was last changed at {replaced.origin} by a clock that was ahead"
            raise EventRejectedError(
                f"{text}; try again in {replaced.created_s - (at >> TICK_BITS) / 1000:.0f} s"
            )
        if replaced:  # else a node that was away would bring it back after the new event has expired
            ttl_s = max(ttl_s, -(-(replaced.expires_ms - (at >> TICK_BITS)) // 1000))
        event = Durable(kind, key, at, self._core.name, ttl_s, body)
        if len(encode(EventMessage(event))) > MESSAGE_MAX_BYTES:
            raise EventRejectedError(
                f"the event is too large; at most {MESSAGE_MAX_BYTES} bytes fit a datagram"
            )
        # A new event must not evict others, unless it is of a kind that must not be lost.
        rejected = self._log.full and kind not in NEVER_EVICTED and replaced is None
        self._log.refused += rejected
        if rejected or not self._log.merge(event, self._wall_ms(now)):
            raise EventRejectedError(
                f"the event log is full ({len(self._log)} events); wait until some expire"
            )
        self._ack_latency.add_event(digest_of(event), now)
        self._created[digest_of(event)] = None
        self._broadcast(event, None, now)
        return event

    def add_copy(self, event: Durable, now: float) -> bool:
        """Add the copy of a purge (`edge.gossip.purge_events`), and broadcast it. Return whether it is new."""
        if is_new := self._merge(event, now):
            if event.origin == self._core.name:
                self._ack_latency.add_event(digest_of(event), now)
            self._broadcast(event, None, now)
        return is_new

    def saved(self) -> list[Durable]:
        """Return the events to store. Purges are among them only once they are applied."""
        events = dict(self._set_aside)
        for event in self._log.events():
            if event.kind is not EventKind.PURGE or digest_of(event) in self._serials:
                events[event.kind, event.key] = event
        return list(events.values())

    def restore(self, events: Iterable[Durable], now: float) -> None:
        """Add stored events. They are not broadcast, because other nodes mostly have them; syncs find the rest."""
        for event in sorted(events, key=lambda event: event.rank):
            key = (event.kind, event.key)
            if self._merge(event, now):
                self._set_aside.pop(key, None)
                if event.kind is EventKind.PURGE:
                    self.mark_applied(event, now)
                else:
                    self._deliver(event, created_here=False, now=now)
            elif all(
                known is None or known.rank < event.rank
                for known in (self._log.get(*key), self._set_aside.get(key))
            ):
                self._set_aside.put(key, event)

    def on_clock_step(self, step_s: float, now: float) -> None:
        """The cluster's time has jumped. Correct the dates of events that only this node has, and undo expiries."""
        own = [
            event
            for event in self._log.events()
            if digest_of(event) in self._created and len(self.applied_by(event)) <= 1
        ]
        for event in own:
            self._log.remove(event)
        self._clean_up_removed()
        self._clock = HybridClock()
        latest = self._wall_ms(now) + AHEAD_MAX_MS
        for event in self._log.events():
            if event.at >> TICK_BITS <= latest:
                self._clock.observe(event.at)
        for event in own:
            at_ms = min(max(0, (event.at >> TICK_BITS) + int(1000 * step_s)), self._wall_ms(now))
            corrected = structs.replace(event, at=at_ms << TICK_BITS)
            if self._merge(corrected, now):
                self._created[digest_of(corrected)] = None
                self._broadcast(corrected, None, now)
        self.restore(list(self._set_aside.values()), now)

    def on_event(self, event: Durable, source: Address, now: float) -> None:
        """Process a received event."""
        if self._merge(event, now):
            self._propagation.on_event(event, now)
            self._broadcast(event, source, now)

    def next(self) -> Durable | None:
        """Return the next event to apply, if any. The application calls `mark_applied` when it is done."""
        while self._pending:
            event = self._pending.popleft()
            if self._log.get(event.kind, event.key) == event:  # else it was replaced meanwhile
                return event
        return None

    def mark_applied(self, event: Durable, now: float) -> bool:
        """Note that the application has applied `event`. Return whether this changes the digest `applied`."""
        digest = digest_of(event)
        if self._log.find(digest) is None or digest in self._serials:
            return False
        self._serial += 1
        self._serials[digest] = self._serial
        self._toggle(digest)
        self._set_applied_up_to(self._core.name, self._serial, now)
        for name in self._core.loads.nodes():  # nodes that have applied the event before this one
            report = self._core.loads.get(name)
            if report and report.applied == self.applied:
                self._set_applied_up_to(name, self._serial, now)
        return True

    def on_acknowledgements(self, rows: list[LoadRow], now: float) -> None:
        """Read from load rows which events other nodes have applied."""
        serial_of = self._history.get
        known = self._applied_up_to
        for row in rows:
            serial = serial_of(row.applied)
            if serial is not None and serial > known.get(row.node, -1):
                self._set_applied_up_to(row.node, serial, now)

    def applied_by(self, event: Durable) -> list[str]:
        """Return the members known to have applied `event`; none before this node has."""
        serial = self._serials.get(digest_of(event))
        if serial is None:
            return []
        others = [name for name in self.other_nodes() if self._applied_up_to.get(name, -1) >= serial]
        return [self._core.name, *others]

    def ack_latency(self, event: Durable) -> Mapping[str, float]:
        """Return the seconds until each member had applied an event. Empty unless this node created it recently."""
        return self._ack_latency.get(digest_of(event))

    def other_nodes(self) -> list[str]:
        """Return the other members that should apply events: live ones, and those lost in a partition."""
        peers = (peer for peer in self._core.members.peers() if peer.member.name != self._core.name)
        return [peer.member.name for peer in peers if peer.partitioned or peer.member.status in PRESENT]

    def events(self) -> list[Durable]:
        """Return all unexpired events, oldest first."""
        return self._log.events()

    def _merge(self, event: Durable, now: float) -> bool:
        """Add an event to the log. Return whether it is new there."""
        if len(encode(EventMessage(event))) > MESSAGE_MAX_BYTES:
            self._core.counters.oversize += 1
            return False
        if is_new := self._log.merge(event, self._wall_ms(now)):
            self._clock.observe(event.at)
        self._clean_up_removed()
        return is_new

    def _broadcast(self, event: Durable, source: Address | None, now: float) -> None:
        self._core.interval.speed_up(now)
        self._core.broadcast_urgent(_broadcast_key(event), encode(EventMessage(event)), source, now)
        self._deliver(event, created_here=source is None and event.origin == self._core.name, now=now)

    def _deliver(self, event: Durable, *, created_here: bool, now: float) -> None:
        self._pending.append(event)
        self._clean_up_removed()
        self._on_new(event, created_here, now)

    def _set_applied_up_to(self, name: str, serial: int, now: float) -> None:
        self._applied_up_to[name] = serial
        self._ack_latency.on_applied(
            name, now, lambda digest: self._serials.get(digest, serial + 1) <= serial
        )

    def _clean_up_removed(self) -> None:
        """Remove events that have left the log from the acknowledgement and from the broadcast queue."""
        for event, digest in self._log.take_removed():
            self._created.pop(digest, None)
            if self._serials.pop(digest, None) is not None:
                self._toggle(digest)
            if self._log.get(event.kind, event.key) is None:
                self._core.broadcasts.urgent.remove(_broadcast_key(event))

    def _toggle(self, digest: int) -> None:
        """Add an event to `applied`, or remove it."""
        self._applied ^= digest
        self._history.put(self.applied, self._serial)

    def _expire(self, now: float) -> None:
        wall_ms = self._wall_ms(now)
        for event in self._log.expire(wall_ms):
            self._set_aside.put((event.kind, event.key), event)
        self._clean_up_removed()
        self.restore(
            [
                event
                for event in self._set_aside.values()
                if event.at >> TICK_BITS <= wall_ms < event.expires_ms
            ],
            now,
        )
        members = self._core.members
        if members.removed != self._removed_before or len(self._applied_up_to) > len(members):
            self._removed_before = members.removed
            for name in [name for name in self._applied_up_to if members.get(name) is None]:
                del self._applied_up_to[name]
        self._core.timers.at(now + _EXPIRE_EVERY_S, self._expire)

    def _wall_ms(self, now: float) -> int:
        return self._core.cluster_ms(now)


def _broadcast_key(event: Durable) -> str:
    """The key in the broadcast queue, where a newer event replaces an older one with the same key."""
    return f"event {int(event.kind)} {event.key}"
