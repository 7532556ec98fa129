"""The end of each SegmentTimeline in an MPD.

A timeline may have thousands of entries. They are not parsed as XML, which would block the event loop, but counted.
"""

import re
from collections import Counter
from itertools import chain, islice, repeat
from typing import NamedTuple
from xml.etree import ElementTree as ET

_LAST = 3  # segments
_PATTERNS_MAX = 64
_PATTERN_LENGTH_MAX = 256
_TAG_END = b"SegmentTimeline>"
_ATTRIBUTE = re.compile(rb"""\s([tdr]|pE)\s{0,8}=\s{0,8}["'](-?\d{1,20})""")
_PATTERN_ID = re.compile(rb"""\s(?:p|id)=["']([^"']{1,64})""")
_REPEATS = re.compile(rb"""r\s{0,8}=\s{0,8}["'](\d{1,20})""")

_Patterns = dict[bytes, tuple[int, ...]]  # durations that repeat, by id (ISO/IEC 23009-1 §5.3.9.6.5)


class Tail(NamedTuple):
    """The end of one timeline, in its timescale."""

    end: int
    segments: int
    last: tuple[tuple[int, int], ...]  # start and duration of the last segments, the newest first
    is_open: bool = False  # its last segment is followed by equal ones without end


class _Entry(NamedTuple):
    """An S element."""

    start: int | None
    segments: int
    durations: tuple[int, ...]  # of its first segments; the others repeat them

    @property
    def length(self) -> int:
        cycles, rest = divmod(self.segments, len(self.durations))
        return cycles * sum(self.durations) + sum(self.durations[:rest])


class SegmentTimelines:
    """The timelines of an MPD. `outline` is the MPD with an index in place of the entries of each."""

    def __init__(self, body: bytes) -> None:
        self._pieces = body.split(_TAG_END)
        self._tails: dict[int, Tail | None] = {}
        self.outline = _TAG_END.join(
            b"%d%s" % (index, piece[piece.rfind(b"<") :]) if index % 2 else piece
            for index, piece in enumerate(self._pieces)
        )

    def tail(self, timeline: ET.Element | None) -> Tail | None:
        """That of an element of the outline; None if it has no entry.

        Raises:
            ValueError, LookupError: the MPD is malformed.
        """
        if timeline is None or not timeline.text:
            return None
        if (index := int(timeline.text)) not in self._tails:
            # Packagers put patterns before the timeline, or at its beginning.
            before = self._pieces[index - 1].rpartition(b"SegmentTemplate")[2]
            inside, _, entries = self._pieces[index].rpartition(b"</Pattern>")
            self._tails[index] = _tail(entries, _patterns(before + inside))
        return self._tails[index]

    def first_starts(self, timeline: ET.Element, count: int) -> list[int]:
        """When the first segments of a timeline begin, unless it has patterns. It raises the same as `tail`."""
        starts = list[int]()
        at = 0
        for text in self._pieces[int(timeline.text or "")].split(b"<S ", count + 1)[1 : count + 1]:
            entry = _entry(b" " + text, {})
            at = at if entry.start is None else entry.start
            for _ in range(min(count, entry.segments or count) if entry.durations[0] else 0):
                starts.append(at)
                at += entry.durations[0]
        return starts[:count]


def _patterns(text: bytes) -> _Patterns:
    patterns = _Patterns()
    for element in text.split(b"<Pattern")[1:][-_PATTERNS_MAX:]:
        tag, *steps = element.split(b"<P ", _PATTERN_LENGTH_MAX)
        entries = (_entry(b" " + step, {}) for step in steps)
        runs = (
            repeat(entry.durations[0], min(max(0, entry.segments), _PATTERN_LENGTH_MAX)) for entry in entries
        )
        if name := _PATTERN_ID.search(tag):
            patterns[name[1]] = tuple(islice(chain(*runs), _PATTERN_LENGTH_MAX))
    return patterns


def _tail(entries: bytes, patterns: _Patterns) -> Tail | None:
    timed_at = entries.rfind(b"<", 0, max(0, entries.rfind(b"t=")))  # of the last entry that gives its time
    earlier = entries[: max(0, timed_at)]
    end = 0
    total = earlier.count(b"<") - earlier.count(b"</") - earlier.count(b"<!")
    total += sum(map(int, _REPEATS.findall(earlier)))
    for text, times in Counter(entries[len(earlier) :].split(b"<")).items():
        entry = _entry(text, patterns)
        end += (entry.start or 0) + times * entry.length
        total += times * entry.segments * any(entry.durations)
    last = list[tuple[int, int]]()
    at = end
    for text in reversed(entries.rsplit(b"<", 2 * _LAST + 1)[1:]):
        entry = _entry(text, patterns)
        if min(entry.durations) <= 0 or len(last) == _LAST:
            continue
        if entry.segments <= 0:
            duration = entry.durations[0]
            return None if last else Tail(end + duration, total + 1, ((end, duration),), is_open=True)
        at = at if entry.start is None else entry.start + entry.length
        for back in range(min(entry.segments, _LAST - len(last))):
            duration = entry.durations[(entry.segments - 1 - back) % len(entry.durations)]
            last.append((at := at - duration, duration))
    return Tail(end, total, tuple(last)) if last else None


def _entry(text: bytes, patterns: _Patterns) -> _Entry:
    values = {name: int(value) for name, value in _ATTRIBUTE.findall(text)}
    durations: tuple[int, ...] = (values.get(b"d", 0),)
    if (name := _PATTERN_ID.search(text)) and (pattern := patterns.get(name[1])):
        first = values.get(b"pE", 0)
        durations = pattern[first:] + pattern[:first]
    return _Entry(values.get(b"t"), values.get(b"r", 0) + 1, durations)
