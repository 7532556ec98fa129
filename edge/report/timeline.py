"""Makes one line of all events about one fault: what was wrong at its worst, what the cluster did, and for how long.

Events are sentences, also in the records of earlier processes. The part before the first semicolon says what is wrong,
and the rest what is done about it.
"""

import re
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass

from msgspec.structs import replace

from edge.decide.overload.level import Mode
from edge.report.orders import PURGED
from edge.report.pacing import paced
from edge.report.records import ORDER, PURGE, WORST, Event
from edge.report.schema import Entry
from edge.report.wording import duration, listed

# Kinds of events, with the kinds that they end.
_ENDS = {"released": "quarantined", "storm-over": "storm", "clock-ok": "clock"}
# Faults of a subject, which last until an event about it is no fault.
_OF_SUBJECT = (
    "origin",
    "cut-off",
    "cdn",
    "stream",
    "balancer",
    "zone-address",
    "nginx",
    "nginx-status",
    "state",
)
_OTHERS = ("monsoon", "shortage", "quality", "path", "reroute", "cluster-key", "conflict", "purges")
# Members and partitions are not among them: `edge.report.presence` knows more about these than any one node did.
SHOWN_KINDS = frozenset((*_OF_SUBJECT, *_ENDS, *_ENDS.values(), *_OTHERS, ORDER, PURGE, WORST))
_PAUSE_MAX_S = 120.0  # what begins again within this time stays in its line
_MEASURED = re.compile(r"(?<!\S)\d+(?:\.\d+)?(?=%| s\b)")
_TRANSITION = re.compile(r"monsoon mode: (\w+) (?:to|in) (\w+)[^,]*, level (\d): (.*)")
_LEVEL = re.compile(r"monsoon mode is at level (\d)")
_SHORTAGE = re.compile(r"over for (?P<whom>.*?): (?P<over>.*)|(?P<what>.*?); for (?P<those>.*?): .*")
CAP = re.compile(r"zone (.*?): bitrate (?:capped at (\d+)|cap removed)")
_PLACE = re.compile(r"viewers (.*?) (?:stalled|are no longer|play well)")
_MOVED = re.compile(r"(\d+)% moved to")
_SINCE = re.compile(r", last \w+ (\d+) s ago")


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


def highest_figure(text: str) -> float:
    """The highest percentage or number of seconds in a text; 0 if it has none."""
    return max(map(float, _MEASURED.findall(text)), default=0)


def most_important[Line: (Event, Entry)](lines: Iterable[Line], count: int) -> list[Line]:
    """So many lines, in order of time. Purges are left out first, faults last, and older ones before newer ones."""
    kept = sorted(lines, key=lambda line: (line.kind == PURGE, not line.is_fault, -line.at_s))[:count]
    return sorted(kept, key=lambda line: line.at_s)


@dataclass(slots=True)
class _Reading:
    """What an event of a node means."""

    node: str
    event: Event
    topic: str  # events with the same one share a line
    text: str
    is_end: bool | None = None  # None: it is about a moment
    part: str = ""  # of the topic, which begins and ends by itself
    name: str = ""  # the text goes on with a list of these
    severity: tuple[float, ...] = ()  # the text with the highest is shown, and of equal ones the latest
    until_s: float = 0.0  # when its part ended at this node, or was last observed
    is_over: bool = False  # whether the node has seen that end


def merge_events(
    observed: Iterable[tuple[str, Event]], ran_until: Callable[[str, float], float]
) -> list[Entry]:
    """The lines, in order of time.

    Args:
        observed: events, each with the node that has recorded it.
        ran_until: the end of the process of a node that ran at some time. It observes nothing after that.
    """
    topics = defaultdict[str, list[_Reading]](list)
    lasting: dict[tuple[str, str, str], _Reading] = {}  # the first of each node, topic and part
    for node, event in paced(sorted(observed, key=lambda item: item[1].at_s)):
        if (reading := _read(node, event)) is None:
            continue
        key = (node, reading.topic, reading.part)
        first = lasting.pop(key, None)
        if first and first.until_s < event.at_s - 1:  # of an earlier process
            first = None
        reading.until_s = event.at_s
        if reading.is_end is False:
            reading.until_s = event.at_s if first else ran_until(node, event.at_s)
            lasting[key] = first or reading
        elif reading.is_end and first:
            first.until_s = reading.event.at_s
            first.is_over = True
        topics[reading.topic].append(reading)
    lines = [_line(episode) for readings in paced(topics.values()) for episode in _episodes(readings)]
    return sorted(lines, key=lambda line: line.at_s)


