"""Copies purges into durable events, for members that the streams do not reach.

These are members of an earlier version, and those that only the backup path reaches. Every node makes the same event of
a record, so it does not matter who does it first. Copies leave an eighth of the event log free.
"""

from collections import deque
from collections.abc import Sequence
from itertools import islice, takewhile

from edge.gossip.core import Core
from edge.gossip.events import EventRejectedError, Events
from edge.gossip.purges import Order, Purges
from edge.model import PATH_MAX_BYTES, PROTOCOL_TAG, Durable, EventKind, Member, PurgeRecord, Status
from edge.state.events import EventLog
from edge.state.token_bucket import TokenBucket

_COPY_EVERY_S = 0.5
_COPIES_PER_S = 15.0  # nodes distrust one that creates 256 events in 10 s
_COPIES_BURST = 75.0
_NAMES_SHOWN = 3


class PurgeEvents:
    """Makes the copies while they are needed.

    Args:
        core: shared state.
        purges: has the records.
        events: gets the copies.
        log: has the durable events.
    """

    def __init__(self, core: Core, purges: Purges, events: Events, log: EventLog) -> None:
        self._core = core
        self._purges = purges
        self._events = events
        self._log = log
        self._events_max = core.config.events_max - core.config.events_max // 8
        self._waiting: deque[PurgeRecord] = deque(maxlen=self._events_max)
        self._rate = TokenBucket(_COPIES_PER_S, _COPIES_BURST, 0.0)
        # That need copies, at a version of the member table.
        self._members: tuple[int, list[Member]] = (
            -1,
            [],
        )
        self._copied = 0  # serial of the last entry that was considered
        purges.on_created = self._copy
        purges.check_room = self._check_room
        events.on_new.append(self._on_event)

    def start(self, now: float) -> None:
        """Copy regularly, for members that appear or get lost after a purge."""
        self._core.timers.at(now + _COPY_EVERY_S, self.start)
        self._copy(now)

    def copy_of(self, record: PurgeRecord) -> Durable | None:
        """The event in the log that stands for a record."""
        event = self._log.get(EventKind.PURGE, event_key(record.key))
        return event if event and (event.origin, event.at) == (record.origin, record.at) else None

    def _on_event(self, event: Durable, _created_here: bool, now: float) -> None:
        """Count the copies of all nodes, so that together they keep the pace."""
        if event.kind is EventKind.PURGE:
            self._rate.take(now)

    def _check_room(self, orders: Sequence[Order]) -> None:
        """Refuse purges that a running member of an earlier version would never get."""
        earlier = [
            member.name
            for member in self._needing()
            if member.status is Status.ALIVE and not _has_streams(member)
        ]
        if not earlier:
            return
        keys = {event_key(order.key) for order in orders if PurgeRecord.names_purge(order.key)}
        if keys and sum(
            self._log.get(EventKind.PURGE, key) is None for key in sorted(keys)
        ) > self._events_max - len(self._log) - len(self._waiting):
            raise EventRejectedError(
                f"members of an earlier version ({', '.join(earlier[:_NAMES_SHOWN])}) get purges as durable "
                "events, and the event log has no room for these; finish the update"
            )

    def _copy(self, now: float) -> None:
        streams = self._purges.streams
        if not streams.serial or not (members := self._needing()):
            self._waiting.clear()
            return
        after = max(self._copied, min(self._purges.applied_up_to(member.name) for member in members))
        newer = takewhile(lambda entry: entry.serial > after, streams.newest_first())
        records = list(islice((entry.record for entry in newer if entry.record.is_purge), self._events_max))
        self._waiting += reversed(records)
        self._copied = streams.serial
        while self._waiting and self._rate.tokens(now) >= 1:
            record = self._waiting.popleft()
            event = Durable(
                EventKind.PURGE, event_key(record.key), record.at, record.origin, record.ttl_s, record.body
            )
            if len(self._log) >= self._events_max and self._log.get(event.kind, event.key) is None:
                self._log.refused += 1
            else:
                self._events.add_copy(event, now)

    def _needing(self) -> list[Member]:
        core = self._core
        if self._members[0] != core.members.version:
            members = [
                peer.member
                for peer in core.members.peers()
                if peer.member.name != core.name
                and peer.status is not Status.LEFT
                and (
                    not _has_streams(peer.member)
                    or (peer.status is not Status.ALIVE and self._has_backup(peer.member))
                )
            ]
            if {member.name for member in members} - {member.name for member in self._members[1]}:
                self._copied = 0
            self._members = (core.members.version, members)
        return self._members[1]

    def _has_backup(self, member: Member) -> bool:
        return bool(member.backup and self._core.me.backup)


def event_key(key: str) -> str:
    """The key of a purge; or, if that is too long for an event, of one that matches more."""
    if len(key) <= PATH_MAX_BYTES:
        return key
    what, _, value = key.partition(":")
    path = value.partition("?")[0].partition(" ")[0]
    if len(shorter := f"{what}:{path}") <= PATH_MAX_BYTES:
        return shorter
    prefix = f"prefix:{path}"[:PATH_MAX_BYTES]
    return prefix[:-2] + prefix[-2:].partition("%")[0]  # not within a percent-encoded byte


def _has_streams(member: Member) -> bool:
    return PROTOCOL_TAG in member.tags
