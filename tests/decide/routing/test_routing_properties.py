"""Properties of routing that hold for any cluster."""

import math
from dataclasses import replace

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from decide.views import node, view
from edge.decide.routing.explain import explain
from edge.decide.routing.query import IDLE_LOAD, RouteQuery, RoutingPolicy
from edge.decide.routing.router import Router
from edge.decide.routing.table import RoutingTable, route
from edge.model import Status
from edge.state.view import Link

ZONES = ("", "delhi", "mumbai", "pune")
REGIONS = {"": "", "delhi": "north", "mumbai": "west", "pune": "west"}
ISPS = ("", "airtel", "jio")
PATHS = [f"/live/{number}.m3u8" for number in range(6)]


@st.composite
def clusters(draw):
    """Up to ten nodes at any place, with any load, level and state."""

    def draw_node(name):
        zone = draw(st.sampled_from(ZONES))
        link = Link(draw(st.floats(0.001, 0.2)), draw(st.floats(0, 1)))
        drawn = node(
            name,
            draw(st.integers(0, 1500)),
            capacity=draw(st.sampled_from([1000, 1000, 500, 0])),
            health=draw(st.sampled_from([100, 100, 100, 0])),
            level=draw(st.sampled_from([0, 0, 0, 2, 3, 4])),
            status=draw(
                st.sampled_from([Status.ALIVE] * 6 + [Status.SUSPECT, Status.UNREACHABLE, Status.LEFT])
            ),
            link=draw(st.sampled_from([link, None])),
            public=draw(st.sampled_from([f"http://{name}"] * 9 + [""])),
            zone=zone,
            region=REGIONS[zone],
            isp=draw(st.sampled_from(ISPS)),
        )
        return draw(st.sampled_from([drawn, replace(drawn, load=None)]))

    return view(*(draw_node(f"n{number}") for number in range(draw(st.integers(1, 10)))))


PENDING = st.dictionaries(st.sampled_from([f"n{number}" for number in range(12)]), st.integers(0, 300))
QUERIES = st.builds(
    RouteQuery,
    st.sampled_from(PATHS),
    st.sampled_from([*ZONES, "unknown"]),
    st.booleans(),
    st.sampled_from(["", "west", "unknown"]),
    st.sampled_from(ISPS),
    st.sampled_from(["", "n0", "n1", "n9"]),
    st.sampled_from(["", "a", "b"]),
)
POLICIES = st.builds(
    RoutingPolicy,
    load_bound=st.floats(1.01, 3),
    full_load=st.floats(0.5, 1.5),
    hysteresis=st.floats(0, 0.3),
)
PENDING = st.dictionaries(st.sampled_from(["n0", "n1", "n2"]), st.integers(1, 300))


@given(clusters(), QUERIES, POLICIES, PENDING)
def test_answers_and_explanations(cluster, query, policy, pending):
    available = [one for one in cluster.nodes if one.takes_viewers]
    answer = route(cluster, query, pending, policy)
    if answer is None:
        assert query.new or not available
        assert all(one.level >= 3 for one in available)
    else:
        assert answer.node in {one.name for one in available}
        assert answer.url
    explanation = explain(RoutingTable(cluster, policy, pending), query)
    assert explanation.answer == answer
    assert explanation.reason
    assert sorted(one.node for one in explanation.candidates) == [one.name for one in cluster.nodes]
    assert all(one.verdict for one in explanation.candidates)
    taken = [one.node for one in explanation.candidates if one.verdict.startswith("taken")]
    assert taken == ([answer.node] if answer else [])


@pytest.mark.nightly
@given(clusters(), QUERIES, POLICIES, PENDING)
def test_a_reused_table_answers_like_a_new_one(cluster, query, policy, pending):
    previous = RoutingTable(cluster, policy, {})
    for path in PATHS:
        previous.route(query._replace(path=path, zone="pune"))
    table = RoutingTable(replace(cluster), policy, pending, previous)
    assert table.route(query) == table.route(query) == route(replace(cluster), query, pending, policy)


