"""Purges: created here or received, forwarded, handed to the application, acknowledged (PROTOCOL.md, Purges).

As for durable events, a digest in each load row acknowledges them. A row with an unknown digest shows that its node has
purges that this one may lack; `edge.gossip.purge_sync` fetches them.
"""

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from edge.gossip.ack_latency import AckLatency
from edge.gossip.core import Core
from edge.gossip.events import EventRejectedError
from edge.gossip.propagation import PropagationLatency
from edge.gossip.timers import Action
from edge.model import HARD, Address, PurgeRecord, Status
from edge.state.orders.events import TICK_BITS
from edge.state.orders.purges import Entry, PurgeStreams, SavedPurges
from edge.wire.purges import encode_purge

PENDING_MAX = 8192  # entries that the application has not taken; further ones wait at their senders
_KEPT_FREE = PENDING_MAX // 2  # of these, for purges that are ordered at this node
_STREAM_IDS = 1 << 48
_PAUSE_S = 0.05  # between two forwards, and between two acknowledgements
# Before compression; of more, the receiver gets the last record and fetches the others.
_FORWARD_MAX_BYTES = 4096
_FRESH_S = 30.0  # older records were fetched by a node that was away, and the others have them


class Order(NamedTuple):
    """A record without its place in a stream."""

    key: str
    body: str
    ttl_s: int = 1
    cdns: tuple[str, ...] = ()


