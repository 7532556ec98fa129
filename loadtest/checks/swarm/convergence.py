"""What must become true within ten seconds after the last fault, and stay true."""

from collections.abc import Callable

from edge.gossip import GossipNode
from edge.model import Durable, EventKind, Status
from loadtest.checks.swarm.clock_invariants import has_right_clock, has_right_time
from loadtest.checks.swarm.expected_events import is_valid, rank
from loadtest.checks.swarm.invariants import Violation
from loadtest.checks.swarm.runner import HostStates, ScenarioRunner
from loadtest.checks.swarm.scenario import RECORDS_MAX
from loadtest.simulations.gossip.internals import core_of, log_of
from loadtest.simulations.gossip.world import Host

WITHIN_S = 10.0  # lost members are pinged every 5.5 s, then gossip spreads it; 5 s is the most observed
_STAY_S = 2.0
_STEP_S = 0.25
_COMPARED_MAX = 17  # nodes; of more, each compares only some clocks

Problem = tuple[str, str]  # the first node where a condition is not met, and why
Condition = Callable[[HostStates], Problem | None]


def live_nodes_are_alive(states: HostStates) -> Problem | None:
    """Every live process considers every live member alive."""
    for host in states.live:
        for other in states.live:
            status = _node(host).status_of(other.name)
            if status is not Status.ALIVE:
                return host.name, f"considers {other.name} {_describe(status)}, which is live"
    return None


def dead_nodes_are_gone(states: HostStates) -> Problem | None:
    """No process considers a dead one alive or suspect, and one that left is not considered lost."""
    for host in states.live:
        for name in states.ended:
            status = _node(host).status_of(name)
            if status in (Status.ALIVE, Status.SUSPECT):
                return host.name, f"considers {name} {_describe(status)}, which has ended"
            if name in states.left and status is not Status.LEFT:
                return host.name, f"considers {name} {_describe(status)}, which left"
    return None


def partitions_are_over(states: HostStates) -> Problem | None:
    """No process reports a partition, except from members that have indeed ended."""
    for host in states.live:
        partition = _node(host).view().partition
        if partition and not set(partition.lost) <= set(states.ended):
            return host.name, f"reports a partition from {', '.join(partition.lost)}"
    return None


def loads_are_current(states: HostStates) -> Problem | None:
    """Every process knows the newest load of every live node; loads no longer change."""
    newest = {one.name: core_of(_node(one)).loads.get(one.name) for one in states.live}
    for host in states.live:
        loads = core_of(_node(host)).loads
        for name, load in newest.items():
            known = loads.get(name)
            if load and (known is None or known.value != load.value):
                version = known.version if known else None
                return host.name, f"knows load {version} of {name}, whose newest is {load.version}"
    return None


class EventConditions:
    """Conditions of durable events.

    Nodes whose clocks differ much refuse each other's events. Logs that are too small drop users' events and schedules,
    but all nodes drop the same.
    """

    def __init__(self, runner: ScenarioRunner) -> None:
        self._world = runner.world
        self._expected = runner.expected_events
        self._permanent_only = runner.scenario.events_too_many

    def tables_are_equal(self, states: HostStates) -> Problem | None:
        """All tables of members are equal, and those of events where clocks allow it."""
        events_agree, first = self._events_agree(states), _node(states.live[0])
        for host in states.live:
            node = _node(host)
            differ = core_of(node).members.root != core_of(first).members.root
            if differ or (events_agree and node._sync.digest != first._sync.digest):
                return host.name, f"its durable tables differ from those of {states.live[0].name}"
        return None

    def no_event_is_lost(self, states: HostStates) -> Problem | None:
        """Every node has each accepted event, or a newer one of its key."""
        kinds = (EventKind.PURGE, EventKind.OVERRIDE) if self._permanent_only else tuple(EventKind)
        for event in self._expected.required():
            if event.kind not in kinds or not self._is_valid(event, states):
                continue
            for host in states.live:
                current = log_of(_node(host)).get(event.kind, event.key)
                if current is None or rank(current) < rank(event):
                    return (
                        host.name,
                        f"lacks {event.kind.name.lower()} {event.key[:40]} that {event.origin} accepted",
                    )
        return None

    def all_events_are_applied(self, states: HostStates) -> Problem | None:
        """Every node has applied all events that it has, and knows that the others have."""
        names = [host.name for host in states.live] if self._events_agree(states) else []
        for host in states.live:
            applied = self._expected.applied.get((host.name, host.start_count), {})
            for event in _node(host).durables():
                text = f"{event.kind.name.lower()} {event.key[:40]} of {event.origin}"
                if event not in applied:
                    return host.name, f"has not applied {text}"
                known = _node(host).reached(event)
                if missing := [name for name in names if name not in known]:
                    return host.name, f"does not know that {missing[0]} has applied {text}"
        return None

    def _events_agree(self, states: HostStates) -> bool:
        """Whether all nodes must have the same events."""
        events = {event: None for host in states.live for event in _node(host).durables()}
        return all(self._is_valid(event, states) for event in events)

    def _is_valid(self, event: Durable, states: HostStates) -> bool:
        return is_valid(event, states.live, self._world.now)


