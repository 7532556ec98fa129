"""Reroutes, in a closed loop with modelled viewers."""

import dataclasses
import math

import pytest
from msgspec.structs import replace

from decide.routing.path_model import AIRTEL, JIO, PUNE, World
from decide.views import node, view
from edge.decide.orders.table import REROUTES
from edge.decide.routing.reroute_planner import (
    ReroutePlanner,
    Situation,
    ZoneLoad,
    next_step,
    other_zones,
    zone_loads,
)
from edge.decide.routing.reroutes import Phase, Reroute, Target, moved_places
from edge.decide.routing.shards import Shard
from edge.decide.viewers.path_quality import NetworkPath, PathStats, path_reports, sum_paths
from edge.model import PATHS_TOLD, ZONE_URL_TAG, Load, Status
from edge.state.reports import Report

HALF_MOVED = Reroute(
    JIO, "mumbai", 16, 0, 0, 80, Phase.MOVED, (Target("pune", (*range(8, 16),), True, 2400, 300),)
)
AT_TWO = replace(HALF_MOVED, targets=(*HALF_MOVED.targets, Target("delhi", (*range(1, 8),), True)))


def with_thin_link(world, kbps=250, place=JIO, zone="mumbai"):
    world.links[place, zone] = kbps * len(world.of(place))
    return world


def most_moves(world, *places):
    return max(viewer.moves for place in places for viewer in world.of(place))


@pytest.mark.parametrize(("viewers", "seed"), [(24, 0), (24, 1), (24, 2), (320, 0)])
@pytest.mark.parametrize("kbps", [250, 500])
def test_viewers_leave_a_thin_link_and_return_after_its_repair(seed, viewers, kbps):
    world = with_thin_link(World(viewers, seed), kbps)
    world.run(45)
    assert world.share(JIO, lambda viewer: viewer.kbps >= 700) >= 0.9
    world.run(400)
    assert world.share(JIO, lambda viewer: viewer.kbps >= 300) == 1
    assert 0 < world.share_at("mumbai") < 1
    world.links.clear()
    world.run(300)
    assert world.share_at("mumbai") == 1
    assert (most_moves(world, JIO), most_moves(world, AIRTEL, PUNE)) == (2, 0)
    assert {name for name, _ in world.steps} == {"mumbai-1"}


@pytest.mark.parametrize(
    ("viewers", "bandwidth_kbps", "steps"), [(200, 10**5, 0), (110, 10**5, 1), (200, 0, 1)]
)
def test_no_reroute_begins_where_a_full_link_explains_the_trouble(viewers, bandwidth_kbps, steps):
    load = Report(1, Load(viewers, 0, 0, 100, 100, 0, bandwidth_kbps=bandwidth_kbps), 0.0)
    cluster = view(dataclasses.replace(node("mumbai", zone="mumbai"), load=load), node("pune", zone="pune"))
    paths = sum_paths(with_thin_link(World(), 50).play())
    planner = ReroutePlanner("mumbai", 16, 1.0)
    assert sum(len(planner.plan(cluster, paths, {}, [], now)) for now in (0, 5)) == steps


def test_a_few_try_first_and_a_few_stay():
    world = with_thin_link(World(), 50)
    world.run(200)
    assert [len(step.staying) for _, step in world.steps] == [15, 14, 12, 8, 1]
    assert (
        world.steps[0][1].describe()
        == "100% of the viewers of jio in mumbai stalled or slowed down at mumbai; 6% try pune"
    )
    assert "; 94% moved to pune, which helped (" in world.reroutes[JIO].describe()


def test_another_node_acts_if_the_first_does_not():
    world = with_thin_link(World())
    del world.planners["mumbai-1"]
    world.run(60)
    assert world.share_at("pune") > 0.8


