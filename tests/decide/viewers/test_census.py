"""The counts of several nodes give the distinct viewers, also where only some clients are compared."""

import random
from collections import Counter

import msgspec
import pytest

from decide import views
from edge.decide.viewers.census import (
    STREAMS_NAMED,
    Part,
    add_up,
    bridge_restart,
    counted_nodes,
    divide,
    interval_s,
    select,
)
from edge.model import Status
from edge.state.viewers.active import UNPROVEN_MAX, Viewers
from edge.state.viewers.counts import HASHES, LISTED_MAX, Client, Count, Selection, ViewerCounts
from edge.state.viewers.players import StreamObject, Track

SECRET = 0x9E3779B1


def node(name, streams=0, **fields):
    return views.node(name, streams, **fields)


def segment(stream, number=0):
    return StreamObject(
        Track(stream, is_listed=True, is_variant=True, ident=len(stream), segment_s=2), number
    )


def answer_of(viewers, selection, now=1.0):
    return msgspec.json.encode(ViewerCounts(viewers.by_stream(selection, now), Count(0)))


def census_of(nodes, now=1.0, others=()):
    members = [node(str(number), viewers.count(now)) for number, viewers in enumerate(nodes)]
    answers = (answer_of(viewers, select(members, SECRET), now) for viewers in nodes)
    counts = {
        str(number): msgspec.json.decode(text, type=ViewerCounts) for number, text in enumerate(answers)
    }
    return add_up(views.view(*members, *others), divide(counts), counts)


@pytest.mark.parametrize(("size", "connections"), [(4, 1), (4, 3), (300, 2)])
def test_large_audience_is_within_5_percent(size, connections):
    rng, nodes = random.Random(1), [Viewers() for _ in range(size)]
    audience = {"/final": 20_000, "/news": 3000, "/a": 300}
    for number, stream in enumerate(Counter(audience).elements()):
        for viewers in rng.choices(nodes, k=connections):
            viewers.record(f"viewer {number}", 0.0, sent=segment(stream))
    assert census_of(nodes).by_stream == pytest.approx(audience, rel=0.05 if connections > 1 else 0)


@pytest.mark.parametrize("sizes", [[2000], [2] * 1500], ids=["one crowd", "many pairs"])
def test_players_of_one_name_add_up_over_nodes(sizes):
    rng, nodes = random.Random(1), [Viewers() for _ in range(4)]
    players = [(f"client {name}", rng.choice(nodes)) for name, size in enumerate(sizes) for _ in range(size)]
    for number in range(6):
        for name, viewers in players:
            viewers.record(name, 2.0 * number, sent=segment("/final", number), is_copy=True)
    assert census_of(nodes, now=11.0).watching == pytest.approx(len(players), rel=0.01)


def test_invented_sessions_neither_count_nor_enlarge_the_answer():
    nodes = [Viewers(), Viewers()]
    for number in range(4000):
        nodes[0].record(f"invented {number}", 0.0, "10.0.0.1")
    assert len(nodes[0].by_stream(Selection(SECRET, HASHES), 1.0).listed) == LISTED_MAX
    assert census_of(nodes).by_stream == {"": UNPROVEN_MAX}


def test_invented_sessions_at_several_nodes_stay_within_the_sum_of_their_limits():
    nodes = [Viewers(), Viewers()]
    for viewers, sessions in zip(nodes, (400, UNPROVEN_MAX), strict=True):
        for number in range(sessions):
            viewers.record(f"invented {number}", 0.0, "10.0.0.1")
    assert census_of(nodes).watching <= len(nodes) * UNPROVEN_MAX


def test_viewers_of_one_address_still_count_when_a_new_node_has_sent_them_little():
    old, new = Viewers(), Viewers()
    for number in range(46):
        old.record(f"viewer {number}", 0.0, "10.0.0.1", 200_000, segment("/final"))
        new.record(f"viewer {number}", 0.5, "10.0.0.1", 500, segment("/final"))
    assert new.count(1.0) < 20
    assert census_of([old, new]).by_stream == {"/final": 46}


def test_of_10000_streams_the_largest_are_named_and_all_count():
    nodes = [Viewers(), Viewers()]
    audience = {f"/channel-{number}/main.m3u8": 20 if number % 500 == 0 else 1 for number in range(10_000)}
    for number, stream in enumerate(Counter(audience).elements()):
        nodes[number % 2].record(str(number), 0.0, sent=segment(stream))
    census = census_of(nodes)
    assert list(census.by_stream.values())[:STREAMS_NAMED] == [20] * 20 + [1] * (STREAMS_NAMED - 20)
    assert list(census.by_stream)[STREAMS_NAMED:] == [""]
    assert census.watching == sum(audience.values())
    assert len(answer_of(nodes[0], Selection(SECRET, HASHES))) < 100_000


def test_idle_cluster_is_not_asked_and_a_large_one_less_often():
    cluster = views.view(*(node(str(number)) for number in range(320)))
    assert (counted_nodes(cluster), interval_s(cluster)) == ([], 20)


@pytest.mark.parametrize(
    ("status", "viewers"), [(Status.LEFT, 40), (Status.UNREACHABLE, 30), (Status.ALIVE, 30)]
)
def test_node_stands_in_only_for_one_that_has_certainly_ended(status, viewers):
    own = Part({"/final": 30})
    shown = add_up(views.view(node("a", 30), node("b", 10)), {"a": own, "b": Part({"/final": 10})}, {})
    cluster = views.view(node("a", 30), node("b", 10, status=status))
    assert bridge_restart(own, add_up(cluster, {"a": own}, {}), shown, cluster).watching == {
        "/final": viewers
    }


def live(number):
    return segment("/final", number)._replace(every_s=2)


@pytest.mark.parametrize(("size", "error"), [(300, 0.02), (5000, 0.05)])
def test_the_count_is_true_while_viewers_come_and_go(size, error):
    """Each seat has sessions of a minute on average. Ended ones would add 15% if they counted for 10 s."""
    rng, nodes = random.Random(1), [Viewers() for _ in range(3)]
    seats = [(f"first {seat}", rng.choice(nodes)) for seat in range(size)]
    counts = []
    for tick in range(120):
        now = tick / 4
        for seat in range(size):
            if is_replaced := rng.random() < 1 / 240:
                seats[seat] = f"{tick} {seat}", rng.choice(nodes)
            if is_replaced or (tick + seat) % 8 == 0:
                name, viewers = seats[seat]
                viewers.record(name, now, sent=live(tick // 8))
        if now >= 12 and tick % 8 == 0:
            counts.append(census_of(nodes, now).watching)
    assert counts == pytest.approx([size] * len(counts), rel=error)


@pytest.mark.parametrize(
    ("is_troubled_at_other", "idle_s", "shares"),
    [
        pytest.param(False, 5, [0, 1], id="it plays at the other node"),
        pytest.param(True, 5, [0.5, 0.5], id="it fails at both"),
    ],
)
def test_a_viewer_in_trouble_counts_once(is_troubled_at_other, idle_s, shares):
    failing = Client(1, {"/final": 1}, idle_s, has_left=True, is_troubled=True)
    other = Client(1, {"/final": 1}, 0, is_new=True, is_troubled=is_troubled_at_other)
    counts = {
        node: ViewerCounts(Count(HASHES, [one]), Count(0)) for node, one in (("a", failing), ("b", other))
    }
    assert [part.troubled_share for part in divide(counts).values()] == shares