class PurgeConditions:
    """Conditions of purge streams and caches."""

    def __init__(self, runner: ScenarioRunner) -> None:
        self._world, self._disks, self._expected = runner.world, runner.disks, runner.expected_purges
        self._keeps_all = runner.scenario.records_max == RECORDS_MAX

    def nodes_are_ready(self, states: HostStates) -> Problem | None:
        """Every process has caught up."""
        for host in states.live:
            if (application := self._disks.application(host)) and not application.is_ready:
                return host.name, "is not ready"
        return None

    def no_purge_is_lost(self, states: HostStates) -> Problem | None:
        """No cache has an object that is older than a purge which the disk of a live node has."""
        live = {host.name: host for host in states.live}
        for order in self._expected.orders.values():
            holder = next((name for name in order.stored_at if name in live), None)
            for host in states.live if holder else ():
                if self._expected.is_stale(host.name, order):
                    return host.name, f"still serves {order.name}, whose purge {holder} has stored"
        return None

    def all_purges_are_acknowledged(self, states: HostStates) -> Problem | None:
        """Every node knows that all others have applied its latest purge."""
        hosts = [host for host in states.live if self._disks.application(host)]
        for host in hosts:
            node = _node(host)
            entry = next(iter(node.purges.streams.newest_first()), None)
            if entry and entry.record.is_purge:
                known = node.purge_reached(entry)[0]
                if missing := [other.name for other in hosts if other.name not in known]:
                    return host.name, f"does not know that {missing[0]} has applied its latest purge"
        return None


def clocks_follow_the_majority(states: HostStates, now: float) -> Problem | None:
    """If most clocks are right (in a large cluster three quarters), the cluster's time is right at all nodes."""
    share = sum(has_right_clock(host, now) for host in states.live) / len(states.live)
    if share > (0.5 if len(states.live) <= _COMPARED_MAX else 0.75):
        for host in states.live:
            if not has_right_time(host, now):
                return host.name, f"dates orders wrongly, although {share:.0%} of the clocks are right"
    return None


class Convergence:
    """Waits until all conditions are met, and notes since the end of the faults when each was last seen unmet."""

    def __init__(self, runner: ScenarioRunner) -> None:
        events, purges = EventConditions(runner), PurgeConditions(runner)
        self._conditions: dict[str, Condition] = {
            "false-alarms": live_nodes_are_alive,
            "dead-nodes": dead_nodes_are_gone,
            "partitions": partitions_are_over,
            "tables": events.tables_are_equal,
            "lost": events.no_event_is_lost,
            "applied": events.all_events_are_applied,
            "loads": loads_are_current,
            "clocks": lambda states: clocks_follow_the_majority(states, runner.world.now),
            "ready": purges.nodes_are_ready,
            "purges-lost": purges.no_purge_is_lost,
            "purges-applied": purges.all_purges_are_acknowledged,
        }
        self.unmet_until_s = dict.fromkeys(self._conditions, 0.0)
        self.violations: list[Violation] = []
        self._runner = runner
        self._start = runner.world.now

    def wait(self) -> None:
        """Let time pass until all conditions have been met for 2 s, or one of them is late."""
        met_s = 0.0
        while met_s < _STAY_S and not self.violations:
            self._runner.world.run(_STEP_S)
            met_s = met_s + _STEP_S if self._all_met() else 0.0

    def _all_met(self) -> bool:
        now, states, all_met = self._runner.world.now, self._runner.host_states(), True
        since_s = now - self._start
        for rule, condition in self._conditions.items():
            if problem := condition(states):
                all_met = False
                self.unmet_until_s[rule] = since_s
                if since_s >= WITHIN_S:
                    text = f"{problem[1]}, {since_s:.1f} s after the last fault"
                    self.violations.append(Violation("liveness", rule, now, problem[0], text))
        return all_met


def _node(host: Host) -> GossipNode:
    assert host.node
    return host.node


def _describe(status: Status | None) -> str:
    return "unknown" if status is None else status.name.lower()
