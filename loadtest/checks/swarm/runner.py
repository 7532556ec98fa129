"""Runs a scenario in the simulator: starts nodes, causes its faults, changes loads, and ends all faults."""

import random
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from typing import NamedTuple

from edge.config import GossipConfig
from edge.model import TOP_SEGMENTS, Address, GossipEvent, HotSegment, Load, TopSegments
from loadtest.checks.swarm.disks import Disks
from loadtest.checks.swarm.expected_events import ExpectedEvents
from loadtest.checks.swarm.expected_purges import ExpectedPurges
from loadtest.checks.swarm.generate import SEEDS
from loadtest.checks.swarm.invariants import Violation, ViolationError
from loadtest.checks.swarm.misfits import CopiedProcess, send_malformed
from loadtest.checks.swarm.scenario import (
    CopyName,
    Crash,
    CreateEvents,
    CreatePurges,
    Fault,
    Join,
    Leave,
    LoseDisk,
    Partition,
    Pause,
    RestartAll,
    Scenario,
    SendMalformed,
    Skew,
    StepClock,
)
from loadtest.simulations.gossip.network import LinkQuality
from loadtest.simulations.gossip.world import PORT, Host, World

_START_WITHIN_S = 1.0  # the first nodes start within this time
_LEAVE_S = 0.7  # from leaving to the end of the process, as in `edge.app`
_RESTART_S = 1.0  # until an orchestrator restarts a process that lost its name
_PARTITION_HOLD_S = 5.0  # shorter than the default, because we check dead nodes after 10 s
# Also shorter: if both sides of a partition restart, they find each other only by asking the seeds again.
_RESEED_S = 5.0
_REPORT_S = 0.5  # a node reports its load at least this often
# If so many nodes can learn of it, and this share of all, at least one gets the message.
_LEAVE_RECEIVERS_MIN, _LEAVE_SHARE = 3, 0.25
_SPARE_SLOT = 1 << 17  # slots from here on replace occupied ones
_PAUSED_S = 0.1  # until we try again to tell a paused process of its clock
_BAD_URL = "http://[2001:db8::1:8080"  # a bracket is missing
_COPY_RUNS_MAX_S = 6.0  # until a second process with a name notices the first one; 3 s is the most observed


class HostStates(NamedTuple):
    """Which hosts run, and which have ended for good."""

    live: list[Host]
    ended: list[str]
    left: list[str]  # those of `ended` that left the cluster, if others could learn of it


def address_of(slot: int) -> Address:
    """The address of a slot; slots below 65,536 are the first addresses of the hosts with that number."""
    return Address(f"10.{slot >> 16 & 255}.{slot >> 8 & 255}.{slot & 255}", PORT)