def test_with_a_bad_last_mile_only_a_few_try_and_all_stay():
    world = World()
    world.last_miles[JIO] = 250
    world.run(500)
    assert world.share(JIO, lambda viewer: viewer.moves > 0) < 0.1
    assert world.share_at("mumbai") == 1
    assert (
        world.reroutes[JIO]
        .describe()
        .endswith(
            "pune did not help (250 against 250 kbit/s); delhi did not help (250 against 250 kbit/s); "
            "100% stay, because no other path is better"
        )
    )


def test_the_second_zone_is_tried_if_the_first_is_no_better():
    world = with_thin_link(with_thin_link(World()), 10, zone="pune")
    world.run(90)
    assert (world.share_at("pune"), world.share_at("delhi") > 0.8) == (0, True)


def test_a_cdn_takes_them_if_no_zone_has_room_and_gives_them_back():
    world = with_thin_link(World())
    world.capacities, world.cdns = {"mumbai": 1000, "pune": 170}, ["other"]
    world.run(60)
    assert world.share_at("cdn:other") > 0.8
    world.links.clear()
    world.run(300)
    assert world.share_at("mumbai") == 1


@pytest.mark.parametrize(
    ("rooms", "trial"),
    [((1, 6), {"delhi": 6}), ((6, 1), {"pune": 6}), ((6, 6), {"pune": 6}), ((8, 16), {"pune": 8})],
)
def test_a_trial_goes_to_the_nearest_zone_where_most_of_it_fits(rooms, trial):
    paths = {NetworkPath(JIO, "mumbai"): PathStats(16)}  # a group is one viewer, and a trial takes eight
    loads = {zone: ZoneLoad(80 - room, 100) for zone, room in zip(("pune", "delhi"), rooms, strict=True)}
    seen = Situation(paths, {(JIO, "mumbai")}, loads, list(loads), {}, 0)
    assert groups_by_zone(next_step(Reroute(JIO, "mumbai", 16, 0, 0, 100), seen)) == trial


def test_zones_take_only_what_fits_also_of_two_places_at_once():
    world = with_thin_link(with_thin_link(World(), 50), 50, AIRTEL)
    world.add(("delhi", "jio"), 200)
    world.capacities = {"mumbai": 1000, "pune": 360, "delhi": 400}
    world.run(200)
    assert all(0.7 < world.highest_loads[zone] < 0.9 for zone in ("pune", "delhi"))
    assert world.reroutes[JIO].describe().endswith("stay, because no other zone has room")


def test_a_zone_gets_its_room_back_for_its_own_viewers():
    world = with_thin_link(World(), 50)
    world.run(60)
    world.add(PUNE, 600)
    world.run(90)
    assert world.load("pune") < 1
    assert world.share_at("mumbai") < 0.1


@pytest.mark.parametrize("fault", ["lost", "thin"])
def test_viewers_leave_a_target_that_fails(fault):
    world = with_thin_link(World(), 10)
    world.run(60)
    if fault == "lost":
        del world.capacities["pune"]
    else:
        with_thin_link(world, 100, zone="pune")
    world.run(90)
    assert world.share_at("delhi") > 0.8


def test_returns_that_cause_stalls_become_rare_and_affect_few():
    world = with_thin_link(World(160, ladder=(3000,)), 800)
    world.run(3600)
    assert 1 <= world.reroutes[JIO].relapses <= 6
    assert world.share(JIO, lambda viewer: viewer.moves > 2) < 0.25


def situation(reroutes, viewers, *, home_kbps=300, is_bad=True, now=1000):
    """All have followed the reroutes. A group has 10 viewers, and a zone has room for 1,000."""
    paths = {}
    for reroute in reroutes:
        at_targets = [(target.source, target.groups, 3000) for target in reroute.used]
        for zone, groups, kbps in [(reroute.bad_zone, reroute.staying, home_kbps), *at_targets]:
            count = 10 * len(groups)
            paths[NetworkPath(reroute.place, zone)] = PathStats(count, count, log_kbps=count * math.log(kbps))
    bad = {(reroute.place, reroute.bad_zone) for reroute in reroutes if is_bad}
    loads = {zone: ZoneLoad(count, 1000) for zone, count in ({"mumbai": 500, "goa": 500} | viewers).items()}
    return Situation(
        paths, bad, loads, ["pune", "delhi"], {reroute.place: reroute for reroute in reroutes}, now
    )


