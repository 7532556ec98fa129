"""The invariant of the cluster's time, by which nodes date orders. The true time is the simulator's."""

from itertools import combinations

from loadtest.checks.swarm.changes import Step
from loadtest.checks.swarm.invariants import Invariant
from loadtest.checks.swarm.scenario import Scenario, Skew, StepClock
from loadtest.simulations.gossip.internals import core_of
from loadtest.simulations.gossip.world import EPOCH_S, Host, World

_RIGHT_CLOCK_S = 12.0  # any two such clocks agree
_RIGHT_TIME_S = 45.0  # a clock that agrees with a right one may be taken
_APART_MIN_S = 60.0  # wrong clocks that differ so much cannot form a majority


class RightClocksAreKept(Invariant):
    """At a node with a right clock the cluster's time is right, unless two hosts have wrong clocks that agree.

    Hosts whose clock is wrong at any time are exempt; `convergence` checks that they recover.
    """

    rule = "clocks"

    def __init__(self, world: World, scenario: Scenario) -> None:
        self._world = world
        skews = [one for one in scenario.faults if isinstance(one, Skew | StepClock)]
        wrong = [one for one in skews if abs(one.skew_s) > _RIGHT_CLOCK_S]
        self._exempt = {f"edge-{one.node}" for one in wrong}
        self._applies = all(
            one.node == other.node or abs(one.skew_s - other.skew_s) > _APART_MIN_S
            for one, other in combinations(wrong, 2)
        )

    def check(self, step: Step) -> str:
        """Compare with the true time after each jump."""
        if not (step.clock_step_s and self._applies) or step.host.name in self._exempt:
            return ""
        is_right = has_right_time(step.host, self._world.now)
        return "" if is_right else f"has a right clock, but moved its time by {step.clock_step_s:.0f} s"


def has_right_clock(host: Host, now: float) -> bool:
    """Whether the wall clock that the process of a host has read is right."""
    assert host.node
    return abs(host.local_time(now) + core_of(host.node).wall_offset_s - EPOCH_S - now) <= _RIGHT_CLOCK_S


def has_right_time(host: Host, now: float) -> bool:
    """Whether the process of a host dates orders so that nodes with right clocks take them."""
    assert host.node
    return abs(host.node.wall_s(host.local_time(now)) - EPOCH_S - now) <= _RIGHT_TIME_S
