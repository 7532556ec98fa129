"""State that the parts of one gossip node share: members, reports, queues, timers and randomness."""

import math
import random
from dataclasses import dataclass, field

from edge.config import GossipConfig
from edge.gossip.adaptive_interval import AdaptiveInterval, Intervals
from edge.gossip.broadcast import Broadcasts, retransmit_limit
from edge.gossip.counters import Counters
from edge.gossip.detection.awareness import Awareness
from edge.gossip.detection.probe_success import ProbeSuccessRate
from edge.gossip.event_queue import Emit, EventQueue
from edge.gossip.keys import Keys
from edge.gossip.members import MemberTable, Peer
from edge.gossip.outbox import Outbox
from edge.gossip.peer_selector import PeerSelector
from edge.gossip.rate_limiter import RateLimiter
from edge.gossip.regions import Regions
from edge.gossip.timers import Timers
from edge.gossip.trust.load_checks import LoadFloor
from edge.gossip.trust.reputation import Reputation
from edge.gossip.trust.signatures import Signatures
from edge.model import Address, Load, Member, Quality, Status, TopSegments
from edge.state.reports import ReportTable
from edge.state.token_bucket import TokenBucket

_URGENT_PER_S = 40.0  # forwards of urgent updates; those that arrive in between go together
_URGENT_BURST = 8.0
_SCANNED_MAX = 500  # members; of more, some are drawn and checked instead of listing all that fit
_DRAWS_MAX = 20  # for each wanted member


