"""The parts that all pages have below their summary: further results, and what a run depends on."""

from collections.abc import Iterator, Mapping
from typing import Any

from markupsafe import Markup

from edge.report.wording import number, percent
from loadtest.load.report.figures import figure
from loadtest.load.report.html import table, tag
from loadtest.load.report.reported_run import ReportedRun
from loadtest.load.report.time_axis import format_time

_LEVEL_CHANGES_MAX = 100
_SETTINGS = {
    "scenario": "scenario",
    "seed": "seed",
    "nodes": "nodes",
    "capacity": "capacity, viewers",
    "node_capacity": "capacity of a node, viewers",
    "measured_capacity": "capacity of a node by measured costs, viewers",
    "peak": "peak, viewers",
    "workers": "processes of the load generator",
    "speed": "speed, times that of the scenario",
    "made": "date",
}
_DELAYS = {
    "view_age_s": "age of known loads, p95, s",
    "death_s": "until no node considers a dead one alive, s",
    "cut_s": "until all nodes report a partition, s",
    "heal_s": "until no node reports it any more, s",
}


def resolution(run: ReportedRun) -> Markup:
    """What one point of a series stands for."""
    if len(run.times) < 2:
        return Markup()
    if run.kind == "drive":
        text = f"Players fetch a segment at a time, so each point of a rate or response time covers {run.window_s} s."
        return tag("p", text, class_="soft")
    stride = round(run.times[1] - run.times[0])
    if stride <= 1:
        return tag("p", "Each point is one second of the match.", class_="soft")
    values = "the mean of viewers, load by zone, requests and egress, and the worst value of all others"
    return tag("p", f"Each point stands for {stride} s: {values}.", class_="soft")


def details(run: ReportedRun) -> Iterator[Markup]:
    """Further results, then what the run depends on."""
    report = run.report
    if report.get("published"):
        yield tag("h2", "Published figures")
        columns = ("at", "figure", "published", "scenario", "difference", "source")
        yield table(columns, [_published(one) for one in report["published"]], (2, 3, 4))
    if changes := report.get("modes"):
        yield tag("h2", "Changes of degradation levels")
        shown = [
            (format_time(one["at_s"]), one["zone"], f"{one['before']} → {one['after']}", one["reason"])
            for one in changes[:_LEVEL_CHANGES_MAX]
        ]
        yield table(("at", "zone", "level", "reason"), shown)
        if more := max(0, len(changes) - _LEVEL_CHANGES_MAX) + report.get("modes_dropped", 0):
            yield tag("p", f"There were {more:,} more changes.", class_="soft")
    local = {url.partition("//")[2]: name for name, url in report.get("target", {}).get("nodes", {}).items()}
    for key, title, names in (
        ("nodes", "Responses by host", ("host", "responses")),
        ("rungs", "Segments by bitrate", ("bitrate, kb/s", "segments")),
    ):
        if isinstance(report.get(key), Mapping):
            yield tag("h2", title)
            yield table(
                names, [(local.get(name, name), figure(value)) for name, value in report[key].items()], (1,)
            )
    if skipped := report.get("left_out"):
        yield tag("h2", "Skipped faults")
        yield tag(
            "ul", *(tag("li", f"{one['kind']} at {one['at_s']:.0f} s: {one['why']}") for one in skipped)
        )
    if sources := report.get("sources"):
        yield tag("h2", "Sources")
        yield table(("what", "where"), [(one["what"], one["where"]) for one in sources])
    if assumptions := report.get("assumptions"):
        yield tag("h2", "Assumptions")
        yield table(("field", "why"), [(tag("code", one["field"]), one["why"]) for one in assumptions])
    yield tag("h2", "Settings")
    yield table(("setting", "value"), list(_settings(report)))


def _published(one: Mapping[str, Any]) -> tuple[str, ...]:
    difference = f"{one['found'] / one['value'] - 1:+.1%}"
    values = figure(one["value"]), figure(one["found"]), difference
    return (format_time(one["at_s"]), one["figure"], *values, one["source"])


def _settings(report: Mapping[str, Any]) -> Iterator[tuple[str, str]]:
    for name, label in _SETTINGS.items():
        if name in report and not isinstance(report[name], Mapping):
            value = report[name]
            yield label, str(value) if name == "seed" else number(value) if name == "speed" else figure(value)
    if share := report.get("media3"):
        yield "players", f"Media3 {percent(share)}, hls.js {percent(1 - share)}"
    if "short" in report:
        yield "simulated", "seconds around events and faults" if report["short"] else "every second"
    for name, label in _DELAYS.items():
        if name in report.get("known", {}):
            yield label, figure(report["known"][name])
    if audience := report.get("audience"):
        rungs = [f"{one['name']} {one['kbps']:,.0f} kb/s {one['share']:.0%}" for one in audience["rungs"]]
        yield "bitrates", ", ".join(rungs)
        yield "viewers by zone", ", ".join(f"{name} {share:.0%}" for name, share in audience["zones"].items())