class ScenarioRunner:
    """The world of a scenario, in which everything happens at its time; `trace` gets a line for each fault."""

    def __init__(self, scenario: Scenario, trace: Callable[[str], None] = lambda _: None) -> None:
        self.scenario = scenario
        config = GossipConfig(
            members_max=scenario.members_max,
            events_max=scenario.events_max,
            keep_s=scenario.keep_s,
            bulk_from=random.Random(f"{scenario.seed}:bulk").choice(
                (1, 3, 8, 128)
            ),  # small clusters lack little
            partition_hold_s=_PARTITION_HOLD_S,
        )
        if any(isinstance(fault, RestartAll | LoseDisk) for fault in scenario.faults):
            config = replace(config, reseed_s=_RESEED_S)
        self.world = World(scenario.seed, config, icmp_errors=scenario.icmp_errors, backup=scenario.backup)
        self.world.add_hosts(scenario.hosts)
        self.expected_events = ExpectedEvents(self.world, scenario)
        self.expected_purges = ExpectedPurges(self.world)
        self.disks = Disks(self.world, scenario, self.expected_events, self.expected_purges)
        self.conflicts = 0  # processes that lost their name to another one
        self._trace = trace
        self._partitions: list[Partition] = []
        self._copies: list[CopiedProcess] = []
        self._blocked: set[tuple[Address, Address]] = set()
        self._pending_starts: dict[str, int] = {}  # slot of each host whose process is to start
        self._leaving: dict[str, bool] = {}  # hosts, and whether others could learn of it
        self._loads: dict[str, Load] = {}
        self._faults_ended = False

    def schedule(self) -> None:
        """Schedule all starts, faults and loads."""
        scenario, world = self.scenario, self.world
        world.network.quality = LinkQuality(scenario.loss, scenario.duplication, scenario.reorder_s)
        world.network.blocked = lambda source, target: (source, target) in self._blocked
        for drift in scenario.drifts:
            self._host(drift.node).drift = drift.rate
        for node in scenario.bad_urls:
            self._host(node).public_url = _BAD_URL
        for fault in scenario.faults:  # before the first start: a clock may be wrong from the beginning
            world.clock.call_at(fault.at_s, partial(self._unless_ended, partial(self._cause, fault)))
        rng = random.Random(f"{scenario.seed}:start")
        for node in range(scenario.nodes):
            self._start_after(rng.uniform(0, _START_WITHIN_S), node, node)
        for name in world.hosts:
            self._report(name, random.Random(f"{scenario.seed}:load:{name}"))

    def end_faults(self) -> None:
        """Repair the network, continue paused processes, and start those that are to start again."""
        self._faults_ended = True
        for copy in self._copies:
            self._end_copy(copy)
        self._trace("all faults end")
        self.world.network.quality = LinkQuality()
        self._partitions.clear()
        self._update_blocked()
        for name, host in self.world.hosts.items():
            if name in self._pending_starts:
                self._start(name)
            elif host.paused:
                self.world.resume(name)

    def host_states(self) -> HostStates:
        """The states at this moment."""
        hosts = self.world.hosts.items()
        ended = [
            name
            for name, host in hosts
            if host.node is None and host.start_count and name not in self._pending_starts
        ]
        live = [host for name, host in hosts if host.node and name not in self._leaving]
        # A copy may have taken the name after that.
        left = [name for name in ended if self._leaving.get(name) and not self.is_copied(name)]
        return HostStates(live, ended, left)

    def is_copied(self, name: str) -> bool:
        """Whether a second process has or had this name."""
        return any(copy.host.name == name for copy in self._copies)

    def on_event(self, host: Host, event: GossipEvent) -> None:
        """End a process that lost its name, as `edge.app` does, and restart it as an orchestrator would."""
        copies = [copy for copy in self._copies if copy.host.name == host.name and copy.host.node]
        if copy := next((one for one in copies if one.host is host), None):
            copy.on_event(event)
        elif event.kind == "conflict":
            if self.scenario.is_calm and any(one.host.started_at > host.started_at for one in copies):
                self._fail(host, "had to end because of a later process with its name")
            self.conflicts += 1
            slot = self._slot(host)
            self.world.clock.call_at(self.world.now, partial(self._end, host.name, host.start_count))
            self._start_after(_RESTART_S, int(host.name.removeprefix("edge-")), slot)

    def _cause(self, fault: Fault) -> None:
        self._trace(repr(fault))
        match fault:
            case Partition():
                self._partitions.append(fault)
                self._update_blocked()
                self._after(fault.for_s, partial(self._end_partition, fault))
            case Crash():
                self._crash(fault)
            case Leave():
                self._leave(fault)
            case Join():
                self._start_after(0.0, fault.node, fault.slot)
            case Pause():
                name = self._host(fault.node).name
                self.world.pause(name)
                self._after(fault.for_s, partial(self.world.resume, name))
            case Skew():
                self._host(fault.node).skew_s = fault.skew_s
            case StepClock():
                self._host(fault.node).skew_s = fault.skew_s
                self._read_clock(self._host(fault.node))
            case RestartAll():
                self._restart_all(fault)
            case LoseDisk():
                self._lose_disk(fault)
            case CreateEvents():
                host = self._host(fault.node)
                self.disks.on_created(host, self.expected_events.create(host, fault))
            case CreatePurges():
                self.disks.create_purges(self._host(fault.node), fault)
            case CopyName():
                seeds = [self._host(node).address for node in range(SEEDS)]
                self._copies.append(CopiedProcess(self.world, fault, seeds, address_of(fault.slot)))
                self._after(fault.for_s, partial(self._end_copy, self._copies[-1]))
            case SendMalformed():
                send_malformed(self.world, fault, self.scenario.seed, self._trace)

    def _read_clock(self, host: Host) -> None:
        now = self.world.now
        if host.node and host.paused:
            self.world.clock.call_at(now + _PAUSED_S, partial(self._read_clock, host))
        elif host.node:
            host.node.set_wall_offset(host.wall_offset_s(now), host.local_time(now))
            self.world.flush(host)

    def _restart_all(self, fault: RestartAll) -> None:
        for node, after_s in enumerate(fault.after_s):
            host = self._host(node)
            if fault.orderly and not host.paused:
                self._leave(Leave(fault.at_s, node, after_s))
            else:
                self._crash(Crash(fault.at_s, node, after_s, self._slot(host)))
        self.expected_events.on_all_restart()
        self._leaving = dict.fromkeys(self._leaving, False)  # no process remembers who has left

    def _lose_disk(self, fault: LoseDisk) -> None:
        host = self._host(fault.node)
        self._crash(Crash(fault.at_s, fault.node, fault.restart_after_s, self._slot(host)))
        if host.node is None:  # otherwise it is just leaving
            self.disks.lose(host, keeps_cache=fault.keeps_cache)

    def _end_copy(self, copy: CopiedProcess) -> None:
        """End a second process for good. If nothing disturbed them, it must have noticed the first one long ago."""
        first, now = self.world.hosts[copy.host.name], self.world.now
        together_s = now - max(first.started_at, copy.host.started_at)
        if self.scenario.is_calm and first.node and copy.host.node and together_s > _COPY_RUNS_MAX_S:
            self._fail(copy.host, f"runs beside the first process with its name for {together_s:.1f} s")
        copy.stop()

    def _fail(self, host: Host, problem: str) -> None:
        raise ViolationError(Violation("safety", "names", self.world.now, host.name, problem))

    def _crash(self, fault: Crash) -> None:
        host = self._host(fault.node)
        if host.node is None or host.name in self._leaving:
            return
        self._end(host.name, host.start_count)
        if fault.restart_after_s is not None:
            self._start_after(fault.restart_after_s, fault.node, fault.slot)

    def _leave(self, fault: Leave) -> None:
        host, now = self._host(fault.node), self.world.now
        if host.node is None or host.paused or host.name in self._leaving:
            return
        self._leaving[host.name] = self._others_can_learn(host)
        host.node.leave(host.local_time(now))
        self.world.flush(host)
        self.world.clock.call_at(now + _LEAVE_S, partial(self._end, host.name, host.start_count))
        if fault.restart_after_s is not None:
            self._start_after(max(_LEAVE_S, fault.restart_after_s), fault.node, self._slot(host))

    def _others_can_learn(self, host: Host) -> bool:
        """Whether enough running nodes know this process, are known to it, and can receive its datagrams."""
        assert host.node
        view, count = host.node.view(), 0
        own = view.node(host.name)
        for other in self.world.running():
            known = view.node(other.name)
            theirs = other.node.view().node(host.name) if other.node else None
            if known and theirs and own and other is not host:
                current = known.alive and theirs.member.incarnation == own.member.incarnation
                blocked = (host.address, other.address) in self._blocked
                count += current and not blocked and other.name not in self._leaving
        return count >= max(_LEAVE_RECEIVERS_MIN, _LEAVE_SHARE * len(view.nodes))

    def _end(self, name: str, start_count: int) -> None:
        if self.world.hosts[name].start_count == start_count:
            self._trace(f"{name} ends")
            if name in self._leaving:
                self.disks.close(self.world.hosts[name])
            self.world.crash(name)

    def _start_after(self, seconds: float, node: int, slot: int) -> None:
        """Start a process later, or when the faults end if that is earlier."""
        name = self._host(node).name
        self._pending_starts[name] = slot
        self.world.clock.call_at(self.world.now + seconds, partial(self._start, name))

    def _start(self, name: str) -> None:
        host = self.world.hosts[name]
        if host.node or name not in self._pending_starts:
            return
        address = address_of(self._pending_starts.pop(name))
        if any(one.node and one.address == address for one in self.world.hosts.values()):
            address = address_of(_SPARE_SLOT + int(name.removeprefix("edge-")))
        if address != host.address:
            self.world.move(name, address)
        self._leaving.pop(name, None)
        self._trace(f"{name} starts at {address}")
        seeds = [self._host(node).address for node in range(min(SEEDS, self.scenario.nodes))]
        self._update_blocked()  # partitions are between hosts, whatever their addresses
        self.world.start(name, seeds)

    def _end_partition(self, partition: Partition) -> None:
        self._partitions.remove(partition)
        self._update_blocked()
        self._trace("a partition ends")

    def _update_blocked(self) -> None:
        """Find the pairs of addresses between which datagrams are lost."""
        self._blocked.clear()
        for partition in self._partitions:
            for left in partition.left:
                for right in partition.right:
                    pair = self._host(left).address, self._host(right).address
                    self._blocked.add(pair)
                    if not partition.one_way:
                        self._blocked.add(pair[::-1])

    def _report(self, name: str, rng: random.Random) -> None:
        """Report the load and most requested segments of a node repeatedly, and change them sometimes."""
        host, world = self.world.hosts[name], self.world
        changes_per_s = self.scenario.load_changes_per_s
        period_s = min(_REPORT_S, 1 / changes_per_s)
        chance, streams, health = rng.random(), rng.randrange(10**6), rng.random()
        if name not in self._loads or (not self._faults_ended and chance < period_s * changes_per_s):
            if last := self._loads.get(name):  # a sudden loss of viewers would look like a lie
                streams = last.streams + streams % 1000
            self._loads[name] = Load(streams, 5 * streams, 2, 10**6, 100 if health < 0.95 else 0, 1)
        load = self._loads[name]
        if host.node and not host.paused and name not in self._leaving:
            host.node.set_popularity(_segments(load.streams), host.local_time(world.now))
            world.update_load(host, load)
        world.clock.call_at(world.now + period_s * rng.uniform(0.8, 1.2), partial(self._report, name, rng))

    def _after(self, seconds: float, action: Callable[[], None]) -> None:
        self.world.clock.call_at(self.world.now + seconds, partial(self._unless_ended, action))

    def _unless_ended(self, action: Callable[[], None]) -> None:
        if not self._faults_ended:
            action()

    def _host(self, node: int) -> Host:
        return self.world.hosts[f"edge-{node}"]

    def _slot(self, host: Host) -> int:
        high, middle, low = (int(part) for part in host.address.host.split(".")[1:])
        return high << 16 | middle << 8 | low


def _segments(streams: int) -> TopSegments:
    """Segments that are derived from a node's load, so that they change with it."""
    numbers = [streams // 3**rank % 1000 for rank in range(TOP_SEGMENTS)]
    return tuple(HotSegment(f"/live/v{number % 3}/{number}.m4s", number / 10) for number in numbers)
