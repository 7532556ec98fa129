"""Production routing beside round robin within a zone."""

from collections import Counter

import pytest

from decide.views import node, view
from edge.decide.routing.query import RouteQuery
from edge.model import Status
from loadtest.load.scenario.load import load
from loadtest.simulations.match.command import create_setting
from loadtest.simulations.match.round_robin import RoundRobin
from loadtest.simulations.match.run import Run
from loadtest.simulations.match.views import RouterView


def peak_loads(name, router=None):
    """Of the fullest node, and of the whole fleet."""
    run = Run(create_setting(load(name), short=True, packets=False), router)
    for _ in run.play():
        pass
    return max(run.recorder.series["load_max"]), max(run.recorder.series["load_mean"])


@pytest.mark.parametrize("name", ["flash-crowd", "star-out-audience-stays"])
def test_without_faults_the_peak_load_is_that_of_round_robin(name):
    """Viewers are routed in batches of 0.01 of a node's capacity."""
    round_robin, mean = peak_loads(name, RoundRobin())
    assert round_robin < mean + 0.01
    assert peak_loads(name)[0] < round_robin + 0.02


def test_in_a_rolling_update_the_peak_load_is_below_that_of_round_robin():
    assert peak_loads("rolling-update")[0] < peak_loads("rolling-update", RoundRobin())[0] - 0.1


def test_round_robin_shares_viewers_equally_among_the_healthy_nodes_of_a_zone():
    router = RoundRobin()

    def send(batches, *nodes):
        cluster, sent = RouterView.of(view(*nodes, node("far", zone="east"))), Counter()
        for batch in batches:
            sent[router(cluster, RouteQuery("/x", "west"), {}, batch)] += batch
        return sent

    a, b, dead = (
        node("a", 900, zone="west"),
        node("b", zone="west"),
        node("c", zone="west", status=Status.SUSPECT),
    )
    assert send([3, 1, 1, 1] * 10, a, b, dead) == {"a": 30, "b": 30}
    assert max(send([1] * 30, a, b, node("c", zone="west")).values()) <= 11
    assert send([1], dead) == {"far": 1}
