"""The sums of the viewers' health, and viewers who vanish."""

from dataclasses import replace

import pytest

from decide.views import node, view
from edge.decide.viewers.census import Census
from edge.decide.viewers.health import ClusterHealth, by_place, cluster_health
from edge.decide.viewers.quality import FRESH_S
from edge.decide.viewers.vanished import VANISHED_FOR_S, VanishedViewers
from edge.model import PLACES_TOLD, PlaceHealth, Status, ViewerHealth
from edge.state.reports import Report
from edge.state.viewers.place_sums import PlaceSums
from edge.state.viewers.session_health import State

GONE, LEFT = Status.UNREACHABLE, Status.LEFT
SHARED = (
    [*range(50), *range(1000, 1100)],
    [*range(50, 100), *range(2000, 2100)],
)  # b and c, with the sessions of a


def vanished(*periods, is_failing=False, may_lose=False, before=((30, 100, 100, 100),)):
    """What node a finds in each second. A period has its seconds, and for each node its sessions or its status.

    Sessions are numbers. Node a begins with those from 0, b from 1,000 and c from 2,000; a number stands for so many.
    """
    finder, found = VanishedViewers(), []
    for number, (seconds, *states) in enumerate((*before, *periods)):
        nodes, present = [], {}
        for first, name, one in zip((0, 1000, 2000), "abc", states, strict=True):
            if isinstance(one, Status):
                nodes.append(node(name, 100, status=one))
            else:
                present[name] = list(range(first, first + one)) if isinstance(one, int) else one
                nodes.append(node(name, len(present[name])))
        total = len({session for sessions in present.values() for session in sessions})
        census = Census({"/final": {"": total}}, present=present)
        for _ in range(int(seconds)):
            options = {"is_failing": is_failing and number >= len(before), "may_lose": may_lose}
            found.append(finder.update(view(*nodes), census, len(found), **options))
    return found[sum(seconds for seconds, *_ in before) :]


def with_moved(own, moved):
    """The sessions of node a, with some of c."""
    return [*range(own), *range(2000, 2000 + moved)]


def test_viewers_of_a_silent_node_vanish_until_they_appear_elsewhere():
    found = vanished((10, 100, 100, GONE), (5, 130, 130, GONE), (5, 150, 148, GONE), (5, 90, 90, GONE))
    assert found[::5] == [{}, {"c": 100}, {"c": 40}, {}, {}]


def test_viewers_who_have_moved_are_not_missing_while_the_audience_shrinks():
    assert vanished((10, with_moved(50, 100), 50, GONE))[-1] == {}
    assert vanished((10, with_moved(50, 70), 50, GONE))[-1] == {"c": 30}


def test_a_growing_audience_does_not_hide_a_loss():
    growth = [(1, 10 + 3 * second, 10 + 3 * second, 100) for second in range(60)]
    found = vanished(*((*period[:3], GONE) for period in growth[30:]), before=growth[:30])
    assert found[-1] == {"c": 100}


def test_growth_that_has_ended_does_not_hide_that_viewers_are_back():
    found = vanished((20, 150, 150, GONE), before=((10, 0, 0, 0), (15, 100, 100, 100)))
    assert not any(found)


def test_vanished_viewers_are_forgotten():
    found = vanished((VANISHED_FOR_S + 10, 100, 100, GONE))
    assert (found[int(VANISHED_FOR_S) - 1], found[-1]) == ({"c": 100}, {})


def test_two_lost_nodes_share_those_who_are_missing():
    assert vanished((10, 200, GONE, GONE))[-1] == {"b": 50, "c": 50}


@pytest.mark.parametrize(
    "periods",
    [
        pytest.param([(3, 100, 100, Status.SUSPECT), (20, 100, 100, 100)], id="a false suspicion"),
        pytest.param([(20, 80, 80, LEFT)], id="a node leaves while the audience shrinks"),
        pytest.param([(10, 100, *SHARED), (20, 0, *SHARED)], id="viewers move, and count twice meanwhile"),
        pytest.param([(1, one, one, one) for one in range(100, -1, -3)], id="all leave within 35 s"),
    ],
)
def test_nobody_vanishes(periods):
    assert not any(vanished(*periods))


