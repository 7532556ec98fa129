"""SWIM probes (SWIM §3): pings sent directly, then by helpers on behalf of this node. With Lifeguard's nacks.

The timeout of a ping follows the measured round-trip time of its path. Helpers are asked together with the last direct
ping, or at once when the datagram is refused (ICMP port unreachable).
"""

import itertools
from dataclasses import dataclass

from edge.gossip.adaptive_interval import link_quality
from edge.gossip.cluster_clock import ClusterClock
from edge.gossip.core import Core
from edge.gossip.detection.link_checker import LinkChecker
from edge.gossip.detection.rtt import RttEstimator
from edge.gossip.members import Peer
from edge.gossip.membership import Membership
from edge.gossip.sync import Sync
from edge.gossip.timers import Timer
from edge.model import PRESENT, Address, Member, Status
from edge.wire.messages import Ack, Nack, Ping, PingReq, encode

DIRECT_TRIES = 3  # with 25% loss in each direction 44% of single pings fail, but only 9% of three in a row
RELAYS_MAX = 1024
_EXTRA_PROBES = 3  # started early when neither a member nor any helper answered,
_PROBES_MAX = 8  # unless this many are in flight
_RESTARTS_MAX = 3  # of one probe
ZONES_MAX = 1024
_CLOCK_STEP_S = 5.0  # a larger change of a measured offset means that the clock was set


class Probe:
    """A probe of one member, in flight."""

    __slots__ = ("address", "helpers", "nacks", "name", "restarts", "sent", "seq", "since", "timer", "tries")

    def __init__(self, seq: int, member: Member, now: float, restarts: int) -> None:
        self.seq = seq
        self.restarts = restarts  # after pauses of this process
        self.name = member.name
        self.address = member.address
        self.tries = 0
        self.since = now
        self.sent = 0.0  # time of the latest ping
        self.helpers: dict[str, None] = {}  # that have not sent a nack; empty during the direct pings
        self.nacks = 0
        self.timer: Timer | None = None


@dataclass(slots=True, eq=False, repr=False)
class RelayedPing:
    """A ping sent on behalf of another node."""

    seq: int  # the requester's sequence number
    requester: Address
    address: Address  # of the member that is pinged
    timer: Timer


