"""How viewers share a cluster that lacks bandwidth."""

from collections import Counter
from dataclasses import replace

import msgspec
import pytest

from decide.views import view, zone_node
from edge.decide.orders.event_capacity import check_bitrate
from edge.decide.overload.fair_share import LOWEST_KBPS, WANTED_KBPS, Growth, Offer, fair_kbps
from edge.decide.routing.query import RouteQuery
from edge.decide.routing.shards import Shard
from edge.decide.routing.steering import SteeringPolicy, SteeringTable
from edge.decide.routing.table import route
from edge.decide.routing.zone_choice import ZoneChoice, sum_zones
from edge.model import Load
from edge.state.places import Place
from edge.state.reports import Report


def load(viewers, capacity_max=880, bandwidth_kbps=300_000):
    return Load(viewers, 0, 0, 100, 100, 0, bandwidth_kbps=bandwidth_kbps, capacity_max=capacity_max)


def cluster(**loads):
    return view(*(replace(zone_node(name), load=Report(1, value, 0.0)) for name, value in loads.items()))


@pytest.mark.parametrize(
    ("kbps", "own", "overflow"), [(9000, 100, 90), (1000, 300, 270), (LOWEST_KBPS, 880, 836)]
)
def test_a_zone_keeps_room_for_its_own_viewers(kbps, own, overflow):
    capacities = [Offer(kbps, zone).capacity(load(0), "pune") for zone in ("pune", "", "mumbai")]
    assert capacities == [own, own, overflow]


def test_a_count_and_a_node_of_an_earlier_release_have_one_capacity():
    earlier = msgspec.msgpack.decode(msgspec.msgpack.encode([50, 0, 0, 100, 100, 0, 0]), type=Load)
    for reported in (earlier, load(50, capacity_max=0)):
        assert Offer(LOWEST_KBPS, "mumbai").capacity(reported, "pune") == 100


def test_a_false_report_gains_only_so_much():
    assert Offer(LOWEST_KBPS).capacity(load(0, capacity_max=10**7)) == 3200


def test_bandwidth_that_a_count_keeps_unused_is_not_shared():
    counted = load(100, capacity_max=0, bandwidth_kbps=10**8)
    assert fair_kbps([load(300), counted]) == pytest.approx(1000 / 1.15, rel=0.04)
    assert fair_kbps([load(880), counted]) == LOWEST_KBPS


def test_steering_and_dns_move_viewers_only_from_a_zone_that_is_fuller_than_the_others():
    for viewers, zone in ((300, "mumbai"), (600, "pune")):
        crowded = cluster(mumbai=load(viewers), pune=load(300))
        assert SteeringTable(crowded, SteeringPolicy()).steer(Shard("mumbai", 0)).nodes[0] == zone
        assert ZoneChoice(sum_zones(crowded, 1.0)).split(Place("mumbai")).zone_for(b"").name == zone


@pytest.mark.parametrize(
    ("before", "after", "scheduled_per_s", "factor"),
    [
        (90, 100, 0, 1.1),
        (100, 100, 0.2, 1.06),
        (0, 100, 0, 1.15),
        (100, 100, 0, 1),
        (120, 100, 0, 1),
        (10, 60, 1, 1),
    ],
)
def test_growth_counts_only_while_the_cluster_fills(before, after, scheduled_per_s, factor):
    growth = Growth()
    growth.update([load(0)], 0, 0)
    growth.update([load(before)], 0, 10)
    assert growth.update([load(after)], scheduled_per_s, 40) == pytest.approx(factor)


def test_the_bitrate_of_an_expected_peak():
    both = cluster(mumbai=load(0), pune=load(0))
    assert check_bitrate(500, both).text == "the peak fits into the bandwidth at a mean of 1,056 kbit/s"
    assert "but the nodes admit only 1.8 K viewers" in check_bitrate(2000, both).text
    assert check_bitrate(500, cluster(mumbai=load(0), pune=load(0, bandwidth_kbps=0))).kbps is None


def test_a_crowd_moves_to_nodes_that_know_no_limit():
    loads = {
        "mumbai": load(500),
        "chennai": load(10, 0, bandwidth_kbps=0),
        "delhi": load(10, 0, bandwidth_kbps=0),
    }
    table = SteeringTable(cluster(**loads), SteeringPolicy(shards=64))
    moved_to = Counter(table.steer(Shard("mumbai", number)).nodes[0] for number in range(64))
    assert moved_to == {"chennai": pytest.approx(32, abs=8), "delhi": pytest.approx(32, abs=8)}


@pytest.mark.parametrize(("mumbai", "zones"), [(load(120), 2), (load(120, 0, bandwidth_kbps=0), 1)])
def test_new_viewers_are_spread_over_zones_that_know_no_limit_only_if_bandwidth_is_short(mumbai, zones):
    unknown = Load(10, 0, 0, 10_000, 100, 0)
    crowded = cluster(mumbai=mumbai, chennai=unknown, delhi=unknown)
    queries = (RouteQuery("/live/main.m3u8", zone="mumbai", viewer=str(number)) for number in range(200))
    chosen = Counter(route(crowded, query, {}).node for query in queries)
    assert list(chosen.values()) == [pytest.approx(200 / zones, abs=20)] * zones


@pytest.mark.parametrize("zone", ["", "kolkata", "mumbai"])
def test_a_known_limit_spreads_nobody_while_its_node_has_room(zone):
    unknown = Load(10, 0, 0, 10_000, 100, 0)
    calm = cluster(mumbai=load(1), chennai=unknown, delhi=unknown)
    for path in map("/films/{}.m3u8".format, range(10)):
        queries = (RouteQuery(path, zone=zone, viewer=str(number)) for number in range(50))
        assert len({route(calm, query, {}).node for query in queries}) == 1


def test_a_node_that_knows_no_limit_gets_a_crowd_step_by_step():
    def unknown(viewers, kbps):
        return Load(viewers, kbps, 0, 10_000, 100, 0)

    assert fair_kbps([unknown(500, 0), unknown(0, 0)]) == WANTED_KBPS
    assert fair_kbps([load(600), unknown(0, 0)]) == pytest.approx(1500 / 1.15, rel=0.04)
    # If its viewers get the 3,000 kbit/s that they want, it has room for more. If they get 750, it has none.
    assert fair_kbps([load(200), unknown(400, 1_200_000)]) > 3000
    assert fair_kbps([load(200), unknown(400, 300_000)]) == pytest.approx(1500 / 1.15, rel=0.04)
