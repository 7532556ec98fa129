"""Plots other than series: degradation levels of zones, loads of nodes, and what was simulated in which way."""

from collections.abc import Sequence
from itertools import pairwise

from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.patches import Patch

from loadtest.load.report.markers import Marker, draw_markers, markers_of
from loadtest.load.report.reported_run import ReportedRun
from loadtest.load.report.series_plots import create_axes, draw_legend, format_y_axis
from loadtest.load.report.svg import BLUE, FONT_PT, GRID, INK, LEVELS, RED, create_figure, style_axes
from loadtest.load.report.time_axis import TimeAxis

_ROW_IN = 0.2
_FAULTS_MAX = 12  # rows
_BARS_MAX = 600  # of more nodes, only some have a bar
_LEVEL_LABELS = ("level 0: normal", "1", "2", "3", "4: severe")
_FIDELITIES = {"steps": (BLUE, "steps of a second"), "packets": (RED, "single datagrams")}


def draw_levels(runs: Sequence[ReportedRun]) -> Figure | None:
    """The highest degradation level in each zone over time, and below it the faults."""
    series = runs[0].report.get("series", {})
    zones = [name for name in series if name.startswith("level_") and name != "level_max"]
    if not zones:
        return None
    axis, markers = TimeAxis(run.spans for run in runs), markers_of(runs[0])
    faults = [one for one in markers if one.end_s is not None][:_FAULTS_MAX]
    heights_in = [_ROW_IN * len(zones) + 0.1] * len(runs)
    if faults:
        heights_in.append(_ROW_IN * len(faults) + 0.1)
    figure, every = create_axes(heights_in, markers, axis)
    for run, axes in zip(runs, every, strict=False):
        _draw_zones(axes, run, zones, axis)
        draw_markers(axes, [one for one in markers if one.end_s is None], axis)
    if faults:
        _draw_faults(every[-1], faults, axis)
    for axes in every:
        axis.apply(axes, labels=axes is every[-1])
    return figure


def _draw_zones(axes: Axes, run: ReportedRun, zones: Sequence[str], axis: TimeAxis) -> None:
    label = f" of {run.label}" if run.label else ""
    style_axes(axes, f"highest degradation level in each zone{label}")
    axes.grid(visible=False)
    for row, zone in enumerate(zones):
        for (times, values), (_, end_s) in zip(run.pieces(zone), run.spans, strict=False):
            starts = [index for index, one in enumerate(values) if index == 0 or one != values[index - 1]]
            edges = [axis.at(times[index]) for index in starts] + [axis.at(end_s)]
            for index, (left, right) in zip(starts, pairwise(edges), strict=True):
                colour = LEVELS[min(int(values[index]), 4)]
                axes.broken_barh([(left, right - left)], (row - 0.42, 0.84), color=colour, linewidth=0)
    _name_rows(axes, [one.removeprefix("level_") for one in zones])
    draw_legend(
        axes, [Patch(color=one, label=label) for one, label in zip(LEVELS, _LEVEL_LABELS, strict=True)]
    )


def _draw_faults(axes: Axes, faults: Sequence[Marker], axis: TimeAxis) -> None:
    style_axes(axes, "faults")
    axes.grid(visible=False)
    width_min = 0.004 * (axis.end - axis.start)
    for row, one in enumerate(faults):
        left, right = axis.at(one.at_s), axis.at(one.end_s or one.at_s)
        axes.broken_barh([(left, max(right - left, width_min))], (row - 0.35, 0.7), color=RED, linewidth=0)
    _name_rows(axes, [one.what.replace("$", "") for one in faults])


def _name_rows(axes: Axes, names: Sequence[str]) -> None:
    axes.set_ylim(len(names) - 0.5, -0.5)
    axes.set_yticks(range(len(names)), names, fontsize=FONT_PT)


def draw_node_loads(runs: Sequence[ReportedRun]) -> Figure | None:
    """The highest and the mean load of each node, the fullest first."""
    if not all(run.report.get("per_node") for run in runs):
        return None
    figure = create_figure(2.3)
    axes = figure.add_subplot()
    style_axes(axes, "viewers of a node, share of its capacity")
    for number, run in enumerate(runs):
        nodes = sorted(run.report["per_node"], key=lambda one: (-one["load_peak"], one["name"]))
        nodes = nodes[:: -(-len(nodes) // _BARS_MAX)]
        highest, means = ([one[name] for one in nodes] for name in ("load_peak", "load_mean"))
        if len(runs) > 1:
            positions = [100 * (one + 0.5) / len(nodes) for one in range(len(nodes))]
            colour = (BLUE, RED)[number]
            axes.step(positions, highest, where="mid", color=colour, label=run.label, linewidth=1.6)
            continue
        axes.bar(range(len(nodes)), highest, width=0.8, color=BLUE, alpha=0.35, label="fullest second")
        axes.bar(range(len(nodes)), means, width=0.8, color=BLUE, label="mean")
        axes.set_xticks([])
    axes.axhline(1, color=INK, linewidth=1.1, linestyle=(0, (1.5, 1.5)), label="capacity")
    axes.set_xlabel("nodes, the fullest first" + (", percent of all nodes" if len(runs) > 1 else ""))
    axes.margins(x=0.005)
    axes.grid(visible=False, axis="x")
    format_y_axis(axes, "percent")
    draw_legend(axes)
    return figure


def draw_fidelity(runs: Sequence[ReportedRun]) -> Figure | None:
    """Which seconds were simulated, and in which way; without breaks, so that gaps are visible."""
    if not any(run.report.get("stretches") for run in runs):
        return None
    markers = markers_of(runs[0])
    ends = [one["end_s"] for run in runs for one in run.report["stretches"]]
    axis = TimeAxis([[(0.0, max(1.0, *ends, *(one.at_s for one in markers)))]])
    figure, [axes] = create_axes([0.28 * len(runs) + 0.12], markers, axis)
    style_axes(axes, "method of simulation")
    axes.grid(visible=False)
    for row, run in enumerate(runs):
        axes.broken_barh([(axis.start, axis.end - axis.start)], (row - 0.4, 0.8), color=GRID)
        for one in run.report.get("stretches", []):
            colour, bar = _FIDELITIES[one["fidelity"]][0], (one["begin_s"], one["end_s"] - one["begin_s"])
            axes.broken_barh([bar], (row - 0.4, 0.8), color=colour, linewidth=0)
    _name_rows(axes, [run.label for run in runs])
    patches = [Patch(color=colour, label=label) for colour, label in _FIDELITIES.values()]
    draw_legend(axes, [*patches, Patch(color=GRID, label="not simulated")])
    axis.apply(axes)
    return figure
