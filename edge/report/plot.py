"""Plots of a report. The lines are SVG that stretches; the labels are HTML, so they keep their size on a phone."""

import math
import time
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from markupsafe import Markup

from edge.report.html import join_lines, tag
from edge.report.schema import Report
from edge.report.sections import describe, local

_TICKS_S = (10, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 14_400, 21_600, 43_200, 86_400, 172_800)
_TICKS_MAX = 5
_LEVELS_MAX = 5
_NUMBER_WIDTH = 3.0  # percent of a wide plot, for the number of a line of the timeline
_NARROW_NUMBER_WIDTH = 7.5
_MARKS_MAX = 40  # of a longer timeline, only faults are marked


class Line(NamedTuple):
    """A value for each point of the report's curve; None leaves a gap."""

    name: str
    colour: str  # a variable of the style sheet
    values: Sequence[float | None]


def plot(report: Report, title: str, lines: Sequence[Line]) -> Markup:
    """A figure with the timeline's marks behind its lines."""
    levels = _levels(max((value or 0 for line in lines for value in line.values), default=0))
    top = levels[-1]
    grid = tag("path", d="".join(f"M0 {100 - 100 * level / top:.1f}H100" for level in levels), class_="grid")
    paths = [tag("path", d=_path(report, line, top), style=f"stroke: var(--{line.colour})") for line in lines]
    drawing = tag(
        "svg",
        tag("title", title),
        grid,
        *paths,
        viewBox="0 0 100 100",
        preserveAspectRatio="none",
        role="img",
    )
    labels = [
        tag("span", _short(level), class_="level", style=f"bottom: {level / top:.1%}") for level in levels
    ]
    legend = [tag("span", line.name, style=f"--colour: var(--{line.colour})") for line in lines]
    area = tag("div", join_lines([*_marks(report), drawing, *labels, *_ticks(report)]), class_="area")
    return tag("figure", tag("h3", title), tag("figcaption", *legend), area)


def _position(report: Report, at_s: float) -> float:
    """In percent of the width."""
    return round(100 * min(1, max(0, (at_s - report.start) / (report.end - report.start))), 2)


def _path(report: Report, line: Line, top: float) -> str:
    parts = []
    has_begun = False
    for index, value in enumerate(line.values):
        if value is not None:
            x = _position(report, report.start + (index + 0.5) * report.curve.step_s)
            point = f"{x:g} {100 - 100 * value / top:.1f}"
            parts.append(f"L{point}" if has_begun else f"M{point}h0")  # a single point shows as a dot
        has_begun = value is not None
    return "".join(parts)


def _marks(report: Report) -> Iterator[Markup]:
    """Times without figures, and the lines of the timeline with their numbers, as far as these fit."""

    def place(start_s: float, end_s: float) -> str:
        left = _position(report, start_s)
        return f"left: {left:g}%; width: {_position(report, end_s) - left:.2f}%"

    for style in dict.fromkeys(place(gap.start, gap.end) for gap in report.missing):
        yield tag("div", class_="gap", style=style)
    free = 0.0
    narrow_free = 0.0
    for number, entry in enumerate(report.timeline, 1):
        if entry.is_fault or len(report.timeline) <= _MARKS_MAX:
            label = ""
            if (left := _position(report, entry.at_s)) >= free:
                is_crowded = left < narrow_free
                label = tag(
                    "span", str(number), title=describe(entry), class_="crowded" if is_crowded else ""
                )
                narrow_free = narrow_free if is_crowded else left + _NARROW_NUMBER_WIDTH
                free = left + _NUMBER_WIDTH
            style = place(entry.at_s, entry.end or entry.at_s)
            yield tag("div", label, class_="mark fault" if entry.is_fault else "mark", style=style)


def _ticks(report: Report) -> Iterator[Markup]:
    """Round local times."""
    length_s = report.end - report.start
    step_s = next((step_s for step_s in _TICKS_S if length_s / step_s <= _TICKS_MAX), _TICKS_S[-1])
    first_s = int(report.start + -(report.start + time.localtime(report.start).tm_gmtoff) % step_s)
    for at_s in range(first_s, int(report.end) + 1, step_s):
        label = local(at_s, "%H:%M:%S" if step_s < 60 else "%H:%M")
        if label == "00:00" or step_s >= 86_400:
            label = local(at_s + 3600, "%b %d")  # daylight saving time may have ended
        yield tag("span", label, class_="tick", style=f"left: {_position(report, at_s):g}%")


def _levels(highest: float) -> list[float]:
    """Round values from zero to at least the highest one."""
    highest = max(1.0, highest)
    power = 10.0 ** math.floor(math.log10(highest / _LEVELS_MAX))
    step = max(
        1.0, next(factor * power for factor in (1, 2, 5, 10) if highest <= _LEVELS_MAX * factor * power)
    )
    return [index * step for index in range(math.ceil(highest / step) + 1)]


def _short(value: float) -> str:
    if value >= 1e6:
        return f"{value / 1e6:g}M"
    return f"{value / 1e3:g}K" if value >= 1e4 else f"{value:,g}"
