"""Makes one line of the events in which several nodes have observed the same thing."""

import re
from collections.abc import Callable, Iterable, Iterator

from msgspec.structs import replace

from edge.decide.overload.level import Mode
from edge.report.orders import ORDER, PURGE
from edge.report.pacing import paced
from edge.report.records import Event
from edge.report.schema import Entry
from edge.report.wording import listed

# Members and partitions are not among them: `edge.report.presence` knows more about these than any one node did.
SHOWN_KINDS = frozenset(
    (
        *("origin", "cdn", "stream", "monsoon", "shortage", "quality", "reroute", ORDER, PURGE),
        *(
            "quarantined",
            "released",
            "storm",
            "storm-over",
            "clock",
            "clock-ok",
            "conflict",
            "nginx",
            "purges",
            "state",
        ),
    )
)
_SAME_WITHIN_S = 60.0
# So many parts of a text, between colons, say what has happened. The rest is a reason, in which nodes may differ.
_TELLING_PARTS = {"origin": 1, "cdn": 1, "quarantined": 1, "monsoon": 1, "quality": 2}
_MEASURED = re.compile(r"(?<!\S)\d[\d,.]*(?=[\s%])")
_TRANSITION = re.compile(r"monsoon mode: (\w+) (?:to|in) (\w+)[^,]*, level (\d): (.*)")


class EventFilter:
    """Takes the events of one node in order."""

    def __init__(self) -> None:
        self._level = "0"

    def shown(self, events: Iterable[Event]) -> Iterator[Event]:
        """Those that belong into a timeline. Of monsoon mode, these are the changes that viewers can notice."""
        for event in events:
            if event.kind == "monsoon" and (match := _TRANSITION.fullmatch(event.text)):
                before, after, level, reason = match.groups()
                if level != "0":
                    why = "conditions are better" if after == Mode.RECOVERING.value else reason
                    yield replace(event, text=f"monsoon mode is at level {level}: {why}")
                elif self._level != "0" or before in (Mode.MONSOON.value, Mode.RECOVERING.value):
                    yield replace(event, text="monsoon mode is over")
                self._level = level
            elif event.kind in SHOWN_KINDS or (event.kind == "keys" and event.is_fault):
                yield event


def most_important[Line: (Event, Entry)](lines: Iterable[Line], count: int) -> list[Line]:
    """So many lines, in order of time. Purges are left out first, faults last, and older ones before newer ones."""
    kept = sorted(lines, key=lambda line: (line.kind == PURGE, not line.is_fault, -line.at_s))[:count]
    return sorted(kept, key=lambda line: line.at_s)


def merge_events(
    observed: Iterable[tuple[str, Event]], has_started: Callable[[str, float, float], bool]
) -> list[Entry]:
    """Each thing once, at the time when the first node saw it. A fault ends with the next line about its subject.

    Args:
        observed: events, each with the node that has recorded it.
        has_started: whether a node has started between two times. It then observes again what still lasts.
    """
    entries: list[Entry] = []
    by_meaning: dict[tuple[str, str, str], Entry] = {}
    by_subject: dict[tuple[str, str], Entry] = {}
    for node, event in paced(sorted(observed, key=lambda item: item[1].at_s)):
        subject = (event.kind, _subject(node, event))
        meaning = (*subject, _meaning(event))
        if entry := by_meaning.get(meaning):
            is_latest = by_subject[subject] is entry
            lasts = is_latest and bool(subject[1])
            if node not in entry.seen_by and (lasts or event.at_s <= entry.at_s + _SAME_WITHIN_S):
                entry.seen_by.append(node)
                continue
            repeats = is_latest and node in entry.seen_by and event.kind not in (ORDER, PURGE)
            if repeats and has_started(node, max(entry.at_s, event.at_s - _SAME_WITHIN_S), event.at_s):
                continue
        if subject[1] and (before := by_subject.get(subject)) and before.is_fault:
            before.end = event.at_s
        entry = Entry(event.at_s, event.kind, event.text, event.is_fault, seen_by=[node])
        by_meaning[meaning] = entry
        by_subject[subject] = entry
        entries.append(entry)
    return entries


def group_caps(entries: Iterable[Entry]) -> list[Entry]:
    """One line for the places that get or lose the same bitrate cap at about the same time."""
    lines: list[Entry] = []
    groups: dict[tuple[str, ...], tuple[Entry, list[str]]] = {}  # the latest, by change and nodes
    for entry in entries:
        if entry.kind == "quality":
            place, _, rest = entry.text.partition(": ")
            change = rest.partition(": ")[0]
            name = place.removeprefix("zone ").replace(", isp ", "/")
            key = (change, *entry.seen_by)
            first, names = groups.get(key, (entry, []))
            if names and name not in names and entry.at_s <= first.at_s + _SAME_WITHIN_S:
                names.append(name)
                first.text = f"{change} in {listed(names)}"
                continue
            groups[key] = (entry, [name])
        lines.append(entry)
    return lines


def _subject(node: str, event: Event) -> str:
    """What an event is about; empty if that is the node itself."""
    if event.kind == "quality":
        return event.text.partition(": ")[0]
    return "" if event.subject == node and event.kind != "reroute" else event.subject


def _meaning(event: Event) -> str:
    """The text without what each node measures for itself."""
    if event.kind in ("stream", "shortage"):
        return _MEASURED.sub("", event.text)
    return ": ".join(event.text.split(": ")[: _TELLING_PARTS.get(event.kind)])
