"""Disks and caches that outlive processes, and the application that uses them as `edge.node` does.

Writes take time. What is not written when a process dies is lost, and a process acknowledges only what is written.
"""

import math
import random
from collections.abc import Callable
from functools import partial
from typing import NamedTuple

from msgspec import structs

from edge.gossip import GossipNode
from edge.gossip.events import EventRejectedError
from edge.gossip.purges import Order
from edge.model import HARD, Durable, Status
from edge.state.orders.purges import Entry, SavedPurges
from loadtest.checks.swarm.expected_events import ExpectedEvents
from loadtest.checks.swarm.expected_purges import Cache, ExpectedPurges, url_key
from loadtest.checks.swarm.scenario import DAY_S, CreatePurges, Scenario
from loadtest.simulations.gossip.internals import core_of
from loadtest.simulations.gossip.world import Host, World

_SLICE = 64  # purges that are applied at once
_PAUSED_S = 0.1  # until a paused application tries again

Callback = Callable[[], None]


class StateFile(NamedTuple):
    """The stored orders of a host."""

    events: list[Durable]
    purges: SavedPurges
    written_at: float  # by the host's monotonic clock
    had_peers: bool


_NO_FILE = StateFile([], SavedPurges([], [], 0), 0.0, had_peers=False)
_DAMAGED = _NO_FILE._replace(had_peers=True)  # the node cannot know, so it assumes that it had


class Disks:
    """The state files of all hosts, and their applications. It does nothing in a scenario without `disks`."""

    def __init__(
        self, world: World, scenario: Scenario, events: ExpectedEvents, purges: ExpectedPurges
    ) -> None:
        self.world, self.scenario, self.events, self.purges = world, scenario, events, purges
        self.files = dict.fromkeys(world.hosts, _NO_FILE)
        self._applications: dict[str, Application] = {}
        if scenario.disks:
            world.on_start = self._on_start
            events.on_applied = lambda host, event: purges.on_applied(host.name, event.key, world.now)

    def application(self, host: Host) -> Application | None:
        """That of the running process of a host, if it has purge streams."""
        application = self._applications.get(host.name)
        return application if application and application.node is host.node else None

    def after_step(self, host: Host) -> None:
        """Apply and store what is new at a node."""
        if application := self.application(host):
            application.process()

    def create_purges(self, host: Host, request: CreatePurges) -> None:
        """Create purges as the admin port does."""
        if (application := self.application(host)) is None or host.paused:
            return
        keys = [url_key(request.folder, number, request.url_bytes) for number in range(request.count)]
        try:
            entries = application.node.purges.create(
                [Order(key, HARD, DAY_S) for key in keys], application.now
            )
        except EventRejectedError:
            self.events.refused += 1
            return
        for entry in entries:
            self.events.add_copy(self.purges.on_created(entry.record).copy)
            application.when_stored(partial(self.purges.on_stored, host.name, entry.record))
        self.world.flush(host)

    def on_created(self, host: Host, events: list[Durable]) -> None:
        """Acknowledge new durable events to the operator once they are stored."""
        if application := self.application(host):
            for event in events:
                stored_by = self.events.accepted[event].stored_by
                application.when_stored(partial(stored_by.setdefault, host.name, None))

    def close(self, host: Host) -> None:
        """Write the last changes of a process that ends orderly."""
        if application := self.application(host):
            self.files[host.name] = application.snapshot()

    def lose(self, host: Host, *, keeps_cache: bool) -> None:
        """Remove the stored orders of a host without a process, and perhaps its cache."""
        self.files[host.name] = _DAMAGED if keeps_cache else _NO_FILE
        self.events.on_disk_lost(host)
        self.purges.on_disk_lost(host.name)
        if not keeps_cache:
            self.purges.caches[host.name] = Cache()

    def _on_start(self, host: Host) -> None:
        if self.world.hosts[host.name] is not host:  # a second process with the name has no disk
            return
        cache = self.purges.caches[host.name]
        has_objects = cache.fresh_since < math.inf
        cache.fresh_since = min(cache.fresh_since, self.world.now)
        if host.node:
            self._applications[host.name] = Application(self, host, host.node, has_objects=has_objects)


