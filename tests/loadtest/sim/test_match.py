"""Simulated matches: every scenario in its short form, and faults in routing that must be noticed."""

import random
from dataclasses import replace
from datetime import date
from functools import cache

import orjson
import pytest
from click.testing import CliRunner
from msgspec import structs

from edge.decide.routing.query import RouteQuery
from edge.decide.routing.table import route
from edge.demo.cities import CITIES
from edge.model import Load, Status
from edge.state.reports import Report
from edge.state.view import ClusterView, NodeView
from loadtest.load.report.files import holds
from loadtest.load.scenario.load import FOLDER, load, names
from loadtest.simulations.match.command import sim_command
from loadtest.simulations.match.fleet import create_fleet
from loadtest.simulations.match.gossip_delays import measured_delays
from loadtest.simulations.match.recorder import thin
from loadtest.simulations.match.report import create_report, round_value
from loadtest.simulations.match.routing import ProductionRouter
from loadtest.simulations.match.run import SHORT_NODES, Run, Setting
from loadtest.simulations.match.views import RouterView

ZONES = [one.name for one in CITIES]
DAY = date(2026, 1, 1)


def play(name, router=None, *, seed=1, view_age_s=None):
    run = Run(Setting(load(name), SHORT_NODES, seed, measured_delays(view_age_s), short=True), router)
    assert sum(1 for _ in run.play()) == run.seconds
    return run


@cache
def played(name):
    return play(name)


def missed(run):
    return {one["figure"] for one in create_report(run, DAY)["verdicts"] if not one["holds"]}


def figures(run):
    return run.recorder.figures(run.heal_s())


def series(run, *names):
    return zip(*(run.recorder.series[name] for name in names), strict=True)


@pytest.mark.parametrize("name", names())
def test_scenario_is_as_expected(name):
    run = played(name)
    assert run.seconds <= 600  # so that it takes a second or two
    assert not missed(run)


def ignore_load(view, query, _pending, _viewers):
    """Faulty routing: all nodes seem to have no viewers."""
    nodes = [
        replace(one, load=Report(one.load.version, structs.replace(one.load.value, streams=0, kbps=0), 0.0))
        for one in view.whole.nodes
        if one.load
    ]
    answer = route(replace(view.whole, nodes=tuple(nodes)), query, {})
    return answer.node if answer else None


def ignore_status(view, query, _pending, _viewers):
    """Faulty routing: dead and draining nodes get viewers, too."""
    return min(view.in_zone(query.zone).nodes, key=lambda one: (one.ratio, one.name)).name


@pytest.mark.parametrize("name", ["world-cup-final", "flash-crowd"])
def test_routing_that_ignores_load_is_noticed(name):
    assert missed(play(name, ignore_load)) & {"balance", "load-max"}


def test_routing_to_dead_nodes_is_noticed():
    assert "to-dead" in missed(play("rolling-update", ignore_status))


def test_same_seed_gives_the_same_report():
    first, again, other = (
        orjson.dumps(create_report(play("toss-to-toss", seed=seed), DAY)) for seed in (1, 1, 2)
    )
    assert first == again
    assert first != other


def test_no_viewer_is_refused_when_a_star_is_out_and_all_stay():
    run = played("star-out-audience-stays")
    assert not run.degradation.changes
    assert figures(run)["refused"] == 0


def test_only_the_cut_off_zone_degrades():
    changes = played("monsoon-mumbai").degradation.changes
    assert [one.zone for one in changes if "fills fail" in one.reason and one.after == 2] == ["mumbai"]
    # An override brings the other zones to the level that Mumbai already has; its end is a change in all.
    assert {one.zone for one in changes if "operator" in one.reason} == {*ZONES} - {"mumbai"}
    assert sum("the override ended" in one.reason for one in changes) == len(ZONES)


def test_failing_origin_degrades_all_zones_and_moves_nobody():
    found = figures(played("origin-outage"))
    assert found["zones-degraded"] == len(ZONES)
    assert found["stale-s"] > 0
    assert found["moved"] == 0


def test_dead_node_gets_viewers_only_until_its_death_is_known():
    run = played("toss-to-toss")
    killed_s = next(one.at_s for one in run.scenario.fault)
    known_s = killed_s + run.setting.delays.death_s + 1
    to_dead = list(series(run, "t_s", "to_dead"))
    assert sum(count for at_s, count in to_dead if killed_s <= at_s < known_s) > 0
    assert sum(count for at_s, count in to_dead if at_s >= known_s) == 0
    assert figures(run)["moved"] > 0