class Prober:
    """Probes one member per period, in a shuffled round, and any member whose address refuses a datagram at once."""

    def __init__(
        self, core: Core, membership: Membership, sync: Sync, clock: ClusterClock, now: float
    ) -> None:
        self._core = core
        self._membership = membership
        self._sync = sync
        self._clock = clock
        self._seqs = itertools.count(1)
        self._link_checker = LinkChecker(core, self._seqs, now)
        self._round: list[str] = []
        self._probes: dict[int, Probe] = {}
        self._in_flight: dict[str, Probe] = {}
        self._relays: dict[int, RelayedPing] = {}
        self._zones: dict[str, RttEstimator] = {}  # round-trip time by zone, for members without samples
        core.timers.at(now + core.rng.uniform(0, core.config.probe_period_s), self._probe_next)

    def on_ping(self, message: Ping, source: Address, now: float) -> None:
        """Answer a ping, unless it is meant for a process that had this address before."""
        if message.target == self._core.name and not self._core.signatures.name_is_taken(now):
            self._core.outbox.send(source, encode(Ack(message.seq, self._core.name, self._wall_ms(now))))
        else:
            self._core.counters.misdirected += 1

    def on_ack(self, message: Ack, now: float) -> None:
        """Finish the probe of a member that answered, or forward the ack to the node that asked for the ping."""
        if self._core.regions.is_other(message.source):  # perhaps through a helper
            self._core.regions.heard_at = now
        if relay := self._relays.pop(message.seq, None):
            relay.timer.cancel()
            self._core.outbox.send(relay.requester, encode(Ack(relay.seq, message.source)))
            return
        probe = self._probes.get(message.seq)
        if probe is None or probe.name != message.source:
            self._link_checker.on_ack(message, now)
            return
        self._end(probe)
        self._core.awareness.add(-1)
        if peer := self._core.members.get(probe.name):
            first_ping = probe.tries == 1 and not probe.helpers
            rtt_s = now - probe.sent if first_ping else None
            if rtt_s is not None:
                self._core.counters.probe_rtt.observe(rtt_s)
                if message.wall_ms:
                    self._update_clock_offset(peer, message.wall_ms - self._wall_ms(now - rtt_s / 2))
                    self._clock.on_probe(probe.name, message.wall_ms / 1000 - (now - rtt_s / 2), now)
            self._core.probe_success.add(now, answered=first_ping)
            if not probe.helpers:  # otherwise the ack may have come through a helper, not on the direct path
                peer.rtt.on_answer(rtt_s)
                self._zone_rtt(peer.member).on_answer(rtt_s)
            self._core.interval.record_link_quality(link_quality(peer.rtt))

    def on_nack(self, message: Nack, now: float) -> None:
        """Count a helper that got no ack either. The probe has failed once all of them have said so."""
        probe = self._probes.get(message.seq)
        if probe is None or message.source not in probe.helpers:
            return
        del probe.helpers[message.source]
        probe.nacks += 1
        if not probe.helpers:
            self._fail(probe, now)

    def on_ping_req(self, message: PingReq, source: Address, now: float) -> None:
        """Ping a member on behalf of the node at `source`."""
        if len(self._relays) >= RELAYS_MAX:
            return
        seq = next(self._seqs)
        address = Address(message.host, message.port)
        peer = self._core.members.by_address(address)
        wait_s = self._ping_timeout_s(peer) if peer else 4 * self._timeout_min_s
        timer = self._core.timers.at(now + wait_s, lambda _: self._send_nack(seq))
        self._relays[seq] = RelayedPing(message.seq, source, address, timer)
        self._core.outbox.send(address, encode(Ping(seq, self._core.name, message.target)))

    def on_refused(self, address: Address, now: float) -> None:
        """Handle an ICMP port unreachable: skip the remaining direct pings to this address."""
        for seq, relay in list(self._relays.items()):
            if relay.address == address:
                self._send_nack(seq)
        peer = self._core.members.by_address(address)
        if peer is None:
            return
        peer.port_closed = True
        probe = self._in_flight.get(peer.member.name)
        if probe is None:
            if self._membership.can_suspect(peer.member.name):
                self._start(peer.member, now)
        elif not probe.helpers:
            self._ask_helpers(probe, now)

    def probe_now(self, address: Address, now: float) -> None:
        """Probe the live member at `address` before its turn."""
        peer = self._core.members.by_address(address)
        if peer and peer.member.status is Status.ALIVE and peer.member.name not in self._in_flight:
            self._start(peer.member, now)

    def restart_probes(self, now: float) -> None:
        """Start the probes in flight again, because this process was paused and may not have read the acks yet.

        After a few restarts a probe goes on. Otherwise a node that is paused all the time would never finish one.
        """
        self._link_checker.reset()
        for probe in list(self._probes.values()):
            if probe.restarts >= _RESTARTS_MAX:
                continue
            self._end(probe)
            if peer := self._core.members.get(probe.name):
                self._start(peer.member, now, probe.restarts + 1)

    def _zone_rtt(self, member: Member) -> RttEstimator:
        if (known := self._zones.get(member.zone)) is None:
            if len(self._zones) >= ZONES_MAX:
                self._zones.clear()
            known = self._zones[member.zone] = RttEstimator()
        return known

    def _ping_timeout_s(self, peer: Peer) -> float:
        """Timeout of one ping, from the peer's own round-trip time or else that of its zone."""
        rtt = peer.measured_rtt
        if rtt is None or rtt.srtt_s is None:
            rtt = self._zone_rtt(peer.member)
        return rtt.timeout_s(self._timeout_min_s)

    def _update_clock_offset(self, peer: Peer, ahead_ms: int) -> None:
        """Smooth how far the peer's clock is ahead, measured as in NTP: half the round trip in each direction."""
        ahead_s = ahead_ms / 1000
        peer.clock_offset_s = (
            ahead_s
            if peer.clock_offset_s is None or abs(ahead_s - peer.clock_offset_s) > _CLOCK_STEP_S
            else peer.clock_offset_s + (ahead_s - peer.clock_offset_s) / 8
        )

    def _wall_ms(self, now: float) -> int:
        return max(0, int((now + self._core.wall_offset_s) * 1000))

    @property
    def _timeout_min_s(self) -> float:
        return self._core.config.probe_timeout_min_s

    def _probe_next(self, now: float) -> None:
        core = self._core
        core.timers.at(now + core.intervals(now).probe_period_s * core.awareness.multiplier, self._probe_next)
        if member := self._next():
            self._start(member, now)

    def _next(self) -> Member | None:
        """The next member of the round. Each round is finished before the next one is shuffled.

        So two probes of a member are never more than two rounds apart. Members on the other side of a partition are
        left to `PartitionReconnector`.
        """
        for new_round in (False, True):
            if new_round:
                self._round = [member.name for member in self._core.others(*PRESENT)]
                self._core.rng.shuffle(self._round)
            while self._round:
                name = self._round.pop()
                peer = self._core.members.get(name)
                if (
                    peer
                    and peer.member.status in PRESENT
                    and not peer.partitioned
                    and name not in self._in_flight
                ):
                    return peer.member
        return None

    def _start(self, member: Member, now: float, restarts: int = 0) -> None:
        probe = Probe(next(self._seqs), member, now, restarts)
        self._probes[probe.seq] = self._in_flight[probe.name] = probe
        self._core.counters.probes += 1
        self._send_ping(probe, now)

    def _send_ping(self, probe: Probe, now: float) -> None:
        core = self._core
        peer = core.members.get(probe.name)
        if peer is None or peer.member.status not in PRESENT or peer.member.address != probe.address:
            self._end(probe)
            return
        probe.tries += 1
        probe.sent = now
        load = core.loads.get(probe.name)
        ping = Ping(probe.seq, core.name, probe.name, load.version if load else 0)
        # The root digest goes along, so that a quiet cluster needs no extra datagrams for anti-entropy.
        messages = [encode(ping), self._sync.root_message()]
        if peer.member.status is Status.SUSPECT:
            messages.append(self._membership.encode_suspicion(peer.member))
        core.outbox.send(probe.address, *messages)
        wait_s = self._ping_timeout_s(peer) * core.awareness.multiplier
        probe.timer = core.timers.at(now + wait_s, lambda then: self._on_timeout(probe, then))

    def _on_timeout(self, probe: Probe, now: float) -> None:
        if peer := self._core.members.get(probe.name):
            peer.rtt.on_timeout()
            self._core.interval.record_link_quality(link_quality(peer.rtt))
        last_ping = probe.tries >= DIRECT_TRIES - 1
        self._send_ping(probe, now)
        if last_ping and probe.seq in self._probes:
            self._ask_helpers(probe, now)

    def _ask_helpers(self, probe: Probe, now: float) -> None:
        """Have other members ping it, preferably from other zones: their path to it is more likely to differ."""
        core = self._core
        if probe.timer:
            probe.timer.cancel()
        me = core.me
        candidates = core.sample(
            2 * core.config.indirect_probes,
            Status.ALIVE,
            exclude=(probe.name, *core.reputation.quarantined_names),
        )
        candidates.sort(key=lambda member: member.zone == me.zone)
        helpers = candidates[: core.config.indirect_probes]
        if not helpers:
            wait_s = self._timeout_min_s * core.awareness.multiplier
            probe.timer = core.timers.at(now + wait_s, lambda then: self._fail(probe, then))
            return
        request = encode(PingReq(probe.seq, core.name, probe.name, probe.address.host, probe.address.port))
        for helper in helpers:
            probe.helpers[helper.name] = None
            core.outbox.send(helper.address, request)
        # 4 for the helper's ping, 2 for the way there and back.
        wait_s = 6 * self._timeout_min_s * core.awareness.multiplier
        probe.timer = core.timers.at(now + wait_s, lambda then: self._fail(probe, then))

    def _fail(self, probe: Probe, now: float) -> None:
        """Suspect the member. Helpers that sent no nack either point to a bad link of this node, or to a partition."""
        self._end(probe)
        self._core.counters.probes_failed += 1
        regions = self._core.regions
        if regions.is_other(probe.name) and regions.heard_at < probe.since:
            return  # `RegionIsolation` finds out whether any other region can be reached
        if not self._core.interval.partitioned:
            self._core.awareness.add(len(probe.helpers))
        if probe.helpers and not probe.nacks:
            self._probe_others(now)
        self._membership.suspect(probe.name, now)

    def _probe_others(self, now: float) -> None:
        """Probe some members early, to find out sooner whether this node still reaches anybody."""
        free = max(0, _PROBES_MAX - len(self._in_flight))
        for member in self._core.sample(
            min(_EXTRA_PROBES, free), Status.ALIVE, exclude=tuple(self._in_flight)
        ):
            self._start(member, now)

    def _end(self, probe: Probe) -> None:
        self._probes.pop(probe.seq, None)
        self._in_flight.pop(probe.name, None)
        if probe.timer:
            probe.timer.cancel()

    def _send_nack(self, seq: int) -> None:
        if relay := self._relays.pop(seq, None):
            relay.timer.cancel()
            self._core.outbox.send(relay.requester, encode(Nack(relay.seq, self._core.name)))
