"""Plots of series over the time of a match: panels below each other, of one run or of two runs that are compared."""

import math
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Literal

from matplotlib.artist import Artist
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.ticker import EngFormatter, FuncFormatter, PercentFormatter

from loadtest.load.report.markers import ROW_IN, Marker, arrange, draw_markers, draw_names, markers_of
from loadtest.load.report.reported_run import ReportedRun
from loadtest.load.report.svg import BLUE, COLUMN_IN, FONT_PT, INK, RED, WIDTH_IN, create_figure, style_axes
from loadtest.load.report.time_axis import TimeAxis

_SINGLE_IN, _STACKED_IN, _MARGIN_IN = 2.3, 1.45, 0.45
_RUN_COLOURS = (BLUE, RED)  # of two runs
_DASHED = (0, (4, 2))
NumberFormat = Literal["count", "percent", "plain"]


@dataclass(frozen=True, slots=True)
class Line:
    """A series by its name in report.json, and its label."""

    name: str
    label: str
    colour: str = BLUE
    dashed: bool = False


@dataclass(frozen=True, slots=True)
class Panel:
    """One or more series on one scale; values are multiplied by `factor`, and `limit` is a value with a name."""

    title: str
    lines: tuple[Line, ...]
    number_format: NumberFormat = "count"
    unit: str = ""
    factor: float = 1.0
    limit: tuple[float, str] | None = None
    from_zero: bool = True


@dataclass(frozen=True, slots=True)
class Plot:
    """Panels with an explanation; if all values are zero, a page has the text `all_zero` instead, if there is one."""

    key: str
    title: str
    explanation: str
    panels: tuple[Panel, ...]
    all_zero: str = ""


def draw(plot: Plot, runs: Sequence[ReportedRun]) -> Figure | None:
    """The plot of one or two runs; None if no series has a value to show."""
    panels = _visible_panels(plot, runs)
    if not panels:
        return None
    is_column = runs[0].kind == "drive"
    axis = TimeAxis((run.spans for run in runs), COLUMN_IN if is_column else WIDTH_IN)
    markers = markers_of(runs[0])
    heights_in = [_SINGLE_IN / min(2, len(panels)) if is_column or len(panels) == 1 else _STACKED_IN] * len(
        panels
    )
    figure, every = create_axes(heights_in, markers, axis)
    for panel, axes in zip(panels, every, strict=True):
        draw_markers(axes, markers, axis)
        _draw_panel(axes, panel, runs, axis)
        axis.apply(axes, labels=axes is every[-1])
    return figure


def create_axes(
    heights_in: Sequence[float], markers: Sequence[Marker], axis: TimeAxis
) -> tuple[Figure, list[Axes]]:
    """A figure with axes of these heights, below the names of the markers."""
    rows = 1 + max((row for row, _ in arrange(markers, axis)), default=0)
    every_in = [ROW_IN * rows if markers else 0.02, *heights_in]
    figure = create_figure(sum(every_in) + _MARGIN_IN, axis.width_in)
    figure.get_layout_engine().set(h_pad=0.02, hspace=0.02)  # type: ignore[union-attr, call-arg]
    grid = figure.add_gridspec(len(every_in), 1, height_ratios=every_in)
    draw_names(figure.add_subplot(grid[0]), markers, axis)
    return figure, [figure.add_subplot(grid[number]) for number in range(1, len(every_in))]


def draw_legend(axes: Axes, handles: Sequence[Artist] | None = None) -> None:
    """Draw a legend above the right corner, by default of all labelled lines."""
    axes.legend(
        handles=handles or axes.get_legend_handles_labels()[0],
        loc="lower right",
        bbox_to_anchor=(1.0, 0.99),
        ncols=6,
        frameon=False,
        fontsize=FONT_PT,
        labelcolor=INK,
        borderaxespad=0.2,
        handlelength=1.6,
    )


def format_y_axis(axes: Axes, number_format: NumberFormat, unit: str = "") -> None:
    """Set the format of the numbers at the left."""
    if number_format == "percent":
        axes.yaxis.set_major_formatter(PercentFormatter(xmax=1))
    elif number_format == "count":
        axes.yaxis.set_major_formatter(EngFormatter(unit=unit, sep="\N{NO-BREAK SPACE}"))
    else:
        axes.yaxis.set_major_formatter(FuncFormatter(lambda value, _position: f"{value:,.6g}{unit}"))


def _visible_panels(plot: Plot, runs: Sequence[ReportedRun]) -> list[Panel]:
    """Panels with values to show; if two runs are compared, each series gets its own panel."""
    visible = []
    for panel in plot.panels:
        lines = [one for one in panel.lines if any(run.has(one.name) for run in runs)]
        if plot.all_zero:
            lines = [one for one in lines if any(any(run.series(one.name)) for run in runs)]
        if len(runs) > 1:
            for line in lines:
                title = panel.title if len(panel.lines) == 1 else f"{line.label}: {panel.title}"
                visible.append(replace(panel, title=title, lines=(line,)))
        elif lines:
            visible.append(replace(panel, lines=tuple(lines)))
    return visible


def _draw_panel(axes: Axes, panel: Panel, runs: Sequence[ReportedRun], axis: TimeAxis) -> None:
    style_axes(axes, panel.title)
    values = list[float]()
    for line in panel.lines:
        for number, run in enumerate(runs):
            styled = line
            if len(runs) > 1:
                styled = Line(line.name, run.label, _RUN_COLOURS[number], dashed=number > 0)
            values += _draw_line(axes, styled, run, panel.factor, axis)
    if panel.limit:
        value, name = panel.limit
        axes.axhline(value, color=INK, linewidth=1.1, linestyle=(0, (1.5, 1.5)), label=name)
        values.append(value)
    highest, lowest = max(values), min(values)
    if panel.from_zero:
        axes.set_ylim(0, 1.08 * highest if highest > 0 else 1)
    else:
        margin = 0.06 * (highest - lowest) or 0.01 * abs(highest) or 1.0
        axes.set_ylim(lowest - margin, highest + margin)
    format_y_axis(axes, panel.number_format, panel.unit)
    axes.locator_params(axis="y", nbins=5)
    if len(panel.lines) > 1 or len(runs) > 1 or panel.limit:
        draw_legend(axes)


def _draw_line(axes: Axes, line: Line, run: ReportedRun, factor: float, axis: TimeAxis) -> list[float]:
    """Draw one series, and return its values."""
    label, drawn = line.label, list[float]()
    for times, values in run.pieces(line.name):
        scaled = [one * factor for one in values]
        axes.plot(
            axis.positions(times),
            scaled,
            color=line.colour,
            linewidth=1.4,
            linestyle=_DASHED if line.dashed else "-",
            label=label,
            marker="o" if len(scaled) == 1 else None,
            markersize=2.5,
        )
        label = "_"  # hides further pieces from the legend
        drawn += [one for one in scaled if math.isfinite(one)]
    return drawn
