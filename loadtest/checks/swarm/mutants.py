"""Rules that are broken on purpose: the invariants must notice each of them.

A mutant replaces one function of the production code while its context lasts. If the function has changed so that a
mutant no longer fits, the tests say so, and the mutant must be rewritten.
"""

from collections.abc import Callable, Iterable, Mapping
from contextlib import AbstractContextManager
from dataclasses import dataclass
from typing import Any
from unittest import mock

from msgspec import structs

from edge.decide.routing import table, tiers
from edge.decide.routing.query import RouteAnswer, RouteQuery
from edge.gossip import view_builder
from edge.gossip.broadcast import TakenUpdates
from edge.gossip.catch_up import CatchUp
from edge.gossip.cluster_clock import ClusterClock
from edge.gossip.detection.partition import PartitionDetector
from edge.gossip.detection.probe import Probe, Prober
from edge.gossip.detection.suspicion import Suspicion
from edge.gossip.events import Events
from edge.gossip.members import Change, MemberTable
from edge.gossip.membership import Membership
from edge.gossip.name_guard import NameGuard, OnResult
from edge.gossip.outbox import Outbox
from edge.gossip.publish import Publisher
from edge.gossip.purges import Purges
from edge.gossip.sync import Sync
from edge.model import Address, Durable, Head, Member, Status
from edge.state.orders.events import EventLog, HybridClock
from edge.state.orders.purges import PurgeStreams, SavedPurges
from edge.state.reports import Report
from edge.state.view import ClusterView, NodeView
from edge.wire.compress import INFLATED_MAX_BYTES
from edge.wire.messages import Ack, BucketEntries, Claim, LoadRow, Loads, Nack, Ping, RootDigest, encode, join
from edge.wire.replay import ReplayWindow
from loadtest.checks.swarm.generate import SMALL, Size

_LONG = Size((5, 8), (18.0, 24.0))  # time for a partition after which members are considered lost
_SMALL_LOGS = Size((5, 8), (8.0, 12.0), 1.0)  # more durable events than the logs can keep
_COPIES = Size((5, 8), (8.0, 12.0), copy_chance=1.0)
_LONG_CUTS = Size((5, 8), (8.0, 9.0), long_cut_chance=1.0)
_BAD_URLS = Size((5, 8), (8.0, 12.0), bad_url_chance=1.0)
_DISKS = Size((5, 6), (8.0, 9.0), 0.0, 0.0, 0.0, disk_chance=1.0)
_LARGE = Size((24, 24), (6.0, 7.0))  # more data than fits one datagram

_remove_gone = Membership._remove_gone
_init_members = MemberTable.__init__
_merge_member = MemberTable.merge
_apply_loads = Publisher.on_loads
_share = tiers.capacity_weight
_route = table.route
_on_nack = Prober.on_nack
_merge_event = EventLog.merge
_on_event = Events.on_event
_next_event = Events.next
_send = Outbox.send
_start_catch_up = CatchUp.start
_LOST_PING = encode(Ping(0, "", "")).partition(b'"')[0]  # only pings to lost members have no number


@dataclass(frozen=True, slots=True)
class Mutant:
    """A broken rule."""

    text: str
    noticed_by: tuple[str, ...]  # names of invariants, one of which must fail
    target: Any  # class or module
    attribute: str
    replacement: Any
    size: Size  # of scenarios in which it is noticed soon

    def applied(self) -> AbstractContextManager[Any]:
        """The production code with the rule broken."""
        return mock.patch.object(self.target, self.attribute, self.replacement)


MUTANTS: dict[str, Mutant] = {}


def _mutant[Replacement: Callable[..., Any]](
    target: Any, original: Any, *noticed_by: str, size: Size = SMALL
) -> Callable[[Replacement], Replacement]:
    """Register a function that replaces `original`; its name and docstring are those of the mutant."""

    def register(replacement: Replacement) -> Replacement:
        name = replacement.__name__.strip("_").replace("_", "-")
        is_property = isinstance(original, property)
        attribute = original.fget.__name__ if is_property else original.__name__
        replaced = property(replacement) if is_property else replacement
        MUTANTS[name] = Mutant(replacement.__doc__ or "", noticed_by, target, attribute, replaced, size)
        return replacement

    return register


