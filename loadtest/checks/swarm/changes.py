"""What one step changed at one node. The invariants look only at that, so that they cost little."""

from collections.abc import Iterator
from typing import Any, NamedTuple

from edge.gossip import GossipNode, catch_up, cluster_clock, purge_sync, purges
from edge.gossip.bulk import CANDIDATES_MAX
from edge.gossip.bulk_server import ANSWERS_MAX
from edge.gossip.detection.probe import RELAYS_MAX, ZONES_MAX
from edge.gossip.events import _HISTORY
from edge.gossip.rate_limiter import SENDERS_MAX
from edge.gossip.trust.false_suspicions import PENDING_MAX
from edge.model import Durable, EventKind, Load, Member, TopSegments
from edge.state.orders import purges as purge_streams
from edge.state.orders.events import LogEntry
from edge.state.reports import Report, ReportTable
from loadtest.simulations.gossip.internals import core_of, log_of
from loadtest.simulations.gossip.world import Host

_SESSIONS_MAX = 8192
_TIMERS_PER_MEMBER = 8  # four that are active, and as many cancelled ones
_TIMERS = 256


class EventChange(NamedTuple):
    """The durable event of one key before and after a step."""

    before: Durable | None
    after: Durable | None


class ReportChange(NamedTuple):
    """A new report of the load or the most requested segments of a node."""

    table: str
    node: str
    after: Report[Any]


class Step(NamedTuple):
    """What changed at one host since its last step."""

    host: Host
    node: GossipNode
    members: list[tuple[Member | None, Member]]  # before and after
    removed_members: list[str]
    reports: list[ReportChange]
    events: list[EventChange]
    own_load: Report[Load] | None  # if the node reported a new one
    fewer_acks: list[str]  # members of which fewer acknowledgements are known than before
    clock_step_s: float  # by which the cluster's time has jumped at this node; 0 if it has not


class ChangeTracker:
    """Compares the node of a host with its state after its last step."""

    def __init__(self, host: Host, node: GossipNode, since: float) -> None:
        self.node = node
        self.since = since  # virtual time of the first step
        self._host = host
        self._members: dict[str, Member] = {}
        self._members_version = -1
        self._reports_version = -1
        self._loads: dict[str, Report[Load]] = {}
        self._tops: dict[str, Report[TopSegments]] = {}
        self._events: dict[tuple[EventKind, str], LogEntry] = {}
        self._own_load: Report[Load] | None = None
        self._acks: dict[str, int] = {}
        self._clock_offset_s = node.wall_s(0.0)

    def step(self) -> Step:
        """What changed since the last call."""
        core = core_of(self.node)
        members: list[tuple[Member | None, Member]] = []
        removed: list[str] = []
        if core.members.version != self._members_version:
            self._members_version = core.members.version
            current = {peer.member.name: peer.member for peer in core.members.peers()}
            before = self._members.get
            members = [(before(name), one) for name, one in current.items() if before(name) is not one]
            removed = [name for name in self._members if name not in current]
            self._members = current
        reports: list[ReportChange] = []
        if self.node._reports_version != self._reports_version:
            self._reports_version = self.node._reports_version
            reports = [ReportChange("load", *one) for one in _changed_reports(self._loads, core.loads)]
            reports += [ReportChange("top", *one) for one in _changed_reports(self._tops, core.popularity)]
        load = core.loads.get(self._host.name)
        own_load, self._own_load = load if load is not self._own_load else None, load
        events, fewer_acks = self._changed_events(), self._fewer_acks()
        step_s, self._clock_offset_s = core.cluster_offset_s - self._clock_offset_s, core.cluster_offset_s
        step_s = step_s if abs(step_s) > cluster_clock._STEP_MIN_S else 0.0
        return Step(self._host, self.node, members, removed, reports, events, own_load, fewer_acks, step_s)

    def unchanged(self) -> bool:
        """Whether nothing has changed since the last step, and no datagram waits to be sent."""
        step = self.step()
        changed = step.members or step.removed_members or step.reports or step.events or step.own_load
        return not (changed or self.node._outbox._messages)

    def _changed_events(self) -> list[EventChange]:
        """New and changed events in the order of their arrival, then removed ones."""
        entries, before = log_of(self.node)._entries, self._events
        if entries == before:
            return []
        changes = []
        for key, one in entries.items():
            old = before.get(key)
            if old != one:
                changes.append(EventChange(old.event if old else None, one.event))
        changes += [EventChange(one.event, None) for key, one in before.items() if key not in entries]
        self._events = dict(entries)
        return changes

    def _fewer_acks(self) -> list[str]:
        acks, before = self.node._events._applied_up_to, self._acks
        if acks == before:
            return []
        members = core_of(self.node).members
        self._acks = dict(acks)
        return [
            name
            for name, serial in before.items()
            if acks.get(name, -1) < serial and members.get(name) is not None
        ]


