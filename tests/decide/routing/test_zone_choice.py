"""In which zone sessions begin."""

from collections import deque
from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from decide.views import view, zone_node
from edge.decide.orders.event_capacity import expected_viewers
from edge.decide.orders.schedule import ScheduledEvent
from edge.decide.routing.zone_choice import ZoneChoice, sum_zones
from edge.model import Status
from edge.state.places import Place
from edge.state.view import Link

PUNE = Place("pune")
CLIENTS = [bytes((10, number >> 8, number & 255)) for number in range(2000)]


def choice(*nodes, events=(), me=None, **viewers):
    nodes += tuple(zone_node(f"{zone}-9", count) for zone, count in viewers.items())
    cluster = view(*nodes, me=me)
    return ZoneChoice(sum_zones(cluster, 1.0, expected_viewers(events, cluster)))


def shares(zones, place=PUNE):
    return {zone.name: round(share, 2) for zone, share in zones.split(place).shares}


@pytest.mark.parametrize(
    ("viewers", "expected", "ttl_s"),
    [
        (500, {"pune": 1}, 30),
        (700, {"pune": 1}, 17),
        (725, {"pune": 0.75, "mumbai": 0.25}, 15),
        (800, {"mumbai": 1}, 10),
    ],
)
def test_a_zone_that_fills_gets_fewer_answers_with_shorter_ttls(viewers, expected, ttl_s):
    zones = choice(pune=viewers, mumbai=0, ahmedabad=0, delhi=0)
    assert (shares(zones), zones.split(PUNE).ttl_s(30)) == (expected, ttl_s)


@pytest.mark.parametrize("viewers", [900, 1000, 1200])
def test_viewers_stay_near_if_all_zones_are_equally_full(viewers):
    assert shares(choice(pune=viewers, mumbai=viewers)) == {"pune": 1}


def test_neighbours_that_fill_do_not_exchange_their_viewers():
    assert shares(choice(pune=750, mumbai=720, delhi=680, chennai=650)).keys() == {"pune", "delhi", "chennai"}


def test_viewers_of_an_unknown_place_are_spread_by_capacity():
    zones = choice(zone_node("pune-1", capacity=3000), delhi=0, mumbai=900)
    assert shares(zones, Place()) == {"pune": 0.75, "delhi": 0.25}
    assert shares(zones, Place("agra", "north")) == {"delhi": 1}


def test_round_trips_do_not_make_name_servers_disagree():
    nodes = [
        zone_node("pune-1", 900),
        zone_node("delhi-1", link=Link(0.001, 0)),
        zone_node("hyderabad-1", link=Link(0.1, 0)),
    ]
    assert [shares(choice(*nodes, me=one.name)) for one in nodes] == [{"hyderabad": 1}] * 3


def test_the_viewers_of_a_draining_node_count_for_the_nodes_that_stay():
    assert shares(choice(zone_node("pune-1", 400), pune=400, mumbai=0)) == {"pune": 1}
    assert shares(choice(zone_node("pune-1", 400, health=0), pune=400, mumbai=0)) == {"mumbai": 1}


def test_the_viewers_of_a_large_lost_zone_do_not_all_go_to_a_small_neighbour():
    lost = zone_node("mumbai-1", 2000, capacity=4000, status=Status.UNREACHABLE)
    zones = choice(lost, pune=500, ahmedabad=400, delhi=0)
    assert shares(zones, Place("mumbai")) == {"pune": 0.25, "ahmedabad": 0.3, "delhi": 0.45}


def test_an_event_counts_only_for_zones_that_are_too_small_for_it():
    event = ScheduledEvent("final", 0, peak=2000, zones={"pune": 0.8})
    assert shares(choice(events=[event], pune=0, mumbai=0)) == {"pune": 0.62, "mumbai": 0.38}
    for other in (replace(event, peak=1200), replace(event, peak=9000, zones={})):
        assert shares(choice(events=[other], pune=0, mumbai=0)) == {"pune": 1}


def test_only_the_clients_that_a_zone_gives_up_get_another_answer():
    splits = [choice(pune=viewers, mumbai=0).split(PUNE) for viewers in (720, 730)]
    before, after = ({one for one in CLIENTS if split.zone_for(one).name == "pune"} for split in splits)
    assert after < before
    assert (len(before), len(after)) == pytest.approx((1600, 1400), abs=60)


def test_the_load_settles_although_answers_are_cached():
    """Twice as many viewers as fit want Pune; a fifth of its capacity arrives each minute."""
    viewers, cached, history = 0.0, deque([1.0] * 10, maxlen=10), []
    for _ in range(600):
        viewers += (2000 * cached[0] - viewers) / 600
        cached.append(shares(choice(pune=round(viewers), mumbai=0)).get("pune", 0))
        history.append(viewers)
    assert max(history) - 5 < min(history[-200:]) < 800


def test_a_zone_keeps_the_viewers_of_a_fuller_one_and_sends_back_those_of_an_emptier_one():
    zones = choice(pune=780, mumbai=720, delhi=0, chennai=600)
    assert [name for name in zones.zones if zones.keeps(name, PUNE)] == ["chennai", "delhi", "mumbai"]
    assert [name for name in zones.zones if zones.keeps(name, Place("delhi"))] == ["chennai", "delhi"]


STATES = st.fixed_dictionaries(
    {"streams": st.integers(0, 1500), "status": st.sampled_from(Status), "level": st.integers(0, 4)}
)


@given(st.dictionaries(st.sampled_from(["pune-1", "pune-2", "mumbai-1", "delhi-1"]), STATES, min_size=1))
def test_all_viewers_get_a_zone_and_a_live_one_if_there_is_any(states):
    nodes = [zone_node(name, **state) for name, state in states.items()]
    alive, split = {one.member.zone for one in nodes if one.alive}, choice(*nodes).split(PUNE)
    assert sum(share for _, share in split.shares) == pytest.approx(1)
    assert all(zone.addresses and (zone.name in alive or not alive) for zone, _ in split.shares)
