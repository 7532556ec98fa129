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
_TAG_END = b"SegmentTimeline>"
_ATTRIBUTE = re.compile(rb"""\s([tdr])\s{0,8}=\s{0,8}["'](-?\d{1,20})""")
_REPEATS = re.compile(rb"""r\s{0,8}=\s{0,8}["'](\d{1,20})""")
_POSITIVE = re.compile(r"[1-9][0-9]{0,17}")
_IDENTIFIER = re.compile(r"\$(Number|Time)(?:%0(\d{1,2})d)?\$")


class _Tail(NamedTuple):
    """The end of one timeline, in its timescale."""

    end: int
    segments: int
    last: tuple[tuple[int, int], ...]  # start and duration of the last segments, the newest first


def with_timeline(mpd: Mpd, body: bytes) -> Mpd:
    """`mpd` with what its body says of the newest segments; unchanged if it is malformed."""
    try:
        root, timelines = _parse(body)
        periods = root.findall("{*}Period")[::-1]
        found = ((one, list(islice(_tracks(root, one, timelines), REPRESENTATIONS_MAX))) for one in periods)
        period, tracks = next((pair for pair in found if pair[1]), (root, []))  # some are announced ahead
    except (ET.ParseError, ValueError, LookupError):
        return mpd
    if not tracks:
        return replace(mpd, declared_s=mpd.declared_s or _longest_template_s(root))
    start_s = duration_s(period.get("start", "PT0S" if body.count(b"Period ") <= 1 else ""))
    if start_s is None:
        return mpd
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
        inits=tuple(template.init for template, _ in tracks if template.init),
    )


def _longest_template_s(root: ET.Element) -> float:
    """Of the templates that give both duration and timescale; 0 if none does."""
    found = (
        (one.get("duration", ""), one.get("timescale", "")) for one in root.iterfind(".//{*}SegmentTemplate")
    )
    valid = (pair for pair in found if all(map(_POSITIVE.fullmatch, pair)))
    return max((int(duration) / int(scale) for duration, scale in valid), default=0.0)


def _parse(body: bytes) -> tuple[ET.Element, list[bytes]]:
    """The MPD from its last period with segments on. The text of each timeline is the index of its entries."""
    first, last = body.find(b"<Period"), body.rfind(b"<Period", 0, max(0, body.rfind(b"<S ")))
    pieces = (body[:first] + body[last:] if 0 < first < last else body).split(_TAG_END)
    timelines = pieces[1::2]
    pieces[1::2] = [b"%d%s" % (index, one[one.rfind(b"<") :]) for index, one in enumerate(timelines)]
    return ET.fromstring(_TAG_END.join(pieces).decode(errors="replace")), timelines  # noqa: S314


def _tracks(root: ET.Element, period: ET.Element, timelines: list[bytes]) -> Iterator[tuple[Template, _Tail]]:
    """Audio and video. Subtitles, thumbnails and trick modes may have segments at long intervals."""
    tails: dict[int, _Tail | None] = {}
    for group in period.findall("{*}AdaptationSet"):
        if any("trickmode" in one.get("schemeIdUri", "") for one in group.findall("{*}EssentialProperty")):
            continue
        for one in group.findall("{*}Representation")[:REPRESENTATIONS_MAX]:
            template = template_of((root, period, group, one))
            if template.kind.startswith(("video", "audio")) and template.timeline is not None:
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
