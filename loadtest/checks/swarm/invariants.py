"""The invariants of docs/PROTOCOL.md that are checked after every step of every node.

Those of durable events are in `event_invariants`, and what must become true after the faults in `convergence`.
"""

from abc import ABC, abstractmethod
from dataclasses import replace
from typing import NamedTuple

from msgspec import structs

from edge.decide.routing import table as routing
from edge.decide.routing import tiers
from edge.decide.routing.query import RouteQuery
from edge.gossip.members import GONE
from edge.model import Member, Status, generation_of, is_http_url
from edge.state.view import ClusterView, Link, NodeView, Partition
from loadtest.checks.swarm.changes import ReportChange, Step, table_sizes
from loadtest.simulations.gossip.internals import core_of
from loadtest.simulations.gossip.world import World

_ROUTE_EVERY = 8  # steps of one host; a routing decision costs as much as the step itself
_SIZES_EVERY = 7  # steps of all hosts
# Datagrams of a node in a second; observed: 90 of 5 hosts, 520 of 59, 781 of 29 that three partitions split at once.
_SEND_MAX, _SEND_MAX_PER_HOST = 200, 24
_PATHS = 5
_KEEP_SHARE = 0.9  # clocks drift
_MISSING_MIN = 2
_PRESENT = (Status.ALIVE, Status.SUSPECT)
_DECISIONS_MAX = 4096


class Violation(NamedTuple):
    """An invariant that did not hold."""

    phase: str  # safety or liveness
    rule: str
    at_s: float  # virtual time
    node: str
    text: str

    def __str__(self) -> str:
        return f"{self.phase} violation of {self.rule!r} at {self.at_s:.3f} s, {self.node}: {self.text}"


class ViolationError(Exception):
    """Ends a run at its first violation."""

    def __init__(self, violation: Violation) -> None:
        super().__init__(violation)
        self.violation = violation


class Invariant(ABC):
    """One rule that always holds."""

    rule = ""

    @abstractmethod
    def check(self, step: Step) -> str:
        """What is wrong after a step of a host; empty if nothing is."""


class VersionsNeverDecrease(Invariant):
    """The rank of a member and the versions of its reports never decrease at a process.

    The versions of a restarted member start again: `Membership` removes the reports of its last process.
    """

    rule = "versions"

    def __init__(self) -> None:
        self._newest: dict[tuple[str, int, str, str], tuple[int, int]] = {}

    def check(self, step: Step) -> str:
        """Compare each change with what was known before."""
        for before, after in step.members:
            if before and _rank(after) < _rank(before):
                return f"replaced {_describe(before)} by {_describe(after)}"
        for change in step.reports:
            if problem := self._check_report(step, change):
                return problem
        return ""

    def _check_report(self, step: Step, change: ReportChange) -> str:
        """Compare with the newest version ever, because the report may have been forgotten meanwhile."""
        peer = core_of(step.node).members.get(change.node)
        if peer is None:
            return ""  # the report came before its member's record; it may be dropped, and come again
        key = (step.host.name, step.host.start_count, change.table, change.node)
        version = (generation_of(peer.member.incarnation), change.after.version)
        if version < self._newest.get(key, version):
            return f"{change.table} of {change.node} went back from {self._newest[key]} to {version}"
        self._newest[key] = version
        return ""


class OnlyOwnerRaisesIncarnation(Invariant):
    """No node knows an incarnation of a member that the member itself never had.

    A process may refute twice in one step, and only the last incarnation is seen here, so all lower ones count as had.
    """

    rule = "incarnations"

    def __init__(self) -> None:
        self._highest: dict[tuple[str, int], int] = {}

    def check(self, step: Step) -> str:
        """Note the incarnations of the host itself, and compare what it knows of others with theirs."""
        own = [after for _, after in step.members if after.name == step.host.name]
        for member in own:
            self.note(member)
            if member.status not in (Status.ALIVE, Status.LEFT):
                return f"considers itself {member.status.name.lower()}"
        for _, member in step.members:
            highest = self._highest.get((member.name, generation_of(member.incarnation)), -1)
            if member.incarnation > highest:
                return f"knows {_describe(member)}, an incarnation that the member never had"
        return ""

    def note(self, member: Member) -> None:
        """Note that a process had this incarnation."""
        process = (member.name, generation_of(member.incarnation))
        self._highest[process] = max(self._highest.get(process, -1), member.incarnation)


