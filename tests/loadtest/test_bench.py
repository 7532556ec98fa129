import json
from contextlib import aclosing
from pathlib import Path

import pytest
from click.testing import CliRunner
from prometheus_client.parser import text_string_to_metric_families

from edge.model import ConfigError
from loadtest.checks.bench import command
from loadtest.checks.bench.gossip_feed import GossipFeed
from loadtest.checks.bench.metrics import NODES, SIZE_MAX_KB, scrape_busy_node
from loadtest.checks.bench.page import benchmarks_page
from loadtest.checks.bench.records import compression_ratio, record_size
from loadtest.checks.bench.rows import Row, format_row
from loadtest.checks.bench.servers import run_server
from loadtest.checks.bench.servers.paced_origin import SEGMENT_S
from loadtest.checks.bench.sizing import (
    sizing_machines,
    with_sizing,
)
from loadtest.checks.bench.summary import summary_ids
from loadtest.checks.bench.viewers.players import Players
from loadtest.simulations.match.measured import measured
from speed import least_cpu_s
from wait import until

ROOT = Path(__file__).parents[2]
ENTRIES = json.loads((ROOT / "docs/benchmarks.json").read_text("utf-8"))
VALUES = {one["id"]: one["value"] for one in ENTRIES}


def test_row_meets_its_target():
    assert Row("a", "x", 0.5, "", 0.95, lower_is_better=False).holds is False
    assert Row("a", "x", 1.0, "B").holds is None
    assert "MISSED" in format_row(Row("a", "x", 121.0, "B", 120.0))


@pytest.mark.parametrize(
    ("figure", "unit"),
    [
        *(("three nodes: time", unit) for unit in ("s", "ms", "µs", "/s", "kB/s", "Gb/s", "minutes")),
        ("N=300, simulation: its duration", "s"),
        ("N=300, sim: processor time", "µs"),
        ("N=300, sim: processor time", "% of a core"),
    ],
)
def test_figure_that_depends_on_the_machine_cannot_have_a_target(figure, unit):
    assert Row("a", figure, 1.0, unit).holds is None
    with pytest.raises(ValueError, match=f"a has a target in '{unit}'"):
        Row("a", figure, 1.0, unit, 0)


@pytest.mark.parametrize(
    ("figure", "unit"), [("x", "times"), ("x", "requests"), ("x", "MB"), ("N=300, sim: time", "ms")]
)
def test_ratio_count_size_and_virtual_time_can_have_a_target(figure, unit):
    assert Row("a", figure, 1.0, unit, 2).holds


def test_measuring_some_rows_keeps_the_others(tmp_path, monkeypatch):
    first, second = Row("gossip.a", "one figure", 1.0, "B", 2.0), Row("serve.b", "another", 3.0, "MB", 2.0)
    monkeypatch.setattr(command, "ROWS", {"gossip.a": lambda: [first], "serve.b": lambda: [second]})
    for rows in ([], ["gossip"]):
        result = CliRunner().invoke(command.bench_command, [*rows, "--out", str(tmp_path)])
        assert result.exit_code == 0, result.output
    entries = json.loads((tmp_path / "benchmarks.json").read_text())
    assert [(entry["id"], entry["holds"], entry["command"]) for entry in entries] == [
        ("gossip.a", True, "make bench ROWS=gossip.a"),
        ("serve.b", False, "make bench ROWS=serve.b"),
    ]
    top = (tmp_path / "BENCHMARKS.md").read_text().partition("## Summary")[0]
    assert "## Missed targets: 1 of 2" in top
    assert "| `serve.b` | another | 3 MB | ≤ 2 MB | **missed** |" in top
    assert "gossip.a" not in top


def test_row_that_is_no_longer_measured_is_removed(tmp_path, monkeypatch):
    for id_ in ("gossip.a.old", "gossip.a.new"):
        monkeypatch.setattr(command, "ROWS", {"gossip.a": lambda id_=id_: [Row(id_, "x", 1.0, "")]})
        CliRunner().invoke(command.bench_command, ["--out", str(tmp_path)])
    assert [one["id"] for one in json.loads((tmp_path / "benchmarks.json").read_text())] == ["gossip.a.new"]


def test_summary_measures_only_its_rows_and_opens_the_page(tmp_path, monkeypatch):
    def measure(name):
        return lambda: [Row(id_, "x", 100.0, "") for id_ in [name, *summary_ids()] if id_.startswith(name)]

    monkeypatch.setattr(command, "ROWS", {name: measure(name) for name in command.ROWS})
    result = CliRunner().invoke(command.bench_command, ["summary", "--out", str(tmp_path)])
    assert result.exit_code == 0, result.output
    summary, _, rest = (tmp_path / "BENCHMARKS.md").read_text().partition("## All figures")
    assert "| 100 µs; plain nginx 100, Varnish 100 |" in summary
    assert "not measured" not in summary
    assert "sizing." not in rest


def test_simulation_uses_the_stored_figures():
    assert measured() == {id_: VALUES[id_] for id_ in measured()}


def test_unknown_row_is_an_error():
    error = CliRunner().invoke(command.bench_command, ["nothing"]).exception
    assert isinstance(error, ConfigError)
    assert "no row begins with nothing; rows are dns.final, " in str(error)


