"""Comparisons of two reports."""

import orjson
import pytest
from click.testing import CliRunner

from edge.model import ConfigError
from loadtest.simulations.report.command import compare_command
from loadtest.simulations.report.compare import create_comparison, differences, pair
from reports import driven, simulated

pytestmark = pytest.mark.nightly


def run_command(tmp_path, a, b):
    for name, report in (("a", a), ("b", b)):
        (tmp_path / name).mkdir()
        (tmp_path / name / "report.json").write_bytes(orjson.dumps(report))
    return CliRunner().invoke(
        compare_command, [*(str(tmp_path / name) for name in "ab"), "--out", str(tmp_path)]
    )


def with_missed_balance():
    report = simulated()
    [verdict] = [one for one in report["verdicts"] if one["figure"] == "balance"]
    verdict |= {"found": 1.5, "holds": False}
    report["figures"]["balance"]["value"] = 1.5
    return report


def test_equal_reports(tmp_path):
    result = run_command(tmp_path, simulated(), simulated())
    assert result.exit_code == 0
    assert "All figures are equal" in result.output
    assert "All figures are equal" in (tmp_path / "compare.html").read_text()


def test_reports_of_two_seeds():
    a, b = pair(simulated(), simulated(seed=2))
    changed = {one.name: one for one in differences(a, b) if one.differs}
    assert "balance" in changed
    assert not any(one.newly_missed for one in changed.values())
    assert create_comparison(a, b) == create_comparison(a, b)


@pytest.mark.parametrize(
    ("name", "change", "verdict"),
    [
        ("balance", -0.1, "better"),
        ("balance", 0.01, "worse"),
        ("hit-ratio", -0.001, "worse"),
        ("peak", 0.1, ""),
    ],
)
def test_changes_are_better_or_worse(name, change, verdict):
    report = simulated()
    report["figures"][name]["value"] += change
    [changed] = [one for one in differences(*pair(simulated(), report)) if one.differs]
    assert (changed.name, changed.verdict) == (name, verdict)


def test_newly_missed_expectation_is_an_error(tmp_path):
    result = run_command(tmp_path, simulated(), with_missed_balance())
    assert result.exit_code == 1
    assert "B misses, but A meets: balance" in result.output


def test_newly_met_expectation_is_no_error(tmp_path):
    assert run_command(tmp_path, with_missed_balance(), simulated()).exit_code == 0


def test_reports_of_different_runs_are_refused():
    with pytest.raises(ConfigError, match="different kinds"):
        pair(simulated(), driven())
    with pytest.raises(ConfigError, match="different scenarios"):
        pair(driven(), driven() | {"scenario": "flash-crowd"})


def test_reports_of_a_drive():
    slower = driven()
    slower["latency_ms"]["segment"]["p99"] = 40.0
    [changed] = [one for one in differences(*pair(driven(), slower)) if one.differs]
    assert (changed.name, changed.verdict) == ("segment, 99%, ms", "worse")