def test_older_views_overload_nodes():
    recent, old = (figures(play("rolling-update", view_age_s=age_s))["load-max"] for age_s in (0.2, 5.0))
    assert old > recent + 0.05


def random_view(rng):
    nodes, streams_max = [], rng.choice((200, 1000, 1400))
    for member in create_fleet(30, 1000).members:
        health, level = rng.choice((100, 100, 100, 0)), rng.choice((0, 0, 0, 1, 3, 4))
        status = rng.choice((Status.ALIVE, Status.ALIVE, Status.ALIVE, Status.UNREACHABLE))
        value = Load(rng.randrange(streams_max), 0, 0, 1000, health, 0, level)
        nodes.append(NodeView(structs.replace(member, status=status), Report(1, value, 0.0)))
    return ClusterView(1, "edge-0", tuple(nodes))


@pytest.mark.parametrize("seed", range(40))
def test_simulated_routing_equals_that_of_production(seed):
    rng = random.Random(seed)
    view, router = random_view(rng), ProductionRouter()
    for zone in ZONES:
        for new in (True, False):
            pending = {one.name: rng.randrange(100) for one in view.nodes if rng.random() < 0.3}
            query = RouteQuery("/live/hi/main.m3u8", zone, new)
            answer = route(view, query, pending)
            assert router(RouterView.of(view), query, pending, 1) == (answer.node if answer else None)


def test_capacities_fit_the_viewers_of_each_city():
    assert {*create_fleet(300, 250_000).capacity.tolist()} == {250_000}
    small = create_fleet(8, 1000)
    # Pune and Ahmedabad, with a tenth of the viewers, have no node.
    assert small.capacity[small.zone == 0].sum() == pytest.approx(0.28 / 0.9 * 8000, rel=0.01)


def test_long_series_keep_their_worst_values():
    long = {"t_s": [float(one) for one in range(28_800)], "load_max": [0.5] * 28_800}
    long["load_max"][12_345] = 1.5
    short = thin(long)
    assert len(short["t_s"]) == len(short["load_max"]) <= 2000
    assert max(short["load_max"]) == 1.5


def test_values_have_six_digits():
    assert [round_value(one) for one in (1 / 3, 123_456_789.0, 7)] == [0.333333, 123_457_000.0, 7]


def test_command_writes_a_report_and_fails_if_an_expectation_is_missed(tmp_path):
    result = CliRunner().invoke(sim_command, ["toss-to-toss", "--short", "--out", str(tmp_path)])
    assert result.exit_code == 0, result.output
    assert "hit-ratio" in result.output
    report = orjson.loads((tmp_path / "report.json").read_bytes())
    assert holds(report)
    assert len(report["per_node"]) == SHORT_NODES
    assert report["hottest"][0]["path"].startswith("/live/")
    stricter = (FOLDER / "toss-to-toss.toml").read_text().replace("value = 0.999", "value = 1.0")
    (tmp_path / "strict.toml").write_text(stricter)
    options = ["--short", "--out", str(tmp_path)]
    result = CliRunner().invoke(sim_command, [str(tmp_path / "strict.toml"), *options])
    assert result.exit_code == 1
    assert "MISSED" in result.output


def egress_by_s(name):
    """For each viewer."""
    return {
        at_s: gbps / viewers for at_s, gbps, viewers in series(played(name), "t_s", "egress_gbps", "viewers")
    }


def test_lost_packets_and_an_override_reduce_the_bitrate():
    egress = egress_by_s("monsoon-mumbai")
    assert egress[400] < 0.85 * egress[299]
    assert egress[620] < 0.95 * egress[400]  # Delhi is capped


def test_failing_origin_caps_no_bitrate():
    egress = egress_by_s("origin-outage")
    assert egress[390] == pytest.approx(egress[299])


@pytest.mark.sim
@pytest.mark.parametrize(("bandwidth", "is_enough"), [(0.6, True), (0.1, False)])
def test_the_final_refuses_nobody_while_the_lowest_bitrate_fits(bandwidth, is_enough):
    run = Run(
        Setting(
            load("world-cup-final"), SHORT_NODES, 1, measured_delays(None), short=True, bandwidth=bandwidth
        )
    )
    assert sum(1 for _ in run.play()) == run.seconds
    found = figures(run)
    assert (found["refused"] == 0, found["peak"] > 0.99) == (is_enough, is_enough)
    assert 700 < found["peak-kbps"] < 1230 if is_enough else found["peak-kbps"] < 330
