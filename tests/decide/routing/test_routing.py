from collections import Counter
from dataclasses import replace

import pytest

from decide.views import node, view
from edge.decide.routing.explain import explain
from edge.decide.routing.query import RouteQuery, RoutingPolicy
from edge.decide.routing.router import EXPIRES_S, REPORT_DELAY_S, PendingViewers
from edge.decide.routing.table import RoutingTable, route
from edge.decide.routing.tiers import SLICE_MIN
from edge.model import Status
from edge.state.view import Link

PATHS = [f"/live/{number}.m3u8" for number in range(40)]


def answer(cluster, path="/x.m3u8", **query):
    return route(cluster, RouteQuery(path, **query), {})


def chosen(cluster, paths=PATHS, **query):
    """Names of the nodes that get the viewers of these paths."""
    return {answer(cluster, path, **query).node for path in paths}


def test_answer():
    pune = answer(view(node("pune", 100, zone="west")), zone="west")
    assert pune == ("pune", "http://pune.example", "zone west; choice 1 by hash, load 10%, limit 12%")


@pytest.mark.parametrize(
    "state",
    [
        {"status": Status.SUSPECT},
        {"status": Status.UNREACHABLE},
        {"status": Status.LEFT},
        {"health": 0},
        {"capacity": 0},
    ],
)
def test_nodes_that_cannot_serve_get_no_viewers(state):
    unavailable = node("b", **state)
    assert chosen(view(node("a", 900), unavailable)) == {"a"}
    assert chosen(view(node("a", 900), unavailable), previous="b") == {"a"}
    assert answer(view(unavailable)) is None


def test_if_all_nodes_are_full_the_least_loaded_is_chosen():
    assert chosen(view(node("a", 3000), node("b", 1000), node("c", 3000))) == {"b"}


def test_paths_are_spread_over_nodes_in_proportion_to_capacity():
    cluster = view(node("small", capacity=500), node("large", capacity=1000))
    nodes = Counter(answer(cluster, f"/{number}").node for number in range(3000))
    assert 1.7 < nodes["large"] / nodes["small"] < 2.3


def test_only_the_paths_of_a_lost_node_move():
    nodes = [node(f"n{number}") for number in range(10)]
    for path in PATHS:
        before, after = answer(view(*nodes), path).node, answer(view(*nodes[:-1]), path).node
        assert (before != after) == (before == "n9")


def test_viewers_who_arrive_between_two_reports_are_spread():
    table = RoutingTable(
        view(*(node(f"n{number}", capacity=100) for number in range(4))), RoutingPolicy(), {}
    )
    viewers = Counter()
    for _ in range(200):
        name = table.route(RouteQuery("/live/main.m3u8")).node
        table.add(name)
        viewers[name] += 1
    assert max(viewers.values()) <= 1.25 * 50 + 1


def test_a_node_near_the_limit_gets_only_some_viewers_of_a_path():
    cluster = view(*(node(f"n{number}", streams) for number, streams in enumerate((440, 400, 400, 360))))
    path = next(path for path in PATHS if answer(cluster, path).node == "n0")
    names = [answer(cluster, path, viewer=f"viewer {number}").node for number in range(1000)]
    assert 400 <= names.count("n0") <= 600  # it is half way between the mean load and the limit
    assert names == [answer(cluster, path, viewer=f"viewer {number}").node for number in range(1000)]


def busy_zone(*streams, **first):
    """Nodes n00, n01 …; `first` are further properties of n00."""
    return view(*(node(f"n{at:02}", count, **({} if at else first)) for at, count in enumerate(streams)))


def crowd(cluster, path="/x.m3u8", **query):
    table = RoutingTable(cluster, RoutingPolicy(), {})
    return Counter(table.route(RouteQuery(path, viewer=str(number), **query)).node for number in range(1000))


