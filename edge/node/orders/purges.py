"""Applies the purge streams to this node's cache and revocations, and acknowledges what is applied and stored.

A purge stream is a numbered log of purges and revocations that one process writes and gossip copies to all nodes. An
entry's serial is its position in the order of arrival at this node. An entry is first taken (given to the cache), and
then confirmed (applied, stored, and so acknowledged to other nodes). A gap is an entry that stands for missed ones.
"""

import asyncio
import logging
import time
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial

from edge.cache.backend import PurgeBackend
from edge.cache.purge import Purge, revalidate_all
from edge.gossip import GossipNode
from edge.http.copied_urls import without_secrets
from edge.model import HARD, SOFT, ConfigError, Durable, PurgeRecord
from edge.node.orders.store import OrderStore, Restored
from edge.state.bounded import BoundedDict
from edge.state.orders.purges import LATE_S, Entry

log = logging.getLogger(__name__)

# Purges in one turn of the event loop, and the pause after it.
SLICE = 2
PAUSE_S = 0.002
HURRIED_SLICE = 32  # for purges that are late, and before the node serves
BACKLOG_MAX = 4096  # of the cache, which replaces twice as many by one purge of everything
_IDENTS_MAX = 8192  # as many as the largest event log holds


@dataclass(eq=False, repr=False)
class PurgeRunner:
    """Carries out the purges of all nodes at this one."""

    node: GossipNode  # the gossip core, which has the streams
    cache: PurgeBackend  # carries out a purge
    store: OrderStore  # stores the streams, and has the revocations
    flush: Callable[[], None]  # sends pending datagrams
    on_applied: Callable[[str], None]  # gets the name of the node that has accepted a purge

    def __post_init__(self) -> None:
        self._purges = self.node.purges
        # A purge may arrive twice: in its stream, and copied into a durable event.
        self._applied_ids = BoundedDict[str, None](_IDENTS_MAX)
        self._last_taken: Entry | None = None
        self._timer: asyncio.TimerHandle | None = None  # for the next slice of entries, while some wait
        self._is_confirming = False  # whether a confirmation waits for the disk; only one does at a time
        self._changed = asyncio.Event()  # wakes those who wait in `_until`
        # Purges that are applied but not logged yet, each with the number of objects that it has matched.
        self._unlogged: list[tuple[PurgeRecord, int]] = []
        self.has_gap = asyncio.Event()  # set at each gap, whose records may have been revocations
        self.is_current = False  # the cache holds nothing that was purged before this process started

    def start(self, restored: Restored, *, has_objects: bool, expects_others: bool) -> None:
        """Give gossip the orders that the store has restored, and begin to take purges.

        Args:
            restored: what earlier processes have stored.
            has_objects: whether the cache has objects of an earlier process, which may have been purged since.
            expects_others: whether this node is set up to join other nodes.
        """
        node = self.node
        now = time.monotonic()
        had_peers = bool(restored.peers) or restored.is_lost  # an unreadable file may have named some
        node.restore_events(restored.events, now)
        # Other nodes may have accepted purges of the cached objects while this one was down.
        must_catch_up = has_objects and (expects_others or had_peers)
        node.start_purges(restored.purges, now, catch_up=must_catch_up, had_peers=had_peers)
        if has_objects and restored.has_other_caches:
            log.warning(
                "the cache's folders have changed and may have missed purges; all objects are revalidated"
            )
            self._purges.add_gap(HARD, now)
        # Purges that are applied already must not be applied again when their copies arrive.
        for entry in restored.purges.entries[-_IDENTS_MAX:]:
            if entry.serial <= self._purges.taken:
                self._applied_ids.put(ident_of(entry.record), None)

    async def catch_up(self) -> None:
        """Wait until this process's cache has got all purges that the node has missed while it was down.

        nginx's cache follows later. `is_current` is set once the cache has recorded the purges. If no other member is
        alive, the stored peers are forgotten, so that the next start does not wait for them.
        """
        await self._until(lambda: self.node.caught_up_at is not None)
        if len(self.node.view().alive) <= 1:
            self.store.forget_peers()
        serial = self._purges.streams.serial
        self.process()
        await self.wait_until_taken(serial)
        self.cache.when_recorded(partial(setattr, self, "is_current", True))

    def process(self) -> None:
        """Apply new purges: some at once, the others in slices."""
        self.store.on_change()
        self._changed.set()
        if self._timer is None and self._purges.taken < self._purges.streams.serial:
            self._apply_slice()

    def apply_event(self, event: Durable, then: Callable[[], None]) -> None:
        """Apply a purge that came as a durable event, and call `then` once it would survive a restart."""
        age_s = self.node.wall_s(time.monotonic()) - event.created_s
        if (count := self._purge_once(event, age_s)) is not None:
            key = without_secrets(event.key)
            log.info("purged %s (%s): %d objects, requested at %s", key, event.body, count, event.origin)
        self.cache.when_recorded(then)

    async def wait_for_room(self, count: int) -> None:
        """Wait until the node can accept so many purges."""
        await self._until(lambda: self._purges.room >= count)

    async def wait_until_taken(self, serial: int) -> None:
        """Wait until the cache has begun all entries up to a serial."""
        await self._until(lambda: self._purges.taken >= serial)

    async def wait_until_applied(self, serial: int) -> None:
        """Wait until all entries up to a serial are applied and stored."""
        await self._until(lambda: self._purges.confirmed >= serial)

    def close(self) -> None:
        """Apply no more. The next process takes the rest from the store."""
        if self._timer:
            self._timer.cancel()

    async def _until(self, condition: Callable[[], bool]) -> None:
        while not condition():
            self._changed.clear()
            await self._changed.wait()

    def _apply_slice(self) -> None:
        """Apply the next few entries, and set a timer for the rest."""
        self._timer = None
        now = time.monotonic()
        for entry in self._purges.take(self._slice_size(now)):
            self._last_taken = entry
            self._apply_record(entry.record, now - entry.ordered_at)
        has_more = self._purges.taken < self._purges.streams.serial
        if has_more:
            self._timer = asyncio.get_running_loop().call_later(PAUSE_S, self._apply_slice)
        if not has_more or len(self._unlogged) >= BACKLOG_MAX:
            self._log_applied()
        self._changed.set()
        self._confirm_when_done()

    def _slice_size(self, now: float) -> int:
        """How many entries to apply in this turn of the event loop; none while the cache is too far behind."""
        if self.cache.backlog >= BACKLOG_MAX:
            return 0
        upcoming = self._purges.streams.after(self._purges.taken, 1)
        is_late = bool(upcoming) and now - upcoming[0].ordered_at > LATE_S
        return HURRIED_SLICE if is_late or not self.is_current else SLICE

    def _apply_record(self, record: PurgeRecord, age_s: float) -> None:
        """Carry out a record of a stream: a revocation, a gap or a purge. Others need nothing here."""
        if id_count := self.store.revocations.apply(record):
            is_undo = record.body == "0"  # the body is the time at which the revocation ends
            change = "accepted again" if is_undo else "revoked"
            log.info("ids of tokens or subscribers: %d %s, requested at %s", id_count, change, record.origin)
        if record.is_gap:
            self.has_gap.set()
            revalidated = self.cache.purge(revalidate_all(record.body != SOFT), "", age_s)
            log.warning("this node may have missed purges, so it revalidates all %d objects", revalidated)
        elif record.is_purge and (count := self._purge_once(record, age_s)) is not None:
            self._unlogged.append((record, count))

    def _purge_once(self, order: Durable | PurgeRecord, age_s: float) -> int | None:
        """Purge the cache, and return the number of objects; None if the purge was applied before, or is invalid."""
        if (ident := ident_of(order)) in self._applied_ids:
            return None
        self._applied_ids.put(ident, None)
        self.on_applied(order.origin)
        try:
            purge = purge_of(order)
        except ConfigError as error:
            key = without_secrets(order.key)
            log.warning(
                "purge %s by %s is ignored; it may need a newer version: %s", key, order.origin, error
            )
            return None
        return self.cache.purge(purge, ident, age_s)

    def _log_applied(self) -> None:
        """Log one line for all purges since the last call. It names the first of them."""
        if not self._unlogged:
            return
        first, _ = self._unlogged[0]
        more = len(self._unlogged) - 1
        what = f"{without_secrets(first.key)} ({first.body})" + (f" and {more} more" if more else "")
        objects = sum(count for _, count in self._unlogged)
        log.info("purged %s: %d objects, requested at %s", what, objects, first.origin)
        self._unlogged = []

    def _confirm_when_done(self) -> None:
        """Acknowledge the entries taken so far, once the cache's journal and then the state file have them."""
        entry = self._last_taken
        if entry and entry.serial > self._purges.confirmed and not self._is_confirming:
            self._is_confirming = True
            self.cache.when_recorded(partial(self.store.when_stored, partial(self._confirm, entry)))

    def _confirm(self, entry: Entry) -> None:
        self._is_confirming = False
        self._purges.confirm(entry, time.monotonic())
        self._changed.set()
        self._confirm_when_done()
        self.flush()


def purge_of(order: Durable | PurgeRecord) -> Purge:
    """What an event or a record purges.

    Raises:
        ConfigError: its key is not valid.
    """
    what, _, value = order.key.partition(":")
    return Purge(what, value, order.body == SOFT)  # type: ignore[arg-type]  # Purge checks it


def ident_of(order: Durable | PurgeRecord) -> str:
    """The id of a purge in the cache's journal and in traces. A record and its copy have the same."""
    return f"{order.origin} {order.at}"
