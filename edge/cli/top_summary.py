"""The answers about viewers with which `edge top` begins, from `viewers` of /v1/view. The node decides the levels."""

import textwrap
from typing import Any, NamedTuple

from rich.text import Text

from edge.cli.numbers import format_count
from edge.net.text import printable

NAME_WIDTH = 14  # columns
# The worst is last.
_LEVELS = {"ok": "green", "unknown": "bold yellow", "warning": "bold yellow", "critical": "bold white on red"}


class _Answer(NamedTuple):
    level: str
    text: str
    cause: dict[str, Any] | None = None  # has `command`, and perhaps `runbook`


def summary_lines(viewers: dict[str, Any], width: int, text_lines: int) -> list[Text]:
    """Each answer in at most `text_lines` lines, and its next step unless it is ok or that step is shown above."""
    answers = {
        "In trouble": _affected(viewers["trouble"]),
        "Refused": _affected(viewers["refused"]),
        "Live streams": _streams(viewers["streams"]),
        "Where": _places(viewers["places"], viewers["trouble"]["reasons"]),
    }
    if (capped := viewers["capped"])["viewers"]:
        answers["Capped"] = _capped(capped)
    if silent := viewers.get("silent"):
        zones = ", ".join(zone or "no zone" for zone in silent["zones"])
        answers["Silent"] = _Answer(
            "unknown", f"{_viewers(silent['viewers'])} in {zones} {silent['text']}", silent
        )
    if unknown := viewers["unknown"]:
        answers = {name: _on_this_side(answer) for name, answer in answers.items()}
        answers["Other side"] = _other_side(unknown)
    if dead := viewers.get("addresses"):
        level = max((address["level"] for address in dead), key=list(_LEVELS).index)
        answers["Way in"] = _Answer(level, "; ".join(address["text"] for address in dead), dead[0])
    lines = []
    steps = set()
    indent = " " * NAME_WIDTH
    for name, (level, text, cause) in answers.items():
        first, *rest = textwrap.wrap(
            printable(f"{level}: {text}"),
            max(20, width - NAME_WIDTH),
            max_lines=text_lines,
            placeholder=" …",
            break_on_hyphens=False,
        )
        lines.append(Text.assemble(name.ljust(NAME_WIDTH), (level, _LEVELS[level]), first[len(level) :]))
        lines += [Text(indent + line) for line in rest]
        if level != "ok" and cause and (step := _next_step(cause)) not in steps:
            steps.add(step)
            lines.append(Text(f"{indent}→ {printable(step)}", "cyan"))
    return lines


def _next_step(cause: dict[str, str]) -> str:
    return cause["command"] + (f", runbook {cause['runbook']}" if "runbook" in cause else "")


def _on_this_side(answer: _Answer) -> _Answer:
    """In a partition, a problem is certain, but not that there is none."""
    text = f"on this side, {answer.text}"
    return _Answer("unknown", text) if answer.level == "ok" else answer._replace(text=text)


def _other_side(unknown: dict[str, Any]) -> _Answer:
    missing = f", {format_count(unknown['missing'])} not seen since" if unknown["missing"] else ""
    missing += f" ({_percent(unknown['share'])} of all)" if unknown.get("share") else ""
    zones = ", ".join(zone or "no zone" for zone in unknown["zones"])
    text = f"had {_viewers(unknown['viewers'])}{missing}; cut off or down: {zones}"
    return _Answer("unknown", text, unknown)


def _capped(capped: dict[str, Any]) -> _Answer:
    caps = capped["caps"]
    parts = [f"{_percent(capped['share'])}, {_viewers(capped['viewers'])}"]
    parts += [
        f"{cap['kbps']} kbit/s in {_place_name(cap)} ({format_count(cap['viewers'])}): {cap['text']}"
        for cap in caps
    ]
    return _Answer(capped["level"], "; ".join(parts), caps[0])


def _affected(part: dict[str, Any]) -> _Answer:
    """Viewers in trouble, or refused ones."""
    count = part["viewers"]
    reasons = part["reasons"]
    if not count:
        return _Answer(part["level"], "none")
    text = f"{_percent(part['share'])}, {_viewers(count)}"
    if len(reasons) == 1:
        text += f"; {reasons[0]['text']}"
    else:
        text += "".join(f"; {reason['text']} ({format_count(reason['viewers'])})" for reason in reasons)
    return _Answer(part["level"], text, reasons[0] if reasons else None)


def _streams(streams: dict[str, Any]) -> _Answer:
    advancing = streams["advancing"]
    stuck = streams["stuck"]
    moved = streams["moved"]
    if not (stuck or moved):
        text = f"{len(advancing)} advancing; {', '.join(advancing)}" if advancing else "none is watched"
        return _Answer(streams["level"], text, streams)
    names = [
        stream["stream"] + (f" in {', '.join(zones)}" if (zones := [*filter(None, stream["zones"])]) else "")
        for stream in stuck
    ]
    names += [f"{stream['stream']} now comes from {stream['to']}" for stream in moved]
    counts = [f"{len(found)} {state}" for state, found in (("stuck", stuck), ("moved", moved)) if found]
    others = {*advancing} - {stream["stream"] for stream in moved}
    text = ", ".join([*counts, f"{len(others)} more advancing"] if others else counts)
    return _Answer(streams["level"], "; ".join([text, *names]), streams)


def _places(places: list[dict[str, Any]], reasons: list[dict[str, Any]]) -> _Answer:
    """The places with trouble by reason, in the node's order."""
    by_name = {reason["reason"]: reason for reason in reasons}
    by_text: dict[str, list[str]] = {}
    for place in places:
        text = by_name.get(place["reason"], {}).get("text", place["reason"])
        by_text.setdefault(text, []).append(f"{_place_name(place)} {_percent(place['share'])}")
    parts = [f"{text} in {', '.join(names)}" for text, names in by_text.items()]
    if not places:
        return _Answer("ok", "scattered; no zone stands out" if reasons else "nowhere")
    level = max((place["level"] for place in places), key=list(_LEVELS).index)
    return _Answer(level, "; ".join(parts), by_name.get(places[0]["reason"]))


def _place_name(place: dict[str, Any]) -> str:
    return "/".join(filter(None, (place["zone"], place["isp"]))) or "no zone"


def _viewers(count: int) -> str:
    return f"{format_count(count)} {'viewer' if count == 1 else 'viewers'}"


def _percent(share: float) -> str:
    return f"{share:.0%}" if share >= 0.1 else f"{share:.1%}" if share >= 0.001 else "<0.1%"