@given(
    st.lists(st.tuples(st.integers(0, 900), st.sampled_from([500, 1000, 2000])), min_size=1, max_size=12),
    st.floats(1.01, 2),
    st.lists(st.sampled_from(PATHS), min_size=1, max_size=80),
)
def test_no_node_gets_more_viewers_than_the_load_bound_allows(loads, load_bound, paths):
    viewers = {f"n{number:02}": min(count, capacity // 2) for number, (count, capacity) in enumerate(loads)}
    capacities = {f"n{number:02}": capacity for number, (_, capacity) in enumerate(loads)}
    cluster = view(*(node(name, count, capacity=capacities[name]) for name, count in viewers.items()))
    table = RoutingTable(cluster, RoutingPolicy(load_bound=load_bound), {})
    for number, path in enumerate(paths):
        name = table.route(RouteQuery(path, viewer=str(number % 2 * number))).node
        table.add(name)
        viewers[name] += 1
        load_max = max(IDLE_LOAD, load_bound * sum(viewers.values()) / sum(capacities.values()))
        assert viewers[name] <= math.ceil(load_max * capacities[name] + 1e-6)


@pytest.mark.nightly
@pytest.mark.sim
@settings(max_examples=25)
@given(st.integers(4, 30), st.integers(0, 29), st.floats(0.2, 0.9))
def test_losing_a_node_moves_few_viewers(size, lost, load):
    nodes = [node(f"n{number:02}", int(1000 * load)) for number in range(size)]
    before = RoutingTable(view(*nodes), RoutingPolicy(), {})
    del nodes[lost % size]
    after = RoutingTable(view(*nodes), RoutingPolicy(), {}, before)
    paths = [f"/live/{number}.m3u8" for number in range(200 * size)]
    moved = 0
    for path in paths:
        previous = before.route(RouteQuery(path)).node
        moved += after.route(RouteQuery(path, previous=previous)).node != previous
    assert moved / len(paths) <= 1 / size + 0.05


@pytest.mark.nightly
@given(clusters(), st.lists(st.tuples(QUERIES, st.floats(0, 0.2)), min_size=1, max_size=30))
def test_router_builds_few_tables(cluster, queries):
    router, now = Router(lambda: cluster), 100.0
    for query, pause_s in queries:
        now += pause_s
        explanation = router.explain(query, now)
        assert router.route(query, now) == explanation.answer
    assert router.tables_built <= 1 + (now - 100.0) / 0.05


@pytest.mark.nightly
@given(clusters(), PENDING, PENDING, POLICIES, st.lists(QUERIES, max_size=5))
def test_table_with_replaced_pending_viewers_equals_a_new_one(cluster, before, after, policy, queries):
    table, new = RoutingTable(cluster, policy, before), RoutingTable(cluster, policy, after)
    for query in queries:
        if choice := table.choose(query):
            choice.candidates.add(choice.node)
    table.set_pending(after)
    assert [one.loads for one in table.candidates] == [one.loads for one in new.candidates]
    assert [table.route(query) for query in queries] == [new.route(query) for query in queries]


@pytest.mark.nightly
@given(clusters(), st.data())
def test_table_made_from_a_previous_one_equals_a_new_one(cluster, data):
    """A node may lose its capacity while another one gets it."""
    capacities = data.draw(st.permutations([one.load for one in cluster.nodes]))
    nodes = [replace(one, load=load) for one, load in zip(cluster.nodes, capacities, strict=True)]
    changed, policy = replace(cluster, nodes=tuple(nodes)), RoutingPolicy()
    table = RoutingTable(changed, policy, {}, RoutingTable(cluster, policy, {}))
    query = RouteQuery(PATHS[0], data.draw(st.sampled_from(ZONES)))
    assert table.route(query) == RoutingTable(changed, policy, {}).route(query)
