"""Merges the reports of several machines that drove parts of the same run."""

import json
import sys
from collections import Counter
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from edge.model import ConfigError
from loadtest.load.drive.histograms import merge_histograms
from loadtest.load.drive.report import complete
from loadtest.load.drive.report_line import find_report
from loadtest.load.drive.series import add_series
from loadtest.load.report.files import REPORT_FILE

SAME = ("kind", "scenario", "seed", "viewers", "speed", "of")  # fields that must be equal
_SUMS = ("asked", "workers", "max_rate", "failed_in_faults", "failed_outside")
_COUNTS = ("errors", "errors_outside", "nodes", "rungs", "counts")
_HINT = f"give a {REPORT_FILE} of `loadtest drive`, its folder, or a log with --print-report"


def read(path: Path) -> dict[str, Any]:
    """A report from its file, its folder, or a log that contains it; `-` is the standard input.

    Raises ConfigError if there is no report of a drive.
    """
    file = path / REPORT_FILE if path.is_dir() else path
    try:
        text = sys.stdin.read() if str(path) == "-" else file.read_text("utf-8")
        report: dict[str, Any] = json.loads(text if text.lstrip().startswith("{") else find_report(text))
        if report["kind"] != "drive":
            raise ValueError(f"its kind is {report['kind']}")
        complete(report)
    except OSError as error:
        raise ConfigError(str(file), f"cannot be read: {error.strerror}", _HINT) from None
    except (ValueError, KeyError, TypeError) as error:
        raise ConfigError(str(file), f"is not the report of a drive ({error!r})", _HINT) from None
    return report


def merge(reports: Sequence[dict[str, Any]]) -> dict[str, Any]:
    """One report of all machines; raises ConfigError if they are not different parts of the same run."""
    first = reports[0]
    for one in reports:
        for name in SAME:
            if one[name] != first[name]:
                problem = f"{name} is {one[name]} in one report and {first[name]} in another"
                raise ConfigError("merge", problem, "merge runs with the same options except --index")
    indices = sorted(index for one in reports for index in one["indices"])
    if len(set(indices)) < len(indices):
        raise ConfigError("merge", f"two reports of one machine: {indices}", "give one report of each")
    began_s = min(one["began_s"] for one in reports)
    merged = dict(first) | {"indices": indices, "began_s": began_s}
    merged |= {name: sum(one[name] for one in reports) for name in _SUMS}
    merged["seconds"] = max(one["seconds"] + one["began_s"] - began_s for one in reports)
    for name in _COUNTS:
        total = Counter[str]()
        for one in reports:
            total.update(one[name])
        merged[name] = dict(total)
    merged["stalls"] = {name: sum(one["stalls"][name] for one in reports) for name in ("count", "seconds")}
    merged["histograms"] = {
        name: merge_histograms(one["histograms"][name] for one in reports).encode()
        for name in first["histograms"]
    }
    offsets_s = [one["began_s"] - began_s for one in reports]
    merged["series"] = add_series([one["series"] for one in reports], offsets_s)
    return complete(merged)
