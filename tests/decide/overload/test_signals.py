import pytest

from decide.views import node, view
from edge.decide.overload.level import zone_levels
from edge.decide.overload.shortages import Side, Signals
from edge.model import Status
from edge.state.view import Partition


def test_a_healthy_cluster_and_an_empty_view_give_the_default_signals():
    assert Signals().with_cluster(view(node("a"), node("b", zone="east"))) == Signals()
    assert Signals().with_cluster(view()) == Signals()


def test_load_of_the_node_and_its_zone():
    cluster = view(
        node("a", 90, capacity=100, zone="west"),
        node("b", 30, capacity=100, zone="west"),
        node("unreachable", 500, capacity=500, zone="west", status=Status.UNREACHABLE),
        node("without-viewers", 70, capacity=0, zone="west"),
        node("elsewhere", 100, capacity=100, zone="east"),
    )
    signals = Signals().with_cluster(cluster)
    assert (signals.node_load, signals.zone_load) == (0.9, 0.6)


@pytest.mark.parametrize(("majority", "side"), [(True, Side.MAJORITY), (False, Side.MINORITY)])
def test_partition_and_local_signals(majority, side):
    partition = Partition("a-1", 0.0, ("a",), ("b", "c", "d"), (("east", 3),), True, majority)
    signals = Signals(origin_failures=0.5, lag_s=0.2, quality=0.7).with_cluster(
        view(node("a"), partition=partition)
    )
    assert signals == Signals(side=side, lost_share=0.75, quality=0.7, origin_failures=0.5, lag_s=0.2)


@pytest.mark.parametrize(
    ("levels", "level"),
    [
        ([3], 3),
        ([0, 4], 0),
        ([2, 2, 4], 2),
        ([0, 2, 2, 2], 2),
        ([0, 0, 2, 2], 0),
        ([1, 1, 4], 1),
        ([3, 0, 3], 3),
    ],
)
def test_zone_has_the_level_that_more_than_half_of_its_live_nodes_have_reached(levels, level):
    nodes = [node(f"n{i}", level=its_level, zone="west") for i, its_level in enumerate(levels)]
    dead = node("dead", level=4, zone="west", status=Status.UNREACHABLE)
    [zone] = zone_levels(view(*nodes, dead))
    assert (zone.zone, zone.level, zone.nodes) == ("west", level, len(levels))
