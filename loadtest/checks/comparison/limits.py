"""The bandwidth limits that nodes have at the end of a run, from their saved metrics."""

from collections.abc import Sequence
from pathlib import Path

from prometheus_client.parser import text_string_to_metric_families

from loadtest.checks.comparison.figures import LEARNED, Limits, Result
from loadtest.checks.comparison.systems import SYSTEMS

_GAUGE = "edge_bandwidth_limit_bits_per_second"


def read_limits(folder: Path) -> Limits:
    """The limits of each node whose metrics are in the folder of a run."""
    return {
        file.stem: {
            sample.labels["source"]: sample.value / 1000
            for family in text_string_to_metric_families(file.read_text("utf-8"))
            for sample in family.samples
            if sample.name == _GAUGE
        }
        for file in sorted(folder.glob("*.metrics"))
    }


def describe_learned(results: Sequence[Result]) -> str:
    """Lines that say which nodes have learned a limit in runs without a peak; empty if no such run has nodes."""
    runs = [run for run in results if not run.peak and SYSTEMS[run.system].edge_settings is not None]
    lines = [
        f"{run.scenario}, {run.system}, seed {run.seeds[0]}: {node} has learned {kbps[LEARNED]:,.0f} kbit/s.\n"
        for run in runs
        for node, kbps in run.limits.items()
        if LEARNED in kbps
    ]
    return "".join(lines) or ("Outside the peaks, no node has learned a bandwidth limit.\n" if runs else "")