def test_node_record_is_small():
    """This is exact for the recording and dictionary in the repository."""
    sizes = {row.id: row for row in record_size()}
    assert sizes["gossip.record"].holds
    assert sizes["gossip.record.pods"].holds


def test_gossip_is_compressed_as_required():
    (row,) = compression_ratio()
    assert 0.1 < row.value <= row.target == 0.31


def test_node_applies_the_loads_that_it_receives():
    feed = GossipFeed(50, 1000.0, 0.0)
    for step in range(200):
        feed.send_until(step / 200)
    assert 950 <= feed.applied == feed.sent


@pytest.mark.speed  # processor time is real, also where the clock is virtual
@pytest.mark.nightly
async def test_scrape_of_a_busy_node_in_a_large_cluster_costs_less_than_parsing_it():
    scrapes = await scrape_busy_node(NODES, 8)
    assert min(scrapes.cpu_s) <= least_cpu_s(lambda: list(text_string_to_metric_families(scrapes.text)))


async def test_scrape_of_a_busy_node_in_a_large_cluster_is_small():
    scrapes = await scrape_busy_node(NODES, 1)
    assert 20 < len(scrapes.text.encode()) / 1000 < SIZE_MAX_KB
    families = {one.name: one.samples for one in text_string_to_metric_families(scrapes.text)}
    assert sum(one.value for one in families["edge_members"]) == NODES
    assert len(families["edge_redirects"]) == NODES - 1
    # Zones and providers with few sessions are left out.
    assert 32 < len(families["edge_quality_sessions"]) <= 64
    assert len(families["edge_schedule_seconds_until"]) == 40
    assert sum(one.value for one in families["edge_gossip_dropped"]) > 0
    assert sum(one.value for one in families["edge_schedule_zone_capacity_streams"]) > 1e6


@pytest.mark.parametrize("name", ["README.md", "docs/sizing.md"])
def test_capacity_in_the_manual_is_that_of_the_stored_figures(name):
    page = (ROOT / name).read_text("utf-8")
    machines = sizing_machines(ENTRIES)
    assert with_sizing(page, VALUES, machines) == page
    assert with_sizing(page, VALUES | {"sizing.viewers.balancer.2000": 1}, machines) != page
    assert with_sizing(page, VALUES, "another machine") != page


def test_sizing_names_each_machine_that_its_costs_are_from():
    entries = [
        {"id": "sizing.a", "machine": "2 cores of A, Python 3.11.7"},
        {"id": "sizing.b", "machine": "2 cores of A, Python 3.13.1"},
        {"id": "sizing.c", "machine": "8 cores of B, Python 3.11.7"},
        {"id": "gossip.ratio", "machine": "4 cores of C, Python 3.11.7"},
    ]
    assert sizing_machines(entries) == "2 cores of A and 8 cores of B"


def test_benchmarks_page_is_that_of_the_stored_figures():
    assert (ROOT / "docs/BENCHMARKS.md").read_text("utf-8") == benchmarks_page(ENTRIES)
    assert {one["command"].partition("=")[2] for one in ENTRIES} == command.ROWS.keys()


def test_a_failed_measurement_fails_the_command_after_the_others(tmp_path, monkeypatch):
    def fail():
        raise RuntimeError("requests have failed")

    monkeypatch.setattr(command, "ROWS", {"serve.a": fail, "serve.b": lambda: [Row("serve.b", "x", 1.0, "")]})
    result = CliRunner().invoke(command.bench_command, ["--out", str(tmp_path)])
    assert (result.exit_code, "serve.a failed" in result.output) == (1, True)
    assert [one["id"] for one in json.loads((tmp_path / "benchmarks.json").read_text())] == ["serve.b"]


def test_sizing_promises_no_more_than_was_run_without_a_fault():
    values = {
        "sizing.viewers.plain.2000": 1049,
        "sizing.viewers.plain.faults": 0,
        "sizing.viewers.balancer.2000": 399,
        "sizing.viewers.balancer.faults": 0,
        "sizing.viewers.tls.2000": 500,
        "sizing.viewers.tls.faults": 1,
        "sizing.renditions.main.load": 77,
        "sizing.renditions.main.faults": 0,
    }
    page = "".join(
        f"<!-- make bench: {name} -->\nold\n<!-- end -->\n" for name in ("viewers", "limits", "example")
    )
    page = with_sizing(page, values, "2 cores")
    assert "| 2 Mb/s | 790 | 2,000 | - | - | - |" in page
    assert "served 1,000 live viewers at 2 Mb/s, and its balancer 390 with TLS" in page
    assert "| watched renditions, in the main process | 1,500 |" in page


async def test_paced_players_count_media_and_refusals():
    with run_server("paced_origin", "64", "0") as origin:
        urls = iter([f"{origin}/live/match/main.m3u8"] * 3 + [f"{origin}/missing"])
        async with aclosing(Players(lambda: next(urls))) as players:
            await players.add(4, 0)
            await until(lambda: players.results.played_s >= 3 * SEGMENT_S and players.results.refused)
            await until(lambda: players.results.sessions == 3)
    assert (players.results.refused, players.results.failures) == ({"status 404": 1}, {})
