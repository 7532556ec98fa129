"""A report as one page of HTML, which needs no other file and has no script."""

from collections.abc import Iterator

from markupsafe import Markup

from edge.net.text import printable
from edge.report import sections
from edge.report.html import cards, document, join_lines, table, tag
from edge.report.plot import Line, plot
from edge.report.schema import Report
from edge.report.wording import duration

_STREAM_COLOURS = ("blue", "green", "purple")


def create_page(report: Report) -> str:
    """The whole page."""
    body = [
        tag("h1", sections.title(report)),
        tag("p", sections.extent(report), class_="soft"),
        *(tag("p", text, class_="warning") for text in sections.missing(report)),
        cards(sections.findings(report)),
        tag("div", join_lines(_plots(report)), class_="curves"),
        tag("p", _about_plots(report), class_="soft"),
        tag("div", tag("div", join_lines(_tables(report))), _timeline(report), class_="columns"),
        *(tag("p", note, class_="soft") for note in report.notes),
    ]
    return document(sections.title(report), [tag("div", join_lines(body), class_="audience")])


def _plots(report: Report) -> Iterator[Markup]:
    curve = report.curve
    streams = [
        Line(printable(name), colour, values)
        for (name, values), colour in zip(curve.streams.items(), _STREAM_COLOURS, strict=False)
    ]
    yield plot(
        report, "Viewers", [Line("all streams", "ink", curve.viewers), *(streams if streams[1:] else ())]
    )
    trouble = [Line("refused", "purple", curve.refused), Line("in trouble", "red", curve.in_trouble)]
    yield plot(report, "Viewers in trouble", trouble)
    yield plot(report, "Bitrate, kbit/s", [Line("sent per viewer", "blue", curve.kbps)])
    unit, unit_kbps = ("Gbit/s", 1e6) if max(curve.sent_kbps, default=0) >= 5e6 else ("Mbit/s", 1e3)
    traffic = [
        Line("to viewers", "blue", [kbps / unit_kbps for kbps in curve.sent_kbps]),
        Line("from origins", "green", [kbps / unit_kbps for kbps in curve.origin_kbps]),
    ]
    yield plot(report, f"Traffic, {unit}", traffic)


def _about_plots(report: Report) -> str:
    text = f"A point stands for {duration(report.curve.step_s)}."
    if report.timeline:
        text += " Numbered marks are lines of the timeline; faults are red."
    return f"{text} Figures are missing where a plot is hatched." if report.missing else text


def _tables(report: Report) -> Iterator[Markup]:
    for section in sections.tables(report):
        yield tag("h2", section.title)
        rows = [[printable(cell) for cell in row] for row in section.rows]
        yield table(section.head, rows, range(1, len(section.head)))
        if section.remark:
            yield tag("p", section.remark, class_="soft")


def _timeline(report: Report) -> Markup:
    rows = [
        (
            tag("span", str(number), class_="soft"),
            sections.clock(report, entry.at_s),
            tag("span", sections.describe(entry), class_="fault" if entry.is_fault else ""),
        )
        for number, entry in enumerate(report.timeline, 1)
    ]
    content = (
        table(("", "time", "what happened"), rows, (0, 1)) if rows else tag("p", sections.NOTHING_HAPPENED)
    )
    return tag("div", tag("h2", "Timeline"), content)