def test_a_crowd_fills_a_busy_zone_evenly():
    streams = Counter({f"n{number:02}": 600 for number in range(20)})
    for report in range(200):
        table = RoutingTable(busy_zone(*streams.values()), RoutingPolicy(), {})
        streams.update(table.route(RouteQuery("/x.m3u8", viewer=f"{report}-{one}")).node for one in range(20))
    assert streams.total() == 20 * 800
    assert max(streams.values()) <= 825


def test_a_viewer_whose_id_is_not_utf_8_gets_a_node():
    viewer = b"\xff".decode(errors="surrogateescape")  # as aiohttp decodes headers
    for cluster in (busy_zone(*[800] * 20), busy_zone(440, 400, 400, 360), view(*large_zone(2 * SLICE_MIN))):
        assert all(answer(cluster, path, zone="pune", viewer=viewer).node for path in PATHS)


def test_a_path_stays_at_its_node_in_a_busy_zone_with_even_loads():
    assert crowd(busy_zone(*[800] * 20)) == {answer(busy_zone(*[0] * 20)).node: 1000}


def spread_path(cluster):
    """A path whose viewers go to many nodes."""
    return next(path for path in PATHS if len(crowd(cluster, path)) > 10)


def test_a_node_that_stays_empty_does_not_attract_all_viewers_of_a_busy_zone():
    cluster = busy_zone(0, *[800] * 19)
    assert 50 < crowd(cluster, spread_path(cluster))["n00"] < 250


def test_spreading_in_a_busy_zone_avoids_restricted_nodes():
    path = spread_path(busy_zone(0, *[800] * 19))
    assert not crowd(busy_zone(905, 500, *[950] * 18, level=3), path)["n00"]


def test_explanation_in_a_busy_zone():
    cluster = busy_zone(0, *[800] * 19)
    query = RouteQuery(spread_path(cluster), viewer="a")
    explanation = explain(RoutingTable(cluster, RoutingPolicy(), {}), query)
    assert explanation.reason.endswith("; the zone is busy, so viewers are spread")
    assert explanation.candidates[-1].verdict == "above the mean load of a busy zone"


def test_viewers_are_pending_until_a_report_can_include_them():
    pending = PendingViewers()
    for name, now in (("a", 10.0), ("a", 10.5), ("b", 10.0)):
        pending.add(name, now)
    assert pending.counts(view(node("a", at=9.0)), 10.9) == {"a": 2, "b": 1}
    reported = view(node("a", at=10.3 + REPORT_DELAY_S), node("b", at=9.0))
    assert pending.counts(reported, 10.9) == {"a": 1, "b": 1}
    assert pending.counts(reported, 10.1 + EXPIRES_S) == {"a": 1}
    assert pending.counts(reported, 10.6 + EXPIRES_S) == {}
    assert pending._sent == {}


def test_pending_viewers_use_bounded_memory():
    pending = PendingViewers()
    for number in range(100_000):
        pending.add("a", number / 1000)
    assert len(pending._sent["a"]) <= 42
    assert pending.counts(view(node("b")), 99.999) == {"a": 2000 + 50}


def test_from_level_3_on_nodes_get_no_new_viewers_above_a_load_of_90_percent():
    assert answer(view(node("a", 900, level=3))) is None
    assert answer(view(node("a", 900, level=3)), new=False).node == "a"
    assert chosen(view(node("a", 899, level=3))) == chosen(view(node("a", 950, level=2))) == {"a"}
    assert chosen(view(node("a", 900, level=3, zone="west"), node("b", 500, zone="east")), zone="west") == {
        "b"
    }


def test_at_level_4_a_node_is_the_last_resort():
    degraded = node("a", level=4, zone="west")
    assert chosen(view(degraded, node("b", 950, zone="east")), zone="west") == {"b"}
    assert chosen(view(degraded, node("b", 950, level=3)), zone="west") == {"a"}


