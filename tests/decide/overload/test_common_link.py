"""Nodes behind one link share the limits that they have learned."""

from dataclasses import replace

import pytest

from decide.views import node, view
from edge.decide.overload.common_link import LearnedLimit, neighbours, spare_kbps, stored_kbps
from edge.decide.overload.summary import summarize_bandwidth
from edge.model import Load, Status
from edge.state.reports import Report


def others(serving, lost=0):
    """The neighbours b, c, … of node a."""
    statuses = [Status.ALIVE] * serving + [Status.UNREACHABLE] * lost
    return [node(name, 0, status=status) for name, status in zip("bcdefg", statuses, strict=False)]


def with_limit(name, kbps, source=1, sends_kbps=0, zone="west"):
    load = Load(0, sends_kbps, 0, 100, 100, 0, bandwidth_kbps=kbps, bandwidth_source=source)
    return replace(node(name, 0, zone=zone), load=Report(1, load, 0.0))


@pytest.mark.parametrize(
    ("told", "nodes", "now", "kbps"),
    [
        pytest.param({"a": 100, "b": 110, "c": 90}, 3, others(2), 100, id="its own part"),
        pytest.param({"b": 110, "c": 110}, 3, others(2), 110, id="that of its neighbours"),
        pytest.param({"b": 110}, 3, others(2), 0, id="not that of one thin host"),
        pytest.param({"a": 100}, 3, others(1, lost=1), 100, id="a thin host gains nothing from a loss"),
        pytest.param({"a": 100, "b": 100, "c": 100}, 3, others(1, lost=1), 150, id="the part of a lost node"),
        pytest.param({"b": 100, "c": 100}, 2, others(5), 100, id="further nodes make no part smaller"),
        pytest.param({"a": 0, "b": 100, "c": 100}, 3, others(2), 0, id="not one that it has refuted"),
    ],
)
def test_a_node_has(told, nodes, now, kbps):
    limits = {name: LearnedLimit(name, own_kbps, nodes) for name, own_kbps in told.items()}
    assert stored_kbps(limits, "a", now) == kbps


def test_neighbours_are_in_the_same_zone():
    cluster = view(with_limit("a", 0), with_limit("b", 0), with_limit("c", 0, zone="east"))
    assert [other.name for other in neighbours(replace(cluster, self_name="a"))] == ["b"]


def test_only_learned_limits_leave_something_to_spare():
    nodes = [
        with_limit("b", 1000, sends_kbps=430),
        with_limit("c", 1000, sends_kbps=2000),
        with_limit("d", 1000, 0),
    ]
    assert spare_kbps(nodes) == 500


def test_operators_see_each_limit_and_its_source():
    known = [with_limit("a", 4800), with_limit("b", 4800), with_limit("c", 10_000_000, 0)]
    assert summarize_bandwidth(view(*known)) == ("4.8 Mb/s learned (a, b); 10,000 Mb/s set (c)", "")
    text, advice = summarize_bandwidth(view(with_limit("a", 0), with_limit("b", 1_000_000, 2)))
    assert text == "1,000 Mb/s at most, by the interface (b); still unknown (a)"
    assert "`edge loadtest" in advice
