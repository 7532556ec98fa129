"""Which durable events operators created and applications applied in a run: what the nodes' state is compared with.

Each host has an application. It takes the events that its node delivers, applies them some time later, and confirms
that. If the process ends before, nothing was applied.
"""

import random
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial

from msgspec import structs

from edge.gossip import GossipNode
from edge.gossip.events import EventRejectedError
from edge.model import Durable, EventKind, Status
from loadtest.checks.swarm.scenario import CreateEvents, Scenario
from loadtest.simulations.gossip.internals import core_of, log_of
from loadtest.simulations.gossip.world import Host, World

SPREAD_S = 5.0  # in which a process sends an event to one that it can reach; 3 s is the most observed
_STEP_S = 0.25
_PAUSED_S = 0.1  # until a paused application tries again
_CLOCK_AHEAD_MAX_MS = 30_000  # nodes refuse events from a minute on; in between, they may or may not
_PRESENT = (Status.ALIVE, Status.SUSPECT)

Process = tuple[str, int]  # name of the host, and the number of the process on it


@dataclass(slots=True)
class AcceptedEvent:
    """An event that a node accepted from an operator."""

    event: Durable
    replaced: Durable | None  # the event of the same key that this node had
    reachable_s: dict[Process, float]  # of each process that ever had it; see `ExpectedEvents`
    applied_by: dict[str, None] = field(default_factory=dict)  # hosts
    stored_by: dict[str, None] = field(default_factory=dict)  # hosts whose disks have it
    is_withdrawn: bool = False  # its process has given it another date


