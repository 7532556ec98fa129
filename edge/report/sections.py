"""The words and tables of a report, which the terminal and the page share. Times are local."""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from edge.report.schema import Audience, Entry, Reason, Report
from edge.report.wording import counted, duration, listed, local, number, percent, size

NOTHING_HAPPENED = "No faults were recorded."
_UNKNOWN = "-"
_MISSING: dict[Reason, str] = {
    "no_answer": "it did not answer",
    "no_curves": "it answered only in part, and counts in the sums, but not in peaks and curves",
    "gone": "it has left or cannot be reached",
    "not_recorded": "it has lost them",
}
_TROUBLE = {
    "late": "segments arrived too late",
    "stuck": "their stream did not advance",
    "failed": "their requests failed",
    "vanished": "they stopped sending requests",
    "unreachable": "their node did not answer",
}
_ABOUT_CDNS = (
    "Only a CDN's own logs say what it has sent. The estimate is sessions times its settings session_s and "
    "viewer_kbps. Players that moved there by content steering are not counted."
)


class Finding(NamedTuple):
    """One of the figures with which a report begins."""

    name: str
    value: str
    detail: str


class Section(NamedTuple):
    """A table with a column of names, and then figures."""

    title: str
    head: Sequence[str]
    rows: Sequence[Sequence[str]]
    remark: str = ""


def title(report: Report) -> str:
    """What the report is about."""
    return f"Report of {report.event or f'cluster {report.cluster}'}"


def extent(report: Report) -> str:
    """Its time and its nodes."""
    start = local(report.start, "%Y-%m-%d %H:%M:%S")
    end = f"{clock(report, report.end)} {local(report.end, '%Z')}"
    return (
        f"{start} to {end} ({duration(report.end - report.start)}), from {counted(len(report.nodes), 'node')}"
    )


def clock(report: Report, at_s: float) -> str:
    """The time of day, with the date if the report has several."""
    days = {local(day_s, "%F") for day_s in (report.start, report.end, at_s)}
    return local(at_s, "%H:%M:%S" if len(days) == 1 else "%b %d %H:%M:%S")


def missing(report: Report) -> Iterator[str]:
    """Whose figures are missing, and when."""
    for gap in report.missing:
        when = f"from {clock(report, gap.start)} to {clock(report, gap.end)}"
        if gap.node:
            yield f"The figures of {gap.node} are missing {when}: {_MISSING[gap.reason]}."
        else:
            yield f"No node has figures {when}."


def findings(report: Report) -> list[Finding]:
    """The figures of the whole cluster."""
    total = report.total
    trouble = report.trouble

    def at(before: str, at_s: float | None) -> str:
        return "" if at_s is None else f"{before}at {clock(report, at_s)}"

    recorded_s = (
        report.end - report.start - sum(gap.end - gap.start for gap in report.missing if not gap.node)
    )
    mean = f"{number(60 * total.viewer_minutes / max(1, recorded_s))} viewers on average"
    worst = at(f"; at most {trouble.peak_viewers:,} ", trouble.peak_at)
    of_sent = (
        f"{percent(report.origin_bytes / total.sent_bytes)} of what viewers got" if total.sent_bytes else ""
    )
    return [
        Finding("Peak viewers", _whole(total.peak_viewers), at("", total.peak_at)),
        Finding("Viewer-minutes", number(total.viewer_minutes), mean),
        Finding("In trouble", percent(trouble.share), f"of viewer time{worst}"),
        Finding("Refused viewers", _whole(trouble.peak_refused), at("at most, ", trouble.peak_refused_at)),
        Finding(
            "Sent to viewers",
            size(total.sent_bytes),
            f"{total.kbps:,} kbit/s per viewer" if total.kbps else "",
        ),
        Finding("Sent by origins", size(report.origin_bytes), of_sent),
    ]


def tables(report: Report) -> list[Section]:
    """Those that have rows."""
    figures = ("peak", "viewer-minutes", "sent", "kbit/s")
    reasons = sorted(report.trouble.viewer_minutes.items(), key=lambda item: -item[1])
    cdns = [(cdn.name, _whole(cdn.sessions), size(cdn.estimated_bytes)) for cdn in report.cdns]
    lacks_peaks = any(stream.name and stream.peak_viewers is None for stream in report.streams)
    sections = (
        Section(
            "Streams",
            ("stream", *figures),
            [_audience(stream, "(other)") for stream in report.streams],
            "A report of a shorter time has the peaks of more streams." if lacks_peaks else "",
        ),
        Section("Zones", ("zone", *figures), [_audience(zone, "(no zone)") for zone in report.zones]),
        Section(
            "Viewers in trouble",
            ("trouble", "viewer-minutes"),
            [(_TROUBLE.get(reason, reason), number(minutes)) for reason, minutes in reasons],
        ),
        Section("Other CDNs", ("CDN", "sessions", "sent (estimate)"), cdns, _ABOUT_CDNS),
    )
    return [section for section in sections if section.rows]


def describe(entry: Entry) -> str:
    """A line of the timeline, with its nodes unless all saw it."""
    return f"{entry.text} (at {listed(entry.seen_by)})" if entry.seen_by else entry.text


def _audience(audience: Audience, unnamed: str) -> tuple[str, ...]:
    return (
        audience.name or unnamed,
        _whole(audience.peak_viewers),
        number(audience.viewer_minutes),
        size(audience.sent_bytes),
        _whole(audience.kbps),
    )


def _whole(value: int | None) -> str:
    return _UNKNOWN if value is None else f"{value:,}"
