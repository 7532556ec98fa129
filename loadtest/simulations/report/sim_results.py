"""What only the report of a simulated match has: round robin beside our routing, notes, and marks of figures."""

from collections.abc import Iterator, Mapping
from typing import Any

from markupsafe import Markup

from loadtest.load.report.figures import figure
from loadtest.load.report.html import table, tag

ROUTING_FIGURES = ("load-max", "balance", "refused", "cut-off", "unserved-s", "to-dead", "level-max")
MARKS = {
    "formula": "calculated from assumptions, not simulated.",
    "clipped": "held at a limit of the simulation; real nodes can exceed it.",
}
_ROUND_ROBIN = (
    "The same viewers, nodes and faults, but each zone gives its healthy nodes viewers in turn. Round robin learns "
    "of dead nodes as early as edge does, and a full node still passes new viewers on."
)


def results_of(report: Mapping[str, Any]) -> dict[str, Any]:
    """Figures and verdicts, by the name of the routing."""
    return {"edge": report} | ({"round robin": report["round_robin"]} if "round_robin" in report else {})


def mark_of(results: Mapping[str, Any], name: str) -> str:
    """One of `MARKS`, or nothing if the figure is simulated or measured."""
    method = results.get("figures", {}).get(name, {}).get("method", "")
    return method if method in MARKS else ""


def marked(results: Mapping[str, Any], name: str, text: str) -> str:
    """The text of a figure's value, with its mark."""
    mark = mark_of(results, name)
    return tag("span", tag("span", f"({mark}) ", class_="soft"), text) if mark else text


def round_robin(report: Mapping[str, Any]) -> Iterator[Markup]:
    """The figures that depend on routing, and all whose verdicts differ, for both kinds of routing."""
    results = results_of(report)
    if len(results) == 1:
        return
    missed = [[one["figure"] for one in each["verdicts"] if not one["holds"]] for each in results.values()]
    rows = []
    for name in dict.fromkeys([*ROUTING_FIGURES, *missed[0], *missed[1]]):
        cells = []
        for each, names in zip(results.values(), missed, strict=True):
            value = marked(each, name, figure(each["figures"][name]["value"]))
            cells.append(tag("span", "✗ ", value, class_="missed") if name in names else value)
        rows.append((tag("code", name), *cells, report["figures"][name]["means"]))
    yield tag("h2", "Beside round robin")
    count = len(report["verdicts"])
    met = f" It meets {count - len(missed[1])} of the {count} expectations." if count else ""
    yield tag("p", _ROUND_ROBIN + met, class_="soft")
    yield table(("figure", *results, "meaning"), rows, (1, 2))


def methods(report: Mapping[str, Any]) -> Iterator[Markup]:
    """How each marked figure was found."""
    rows = dict.fromkeys(
        (tag("code", name), one["method"], one["how"])
        for each in results_of(report).values()
        for name, one in each.get("figures", {}).items()
        if mark_of(each, name)
    )
    if rows:
        yield tag("h2", "Figures that are not simulated")
        yield tag(
            "p", " ".join(f"{mark.capitalize()}: {text}" for mark, text in MARKS.items()), class_="soft"
        )
        yield table(("figure", "mark", "how it was found"), rows)