def _changed_reports(
    before: dict[str, Report[Any]], table: ReportTable[Any]
) -> list[tuple[str, Report[Any]]]:
    """Reports that are not in `before`, which is updated."""
    current = table._reports
    changed = [(name, report) for name, report in current.items() if before.get(name) is not report]
    before.update(changed)
    for name in [name for name in before if name not in current]:
        del before[name]
    return changed


def table_sizes(node: GossipNode, hosts: int, sessions: int) -> Iterator[tuple[str, int, int]]:
    """Name, size and maximum of every table of a node.

    No table by name is larger than the number of `hosts`, and none by session than that of all `sessions`.
    """
    core, prober, durable, trust = core_of(node), node._prober, node._events, node.trust
    members_max, events_max = core.config.members_max, core.config.events_max
    members = len(core.members)
    suspicions_max = core.config.suspicion_confirmations + 1  # about one member
    yield "members", members, min(hosts, members_max)
    yield "loads", len(core.loads), min(hosts, members_max)
    yield "most requested segments", len(core.popularity), min(hosts, members_max)
    yield "playback qualities", len(core.qualities), min(hosts, members_max)
    yield "sessions", node.sessions, min(sessions, _SESSIONS_MAX)
    yield "urgent queue", len(core.broadcasts.urgent), members * (1 + suspicions_max) + events_max
    yield "regular queue", len(core.broadcasts.regular), hosts
    yield "quality queue", len(core.broadcasts.quality), hosts
    yield "bulk queue", len(core.broadcasts.bulk), hosts
    yield "events", len(core.events), 0  # taken after every step
    yield "suspicions", len(node._membership._suspicions), members
    yield "pings to lost members", len(node._joiner._next_pings), members
    yield "probes", len(prober._probes), members
    yield "probed members", len(prober._in_flight), members
    yield "indirect probes for others", len(prober._relays), RELAYS_MAX
    yield "zones", len(prober._zones), min(hosts, ZONES_MAX)
    yield "rate-limited senders", len(core.rate_limiter._senders), SENDERS_MAX
    yield "durable events", len(durable._log), events_max
    yield "durable events for the application", len(durable._pending), 0  # taken after every step
    yield "applied durable events", len(durable._serials), events_max
    yield "bulk sync candidates", len(node.bulk._candidates), CANDIDATES_MAX
    yield "bulk sync responses", len(node.bulk_server._open_answers), ANSWERS_MAX
    yield "acknowledgements", len(durable._applied_up_to), hosts
    yield "past acknowledgements", len(durable._history), _HISTORY
    yield "false suspicions", len(trust._false_suspicions), PENDING_MAX
    yield "reputations", len(core.reputation._records), members
    yield "scores by peers", len(core.reputation._peer_scores), members
    yield "load histories", len(trust._loads), min(hosts, members_max)
    yield "redirected viewers", len(trust._redirected._sent), hosts
    yield "expired durable events", len(durable._set_aside), events_max
    yield "own durable events", len(durable._created), len(durable._log)
    yield "clocks of peers", len(node._clock._offsets), min(hosts, cluster_clock._PEERS_MAX)
    if node.purges.is_started:
        yield from _purge_table_sizes(node, hosts, sessions)
    timers_max = _TIMERS + _TIMERS_PER_MEMBER * members + len(prober._relays)
    yield "timers", len(core.timers), timers_max


def _purge_table_sizes(node: GossipNode, hosts: int, sessions: int) -> Iterator[tuple[str, int, int]]:
    streams, sync = node.purges.streams, node._purge_sync
    pending = streams.serial - node.purges.taken
    yield "purges for the application", pending, purges.PENDING_MAX
    yield "purges", len(streams), streams.records_max + pending
    yield "purges by number", sum(map(len, streams._by_number.values())), len(streams)
    yield "purge streams", len(streams._heads), min(sessions, purge_streams.STREAMS_MAX)
    yield "past digests of purges", len(streams._history), purge_streams._HISTORY
    yield "acknowledgements of purges", len(node.purges._applied_up_to), hosts
    yield "peers to ask for purges", len(sync._asked), catch_up._ASKED_MAX
    yield "peers with further purges", len(sync._ahead), min(hosts, purge_sync.WAITING_MAX)
    yield "streams with missing purges", len(sync._holes), purge_sync.WAITING_MAX
    yield "incomplete purges", len(sync._parts), purge_sync.WAITING_MAX
    yield "purges to copy", len(node._purge_events._waiting), core_of(node).config.events_max