class Application:
    """Restores, applies, stores and confirms the orders of one process.

    Args:
        disks: has its file and its cache.
        host: where it runs.
        node: its gossip core, which has not run yet.
        has_objects: the cache has some of an earlier process.
    """

    def __init__(self, disks: Disks, host: Host, node: GossipNode, *, has_objects: bool) -> None:
        self.node = node
        self._disks, self._host, self._world = disks, host, disks.world
        self._rng = random.Random(f"{disks.scenario.seed}:disk:{host.name}:{host.start_count}")
        file = disks.files[host.name]
        self.had_peers = file.had_peers
        self.taken: list[Entry] = []  # since the invariants last looked
        node.purges.streams.records_max = disks.scenario.records_max
        node.restore_events(file.events, self.now)
        saved = _later(file.purges, self.now - file.written_at)  # the time without a process does not count
        node.start_purges(saved, self.now, catch_up=has_objects, had_peers=file.had_peers)
        self._recorded = node.purges.taken  # serial of the last entry that the cache has recorded
        self._written: object = None
        self._is_applying = self._is_writing = False
        self._callbacks: list[Callback] = []

    @property
    def now(self) -> float:
        """By the host's monotonic clock."""
        return self._host.local_time(self._world.now)

    @property
    def is_ready(self) -> bool:
        """Whether the process serves viewers."""
        serial = self.node.caught_up_at
        return serial is not None and self._recorded >= serial

    def process(self) -> None:
        """Begin to apply and to write, if there is something new."""
        purges = self.node.purges
        if not self._is_applying and purges.taken < purges.streams.serial:
            self._is_applying = True
            self._after(self._disks.scenario.apply_within_s / 4, self._apply)
        if not self._is_writing and (self._callbacks or self._written != self._version):
            self._is_writing, self._written = True, self._version
            callbacks, self._callbacks = self._callbacks, []
            self._after(
                self._disks.scenario.write_within_s, partial(self._commit, self.snapshot(), callbacks)
            )

    def when_stored(self, callback: Callback) -> None:
        """Call `callback` once all orders so far are stored."""
        self._callbacks.append(callback)

    def snapshot(self) -> StateFile:
        """What a write would store now."""
        purges, streams = self.node.purges, self.node.purges.streams
        # The file has no digests.
        entries = [Entry(one.serial, one.record, one.ordered_at) for one in streams.after(0, len(streams))]
        saved = SavedPurges(streams.heads(), entries, purges.confirmed, streams.trimmed_at)
        return StateFile(self.node.saved_events(), saved, self.now, self.had_peers or self._has_peers)

    @property
    def _has_peers(self) -> bool:
        return core_of(self.node).members.count_others(self._host.name, Status.ALIVE) > 0

    @property
    def _version(self) -> object:
        node = self.node
        return node.events_version, node.purges.streams.serial, node.purges.confirmed, self._has_peers

    def _apply(self) -> None:
        entries = self.node.purges.take(_SLICE)
        self.taken += entries
        self._after(self._disks.scenario.write_within_s, partial(self._record, entries, self._world.now))

    def _record(self, entries: list[Entry], applied_at: float) -> None:
        for entry in entries:
            self._disks.purges.on_applied(self._host.name, entry.record.key, applied_at)
        self._recorded, self._is_applying = entries[-1].serial, False
        self.when_stored(partial(self._confirm, entries))

    def _confirm(self, entries: list[Entry]) -> None:
        for entry in entries:
            self._disks.purges.on_stored(self._host.name, entry.record)
        self.node.purges.confirm(entries[-1], self.now)

    def _commit(self, file: StateFile, callbacks: list[Callback]) -> None:
        self._disks.files[self._host.name], self.had_peers = file, file.had_peers
        self._is_writing = False
        for event in file.events:
            if accepted := self._disks.events.accepted.get(event):
                accepted.stored_by[self._host.name] = None
        for callback in callbacks:
            callback()

    def _after(self, most_s: float, action: Callback) -> None:
        self._world.clock.call_at(self._world.now + most_s * self._rng.random(), partial(self._run, action))

    def _run(self, action: Callback) -> None:
        if self._host.node is not self.node:
            return
        if self._host.paused:
            self._world.clock.call_at(self._world.now + _PAUSED_S, partial(self._run, action))
        else:
            action()
            self._world.flush(self._host)


def _later(saved: SavedPurges, by_s: float) -> SavedPurges:
    entries = [structs.replace(one, ordered_at=one.ordered_at + by_s) for one in saved.entries]
    return saved._replace(entries=entries, trimmed_at=saved.trimmed_at + by_s)