class MembersAreRemembered(Invariant):
    """Members are forgotten only after `keep_s`, and never while they are on the other side of a partition.

    A partition is not over while so many members are missing that they would be one.
    """

    rule = "memory"

    def __init__(self, world: World) -> None:
        self._world = world
        self._gone_at: dict[tuple[str, int, str], float] = {}
        self._partitions: dict[tuple[str, int], Partition | None] = {}

    def check(self, step: Step) -> str:
        """Check removed members, and the end of a partition."""
        process = (step.host.name, step.host.start_count)
        partition = step.node._partitions.partition
        before, self._partitions[process] = self._partitions.get(process), partition
        for old, new in step.members:
            if new.status not in GONE:
                self._gone_at.pop((*process, new.name), None)
            elif old is None or old.status not in GONE:
                self._gone_at[*process, new.name] = self._world.now
        for name in step.removed_members:
            gone_s = self._world.now - self._gone_at.pop((*process, name), self._world.now)
            if gone_s < _KEEP_SHARE * step.node._core.config.keep_s:
                return f"forgot {name} after {gone_s:.1f} s"
            if before and name in before.lost:
                return f"forgot {name}, which is on the other side of a partition"
        return self._check_end(step, before) if before and partition is None else ""

    def _check_end(self, step: Step, partition: Partition) -> str:
        statuses = [step.node.status_of(name) for name in partition.lost if self._world.hosts[name].node]
        missing = sum(status not in (*_PRESENT, Status.LEFT) for status in statuses)
        alive = sum(peer.member.status is Status.ALIVE for peer in core_of(step.node).members.peers())
        share = missing / max(1, missing + alive)
        if missing < _MISSING_MIN or share < step.node._core.config.partition_share:
            return ""
        return f"says that partition {partition.ident} is over, but lacks {missing} running members"


class TablesAreBounded(Invariant):
    """No table exceeds its maximum. The check costs half a step, so it runs only now and then."""

    rule = "bounds"

    def __init__(self, world: World) -> None:
        self._world = world
        self._steps = 0

    def check(self, step: Step) -> str:
        """Compare the size of every table with its maximum."""
        self._steps += 1
        if self._steps % _SIZES_EVERY:
            return ""
        sizes = table_sizes(step.node, len(self._world.hosts), self._world.sessions)
        for table, size, size_max in sizes:
            if size > size_max:
                return f"{table}: {size} entries, maximum {size_max}"
        return ""


class SendRateIsBounded(Invariant):
    """No node sends more datagrams in a second than a fixed number, and some for each host."""

    rule = "send-rate"

    def __init__(self, world: World) -> None:
        self._world = world
        self._seconds: dict[str, tuple[int, int]] = {}  # the current second, and what was sent before it

    def check(self, step: Step) -> str:
        """Count what was sent in the current second."""
        second, sent = int(self._world.now), step.node.counters.datagrams_sent
        known = self._seconds.get(step.host.name)
        if known is None or known[0] != second or known[1] > sent:  # a new second, or a new process
            self._seconds[step.host.name] = (second, sent)
            return ""
        sent_max = _SEND_MAX + _SEND_MAX_PER_HOST * len(self._world.hosts)
        if sent - known[1] > sent_max:
            return f"sent {sent - known[1]} datagrams in this second, maximum {sent_max}"
        return ""


class RoutingIsConsistent(Invariant):
    """A node that takes viewers always has a route, to a node that takes viewers; equal views give equal routes.

    Views are equal if members, loads, trust, and the order of zones by distance are. The arrival times of reports and
    exact distances are known only to one node, so they must not matter.
    """

    rule = "routing"

    def __init__(self) -> None:
        self._steps: dict[str, int] = {}
        self._decisions: dict[tuple[object, ...], str] = {}

    def check(self, step: Step) -> str:
        """Request a route from time to time."""
        if not (step.members or step.reports):
            return ""
        count = self._steps[step.host.name] = self._steps.get(step.host.name, 0) + 1
        if count % _ROUTE_EVERY:
            return ""
        view = step.node.view()
        own = view.node(step.host.name)
        query = RouteQuery(f"/live/{count % _PATHS}.m4s", step.host.place.city if count % 3 else "")
        answer = routing.route(view, query, {})
        if own and own.takes_viewers and answer is None:
            return "has no route, although it takes viewers itself"
        chosen = view.node(answer.node) if answer else None
        if answer and not (chosen and chosen.takes_viewers):
            return f"routes viewers to {answer.node}, which takes none"
        if chosen and not is_http_url(chosen.member.public):
            return f"routes viewers to {answer.node if answer else ''} with the URL {chosen.member.public!r}"
        return self._compare(view, query, answer.node if answer else "no node")

    def _compare(self, view: ClusterView, query: RouteQuery, node: str) -> str:
        shared = replace(view, version=0, nodes=tuple(_without_local_knowledge(one) for one in view.nodes))
        answer = routing.route(shared, query, {})
        if (answer.node if answer else "no node") != node:
            return f"chose {node} by something that only this node knows"
        loads = tuple(one.load.value if one.load else None for one in shared.nodes)
        members = tuple((one.name, *_rank(one.member)) for one in shared.nodes)
        key = (query, members, loads, str(tiers.zone_distances(view)))
        if len(self._decisions) >= _DECISIONS_MAX:
            self._decisions.clear()
        other = self._decisions.setdefault(key, node)
        return "" if other == node else f"chose {node} where a node with an equal view chose {other}"


def _rank(member: Member) -> tuple[int, int]:
    """Not `Member.rank`, which a mutant may break."""
    return (member.incarnation, int(member.status))


def _describe(member: Member) -> str:
    return f"{member.name} {member.status.name.lower()} in incarnation {member.incarnation:#x}"


def _without_local_knowledge(one: NodeView) -> NodeView:
    link = Link(one.link.rtt_s, 0.0) if one.link else None
    return replace(one, link=link, load=structs.replace(one.load, at=0.0) if one.load else None, top=None)
