"""Figures as SVG inside a page: small, equal for equal data, and in the colours and the font of the page."""

import io
import re
from typing import Final

import matplotlib as mpl
from matplotlib.axes import Axes
from matplotlib.figure import Figure

WIDTH_IN, COLUMN_IN = 10.0, 4.4  # of the page, and of one of two columns, which fits a phone
FONT_PT = 8.5
# The page replaces each colour by a variable, which has a value for light and one for dark mode. Those for data are of
# Okabe and Ito, which colour-blind readers can tell apart.
INK, GREY, GRID, BREAK = "#1c2430", "#566273", "#e3e7ed", "#eef1f5"
BLUE, RED, GREEN, PURPLE = "#0072b2", "#d55e00", "#00805e", "#a3477c"
LEVELS: Final = ("#dfe8ee", "#fde08a", "#f9a03f", "#d4493a", "#7a1f5c")
_VARIABLES: Final = {
    INK: "ink",
    GREY: "soft",
    GRID: "grid",
    BREAK: "break",
    BLUE: "blue",
    RED: "red",
    GREEN: "green",
    PURPLE: "purple",
} | {colour: f"level-{number}" for number, colour in enumerate(LEVELS)}
_COLOUR = re.compile("|".join(_VARIABLES))
_COORDINATES = re.compile(r' (?:d|x|y|width|height|transform|points)="[^"]*"')
_DECIMAL = re.compile(r"-?\d+\.\d+")
_REFERENCE = re.compile(r'(?:url\(#|href="#)([^)"]+)')


def create_figure(height_in: float, width_in: float = WIDTH_IN) -> Figure:
    """An empty figure."""
    figure = Figure(figsize=(width_in, height_in), layout="constrained")
    figure.patch.set_alpha(0)
    return figure


def style_axes(axes: Axes, title: str = "") -> None:
    """The common style of all plots: a grid, no frame, and the title above the left corner."""
    axes.set_facecolor("none")
    axes.grid(color=GRID, linewidth=0.7)
    axes.set_axisbelow(True)
    axes.tick_params(colors=GREY, length=0, labelsize=FONT_PT)
    axes.spines[["top", "right", "left", "bottom"]].set_visible(False)
    axes.xaxis.label.set(color=GREY, fontsize=FONT_PT)
    axes.yaxis.label.set(color=GREY, fontsize=FONT_PT)
    if title:
        axes.set_title(title, loc="left", color=INK, fontsize=FONT_PT + 0.5)


def to_svg(figure: Figure, name: str, description: str) -> str:
    """The figure as an element of a page; `name` must be unique there, and `description` has no HTML characters."""
    output = io.StringIO()
    with mpl.rc_context({"svg.hashsalt": name, "svg.fonttype": "none", "path.simplify_threshold": 0.3}):
        figure.savefig(output, format="svg", metadata={"Date": None, "Creator": None})
    text = output.getvalue()
    text = text[text.index("<svg") :]
    text = re.sub(r"\s*<metadata>.*?</metadata>|\s*<style.*?</style>", "", text, flags=re.DOTALL)
    opening = rf'<svg \1 role="img" aria-label="{description}">'
    text = re.sub(r"<svg [^>]*?(viewBox=\"[^\"]*\")[^>]*>", opening, text, count=1)
    text = re.sub(r" font-family: [^;\"]*;?| transform=\"rotate\(-0 [^\"]*\"", "", text)
    text = _COORDINATES.sub(lambda match: _DECIMAL.sub(_shorten, match[0]).replace("\n", ""), text)
    text = _COLOUR.sub(lambda match: f"var(--{_VARIABLES[match[0]]})", text)
    return _unique_ids(text, name)


def _shorten(decimal: re.Match[str]) -> str:
    rounded = f"{float(decimal[0]):.1f}".removesuffix(".0")
    return "0" if rounded == "-0" else rounded


def _unique_ids(text: str, name: str) -> str:
    """Remove ids without a reference, and put the name of the figure before all others."""
    used = frozenset(_REFERENCE.findall(text))

    def replace_id(match: re.Match[str]) -> str:
        return f' id="{name}-{match[1]}"' if match[1] in used else ""

    text = re.sub(r' id="([^"]*)"', replace_id, text)
    text = re.sub(r"url\(#", f"url(#{name}-", text)
    text = re.sub(r'(?:xlink:)?href="#', f'href="#{name}-', text)
    return re.sub(r">\s+<", "><", text) + "\n"
