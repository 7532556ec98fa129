import json
from contextlib import aclosing
from pathlib import Path

import pytest
from click.testing import CliRunner
from prometheus_client.parser import text_string_to_metric_families

from edge.model import ConfigError
from loadtest.checks.bench import command
from loadtest.checks.bench.gossip_feed import GossipFeed
from loadtest.checks.bench.metrics import COST_MAX_MS, NODES, SIZE_MAX_KB, scrape_busy_node
from loadtest.checks.bench.readme import with_figures
from loadtest.checks.bench.records import compression_ratio, record_size
from loadtest.checks.bench.rows import Row, format_row
from loadtest.checks.bench.servers import run_server
from loadtest.checks.bench.servers.paced_origin import SEGMENT_S
from loadtest.checks.bench.summary import summary_ids
from loadtest.checks.bench.viewers.players import Players
from loadtest.simulations.match.measured import measured
from wait import until


def test_row_meets_its_target():
    assert Row("a", "x", 0.5, "", 0.95, lower_is_better=False).holds is False
    assert Row("a", "x", 1.0, "B").holds is None
    assert "MISSED" in format_row(Row("a", "x", 121.0, "B", 120.0))


def test_measuring_some_rows_keeps_the_others(tmp_path, monkeypatch):
    first, second = Row("gossip.a", "one figure", 1.0, "B", 2.0), Row("serve.b", "another", 3.0, "ms", 2.0)
    monkeypatch.setattr(command, "ROWS", {"gossip.a": lambda: [first], "serve.b": lambda: [second]})
    for rows in ([], ["gossip"]):
        result = CliRunner().invoke(command.bench_command, [*rows, "--out", str(tmp_path)])
        assert result.exit_code == 0, result.output
    entries = json.loads((tmp_path / "benchmarks.json").read_text())
    assert [(entry["id"], entry["holds"], entry["command"]) for entry in entries] == [
        ("gossip.a", True, "make bench ROWS=gossip.a"),
        ("serve.b", False, "make bench ROWS=serve.b"),
    ]
    table = (tmp_path / "BENCHMARKS.md").read_text()
    assert "| `serve.b` | another | 3 ms | ≤ 2 ms | **missed** |" in table


def test_summary_measures_only_its_rows_and_opens_the_page(tmp_path, monkeypatch):
    def measure(name):
        return lambda: [Row(id_, "x", 100.0, "") for id_ in [name, *summary_ids()] if id_.startswith(name)]

    monkeypatch.setattr(command, "ROWS", {name: measure(name) for name in command.ROWS})
    result = CliRunner().invoke(command.bench_command, ["summary", "--out", str(tmp_path)])
    assert result.exit_code == 0, result.output
    summary, _, rest = (tmp_path / "BENCHMARKS.md").read_text().partition("## All figures")
    assert "| 100 µs; plain nginx 100, Varnish 100 |" in summary
    assert "| about 510 |" in summary  # 12.8 cores; a viewer needs 2.5 of the 100 hits that a core serves
    assert "not measured" not in summary
    assert "serve.viewers.most" not in rest


def test_simulation_uses_the_stored_figures():
    entries = json.loads((Path(__file__).parents[2] / "docs/benchmarks.json").read_text("utf-8"))
    stored = {one["id"]: one["value"] for one in entries}
    assert measured() == {id_: stored[id_] for id_ in measured()}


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
async def test_scrape_of_a_busy_node_in_a_large_cluster_is_cheap():
    scrapes = await scrape_busy_node(NODES, 8)
    assert 1000 * min(scrapes.cpu_s) <= COST_MAX_MS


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


def test_readme_shows_the_stored_figures():
    root = Path(__file__).parents[2]
    readme = (root / "README.md").read_text("utf-8")
    entries = {one["id"]: one for one in json.loads((root / "docs/benchmarks.json").read_text("utf-8"))}
    assert with_figures(readme, entries) == readme
    entries["serve.nginx.rate"] |= {"value": 1234.4, "date": "2030-01-02"}
    assert "| the same with nginx | 1,234 per second | 2030-01-02 |\n\n" in with_figures(readme, entries)


async def test_paced_players_count_media_and_refusals():
    with run_server("paced_origin", "64", "0") as origin:
        urls = iter([f"{origin}/live/match/main.m3u8"] * 3 + [f"{origin}/missing"])
        async with aclosing(Players(lambda: next(urls))) as players:
            await players.add(4, 0)
            await until(lambda: players.results.played_s >= 3 * SEGMENT_S and players.results.refused)
            await until(lambda: players.results.sessions == 3)
    assert (players.results.refused, players.results.failures) == ({"status 404": 1}, {})
