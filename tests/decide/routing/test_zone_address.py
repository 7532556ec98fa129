import random

import pytest

from decide import views
from decide.views import view
from edge.decide.routing.query import RouteQuery
from edge.decide.routing.router import RoomSearch
from edge.decide.routing.shards import Shard
from edge.decide.routing.steering import SteeringPolicy, SteeringTable
from edge.decide.routing.table import route
from edge.decide.routing.zone_address import own_share, proxy_weight
from edge.model import ZONE_URL_TAG, Status
from edge.state.viewers.active import Viewers
from edge.state.viewers.counts import HASHES, Sampling, Selection

POLICY = SteeringPolicy()


def node(name, streams=0, **options):
    zone = name.partition("-")[0]
    return views.node(name, streams, zone=zone, tags={ZONE_URL_TAG: f"https://{zone}.example/"}, **options)


def orders(*nodes, previous=None):
    table = SteeringTable(view(*nodes), POLICY)
    return [table.steer(Shard("pune", n), previous[n] if previous else None) for n in range(POLICY.shards)]


def firsts(answers):
    return [one.nodes[0] for one in answers]


def test_viewers_are_sent_to_the_zone_address():
    answer = route(view(node("pune-0"), node("delhi-0")), RouteQuery("/a.m3u8", "delhi"), {})
    assert (answer.node, answer.url) == ("delhi-0", "https://delhi.example")


def test_full_node_sends_nobody_to_its_own_address():
    cluster = view(node("pune-0", 1000), node("pune-1"), node("delhi-0"))
    assert [one.name for one in RoomSearch(1.0).select(cluster, {}).nodes] == ["delhi-0"]


@pytest.mark.parametrize(
    ("asked", "place", "is_kept"),
    [
        ({}, {"zone": "west"}, True),
        ({}, {}, True),
        ({"zone": "east"}, {"zone": "west"}, False),
        ({}, {"zone": "west", "isp": "jio"}, False),
        ({"streams": 500}, {"zone": "west"}, False),
        ({"health": 0}, {"zone": "west"}, False),
        ({"level": 4}, {"zone": "west"}, False),
    ],
)
def test_asked_node_keeps_a_viewer_if_it_is_near_and_has_room(asked, place, is_kept):
    others = [views.node(f"west-{number}", 200, zone="west", isp="jio") for number in range(3)]
    cluster = view(views.node("asked", **{"streams": 200, "zone": "west", **asked}), *others)
    chosen = {route(cluster, RouteQuery(f"/{n}", prefers_asked=True, **place), {}).node for n in range(20)}
    assert chosen == {"asked"} if is_kept else "asked" not in chosen


def test_pathways_stay_when_nodes_come_and_go():
    lost = node("pune-1", status=Status.UNREACHABLE)
    others = node("delhi-0"), node("delhi-1"), views.node("goa-0", zone="goa")
    before = orders(node("pune-0"), *others)
    answers = orders(node("pune-0"), lost, node("pune-2", level=4), node("pune-3", health=0), *others)
    assert [one.nodes for one in answers] == [one.nodes for one in before]
    assert {one.nodes for one in answers} == {
        ("pune.example", "delhi.example", "goa-0"),
        ("pune.example", "goa-0", "delhi.example"),
    }
    assert answers[0].pathways[0].url == "https://pune.example"


@pytest.mark.parametrize(
    ("state", "reason"),
    [({"status": Status.UNREACHABLE}, "is unreachable"), ({"level": 4}, "is a last resort")],
)
def test_shards_leave_a_zone_that_has_no_sound_node(state, reason):
    before = orders(node("delhi-0"), node("pune-0"), node("pune-1"))
    after = orders(node("delhi-0"), node("pune-0", **state), node("pune-1", **state), previous=before)
    assert set(firsts(after)) == {"delhi.example"}
    assert f"pune.example {reason}" in after[0].reason


def test_zone_keeps_its_shards_when_it_is_full_and_hands_some_over_when_it_is_overloaded():
    def at(streams, previous=None):
        return orders(
            node("pune-0", streams + 500), node("pune-1", streams - 500), node("delhi-0"), previous=previous
        )

    assert set(firsts(at(1200))) == {"pune.example"}
    overloaded = at(2500)
    assert 3 < firsts(overloaded).count("delhi.example") < 13
    assert firsts(at(1200, overloaded)) == firsts(overloaded)
    assert set(firsts(at(1000, overloaded))) == {"pune.example"}


