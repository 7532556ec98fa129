"""Simulated matches, for `serve.hits`, `serve.peak` and `scale.final`."""

import time
from collections.abc import Iterator
from datetime import UTC, datetime
from functools import cache
from typing import Any, NamedTuple

from rich.console import Console

from loadtest.checks.bench.rows import Row, rows_about
from loadtest.load.scenario.load import load
from loadtest.simulations.match.command import create_setting, simulate, simulate_round_robin
from loadtest.simulations.match.report import create_report

_SCENARIO = "world-cup-final"


class MeasuredMatch(NamedTuple):
    """The report of a match, and what it took to simulate it."""

    report: dict[str, Any]
    seconds: float


def hits() -> Iterator[Row]:
    """`serve.hits`: share of the viewers' requests that the requested node answered from its cache."""
    report = measure_match().report
    text = f"hit ratio, {_SCENARIO}, N={report['nodes']}, sim, by formula"
    yield Row("serve.hits", text, 100 * report["figures"]["hit-ratio"]["value"], "%", 99.9, False)


def peaks() -> Iterator[Row]:
    """`serve.peak`: the highest load of any node, beside that with round robin within each zone."""
    console = Console(stderr=True)
    for id_, name, ratio_max in (("crowd", "flash-crowd", 1.05), ("update", "rolling-update", 1.0)):
        run = simulate(create_setting(load(name), packets=False), console)
        own, other = (
            max(one.recorder.series["load_max"]) for one in (run, simulate_round_robin(run, console))
        )
        yield from rows_about(
            f"{name}, N={run.fleet.size}, sim",
            f"serve.peak.{id_}",
            ("edge", "highest load of a node", 100 * own, "%"),
            ("round-robin", "highest load of a node with round robin", 100 * other, "%"),
            ("ratio", "highest load of a node over that with round robin", own / other, "times", ratio_max),
        )


def final() -> Iterator[Row]:
    """`scale.final`: how long the simulation of a whole match takes, and whether the match is as expected."""
    match = measure_match()
    viewers, nodes = f"{match.report['peak'] / 1e6:.0f} million viewers", match.report["nodes"]
    text = f"{_SCENARIO}, {viewers} on N={nodes}, the whole match"
    missed = sum(not one["holds"] for one in match.report["verdicts"])
    yield Row("scale.final", f"{text}: duration of the simulation", match.seconds, "s")
    yield Row("scale.final.missed", f"{text}: missed expectations", missed, "of them", 0)


@cache
def measure_match() -> MeasuredMatch:
    """Simulate the match once for both rows."""
    start = time.monotonic()
    run = simulate(create_setting(load(_SCENARIO)), Console(stderr=True))
    report = create_report(run, datetime.now(UTC).date())
    return MeasuredMatch(report, time.monotonic() - start)
