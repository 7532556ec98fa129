from collections import Counter
from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from decide import views
from decide.views import view
from edge.decide.routing.shards import Shard
from edge.decide.routing.steering import SteeringPolicy, SteeringTable
from edge.model import Status
from edge.state.view import Link

POLICY = SteeringPolicy()


def node(name, streams=0, *, zone="west", **options):
    return views.node(name, streams, zone=zone, **options)


def steer(cluster, number=0, previous=None):
    return SteeringTable(cluster, POLICY).steer(Shard("west", number), previous)


def owners(cluster):
    """The first node of each shard."""
    return [steer(cluster, number).nodes[0] for number in range(POLICY.shards)]


WEST = [node(f"west-{number}") for number in range(4)]
EAST = [node(f"east-{number}", zone="east") for number in range(2)]
SHARD = owners(view(*WEST)).index("west-0")  # a shard that west-0 owns


def test_the_last_pathway_is_in_another_zone():
    for number in range(POLICY.shards):
        zones = [name.partition("-")[0] for name in steer(view(*WEST, *EAST), number).nodes]
        assert zones == ["west", "west", "west", "east"]


@pytest.mark.parametrize("state", [{"streams": 1000}, {"level": 4}])
@pytest.mark.parametrize("streams", [0, 1000])
def test_a_second_zone_is_named_also_if_it_has_no_room(state, streams):
    west = [node(one.name, streams) for one in WEST]
    assert steer(view(*west, node("east-0", zone="east", **state))).nodes[3] == "east-0"


def test_answer():
    answer = steer(view(node("pune", 310)))
    assert answer.pathways == (("pune", "http://pune.example"),)
    assert answer.reason == "zone west: pune by hash, load 31%"


def test_shards_are_divided_by_capacity():
    assert Counter(owners(view(*WEST))) == dict.fromkeys((one.name for one in WEST), 4)
    assert owners(view(node("west-0", capacity=3000), *WEST[1:])).count("west-0") == pytest.approx(8, abs=1)


@pytest.mark.parametrize(
    "state", [{"status": Status.SUSPECT}, {"status": Status.UNREACHABLE}, {"health": 0}, {"capacity": 0}]
)
def test_shards_of_a_lost_node_move_and_few_others(state):
    before = owners(view(*WEST))
    after = owners(view(*WEST[1:], node("west-0", **state)))
    assert "west-0" not in after
    assert sum(old != new for old, new in zip(before, after, strict=True) if old != "west-0") <= 2


def test_reason_changes_with_the_order():
    lost = node("west-0", status=Status.UNREACHABLE)
    before = steer(view(*WEST), SHARD)
    after = steer(view(*WEST[1:], lost), SHARD, before)
    assert after.reason.endswith("; west-0 is unreachable")
    busier = steer(view(*(node(one.name, 90) for one in WEST[1:]), lost), SHARD, after)
    assert (busier.nodes, busier.reason) == (after.nodes, after.reason)
    back = steer(view(*WEST), SHARD, busier)
    assert back.nodes == before.nodes
    assert back.reason.endswith("returns the shard to its owner")


def test_full_node_returns_once_its_load_is_clearly_lower():
    answer = None
    for streams, first in ((1000, "west-1"), (950, "west-1"), (850, "west-0")):
        answer = steer(view(node("west-0", streams), node("west-1", 900)), SHARD, answer)
        assert answer.nodes[0] == first


def test_node_above_its_share_hands_over_some_shards():
    def shards_of(load, other_loads):
        return owners(view(node("west-0", load), *(node(one.name, other_loads) for one in WEST[1:]))).count(
            "west-0"
        )

    assert 0 < shards_of(600, 300) <= 4
    assert shards_of(990, 10) < 4


def test_full_zone_spills_into_the_nearest_zone():
    full = [node(f"west-{number}", 1000, region="coast") for number in range(2)]
    near, far = node("goa", zone="south", region="coast"), node("delhi", zone="north", region="plain")
    answer = steer(view(*full, far, near))
    assert answer.nodes[:2] == ("goa", "delhi")
    assert answer.reason.startswith("no capacity in zone west: goa")
    assert set(answer.nodes[2:]) == {"west-0", "west-1"}


def test_zones_are_ordered_by_distance_with_hysteresis():
    answer = None
    for rtt_a, rtt_b, order in (
        (0.050, 0.010, ("b", "a")),
        (0.016, 0.017, ("a", "b")),
        (0.017, 0.016, ("a", "b")),
    ):
        cluster = view(
            node("me"), node("a", zone="a", link=Link(rtt_a, 0.0)), node("b", zone="b", link=Link(rtt_b, 0.0))
        )
        answer = steer(cluster, previous=answer)
        assert answer.nodes[1:] == order


def test_degraded_and_draining_nodes_are_the_last_resort():
    assert steer(view(node("west-0", level=4), *EAST)).nodes[-1] == "west-0"
    assert steer(view(node("west-0", health=0))).nodes == ("west-0",)
    assert steer(view(node("west-0", status=Status.UNREACHABLE))) is None


def test_polling_interval_differs_by_shard_but_not_by_load():
    assert len({steer(view(*WEST), number).ttl_s for number in range(POLICY.shards)}) > 4
    normal = steer(view(*WEST)).ttl_s
    assert steer(view(node("west-0", 850), *WEST[1:])).ttl_s == normal
    assert steer(view(node("west-0", level=3), *WEST[1:])).ttl_s == normal


NODES = st.builds(
    lambda name, streams, zone, options: node(f"n{name:02}", streams, zone=zone, **options),
    st.integers(0, 12),
    st.integers(0, 2000),
    st.sampled_from(["west", "east", "south"]),
    st.fixed_dictionaries(
        {},
        optional={
            "status": st.sampled_from(list(Status)),
            "health": st.sampled_from([0, 50, 100]),
            "capacity": st.sampled_from([0, 500, 1000]),
            "level": st.integers(0, 4),
        },
    ),
)
VIEWS = st.lists(NODES, min_size=1, max_size=13, unique_by=lambda one: one.name).map(
    lambda nodes: view(*nodes)
)
SHARDS = st.builds(Shard, st.sampled_from(["west", "east"]), st.integers(0, POLICY.shards - 1))


@given(VIEWS, SHARDS, st.none() | VIEWS)
def test_answers_for_any_cluster(cluster, shard, earlier):
    previous = SteeringTable(earlier, POLICY).steer(shard) if earlier else None
    table = SteeringTable(cluster, POLICY)
    answer = table.steer(shard, previous)
    assert answer == SteeringTable(replace(cluster, version=2), POLICY).steer(shard, previous)
    live = {one.name for one in cluster.alive if one.load.value.capacity}
    assert (answer is None) == (not live)
    if answer:
        assert set(answer.nodes) <= ({one.name for one in cluster.nodes if one.takes_viewers} or live)
        assert 0 < len(set(answer.nodes)) == len(answer.nodes) <= POLICY.pathways
        assert answer.reason
        zones = {one.member.zone for one in cluster.nodes if one.takes_viewers}
        assert len({cluster.node(name).member.zone for name in answer.nodes}) >= min(2, len(zones))
    first = table.steer(shard)
    again = table.steer(shard, first)
    assert (again and again.nodes) == (first and first.nodes)


@given(VIEWS, SHARDS, st.integers(1, 3600))
def test_bounds_of_the_polling_interval(cluster, shard, ttl_s):
    found = SteeringTable(cluster, SteeringPolicy(ttl_s=ttl_s)).ttl_s(shard)
    assert max(1, int(0.75 * ttl_s)) <= found <= 1 + int(1.25 * ttl_s)