def groups_by_zone(reroute):
    return {target.source: len(target.groups) for target in reroute.used}


@pytest.mark.parametrize(("viewers", "groups"), [(740, 11), (1010, 5)])
def test_zones_that_act_at_once_share_the_room_or_the_excess_of_a_target(viewers, groups):
    both = HALF_MOVED, replace(HALF_MOVED, place=("goa", "jio"), bad_zone="goa")
    seen = situation(both, {"pune": viewers})
    assert [groups_by_zone(next_step(reroute, seen)) for reroute in both] == [{"pune": groups}] * 2


@pytest.mark.parametrize(("viewers", "zone"), [(780, "goa"), (730, "delhi")])
def test_a_second_trial_goes_to_the_nearest_zone_with_room_for_the_rest(viewers, zone):
    seen = situation([HALF_MOVED], {"pune": 800, "delhi": viewers})._replace(choices=["pune", "delhi", "goa"])
    assert groups_by_zone(next_step(HALF_MOVED, seen)) == {"pune": 8, zone: 2}


def test_a_group_goes_from_a_full_target_straight_to_the_next():
    step = next_step(HALF_MOVED, situation([HALF_MOVED], {"pune": 960, "delhi": 0}))
    assert (groups_by_zone(step), step.staying) == ({"pune": 7, "delhi": 1}, HALF_MOVED.staying)


def test_a_full_target_does_not_overfill_the_bad_zone():
    step = next_step(AT_TWO, situation([AT_TWO], {"pune": 1010, "delhi": 790, "mumbai": 980}))
    assert groups_by_zone(step) == {"pune": 5, "delhi": 8}


def test_a_full_target_does_not_undo_a_paused_return():
    paused = replace(AT_TWO, phase=Phase.RETURNING)
    step = next_step(paused, situation([paused], {"pune": 960, "delhi": 100}, is_bad=False))
    assert (step.phase, groups_by_zone(step)) == (Phase.RETURNING, {"pune": 7, "delhi": 8})


@pytest.mark.parametrize(
    ("viewers", "groups"), [(960, {"pune": 7, "delhi": 7}), (500, {"pune": 8, "delhi": 6})]
)
def test_the_return_begins_soon_after_a_late_move_and_at_a_full_target(viewers, groups):
    reroute = replace(AT_TWO, changed_at=970, relapses=1, left_at=880)
    step = next_step(
        reroute, situation([reroute], {"pune": viewers, "delhi": 100}, home_kbps=3000, is_bad=False)
    )
    assert (step.phase, groups_by_zone(step)) == (Phase.RETURNING, groups)


def test_a_paused_return_tries_a_new_target_and_stays_paused():
    reroute = replace(HALF_MOVED, phase=Phase.RETURNING)
    for viewers, has_helped in ((960, None), (950, True)):
        reroute = next_step(reroute, situation([reroute], {"pune": viewers, "delhi": 100}, is_bad=False))
        assert (reroute.phase, groups_by_zone(reroute)) == (Phase.RETURNING, {"pune": 7, "delhi": 1})
        assert reroute.target_at("delhi").has_helped is has_helped


def test_a_target_makes_room_before_its_own_viewers_return():
    own = Reroute(PUNE, "pune", 16, 0, 0, 80, Phase.RETURNING, AT_TWO.targets[1:])
    assert groups_by_zone(next_step(HALF_MOVED, situation([HALF_MOVED, own], {"pune": 940}))) == {"pune": 6}