@pytest.mark.parametrize(("streams", "shards"), [(1200, 0), (2500, 8), (5000, 12)])
def test_an_overloaded_zone_gives_away_its_excess_for_good(streams, shards):
    answers = orders(node("pune-0", streams), node("delhi-0"))
    assert [answer.new_zone for answer in answers].count("delhi") == shards
    assert all((answer.new_zone == "delhi") == (answer.nodes[0] == "delhi.example") for answer in answers)


@pytest.mark.parametrize(
    ("pune", "delhi_streams"),
    [({"status": Status.UNREACHABLE}, 0), ({"level": 4}, 0), ({"streams": 5000}, 1000)],
)
def test_players_stay_with_a_zone_that_is_down_or_has_nowhere_to_send_them(pune, delhi_streams):
    assert {answer.new_zone for answer in orders(node("delhi-0", delhi_streams), node("pune-0", **pune))} == {
        ""
    }


def test_zones_with_one_address_are_one_pathway():
    other = views.node("delhi-0", zone="delhi", tags={ZONE_URL_TAG: "https://pune.example"})
    assert orders(node("pune-0"), other)[0].nodes == ("pune.example",)


def test_zones_with_one_address_leave_room_for_another_address():
    shared = [views.node(name, zone=name, tags={ZONE_URL_TAG: "https://pune.example"}) for name in "abcd"]
    assert orders(node("pune-0"), *shared, node("south-0"))[0].nodes == ("pune.example", "south.example")


@pytest.mark.parametrize(
    ("own", "other", "weight"),
    [
        ({}, {}, 100),
        ({"capacity": 500}, {}, 50),
        ({"streams": 400}, {}, 100),
        ({"streams": 1000}, {"streams": 200}, 65),
        ({"streams": 1500}, {"streams": 1500}, 100),
        ({"level": 4}, {}, 1),
        ({"level": 4}, {"level": 4}, 100),
        ({"capacity": 1}, {}, 1),
        ({"streams": 1000}, {"status": Status.UNREACHABLE}, 100),
    ],
)
def test_weight_for_a_proxy(own, other, weight):
    assert (
        proxy_weight(view(node("pune-0", **own), node("pune-1", **other), node("delhi-0", capacity=9000)))
        == weight
    )


def count_together(nodes, now=1.0):
    """The sum of the nodes' counts after they have compared their samples twice."""
    shares = [1.0] * len(nodes)
    for step in range(3):
        for one, share in zip(nodes, shares, strict=True):
            one.use(Sampling(share))
        counts = [one.by_stream(Selection(0x9E3779B9, HASHES), now + step) for one in nodes]
        samples = [{client.hashed: client.weight for client in count.listed} for count in counts]
        shares = [own_share(own, [one for one in samples if one is not own]) for own in samples]
    return sum(one.count(now + 3) for one in nodes)


@pytest.mark.nightly
@pytest.mark.parametrize(("count", "spread"), [(3, 1.0), (3, 0.0), (3, 0.5), (30, 1.0)])
def test_spread_viewers_count_once(count, spread):
    """Each viewer sends twenty requests, to random nodes or all to one."""
    rng, nodes = random.Random(1), [Viewers() for _ in range(count)]
    for viewer in range(6000):
        for one in rng.choices(nodes, k=20 if viewer < spread * 6000 else 1):
            one.record(f"viewer-{viewer}", 1.0, f"address-{viewer}")
    assert count_together(nodes) == pytest.approx(6000, rel=0.05)


@pytest.mark.parametrize("is_spread", [True, False])
def test_invented_sessions_change_the_count_of_others_little(is_spread):
    nodes = [Viewers() for _ in range(3)]
    for number, one in enumerate(nodes):
        for viewer in range(0, 900) if is_spread else range(number, 900, 3):
            one.record(f"viewer-{viewer}", 1.0, f"address-{viewer}")
        for viewer in range(2000):  # the opposite of what the real viewers do
            one.record(f"invented-{viewer}-{number * is_spread}", 1.0, "one address")
    assert count_together(nodes) == pytest.approx(900, rel=0.08)