def _episodes(readings: Iterable[_Reading]) -> list[list[_Reading]]:
    episodes: list[list[_Reading]] = []
    until_s = 0.0
    for reading in sorted(readings, key=lambda reading: reading.event.at_s):
        if not episodes or reading.event.at_s > until_s + _PAUSE_MAX_S:
            episodes.append([])
        episodes[-1].append(reading)
        until_s = max(until_s, reading.until_s)
    return episodes


def _line(episode: Sequence[_Reading]) -> Entry:
    begun = [reading for reading in episode if not reading.is_end]
    nodes = sorted({reading.node for reading in begun or episode})
    if not begun:  # it began before the records that were read
        event = episode[0].event
        return Entry(event.at_s, event.kind, event.text, seen_by=nodes)
    ranked = sorted(begun, key=lambda reading: reading.severity)
    worst = ranked[-1]
    text = worst.text.partition("; ")[0]
    text += listed(list(dict.fromkeys(reading.name for reading in begun)))
    remedies = [remedy for reading in ranked if (remedy := reading.text.partition("; ")[2])]
    parts = [text, *remedies[-1:]]
    start_s = begun[0].event.at_s
    last = max(begun, key=lambda reading: (reading.until_s, reading.is_over))
    length = duration(max(1, last.until_s - start_s))
    repeats = Counter((one.node, one.part) for one in begun if one.is_over or one.is_end is None)
    if (times := max(repeats.values(), default=0)) > 1:
        parts.append(f"{times} times within {length}")
    elif last.is_over:
        parts.append(f"over after {length}")
    is_fault = any(reading.event.is_fault for reading in begun)
    end_s = last.until_s if last.until_s > start_s else None
    return Entry(start_s, worst.event.kind, "; ".join(parts), is_fault, end_s, nodes)


def _read(node: str, event: Event) -> _Reading | None:
    """None if it is not worth a line."""
    if event.kind == WORST:
        event = replace(event, kind="monsoon" if _LEVEL.match(event.text) else "shortage")
    kind = event.kind
    text = event.text.replace("this node", node).replace("the zone is", f"the zone of {node} is")
    figure = highest_figure(text)
    reading = _Reading(node, event, f"{kind} {text}", text)
    if kind in _OF_SUBJECT or kind in _ENDS or kind in _ENDS.values():
        reading.topic = f"{_ENDS.get(kind, kind)} {event.subject}"
        reading.is_end = not event.is_fault if kind in _OF_SUBJECT else kind in _ENDS
        if since := _SINCE.search(text):
            reading.event = replace(event, at_s=event.at_s - int(since[1]))
            reading.text = _SINCE.sub("", text)
    elif kind == "monsoon":
        level = _LEVEL.match(text)
        reading = _Reading(
            node, event, kind, text, not level, severity=(int(level[1]) if level else 0, figure)
        )
    elif kind == "shortage":
        return _read_shortage(reading, figure)
    elif kind == "quality" and (cap := CAP.match(text)):
        text = f"bitrates were capped, down to {cap[2]} kbit/s, because viewers stalled in "
        place = cap[1].replace(", isp ", "/")
        reading = _Reading(node, event, kind, text, not cap[2], name=place, severity=(-int(cap[2] or 0),))
    elif kind in ("path", "reroute") and (whose := _PLACE.search(text)):
        severity = (kind == "reroute", "they return" not in text, sum(map(int, _MOVED.findall(text))))
        topic = f"path {whose[1]} {event.subject}"
        reading = _Reading(node, event, topic, text, "stalled" not in whose[0], kind, severity=severity)
    elif kind == PURGE and text.startswith(PURGED):
        reading = _Reading(node, event, kind, PURGED, name=text.removeprefix(PURGED))
    elif kind == ORDER:
        reading.topic += f" {event.at_s}"  # each is a line, because their order matters
    return reading


def _read_shortage(reading: _Reading, figure: float) -> _Reading | None:
    """The other events of this kind say what a node has learned about its link."""
    if match := _SHORTAGE.fullmatch(reading.event.text):
        service = (match["whom"] or match["those"]).partition("service ")[2]
        reading.topic = f"{_MEASURED.sub('', match['what'] or match['over'])} {service}"
        reading.is_end = match["over"] is not None
        reading.severity = (figure,)
    else:
        reading.topic = f"link {reading.node}"
        reading.part = reading.text
        reading.text = f"{reading.node} {reading.text}"
    return None if reading.event.text.startswith("tries whether") else reading
