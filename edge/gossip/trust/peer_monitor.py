"""Compares what peers report with what this node observes, and ignores reports of peers that it does not trust.

Twice a second it checks new load reports against earlier ones, and suspicions against their outcome. If redirected
viewers are missing in a peer's reports, this node visits the peer itself, and checks whether the visits are reported.
Incoming messages are only noted, to keep receiving cheap. Missing data is no evidence: nothing is held against a peer's
load during a partition, while this node's own link is poor, or when the latest report is old.
"""

import math

from edge.gossip.core import Core
from edge.gossip.members import Peer
from edge.gossip.membership import NAMES_PER_ADDRESS_MAX
from edge.gossip.trust.false_suspicions import FalseSuspicionTracker
from edge.gossip.trust.load_checks import CAPACITY_GROWTH_MAX, CHECK_EVERY_S, LoadHistory, median_capacity
from edge.gossip.trust.redirects_sent import KEPT_S, SHOWN_S, RedirectedViewers
from edge.gossip.trust.reputation import Fault
from edge.model import PRESENT, Member, Status, generation_of
from edge.wire.messages import Announce, AnyMessage, Claim, EventMessage, Loads, Tops

_REPORTS_PER_CHECK = 48  # in larger clusters each check covers a part of the nodes
_REPORT_AGE_MAX_S = 2.5
_REDIRECTED_MIN = 3  # fewer redirected viewers prove nothing
VISITS = 8  # requests as a viewer; if none of so many is reported, it is no accident
_VISIT_EVERY_S = KEPT_S + SHOWN_S
# Share of redirected viewers or visits that an honest node reports, and a false one.
_SHOWN_MIN = 0.5
_MISSING_MAX = 0.4
_ANSWERED_MIN = 0.7  # share of this node's own probes
_EVENTS_WINDOW_S = 10.0
_EVENTS_MIN = 256  # limit per node and window, or a quarter of the event log if that is more
_EVENTS_COUNTED_MAX = 8192  # more than any event log holds
_WARN_EVERY_S = 60.0
_FAILED = (Status.SUSPECT, Status.UNREACHABLE)
_NOTED = frozenset((Claim, Announce, EventMessage))  # and loads with peer scores


