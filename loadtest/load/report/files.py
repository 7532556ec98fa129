"""Writes and reads report.json. This module needs no plotting libraries, which some machines lack."""

import math
from collections.abc import Callable, Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any

import orjson

from edge.model import ConfigError

REPORT_FILE = "report.json"
POINTS_MAX = 2000  # of a series
KINDS = ("sim", "drive")
Spans = list[tuple[float, float]]


def write_report(report: Mapping[str, Any], folder: Path) -> Path:
    """Write `report.json` into a folder, which is created if necessary; the path of the file."""
    folder.mkdir(parents=True, exist_ok=True)
    path = folder / REPORT_FILE
    path.write_bytes(orjson.dumps(dict(report), option=orjson.OPT_INDENT_2) + b"\n")
    return path


def read_report(path: Path) -> dict[str, Any]:
    """The report in a file or folder; raises ConfigError if there is none."""
    file = path / REPORT_FILE if path.is_dir() else path
    hint = f"give the path of a {REPORT_FILE}, or of its folder; `python -m loadtest sim NAME` writes one"
    try:
        report = orjson.loads(file.read_bytes())
    except OSError as error:
        raise ConfigError(str(file), error.strerror or "cannot be read", hint) from None
    except orjson.JSONDecodeError as error:
        raise ConfigError(str(file), f"is not valid JSON: {error}", hint) from None
    if not isinstance(report, dict) or "verdicts" not in report or report.get("kind", "sim") not in KINDS:
        raise ConfigError(str(file), "is not the report of a run", hint)
    return report


def holds(report: Mapping[str, Any]) -> bool:
    """Whether every expectation is met, except those that are only reported (`told`)."""
    return all(one["holds"] or one.get("told") for one in report["verdicts"])


def thin_series(
    series: Mapping[str, Sequence[float]], combine_of: Callable[[str], Callable[[Sequence[float]], float]]
) -> dict[str, list[float]]:
    """At most 2,000 points of each series; `combine_of` gives the function that combines several points of a series."""
    length = len(series["t_s"])
    stride = max(1, math.ceil(length / POINTS_MAX))
    if stride == 1:
        return {name: list(values) for name, values in series.items()}
    thinned = {}
    for name, values in series.items():
        combine = min if name == "t_s" else combine_of(name)
        thinned[name] = [combine(values[first : first + stride]) for first in range(0, length, stride)]
    return thinned


def mean(values: Sequence[float]) -> float:
    """The arithmetic mean, exact to the last bit on every machine."""
    return sum(values) / len(values)


def merge_spans(spans: Iterable[tuple[float, float]]) -> Spans:
    """Spans in order of time, of which those that touch or overlap are merged."""
    merged: Spans = []
    for start, end in sorted(spans):
        if merged and start <= merged[-1][1]:
            merged[-1] = (merged[-1][0], max(merged[-1][1], end))
        else:
            merged.append((start, end))
    return merged
