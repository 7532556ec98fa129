import time
from collections import Counter
from contextlib import aclosing
from types import SimpleNamespace

import pytest
from click.testing import CliRunner

from loadtest.checks.bench import command, kickoff, limits
from loadtest.checks.bench.rows import rows_about
from loadtest.checks.bench.servers import run_server
from loadtest.checks.bench.servers.paced_origin import SEGMENT_S
from loadtest.checks.bench.viewers import players
from loadtest.checks.bench.viewers.cpu_limit import cpu_limit
from loadtest.checks.bench.viewers.players import Players, Results
from wait import until


def missed(figures):
    return [row.id.removeprefix(".") for row in rows_about("", "", *figures) if row.holds is False]


@pytest.mark.parametrize(
    ("change", "expected"),
    [
        ({}, []),
        ({"running": Results(arrivals=100, smooth=98)}, ["running"]),
        ({"newcomers": Results(arrivals=2, sessions=0, answers_s=[0.1, 0.1])}, ["admitted"]),
        ({"newcomers": Results(arrivals=2, sessions=1, answers_s=[0.1, 2.1])}, ["answer.late"]),
        (
            {"newcomers": Results(arrivals=2, sessions=1, answers_s=[0.1], unanswered_s=[0.1])},
            ["answer.late"],
        ),
        ({"later": Results(arrivals=10, sessions=10, smooth=9)}, ["after.playing"]),
    ],
)
def test_each_fault_in_a_rush_misses_its_target(change, expected):
    good = {
        "running": Results(arrivals=100, smooth=99),
        "newcomers": Results(arrivals=2, sessions=1, answers_s=[0.1, 2.0]),
        "later": Results(arrivals=10, smooth=10),
    }
    assert missed(kickoff.judge(**good | change)) == expected


@pytest.mark.parametrize(("after_s", "ratio"), [([0.05], 1), ([0] * 49 + [10], 4), ([], 80)])
def test_slowdown_counts_slow_and_missing_responses(after_s, ratio):
    assert kickoff.slowdown([0.001], after_s) == pytest.approx(ratio)


def test_limit_holds_only_if_all_of_the_load_is_served_in_time():
    assert limits.faults_of(Results(arrivals=9, smooth=9)) == 0
    assert limits.faults_of(Results(arrivals=9, smooth=8)) == 1
    assert limits.faults_of(Results(arrivals=9, smooth=8, stalls=3)) == 3
    assert limits.faults_of(Results(arrivals=9, smooth=9, failures=Counter({"status 502": 2}))) == 2
    assert limits.faults_of(Results(arrivals=9, refused=Counter({"status 503": 9}))) == 9


@pytest.mark.parametrize("is_unified", [False, True])
def test_row_without_a_cpu_limit_says_so_and_stores_nothing(tmp_path, monkeypatch, is_unified):
    def measure():
        with cpu_limit(tmp_path):
            yield

    if is_unified:
        (tmp_path / "cgroup.controllers").touch()
    files = list(tmp_path.iterdir())
    monkeypatch.setattr(command, "ROWS", {"serve.a": measure})
    result = CliRunner().invoke(command.bench_command, ["--out", str(tmp_path)])
    assert result.exit_code == 0
    assert "not measured: " in result.output
    assert list(tmp_path.iterdir()) == files


@pytest.mark.parametrize(("waited_s", "smooth"), [(0, 1), (600, 0)])
async def test_viewer_who_leaves_while_a_segment_is_overdue_has_stalled(monkeypatch, waited_s, smooth):
    with run_server("paced_origin", "64", "0") as origin:
        now = time.time()
        monkeypatch.setattr(players, "time", SimpleNamespace(time=lambda: now, monotonic=time.monotonic))
        async with aclosing(Players(lambda: f"{origin}/live/match/main.m3u8", tracks="v")) as group:
            await group.add(1, 0)
            await until(lambda: group.results.played_s >= SEGMENT_S / 2)
            now += waited_s
    assert group.results.smooth == smooth
    assert bool(group.results.stalls) != smooth
    assert len(group.results.answers_s) == 1
