import math
from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from decide.views import node, view
from edge.decide.orders.event_capacity import (
    BUDGET_FACTOR_MIN,
    budget_factor,
    check_capacity,
    check_zones,
    cluster_capacity,
    needed_viewers,
    zone_shares,
)
from edge.decide.orders.schedule import ScheduledEvent
from edge.model import Status

FINAL = ScheduledEvent("final", 0, 25_000_000, 1_100_000)


def capacity_of(safe_load=1.0, **zones):
    """Capacity of a cluster with so many nodes for 100,000 viewers in each zone."""
    nodes = [
        node(f"{zone}-{i}", zone=zone, capacity=100_000)
        for zone, count in zones.items()
        for i in range(count)
    ]
    return cluster_capacity(view(*nodes), safe_load)


def test_growth_until_new_nodes_serve_is_added_to_the_peak():
    assert needed_viewers(FINAL, 5) == 30_500_000
    assert needed_viewers(replace(FINAL, growth_per_minute=0), 5) == 25_000_000


@pytest.mark.parametrize(
    ("needed", "text"),
    [
        (30_500_000, "capacity is 2.1 M viewers short: add 21 nodes of 100,000 viewers each"),
        (28_400_001, "capacity is 1 viewers short: add 1 node of 100,000 viewers each"),
        (28_000_000, "capacity is sufficient: 400.0 K viewers to spare"),
    ],
)
def test_result_in_words(needed, text):
    assert check_capacity(needed, capacity_of(mumbai=284), 1.0).text == text


def test_without_nodes_no_number_to_add_is_given():
    assert (
        check_capacity(10, capacity_of(), 0.9).text
        == "capacity is 10 viewers short: no live node takes viewers"
    )


def test_only_the_safe_share_of_the_capacity_counts():
    check = check_capacity(1_000_000, capacity_of(0.9, mumbai=10), 0.9)
    assert (check.available, check.missing, check.nodes_to_add) == (900_000, 100_000, 2)


def test_nodes_that_cannot_take_viewers_do_not_count():
    cluster = view(
        node("a"),
        node("b", status=Status.SUSPECT),
        node("c", capacity=0),
        replace(node("no-report"), load=None),
    )
    capacity = cluster_capacity(cluster, 1.0)
    assert (capacity.total, capacity.nodes) == (1000, 1)


def test_other_zones_share_the_remaining_viewers_by_capacity():
    shares = zone_shares(replace(FINAL, zones={"mumbai": 0.4}), capacity_of(mumbai=2, delhi=3, pune=1))
    assert shares == pytest.approx({"mumbai": 0.4, "delhi": 0.45, "pune": 0.15})


def test_each_zone_is_checked_on_its_own():
    event = replace(FINAL, peak=400_000, growth_per_minute=0, zones={"mumbai": 0.8, "pune": 0.1})
    checks = check_zones([event], capacity_of(mumbai=2, delhi=8), 5, 1.0)
    # pune has no nodes, so nodes of the usual size are to be added
    assert {zone: check.nodes_to_add for zone, check in checks.items()} == {
        "delhi": 0,
        "mumbai": 2,
        "pune": 1,
    }


ZONES = st.dictionaries(st.sampled_from(["mumbai", "delhi", "pune", "agra"]), st.integers(1, 9), min_size=1)


@given(ZONES, st.dictionaries(st.sampled_from(["mumbai", "delhi"]), st.floats(0.01, 0.5)))
def test_shares_add_up_to_one_and_budgets_to_the_usual_total(zones, shares):
    capacity, event = capacity_of(**zones), replace(FINAL, zones=shares)
    if not set(zones) <= set(shares):
        assert math.isclose(sum(zone_shares(event, capacity).values()), 1)
    budget = sum(count * budget_factor([event], capacity, zone) for zone, count in zones.items())
    assert budget <= sum(zones.values()) * (1 + BUDGET_FACTOR_MIN) + 1e-6


@given(ZONES, st.integers(0, 10**7), st.floats(0.1, 1))
def test_the_nodes_to_add_are_enough(zones, peak, safe_load):
    new = check_capacity(peak, capacity_of(safe_load, **zones), safe_load).nodes_to_add
    capacity = capacity_of(safe_load, **zones, new=new)
    assert check_capacity(peak, capacity, safe_load).missing <= 1  # rounding


def test_prewarm_budget_follows_the_demand_of_the_zone():
    capacity, event = capacity_of(mumbai=5, delhi=5), replace(FINAL, zones={"mumbai": 1.0})
    assert (budget_factor([event], capacity, "mumbai"), budget_factor([event], capacity, "delhi")) == (
        2.0,
        0.25,
    )
    assert budget_factor([], capacity, "mumbai") == 1.0