class ExpectedEvents:
    """Creates events, applies events, and knows which must not be lost.

    An event may be lost together with all processes that had it, but only if none of them could have sent it to others.
    So for each process that has an event we add up the time in which it could reach another process that lacked it.
    An event is never lost while the disk of a running host has it.
    """

    def __init__(self, world: World, scenario: Scenario) -> None:
        self.accepted: dict[Durable, AcceptedEvent] = {}
        self.refused = 0
        self.applied: dict[Process, dict[Durable, None]] = {}  # what each process applied and still has
        self.created: dict[Process, list[Durable]] = {}
        self.on_applied: Callable[[Host, Durable], None] = lambda _host, _event: None
        self._world = world
        self._scenario = scenario
        self._delivered: dict[Process, list[Durable]] = {}
        self._rngs: dict[str, random.Random] = {}
        if any(isinstance(fault, CreateEvents) for fault in scenario.faults):
            world.clock.call_at(0.0, self._measure_reachability)

    def create(self, host: Host, request: CreateEvents) -> list[Durable]:
        """Create events as the admin port does, and return those that the node accepted."""
        events: list[Durable] = []
        if host.node is None or host.paused:
            return events
        process, now = (host.name, host.start_count), host.local_time(self._world.now)
        kind, body = EventKind[request.kind.upper()], f"{request.at_s}".ljust(request.body_bytes, ".")
        for key in request.keys:
            replaced = log_of(host.node).get(kind, key)
            try:
                event = host.node.create_event(kind, key, body, request.ttl_s, now)
            except EventRejectedError:
                self.refused += 1
                continue
            self.accepted[event] = AcceptedEvent(event, replaced, {process: 0.0})
            self.created.setdefault(process, []).append(event)
            events.append(event)
        self._world.flush(host)
        return events

    def add_copy(self, event: Durable) -> None:
        """Note that any node may make this event of a purge."""
        self.accepted[event] = AcceptedEvent(event, None, {})

    def on_new_date(self, host: Host, event: Durable) -> bool:
        """Note an event as accepted if it differs from one that this process created only in its date."""
        process = (host.name, host.start_count)
        for created in self.created.get(process, ()):
            if structs.replace(created, at=event.at) == event:
                self.accepted.setdefault(event, AcceptedEvent(event, None, {process: 0.0}))
                return True
        return False

    def after_step(self, host: Host) -> None:
        """Take the events that a node delivers, and schedule their application."""
        process = (host.name, host.start_count)
        while host.node and (event := host.node.next_durable()):
            delivered = self._delivered.setdefault(process, [])
            delivered.append(event)
            if len(delivered) == 1:
                if host.name not in self._rngs:
                    self._rngs[host.name] = random.Random(f"{self._scenario.seed}:application:{host.name}")
                wait_s = self._scenario.apply_within_s * self._rngs[host.name].random()
                self._world.clock.call_at(self._world.now + wait_s, partial(self._apply, process))

    def on_received(self, host: Host, event: Durable) -> None:
        """Note that a process has an event."""
        if accepted := self.accepted.get(event):
            process = (host.name, host.start_count)
            accepted.reachable_s.setdefault(process, 0.0)
            is_restored = event not in self._delivered.get(process, ())
            if is_restored and event.kind is EventKind.PURGE and host.name in accepted.applied_by:
                self.applied.setdefault(process, {})[event] = None  # its cache need not apply it again

    def on_disk_lost(self, host: Host) -> None:
        """Note that a host has no stored events any more."""
        for accepted in self.accepted.values():
            accepted.stored_by.pop(host.name, None)

    def on_all_restart(self) -> None:
        """Note that all processes end, so that only disks keep events."""
        for accepted in self.accepted.values():
            accepted.reachable_s = dict.fromkeys(accepted.reachable_s, 0.0)

    def on_removed(self, host: Host, event: Durable) -> None:
        """Note that a process has an event no more; it must apply it again if it receives it again."""
        self.applied.get((host.name, host.start_count), {}).pop(event, None)

    def required(self) -> list[Durable]:
        """The newest event of each key that must reach every node."""
        newest: dict[tuple[EventKind, str], Durable] = {}
        for event, accepted in self.accepted.items():
            key = (event.kind, event.key)
            running = any(self._running_host(process) for process in accepted.reachable_s)
            stored = any(self._world.hosts[name].node for name in accepted.stored_by)
            is_kept = (running or stored or self._has_spread(accepted)) and not accepted.is_withdrawn
            if is_kept and (key not in newest or rank(newest[key]) < rank(event)):
                newest[key] = event
        return list(newest.values())

    def was_replaced(self, older: Durable, newer: Durable) -> bool:
        """Whether `newer` replaced `older`, directly or through others."""
        replaced = self.accepted[newer].replaced
        while replaced is not None and replaced != older:
            replaced = self.accepted[replaced].replaced
        return replaced is not None

    def _running_host(self, process: Process) -> Host | None:
        host = self._world.hosts[process[0]]
        return host if host.node and host.start_count == process[1] else None

    def _apply(self, process: Process) -> None:
        host = self._running_host(process)
        if host is None or host.node is None:
            self._delivered.pop(process, None)
        elif host.paused:
            self._world.clock.call_at(self._world.now + _PAUSED_S, partial(self._apply, process))
        else:
            for event in self._delivered.pop(process, []):
                if log_of(host.node).get(event.kind, event.key) == event:
                    self.applied.setdefault(process, {})[event] = None
                if accepted := self.accepted.get(event):
                    accepted.applied_by[host.name] = None
                self.on_applied(host, event)
                host.node.confirm_durable(event, host.local_time(self._world.now))
            self._world.flush(host)

    def _has_spread(self, accepted: AcceptedEvent) -> bool:
        return max(accepted.reachable_s.values(), default=0.0) >= SPREAD_S

    def _measure_reachability(self) -> None:
        world = self._world
        running = [(host, host.node) for host in world.running() if host.node]
        for accepted in self.accepted.values():
            if self._has_spread(accepted) or not accepted.reachable_s:
                continue
            lacking = [(host, node) for host, node in running if self._would_take(host, node, accepted.event)]
            for process in accepted.reachable_s if lacking else ():
                host = self._running_host(process)
                if host and not host.paused and self._reaches_any(host, lacking):
                    accepted.reachable_s[process] += _STEP_S
        if world.now < self._scenario.duration_s:
            world.clock.call_at(world.now + _STEP_S, self._measure_reachability)

    def _would_take(self, host: Host, node: GossipNode, event: Durable) -> bool:
        current = log_of(node).get(event.kind, event.key)
        return (current is None or rank(current) < rank(event)) and is_valid(event, [host], self._world.now)

    def _reaches_any(self, host: Host, others: list[tuple[Host, GossipNode]]) -> bool:
        """Whether the network is open to one of them, and both processes know each other."""
        blocked = self._world.network.blocked
        assert host.node
        return any(
            not blocked(host.address, other.address)
            and not blocked(other.address, host.address)
            and _knows(host.node, node)
            and _knows(node, host.node)
            for other, node in others
        )


def rank(event: Durable) -> tuple[int, str, str]:
    """Orders the events of one key. Not `Durable.rank`, which a mutant may break."""
    return (event.at, event.origin, event.body)


def is_valid(event: Durable, hosts: list[Host], now: float) -> bool:
    """Whether `event` is neither expired nor dated too far ahead by the cluster's time at all `hosts`.

    A node refuses such an event, so it cannot reach all nodes if their clocks differ that much.
    """
    for host in hosts:
        if host.node:
            wall_ms = int(host.node.wall_s(host.local_time(now)) * 1000)
            if event.expires_ms <= wall_ms or event.at >> 16 > wall_ms + _CLOCK_AHEAD_MAX_MS:
                return False
    return True


def _knows(node: GossipNode, other: GossipNode) -> bool:
    peer = core_of(node).members.get(other.member.name)
    return (
        peer is not None
        and peer.member.status in _PRESENT
        and peer.member.incarnation == other.member.incarnation
    )
