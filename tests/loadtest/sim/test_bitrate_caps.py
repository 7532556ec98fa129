"""Bitrate caps in a simulated cluster: how soon they are known and followed, and what viewers gain."""

import random
from statistics import mean
from typing import NamedTuple

import pytest

from edge.decide.viewers.health import by_place
from edge.decide.viewers.quality import CapAgreement, CapPolicy
from edge.model import ViewerHealth
from edge.state.viewers.place_sums import PlaceSums, PlayerReport, quality_of, sum_places
from edge.state.viewers.session_health import SessionHealth
from loadtest.simulations.gossip.measure import ChangingLoads, joined_cluster, percentile

BITRATES = (300, 700, 1500, 3000, 6000, 16000)
POLICY = CapPolicy(ladder_kbps=BITRATES, stalls_high=0.03, stalls_low=0.01, hold_s=30)
ZONE = "mumbai"
SEGMENT_S, BUFFER_MAX_S = 4.0, 30.0


class Sample(NamedTuple):
    """The CMCD data of a request."""

    session: str
    br: int
    mtp: int
    stalled: bool


class Player:
    """An HLS player that chooses the highest bitrate below 95% of its throughput."""

    def __init__(self, session_id, kbps, rng):
        self.session_id = session_id
        self.network_kbps = kbps * rng.uniform(0.75, 1.25)
        self.throughput_kbps = 0.0  # smoothed
        self.kbps = BITRATES[0]
        self.buffer_s, self.stalled = 12.0, False
        self.due = rng.uniform(0, SEGMENT_S)  # time of the next request

    def fetch(self, now, cap_kbps, network_kbps):
        """Download a segment, and return what the player reports with the request."""
        weight = 0.3 if self.throughput_kbps else 1.0
        self.throughput_kbps += weight * (network_kbps - self.throughput_kbps)
        playable = min(0.95 * self.throughput_kbps, cap_kbps or BITRATES[-1])
        self.kbps = max((one for one in BITRATES if one <= playable), default=BITRATES[0])
        download_s = SEGMENT_S * self.kbps / network_kbps
        sample = Sample(self.session_id, self.kbps, round(self.throughput_kbps), self.stalled)
        self.stalled = download_s > self.buffer_s
        self.buffer_s = min(BUFFER_MAX_S, max(0.0, self.buffer_s - download_s) + SEGMENT_S)
        self.due = now + max(download_s, SEGMENT_S if self.buffer_s >= BUFFER_MAX_S - SEGMENT_S else 0.5)
        return sample


class Node:
    """A simulated node with its caps and players; `knows_s` is when it first had a cap of the zone."""

    def __init__(self, host, world, kbps, rng):
        self.host, self.world = host, world
        self.in_zone = host.place.city == ZONE
        self.caps = CapAgreement(POLICY)
        self.reports = {}  # by session
        self.players = [Player(f"{host.name}-{number}", kbps, rng) for number in range(30)]
        self.sessions = {player.session_id: SessionHealth() for player in self.players}
        self.proposed_s = self.knows_s = None

    def update(self):
        """Exchange statistics and caps, as a node does once a second."""
        node, now = self.host.node, self.host.local_time(self.world.now)
        place = (self.host.place.city, "")
        places = sum_places(
            (
                place,
                PlaceSums.of_session(one.state(now, is_stream_stuck=False), self.reports.get(name), name, 1),
            )
            for name, one in self.sessions.items()
        )
        node.set_health(ViewerHealth(by_place(places, place[0], 5)), now)
        node.set_quality(self.caps.propose(quality_of(places, 5, 1), node.view(), now), now)
        self.world.flush(self.host)
        self.caps.apply_agreed(node.view(), now)
        proposal = self.caps.proposals.get((ZONE, ""))
        if self.proposed_s is None and proposal and proposal.cap_kbps:
            self.proposed_s = self.world.now
        if self.knows_s is None and self.cap is not None:
            self.knows_s = self.world.now

    def update_each_second(self):
        self.update()
        self.world.clock.call_at(self.world.now + 1.0, self.update_each_second)

    def add(self, sample):
        now = self.host.local_time(self.world.now)
        report = self.reports.setdefault(sample.session, PlayerReport())
        report.add(sample.br, sample.mtp, now, has_stalled=sample.stalled)
        self.sessions[sample.session].on_segment(None, now, has_stalled=sample.stalled)

    @property
    def cap(self):
        agreed = self.caps.agreed.get((ZONE, ""))
        return agreed and agreed.kbps