@pytest.mark.parametrize("trials", [(), (Target("delhi", (7,)),)])
def test_fast_polls_end_if_a_slow_path_cannot_be_left(trials):
    reroute = replace(HALF_MOVED, targets=(*HALF_MOVED.targets, *trials))
    seen = situation([reroute], {"pune": 800, "delhi": 800}, is_bad=False)
    seen.paths[JIO, "delhi"] = PathStats(10, 10, log_kbps=10 * math.log(300))
    assert (reroute.ttl_s(30), next_step(reroute, seen).ttl_s(30)) == (4, 10)


def test_what_hits_all_places_moves_nobody():
    world = World()
    world.last_miles = dict.fromkeys((JIO, AIRTEL, PUNE), 250)
    world.run(100)
    assert world.steps == []


@pytest.mark.parametrize(("poor", "addresses"), [(4, 4), (6, 24), (2000, 10_000)])
def test_a_few_viewers_on_bad_links_make_no_path_bad(poor, addresses):
    assert not PathStats(addresses, addresses, poor).is_bad(PathStats(0, 10 * addresses))


def test_a_zone_with_the_same_address_is_no_other_path():
    shared = {ZONE_URL_TAG: "https://cdn.example"}
    nodes = node("a", zone="a", tags=shared), node("b", zone="b", tags=shared), node("c", zone="c")
    assert other_zones(view(*nodes)) == ["c"]


def test_a_node_reports_rerouted_places_first_and_no_single_viewers():
    paths = {NetworkPath(("goa", f"isp-{number}"), ""): PathStats(50, 50, 2) for number in range(20)}
    paths |= {NetworkPath(place, ""): PathStats(4, 4, 4) for place in (JIO, AIRTEL)}
    first, *rest = path_reports(paths, [JIO], 5)
    assert (first.isp, first.poor, len(rest)) == ("jio", 4, PATHS_TOLD - 1)
    assert {(report.zone, report.poor) for report in rest} == {("goa", 0)}


@pytest.mark.parametrize("shards", [16, 40])
def test_steering_keeps_a_new_viewer_where_routing_has_sent_them(shards):
    for number in range(200):
        address = f"10.1.0.{number}"
        zone = HALF_MOVED.zone_for(address, "mumbai")
        shard = HALF_MOVED.shard_for(Shard(zone, number % shards), address)
        assert (shard.zone, shard.number < shards) == ("mumbai", True)
        assert (HALF_MOVED.target_of(shard.number) is None) == (zone == "mumbai")
        assert HALF_MOVED.shard_for(Shard("delhi", 3), address) == Shard("delhi", 3)


def test_a_place_and_its_zone_count_as_moved_while_a_group_is_elsewhere():
    assert moved_places({JIO: HALF_MOVED}) == {JIO, ("mumbai", "")}
    assert not moved_places({JIO: replace(HALF_MOVED, phase=Phase.STAYING, targets=())})


def test_the_stored_form_opens_and_others_are_ignored():
    body = (
        '[["mumbai","jio"],"mumbai",16,0,0,80,"moved",[["pune",[8,9,10,11,12,13,14,15],true,2400,300]],0,0]'
    )
    assert (*REROUTES.write(HALF_MOVED), REROUTES.parse("reroute/mumbai/jio", body)) == (
        "reroute/mumbai/jio",
        body,
        HALF_MOVED,
    )
    assert [
        REROUTES.parse("reroute/mumbai/jio", text) for text in ("", "{}", body.replace(",16,", ",0,"))
    ] == [None] * 3


def test_a_suspect_target_keeps_its_viewers():
    statuses = {"a": Status.ALIVE, "b": Status.SUSPECT, "c": Status.UNREACHABLE}
    cluster = view(*(node(name, zone=name, status=status) for name, status in statuses.items()))
    assert (other_zones(cluster), list(zone_loads(cluster, 1.0))) == (["b"], ["a", "b"])
