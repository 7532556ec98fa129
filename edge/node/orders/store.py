"""Keeps the state file equal to the orders that a node has, and restores them at the start.

Changes that come during a write go together into the next one. If the file fails, the node goes on, says so to
operators, and writes everything anew as soon as it can.

Orders are durable events, purges and revocations. Purges are numbered in the order of their arrival at this node (their
serial), and only the latest are kept. Beside the orders, the file has a summary (`StoredNode`): some peers, and the
last purge that the cache has applied.
"""

import asyncio
import logging
import math
import time
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

from edge.cache.disk.workers import BusyError, Workers
from edge.config import Config
from edge.decide.orders.table import is_stored
from edge.gossip import GossipNode
from edge.model import Address, ConfigError, Durable, EventKind, GossipEvent, UrgentEvent
from edge.net.tasks import wait_at_most
from edge.node.orders.state_file import Changes, Contents, StateFile, StoredNode
from edge.node.sqlite_file import DamagedStateError, UnusableStateError
from edge.state.orders.purges import Entry, SavedPurges
from edge.state.orders.revocations import Revocations

log = logging.getLogger(__name__)

NO_FOLDER = "this node has no folder for orders, so they are lost if all nodes restart; set node.state_path"
UPDATE_EVERY_S = 1.0  # for what nobody waits for
RETRY_S = 5.0
CLOSE_S = 2.0
# The removal of nginx's files is not synced. Linux writes it to the disk within this time.
NGINX_SETTLE_S = 35.0
_PEERS_MAX = 8
_JOBS_MAX = 4
_HOUR_S = 3600
# All revocations are written anew once the file has so many more outdated ones than current ones.
_OUTDATED_MIN = 1024
_WAITING_MAX = 16_384  # callbacks; more than the largest event log needs

Callback = Callable[[], None]


class Restored(NamedTuple):
    """What earlier processes have left."""

    events: list[Durable]
    purges: SavedPurges
    peers: list[Address]
    is_lost: bool = False  # there was a file, but it cannot be read
    has_other_caches: bool = False  # the purges were applied to other folders than today's


NOTHING = Restored([], SavedPurges([], [], 0), [])


class _Version(NamedTuple):
    """Identifies the orders that a node has at one moment."""

    tables: object  # the versions of events and revocations; None: not known
    purge_serial: int


class _Progress(NamedTuple):
    """The fields of `StoredNode` whose change is worth a write, even if no order has changed."""

    applied: int
    peers: list[Address]
    contact_s: int


