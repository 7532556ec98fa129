"""The backup path: carries urgent data across a partition, within a byte budget.

It is a second address of each node on another network, such as a satellite link or a mobile modem. It carries durable
events, and each node's own load row, which acknowledges them. Membership messages are not accepted on it: a member
that answers there is still unreachable on the main network, and the partition must stay declared.
"""

import math
from functools import partial

from edge.gossip.broadcast import Broadcasts
from edge.gossip.core import Core
from edge.gossip.detection.partition import PartitionDetector
from edge.gossip.outbox import Outbox
from edge.gossip.publish import Publisher
from edge.model import MISSING, Address, Durable, Member, Status
from edge.state.orders.events import TICK_BITS
from edge.state.token_bucket import TokenBucket
from edge.wire.errors import DecodeError
from edge.wire.frame import OVERHEAD_BYTES
from edge.wire.messages import EventMessage, LoadRow, Loads, decode, encode

_DATAGRAMS_PER_S = 4.0  # of all members of this side together, if there are no new events
_PAUSE_MIN_S = 0.25  # mean pause between two datagrams of one node
_PAUSE_MAX_S = 2.5
_EVENT_SENDERS = 4  # members of this side, on average, that send a new event at once
_REPLY_DELAY_S = 0.1  # so that the application can apply the events that the reply acknowledges
_BURST_S = 2.0  # unused budget is kept for so long
_BEFORE_PARTITION_S = 5.0  # events older than this at the start of a partition are known on both sides
_RECENT_S = 60.0  # events that are sent if this node sees no partition
_ACTIVE_S = 30.0  # after its last datagram here, a missing member still gets replies on this path