class PeerMonitor:
    """Finds peers that misbehave, reports them to the reputation, and filters their messages."""

    def __init__(self, core: Core, now: float) -> None:
        self._core = core
        self._loads: dict[str, LoadHistory] = {}
        self._false_suspicions = FalseSuspicionTracker(core)
        self._redirected = RedirectedViewers()
        self._visits = RedirectedViewers()  # made by this node
        self._visited_at: dict[str, float] = {}  # by node; infinity: a visit is due
        self._created: dict[str, EventCount] = {}  # durable events, by the node that created them
        self._due = now + CHECK_EVERY_S
        self._next_report = 0  # index of the next node whose report is checked
        self._median_capacity = 0.0
        self._warned_at = -_WARN_EVERY_S
        self.ignored = 0  # messages of untrusted peers

    def on_redirect(self, node: str, viewer: str, now: float) -> None:
        """Note that this node redirected a viewer to `node`."""
        if node != self._core.name:
            self._redirected.add(node, viewer, now)

    def visits_due(self, now: float) -> list[str]:
        """Return the nodes that this node should visit now, with `VISITS` requests as different viewers.

        Viewers redirected there seem to be missing. But viewers need not follow a redirect, so this proves nothing.
        """
        due = [name for name, at in self._visited_at.items() if at == math.inf]
        for name in due:
            self._visited_at[name] = now
        return due

    def on_visit(self, node: str, viewer: str, now: float) -> None:
        """Note that `node` answered a request of this node as if it were from a viewer."""
        self._visits.add(node, viewer, now)

    def filter_messages(self, messages: list[AnyMessage], peer: Peer | None, now: float) -> list[AnyMessage]:
        """Return the messages of a datagram without those that an untrusted peer may not send."""
        sender = peer.member.name if peer else ""
        if sender:
            for message in messages:
                if type(message) in _NOTED or (type(message) is Loads and message.peer_scores is not None):
                    self._note(message, sender, now)
        if self._core.reputation.all_at_max:
            return messages
        accepted = [part for message in messages if (part := self._accept(message, sender)) is not None]
        self.ignored += len(messages) - len(accepted)
        return accepted

    @property
    def faults(self) -> dict[Fault, int]:
        """Faults of all peers since the start, by kind."""
        return self._core.reputation.faults

    @property
    def doubters(self) -> list[str]:
        """Peers that distrust this node."""
        return self._core.reputation.doubters()

    @property
    def quarantines_skipped(self) -> int:
        """Times a peer was not quarantined because too many are."""
        return self._core.reputation.quarantines_skipped

    def run_checks(self, now: float) -> None:
        """Run the checks every `CHECK_EVERY_S`. The caller may call it more often."""
        if now < self._due:
            return
        self._due = now + CHECK_EVERY_S
        core = self._core
        self._report_floods(now)
        self._false_suspicions.evaluate(now)
        self._check_loads(now)
        self._check_viewers(now)
        self._check_event_rates(now)
        if core.reputation.is_idle(now):
            return
        core.reputation.keep_only([peer.member.name for peer in core.members.peers()])
        present = {member.name: member.address for member in (core.me, *core.others(*PRESENT))}
        skipped = core.reputation.quarantines_skipped
        for name, quarantined in core.reputation.update(present, now):
            self._report_quarantine(name, quarantined, now)
        self._warn_of_own_fault(len(present), core.reputation.quarantines_skipped > skipped, now)

    def _note(self, message: AnyMessage, sender: str, now: float) -> None:
        """Keep what a message says about the sender's behaviour, or about its trust in others."""
        if isinstance(message, Loads):
            self._core.reputation.on_peer_scores(sender, message.peer_scores or (), now)
        elif isinstance(message, Claim):
            if message.accuser == sender and message.name != sender and message.status in _FAILED:
                self._false_suspicions.record(message, now)
        elif isinstance(message, Announce):
            if message.member.name != sender:
                self._check_names_at_address(message.member, sender, now)
        elif isinstance(message, EventMessage) and message.event.origin == sender:
            self._created.setdefault(sender, EventCount(now)).add(message.event.at)

    def _check_names_at_address(self, member: Member, sender: str, now: float) -> None:
        """Blame all members at the sender's address if it announces yet another one there."""
        members = self._core.members
        peer = members.get(sender)
        if peer is None or peer.member.address != member.address or members.get(member.name) is not None:
            return
        names = [other.name for other in self._core.others(*PRESENT) if other.address == member.address]
        if len(names) >= NAMES_PER_ADDRESS_MAX:
            for name in names:
                self._core.reputation.add_fault(name, Fault.NAMES, now)

    def _accept(self, message: AnyMessage, sender: str) -> AnyMessage | None:
        """Return what may be used of a message. An untrusted sender may only report about itself and this node."""
        is_trusted = self._core.reputation.is_trusted
        me = self._core.name
        match message:
            case Claim():
                own = message.name in (sender, me)
                return message if own or (is_trusted(sender) and is_trusted(message.accuser)) else None
            case Announce():
                return message if is_trusted(sender) or message.member.name in (sender, me) else None
            case Loads() if not is_trusted(sender):
                rows = [row for row in message.rows if row.node == sender]
                return Loads(rows, [row for row in message.quality if row.node == sender])
            case Tops() if not is_trusted(sender):
                return Tops([row for row in message.rows if row.node == sender])
            case EventMessage(event=event) if self._core.reputation.is_distrusted_for(
                event.origin, Fault.PURGES
            ):
                return None
            case _:
                return message

    def _check_loads(self, now: float) -> None:
        """Check new load reports, and correct what the view shows of false ones."""
        core = self._core
        reports = self._core.loads
        names = reports.nodes()
        if self._next_report >= len(names):
            self._next_report = 0
        if self._next_report == 0:
            loads = [report.value for name in names if (report := reports.get(name))]
            self._median_capacity = median_capacity(loads)
            core.capacity_max = CAPACITY_GROWTH_MAX * self._median_capacity or math.inf
        names = names[self._next_report : self._next_report + _REPORTS_PER_CHECK]
        self._next_report += _REPORTS_PER_CHECK
        for name in names:
            report = reports.get(name)
            history = self._loads.get(name)
            if report is None or (history is not None and history.version == report.version):
                continue
            if (peer := core.members.get(name)) is None or name == core.name:
                continue
            generation = generation_of(peer.member.incarnation)
            if history is None or history.generation != generation:
                history = self._loads[name] = LoadHistory(now, generation)
            fault = history.check(report, self._median_capacity)
            # At a zone address, the count drops when a node finds that others have the same viewers.
            if fault and not (fault is Fault.SWING and peer.member.zone_url):
                core.reputation.add_fault(name, fault, now)
            if history.floor:
                core.load_floor[name] = history.floor
            elif core.load_floor:
                core.load_floor.pop(name, None)
            if core.capacity_override.get(name) != history.capacity:
                core.capacity_override[name] = history.capacity
        if len(self._visited_at) > len(reports):
            self._visited_at.clear()
        if len(self._loads) > len(reports):
            for name in [name for name in self._loads if reports.get(name) is None]:
                del self._loads[name]
                core.capacity_override.pop(name, None)
                core.load_floor.pop(name, None)

    def _check_viewers(self, now: float) -> None:
        """Check that other nodes report this node's viewers and visits, unless the network may be at fault."""
        targets = self._redirected.nodes(now)
        visited = self._visits.nodes(now)
        core = self._core
        if not (targets or visited):
            return
        if not core.interval.partitioned and core.probe_success.worst(now) >= _ANSWERED_MIN:
            self._request_visits(targets, now)
            self._check_visits(visited, now)

    def _request_visits(self, nodes: list[str], now: float) -> None:
        """Visit nodes that do not report the viewers that this node sent them, if most other nodes do."""
        honest = 0
        missing = []
        for name in nodes:
            sent = self._redirected.count_max(name, now)
            if sent < _REDIRECTED_MIN or (reported := self._reported_viewers(name, now)) is None:
                continue
            if reported >= _SHOWN_MIN * sent:
                honest += 1
                continue
            sent = self._redirected.count(name, now)
            if reported < _MISSING_MAX * sent and sent >= _REDIRECTED_MIN:
                missing.append(name)
        # Otherwise viewers arrive nowhere, which is no node's fault.
        if honest >= 2 and honest > len(missing):
            for name in missing:
                if now - self._visited_at.get(name, -math.inf) >= _VISIT_EVERY_S:
                    self._visited_at[name] = math.inf

    def _check_visits(self, nodes: list[str], now: float) -> None:
        """Blame nodes that report fewer viewers than this node's own visits."""
        for name in nodes:
            visits = self._visits.count(name, now)
            reported = self._reported_viewers(name, now)
            if visits >= _REDIRECTED_MIN and reported is not None and reported < _MISSING_MAX * visits:
                self._core.reputation.add_fault(name, Fault.LOAD, now, min(1.0, visits / VISITS))

    def _reported_viewers(self, name: str, now: float) -> int | None:
        """Return the most viewers that a node reported lately; None if it is too new or its report too old."""
        peer = self._core.members.get(name)
        report = self._core.loads.get(name)
        history = self._loads.get(name)
        if peer is None or report is None or history is None or peer.member.status is not Status.ALIVE:
            return None
        if now - max(peer.status_since, history.since) <= KEPT_S + 1 or now - report.at > _REPORT_AGE_MAX_S:
            return None
        return max(history.max_streams(now - SHOWN_S), report.value.streams)

    def _check_event_rates(self, now: float) -> None:
        limit = max(_EVENTS_MIN, self._core.config.events_max // 4)
        for name, created in list(self._created.items()):
            if created.is_over(now):
                del self._created[name]
            elif created.count > limit:
                self._core.reputation.add_fault(name, Fault.PURGES, now)

    def _report_quarantine(self, name: str, quarantined: bool, now: float) -> None:
        if quarantined:
            faults = ", ".join(self._core.reputation.faults_of(name)) or "most members distrust it"
            text = f"{name} is quarantined, gets no viewers and is not believed about other nodes: {faults}"
            self._core.emit("quarantined", name, text, now)
        else:
            self._core.emit("released", name, f"{name} is no longer quarantined", now)

    def _report_floods(self, now: float) -> None:
        core = self._core
        for address, begun in core.rate_limiter.flood_changes(now):
            peer = core.members.by_address(address)
            name = peer.member.name if peer else str(address)
            if begun:
                text = f"{name} exceeds the datagram rate limit; most of its datagrams are dropped unread"
                core.emit("flood", name, text, now)
            else:
                core.emit("flood-over", name, f"{name} is back within the datagram rate limit", now)

    def _warn_of_own_fault(self, present: int, skipped: bool, now: float) -> None:
        """Emit an event if peers distrust this node, or if it distrusts so many that it may be wrong itself."""
        core = self._core
        doubters = core.reputation.doubters()
        if now - self._warned_at < _WARN_EVERY_S or not (skipped or len(doubters) >= 2):
            return
        self._warned_at = now
        text = f"{len(doubters)} members distrust {core.name}: check its load reports, clock and network"
        if skipped:
            text = (
                f"{core.name} distrusts more than a third of {present} members: check its own network first"
            )
        core.emit("doubted", core.name, text, now)


class EventCount:
    """Distinct durable events that one node created within a window of `_EVENTS_WINDOW_S`."""

    __slots__ = ("_dates", "_started")

    def __init__(self, now: float) -> None:
        self._started = now
        self._dates: dict[int, None] = {}  # a node gives each of its events another date

    def add(self, at: int) -> None:
        """Count the event with this date, unless it was counted already."""
        if len(self._dates) < _EVENTS_COUNTED_MAX:
            self._dates[at] = None

    @property
    def count(self) -> int:
        """Number of events so far."""
        return len(self._dates)

    def is_over(self, now: float) -> bool:
        """Whether the window has ended."""
        return now - self._started > _EVENTS_WINDOW_S