@_mutant(MemberTable, MemberTable.merge, "versions")
def _dead_beats_newer(self: MemberTable, member: Member, now: float) -> Change | None:
    """An old claim that a member is unreachable replaces a newer one that it is alive."""
    peer = self.get(member.name)
    if peer and member.status is Status.UNREACHABLE and peer.member.status is Status.ALIVE:
        self.remove(member.name)
    return _merge_member(self, member, now)


@_mutant(MemberTable, MemberTable.merge, "versions")
def _left_comes_back(self: MemberTable, member: Member, now: float) -> Change | None:
    """Any claim about the same incarnation replaces the one that the member left."""
    peer = self.get(member.name)
    if peer and peer.member.rank == (member.incarnation, Status.LEFT) and member.status is not Status.LEFT:
        self.remove(member.name)
    return _merge_member(self, member, now)


@_mutant(Membership, Membership._refute, "false-alarms")
def _refuted_without_counter(self: Membership, _incarnation: int, _status: Status, now: float) -> None:
    """A refutation does not raise the incarnation, so no node accepts it."""
    self._broadcast_me(now)


@_mutant(Membership, Membership.suspect, "incarnations")
def _raised_by_others(self: Membership, name: str, now: float) -> None:
    """A node that suspects a member raises its incarnation."""
    if peer := self._core.members.get(name):
        self.merge_claim(Claim(name, peer.member.incarnation + 1, Status.SUSPECT, self._core.name), now)


@_mutant(Membership, Membership._remove_gone, "memory", size=_LONG_CUTS)
def _other_side_forgotten(self: Membership, now: float) -> None:
    """Members on the other side of a partition are forgotten as those that failed."""
    for peer in self._core.members.peers():
        peer.partitioned = False
    _remove_gone(self, now)


@_mutant(NameGuard, NameGuard.check, "names", size=_COPIES)
def _holder_of_a_name_not_pinged(_self: NameGuard, _holder: Member, on_result: OnResult, now: float) -> bool:
    """The first process with a name counts as dead when a second one starts."""
    on_result(False, now)
    return True


@_mutant(view_builder, view_builder._valid_url, "routing", size=_BAD_URLS)
def _url_not_checked(url: str) -> str:
    """Other nodes use any URL that a node reports."""
    return url


@_mutant(Membership, Membership.leave, "dead-nodes")
def _leave_untold(self: Membership, _now: float) -> None:
    """A member that leaves does not announce it."""
    self.leaving = True


@_mutant(Membership, Membership.raise_generation, "false-alarms", "tables", "loads", "send-rate")
def _past_self_not_outrun(_self: Membership, _generation: int, _now: float) -> None:
    """A restarted process whose wall clock was set back keeps a lower incarnation than its last run."""


@_mutant(Suspicion, Suspicion.deadline, "dead-nodes")
def _suspected_for_ever(_self: Suspicion) -> float:
    """A suspect is never declared unreachable."""
    return float("inf")


@_mutant(MemberTable, MemberTable.__init__, "bounds")
def _table_without_bound(
    self: MemberTable, _members_max: int, is_forgotten: Callable[[Member], bool]
) -> None:
    """The member table has no maximum."""
    _init_members(self, 10**9, is_forgotten)


@_mutant(Prober, Prober.on_ping, "dead-nodes")
def _answers_for_another(self: Prober, message: Ping, source: Address, _now: float) -> None:
    """A process answers probes for the dead member that had its address before."""
    self._core.outbox.send(source, encode(Ack(message.seq, message.target)))


@_mutant(Prober, Prober.on_nack, "raised")
def _nack_for_no_probe(self: Prober, message: Nack, now: float) -> None:
    """A late nack, whose probe has ended, raises an error."""
    assert message.seq in self._probes
    _on_nack(self, message, now)


