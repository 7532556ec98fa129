"""Invariants of purge streams: what nodes apply, what they acknowledge, and when they become ready.

What was ordered, stored and applied we know from `ExpectedPurges` and not from the nodes.
"""

from dataclasses import dataclass, field
from functools import partial

from edge.gossip import GossipNode
from edge.gossip.catch_up import PATIENCE_S
from edge.state.orders.purges import Entry
from loadtest.checks.swarm.changes import Step
from loadtest.checks.swarm.expected_purges import OrderedPurge
from loadtest.checks.swarm.generate import SEEDS
from loadtest.checks.swarm.invariants import Invariant
from loadtest.checks.swarm.runner import ScenarioRunner
from loadtest.checks.swarm.scenario import RECORDS_MAX
from loadtest.simulations.gossip.world import Host

_ACKS_EVERY = 4  # steps of one host with new reports
_DRIFT_SHARE = 0.05  # by which two monotonic clocks may differ
_SEED_LATE_S = 0.5  # a seed may be paused for so long when a process starts
_WATCH_EVERY_S = 0.02


class PurgesAreTrue(Invariant):
    """A node applies only purges that were ordered, and never takes one for older than it is.

    Otherwise it would accept the purged version from a peer. It skips records only if nodes keep too few of them.
    """

    rule = "purges"

    def __init__(self, runner: ScenarioRunner) -> None:
        self._world, self._disks, self._expected = runner.world, runner.disks, runner.expected_purges
        self._keeps_all = runner.scenario.records_max == RECORDS_MAX

    def check(self, step: Step) -> str:
        """Check the entries that the application has taken."""
        if (application := self._disks.application(step.host)) is None or not application.taken:
            return ""
        entries, application.taken = application.taken, []
        return next(filter(None, (self._check_entry(step.host, entry) for entry in entries)), "")

    def _check_entry(self, host: Host, entry: Entry) -> str:
        record, now = entry.record, self._world.now
        if not record.is_gap and (
            (order := self._expected.find(record.key)) is None or order.record != record
        ):
            return f"applies a purge of {record.key[:40]}, which no node accepted"
        if record.is_gap and record.stream and self._keeps_all:
            return "revalidates everything, although all nodes keep all purges"
        age_s = host.local_time(now) - entry.ordered_at
        for order in self._expected.covered_by(record):
            if age_s > (1 + _DRIFT_SHARE) * (true_s := now - order.ordered_at) + 1e-6:
                return f"takes the purge of {order.name} for {age_s:.3f} s old, but it is {true_s:.3f} s old"
        return ""


class PurgeAcksAreTrue(Invariant):
    """A node never reports that a purge has reached a host whose cache still has the object."""

    rule = "purges-acknowledged"

    def __init__(self, runner: ScenarioRunner) -> None:
        self._expected = runner.expected_purges
        self._steps: dict[str, int] = {}

    def check(self, step: Step) -> str:
        """Check the latest purge, and one other at a time."""
        streams = step.node.purges.streams
        if not (step.reports and len(streams)):
            return ""
        count = self._steps[step.host.name] = self._steps.get(step.host.name, 0) + 1
        if count % _ACKS_EVERY:
            return ""
        other = streams.oldest + count // _ACKS_EVERY % len(streams)
        for entry in streams.after(streams.serial - 1, 1) + streams.after(other - 1, 1):
            if order := self._expected.find(entry.record.key):
                for name in step.node.purge_reached(entry)[0]:
                    if self._expected.is_stale(name, order):
                        return f"reports that the purge of {order.name} reached {name}, which still serves it"
        return ""


@dataclass(slots=True)
class _Start:
    """The surroundings of a process from its start until it is ready."""

    node: GossipNode
    had_peers: bool
    steady_seeds: list[Host]  # that ran all the time, with an open network in both directions
    senders: dict[str, float] = field(default_factory=dict)  # that could reach it at some time; their starts
    is_over: bool = False


class ReadyNodesAreCurrent(Invariant):
    """A process that becomes ready has applied each purge that it could learn of, or revalidates everything.

    Only purges count that were stored somewhere before it started. It could learn of one in three cases:

    1. Its own disk has the purge.
    2. All processes that could reach it during its start have the purge. That includes that there was none, if its
       state file says that it had peers.
    3. No datagrams are lost, and a seed that was reachable all the time has the purge. It may answer 0.5 s late.
       So have all other processes that could reach it, except those that have just started themselves.

    Otherwise it may have believed a peer that lacks the purge. Then it gets the purge as running nodes do, which
    `convergence` checks.
    """

    rule = "ready"

    def __init__(self, runner: ScenarioRunner) -> None:
        self._runner, self._world, self._expected = runner, runner.world, runner.expected_purges
        self._starts: dict[str, _Start] = {}

    def check(self, step: Step) -> str:
        """Check the cache in the step in which a process becomes ready."""
        host = step.host
        if (application := self._runner.disks.application(host)) is None:
            return ""
        start = self._starts.get(host.name)
        if start is None or start.node is not step.node:
            seeds = [one for one in list(self._world.hosts.values())[:SEEDS] if one is not host]
            start = self._starts[host.name] = _Start(step.node, application.had_peers, seeds)
            self._watch(host, start)
        if start.is_over or not application.is_ready:
            return ""
        self._observe(host, start)
        start.is_over = True
        for order in self._expected.orders.values():
            if self._expected.is_stale(host.name, order) and (source := self._source(host, start, order)):
                return f"is ready and serves {order.name}, whose purge it could learn of from {source}"
        return ""

    def _source(self, host: Host, start: _Start, order: OrderedPurge) -> str:
        """From where the process could learn of a purge; empty if it could not."""
        holders = [name for name, at in order.stored_at.items() if at < host.started_at]
        if host.name in holders:
            return "its own disk"
        lacking = [started_at for name, started_at in start.senders.items() if name not in holders]
        if holders and not lacking and (start.senders or start.had_peers):
            return "every peer" if start.senders else "a revalidation"
        scenario = self._runner.scenario
        if scenario.loss or scenario.members_too_many:
            return ""
        are_new = all(self._world.now - at < (1 - _DRIFT_SHARE) * PATIENCE_S for at in lacking)
        return next((one.name for one in start.steady_seeds if one.name in holders and are_new), "")

    def _watch(self, host: Host, start: _Start) -> None:
        if host.node is start.node and not start.is_over:
            self._observe(host, start)
            self._world.clock.call_at(self._world.now + _WATCH_EVERY_S, partial(self._watch, host, start))

    def _observe(self, host: Host, start: _Start) -> None:
        blocked = self._world.network.blocked
        for other in self._world.hosts.values():
            if other.node and other is not host and not blocked(other.address, host.address):
                start.senders.setdefault(other.name, other.started_at)
            if self._runner.is_copied(other.name):  # a second process with a name has no purges
                start.senders[f"copy of {other.name}"] = 0.0
        start.steady_seeds = [
            seed
            for seed in start.steady_seeds
            if seed.node
            and seed.started_at < host.started_at
            and not (host.paused or (seed.paused and self._world.now > host.started_at + _SEED_LATE_S))
            and not (blocked(seed.address, host.address) or blocked(host.address, seed.address))
        ]
