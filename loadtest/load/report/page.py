"""report.html, the page of a load test, and what other pages have in common with it."""

from collections.abc import Callable, Iterable, Iterator, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from markupsafe import Markup
from matplotlib.figure import Figure

from loadtest.load.report import outcome, sections
from loadtest.load.report.experience import LATENCY_COLUMNS, findings, latencies, totals, warnings
from loadtest.load.report.files import holds
from loadtest.load.report.html import cards, document, join_lines, table, tag
from loadtest.load.report.reported_run import ReportedRun
from loadtest.load.report.series import DRIVE
from loadtest.load.report.series_plots import Plot, draw
from loadtest.load.report.svg import to_svg

PAGE_FILE = "report.html"
_RESULTS = {"met": ("✓ ", "holds"), "missed": ("✗ ", "missed"), "reported only": ("", "soft")}  # sign, class


class OtherPlot(NamedTuple):
    """A plot that does not show series; if there is none, the page has the text `missing`, if there is one."""

    key: str
    title: str
    explanation: str
    draw: Callable[[Sequence[ReportedRun]], Figure | None]
    missing: str = ""


def create_page(report: dict[str, Any]) -> str:
    """The page of a load test; equal reports give equal pages."""
    title = f"Load test: {outcome.target(report) or report['scenario']}"
    return assemble(ReportedRun(report), title, _drive_summary(report), DRIVE)


def assemble(
    run: ReportedRun, title: str, summary: Iterable[Markup], shown: Sequence[Plot | OtherPlot]
) -> str:
    """A page with a summary, plots, and the details of a run."""
    body = [
        *summary,
        tag("h2", "Plots"),
        sections.resolution(run),
        plots([run], shown),
        *sections.details(run),
    ]
    return document(title, [one for one in body if one])


def _drive_summary(report: dict[str, Any]) -> Iterator[Markup]:
    """The verdict, what was tested, what viewers saw, and the tables."""
    yield tag("h1", outcome.verdict(report), class_=f"verdict {'holds' if holds(report) else 'missed'}")
    yield tag("p", outcome.target(report), class_="target")
    yield tag("p", outcome.extent(report), class_="soft")
    yield from (tag("p", one, class_="sum missed") for one in warnings(report))
    if found := list(findings(report)):
        yield tag("h2", "What viewers saw")
        yield cards(found)
    checks = [
        (*one[:3], tag("span", _RESULTS[one.result][0], one.result, class_=_RESULTS[one.result][1]))
        for one in outcome.checks(report)
    ]
    yield tag("h2", "Expectations")
    yield table(("", "found", "expected", ""), checks, (1, 2))
    yield tag("h2", "Requests")
    yield table(LATENCY_COLUMNS, latencies(report), range(1, len(LATENCY_COLUMNS)))
    yield table(("totals", ""), totals(report), (1,))


def write_page(page: str, folder: Path) -> Path:
    """Write `report.html` into a folder; the path of the file."""
    path = folder / PAGE_FILE
    path.write_text(page, "utf-8")
    return path


def plots(runs: Sequence[ReportedRun], shown: Sequence[Plot | OtherPlot]) -> Markup:
    """The plots of one run, or of two runs of the same kind."""
    return tag("div", join_lines(_plots(runs, shown)), class_=f"plots {runs[0].kind}")


def _plots(runs: Sequence[ReportedRun], shown: Sequence[Plot | OtherPlot]) -> Iterator[Markup]:
    for plot in shown:
        if isinstance(plot, Plot):
            figure = draw(plot, runs)
            has_series = any(
                run.has(line.name) for run in runs for panel in plot.panels for line in panel.lines
            )
            missing = plot.all_zero if has_series else ""
        else:
            figure, missing = plot.draw(runs), plot.missing
        heading = tag("h3", plot.title)
        if figure:
            svg = Markup(to_svg(figure, plot.key, f"{plot.title}. {plot.explanation}".replace('"', "")))  # noqa: S704  (matplotlib escapes texts)
            caption = tag("figcaption", plot.explanation)
            yield join_lines([tag("figure", heading, caption, svg, id=f"plot-{plot.key}")])
        elif missing:
            yield tag("figure", heading, tag("figcaption", missing))