@_mutant(Prober, Prober._end, "bounds")
def _probes_pile_up(self: Prober, probe: Probe) -> None:
    """Probes stay in the table after they have ended."""
    self._in_flight.pop(probe.name, None)
    if probe.timer:
        probe.timer.cancel()


@_mutant(PartitionDetector, PartitionDetector._close, "partitions", size=_LONG)
def _never_healed(_self: PartitionDetector, _lost: list[Member], _now: float) -> None:
    """A partition is never closed."""


@_mutant(Outbox, Outbox.send, "false-alarms", "tables", size=_LONG)
def _lost_never_called(self: Outbox, address: Address, *messages: bytes) -> None:
    """Lost members are never pinged again."""
    if not any(one.startswith(_LOST_PING) for one in messages):
        _send(self, address, *messages)


@_mutant(Sync, Sync.on_root, "tables", "false-alarms")
def _no_anti_entropy(_self: Sync, _message: RootDigest, _source: Address, _now: float) -> None:
    """Different digests do not start a sync."""


@_mutant(ReplayWindow, ReplayWindow.accept, "replays")
def _replay_accepted(_self: ReplayWindow, _counter: int) -> bool:
    """Replayed datagrams are accepted."""
    return True


@_mutant(Outbox, Outbox._pack, "datagrams", size=_LARGE)
def _over_budget(self: Outbox, messages: list[bytes], start: int, address: Address) -> tuple[bytes, int]:
    """All messages for a peer go into one datagram, whatever its size."""
    broadcasts = (
        self.broadcasts.take(INFLATED_MAX_BYTES // 2) if address in self._gossip_peers else TakenUpdates()
    )
    frame = self.encryptor.encrypt(join(messages[start:] + self.broadcasts.messages(broadcasts)), address)
    self.broadcasts.mark_sent(broadcasts)
    return frame, len(messages) - start


@_mutant(Publisher, Publisher.on_loads, "versions")
def _stale_load_wins(self: Publisher, message: Loads, now: float) -> int:
    """The load that arrives last is kept, whatever its version."""
    reports = self._core.loads._reports
    for row in message.rows:
        if row.node != self._core.name and row.node in reports and reports[row.node].version > row.version:
            reports[row.node] = Report(row.version, row.load, now, row.applied)
            return 1
    return _apply_loads(self, message, now)


@_mutant(table, tiers.capacity_weight, "routing")
def _route_by_arrival(node: NodeView) -> float:
    """Routing depends on the arrival time of reports, which differs between nodes."""
    return float(_share(node)) * (1 + (node.load.at % 1 if node.load else 0))


@_mutant(table, table.route, "routing")
def _no_answer_alone(view: ClusterView, query: RouteQuery, pending: Mapping[str, int]) -> RouteAnswer | None:
    """A node that can reach no other one has no route for viewers."""
    return None if len(view.alive) == 1 else _route(view, query, pending)


@_mutant(EventLog, EventLog._evict_for, "lost", size=_SMALL_LOGS)
def _purge_dropped_under_pressure(_self: EventLog, _event: Durable) -> bool:
    """A full event log drops nothing to make room for a purge."""
    return False


@_mutant(EventLog, EventLog._evict_for, "events", size=_SMALL_LOGS)
def _oldest_goes_under_pressure(self: EventLog, _event: Durable) -> bool:
    """A full event log drops the oldest event, even if it is a purge."""
    oldest = min((one.event for one in self._entries.values()), key=lambda one: one.at)
    self._remove((oldest.kind, oldest.key))
    return True


@_mutant(EventLog, EventLog.merge, "events", "acknowledged")
def _older_event_beats_newer(self: EventLog, event: Durable, wall_ms: int) -> bool:
    """The event that arrives last is kept, whatever its date."""
    current = self.get(event.kind, event.key)
    if current is not None and event.rank < current.rank:
        self._remove((event.kind, event.key))
    return _merge_event(self, event, wall_ms)


@_mutant(Events, Events.on_event, "events")
def _event_changed_on_the_way(self: Events, event: Durable, source: Address, now: float) -> None:
    """A long body is truncated on the way."""
    _on_event(self, structs.replace(event, body=event.body[:100]), source, now)


@_mutant(HybridClock, HybridClock.observe, "dates")
def _clock_does_not_follow(_self: HybridClock, _at: int) -> None:
    """A node whose clock is behind dates its events before those that it knows."""


@_mutant(Events, Events.on_event, "acknowledged")
def _acknowledged_before_applied(self: Events, event: Durable, source: Address, now: float) -> None:
    """A received event counts as applied immediately."""
    _on_event(self, event, source, now)
    self.mark_applied(event, now)


@_mutant(Events, Events.on_acknowledgements, "acknowledged")
def _any_load_acknowledges(self: Events, rows: list[LoadRow], _now: float) -> None:
    """Any load report counts as an acknowledgement of all events."""
    self._applied_up_to.update(dict.fromkeys([row.node for row in rows], self._serial))


@_mutant(Events, Events.on_acknowledgements, "acknowledged")
def _acknowledgement_goes_back(self: Events, rows: list[LoadRow], _now: float) -> None:
    """An unknown digest in a load report removes earlier acknowledgements."""
    for row in rows:
        self._applied_up_to[row.node] = self._history.get(row.applied, 0)


@_mutant(Events, Events.next, "applied")
def _acted_on_at_home_only(self: Events) -> Durable | None:
    """Only events that this node created are delivered to the application."""
    while event := _next_event(self):
        if event.origin == self._core.name:
            return event
    return None


@_mutant(Sync, Sync._compare_events, "lost", "tables")
def _no_replay_to_late_nodes(_self: Sync, _message: BucketEntries) -> tuple[list[bytes], bytes]:
    """A sync does not send events, so a node that was away never receives them."""
    return [], b""


@_mutant(CatchUp, CatchUp.start, "ready", size=_DISKS)
def _ready_without_catching_up(self: CatchUp, now: float, *, had_peers: bool, **_: bool) -> None:
    """A restarted node serves its cache at once."""
    _start_catch_up(self, now, is_needed=False, had_peers=had_peers)


@_mutant(Purges, Purges.add_gap, "ready", "purges-lost", "purges-acknowledged", size=_DISKS)
def _gap_ignored(self: Purges, _body: str, _ordered_at: float, stream: int = 0, *place: int) -> None:
    """A node that cannot get missed purges goes on as if it had them."""
    if stream:
        self.streams._set_head(Head(stream, *place))


@_mutant(PurgeStreams, PurgeStreams.restore, "ready", "purges-lost", size=_DISKS)
def _stored_purges_dropped(self: PurgeStreams, saved: SavedPurges) -> None:
    """A restarted node has forgotten its purges."""
    self.serial, self.oldest = saved.applied, saved.applied + 1


@_mutant(Events, Events.restore, "lost", size=_DISKS)
def _stored_events_dropped(_self: Events, _events: Iterable[Durable], _now: float) -> None:
    """A restarted node has forgotten its durable events."""


@_mutant(Purges, Purges.applied_up_to, "purges-acknowledged", size=_DISKS)
def _received_counts_as_applied(self: Purges, _name: str) -> int:
    """A purge that this node has received counts as applied by all."""
    return self.streams.serial


@_mutant(ClusterClock, ClusterClock._update, "clocks", size=_DISKS)
def _own_clock_used(self: ClusterClock, _now: float) -> None:
    """A node dates orders by its own clock, whatever the others say."""
    self.core.cluster_offset_s = self.core.wall_offset_s


@_mutant(ClusterClock, ClusterClock.on_probe, "clocks", size=_DISKS)
def _any_clock_followed(self: ClusterClock, _name: str, offset_s: float, _now: float) -> None:
    """A node takes the time of the peer that it has probed last."""
    self.core.cluster_offset_s = offset_s
