"""What viewers saw in a drive, in words; the terminal and the page begin with it."""

from collections.abc import Iterator, Mapping
from typing import Any, NamedTuple

_BY_HEADERS = "by the headers of responses, without what caches fetch by themselves"


class Finding(NamedTuple):
    """A figure as text."""

    name: str
    value: str
    detail: str


def findings(report: Mapping[str, Any]) -> list[Finding]:
    """The result of a search, what viewers saw, then hit ratio and origin load; empty for an older report."""
    if "failed_starts" not in report:
        return []
    startup, stalls, failed = report["startup_ms"], report["stalls"], report["failed_starts"]
    start = Finding("time to start", "never", "no viewer saw a picture")
    if startup["count"]:
        slowest = (
            f"median; 90% within {startup['p90'] / 1000:.2f} s, 99% within {startup['p99'] / 1000:.2f} s"
        )
        start = Finding("time to start", f"{startup['p50'] / 1000:.2f} s", slowest)
    return [
        *([_capacity(report["capacity"])] if "capacity" in report else []),
        start,
        Finding(
            "time stalled",
            f"{stalls['share']:.2%}",
            f"{stalls['count']:,.0f} stalls, {stalls['seconds']:,.1f} s in all",
        ),
        Finding("bitrate", f"{report['bitrate_kbps']:,.0f} kb/s", "mean of the received video and audio"),
        Finding(
            "failed starts",
            f"{failed['share']:.2%}",
            f"{failed['count']:,.0f} of {report['counts']['sessions']:,.0f} sessions",
        ),
        *_caching(report),
    ]


def warnings(report: Mapping[str, Any]) -> Iterator[str]:
    """Reasons why the figures may mislead."""
    missed = {one["figure"]: one["found"] for one in report["verdicts"] if not one["holds"]}
    if late_ms := missed.get("lateness-p99-ms"):
        yield (
            f"The load generator was too slow: 1% of its timers were {late_ms:,.0f} ms late or more, "
            "so viewers fared worse than the servers deserve. Use more cores or machines."
        )
    if held_back := missed.get("held-back"):
        yield f"{held_back:,.0f} requests had to wait because of --max-rate, so viewers fared worse."
    if report.get("interrupted"):
        yield f"The run was interrupted after {report['seconds']:.0f} s."
    if "capacity" in report and len(report["nodes"]) > 1:
        yield f"{len(report['nodes'])} hosts answered, so the capacity is that of them together."


def _capacity(capacity: Mapping[str, Any]) -> Finding:
    viewers, limit = capacity["viewers"], capacity["limit"]
    detail = f"above that, {limit['reason']}" if limit else "no limit was met; raise --viewers"
    if viewers is None:
        return Finding(
            "capacity", "not found", f"even with {capacity['runs'][-1]['viewers']:,}, {limit['reason']}"
        )
    if limit and limit["is_generator"]:
        detail += "; the server may carry more"
    elif capacity["node_limits"]:
        lowest = min(capacity["node_limits"], key=lambda one: one["viewers"])
        detail += f"; the node's own limit is `{lowest['binding']}`, at {lowest['viewers']:,.0f} viewers"
    at_least = "≥ " if not limit or limit["is_generator"] else ""
    return Finding(
        "capacity", f"{at_least}{viewers:,} viewers", f"held for {capacity['hold_s']:g} s; {detail}"
    )


def _caching(report: Mapping[str, Any]) -> Iterator[Finding]:
    if (ratio := report["hit_ratio"]) is None:
        yield Finding("hit ratio", "unknown", "responses have no Cache-Status, X-Cache or similar header")
    else:
        yield Finding("hit ratio", f"{ratio:.1%}", "responses that the nearest cache had ready")
    if (origin := report["origin"]) is None:
        yield Finding("origin load", "unknown", "for edge nodes, add --admin")
    else:
        source = "as the nodes count" if origin["source"] == "nodes" else _BY_HEADERS
        yield Finding(
            "origin load", f"{origin['per_s']:,.1f} requests/s", f"{origin['share']:.1%} of all, {source}"
        )
