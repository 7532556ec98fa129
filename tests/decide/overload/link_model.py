"""A node behind a link that queues, with live viewers, in virtual time.

The node's parts are the real ones: the speed of sessions, the learning, and the bitrate cap. Players choose bitrates
as those of the load test do. Downloads share the link equally, and its queue adds to their round trip. The node counts
a segment when it is requested, because a proxy takes it at once.
"""

import math
import random
from collections import deque
from dataclasses import dataclass, field

from edge.config import MonsoonConfig
from edge.decide.overload.bandwidth_cap import BandwidthCap, LinkUse
from edge.decide.overload.learning import READINGS_KEPT, Bandwidth, Reading, learn, slowed_shares
from edge.player.abr import Throughput, choose_bitrate
from edge.state.viewers.session_health import Segment
from edge.state.viewers.slowdown import SessionSpeed, slowdowns

LADDER = (200, 400, 800, 1600)
STEP_S = 0.1
RTT_S = 0.06
PAYLOAD = 0.92  # as measured behind HAProxy with TLS


@dataclass(eq=False)
class Player:
    speed: SessionSpeed
    own_kbps: float  # of its last mile
    leaves_at: float
    number: int  # of the next segment
    phase_s: float  # after which it learns of a new segment
    jitter_s: float  # the mean time that is added to its round trips
    throughput: Throughput = field(default_factory=Throughput)
    index: int = 0
    empty_at: float = 0.0
    left_kbit: float = 0.0  # of the segment that it loads
    size_kbit: float = 0.0
    requested_at: float = 0.0
    flows_at: float = 0.0


def ramp(before, after, at_s, over_s):
    """A number that changes evenly."""
    return lambda now: round(before + (after - before) * min(1, max(0, (now - at_s) / over_s)))


