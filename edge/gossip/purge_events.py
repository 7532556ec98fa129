"""Copies purges into durable events, for members that only the backup path reaches.

Every node makes the same event of a record, so it does not matter who does it first. Copies leave an eighth of the
event log free.
"""

from collections import deque
from dataclasses import dataclass
from itertools import islice, takewhile

from edge.gossip.core import Core
from edge.gossip.events import Events
from edge.gossip.purges import Purges
from edge.model import PATH_MAX_BYTES, Durable, EventKind, Member, PurgeRecord, Status
from edge.state.orders.events import EventLog
from edge.state.token_bucket import TokenBucket

_COPY_EVERY_S = 0.5
_COPIES_PER_S = 15.0  # nodes distrust one that creates 256 events in 10 s
_COPIES_BURST = 75.0


@dataclass(eq=False, repr=False)
class PurgeEvents:
    """Makes the copies while they are needed."""

    core: Core
    purges: Purges  # has the records
    events: Events  # gets the copies
    log: EventLog  # has the durable events

    def __post_init__(self) -> None:
        self._events_max = self.core.config.events_max - self.core.config.events_max // 8
        self._waiting: deque[PurgeRecord] = deque(maxlen=self._events_max)
        self._rate = TokenBucket(_COPIES_PER_S, _COPIES_BURST, 0.0)
        # The members that need copies, at a version of the member table.
        self._members: tuple[int, list[Member]] = (-1, [])
        self._copied = 0  # serial of the last entry that was considered

    def start(self, now: float) -> None:
        """Copy regularly, for members that appear or get lost after a purge."""
        self.core.timers.at(now + _COPY_EVERY_S, self.start)
        self.copy(now)

    def copy_of(self, record: PurgeRecord) -> Durable | None:
        """The event in the log that stands for a record."""
        event = self.log.get(EventKind.PURGE, event_key(record.key))
        return event if event and (event.origin, event.at) == (record.origin, record.at) else None

    def on_event(self, event: Durable, now: float) -> None:
        """Count the copies of all nodes, so that together they keep the pace."""
        if event.kind is EventKind.PURGE:
            self._rate.take(now)

    def copy(self, now: float) -> None:
        """Copy the purges that such members may lack, as far as the pace allows."""
        streams = self.purges.streams
        if not streams.serial or not (members := self._needing()):
            self._waiting.clear()
            return
        after = max(self._copied, min(self.purges.applied_up_to(member.name) for member in members))
        newer = takewhile(lambda entry: entry.serial > after, streams.newest_first())
        records = list(islice((entry.record for entry in newer if entry.record.is_purge), self._events_max))
        self._waiting += reversed(records)
        self._copied = streams.serial
        while self._waiting and self._rate.tokens(now) >= 1:
            record = self._waiting.popleft()
            event = Durable(
                EventKind.PURGE, event_key(record.key), record.at, record.origin, record.ttl_s, record.body
            )
            if len(self.log) >= self._events_max and self.log.get(event.kind, event.key) is None:
                self.log.refused += 1
            else:
                self.events.add_copy(event, now)

    def _needing(self) -> list[Member]:
        core = self.core
        if self._members[0] != core.members.version:
            members = [
                peer.member
                for peer in core.members.peers()
                if peer.status not in (Status.ALIVE, Status.LEFT) and self._has_backup(peer.member)
            ]
            if {member.name for member in members} - {member.name for member in self._members[1]}:
                self._copied = 0
            self._members = (core.members.version, members)
        return self._members[1]

    def _has_backup(self, member: Member) -> bool:
        return bool(member.backup and self.core.me.backup)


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
