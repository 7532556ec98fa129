"""Whether a drive has met its expectations."""

from collections import Counter
from collections.abc import Mapping, Sequence
from typing import Any

from loadtest.load.scenario.schema import Expect, Scenario

LATENESS_MAX_MS = 100.0  # a machine whose timers are later is too slow for its viewers
_VIEWERS_SHARE = 0.95  # of the requested viewers, who must watch at the peak


def scenario_expectations(
    scenario: Scenario, *, is_built_in: bool, defaults: Sequence[Expect] = ()
) -> tuple[dict[str, Any], ...]:
    """The `expect` of a report: those of a scenario, and the `defaults` for other figures.

    Those of built-in scenarios are for millions of viewers, so they are reported only.
    """
    named = [one.figure for one in scenario.expect]
    return (
        *(_expectation(one) for one in defaults if one.figure not in named),
        *(_expectation(one, reported_only=is_built_in) for one in scenario.expect),
    )


def _expectation(expect: Expect, *, reported_only: bool = False) -> dict[str, Any]:
    """An entry of a report's `expect`; with `reported_only`, a miss does not fail the run."""
    return {"figure": expect.figure, "op": expect.op, "value": expect.value, "told": reported_only}


def verdicts(report: Mapping[str, Any]) -> list[dict[str, Any]]:
    """A verdict for each entry of `expect`, and for each default whose figure is not among these.

    A figure that only a simulation has is reported only. One that the responses did not reveal is missed.
    """
    defaults = [
        _expectation(Expect("failed-outside", "==", 0)),
        _expectation(Expect("viewers-peak", ">=", _VIEWERS_SHARE * report["asked"])),
        _expectation(Expect("held-back", "==", 0), reported_only=True),
        _expectation(Expect("lateness-p99-ms", "<=", LATENESS_MAX_MS), reported_only=True),
    ]
    if cdn := report.get("cdn"):
        defaults.append(_expectation(Expect("cdn-mbps", "<=", cdn["max_mbps"])))
    given, figures = report.get("expect", []), _figures(report)
    named = [one["figure"] for one in given]
    # The better measure: at the top of a sharp peak, some viewers are still starting.
    if "failed-starts" in named:
        named.append("viewers-peak")
    every = []
    for one in (*given, *(one for one in defaults if one["figure"] not in named)):
        found = figures.get(one["figure"])
        holds = found is not None and Expect(one["figure"], one["op"], one["value"]).holds(found)
        every.append(
            one | {"found": found, "holds": holds, "told": one["told"] or one["figure"] not in figures}
        )
    return every


def _figures(report: Mapping[str, Any]) -> dict[str, float | None]:
    counts, origin, startup = Counter(report["counts"]), report["origin"], report["startup_ms"]
    viewers, failed_starts = max(report["series"]["viewers"], default=0), report["failed_starts"]
    return {
        "stall-share": report["stalls"]["share"],
        "failed-starts": failed_starts["count"],
        "startup-p90-s": startup["p90"] / 1000 if startup["count"] else None,
        "bitrate-kbps": report["bitrate_kbps"],
        "hit-ratio": report["hit_ratio"],
        "origin-offload": 1 - origin["share"] if origin else None,
        "peak": viewers / max(1, report["asked"]),
        "refused": counts["refused_sessions"],
        "refused-share": counts["refused_sessions"] / max(1, counts["sessions"]),
        "failed-outside": report["failed_outside"],
        "viewers-peak": viewers,
        "held-back": counts["held_back"],
        "lateness-p99-ms": report["lateness_ms"]["p99"],
        "cdn-mbps": report.get("cdn", {}).get("peak_mbps"),
    }
