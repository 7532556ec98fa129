"""`GossipNode`, one member of the cluster. Its caller does all IO.

    node.receive_datagram(data, address, now)           for each received datagram
    node.handle_timer(now)                              at the time that `node.next_timer()` returns
    for data, address in node.datagrams_to_send(now):   after each of these calls, and after all that change something
    while event := node.next_event():                   to log it and to show it to users
    while fetch := node.bulk.next():                    to carry out a bulk sync (`edge.gossip.bulk`)
    for data, address in node.backup.datagrams():       to send on the backup path, if any (`edge.gossip.backup`)

`now` is monotonic time in seconds.
"""

import random
from collections.abc import Iterable, Mapping
from functools import partial

from edge.config import GossipConfig
from edge.gossip.adaptive_interval import AdaptiveInterval
from edge.gossip.backup import Backup
from edge.gossip.broadcast import Broadcasts
from edge.gossip.bulk import Bulk
from edge.gossip.bulk_server import BulkServer
from edge.gossip.catch_up import CatchUp
from edge.gossip.cluster_clock import ClusterClock
from edge.gossip.core import Core
from edge.gossip.counters import Counters
from edge.gossip.detection.awareness import Awareness
from edge.gossip.detection.partition import PartitionDetector
from edge.gossip.detection.probe import Prober
from edge.gossip.detection.reconnect import PartitionReconnector
from edge.gossip.event_queue import EventQueue
from edge.gossip.events import Events
from edge.gossip.forgotten import forget_member, hide_if_forgotten, is_forgotten
from edge.gossip.identity import Identity
from edge.gossip.joiner import Joiner, SeedState
from edge.gossip.keys import Keys
from edge.gossip.members import MemberTable, check_record_size
from edge.gossip.membership import Membership
from edge.gossip.name_guard import NameGuard
from edge.gossip.outbox import Outbox
from edge.gossip.peer_selector import PeerSelector
from edge.gossip.publish import Publisher
from edge.gossip.purge_events import PurgeEvents
from edge.gossip.purge_sync import PurgeSync
from edge.gossip.purges import Purges
from edge.gossip.rate_limiter import AUTHENTICATED, REPORT_SHARE, RateLimiter
from edge.gossip.region_sums import RegionSums
from edge.gossip.regions import Regions
from edge.gossip.sync import Sync
from edge.gossip.ticker import Ticker
from edge.gossip.timers import Timers
from edge.gossip.trust.peer_monitor import PeerMonitor
from edge.gossip.trust.reputation import Reputation
from edge.gossip.trust.signatures import Signatures
from edge.gossip.version_clock import VersionClock
from edge.gossip.view_builder import ViewBuilder
from edge.model import (
    NO_DEMAND,
    Address,
    Demand,
    Durable,
    EventKind,
    GossipEvent,
    Load,
    Member,
    Quality,
    Status,
    TopSegments,
    ViewerHealth,
)
from edge.state.orders.events import EventLog
from edge.state.orders.purges import Entry, SavedPurges
from edge.state.reports import ReportTable
from edge.state.view import ClusterView
from edge.wire import messages
from edge.wire.errors import DecodeError, Drop

__all__ = ["GossipNode", "Identity"]

_LATE_S = 0.25  # a timer that runs this late means that the process was paused
_REPORTS = (messages.Loads, messages.Tops)
_OF_OTHERS = (Drop.UNKNOWN_KEY, Drop.AUTHENTICATION)  # datagrams that may come from a misconfigured node