@dataclass(kw_only=True)
class World:
    """Functions take the time. `last_mile`, `provider` and `network` also take a `random.Random`."""

    viewers: object
    link_kbps: object = lambda now: math.inf
    queue_s: float = 0.1
    segment_s: float = 2.0
    has_playlists: bool = True  # False: DASH, whose players calculate the next segment
    session_s: float = 600.0
    last_mile: object = lambda now, rng: rng.lognormvariate(math.log(12_000), 0.9)
    provider: object = lambda rng: ""
    network: object = lambda rng: str(rng.randrange(1000))
    path_kbps: object = lambda now: math.inf  # of the provider "thin", whose name the node may not know
    knows_providers: bool = True
    flow_kbps: object = lambda now: math.inf  # what packet loss leaves of one connection
    origin_delay_s: object = lambda now: 0.0
    scene: object = lambda now: 1.0  # the size of segments over their usual one
    known: Bandwidth = field(default_factory=Bandwidth)
    seed: int = 1

    def __post_init__(self):
        self.rng = random.Random(self.seed)
        self.now = 0.0
        self.players = []
        self.behind_path = set()
        self.cap = BandwidthCap(MonsoonConfig(), 0)
        self.cap.set_renditions(LADDER[0], LADDER[-1])
        self.readings = deque(maxlen=READINGS_KEPT)
        self.limits = []  # one for each second, as the next three
        self.caps = []
        self.kbps = []
        self.stalled = []
        self._sent_kbit = 0.0
        self._is_queued = False
        self._path_is_queued = False

    def run(self, seconds):
        for _ in range(seconds):
            for _ in range(round(1 / STEP_S)):
                self.now += STEP_S
                self._come_and_go()
                self._request()
                self._transfer()
            self._judge()
        return self

    @property
    def learned_at(self):
        return next((second for second, kbps in enumerate(self.limits) if kbps), None)

    def _come_and_go(self):
        rng = self.rng
        wanted = self.viewers(self.now)
        self.players = [player for player in self.players if player.leaves_at > self.now][:wanted]
        while len(self.players) < min(wanted, self.cap.viewers_max):
            provider = self.provider(rng)
            player = Player(
                SessionSpeed(provider if self.knows_providers else "", provider + self.network(rng)),
                self.last_mile(self.now, rng),
                self.now + rng.expovariate(1 / self.session_s),
                int(self.now / self.segment_s) - 3,
                rng.uniform(0, self.segment_s),
                rng.choice((0.005, 0.005, 0.02, 0.05)),
                empty_at=self.now + self.segment_s,
            )
            self.players.append(player)
            if provider == "thin":
                self.behind_path.add(player)

    def _request(self):
        now = self.now
        for player in self.players:
            if player.left_kbit > 0 or now < (player.number + 1) * self.segment_s + player.phase_s:
                continue
            scene = self.scene(player.number * self.segment_s)
            player.size_kbit = player.left_kbit = LADDER[player.index] * self.segment_s * scene
            player.requested_at = now
            player.flows_at = now + RTT_S + self.origin_delay_s(now) + self.queue_s * self._is_queued
            segment = Segment(f"v{player.index}", self.segment_s, player.number)
            if self.has_playlists:
                player.speed.on_playlist(now - self._round_trip_s(player))
                player.speed.on_media(now)
            player.speed.on_segment(segment._replace(is_variant=True), round(125 * player.size_kbit), now)
            self._sent_kbit += player.size_kbit

    def _round_trip_s(self, player):
        """With jitter, and with the queues of the player's own link and of a thin path."""
        is_slow = player.own_kbps < 2 * LADDER[player.index]
        waits = self._is_queued + (self._path_is_queued and player in self.behind_path) + is_slow
        return RTT_S + self.rng.expovariate(1 / player.jitter_s) + self.queue_s * waits

    def _transfer(self):
        now = self.now
        flow_kbps = self.flow_kbps(now)
        rates = {
            player: min(player.own_kbps, flow_kbps, player.left_kbit / STEP_S)
            for player in self.players
            if player.left_kbit > 0 and player.flows_at <= now
        }
        on_path = {player: rates[player] for player in rates if player in self.behind_path}
        self._path_is_queued = sum(on_path.values()) > self.path_kbps(now)
        rates |= _share(on_path, self.path_kbps(now))
        self._is_queued = sum(rates.values()) > PAYLOAD * self.link_kbps(now)
        for player, kbps in _share(rates, PAYLOAD * self.link_kbps(now)).items():
            player.left_kbit -= kbps * STEP_S + 1e-6
            if player.left_kbit <= 0:
                self._on_segment(player)

    def _on_segment(self, player):
        now = self.now
        player.number += 1
        player.empty_at = max(player.empty_at, now) + self.segment_s
        player.throughput.add(round(125 * player.size_kbit), now - player.requested_at + STEP_S)
        allowed = [kbps for kbps in LADDER if kbps <= (self.cap.kbps or math.inf)] or LADDER[:1]
        buffered = (player.empty_at - now) / self.segment_s
        player.index = choose_bitrate(allowed, player.index, player.throughput.kbps, buffered)
        player.own_kbps *= self.rng.lognormvariate(0, 0.08)  # phones move

    def _judge(self):
        now = self.now
        viewers = len(self.players)
        slowed = slowed_shares(slowdowns((player.speed for player in self.players[:256]), now), "")
        cap = self.cap
        self.readings.append(Reading(self._sent_kbit, viewers, *slowed, cap.kbps is not None, cap.is_full))
        self.known = learn(self.known, list(self.readings), now)
        cap.set_limit(self.known)
        cap.update(LinkUse(viewers, self._sent_kbit, 0), now)
        self.limits.append(self.known.kbps)
        self.caps.append(cap.kbps)
        self.kbps.append(self._sent_kbit)
        self.stalled.append(sum(player.empty_at < now for player in self.players) / max(1, viewers))
        self._sent_kbit = 0.0


def _share(rates, kbps):
    """Equal shares of a link. What a download cannot use goes to the others."""
    if sum(rates.values()) <= kbps:
        return rates
    shares = {}
    for player in sorted(rates, key=rates.get):
        shares[player] = min(rates[player], kbps / (len(rates) - len(shares)))
        kbps -= shares[player]
    return shares
