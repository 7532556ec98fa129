"""The end of the segment timelines in a live MPD, and the URIs of the segments there.

A timeline may have thousands of entries. They are not parsed as XML, which would block the event loop, but counted.
"""

import re
from collections import Counter
from collections.abc import Iterator
from itertools import islice
from typing import NamedTuple
from xml.etree import ElementTree as ET

from msgspec.structs import replace

from edge.playlists.dash import Mpd, duration_s
from edge.playlists.representations import REPRESENTATIONS_MAX, Template, integer, template_of

_LISTED_MAX = 3  # last segments of a representation
_EARLIER_MAX = 2  # periods that are read before the last one with a timeline
_READ_MAX = 16  # periods in all
_TAG_END = b"SegmentTimeline>"
_ATTRIBUTE = re.compile(rb"""\s([tdr])\s{0,8}=\s{0,8}["'](-?\d{1,20})""")
_REPEATS = re.compile(rb"""r\s{0,8}=\s{0,8}["'](\d{1,20})""")
_POSITIVE = re.compile(r"[1-9][0-9]{0,17}")
_ONE_NUMBER = re.compile(r"[^$]*+(?<![0-9])\$Number\$(?![0-9])[^$]*")
_IDENTIFIER = re.compile(r"\$(Number|Time)(?:%0(\d{1,2})d)?\$")


class _Tail(NamedTuple):
    """The end of one timeline, in its timescale."""

    end: int
    segments: int
    last: tuple[tuple[int, int], ...]  # start and duration of the last segments, the newest first


class _Period(NamedTuple):
    """The representations of one period."""

    start_s: float | None  # None: not given
    templates: list[Template]  # of all
    essential: list[Template]  # of audio and video; the others may have segments at long intervals


def with_timeline(mpd: Mpd, body: bytes) -> Mpd:
    """`mpd` with what its body says of the newest segments; unchanged if it is malformed."""
    try:
        root, timelines = _parse(body)
        count = body.count(b"Period>") - body.count(b"<Period>")
        elements = root.findall("{*}Period")[-_READ_MAX:]
        periods = [_read_period(root, one, is_alone=count <= 1) for one in reversed(elements)]
        found = ((one.start_s, list(_tracks(one, timelines))) for one in periods)
        start_s, tracks = next((pair for pair in found if pair[1]), (None, []))  # some are announced ahead
    except (ET.ParseError, ValueError, LookupError):
        return mpd
    mpd = _with_templates(mpd, periods, has_more=count > len(periods))
    if tracks and start_s is not None:
        timed = _with_segments(mpd, start_s, tracks)
        if not any(_continues_without_timeline(one, start_s, timed) for one in periods):
            return timed
    return replace(mpd, declared_s=mpd.declared_s or _longest_template_s(root))


def _read_period(root: ET.Element, element: ET.Element, *, is_alone: bool) -> _Period:
    period = _Period(duration_s(element.get("start", "PT0S" if is_alone else "")), [], [])
    groups = element.findall("{*}AdaptationSet")
    members = ((group, one) for group in groups for one in group.findall("{*}Representation"))
    for group, one in islice(members, REPRESENTATIONS_MAX):
        period.templates.append(template := template_of((root, element, group, one)))
        schemes = (found.get("schemeIdUri", "") for found in group.findall("{*}EssentialProperty"))
        if template.kind.startswith(("video", "audio")) and "trickmode" not in " ".join(schemes):
            period.essential.append(template)
    return period


def _with_templates(mpd: Mpd, periods: list[_Period], *, has_more: bool) -> Mpd:
    templates = [one for period in periods for one in period.templates]
    return replace(
        mpd,
        period_s=max((one.start_s or 0.0 for one in periods), default=0.0),
        templates=tuple(dict.fromkeys(uri for one in templates for uri in (one.numbered, one.init) if uri)),
        inits=tuple(one.init for last in periods[:1] for one in last.templates if one.init),
        has_other_media=has_more or not templates or not all(map(_has_distinct_number, templates)),
    )


def _has_distinct_number(template: Template) -> bool:
    """Whether the path of a template has exactly one number or time, with no digit next to it."""
    return _ONE_NUMBER.fullmatch(template.numbered.partition("?")[0]) is not None


def _continues_without_timeline(period: _Period, start_s: float, timed: Mpd) -> bool:
    """Whether a period, such as an ad, begins where the last timeline ends, and has none of its own."""
    is_next = start_s < (period.start_s or 0.0) <= (timed.end_s or 0.0) + timed.longest_s / 2
    return is_next and all(one.timeline is None for one in period.essential)