@pytest.mark.parametrize(("count", "loss"), [(30, 0.0), (30, 0.1), (60, 0.0)])
def test_new_cap_is_known_within_five_seconds(count, loss):
    world, rng = joined_cluster(count, loss=loss), random.Random(1)
    ChangingLoads(world, 0.5)
    nodes = [Node(host, world, 1200, rng) for host in world.hosts.values()]
    for node in nodes:
        world.clock.call_at(world.now + rng.uniform(0, 1), node.update_each_second)
    world.run(1.5)
    begin = world.now
    for node in nodes:
        for player in node.players:
            node.add(player.fetch(begin, None, 1200)._replace(stalled=node.in_zone))
    assert world.run_until(lambda: all(node.knows_s for node in nodes), 10, 0.1) is not None
    proposed_s = min(node.proposed_s for node in nodes if node.proposed_s)
    assert proposed_s - begin < 2
    assert percentile([node.knows_s - proposed_s for node in nodes], 0.9) < 5
    assert {node.cap for node in nodes} == {300}  # the next bitrate below that of the players


def test_players_in_a_bad_zone_follow_the_cap_within_45_seconds():
    """After 20 s, the throughput of all players in one zone falls and varies, so that they stall."""
    world, rng = joined_cluster(12), random.Random(1)
    nodes = [Node(host, world, 9000, rng) for host in world.hosts.values()]
    stalls = {"before": [], "after": []}
    capped_s, followed_s = {}, {}  # when each cap was known, and when 90% of the players were at most at it
    while world.now < 100:
        world.run(0.5)
        bad = world.now >= 20
        for node in nodes:
            for player in node.players:
                if player.due <= world.now:
                    share = 0.3 * rng.choice((0.3, 1.0, 1.7)) if bad and node.in_zone else 1.0
                    cap_kbps = node.cap if node.in_zone else None
                    node.add(player.fetch(world.now, cap_kbps, player.network_kbps * share))
                    if node.in_zone and (25 <= world.now < 45 or world.now >= 80):
                        stalls["before" if world.now < 45 else "after"].append(player.stalled)
            if world.now % 1 == 0:
                node.update()
        if bad and (caps := [node.cap for node in nodes if node.cap]):
            capped_s.setdefault(caps[0], world.now)
            bitrates = [player.kbps for node in nodes if node.in_zone for player in node.players]
            if sum(one <= caps[0] for one in bitrates) >= 0.9 * len(bitrates):
                followed_s.setdefault(caps[0], world.now)
    assert min(followed_s.values()) < 20 + 45
    assert all(followed_s[cap] - known_s < 25 for cap, known_s in capped_s.items())
    before, after = (sum(each) / len(each) for each in stalls.values())
    assert after < before / 2
    elsewhere = [player.kbps for node in nodes if not node.in_zone for player in node.players]
    assert elsewhere.count(6000) > 0.9 * len(elsewhere)


def play_on_bad_links(players_hit, *, has_caps):
    """For five minutes, some of each node's players in one zone have little and varying throughput.

    Returns the share of the zone's requests that follow a stall, and its players' bitrates at each request.
    """
    world, rng = joined_cluster(12), random.Random(1)
    nodes = [Node(host, world, 9000, rng) for host in world.hosts.values()]
    stalls, bitrates = [], []
    while world.now < 320:
        world.run(0.5)
        for node in (node for node in nodes if node.in_zone):
            for number, player in enumerate(node.players):
                if player.due <= world.now:
                    is_hit = world.now >= 20 and number < players_hit
                    kbps = player.network_kbps * (0.3 * rng.choice((0.3, 1.0, 1.7)) if is_hit else 1.0)
                    node.add(player.fetch(world.now, node.cap if has_caps else None, kbps))
                    stalls.append(player.stalled)
                    bitrates.append(player.kbps)
            if world.now % 1 == 0:
                node.update()
    return mean(stalls), bitrates


def test_caps_halve_the_stalls_of_a_bad_zone():
    (stalls, bitrates), (plain_stalls, plain_bitrates) = (
        play_on_bad_links(30, has_caps=one) for one in (True, False)
    )
    assert stalls < plain_stalls / 2
    assert mean(bitrates) > 0.75 * mean(plain_bitrates)


def test_bad_links_of_a_fifth_of_the_players_change_nothing_for_the_others():
    assert play_on_bad_links(6, has_caps=True) == play_on_bad_links(6, has_caps=False)
