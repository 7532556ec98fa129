"""Reads concurrent viewers over time from a CSV or TSV file, as Grafana or a spreadsheet saves it."""

import re
from collections.abc import Sequence
from pathlib import Path

from edge.demo.match.curve import Curve
from edge.model import ConfigError
from loadtest.load.scenario.cells import EXAMPLE, Cell, read_rows
from loadtest.load.scenario.columns import Columns, find_columns, is_data
from loadtest.load.scenario.numbers import factor_in, has_suffix, is_missing, read_numbers
from loadtest.load.scenario.schema import VIEWERS_MAX, Points
from loadtest.load.scenario.times import read_times

SUM = "sum"  # selects all series
_ALL_VIEWERS = re.compile(r"(total |concurrent )*viewers|concurrency|cc[uv]", re.IGNORECASE)
_MEASURES = re.compile(r"rate|ratio|bps|%|error|buffer|latency|requests|cpu|\bid\b", re.IGNORECASE)
_LISTED_MAX = 12


def read_curve(path: Path, series: str = "") -> Points:
    """Seconds since the first value, and the viewers then; `series` is the name of one of several, or "sum".

    Raises:
        ConfigError: the file is no such table, or can be read in two ways.
    """
    rows, separator = read_rows(path, is_data)
    columns = find_columns(rows, path.name, separator)
    names = _select(columns, series, path.name)
    filled = [
        index
        for index in range(len(columns.times))
        if any(not is_missing(columns.series[name][index].text) for name in names)
    ]
    if len(filled) < 2:
        raise ConfigError(columns.times[0].place, "is the only line with a number of viewers", EXAMPLE)
    time_cells = [columns.times[index] for index in filled]
    times = read_times(time_cells, columns.time_header, separator)
    parts = [
        _read_series(name, times, time_cells, [columns.series[name][index] for index in filled], separator)
        for name in names
    ]
    points = _add_up([one for one in parts if one], sorted(dict.fromkeys(times)))
    peak = max(viewers for _, viewers in points)
    if not 1 <= peak <= VIEWERS_MAX:
        problem = f"the highest number of viewers is {peak:g}"
        raise ConfigError(path.name, problem, f"give concurrent viewers, from 1 to {VIEWERS_MAX:,.0f}")
    if points[-1][0] < 1:
        raise ConfigError(path.name, "covers less than a second", EXAMPLE)
    return points


def _select(columns: Columns, series: str, name: str) -> list[str]:
    names = list(columns.series)
    listed = ", ".join(map(repr, names[:_LISTED_MAX])) + (" …" if len(names) > _LISTED_MAX else "")
    if series:
        chosen = [one for one in names if one == series] or [o for o in names if o.lower() == series.lower()]
        if len(chosen) == 1:
            return chosen
        if series.lower() != SUM:
            raise ConfigError(name, f"has no series {series!r}", f"it has {listed}")
        if totals := [one for one in names if re.match(r"(total|all|sum)\b", one.lower()) and len(names) > 1]:
            problem = f"the sum would count viewers twice, because there is a series {totals[0]!r}"
            raise ConfigError(name, problem, f"write '{name}#{totals[0]}'")
        return names
    counts = [one for one in names if not _MEASURES.search(one)]
    if len(names) == 1 or (len(counts) == 1 and _ALL_VIEWERS.fullmatch(counts[0])):
        return counts or names
    raise ConfigError(
        columns.times[0].place,
        f"has {len(names)} series: {listed}",
        f"write '{name}#{names[0]}' to choose one, or '{name}#{SUM}' to add them up",
    )


def _read_series(
    name: str, times: Sequence[float], time_cells: Sequence[Cell], cells: Sequence[Cell], separator: str
) -> Points:
    """The points of one series, without its empty cells."""
    filled = [index for index, cell in enumerate(cells) if not is_missing(cell.text)]
    values = read_numbers([cells[index] for index in filled], "a number of viewers", separator)
    factor, points = factor_in(name), dict[float, float]()
    for index, value in zip(filled, values, strict=True):
        if factor != 1 and has_suffix(cells[index].text):
            raise cells[index].error(f"has a factor, and so has the header {name!r}", "remove one of them")
        if points.setdefault(times[index], value * factor) != value * factor:
            hint = "write each time once: with its seconds, and in UTC if the clocks were changed"
            raise time_cells[index].error("occurs twice, with different numbers of viewers", hint)
    return tuple(sorted(points.items()))


def _add_up(parts: Sequence[Points], times: Sequence[float]) -> Points:
    """The sum of series, each of which has no viewers before its first value and after its last."""
    if len(parts) == 1:
        return parts[0]
    curves = [(one[0][0], one[-1][0], Curve.through(one)) for one in parts]
    return tuple(
        (at_s, sum(curve.share(at_s) for first_s, last_s, curve in curves if first_s <= at_s <= last_s))
        for at_s in times
    )