def _with_segments(mpd: Mpd, start_s: float, tracks: list[tuple[Template, _Tail]]) -> Mpd:
    ends_s, durations_s, listed, upcoming = list[float](), list[float](), list[str](), list[str]()
    for template, tail in tracks:
        scale, first = template.number("timescale") or 1, integer(template.attributes.get("startNumber", "1"))
        ends_s.append((tail.end - template.number("presentationTimeOffset")) / scale)
        durations_s += (duration / scale for _, duration in tail.last)
        if _IDENTIFIER.search(template.media) and not template.is_chunked:
            following = first + tail.segments
            listed += (_uri(template, following - 1 - back, at) for back, (at, _) in enumerate(tail.last))
            upcoming.append(_uri(template, following, tail.end))
    return replace(
        mpd,
        end_s=start_s + min(ends_s),  # players need audio and video
        longest_s=max(durations_s),
        listed=tuple(listed),
        upcoming=tuple(upcoming),
        inits=tuple(dict.fromkeys((*mpd.inits, *(one.init for one, _ in tracks if one.init)))),
    )


def _longest_template_s(root: ET.Element) -> float:
    """Of the templates that give both duration and timescale; 0 if none does."""
    found = (
        (one.get("duration", ""), one.get("timescale", "")) for one in root.iterfind(".//{*}SegmentTemplate")
    )
    valid = (pair for pair in found if all(map(_POSITIVE.fullmatch, pair)))
    return max((int(duration) / int(scale) for duration, scale in valid), default=0.0)


def _parse(body: bytes) -> tuple[ET.Element, list[bytes]]:
    """The MPD with only its last periods. The text of each timeline is the index of its entries."""
    first, last = body.find(b"<Period"), body.rfind(b"<Period", 0, max(0, body.rfind(b"<S ")))
    for _ in range(_EARLIER_MAX):
        last = body.rfind(b"<Period", 0, max(0, last))
    pieces = (body[:first] + body[last:] if 0 < first < last else body).split(_TAG_END)
    timelines = pieces[1::2]
    pieces[1::2] = [b"%d%s" % (index, one[one.rfind(b"<") :]) for index, one in enumerate(timelines)]
    return ET.fromstring(_TAG_END.join(pieces).decode(errors="replace")), timelines  # noqa: S314


def _tracks(period: _Period, timelines: list[bytes]) -> Iterator[tuple[Template, _Tail]]:
    """The audio and video that have segments in a timeline."""
    tails: dict[int, _Tail | None] = {}
    for template in period.essential:
        if template.timeline is not None:
            if (index := int(template.timeline.text or "")) not in tails:
                tails[index] = _tail(timelines[index])
            if tail := tails[index]:
                yield template, tail


def _tail(entries: bytes) -> _Tail | None:
    """None if there is no entry, or the last one repeats without end."""
    timed_at = entries.rfind(b"<", 0, max(0, entries.rfind(b"t=")))  # of the last entry that gives its time
    end = 0
    for entry, times in Counter(entries[max(0, timed_at) :].split(b"<")).items():
        start, duration, count = _entry(entry)
        end += (start or 0) + times * duration * count
    last, at = list[tuple[int, int]](), end
    for entry in reversed(entries.rsplit(b"<", 2 * _LISTED_MAX + 1)):
        start, duration, count = _entry(entry)
        if duration > 0 and count <= 0:
            return None
        at = at if start is None else start + duration * count
        for _ in range(min(count, _LISTED_MAX - len(last)) if duration > 0 else 0):
            last.append((at := at - duration, duration))
        if len(last) == _LISTED_MAX:
            break
    total = entries.count(b"d=") + sum(map(int, _REPEATS.findall(entries)))
    return _Tail(end, total, tuple(last)) if last else None


def _entry(text: bytes) -> tuple[int | None, int, int]:
    """Start, duration and number of the segments in an S element."""
    values = {name: int(value) for name, value in _ATTRIBUTE.findall(text)}
    return values.get(b"t"), values.get(b"d", 0), values.get(b"r", 0) + 1


def _uri(template: Template, number: int, time: int) -> str:
    return _IDENTIFIER.sub(
        lambda found: str(number if found[1] == "Number" else time).zfill(int(found[2] or 0)), template.media
    )
