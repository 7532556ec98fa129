"""The answers about viewers with which `edge top` begins, from `viewers` of /v1/view. The node decides the levels."""

import textwrap
from typing import Any, NamedTuple

from rich.text import Text

from edge.cli.numbers import format_count
from edge.net.text import printable

NAME_WIDTH = 14  # columns
_LEVELS = {"ok": "green", "warning": "bold yellow", "critical": "bold white on red"}  # the worst last


class _Answer(NamedTuple):
    level: str
    text: str
    cause: dict[str, Any] | None = None  # has `command` and `runbook`


def summary_lines(viewers: dict[str, Any] | None, width: int, text_lines: int) -> list[Text]:
    """Each answer in at most `text_lines` lines, and its next step unless it is ok or that step is shown above."""
    if viewers is None:
        return [
            Text.assemble(
                "In trouble".ljust(NAME_WIDTH), ("unknown: this node's version does not say", "dim")
            )
        ]
    answers = {
        "In trouble": _affected(viewers["trouble"]),
        "Refused": _affected(viewers["refused"]),
        "Live streams": _streams(viewers["streams"]),
        "Where": _places(viewers["places"], viewers["trouble"]["reasons"]),
    }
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
        if (
            level != "ok"
            and cause
            and (step := f"{cause['command']}, runbook {cause['runbook']}") not in steps
        ):
            steps.add(step)
            lines.append(Text(f"{indent}→ {printable(step)}", "cyan"))
    return lines


def _affected(part: dict[str, Any]) -> _Answer:
    """Viewers in trouble, or refused ones."""
    count = part["viewers"]
    reasons = part["reasons"]
    if not count:
        return _Answer(part["level"], "none")
    text = f"{_percent(part['share'])}, {format_count(count)} {'viewer' if count == 1 else 'viewers'}"
    if len(reasons) == 1:
        text += f"; {reasons[0]['text']}"
    else:
        text += "".join(f"; {reason['text']} ({format_count(reason['viewers'])})" for reason in reasons)
    return _Answer(part["level"], text, reasons[0] if reasons else None)


def _streams(streams: dict[str, Any]) -> _Answer:
    advancing = streams["advancing"]
    stuck = streams["stuck"]
    if not stuck:
        text = f"{len(advancing)} advancing; {', '.join(advancing)}" if advancing else "none is watched"
        return _Answer(streams["level"], text, streams)
    names = [
        stream["stream"] + (f" in {', '.join(zones)}" if (zones := [*filter(None, stream["zones"])]) else "")
        for stream in stuck
    ]
    return _Answer(
        streams["level"], "; ".join([f"{len(stuck)} stuck, {len(advancing)} advancing", *names]), streams
    )


def _places(places: list[dict[str, Any]], reasons: list[dict[str, Any]]) -> _Answer:
    """The places with trouble by reason, in the node's order."""
    by_name = {reason["reason"]: reason for reason in reasons}
    by_text: dict[str, list[str]] = {}
    for place in places:
        name = "/".join(filter(None, (place["zone"], place["isp"]))) or "no zone"
        text = by_name.get(place["reason"], {}).get("text", place["reason"])
        by_text.setdefault(text, []).append(f"{name} {_percent(place['share'])}")
    parts = [f"{text} in {', '.join(names)}" for text, names in by_text.items()]
    if not places:
        return _Answer("ok", "scattered; no zone stands out" if reasons else "nowhere")
    level = max((place["level"] for place in places), key=list(_LEVELS).index)
    return _Answer(level, "; ".join(parts), by_name.get(places[0]["reason"]))


def _percent(share: float) -> str:
    return f"{share:.0%}" if share >= 0.1 else f"{share:.1%}" if share >= 0.001 else "<0.1%"