def test_viewers_who_fall_silent_at_once_are_missing_unless_they_have_a_reason():
    assert vanished((5, 4, 100, 100))[-1] == {"a": 96}
    assert not any(vanished((5, 4, 100, 100), may_lose=True))


def test_viewers_who_leave_one_by_one_while_requests_fail_have_given_up():
    periods = [(1, one, 100, 100) for one in range(100, 39, -2)]
    assert vanished(*periods, is_failing=True)[-1] == {"a": 60}


def test_small_and_further_places_count_in_the_zone_of_the_node():
    viewers = {("delhi", f"isp-{number}", State.WELL): 100.0 + number for number in range(20)}
    viewers |= {
        ("pune", "", State.LATE): 10,
        ("goa", "tiny", State.STUCK): 2,
        ("goa", "jio", State.FAILED): 9,
    }
    sums = {(zone, isp): PlaceSums({state: count}) for (zone, isp, state), count in viewers.items()}
    places = by_place(sums, "pune", viewers_min=5)
    assert len(places) == PLACES_TOLD
    assert (places[0].zone, places[0].troubled) == (
        "pune",
        {"late": 10, "stuck": 2, "failed": 0, "vanished": 0},
    )
    assert PlaceHealth("goa", "jio", 9, failed=9) in places
    assert sum(one.viewers for one in places) == sum(viewers.values())


def test_the_sums_include_old_nodes_and_leave_out_old_reports():
    def reporting(name, at):
        health = ViewerHealth((PlaceHealth("pune", "jio", 110, late=20, vanished=10),), {"full": 5}, ("/a",))
        return replace(node(name, 100, zone=name), quality=Report(1, (), at, health=health))

    nodes = (
        reporting("a", FRESH_S),
        reporting("b", 0),
        node("old", 100),
        node("lost", 90, zone="goa", status=GONE),
    )
    sums = cluster_health(view(*nodes), {"lost": 90}, 300, FRESH_S + 1)
    assert (sums.watching, sums.total.viewers, sums.total.share) == (300, 400, 0.3)
    assert [(place, one.troubled) for place, one in sums.troubled_places()] == [
        (("goa", ""), 90),
        (("pune", "jio"), 30),
    ]
    assert (sums.refused, sums.stuck_streams) == ({"full": 5}, {"/a": {"a"}})


def test_viewers_of_a_node_that_was_lost_before_a_partition_stay_in_trouble():
    nodes = (node("a", 100), node("far", 70, zone="goa", status=GONE), node("lost", 90, status=GONE))
    sums = cluster_health(view(*nodes), {"far": 60, "lost": 90}, 100, 0, cut_off={"far"})
    side = sums.other_side
    assert (sums.total.troubled, side.nodes, side.viewers, side.missing) == (90, {"goa": 1}, 70, 60)


@pytest.mark.parametrize(("viewers", "late", "is_named"), [(3, 3, True), (1, 1, False), (10, 3, False)])
def test_a_small_place_is_named_if_most_of_its_viewers_are_in_trouble(viewers, late, is_named):
    sums = ClusterHealth()
    sums.add(("pune", "jio"), 100, {})
    sums.add(("chennai", "bsnl"), viewers, {"late": late})
    assert [place for place, _ in sums.troubled_places()] == [("chennai", "bsnl")] * is_named


def test_a_node_reports_only_its_own_part_of_those_who_have_given_up():
    """All nodes have lost 15, and 15 further sessions of this one have been replaced."""
    replaced = [*range(70), *range(500, 515)]
    assert vanished((5, replaced, 85, 85), is_failing=True)[-1] == {"a": 15}


def test_rounding_puts_no_more_viewers_in_trouble_than_there_are():
    report = Report(1, (), 0, health=ViewerHealth((PlaceHealth("pune", "", 8, stuck=8),)))  # of 7.5
    nodes = [replace(node(str(number), 9), quality=report) for number in range(8)]
    total = cluster_health(view(*nodes), {}, 60, 0).total
    assert (total.troubled, total.share) == (60, 1)
