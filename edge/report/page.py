"""A report as one page of HTML, which needs no other file and has no script. Positions are percent of a plot."""

import math
import time
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

import jinja2

from edge.net.text import printable
from edge.report import sections
from edge.report.schema import Entry, Report
from edge.report.wording import duration, local

_STREAM_COLOURS = ("blue", "green", "purple")
_TICKS_S = (10, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 14_400, 21_600, 43_200, 86_400, 172_800)
_TICKS_MAX = 5
_LEVELS_MAX = 5
_NUMBER_WIDTH = 3.0  # percent of a wide plot, for the number of a line of the timeline
_NARROW_NUMBER_WIDTH = 7.5
_MARKS_MAX = 40  # of a longer timeline, only faults are marked


class _Line(NamedTuple):
    """A value for each point of the report's curve; None leaves a gap."""

    name: str
    colour: str  # a variable of the style sheet
    values: Sequence[float | None]


class _Plot(NamedTuple):
    title: str
    lines: Sequence[_Line]
    paths: Sequence[str]  # of SVG, for each line
    levels: Sequence[tuple[str, float]]  # label and height


class _Mark(NamedTuple):
    """A line of the timeline in a plot."""

    number: int
    entry: Entry
    left: float
    width: float
    fits_wide: bool  # whether its number has room in a wide plot
    fits_narrow: bool


def create_page(report: Report) -> str:
    """The whole page."""
    environment = jinja2.Environment(
        loader=jinja2.FileSystemLoader(Path(__file__).parent),
        autoescape=True,
        finalize=lambda value: printable(str(value)),
        trim_blocks=True,
        lstrip_blocks=True,
    )
    return environment.get_template("page.html.j2").render(
        report=report,
        sections=sections,
        step=duration(report.curve.step_s),
        plots=list(_plots(report)),
        gaps=dict.fromkeys(_extent(report, gap.start, gap.end) for gap in report.missing),
        marks=list(_marks(report)),
        ticks=list(_ticks(report)),
    )


def _plots(report: Report) -> Iterator[_Plot]:
    def plot(title: str, *lines: _Line) -> _Plot:
        levels = _levels(max((value or 0 for line in lines for value in line.values), default=0))
        top = levels[-1]
        paths = [_path(report, line, top) for line in lines]
        return _Plot(title, lines, paths, [(_short(level), round(100 * level / top)) for level in levels])

    curve = report.curve
    streams = list(map(_Line, curve.streams, _STREAM_COLOURS, curve.streams.values(), strict=False))
    yield plot("Viewers", _Line("all streams", "ink", curve.viewers), *(streams if streams[1:] else ()))
    refused = _Line("refused", "purple", curve.refused)
    yield plot("Viewers in trouble", refused, _Line("in trouble", "red", curve.in_trouble))
    yield plot("Bitrate, kbit/s", _Line("sent per viewer", "blue", curve.kbps))
    unit, unit_kbps = ("Gbit/s", 1e6) if max(curve.sent_kbps, default=0) >= 5e6 else ("Mbit/s", 1e3)
    yield plot(
        f"Traffic, {unit}",
        _Line("to viewers", "blue", [kbps / unit_kbps for kbps in curve.sent_kbps]),
        _Line("from origins", "green", [kbps / unit_kbps for kbps in curve.origin_kbps]),
    )


def _position(report: Report, at_s: float) -> float:
    return round(100 * min(1, max(0, (at_s - report.start) / (report.end - report.start))), 2)


def _path(report: Report, line: _Line, top: float) -> str:
    parts = []
    has_begun = False
    for index, value in enumerate(line.values):
        if value is not None:
            x = _position(report, report.start + (index + 0.5) * report.curve.step_s)
            point = f"{x:g} {100 - 100 * value / top:.1f}"
            parts.append(f"L{point}" if has_begun else f"M{point}h0")  # a single point shows as a dot
        has_begun = value is not None
    return "".join(parts)


def _extent(report: Report, start_s: float, end_s: float) -> tuple[float, float]:
    """Left edge and width."""
    left = _position(report, start_s)
    return left, round(_position(report, end_s) - left, 2)


def _marks(report: Report) -> Iterator[_Mark]:
    wide_free_from = 0.0
    narrow_free_from = 0.0
    for number, entry in enumerate(report.timeline, 1):
        if entry.is_fault or len(report.timeline) <= _MARKS_MAX:
            left, width = _extent(report, entry.at_s, entry.end or entry.at_s)
            mark = _Mark(number, entry, left, width, left >= wide_free_from, left >= narrow_free_from)
            if mark.fits_wide:
                wide_free_from = left + _NUMBER_WIDTH
            if mark.fits_wide and mark.fits_narrow:
                narrow_free_from = left + _NARROW_NUMBER_WIDTH
            yield mark


def _ticks(report: Report) -> Iterator[tuple[str, float]]:
    """Round local times."""
    length_s = report.end - report.start
    step_s = next((step_s for step_s in _TICKS_S if length_s / step_s <= _TICKS_MAX), _TICKS_S[-1])
    first_s = int(report.start + -(report.start + time.localtime(report.start).tm_gmtoff) % step_s)
    for at_s in range(first_s, int(report.end) + 1, step_s):
        label = local(at_s, "%H:%M:%S" if step_s < 60 else "%H:%M")
        if label == "00:00" or step_s >= 86_400:
            label = local(at_s + 3600, "%b %d")  # daylight saving time may have ended
        yield label, _position(report, at_s)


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
