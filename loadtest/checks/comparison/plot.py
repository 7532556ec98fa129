"""The results in one picture: what the viewers in the troubled zone get."""

from collections.abc import Callable, Sequence
from pathlib import Path

from matplotlib.axes import Axes
from matplotlib.figure import Figure

from loadtest.checks.comparison.figures import Playback, Result, add_seeds
from loadtest.checks.comparison.scenarios import SCENARIOS
from loadtest.checks.comparison.systems import BASELINE, EDGE, NO_MONSOON, TUNED
from loadtest.checks.comparison.topology import TROUBLED
from loadtest.simulations.pictures import save

_INK, _GROUP = "#1C2430", 0.8  # the height of a scenario's bars
_SYSTEMS = {  # label and colour
    BASELINE.name: ("nginx behind HAProxy, as installed", "#C3CAD4"),
    TUNED.name: ("the same with edge's TCP settings", "#6B7788"),
    NO_MONSOON.name: ("edge without monsoon mode", "#56B4E9"),
    EDGE.name: ("edge", "#D55E00"),
}


def write(results: Sequence[Result], out: Path) -> None:
    """Draw the picture, and save it."""
    save(draw(results), "Stalls, time to start and bitrate with edge and with nginx behind HAProxy", out)


def draw(results: Sequence[Result]) -> Figure:
    """Stalled time, time to start and bitrate, with a group of bars for each scenario."""
    results = add_seeds(results)
    names = list(dict.fromkeys(one.scenario for one in results))
    figure = Figure(figsize=(10.0, 6.6), dpi=100, facecolor="white", layout="constrained")
    stalls, starts, bitrates = figure.subplots(1, 3, sharey=True)
    _draw_bars(stalls, results, names, lambda seen: 100 * seen.stalled_share, "{:.1f}%")
    _draw_bars(starts, results, names, lambda seen: seen.start_p50_ms / 1000, "{:.2f}")
    _draw_bars(bitrates, results, names, lambda seen: seen.bitrate_kbps, "{:,.0f}")
    stalls.set_title("time in stalls", loc="left", color=_INK, fontsize=11)
    starts.set_title("median time to start, s", loc="left", color=_INK, fontsize=11)
    bitrates.set_title("bitrate while playing, kbit/s", loc="left", color=_INK, fontsize=11)
    stalls.set_yticks(range(len(names)), [SCENARIOS[name].title for name in names], color=_INK)
    stalls.invert_yaxis()
    figure.suptitle(
        f"What viewers in {TROUBLED.name.title()} get", x=0.01, ha="left", color=_INK, weight="bold"
    )
    figure.legend(*stalls.get_legend_handles_labels(), loc="outside lower center", ncols=3, frameon=False)
    return figure


def _draw_bars(
    axes: Axes, results: Sequence[Result], names: list[str], value: Callable[[Playback], float], form: str
) -> None:
    systems = [system for system in _SYSTEMS if any(one.system == system for one in results)]
    for number, system in enumerate(systems):
        (label, colour), height = _SYSTEMS[system], _GROUP / len(systems)
        runs = [one for one in results if one.system == system]
        places = [names.index(one.scenario) + (number + 0.5) * height - _GROUP / 2 for one in runs]
        bars = axes.barh(places, [value(one.troubled) for one in runs], height, color=colour, label=label)
        axes.bar_label(bars, fmt=form, padding=3, color=_INK, fontsize=9)
    axes.margins(x=0.22)
    axes.set_xticks([])
    axes.tick_params(left=False)
    axes.spines[["top", "right", "bottom"]].set_visible(False)