class GossipNode:
    """One member of the cluster. `rng` is its only source of randomness.

    Where two of its parts need each other, the first gets a function that looks the second up. The parts set timers
    and draw random numbers when they are built, so their order decides the course of a simulation.

    Raises:
        ConfigError: this node's record does not fit into a datagram.
    """

    def __init__(self, identity: Identity, config: GossipConfig, rng: random.Random, now: float) -> None:
        self.counters = Counters()
        broadcasts = Broadcasts()
        name = identity.member.name
        log = EventLog(config.events_max, messages.BUCKETS)
        members = MemberTable(config.members_max, partial(is_forgotten, log))
        timers = Timers()
        events = EventQueue(self.counters)
        self.keys = Keys(identity, members, timers, events.emit)
        self._outbox = Outbox(self.keys.encryptor, broadcasts, self.counters, config.datagram_bytes)
        reputation = Reputation(name, enforce=config.quarantine)
        self.signatures = Signatures(
            name=name,
            cluster=identity.cluster,
            signing=identity.signing,
            members=members,
            outbox=self._outbox,
            reputation=reputation,
            emit=events.emit,
            announce_later=self._announce_later,
        )
        regions = Regions(members, lambda: core.me, config.partner_regions)
        self._core = core = Core(
            name=name,
            config=config,
            rng=rng,
            members=members,
            broadcasts=broadcasts,
            outbox=self._outbox,
            keys=self.keys,
            signatures=self.signatures,
            reputation=reputation,
            counters=self.counters,
            awareness=Awareness(config.awareness_max),
            interval=AdaptiveInterval(
                (config.tick_min_s, config.tick_max_s), (config.probe_period_s, config.probe_period_quiet_s)
            ),
            rate_limiter=RateLimiter(now),
            peer_selector=PeerSelector(members, lambda: core.me, config.far_share, rng, regions),
            regions=regions,
            wall_offset_s=identity.wall_offset_s,
            loads=ReportTable(config.members_max, members.lowest_report),
            popularity=ReportTable(config.members_max, members.lowest_report),
            timers=timers,
            events=events,
        )
        me = self.signatures.sign(self.keys.add_ids(identity.member))
        check_record_size(me)
        self._partitions = PartitionDetector(core, self._on_return, self._probe_now, now)
        self._names = NameGuard(core)
        self._membership = Membership(core, self._partitions, self._names, me, now)
        self._events = Events(core, log, self._on_new_event, now)
        self._clock = ClusterClock(core, self._events.on_clock_step)
        self.bulk = Bulk(core, lambda: self._sync.bucket_digests, self._apply)
        self._sync = Sync(core, log, self.bulk, now)
        self.bulk_server = BulkServer(core, log, self._sync)
        self._prober = Prober(core, self._membership, self._sync, self._clock, now)
        self._joiner = Joiner(core, self._membership, self._sync, self._names, now)
        self._reconnector = PartitionReconnector(core, self._membership, self._sync, self._partitions, now)
        versions = VersionClock(core, now)
        self.purges = purges = Purges(core, self._copy_purges, self._publish_applied, now)
        self._purge_sync = PurgeSync(core, purges, now)
        self._purge_events = PurgeEvents(core, purges, self._events, log)
        self._catch_up = CatchUp(core, purges, self._purge_sync, self._sync, self._joiner)
        self._publisher = Publisher(
            core, self._events, versions, now, purges=purges, purge_sync=self._purge_sync
        )
        self._region_sums = RegionSums(core, versions, now)
        self.backup = Backup(core, self._publisher, self._partitions, now)
        self._reports_version = 0
        self._now = now
        self._views = ViewBuilder(core, self._region_sums, self._partitions)
        self._ticker = Ticker(core, self._sync, now)
        self.trust = PeerMonitor(core, now)

    def receive_datagram(self, data: bytes, address: Address, now: float) -> None:
        """Process a received datagram. Invalid ones are only counted."""
        self._now = now
        counters = self.counters
        counters.datagrams_received += 1
        counters.bytes_received += len(data)
        try:
            self._core.rate_limiter.check_flood(address, now)
            received = messages.decode(self.keys.decryptor.decrypt(data))
        except DecodeError as error:
            counters.dropped[error.reason] += 1
            if error.reason in _OF_OTHERS:
                self.keys.on_rejected(data, address, error.reason, now)
            elif error.reason in AUTHENTICATED:
                self._core.rate_limiter.admit(address, len(self._core.members), now)
            return
        core = self._core
        if (peer := core.on_datagram_from(address, now)) and peer.partitioned:
            self._reconnector.on_datagram(peer.member, now)
        received = self.trust.filter_messages(received, peer, now)
        updates = len(core.broadcasts)
        was_requested = self._purge_sync.was_requested(received, address)
        admitted = was_requested or core.rate_limiter.admit(address, len(core.members), now)
        for message in received:
            if admitted or not isinstance(message, _REPORTS) or core.rng.random() < REPORT_SHARE:
                self._apply(message, address, now)
        if not admitted:
            self._ticker.on_limited(now)
        if len(core.broadcasts) > updates:
            self._ticker.speed_up(now)

    def handle_timer(self, now: float) -> None:
        """Run all timers that are due."""
        self._now = now
        due = self._core.timers.next()
        if due is not None and now - due > _LATE_S:
            self.counters.late_timers += 1
            self._core.awareness.add(1)
            self._prober.restart_probes(now)
            self._membership.extend_suspicions(now - due)
        self._core.timers.run(now)
        self.trust.run_checks(now)

    def next_timer(self) -> float | None:
        """Return the time of the next call of `handle_timer`."""
        return self._core.timers.next()

    def datagrams_to_send(self, now: float) -> list[tuple[bytes, Address]]:
        """Return the datagrams to send with their addresses, and clear the queue."""
        return self._outbox.flush()

    def next_event(self) -> GossipEvent | None:
        """Return the next event for users and logs, if there is one."""
        return self._core.events.next()

    def report_refused(self, address: Address, now: float) -> None:
        """Report an ICMP error (port unreachable) for a datagram to `address`."""
        self.counters.refusals += 1
        self._names.on_refused(address, now)
        self._prober.on_refused(address, now)
        self._joiner.on_refused(address)

    def report_deleted(self, address: Address, now: float) -> bool:
        """Report that the platform has deleted the process at `address`.

        A suspect is then declared unreachable at once, and True is returned. A member that seems alive is only probed,
        because the platform may be wrong.
        """
        peer = self._core.members.by_address(address)
        if peer is None or peer.member.status is not Status.SUSPECT:
            self._prober.probe_now(address, now)
            return False
        claim = messages.Claim(peer.member.name, peer.member.incarnation, Status.UNREACHABLE, self._core.name)
        self._membership.merge_claim(claim, now)
        return True

    def set_seeds(self, seeds: list[Address], now: float) -> None:
        """Set the gossip addresses through which this node joins the cluster."""
        self._joiner.set_seeds(seeds, now)

    def seed_state(self, seed: Address) -> SeedState:
        """Return what is known of the address of a seed."""
        return self._joiner.state_of(seed)

    def update_load(self, load: Load, now: float) -> None:
        """Set this node's load. It is published if it has changed."""
        if self._publisher.publish_load(load, now):
            self._reports_version += 1
            self._ticker.speed_up(now)

    def set_popularity(self, top: TopSegments, now: float, demand: Demand = NO_DEMAND) -> None:
        """Set the segments that are requested most at this node, and where its viewers begin to play."""
        if self._publisher.publish_popularity(top, demand, now):
            self._reports_version += 1
            self._ticker.speed_up(now)

    def set_quality(self, told: Quality, now: float) -> None:
        """Set the playback quality of this node's viewers."""
        self._publisher.quality = told
        self._publish_quality(now)

    def set_health(self, health: ViewerHealth, now: float) -> None:
        """Set the health of this node's viewers."""
        self._publisher.health = health
        self._publish_quality(now)

    def _publish_quality(self, now: float) -> None:
        if self._publisher.publish_quality(now):
            self._reports_version += 1
            self._ticker.speed_up(now)

    def create_event(self, kind: EventKind, key: str, body: str, ttl_s: int, now: float) -> Durable:
        """Create a durable event. All nodes apply it, also those that join or return before it expires.

        Raises:
            EventRejectedError: the event is too large, or the event log is full.
        """
        return self._events.create(kind, key, body, ttl_s, now)

    def forget_member(self, name: str, now: float) -> Durable:
        """Remove a member that is unreachable or has left from the tables of all nodes. Return the durable event.

        Raises:
            ConfigError: there is no such member, or it is not gone.
            EventRejectedError: the event log is full.
        """
        return forget_member(self._core, self._events, name, now)

    def hasten(self, now: float) -> None:
        """Use the shortest gossip interval for a second, because important changes are expected."""
        self._core.interval.speed_up(now)
        self._ticker.speed_up(now)

    def next_durable(self) -> Durable | None:
        """Return the next durable event to apply, if there is one. Call `confirm_durable` afterwards."""
        return self._events.next()

    def confirm_durable(self, event: Durable, now: float) -> None:
        """Note that this node has applied `event`. Other nodes learn it from the next load report."""
        if self._events.mark_applied(event, now):
            self._publish_applied(now)

    def saved_events(self) -> list[Durable]:
        """Return the durable events to store for `restore_events`; they change only with `events_version`."""
        return self._events.saved()

    @property
    def events_version(self) -> object:
        """Changes when durable events are added, applied or removed."""
        return self._events.version

    def restore_events(self, events: Iterable[Durable], now: float) -> None:
        """Add stored events, unless newer ones are known. Purges among them count as applied."""
        self._events.restore(events, now)

    def start_purges(self, saved: SavedPurges, now: float, *, catch_up: bool, had_peers: bool) -> None:
        """Take part in the purge streams; the application then serves `purges`.

        Args:
            saved: what an earlier process has stored.
            now: the time.
            catch_up: the cache has objects of an earlier process, and there may be other nodes.
            had_peers: if no other node answers, revalidate these objects.
        """
        self.purges.start(saved, now)
        self._purge_sync.start()
        self._purge_events.start(now)
        self._catch_up.start(now, is_needed=catch_up, had_peers=had_peers)

    @property
    def caught_up_at(self) -> int | None:
        """Serial of the entry of `purges` that must be applied before this node serves; None: not known yet."""
        return self._catch_up.serial

    def purge_reached(self, entry: Entry) -> tuple[list[str], Mapping[str, float]]:
        """Return the members that are known to have applied a purge, and as `acted_s` how soon."""
        copy = self._purge_events.copy_of(entry.record)
        by_copy, copy_s = (self.reached(copy), self.acted_s(copy)) if copy else ([], {})
        names = [
            name
            for name in self.audience()
            if name in by_copy or self.purges.applied_up_to(name) >= entry.serial
        ]
        return names, {**copy_s, **self.purges.ack_latency(entry)}

    def set_wall_offset(self, offset_s: float, now: float) -> None:
        """Report that this machine's clock was set: `Identity.wall_offset_s` has changed."""
        self._clock.set_own(offset_s, now)

    @property
    def clock_error_s(self) -> int:
        """By how much this machine's clock is ahead of `wall_s`; 0 unless most other nodes disagree with it."""
        return round(self._core.wall_offset_s - self._core.cluster_offset_s)

    def wall_s(self, now: float) -> float:
        """Return the Unix time of the cluster: by this node's clock, unless most others disagree with it."""
        return now + self._core.cluster_offset_s

    def durables(self) -> list[Durable]:
        """Return all unexpired durable events, oldest first."""
        return self._events.events()

    def reached(self, event: Durable) -> list[str]:
        """Return the names of the members that are known to have applied `event`."""
        return self._events.applied_by(event)

    def acted_s(self, event: Durable) -> Mapping[str, float]:
        """Return the seconds until each member had applied `event`. Empty unless this node created it recently."""
        return self._events.ack_latency(event)

    def audience(self) -> list[str]:
        """Return the names of the members that should apply events, including this one."""
        return [self._core.name, *self._events.other_nodes()]

    def acquaint(self, records: Iterable[Member], now: float) -> None:
        """Add member records without forwarding them, for example from a saved table."""
        for record in records:
            if record.name != self._core.name:
                self._core.members.merge(record, now)

    @property
    def member(self) -> Member:
        """This node's own record."""
        return self._core.me

    def member_at(self, address: Address) -> Member | None:
        """Return the member with this gossip address."""
        peer = self._core.members.by_address(address)
        return peer.member if peer else None

    def load_of(self, name: str) -> Load | None:
        """Return the latest load of a node."""
        report = self._core.loads.get(name)
        return report.value if report else None

    def status_of(self, name: str) -> Status | None:
        """Return the status of a node."""
        peer = self._core.members.get(name)
        return peer.status if peer else None

    def leave(self, now: float) -> None:
        """Announce that this node leaves. Keep running the timers for about a second afterwards."""
        self._membership.leave(now)

    @property
    def conflict(self) -> str:
        """Why this process must stop, because another one uses its name. Empty if it need not."""
        return self._membership.conflict

    @property
    def awareness(self) -> int:
        """Lifeguard's local health score: 0 is healthy, higher means that this node may be the one in trouble."""
        return self._core.awareness.score

    def answered(self, now: float) -> float:
        """Share of this node's recent probes that were answered at the first try, 0 to 1."""
        return self._core.probe_success.share(now)

    @property
    def sessions(self) -> int:
        """Number of sender sessions that are remembered to detect replays."""
        return self.keys.decryptor.sessions

    def state_figures(self) -> dict[str, float]:
        """Return present values by the names that `edge.metrics.cluster` uses."""
        return {
            "durable_events": len(self._events.events()),
            "durable_dropped": self._events.dropped,
            "limited": self._core.rate_limiter.limited,
            "quality_ratio": self._core.interval.quality,
            "tick_seconds": self._core.intervals(self._now).tick_s,
        }

    @property
    def replays(self) -> int:
        """Number of replayed datagrams that were dropped."""
        return self.counters.dropped[Drop.REPLAY]

    @property
    def members_refused(self) -> int:
        """Number of new members that did not fit into the full table."""
        return self._core.members.refused

    @property
    def bad_addresses(self) -> int:
        """Number of records with an address that cannot be used."""
        return self._core.members.bad_addresses

    def view(self) -> ClusterView:
        """Return the cluster as this node knows it. It is the same object until something changes."""
        return self._views.view(self._reports_version + self.backup.reports, self._now)

    def _announce_later(self, now: float) -> None:
        self._membership.announce_later(now)

    def _on_return(self, member: Member, now: float) -> None:
        self._reconnector.on_return(member, now)

    def _probe_now(self, address: Address, now: float) -> None:
        self._prober.probe_now(address, now)

    def _copy_purges(self, now: float) -> None:
        self._purge_events.copy(now)

    def _on_new_event(self, event: Durable, created_here: bool, now: float) -> None:
        hide_if_forgotten(self._core, event, now)
        self._purge_events.on_event(event, now)
        self.backup.send_new_event(event, created_here, now)

    def _publish_applied(self, now: float) -> None:
        self._publisher.publish_applied(now)
        self._ticker.speed_up(now)

    def _on_ping(self, message: messages.Ping, address: Address, now: float) -> None:
        self._prober.on_ping(message, address, now)
        if message.target == self._core.name:
            self._reports_version += self._publisher.on_known_version(message.load_version, now)

    def _apply(self, message: messages.AnyMessage, address: Address, now: float) -> None:
        match message:
            case messages.Loads():
                self._reports_version += self._publisher.on_loads(message, now)
                self._reports_version += self._region_sums.on_rows(message.regions, now)
            case messages.Tops():
                self._reports_version += self._publisher.on_tops(message, now)
            case messages.RootDigest():
                self._sync.on_root(message, address, now)
            case messages.Ping():
                self._on_ping(message, address, now)
            case messages.Ack():
                if not self._names.on_ack(message, now):
                    self._prober.on_ack(message, now)
            case messages.Nack():
                self._prober.on_nack(message, now)
            case messages.PingReq():
                self._prober.on_ping_req(message, address, now)
            case messages.Claim():
                self._membership.merge_claim(message, now, address)
            case messages.Announce():
                self._membership.merge_record(message, now, address)
            case messages.Pull():
                self._ticker.on_pull(address)
            case messages.BucketDigests():
                self._sync.on_buckets(message, address)
            case messages.BucketEntries():
                self._sync.on_entries(message, address, now)
            case messages.RecordRequest():
                self._sync.on_request(message, address, now)
            case messages.Join():
                self._joiner.on_join(message, address, now)
            case messages.EventMessage():
                self._events.on_event(message.event, address, now)
            case messages.JoinReply():
                self._joiner.on_join_reply(message, address, now)
            case _:
                self._purge_sync.receive(message, address, now)