@dataclass(eq=False, repr=False)
class OrderStore:
    """The stored orders of one node."""

    config: Config  # names the folder; without one nothing is stored
    node: GossipNode  # has the orders
    revocations: Revocations  # are stored as well, because the streams keep only the latest
    on_event: Callable[[GossipEvent], None]  # called when the file fails or recovers

    def __post_init__(self) -> None:
        # The file, and the thread that reads and writes it
        self._file = StateFile(Path(self.config.state_folder)) if self.config.state_folder else None
        self._thread = Workers("edge-state", threads=1, waiting_max=_JOBS_MAX)
        self.problem = "" if self._file else NO_FOLDER  # why orders are not stored
        self.errors = 0

        # What the file says about this node, besides its orders
        self._cluster = self.config.node.cluster
        self._caches = [str(Path(folder).absolute()) for folder in self.config.cache_folders]
        self._peers: list[Address] = []  # some other members, which the next start waits for
        self.contact_s = 0  # Unix time of the last hour in which this node was in its cluster with others
        self.has_joined = False  # set from outside; `contact_s` advances only after that
        # The monotonic clock begins anew after a reboot, so stored times use a clock of the file. That one runs only
        # while a node uses the file. This is its time minus the monotonic one.
        self._file_clock_offset_s = -time.monotonic()

        # A purge that the cache has confirmed is stored as applied only after `_settle_s`, when no crash can undo it.
        self._settle_s = NGINX_SETTLE_S if self.config.cache.backend == "nginx" else 0.0
        self._unsettled: deque[tuple[float, int]] = deque()  # time of confirmation and serial
        self._applied = 0  # serial of the last purge that has settled

        # What is in the file, so that a write needs only the changes
        self._written = _Version(None, 0)
        self._events: dict[tuple[EventKind, str], Durable] = {}
        self._written_id_count = 0  # of revocations, including outdated ones
        self._written_progress: _Progress | None = None
        self._replaces_all = True  # the file's contents are not known, so the next write replaces them

        # What waits for the next write
        self._changed_ids: dict[
            str, None
        ] = {}  # ids whose revocation has changed; a set that keeps its order
        self._callbacks: list[Callback] = []
        self._changed = asyncio.Event()  # wakes `run`
        if self._file:
            self.revocations.subscribe(self._changed_ids.setdefault)

    @property
    def is_configured(self) -> bool:
        """Whether the node has a folder for the file."""
        return self._file is not None

    async def open(self) -> Restored:
        """Read the file, and return what it holds.

        A file that is damaged, or belongs to another cluster, is renamed and counts as lost. A file that cannot be
        written is still read as far as possible.

        Raises:
            ConfigError: another process uses it.
        """
        if (file := self._file) is None:
            return NOTHING
        try:
            contents = await self._thread.run(file.read)
        except DamagedStateError as error:
            await self._set_aside(file, f"is damaged ({error})")
            return NOTHING._replace(is_lost=True)
        except UnusableStateError as error:
            self._on_failure(file, error)
            if (contents := await self._thread.run(file.read_only)) is None:
                return NOTHING._replace(is_lost=True)
        if contents and contents.summary.cluster != self._cluster:
            await self._set_aside(file, f"belongs to cluster {contents.summary.cluster}")
            return NOTHING._replace(is_lost=True)
        return self._restore(contents) if contents else NOTHING

    def on_change(self) -> None:
        """The node may have new orders."""
        if not self.problem and self._written != self._version:
            self._changed.set()

    def when_stored(self, callback: Callback) -> None:
        """Call `callback` once all orders so far are stored, or `problem` says why they are not."""
        if len(self._callbacks) >= _WAITING_MAX and self._file and not self.problem:
            self._on_failure(self._file, UnusableStateError("the disk does not answer"))
        if self.problem or self._written == self._version:
            callback()
        else:
            self._callbacks.append(callback)
            self._changed.set()

    @property
    def has_peers(self) -> bool:
        """Whether this node has known other members, also before its restart."""
        return bool(self._peers)

    def forget_peers(self) -> None:
        """No former peer has answered, so the next start need not wait for them."""
        self._peers = []

    async def run(self) -> None:
        """Write changes until cancelled."""
        while self._file:
            await self._write(self._file, self._settle_s)
            await wait_at_most(RETRY_S if self.problem else UPDATE_EVERY_S, self._changed.wait())
            self._changed.clear()

    async def close(self) -> None:
        """Write the last changes, for at most `CLOSE_S`, and close the file. `run` must have ended."""
        with suppress(TimeoutError, BusyError):
            async with asyncio.timeout(CLOSE_S):
                if self._file and self.node.purges.is_started:
                    await self._write(self._file, 0.0)
                if self._file:
                    await self._thread.run(self._file.close)
        self._thread.close()

    @property
    def _version(self) -> _Version:
        return _Version((self.node.events_version, self.revocations.version), self.node.purges.streams.serial)

    def _restore(self, contents: Contents) -> Restored:
        """Take over the file's contents, with its times converted to this process's monotonic clock."""
        summary = contents.summary
        first = contents.last + 1 - len(contents.purges)
        # The file's clock goes on where it has stopped: the time without a process does not count.
        self._file_clock_offset_s = summary.now - time.monotonic()
        entries = [
            Entry(serial, record, at - self._file_clock_offset_s)
            for serial, (record, at) in enumerate(contents.purges, first)
        ]
        trimmed_at = (
            -math.inf if summary.trimmed_at is None else summary.trimmed_at - self._file_clock_offset_s
        )
        self._events = {(event.kind, event.key): event for event in contents.events}
        self._applied = summary.applied
        self._peers = summary.peers
        if summary.contact_s is not None:
            self.contact_s = summary.contact_s
        elif summary.peers:  # the file has no time of contact, but the node has been in a cluster
            self._note_contact()
        self._written = _Version(None, contents.last)
        self._replaces_all = bool(self.problem)
        for row in contents.revocations:
            self._written_id_count += len(row)
            for ident, order in row.items():
                self.revocations.merge(ident, order)
        self._changed_ids.clear()
        purges = SavedPurges(summary.heads, entries, summary.applied, trimmed_at)
        has_other_caches = not set(self._caches).issubset(summary.caches)
        return Restored(contents.events, purges, summary.peers, has_other_caches=has_other_caches)

    async def _write(self, file: StateFile, settle_s: float) -> None:
        """Write what has changed. Then call those who wait for it, also if it has failed."""
        self._update_summary(settle_s)
        version = self._version
        progress = _Progress(self._applied, self._peers, self.contact_s)
        callbacks, self._callbacks = self._callbacks, []
        try:
            if self.problem or (version, progress) != (self._written, self._written_progress):
                changes = self._changes()
                self._replaces_all = True  # unless this write is known to succeed
                await self._thread.run(file.write, changes)
                self._written = version
                self._written_progress = progress
                self._replaces_all = False
                if self.problem:
                    self.problem = ""
                    self._report(GossipEvent, f"orders are stored in {file.path} again")
        except DamagedStateError as error:
            self._on_failure(file, error)
            await self._set_aside(file, f"is damaged ({error})")
        except (UnusableStateError, ConfigError) as error:
            self._on_failure(file, error)
        if self.problem:  # those who came during the write need not wait for the next attempt
            callbacks += self._callbacks
            self._callbacks = []
        for callback in callbacks:
            callback()

    def _update_summary(self, settle_s: float) -> None:
        """Update the peers and the last applied purge. A purge counts as applied `settle_s` after it was confirmed."""
        now = time.monotonic()
        unsettled = self._unsettled
        # While purges have to settle, one sample for each `UPDATE_EVERY_S` keeps the queue short.
        if not unsettled or now - unsettled[-1][0] >= UPDATE_EVERY_S or not settle_s:
            unsettled.append((now, self.node.purges.confirmed))
        while unsettled and unsettled[0][0] <= now - settle_s:
            _, self._applied = unsettled.popleft()
        view = self.node.view()
        others = [node.member.address for node in view.alive if node.name != view.self_name]
        if others:
            self._peers = others[:_PEERS_MAX]
        if others and self.has_joined:
            self._note_contact()

    def _note_contact(self) -> None:
        self.contact_s = int(self.node.wall_s(time.monotonic())) // _HOUR_S * _HOUR_S

    def _changes(self) -> Changes:
        """The next transaction. From now on, its events and revocations count as being in the file."""
        streams = self.node.purges.streams
        offset_s = self._file_clock_offset_s
        # The purges in the file must have no gap. If the next one is no longer kept, everything is written anew.
        replaces_all = self._replaces_all or self._written.purge_serial + 1 < streams.oldest
        before = {} if replaces_all else self._events
        added: list[Durable] = []
        removed: list[tuple[EventKind, str]] = []
        if replaces_all or self._written.tables != self._version.tables:
            self._events = {
                (event.kind, event.key): event for event in self.node.saved_events() if is_stored(event)
            }
            added = [event for key, event in self._events.items() if before.get(key) != event]
            removed = [key for key in before if key not in self._events]
        entries = streams.after(0 if replaces_all else self._written.purge_serial, len(streams))
        summary = StoredNode(
            cluster=self._cluster,
            caches=self._caches,
            peers=self._peers,
            heads=streams.heads(),
            applied=self._applied,
            now=time.monotonic() + offset_s,
            trimmed_at=streams.trimmed_at + offset_s if math.isfinite(streams.trimmed_at) else None,
            contact_s=self.contact_s,
        )
        rows = [(entry.record, entry.ordered_at + offset_s) for entry in entries]
        # Changed revocations are appended, so outdated ones pile up in the file until all are written anew.
        table = self.revocations.entries
        replaces_ids = replaces_all or self._written_id_count > 2 * len(table) + _OUTDATED_MIN
        if replaces_ids:
            changed = dict(table)
            self._written_id_count = len(changed)
        else:
            changed = {ident: table[ident] for ident in self._changed_ids if ident in table}
            self._written_id_count += len(changed)
        self._changed_ids.clear()
        contents = Contents(summary, added, rows, streams.serial, [changed] if changed else [])
        return Changes(contents, removed, streams.oldest, replaces_all, replaces_ids)

    async def _set_aside(self, file: StateFile, reason: str) -> None:
        """Rename a file that cannot be used, so that the next write creates a new one, and tell the operator."""
        self.errors += 1
        try:
            unused = await self._thread.run(file.set_aside)
        except UnusableStateError as error:
            self._on_failure(file, error)
        else:
            text = f"{file.path} {reason}; it is now {unused.name}, and other nodes supply the orders"
            self._report(UrgentEvent, text)

    def _on_failure(self, file: StateFile, error: Exception) -> None:
        self.errors += 1
        problem = f"{file.path} cannot be written ({error}), so this node keeps orders in memory only"
        if problem != self.problem:
            self._report(UrgentEvent, f"{problem}; check the folder's permissions and free space")
        self.problem = problem

    def _report(self, kind: type[GossipEvent], text: str) -> None:
        self.on_event(kind("state", self.node.member.name, text, time.monotonic()))
