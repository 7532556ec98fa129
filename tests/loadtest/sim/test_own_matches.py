"""Simulated matches of users: their cities and curves, and what the report says of capacity and methods."""

from datetime import date

import orjson
import pytest
from click.testing import CliRunner
from rich.console import Console

from edge.model import ConfigError
from loadtest.load.scenario.audience import cities_of, city_shares
from loadtest.load.scenario.load import parse
from loadtest.simulations.match import capacity
from loadtest.simulations.match.command import create_setting, sim_command, simulate
from loadtest.simulations.match.packet_windows import measure_window
from loadtest.simulations.match.report import create_report

DERBY = """\
for_s = 60
fleet = { nodes = 5, capacity = 1000 }
[audience]
peak = 2000
start = 1
cities = { london = 0.6, paris = 0.4 }
"""
LONDON = '[[audience.city]]\nname = "london"\nlat = 51.5\nlon = -0.1\nisp = "bt"\nregion = "uk"\n'
CUT = '[[fault]]\nkind = "cut"\nat_s = 10\nfor_s = 30\nzones = ["paris"]\n'


@pytest.fixture(autouse=True)
def costs(monkeypatch):
    """A viewer at 2 Mb/s costs 100 µs for requests and as much for bytes, so 16 cores serve 64,000."""
    values = {"serve.viewers.live.cmcd.time": 100.0, "serve.nginx.rate": 25_000.0}
    monkeypatch.setattr(capacity, "measured", lambda: values)


def report_of(text):
    run = simulate(create_setting(parse(text, "derby.toml"), packets=False), Console(quiet=True))
    return create_report(run, date(2026, 1, 1))


def test_own_cities_replace_the_built_in_ones():
    audience = parse(DERBY + LONDON, "derby.toml").audience
    assert city_shares(audience) == {"london": 0.6, "paris": 0.4}
    london, paris = cities_of(audience)
    assert (london.lat, london.isp, london.region, paris.isp) == (51.5, "bt", "uk", "paris")


def test_fault_hits_an_own_city():
    report = report_of(DERBY + LONDON + CUT)
    assert [one["zone"] for one in report["per_node"]].count("paris") == 2
    assert max(report["series"]["level_paris"]) > max(report["series"]["level_london"])
    cut = create_setting(parse(DERBY + LONDON + CUT, "derby.toml")).windows[0]
    figures = measure_window(cut)
    assert (figures.reached, figures.seen_s is None) == (3, False)


@pytest.mark.parametrize(
    ("text", "message"),
    [
        (DERBY.replace("paris", "dehli"), r"no 'dehli'; did you mean delhi\? If it is another city, add"),
        (DERBY.replace("paris", "Mumbai"), r"no 'Mumbai'; did you mean mumbai\?"),
        (DERBY.replace("paris", '"New York"'), r"'New York' cannot be the name of a zone"),
        (DERBY.replace("0.4", "0.3"), r"add up to 0\.9; with cities of your own, name all"),
        (DERBY + CUT.replace("paris", "mumbai"), r"no 'mumbai'; known are london, paris"),
        (DERBY + LONDON.replace("london", "londn"), r"'londn' has no viewers; .*did you mean london"),
        (DERBY + LONDON.replace("lon = -0.1", ""), r"has only one coordinate"),
        (DERBY.replace("start = 1", ""), r"has no viewers at any time"),
    ],
)
def test_mistakes_are_refused(text, message):
    with pytest.raises(ConfigError, match=message):
        parse(text, "derby.toml")


def test_described_city_may_resemble_a_built_in_one():
    text = DERBY.replace("paris", "puno") + '[[audience.city]]\nname = "puno"'
    assert "puno" in city_shares(parse(text, "derby.toml").audience)


def test_fewer_nodes_than_cities_have_their_whole_capacity():
    report = report_of(DERBY.replace("nodes = 5", "nodes = 3").partition("cities")[0])
    assert report["capacity"] == pytest.approx(3000, abs=2)


def test_capacity_above_the_measured_one_is_named():
    assert report_of(DERBY)["notes"] == []
    (note,) = report_of(DERBY.replace("capacity = 1000", "capacity = 8000, cores = 1"))["notes"]
    assert "assumes 8,000 viewers" in note
    assert "about 4,000 viewers at 2,000 kb/s. It takes 2.0 times" in note


def test_expectation_about_real_viewers_is_named_as_not_checked():
    report = report_of(DERBY + '[[expect]]\nfigure = "stall-share"\nop = "<="\nvalue = 0.01')
    assert report["verdicts"] == []
    assert report["notes"] == ["Not checked, because only the load test has these figures: stall-share."]


def test_load_is_marked_as_clipped_only_if_nodes_reach_their_limit():
    enough, full = (report_of(DERBY.replace("2000", peak))["figures"] for peak in ("2000", "6000"))
    assert (enough["load-max"]["method"], full["load-max"]["method"]) == ("simulated", "clipped")
    assert full["refused"]["value"] > 0


def test_command_plays_a_csv_file_on_measured_nodes_beside_round_robin(tmp_path):
    (tmp_path / "ccv.csv").write_text("time,viewers\n19:30,200 K\n19:31,400 K\n19:32,400 K\n")
    result = CliRunner().invoke(sim_command, [str(tmp_path / "ccv.csv"), "--out", str(tmp_path)])
    assert result.exit_code == 0, result.output
    report = orjson.loads((tmp_path / "report.json").read_bytes())
    assert [one["capacity"] for one in report["per_node"]] == [64_000] * 9
    assert report["series"]["viewers"][30] == pytest.approx(300_000, rel=0.02)
    assert report["series"]["round_robin_load_max"] != report["series"]["load_max"]
    page = (tmp_path / "report.html").read_text("utf-8")
    for text in (result.output, page):
        assert f"{report['round_robin']['figures']['load-max']['value']:.6g}" in text
        assert "Capacity is extrapolated from measured costs" in text
    assert f"(formula) </span>{report['figures']['hit-ratio']['value']:.6g}" in page
