"""The sums of the nodes' reports about paths."""

from dataclasses import replace

from decide.views import node, view
from edge.decide.viewers.path_quality import cluster_paths
from edge.model import PathQuality, Status, ViewerHealth
from edge.state.reports import Report


def reporting(name, kbps, at=100.0, **fields):
    health = ViewerHealth(paths=(PathQuality("mumbai", "jio", "", 50, 10, 4, kbps, False),))
    return replace(node(name, 100, zone="pune", **fields), quality=Report(1, (), at, health=health))


def test_nodes_without_a_fresh_report_count_for_the_viewers_but_are_no_samples():
    fresh = reporting("a", 400), reporting("b", 1600, status=Status.SUSPECT)
    others = (
        reporting("c", 50, at=0.0),
        node("d", 100, zone="pune"),
        reporting("e", 50, status=Status.UNREACHABLE),
    )
    [(path, stats)] = cluster_paths(view(*fresh, *others), 101.0).items()
    assert path == (("mumbai", "jio"), "pune")
    assert (stats.viewers, stats.addresses, stats.poor, stats.kbps) == (200, 20, 8, 800)