class Purges:
    """The purges of one node. It receives none before `start`.

    Args:
        on_created: called after purges were ordered at this node.
        on_applied: called when `applied` is to be published.
    """

    def __init__(self, core: Core, on_created: Action, on_applied: Action, now: float) -> None:
        self._core = core
        self._on_created = on_created
        self._on_applied = on_applied
        self.streams = PurgeStreams()
        self.is_started = False
        self.taken = 0  # serial of the last entry that the application has taken
        self.confirmed = 0  # and of the last one that it has applied and stored
        self.applied = 0  # digest at that entry
        self.gaps = 0
        self.stream = 0  # of this process; 0: none yet
        self._applied_up_to: dict[str, int] = {}  # latest serial that each node is known to have applied
        self._ack_latency = AckLatency()
        self._propagation = PropagationLatency(core, now)
        self._forwarded = 0  # serial
        self._repeated: list[bytes] = []  # the last forward, which the next one repeats
        self._source: Address | None = None  # of the latest received record
        self._forwarding = _Paced(core, self._forward)
        self._acknowledging = _Paced(core, self._acknowledge)

    def start(self, saved: SavedPurges, now: float) -> None:
        """Begin, with what an earlier process has stored. Entries that it had not applied are handed out again."""
        streams = self.streams
        streams.restore(saved)
        self.is_started = True
        self._forwarded = streams.serial
        self.taken = self.confirmed = min(max(saved.applied, streams.oldest - 1), streams.serial)
        if saved.applied < streams.oldest - 1:
            self.add_gap(HARD, now)
        if self.confirmed == streams.serial:
            self.applied = streams.digest

    @property
    def room(self) -> int:
        """How many more entries may wait for the application."""
        return PENDING_MAX - (self.streams.serial - self.taken)

    @property
    def can_receive(self) -> bool:
        """Whether there is room for records of other nodes. They can wait, while an operator would be refused."""
        return self.room > _KEPT_FREE

    def create(self, orders: Sequence[Order], now: float) -> list[Entry]:
        """Append records to this process's stream, and send them to other nodes.

        Raises:
            EventRejectedError: too many purges wait to be applied.
        """
        if len(orders) > self.room:
            raise EventRejectedError(f"{PENDING_MAX - self.room} purges wait to be applied at this node")
        core = self._core
        streams = self.streams
        entries = []
        if not streams.last(self.stream):  # none yet, or forgotten
            self.stream = core.rng.randrange(1, _STREAM_IDS)
        wall_ms = core.cluster_ms(now)
        for key, body, ttl_s, cdns in orders:
            number = streams.last(self.stream) + 1
            rank = max(streams.rank + 1, wall_ms)
            # Caches tell purges apart by `at`, so it must differ even if the clock repeats a millisecond.
            at = wall_ms << TICK_BITS | (self.stream + number) % (1 << TICK_BITS)
            record = PurgeRecord(self.stream, number, rank, core.name, at, key, body, ttl_s, cdns)
            entries.append(streams.add(record, now))
        if entries[-1].record.is_purge or entries[-1].record.is_revocation:
            self._ack_latency.add_event(streams.serial, now)
        self._source = None
        self._forwarding.request(now)
        self._on_created(now)
        return entries

    def on_record(self, record: PurgeRecord, age_s: float, source: Address, now: float) -> None:
        """Add a received record, which is the next one of its stream."""
        self.streams.add(record, now - age_s)
        if age_s < _FRESH_S:
            self._propagation.on_event(record, now)
            self._source = source
            self._forwarding.request(now)

    def add_gap(self, body: str, ordered_at: float, stream: int = 0, number: int = 0, rank: int = 0) -> None:
        """Let the application revalidate everything, instead of purges up to a number, or of unknown ones."""
        self.gaps += 1
        self.streams.add(PurgeRecord(stream, number, rank, self._core.name, 0, "", body), ordered_at)

    def take(self, count_max: int) -> list[Entry]:
        """Return the next entries to apply. The application calls `confirm` once they are applied and stored."""
        entries = self.streams.after(self.taken, count_max)
        self.taken += len(entries)
        self.streams.trim(self.taken)
        return entries

    def confirm(self, entry: Entry, now: float) -> None:
        """Note that all entries up to this one are applied. Other nodes learn it from the next load report."""
        if entry.serial > self.confirmed:
            self.confirmed = entry.serial
            self.applied = entry.digest
            self._set_applied_up_to(self._core.name, entry.serial, now)
            self._acknowledging.request(now)

    def on_acknowledgement(self, name: str, digest: int, now: float) -> bool:
        """Note the digest that a node has applied. Return False if it may have purges that this node lacks."""
        serial = self.streams.serial_at(digest)
        if serial is not None and serial > self._applied_up_to.get(name, 0) and self._core.members.get(name):
            self._set_applied_up_to(name, serial, now)
        return serial is not None

    def applied_up_to(self, name: str) -> int:
        """The serial of the latest entry that a member is known to have applied, with all before it."""
        return self.confirmed if name == self._core.name else self._applied_up_to.get(name, 0)

    def ack_latency(self, entry: Entry) -> Mapping[str, float]:
        """Return the seconds until each member had applied a purge. Empty unless this node created it recently."""
        return self._ack_latency.get(entry.serial)

    def latest(self, count_max: int, now: float) -> list[Entry]:
        """The unexpired purges among the latest `count_max` entries, the newest one for each key; oldest first."""
        wall_ms = self._core.cluster_ms(now)
        entries = self.streams.after(self.streams.serial - count_max, count_max)
        newest = {entry.record.key: entry for entry in sorted(entries, key=lambda entry: entry.record.rank)}
        return [
            entry
            for entry in entries
            if newest[entry.record.key] is entry
            and entry.record.is_purge
            and (entry.record.at >> TICK_BITS) + 1000 * entry.record.ttl_s > wall_ms
        ]

    def _set_applied_up_to(self, name: str, serial: int, now: float) -> None:
        self._applied_up_to[name] = serial
        self._ack_latency.on_applied(name, now, lambda created: created <= serial)

    def _acknowledge(self, now: float) -> None:
        core = self._core
        self._applied_up_to = {
            name: applied for name, applied in self._applied_up_to.items() if core.members.get(name)
        }
        for name in core.loads.nodes():  # nodes that have applied the purges before this one
            if report := core.loads.get(name):
                self.on_acknowledgement(name, report.purges, now)
        self._on_applied(now)

    def _forward(self, now: float) -> None:
        core = self._core
        messages = list[bytes]()
        size = 0
        entries = [
            entry
            for entry in self.streams.after(self._forwarded, len(self.streams))
            if not entry.record.is_gap
        ]
        self._forwarded = self.streams.serial
        for entry in entries:
            parts = encode_purge(entry.record, now - entry.ordered_at)
            messages = messages + parts
            size = size + sum(map(len, parts))
            if size > _FORWARD_MAX_BYTES:
                lasts = {entry.record.stream: entry for entry in entries}.values()
                messages = [encode_purge(entry.record, now - entry.ordered_at)[-1] for entry in lasts]
                break
        if messages:  # one round misses a node in a hundred
            self._forwarding.request(now)
        messages, self._repeated = self._repeated + messages, messages
        excluded = (self._source,) if self._source else ()
        for member in (
            core.sample(core.config.eager_fanout, Status.ALIVE, exclude=excluded) if messages else ()
        ):
            core.outbox.send(member.address, *messages)


class _Paced:
    """Runs an action with the next timers, but at most every `_PAUSE_S`."""

    def __init__(self, core: Core, action: Action) -> None:
        self._core = core
        self._action = action
        self._not_before = float("-inf")
        self._is_due = False

    def request(self, now: float) -> None:
        if not self._is_due:
            self._is_due = True
            self._core.timers.at(max(now, self._not_before), self._run)

    def _run(self, now: float) -> None:
        self._is_due = False
        self._not_before = now + _PAUSE_S
        self._action(now)
