"""Events and faults on the plots: thin lines and shaded spans, with names above the plot."""

import math
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from matplotlib.axes import Axes

from loadtest.load.report.reported_run import ReportedRun
from loadtest.load.report.svg import FONT_PT, GREY, RED
from loadtest.load.report.time_axis import TimeAxis

ROW_IN = 0.15  # height of a row of names
_ROWS_MAX = 6
_LETTER_IN = 0.078  # about, with its part of the margins
_SPACING = 0.008
_NO_BREAK_SPACE = "\N{NO-BREAK SPACE}"


class Marker(NamedTuple):
    """An event, or a fault with its end."""

    at_s: float
    what: str
    end_s: float | None = None


def markers_of(run: ReportedRun) -> list[Marker]:
    """Events and faults of a run, in order of time."""
    faults = [_fault(one, run.report) for one in run.report.get("faults", []) if "at_s" in one]
    known = [(one.at_s, one.what) for one in faults]
    events = [Marker(float(one["at_s"]), str(one["what"])) for one in run.report.get("events", [])]
    every = [*faults, *(one for one in events if (one.at_s, one.what) not in known)]
    return sorted(every, key=lambda one: one[:2])


def _fault(one: Mapping[str, Any], report: Mapping[str, Any]) -> Marker:
    lasts_s = one.get("for_s", 0.0)
    if "drain_s" in one:  # a rolling update lasts until the last node is back
        nodes = report.get("nodes")
        turns = math.ceil((nodes if isinstance(nodes, int) else 1) / max(1, one.get("at_once", 1)))
        lasts_s = turns * (one["drain_s"] + one.get("away_s", 0.0))
    end_s = one.get("end_s", one["at_s"] + lasts_s)  # a drive reports the measured end
    return Marker(float(one["at_s"]), str(one.get("kind", "fault")).replace("-", " "), float(end_s))


def arrange(markers: Sequence[Marker], axis: TimeAxis) -> list[tuple[int, Marker]]:
    """The row of each name, from the bottom, so that no two overlap; names that do not fit are left out."""
    ends: list[float] = []
    arranged = []
    for one in markers:
        width = len(one.what) * _LETTER_IN / axis.width_in + _SPACING
        left = min(axis.share(one.at_s), 1 - width)
        row = next((number for number, end in enumerate(ends) if end <= left), len(ends))
        if row >= _ROWS_MAX:
            continue
        ends[row : row + 1] = [left + width]
        arranged.append((row, one))
    return arranged


def draw_names(axes: Axes, markers: Sequence[Marker], axis: TimeAxis) -> None:
    """Draw the names in axes of their own above the plots."""
    arranged = arrange(markers, axis)
    axes.set_xlim(axis.start, axis.end)
    axes.set_ylim(0, 1 + max((row for row, _ in arranged), default=0))
    axes.axis("off")
    for row, one in arranged:
        x = axis.at(one.at_s)
        left_of_line = axis.share(one.at_s) > 1 - len(one.what) * _LETTER_IN / axis.width_in
        colour = GREY if one.end_s is None else RED
        axes.plot([x, x], [0, row + 0.8], color=colour, linewidth=0.7, clip_on=False)
        axes.text(
            x,
            row + 0.45,
            f"{one.what}{_NO_BREAK_SPACE}" if left_of_line else f"{_NO_BREAK_SPACE}{one.what}",
            ha="right" if left_of_line else "left",
            va="center",
            color=colour,
            fontsize=FONT_PT - 0.5,
            parse_math=False,
        )


def draw_markers(axes: Axes, markers: Sequence[Marker], axis: TimeAxis) -> None:
    """Draw events as lines and faults as shaded spans behind a plot."""
    for one in markers:
        x = axis.at(one.at_s)
        axes.axvline(x, color=GREY if one.end_s is None else RED, linewidth=0.7, alpha=0.6)
        if one.end_s is not None:
            axes.axvspan(x, axis.at(one.end_s), color=RED, alpha=0.08, linewidth=0)
