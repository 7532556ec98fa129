"""Small versions of the benchmark rows about routing."""

from edge.decide.routing import tiers
from edge.decide.routing.query import RoutingPolicy
from loadtest.simulations.gossip.viewers import measure_balance, measure_dead_nodes
from loadtest.simulations.match.balance import measure_fluid_balance


def test_event_overloads_no_node():
    """There are two nodes in each city, so chance adds much to the imbalance that routing leaves."""
    imbalance = measure_balance(16, 60, 2)
    assert max(*imbalance.ramp, *imbalance.steady) < 1.3


def test_event_overloads_a_node_without_a_load_bound():
    policy = RoutingPolicy(load_bound=10, hysteresis=1)
    assert max(measure_balance(16, 60, 2, policy=policy).ramp) > 1.45


def test_event_overloads_no_node_of_a_large_zone(monkeypatch):
    """Without parts of a large zone, all viewers who arrive within the age of a load go to one node."""
    ramp = max(measure_fluid_balance(1200, 100, 1, ramp_s=30, age_s=0.5).ramp)
    monkeypatch.setattr(tiers, "SLICE_MIN", 10_000)
    assert max(measure_fluid_balance(1200, 100, 1, ramp_s=30, age_s=0.5).ramp) > 1.5 * ramp


def test_viewers_are_not_routed_to_dead_or_draining_nodes():
    routing = measure_dead_nodes(20, 2, 50)
    assert routing.viewers > 100
    assert routing.late == 0
    assert max(routing.crashed_s) <= 1.5
    assert max(routing.drained_s) <= 0.3