def test_nodes_of_the_viewers_provider_are_preferred_within_the_zone():
    cluster = view(*(node(f"{isp}-{number}", 500, zone="west", isp=isp) for isp in "ab" for number in (1, 2)))
    assert chosen(cluster, zone="west", isp="a") == {"a-1", "a-2"}
    assert answer(cluster, zone="west", isp="a").reason.startswith("zone west, isp a; choice ")
    for isp in ("", "unknown"):
        assert chosen(cluster, zone="west", isp=isp) == {"a-1", "a-2", "b-1", "b-2"}
    busy = view(
        node("own", 900, zone="west", isp="a"),
        node("other", 300, zone="west", isp="b"),
        node("far", zone="east", isp="a"),
    )
    found = answer(busy, zone="west", isp="a")
    assert found.node == "other"
    assert found.reason.startswith("zone west, isp a is full; ")


@pytest.mark.parametrize(
    ("pune", "surat", "query", "name", "reason"),
    [
        (999, 0, {"zone": "pune"}, "pune", "zone pune"),
        (1000, 900, {"zone": "pune"}, "surat", "zone pune is full, region west"),
        (1000, 1000, {"zone": "pune"}, "delhi", "zone pune is full, another region"),
        (1000, 1000, {"zone": "unknown"}, "delhi", "zone unknown has no nodes, any zone"),
        (1000, 1000, {}, "delhi", "any zone (none was requested)"),
        (0, 0, {"zone": "unknown", "region": "north"}, "delhi", "zone unknown has no nodes, region north"),
        (0, 0, {"region": "north"}, "delhi", "region north"),
    ],
)
def test_the_nearest_zone_that_is_not_full_is_chosen(pune, surat, query, name, reason):
    cluster = view(
        node("pune", pune, zone="pune", region="west"),
        node("surat", surat, zone="surat", region="west"),
        node("delhi", zone="delhi", region="north"),
    )
    assert chosen(cluster, **query) == {name}
    assert answer(cluster, **query).reason.partition(";")[0] == reason


def test_region_of_a_zone_is_known_even_if_all_its_nodes_are_lost():
    cluster = view(
        node("pune", zone="pune", region="west", status=Status.UNREACHABLE),
        node("surat", zone="surat", region="west"),
        node("delhi", zone="delhi", region="north"),
    )
    assert chosen(cluster, zone="pune") == {"surat"}
    assert answer(cluster, zone="pune").reason.startswith("zone pune has no nodes, region west; ")


def test_of_other_zones_the_nearest_is_chosen_if_distances_are_known():
    nodes = (
        node("a", 1000, zone="a"),
        node("b", zone="b", link=Link(0.030, 0.0)),
        node("c", zone="c", link=Link(0.004, 0.0)),
    )
    assert chosen(view(*nodes), zone="a") == {"c"}
    # A node knows only the distances from its zone.
    assert chosen(view(*nodes, me="b"), zone="a") == {"b", "c"}
    assert chosen(view(*nodes), zone="d") == {"b", "c"}


@pytest.mark.parametrize(
    ("current", "other", "zones", "stays"),
    [
        (550, 500, ("", ""), True),
        (500, 550, ("", ""), True),
        (650, 500, ("", ""), False),
        (200, 950, ("east", "west"), True),  # the viewer's zone west is still nearly full
        (200, 850, ("east", "west"), False),
        (1000, 200, ("west", "east"), True),  # full, but in the viewer's zone
    ],
)
def test_viewers_stay_unless_another_node_is_clearly_better(current, other, zones, stays):
    cluster = view(node("current", current, zone=zones[0]), node("other", other, zone=zones[1]))
    assert chosen(cluster, zone=max(zones), previous="current") == {"current" if stays else "other"}