@dataclass(slots=True)
class Core:
    """The shared state of one node. Only the thread that calls `GossipNode` uses it, so there are no locks.

    The parts get it as `core` when they are built. Those that set a first timer also get the time, as `now`.
    """

    name: str
    config: GossipConfig
    rng: random.Random
    members: MemberTable
    broadcasts: Broadcasts
    outbox: Outbox
    keys: Keys
    signatures: Signatures
    reputation: Reputation
    counters: Counters
    awareness: Awareness
    interval: AdaptiveInterval
    rate_limiter: RateLimiter
    wall_offset_s: float  # Unix time minus the monotonic time that the engine is given
    peer_selector: PeerSelector
    regions: Regions
    loads: ReportTable[Load]
    popularity: ReportTable[TopSegments]
    timers: Timers
    events: EventQueue
    urgent_limit: TokenBucket = field(default_factory=lambda: TokenBucket(_URGENT_PER_S, _URGENT_BURST, 0.0))
    waiting_update: bytes = b""  # the newest urgent update of a batch that is not yet forwarded
    overloaded: bool = False  # whether more datagrams arrive than this node accepts
    suppress_rebroadcast: bool = False  # while a bulk sync brings records that other nodes have already
    probe_success: ProbeSuccessRate = field(default_factory=ProbeSuccessRate)
    cluster_offset_s: float = field(init=False)  # as `wall_offset_s`, by the clocks of most nodes
    emit: Emit = field(init=False)  # adds to `events`
    qualities: ReportTable[Quality] = field(init=False)
    # Corrections of implausible load reports, by node (`edge.gossip.trust.load_checks`):
    capacity_override: dict[str, int] = field(default_factory=dict)  # largest plausible capacity of each node
    load_floor: dict[str, LoadFloor] = field(default_factory=dict)  # if viewers vanished faster than they can
    capacity_max: float = math.inf  # reported capacities above it are replaced by `capacity_override`

    def __post_init__(self) -> None:
        self.cluster_offset_s = self.wall_offset_s
        self.emit = self.events.emit
        self.qualities = ReportTable(self.config.members_max, self.members.lowest_report)

    @property
    def me(self) -> Member:
        """This node's own record."""
        peer = self.members.get(self.name)
        assert peer is not None
        return peer.member

    @property
    def version(self) -> int:
        """Rises with every change of a member or of its reputation."""
        return self.members.version + self.reputation.version

    def cluster_ms(self, now: float) -> int:
        """Return the Unix time of the cluster in milliseconds (`edge.gossip.cluster_clock`)."""
        return max(0, int((now + self.cluster_offset_s) * 1000))

    def others(self, *statuses: Status) -> list[Member]:
        """Return the other members with one of these statuses, in the order in which they became known."""
        return self.members.select(statuses, exclude=self.name)

    def sample(self, count: int, *statuses: Status, exclude: tuple[str | Address, ...] = ()) -> list[Member]:
        """Return up to `count` random other members. `exclude` holds names and addresses."""
        if len(self.members) > _SCANNED_MAX:
            drawn = self._draw(count, statuses, exclude)
            if len(drawn) == count:
                return drawn
        candidates = [
            member
            for member in self.others(*statuses)
            if member.name not in exclude and member.address not in exclude
        ]
        return self.rng.sample(candidates, min(count, len(candidates)))

    def _draw(
        self, count: int, statuses: tuple[Status, ...], exclude: tuple[str | Address, ...]
    ) -> list[Member]:
        """As `sample`, at a cost that does not depend on the size of the table. May find too few if few members fit."""
        drawn: dict[str, Member] = {}
        for _ in range(_DRAWS_MAX * count):
            if len(drawn) == count:
                break
            peer = self.members.draw(self.rng)
            member = peer.member
            fits = peer.status in statuses and member.name not in exclude and member.address not in exclude
            if fits and member.name != self.name and not peer.hidden:
                drawn[member.name] = member
        return list(drawn.values())

    def on_datagram_from(self, address: Address, now: float) -> Peer | None:
        """Note that a datagram has come from the member at `address`. Return that member, if there is one."""
        peer = self.members.by_address(address)
        if peer is None:
            return None
        peer.port_closed = False
        if self.regions.are_summed and peer.member.region != self.me.region:
            self.regions.heard_at = now
        return peer

    def intervals(self, now: float) -> Intervals:
        """Return the present intervals of gossip rounds and probes."""
        return self.interval.intervals(self.regions.near or len(self.members), now)

    def retransmit_limit(self) -> int:
        """Return how often this node sends an update, given the present size of the cluster."""
        return retransmit_limit(self.config.retransmit, len(self.members))

    def broadcast_urgent(self, key: str, encoded: bytes, source: Address | None, now: float) -> None:
        """Send an update to some members at once, and queue it for the next gossip rounds.

        Args:
            key: the update replaces an earlier one with the same key. For a member's status it is the member's name,
                and that member does not get the update.
            encoded: the message.
            source: the node that sent the update, if any; it does not get it back.
            now: the time.
        """
        if self.suppress_rebroadcast and key != self.name:  # this node's refutations are always sent
            return
        self.broadcasts.urgent.put(key, encoded, self.retransmit_limit())
        # A single update is forwarded immediately. When a partition heals, every member refutes at once. One datagram
        # for each refutation and peer would be millions, so they are forwarded together.
        if self.urgent_limit.take(now):
            self._forward(encoded, (key,) if source is None else (key, source))
        else:
            if not self.waiting_update:
                self.timers.at(now + self.urgent_limit.wait_s(now), self._forward_batch)
            self.waiting_update = encoded

    def _forward(self, encoded: bytes, exclude: tuple[str | Address, ...] = ()) -> None:
        """Send a message to some members. The outbox fills the datagrams with other urgent updates."""
        fanout = self.config.eager_fanout if not self.overloaded else (self.config.eager_fanout + 1) // 2
        for member in self.sample(fanout, Status.ALIVE, exclude=exclude):
            self.outbox.send(member.address, encoded)

    def _forward_batch(self, _now: float) -> None:
        """Forward the newest update of a batch. The outbox adds the others from the broadcast queue."""
        self.urgent_limit.spend(1)
        self._forward(self.waiting_update)
        self.waiting_update = b""

    def jitter(self, seconds: float) -> float:
        """Return `seconds` ± 10 %, so that nodes that started together do not stay synchronised."""
        return seconds * self.rng.uniform(0.9, 1.1)
