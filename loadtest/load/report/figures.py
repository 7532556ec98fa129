"""The figures of a run, and how numbers are written."""

import math
from collections.abc import Iterator, Mapping
from typing import Any

from loadtest.load.report.reported_run import ReportedRun
from loadtest.load.report.wording import PERCENTILES, REQUESTS, WORDINGS, Wording, percentile

_HIGHER_IS_BETTER = ("hit-ratio", "origin-offload", "bitrate-kbps")
_LOWER_IS_BETTER = (
    "origin-per-segment",
    "balance",
    "load-max",
    "refused",
    "refused-share",
    "cut-off",
    "moved",
    "unserved-s",
    "stale-s",
    "to-dead",
    "level-max",
    "level-end",
    "zones-degraded",
    "heal-s",
)


def figure(value: object) -> str:
    """A number with six digits, or a whole one with separators above a thousand; "never" if there is none."""
    if value is None or (isinstance(value, float) and not math.isfinite(value)):
        return "never"
    if isinstance(value, bool) or not isinstance(value, int | float):
        return str(value)
    return f"{value:,.0f}" if abs(value) >= 1000 else f"{value:.6g}"


def figures(run: ReportedRun) -> dict[str, float | None]:
    """All figures of a run by name, in the order of its report."""
    if run.kind == "sim":
        return {name: one["value"] for name, one in run.report.get("figures", {}).items()}
    return dict(_drive_figures(run.report)) | {
        one["figure"]: one.get("found") for one in run.report["verdicts"] if one["figure"] in WORDINGS
    }


def meaning(run: ReportedRun, name: str) -> str:
    """What a figure means, if it is known."""
    return str(run.report.get("figures", {}).get(name, {}).get("means", ""))


def wording(run: ReportedRun, name: str) -> Wording:
    """Label and format of a figure. A simulation keeps the names of its scenario file, and is exact."""
    return Wording(name, figure, figure(None)) if run.kind == "sim" else WORDINGS.get(name, Wording(name))


def direction(name: str, operator: str = "") -> int:
    """1 if more is better, -1 if less is, 0 if neither; `operator` is that of the scenario's expectation."""
    if name in _HIGHER_IS_BETTER:
        return 1
    if name in _LOWER_IS_BETTER or name.startswith(("failed", "stall", "startup")) or name.endswith(", ms"):
        return -1
    return {"<=": -1, ">=": 1}.get(operator, 0)


def _drive_figures(report: Mapping[str, Any]) -> Iterator[tuple[str, float | None]]:
    if "failed_in_faults" in report:
        yield "failed requests during faults", report["failed_in_faults"]
    if "failed_starts" in report:
        yield from (
            ("bitrate-kbps", report["bitrate_kbps"]),
            ("failed-starts", report["failed_starts"]["count"]),
        )
    if report.get("hit_ratio") is not None:
        yield "hit-ratio", report["hit_ratio"]
    if stalls := report.get("stalls"):
        yield from (("stall-share", stalls["share"]), ("stalls", stalls["count"]))
    yield from ((f"failed: {reason}", count) for reason, count in report.get("errors", {}).items())
    times = {REQUESTS[kind]: one for kind, one in report.get("latency_ms", {}).items()}
    for what, one in ({"first picture": report.get("startup_ms", {})} | times).items():
        for name, label in PERCENTILES.items():
            if one and (value := percentile(one, name)) is not None:
                yield f"{what}, {label}, ms", value
