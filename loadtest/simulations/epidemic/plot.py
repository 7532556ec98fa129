"""The plot of how an event spreads: one line for each gossip mode, theory dashed."""

import math
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.ticker import PercentFormatter

from loadtest.simulations.epidemic.comparison import Comparison
from loadtest.simulations.epidemic.simulation import Mode
from loadtest.simulations.pictures import save

_SIZE_IN, _DPI = (10.0, 5.8), 100  # a PNG is 1000 pixels wide
_INK, _GREY, _GRID = "#1C2430", "#566273", "#E3E7ED"
_DASHES = (0, (4, 2.5))


class _Style(NamedTuple):
    """The colour of a mode, and where its label stands: at which share of the nodes, and how far from the curve."""

    colour: str
    label: str
    share: float
    offset_ms: float  # negative: to the left


_STYLES: dict[Mode, _Style] = {  # colours of Okabe and Ito, which colour-blind readers can tell apart
    "eager": _Style("#D55E00", "eager\n(production)", 0.62, 10),
    "push-pull": _Style("#00805E", "push-pull", 0.40, -15),
    "pull": _Style("#A3477C", "pull", 0.84, -10),
    "push": _Style("#0072B2", "push", 0.62, 10),
}


def draw(compared: Sequence[Comparison]) -> Figure:
    """Share of the nodes that have the event, over time."""
    setting, runs = compared[0].setting, compared[0].runs
    figure = Figure(figsize=_SIZE_IN, dpi=_DPI, facecolor="white", layout="constrained")
    axes = figure.add_subplot()
    for one in compared:
        _draw_theory(axes, one)
        _draw_simulation(axes, one)
    _draw_legend(axes)
    axes.set_xlim(0, 1000 * max(run.arrivals_s[-1] for one in compared for run in one.runs))
    axes.set_ylim(0, 1.09)
    axes.set_xlabel("milliseconds since the event was created", color=_INK)
    axes.yaxis.set_major_formatter(PercentFormatter(xmax=1))
    axes.grid(color=_GRID, linewidth=0.8)
    axes.set_axisbelow(True)
    axes.tick_params(colors=_GREY, length=0)
    axes.spines[["top", "right", "left", "bottom"]].set_visible(False)
    title = f"Share of {setting.nodes} nodes that have one event (mean of {len(runs)} runs, {setting.loss:.0%} loss)"
    axes.set_title(title, loc="left", color=_INK, fontsize=14, fontweight="bold", pad=12)
    return figure


def write(compared: Sequence[Comparison], out: Path) -> None:
    """Draw the plot, and save it."""
    save(draw(compared), "How one event spreads", out)


def _draw_theory(axes: Axes, one: Comparison) -> None:
    last_share = min(one.theory.shares[-1], 1 - 0.5 / one.setting.nodes)  # then half a node is left
    end_ms = math.ceil(1000 * (one.theory.time_s(last_share) or 0.0))
    shares = [one.theory.at(at_ms / 1000) for at_ms in range(end_ms + 1)]
    axes.plot(
        range(end_ms + 1), shares, color=_STYLES[one.setting.mode].colour, linewidth=1.5, linestyle=_DASHES
    )


def _draw_simulation(axes: Axes, one: Comparison) -> None:
    """The mean of the runs, their range, the name of the mode, and the time of the last arrival."""
    style, nodes = _STYLES[one.setting.mode], one.setting.nodes
    times_ms = [1000 * at_s for at_s in one.mean.arrivals_s]
    shares = [rank / nodes for rank in range(1, len(times_ms) + 1)]
    ranks = [[1000 * run.arrivals_s[rank] for run in one.runs] for rank in range(len(times_ms))]
    earliest, latest = [min(each) for each in ranks], [max(each) for each in ranks]
    axes.fill_betweenx(shares, earliest, latest, color=style.colour, alpha=0.12, linewidth=0)
    axes.plot(times_ms, shares, color=style.colour, linewidth=2.4)
    axes.plot(times_ms[-1:], shares[-1:], color=style.colour, marker="o", markersize=7)
    reached = "all" if len(times_ms) == nodes else f"{shares[-1]:.1%}"
    end = f"{reached} in {times_ms[-1]:.0f} ms"
    axes.text(
        times_ms[-1], shares[-1] + 0.025, end, color=style.colour, ha="center", va="bottom", fontsize=11
    )
    x = times_ms[int(style.share * (len(times_ms) - 1))] + style.offset_ms
    side = "left" if style.offset_ms > 0 else "right"
    label = axes.text(x, style.share, style.label, color=style.colour, ha=side, va="center", fontsize=13)
    label.set_fontweight("bold")


def _draw_legend(axes: Axes) -> None:
    axes.plot([], [], color=_GREY, linewidth=2.4, label="simulation: production code, real datagrams")
    theory = "theory: SIR model with the network's delays"
    axes.plot([], [], color=_GREY, linewidth=1.5, linestyle=_DASHES, label=theory)
    axes.fill_between([], [], [], color=_GREY, alpha=0.2, linewidth=0, label="earliest to latest run")
    axes.legend(loc="lower right", frameon=False, fontsize=11, labelcolor=_INK)
