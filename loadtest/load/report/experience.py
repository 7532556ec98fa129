"""What viewers saw in a drive, in words and tables, for the terminal and the page."""

from collections.abc import Iterator, Mapping
from typing import Any, NamedTuple

from edge.report.wording import counted, number, percent
from loadtest.load.report.wording import PERCENTILES, REQUESTS, milliseconds, percentile, seconds

_BY_HEADERS = "by the headers of responses, without what caches fetch by themselves"
_COUNTS = {
    "sessions": "sessions",
    "requests": "requests",
    "segments": "segments received",
    "parts": "parts received",
    "rerouted": "changes of server after an error",
    "steered": "changes of server by content steering",
    "gave_up": "sessions that gave up",
    "capped": "requests for a withheld bitrate",
    "skipped": "segments skipped",
    "abandoned": "requests that players cancelled",
}
_LIMITS = {"streams": "its configured capacity", "lag": "event-loop lag", "processor": "processor time"}
LATENCY_COLUMNS = ("response time, ms", "count", *PERCENTILES.values())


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
        slowest = [
            f"{PERCENTILES[name]} within {seconds(value / 1000)}"
            for name in ("p90", "p99")
            if (value := percentile(startup, name)) is not None
        ]
        start = Finding("time to start", seconds(startup["p50"] / 1000), "; ".join(["median", *slowest]))
    return [
        *([_capacity(report["capacity"])] if "capacity" in report else []),
        start,
        Finding(
            "time stalled",
            percent(stalls["share"]),
            f"{counted(stalls['count'], 'stall')}, {seconds(stalls['seconds'])} in all",
        ),
        Finding("bitrate", f"{report['bitrate_kbps']:,.0f} kb/s", "mean of the received video and audio"),
        Finding(
            "failed starts",
            percent(failed["share"]),
            f"{failed['count']:,.0f} of {counted(report['counts']['sessions'], 'session')}",
        ),
        _failures(report),
        _redirects(report),
        *_caching(report),
    ]


def latencies(report: Mapping[str, Any]) -> list[tuple[str, ...]]:
    """Rows for `LATENCY_COLUMNS`: each kind of request, and the time to the first picture."""
    kinds = {REQUESTS[kind]: one for kind, one in report.get("latency_ms", {}).items()}
    rows = []
    for name, one in (kinds | {"first picture": report.get("startup_ms", {})}).items():
        if one.get("count"):
            values = (percentile(one, key) for key in PERCENTILES)
            rows.append(
                (name, number(one["count"]), *("–" if ms is None else milliseconds(ms) for ms in values))
            )
    return rows


def totals(report: Mapping[str, Any]) -> list[tuple[str, str]]:
    """What happened how often, and the failed requests by reason."""
    counts = report.get("counts", {})
    rows = [(label, counts.get(name)) for name, label in _COUNTS.items()]
    rows.append(("megabytes received", counts.get("bytes", 0) / 1e6))
    rows += [(f"failed: {reason}", count) for reason, count in report.get("errors", {}).items()]
    return [(label, number(value)) for label, value in rows if value]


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
        binding = _LIMITS.get(lowest["binding"], lowest["binding"])
        detail += f"; the node's own limit is {binding}, at {lowest['viewers']:,.0f} viewers"
    at_least = "≥ " if not limit or limit["is_generator"] else ""
    return Finding(
        "capacity", f"{at_least}{viewers:,} viewers", f"held for {capacity['hold_s']:g} s; {detail}"
    )


def _failures(report: Mapping[str, Any]) -> Finding:
    detail = f"of {report['counts']['requests']:,.0f}"
    if during := report["failed_in_faults"]:
        detail += f"; {during:,} of them during a fault, or up to {report['grace_s']:g} s after"
    return Finding("failed requests", number(during + report["failed_outside"]), detail)


def _redirects(report: Mapping[str, Any]) -> Finding:
    """Older reports have only the redirects of `/v1/route`, if their viewers asked it."""
    counts, hosts = report["counts"], f"{counted(len(report['nodes']), 'host')} answered"
    redirects = counts.get("redirects", report["latency_ms"]["route"]["count"] or None)
    if redirects is None:
        return Finding("redirects", "not counted", hosts)
    each = f"{number(redirects / max(1, counts['sessions']))} per session; " if redirects else ""
    return Finding("redirects", number(redirects), each + hosts)


def _caching(report: Mapping[str, Any]) -> Iterator[Finding]:
    if (ratio := report["hit_ratio"]) is None:
        yield Finding("hit ratio", "unknown", "responses have no Cache-Status, X-Cache or similar header")
    else:
        yield Finding("hit ratio", percent(ratio), "responses that the nearest cache had ready")
    if (origin := report["origin"]) is None:
        yield Finding("origin load", "unknown", "for edge nodes, add --admin")
    else:
        source = "as the nodes count" if origin["source"] == "nodes" else _BY_HEADERS
        yield Finding(
            "origin load",
            f"{number(origin['per_s'])} requests/s",
            f"{percent(origin['share'])} of all, {source}",
        )
