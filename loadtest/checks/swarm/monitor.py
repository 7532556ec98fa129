"""Checks all invariants after each step of a host."""

from edge.gossip import GossipNode
from loadtest.checks.swarm.changes import ChangeTracker
from loadtest.checks.swarm.clock_invariants import RightClocksAreKept
from loadtest.checks.swarm.event_invariants import AcksAreTrue, DatesIncrease, NewestEventWins
from loadtest.checks.swarm.invariants import (
    Invariant,
    MembersAreRemembered,
    OnlyOwnerRaisesIncarnation,
    RoutingIsConsistent,
    SendRateIsBounded,
    TablesAreBounded,
    VersionsNeverDecrease,
    Violation,
    ViolationError,
)
from loadtest.checks.swarm.purge_invariants import PurgeAcksAreTrue, PurgesAreTrue, ReadyNodesAreCurrent
from loadtest.checks.swarm.runner import ScenarioRunner
from loadtest.simulations.gossip.world import Host

_COPY_DELAY_MAX_S = 0.1  # of the second copy of a datagram


class Monitor:
    """Raises ViolationError at the first violation."""

    def __init__(self, runner: ScenarioRunner) -> None:
        world, expected_events = runner.world, runner.expected_events
        self._world = world
        self._trackers: dict[str, ChangeTracker] = {}
        self._incarnations = OnlyOwnerRaisesIncarnation()
        self._invariants: list[Invariant] = [
            VersionsNeverDecrease(),
            self._incarnations,
            MembersAreRemembered(world),
            TablesAreBounded(world),
            SendRateIsBounded(world),
            RoutingIsConsistent(),
            NewestEventWins(world, expected_events),
            DatesIncrease(expected_events),
            AcksAreTrue(expected_events),
            RightClocksAreKept(world, runner.scenario),
        ]
        if runner.scenario.disks:
            self._invariants += [
                PurgesAreTrue(runner),
                PurgeAcksAreTrue(runner),
                ReadyNodesAreCurrent(runner),
            ]

    def note_copy(self, host: Host) -> None:
        """Note the incarnations of a second process with the name of a host."""
        if host.node:
            self._incarnations.note(host.node.member)

    def after_step(self, host: Host) -> None:
        """Check a host after its step."""
        if host.node is None:
            return
        step = self._tracker(host, host.node).step()
        for invariant in self._invariants:
            if problem := invariant.check(step):
                self._fail(invariant.rule, host, problem)

    def on_duplicate(self, host: Host, replays_before: int) -> None:
        """Check that the second copy of a datagram was dropped as a replay, and changed nothing."""
        tracker = self._trackers.get(host.name)
        if host.node is None or tracker is None or tracker.node is not host.node:
            return
        if self._world.now - tracker.since < _COPY_DELAY_MAX_S:
            return  # the first copy may have arrived before this process started
        if host.node.replays != replays_before + 1:
            self._fail("replays", host, "accepted a datagram for the second time")
        if not tracker.unchanged():
            self._fail("replays", host, "a replayed datagram changed something")

    def _tracker(self, host: Host, node: GossipNode) -> ChangeTracker:
        tracker = self._trackers.get(host.name)
        if tracker is None or tracker.node is not node:
            tracker = self._trackers[host.name] = ChangeTracker(host, node, self._world.now)
        return tracker

    def _fail(self, rule: str, host: Host, problem: str) -> None:
        raise ViolationError(Violation("safety", rule, self._world.now, host.name, problem))