def test_explanation_has_a_verdict_on_every_member():
    cluster = view(
        node("a", 500, zone="west", isp="jio"),
        node("b", 500, zone="west"),
        node("busy", 900, zone="west", isp="jio"),
        node("far", zone="east"),
        node("degraded", zone="west", level=4),
        node("restricted", 950, zone="east", level=3),
        replace(node("failing", zone="west", health=50), failing=True),
        node("draining", 5, zone="west", health=0),
        node("suspect", zone="west", status=Status.SUSPECT),
        node("private", zone="west", public=""),
        replace(node("quarantined", 100, zone="west"), quarantined=True),
    )
    table = RoutingTable(cluster, RoutingPolicy(), {"a": 10})
    explanation = explain(table, RouteQuery("/x.m3u8", "west", isp="jio"))
    assert (explanation.answer.node, explanation.answer.reason) == ("a", explanation.reason)
    assert {one.node: one.verdict for one in explanation.candidates} == {
        "a": "taken: zone west, isp jio",
        "b": "not in isp jio",
        "busy": "above the load limit",
        "far": "farther away",
        "degraded": "level 4: used only if no other node can take the viewer",
        "restricted": "level 3: accepts no new viewers above a load of 90%",
        "failing": "its fills fail: used only if no other node can take the viewer",
        "draining": "draining or unhealthy",
        "suspect": "suspect",
        "private": "has no public URL",
        "quarantined": "quarantined",
    }
    assert explanation.candidates[0].node == "a"
    assert explanation.candidates[0].load == pytest.approx(0.51)


def test_explanation_if_no_node_is_available():
    cluster = view(node("a", 950, level=3))
    explanation = explain(RoutingTable(cluster, RoutingPolicy(), {}), RouteQuery("/x.m3u8"))
    assert explanation.answer is None
    assert explanation.reason == "no node takes viewers at the moment"
    assert [one.verdict for one in explanation.candidates] == [
        "level 3: accepts no new viewers above a load of 90%"
    ]


def large_zone(count=2 * SLICE_MIN):
    return [node(f"n{number:03}", 500, zone="pune") for number in range(count)]


def test_viewers_of_one_path_use_several_nodes_of_a_large_zone():
    viewers = [str(number) for number in range(100)]
    for count, used in ((2 * SLICE_MIN - 1, 1), (2 * SLICE_MIN, 2), (4 * SLICE_MIN, 4)):
        cluster = view(*large_zone(count))
        assert len({answer(cluster, zone="pune", viewer=viewer).node for viewer in viewers}) == used
    assert answer(cluster, zone="pune") == answer(cluster, zone="pune")


def test_few_viewers_move_if_a_node_leaves_a_large_zone():
    nodes, moved = large_zone(5 * SLICE_MIN), 0
    for number in range(200):
        query = {"path": f"/{number}", "viewer": str(number), "zone": "pune"}
        moved += answer(view(*nodes), **query).node != answer(view(*nodes[1:]), **query).node
    assert moved <= 20


def test_explanation_in_a_large_zone():
    nodes = large_zone()
    query = RouteQuery("/x.m3u8", "pune", viewer="a")
    explanation = explain(RoutingTable(view(*nodes), RoutingPolicy(), {}), query)
    verdicts = Counter(one.verdict.partition(":")[0] for one in explanation.candidates)
    assert verdicts == {"taken": 1, "later by hash": SLICE_MIN - 1, "for other viewers": SLICE_MIN}
    assert explanation.candidates[0].node == explanation.answer.node


def test_full_part_of_a_large_zone_uses_the_rest_of_it():
    nodes = large_zone()
    query = {"zone": "pune", "viewer": "a"}
    explanation = explain(RoutingTable(view(*nodes), RoutingPolicy(), {}), RouteQuery("/x.m3u8", **query))
    own = {one.node for one in explanation.candidates if not one.verdict.startswith("for other viewers")}
    full = [node(one.name, 1000, zone="pune") if one.name in own else one for one in nodes]
    assert answer(view(*full, node("far", zone="delhi")), **query).node not in {*own, "far"}
