"""What a drive tested, and its verdict in plain words; the terminal and the page begin with them."""

from collections.abc import Mapping
from datetime import UTC, datetime
from typing import Any, NamedTuple

from edge.player.access import without_secrets
from edge.report.wording import counted, duration, percent
from loadtest.load.report.files import holds
from loadtest.load.report.wording import WORDINGS

_OPERATORS = {"<=": "at most ", ">=": "at least ", "==": ""}
_EVENTS = {
    "failed-starts": ("session", "did not start"),
    "failed-outside": ("request", "failed"),
    "refused": ("session", "got a refusal"),
}
_URLS_MAX = 3


class Check(NamedTuple):
    """An expectation as text."""

    name: str
    found: str
    expected: str
    result: str  # met, missed, or reported only


def checks(report: Mapping[str, Any]) -> list[Check]:
    """The expectations, without those for figures that only a simulation has."""
    every = []
    for one in report["verdicts"]:
        if wording := WORDINGS.get(one["figure"]):
            found = "not measured" if one.get("found") is None else wording.write(one["found"])
            result = "met" if one["holds"] else "reported only" if one.get("told") else "missed"
            scope = " outside faults" if one["figure"] == "failed-outside" and report.get("faults") else ""
            every.append(Check(wording.label + scope, found, expected(one), result))
    return every


def expected(verdict: Mapping[str, Any]) -> str:
    """What is expected of one of `WORDINGS`, such as "at most 0.5%"."""
    return _OPERATORS[verdict["op"]] + WORDINGS[verdict["figure"]].write(verdict["value"])


def verdict(report: Mapping[str, Any]) -> str:
    """Whether the run has passed, as the exit code says, and why."""
    if not holds(report):
        missed = [one for one in report["verdicts"] if not (one["holds"] or one.get("told"))]
        reasons = [f"{_statement(one['figure'], one['found'])} (expected: {expected(one)})" for one in missed]
        return f"Failed: {'; '.join(reasons)}."
    share, failed = report["stalls"]["share"], sum(report["errors"].values())
    parts = [_statement("stall-share", share) if share else "playback never stalled"]
    if starts := report.get("failed_starts", {}).get("count"):
        parts.append(_statement("failed-starts", starts))
    when = " during the planned faults" if failed and not report["failed_outside"] else ""
    parts.append(f"and {counted(failed, 'request') if failed else 'no request'} failed{when}")
    return f"Passed: {', '.join(parts)}."


def _statement(figure: str, found: float | None) -> str:
    wording = WORDINGS[figure]
    if found is None:
        return f"the {wording.label} could not be measured"
    if figure == "stall-share":
        return f"playback stalled for {percent(found)} of the time"
    if event := _EVENTS.get(figure):
        return f"{counted(found, event[0])} {event[1]}"
    return f"the {wording.label} was {wording.write(found)}"


def target(report: Mapping[str, Any]) -> str:
    """The URLs without their queries, which old reports still have, or the nodes that the run started."""
    given = report.get("target", {})
    path = without_secrets(given.get("path", ""))
    if given.get("local"):
        return f"{path} at {counted(given['local'], 'local node')} ({given['backend']} backend)"
    urls = [without_secrets(url) + path for url in given.get("urls", ())]
    more = f" and {len(urls) - _URLS_MAX} more" if len(urls) > _URLS_MAX else ""
    return ", ".join(urls[:_URLS_MAX]) + more


def extent(report: Mapping[str, Any]) -> str:
    """How many viewers watched, for how long, and when."""
    when = report.get("made", "")
    if "began_s" in report:
        when = f"{datetime.fromtimestamp(report['began_s'], UTC):%d %b %Y at %H:%M} UTC"
    viewers = counted(report["asked"], "simulated viewer")
    if "capacity" in report:
        peak = max(report["series"]["viewers"], default=0)
        viewers = f"The last run of a search for the capacity: {counted(peak, 'simulated viewer')}"
    elif report["scenario"] != "steady":
        viewers = f"Scenario {report['scenario']}: up to {viewers}"
    return f"{viewers} for {duration(report['seconds'])}, on {when}"