class Backup:
    """Exchanges durable events and loads with members that are out of reach on the main network."""

    def __init__(self, core: Core, publisher: Publisher, partitions: PartitionDetector, now: float) -> None:
        self._core = core
        self._outbox = Outbox(core.keys.encryptor, Broadcasts(), core.counters, core.config.datagram_bytes)
        self._publisher = publisher
        self._events = publisher.events
        self._partitions = partitions
        rate = core.config.backup_kbps * 1000 / 8
        self._budget = TokenBucket(rate, rate * _BURST_S, now)  # bytes
        self._send_counts: dict[Durable, int] = {}  # of recent events
        self._replies_due: set[str] = set()
        self._received_at: dict[str, float] = {}  # latest datagram of each member on this path
        self.wide = False  # whether to send to all missing members, even without a partition
        self.reports = 0  # rises with every report changed by a received datagram
        if core.me.backup:  # a process keeps its addresses until it ends
            core.timers.at(now + core.jitter(_PAUSE_MIN_S), self._send_next)

    def receive(self, data: bytes, address: Address, now: float) -> None:
        """Process a datagram of the backup path. Invalid ones are only counted."""
        counters = self._core.counters
        counters.backup_received += 1
        try:
            messages = decode(self._core.keys.decryptor.decrypt(data))
        except DecodeError as error:
            counters.dropped[error.reason] += 1
            return
        for message in messages:
            match message:
                case Loads():
                    self.reports += self._publisher.on_loads(message, now)
                    self._schedule_replies(message, now)
                case EventMessage():
                    self._events.on_event(message.event, address, now)
                case _:
                    counters.backup_foreign += 1

    def datagrams(self) -> list[tuple[bytes, Address]]:
        """Return the datagrams to send on the backup path, with their addresses, and clear the queue."""
        datagrams = self._outbox.flush()
        self._core.counters.backup_sent += len(datagrams)
        self._core.counters.backup_bytes_sent += sum(len(data) for data, _ in datagrams)
        return datagrams

    def send_new_event(self, event: Durable, created_here: bool, now: float) -> None:
        """Send a new event at once: always from the node that created it, else from some members of this side."""
        targets = self._targets(now)
        if not targets or any(member.name == event.origin for member in targets):
            return
        if created_here or self._core.rng.random() * self._core.members.count(Status.ALIVE) < _EVENT_SENDERS:
            self._send(self._core.rng.choice(targets), [event], now)

    def _send_next(self, now: float) -> None:
        core = self._core
        pause_s = _PAUSE_MIN_S
        if targets := self._targets(now):
            member = core.rng.choice(targets)
            self._send(member, self._events_for(member, now), now)
            pause_s = min(
                _PAUSE_MAX_S, max(_PAUSE_MIN_S, core.members.count(Status.ALIVE) / _DATAGRAMS_PER_S)
            )
        else:
            self._send_counts.clear()
        self._received_at = {name: at for name, at in self._received_at.items() if now - at < _ACTIVE_S}
        # Random, so that nodes do not synchronise.
        core.timers.at(now + core.rng.uniform(0, 2 * pause_s), self._send_next)

    def _schedule_replies(self, message: Loads, now: float) -> None:
        """Reply soon to members that have not applied the same events as this node."""
        for row in message.rows:
            if self._core.members.get(row.node):
                self._received_at[row.node] = now
            if row.applied != self._events.applied and row.node not in self._replies_due:
                self._replies_due.add(row.node)
                self._core.timers.at(now + _REPLY_DELAY_S, partial(self._reply, row.node))

    def _reply(self, name: str, now: float) -> None:
        self._replies_due.discard(name)
        peer = self._core.members.get(name)
        if peer and peer.member in self._targets(now):
            self._send(peer.member, self._events_for(peer.member, now), now)

    def _targets(self, now: float) -> list[Member]:
        """Return the missing members to send to: partitioned ones, recent senders on this path, or all if `wide`.

        A single node that is cut off sees a partition. The others see one failed node, so they only reply to it.
        """
        core = self._core
        if not core.me.backup:
            return []
        missing = (peer for peer in core.members.peers() if peer.status in MISSING)
        return [
            peer.member
            for peer in missing
            if peer.member.backup
            and (
                self.wide
                or peer.partitioned
                or now - self._received_at.get(peer.member.name, -math.inf) < _ACTIVE_S
            )
        ]

    def _events_for(self, member: Member, now: float) -> list[Durable]:
        """Return recent events, least sent first. None if the member has applied the same events as this node."""
        report = self._core.loads.get(member.name)
        if report and report.applied == self._events.applied:
            return []
        partition = self._partitions.partition
        since = partition.since - _BEFORE_PARTITION_S if partition else now - _RECENT_S
        since_ms = self._core.cluster_ms(since)
        recent = [event for event in reversed(self._events.events()) if event.at >> TICK_BITS >= since_ms]
        self._send_counts = {event: self._send_counts.get(event, 0) for event in recent}
        return sorted(recent, key=self._send_counts.__getitem__)

    def _send(self, member: Member, events: list[Durable], now: float) -> None:
        """Send one datagram with this node's load and as many of `events` as fit, if the budget allows."""
        if (address := member.backup) is None:
            return
        messages = self._own_load()
        size = sum(len(message) + 1 for message in messages)
        included = []
        for event in events:
            message = encode(EventMessage(event))
            size += len(message) + 1
            if size > self._outbox.body_max:
                break
            messages.append(message)
            included.append(event)
        if not messages:
            return
        # The budget counts bytes before compression, so less is sent than it allows.
        if not self._budget.take(now, sum(map(len, messages)) + OVERHEAD_BYTES):
            self._core.counters.backup_over_budget += 1
            return
        self._core.keys.learn_address(member.name, address)
        self._outbox.send(address, *messages)
        for event in included:
            self._send_counts[event] = self._send_counts.get(event, 0) + 1

    def _own_load(self) -> list[bytes]:
        report = self._core.loads.get(self._core.name)
        if report is None:
            return []
        name = self._core.name
        applied = self._events.applied
        row = LoadRow(
            name, report.version, report.value, applied, self._core.keys.ids_for_row(name), report.purges
        )
        return [encode(Loads([row]))]
