"""The figures of capacity in docs/sizing.md and the README, from the loads that `limits` has run."""

import json
import math
import re
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any

CORES = 0.5  # of the CPU limit
MAIN_CORES = 0.05  # the workers need about ten times as much for the same renditions
# Of the limit. A node refuses viewers from 80% on, and its load varies from second to second.
PLANNED_SHARE = 0.6
COLUMNS = {
    "balancer": "balancer with TLS",
    "plain": "node behind it",
    "tls": "node with TLS of its own",
    "paid": "node behind it, paid match",
    "parts": "node behind it, low-latency HLS",
}
_ALL_KBPS = (250, 1000, 2000, 8000)
_USUAL_KBPS = 2000
BITRATES_KBPS = dict.fromkeys(COLUMNS, _ALL_KBPS) | dict.fromkeys(("paid", "parts"), (_USUAL_KBPS,))
LIMITS = {
    "renditions.worker": "watched renditions, in a worker process",
    "renditions.main": "watched renditions, in the main process",
    "misses": "misses of 1 MiB a second, in a worker process",
    "sessions.unsigned": "new sessions a second",
    "sessions.cdn": "new sessions a second, of which another CDN gets a tenth",
    "sessions.paid": "new sessions a second in a paid match",
}
_STORE = Path(__file__).resolve().parents[3] / "docs/benchmarks.json"
_BLOCK = re.compile(r"(<!-- make bench: ([\w-]+) -->\n).*?(<!-- end -->)", re.DOTALL)

Values = Mapping[str, float]


def stored_values() -> Values:
    """The figures that docs/sizing.md is made of, by id."""
    return {entry["id"]: entry["value"] for entry in json.loads(_STORE.read_text("utf-8"))}


def sizing_machines(entries: Iterable[Mapping[str, Any]]) -> str:
    """The processors on which the loads ran, from the entries of benchmarks.json."""
    machines = {one["machine"].partition(", Python")[0] for one in entries if one["id"].startswith("sizing.")}
    return " and ".join(sorted(machines))


def with_sizing(page: str, values: Values, machines: str) -> str:
    """A page with new text between each `<!-- make bench: NAME -->` and `<!-- end -->`; `values` are by id."""
    blocks = {
        "viewers": _viewers(values, machines),
        "limits": _limits(values),
        "example": _example(values, machines),
    }
    return _BLOCK.sub(lambda match: f"{match[1]}{blocks[match[2]]}\n{match[3]}", page)


def scaled_viewers(values: Values, column: str, kbps: int, cores: float) -> int:
    """A figure of the table of viewers, scaled to so many cores; 0 if no run was without a fault."""
    return _scaled(values, f"sizing.viewers.{column}", str(kbps), cores / CORES)


def _scaled(values: Values, name: str, end: str, factor: float) -> int:
    """Rounded down to two digits, so that it promises no more than was run."""
    if values.get(f"{name}.faults", 1) or f"{name}.{end}" not in values:
        return 0
    load = math.floor(factor * values[f"{name}.{end}"])
    step: int = 10 ** max(0, len(str(load)) - 2)
    return load // step * step


def _cell(figure: int) -> str:
    return f"{figure:,}" if figure else "-"


def _viewers(values: Values, machines: str) -> str:
    lines = [f"| bitrate | {' | '.join(COLUMNS.values())} |", "| ---: " * (1 + len(COLUMNS)) + "|"]
    for kbps in _ALL_KBPS:
        cells = (_cell(scaled_viewers(values, column, kbps, 1)) for column in COLUMNS)
        lines.append(f"| {kbps / 1000:g} Mb/s | {' | '.join(cells)} |")
    method = (
        f"Half of each figure was run on half a core, without a late segment. The machine had {machines}."
    )
    return "\n".join([*lines, "", method])


def _limits(values: Values) -> str:
    lines = ["| limit | for each core |", "| --- | ---: |"]
    for name, what in LIMITS.items():
        cores = MAIN_CORES if name == "renditions.main" else CORES
        lines.append(f"| {what} | {_cell(_scaled(values, f'sizing.{name}', 'load', 1 / cores))} |")
    return "\n".join(lines)


def _example(values: Values, machines: str) -> str:
    node, balancer = (
        _cell(scaled_viewers(values, column, _USUAL_KBPS, CORES)) for column in ("plain", "balancer")
    )
    return (
        f"On half a core each, a node served {node} live viewers at {_USUAL_KBPS // 1000} Mb/s, "
        f"and its balancer {balancer} with TLS ({machines})."
    )
