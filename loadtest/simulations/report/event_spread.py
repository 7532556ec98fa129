"""Plots of how an event spread in each packet simulation, beside theory."""

from collections.abc import Sequence
from dataclasses import replace
from functools import cache
from typing import Any

from matplotlib.axes import Axes
from matplotlib.figure import Figure

from loadtest.load.report.reported_run import ReportedRun
from loadtest.load.report.series_plots import format_y_axis
from loadtest.load.report.svg import BLUE, FONT_PT, GREY, INK, RED, create_figure, style_axes
from loadtest.load.report.time_axis import format_time
from loadtest.simulations.epidemic.simulation import Setting
from loadtest.simulations.epidemic.theory import Curve, expected_spread, model_of
from loadtest.simulations.gossip.viewers import TICK_S

_PANELS_MAX, _COLUMNS = 12, 3
_DASHED = (0, (4, 2))
_ROW_IN = 1.75


def draw_event_spread(runs: Sequence[ReportedRun]) -> Figure | None:
    """A panel for each packet simulation of the first run, with that of a second run if it has the same."""
    first = _windows(runs[0])[:_PANELS_MAX]
    if not first:
        return None
    rows = -(-len(first) // _COLUMNS)
    figure = create_figure(_ROW_IN * rows + 0.35)
    grid = figure.add_gridspec(rows, _COLUMNS)
    longest_ms = 1000 * max(one["heard_s"][-1] for one in first)
    for number, one in enumerate(first):
        axes = figure.add_subplot(grid[number // _COLUMNS, number % _COLUMNS])
        same = [other for run in runs[1:] for other in _windows(run) if _key(other) == _key(one)]
        theory = _theory(one.get("reached") or one["nodes"], one.get("loss", 0.0))
        _draw_panel(axes, [one, *same], theory, max(longest_ms, 1000 * (theory.time_s(0.99) or 0)))
        if number + _COLUMNS >= len(first):
            axes.set_xlabel("milliseconds after its creation")
        axes.tick_params(labelleft=number % _COLUMNS == 0)
        if number == 0:
            _draw_legend(axes, [run.label for run in runs])
    return figure


def _windows(run: ReportedRun) -> list[dict[str, Any]]:
    return [one for one in run.report.get("stretches", []) if one.get("heard_s")]


def _key(window: dict[str, Any]) -> tuple[float, str]:
    return window["begin_s"], window["event"]


@cache
def _theory(nodes: int, loss: float) -> Curve:
    """Theory of the production's gossip mode, at the gossip interval of the packet simulations."""
    setting = Setting("eager", max(2, nodes), loss)
    model, config = model_of(setting), setting.config
    more_per_s = config.fanout * (1 / TICK_S - 1 / config.tick_min_s)
    return expected_spread(replace(model, push_per_s=model.push_per_s + more_per_s))


def _draw_panel(axes: Axes, windows: Sequence[dict[str, Any]], theory: Curve, until_ms: float) -> None:
    first = windows[0]
    style_axes(axes, f"{format_time(first['begin_s'])} {first['event']}, {first['nodes']} nodes")
    times_ms = [until_ms * step / 120 for step in range(121)]
    shares = [theory.at(one / 1000) for one in times_ms]
    axes.plot(times_ms, shares, color=GREY, linestyle=_DASHED, linewidth=1.3)
    for one, colour in zip(windows, (BLUE, RED), strict=False):
        arrivals_ms = [1000 * at_s for at_s in one["heard_s"]]
        reached = one.get("reached") or one["nodes"]
        shares = [rank / reached for rank in range(1, len(arrivals_ms) + 1)]
        axes.step([*arrivals_ms, until_ms], [*shares, shares[-1]], where="post", color=colour, linewidth=1.6)
    axes.set_xlim(0, until_ms)
    axes.set_ylim(0, 1.05)
    axes.set_yticks([0, 0.5, 1])
    format_y_axis(axes, "percent")


def _draw_legend(axes: Axes, labels: Sequence[str]) -> None:
    for label, colour in zip(labels, (BLUE, RED), strict=False):
        axes.plot([], [], color=colour, linewidth=1.6, label=label or "simulation")
    axes.plot([], [], color=GREY, linestyle=_DASHED, linewidth=1.3, label="theory")
    axes.legend(loc="lower right", frameon=False, fontsize=FONT_PT, labelcolor=INK)
