"""The periods of an MPD: where they end, and the URIs of the segments there and of those that players begin with."""

import math
import re
from collections.abc import Iterator
from itertools import islice, zip_longest
from operator import attrgetter
from typing import NamedTuple
from xml.etree import ElementTree as ET

from msgspec.structs import replace

from edge.playlists.dash import PARSED_MAX_BYTES, Mpd, Schedule, duration_s
from edge.playlists.dates import unix_time
from edge.playlists.representations import REPRESENTATIONS_MAX, Template, integer, template_of
from edge.playlists.segment_timelines import SegmentTimelines, Tail

START_SEGMENTS = 3  # that a player loads at once when it starts
_READ_MAX = 16  # periods
_LAG_SEGMENTS = 8
_DUE_MAX = 32
_PERIOD = re.compile(rb"<(?:[\w.-]{1,32}+:)?Period\b([^<>]*+)>")
_TIMING = re.compile(rb"""\s(start|duration)\s{0,8}=\s{0,8}["']([^"']{1,64})""")
_COMMENT = re.compile(rb"<!--.*?(?:-->|\Z)", re.DOTALL)
_POSITIVE = re.compile(r"[1-9][0-9]{0,17}")
_ONE_NUMBER = re.compile(r"[^$]*+(?<![0-9])\$Number\$(?![0-9])[^$]*")
_IDENTIFIER = re.compile(r"\$(Number|Time)(?:%0(\d{1,2})d)?\$")


class _Span(NamedTuple):
    """Where a period is in the text of an MPD, and in the presentation."""

    offset: int
    start_s: float | None  # None: it is only announced
    end_s: float


class _Period(NamedTuple):
    """The representations of one period."""

    start_s: float
    end_s: float  # infinite if it is not known yet
    templates: list[Template]  # of all
    essential: list[Template]  # of audio and video; the others may have segments at long intervals


def with_timeline(mpd: Mpd, body: bytes) -> Mpd:
    """`mpd` with what its body says of the newest segments; unchanged if it is malformed."""
    timelines = SegmentTimelines(body)
    try:
        root, periods, has_more = _read_periods(timelines.outline)
        mpd = _with_templates(mpd, periods, has_more=has_more)
        found = ((period.start_s, list(_tracks(period, timelines))) for period in periods)
        start_s, tracks = next((pair for pair in found if pair[1]), (0.0, []))  # some are announced ahead
        if tracks:
            timed = _with_segments(mpd, start_s, tracks)
            if not any(_continues_without_timeline(period, start_s, timed, timelines) for period in periods):
                return timed
        schedules = tuple(filter(None, (_schedule(period, timelines) for period in periods)))
    except ET.ParseError, ValueError, LookupError:
        return mpd
    return replace(mpd, declared_s=mpd.declared_s or _longest_template_s(root), schedules=schedules)


def due_uris(mpd: Mpd, now: float) -> tuple[list[str], bool]:
    """The last segments that an MPD without a timeline promises at a Unix time.

    Returns:
        Their URIs, the newest first; and whether they reach further back than players do, unlike in a new period.
    """
    began = unix_time(mpd.available_from)
    schedule = next(
        (candidate for candidate in mpd.schedules if candidate.start_s <= now - began < candidate.end_s), None
    )
    if not (schedule and mpd.available_from):
        return [], False
    count = int((now - began - schedule.start_s) / schedule.segment_s)
    first = count - min(_DUE_MAX, _LAG_SEGMENTS + int(mpd.delay_s / schedule.segment_s))
    uris = [_scheduled_uri(schedule, index) for index in reversed(range(max(0, first), count))]
    return uris, first >= 0


def start_uris(mpd: Mpd, body: bytes, now: float, *, only_lowest: bool) -> list[str]:
    """The initialization segments and segments with which a player begins at a Unix time; none without templates."""
    timelines = SegmentTimelines(body)
    now_s = now - unix_time(mpd.available_from) if mpd.end_s is None else mpd.end_s
    try:
        _, periods, has_more = _read_periods(timelines.outline)
        begun = [period for period in periods if period.start_s < now_s] if mpd.live else periods[-1:]
        if not begun or (has_more and not mpd.live):
            return []
        period = begun[0]
        lowest = [min(kind, key=attrgetter("kbps")) for kind in _by_kind(period)]
        tracks = [
            [template.init, *_start_segments(mpd, period._replace(essential=[template]), timelines, now_s)]
            for template in (lowest if only_lowest else period.essential)
        ]
    except ET.ParseError, ValueError, LookupError:
        return []
    return [uri for uris in zip_longest(*tracks) for uri in uris if uri]


def _start_segments(mpd: Mpd, period: _Period, timelines: SegmentTimelines, now_s: float) -> list[str]:
    """The URIs of the first segments that a player loads of the only representation in a period."""
    [template] = period.essential
    if template.is_chunked or not _IDENTIFIER.search(template.media):
        return []
    if not mpd.live and template.timeline is not None:
        first = integer(template.attributes.get("startNumber", "1"))
        starts = timelines.first_starts(template.timeline, START_SEGMENTS)
        return [_uri(template.media, number, time) for number, time in enumerate(starts, first)]
    if tracks := list(_tracks(period, timelines)):
        return list(reversed(_with_segments(mpd, period.start_s, tracks).listed))
    if (schedule := _schedule(period, timelines)) is None:
        return []
    end_s = schedule.end_s
    first = 0
    if mpd.live:
        # The newest segment is left out: an encoder that lags may still be writing it.
        end_s = min(end_s, now_s - 2 * schedule.segment_s)
        behind_s = mpd.delay_s or (START_SEGMENTS + 1) * schedule.segment_s
        first = max(0, int((now_s - behind_s - schedule.start_s) / schedule.segment_s))
    return [
        _scheduled_uri(schedule, index)
        for index in range(first, first + START_SEGMENTS)
        if schedule.start_s + index * schedule.segment_s < end_s
    ]


def _scheduled_uri(schedule: Schedule, index: int) -> str:
    return _uri(schedule.media, schedule.number + index, schedule.time + index * schedule.duration)


def _spans(outline: bytes) -> list[_Span]:
    """All periods. One without a start begins where the duration of the one before ends (§5.3.2.1)."""
    spans = list[_Span]()
    end_s = 0.0
    for tag in _PERIOD.finditer(outline):
        timing = {name: duration_s(text.decode("latin-1")) for name, text in _TIMING.findall(tag[1])}
        start_s = timing.get(b"start", end_s if end_s < math.inf else None)
        length_s = timing.get(b"duration")
        if spans and start_s is not None:
            spans[-1] = spans[-1]._replace(end_s=min(end_s, start_s))
        end_s = math.inf if start_s is None or length_s is None else start_s + length_s
        spans.append(_Span(tag.start(), start_s, end_s))
    return spans


def _read_periods(outline: bytes) -> tuple[ET.Element, list[_Period], bool]:
    """The root, the last periods with the newest first, and whether there are others."""
    outline = _COMMENT.sub(b"", outline)
    spans = _spans(outline)
    if last := spans[-_READ_MAX:]:
        outline = outline[: spans[0].offset] + outline[last[0].offset :]
    if len(outline) > PARSED_MAX_BYTES:
        raise ValueError("the last periods are too long")
    root = ET.fromstring(outline.decode(errors="replace"))  # noqa: S314
    end_s = duration_s(root.get("mediaPresentationDuration", "")) or math.inf
    periods = [
        _read_period(root, element, span.start_s, min(span.end_s, end_s))
        for element, span in zip(root.findall("{*}Period"), last, strict=True)
        if span.start_s is not None
    ]
    return root, periods[::-1], len(spans) > len(periods)


def _read_period(root: ET.Element, element: ET.Element, start_s: float, end_s: float) -> _Period:
    period = _Period(start_s, end_s, [], [])
    groups = element.findall("{*}AdaptationSet")
    members = (
        (group, representation) for group in groups for representation in group.findall("{*}Representation")
    )
    for group, representation in islice(members, REPRESENTATIONS_MAX):
        period.templates.append(template := template_of((root, element, group, representation)))
        schemes = (found.get("schemeIdUri", "") for found in group.findall("{*}EssentialProperty"))
        if template.kind.startswith(("video", "audio")) and "trickmode" not in " ".join(schemes):
            period.essential.append(template)
    # If no template has a kind, the first one counts, because subtitles do not come first.
    if not any(template.kind for template in period.templates):
        period.essential.extend(period.templates[:1])
    return period


def _by_kind(period: _Period) -> list[list[Template]]:
    """The video and the audio representations. Players take one of each."""
    by_kind: dict[bool, list[Template]] = {}
    for template in period.essential:
        by_kind.setdefault(template.kind.startswith("audio"), []).append(template)
    return list(by_kind.values())


def _range_kbps(period: _Period) -> tuple[int, int] | None:
    rates_kbps = [[template.kbps for template in kind] for kind in _by_kind(period)]
    lowest_kbps = sum(map(min, rates_kbps))
    return (lowest_kbps, sum(map(max, rates_kbps))) if lowest_kbps else None


def _with_templates(mpd: Mpd, periods: list[_Period], *, has_more: bool) -> Mpd:
    templates = [template for period in periods for template in period.templates]
    essential = [template for period in periods for template in period.essential]
    video = [template for template in essential if not template.kind.startswith("audio")]
    return replace(
        mpd,
        period_s=max((period.start_s for period in periods), default=0.0),
        templates=tuple(
            dict.fromkeys(uri for template in templates for uri in (template.numbered, template.init) if uri)
        ),
        variants=tuple(template.numbered for template in video or essential),
        inits=tuple(template.init for last in periods[:1] for template in last.templates if template.init),
        range_kbps=_range_kbps(periods[0]) if periods else None,
        has_other_media=has_more or not templates or not all(map(_has_distinct_number, templates)),
    )


def _has_distinct_number(template: Template) -> bool:
    """Whether the path of a template has exactly one number or time, with no digit next to it."""
    return _ONE_NUMBER.fullmatch(template.numbered.partition("?")[0]) is not None


def _continues_without_timeline(
    period: _Period, start_s: float, timed: Mpd, timelines: SegmentTimelines
) -> bool:
    """Whether a period, such as an ad, begins where the last timeline ends, and has none of its own."""
    is_next = start_s < period.start_s <= (timed.end_s or 0.0) + timed.longest_s / 2
    has_none = all(template.timeline is None for template in period.essential)
    return is_next and (has_none or _schedule(period, timelines) is not None)


def _with_segments(mpd: Mpd, start_s: float, tracks: list[tuple[Template, Tail]]) -> Mpd:
    ends_s = list[float]()
    durations_s = list[float]()
    listed = list[str]()
    upcoming = list[str]()
    for template, tail in tracks:
        scale = template.number("timescale") or 1
        first = integer(template.attributes.get("startNumber", "1"))
        ends_s.append((tail.end - template.number("presentationTimeOffset")) / scale)
        durations_s += (duration / scale for _, duration in tail.last)
        if _IDENTIFIER.search(template.media) and not template.is_chunked:
            following = first + tail.segments
            listed += (
                _uri(template.media, following - 1 - back, at) for back, (at, _) in enumerate(tail.last)
            )
            upcoming.append(_uri(template.media, following, tail.end))
    return replace(
        mpd,
        end_s=start_s + min(ends_s),  # players need audio and video
        longest_s=max(durations_s),
        listed=tuple(listed),
        upcoming=tuple(upcoming),
        inits=tuple(dict.fromkeys((*mpd.inits, *(template.init for template, _ in tracks if template.init)))),
    )


def _longest_template_s(root: ET.Element) -> float:
    """Of the templates that give both duration and timescale; 0 if none does."""
    found = (
        (template.get("duration", ""), template.get("timescale", ""))
        for template in root.iterfind(".//{*}SegmentTemplate")
    )
    valid = (pair for pair in found if all(map(_POSITIVE.fullmatch, pair)))
    return max((int(duration) / int(scale) for duration, scale in valid), default=0.0)


def _tracks(period: _Period, timelines: SegmentTimelines) -> Iterator[tuple[Template, Tail]]:
    """The audio and video that have segments in a timeline."""
    for template in period.essential:
        if (tail := timelines.tail(template.timeline)) and not tail.is_open:
            yield template, tail


def _schedule(period: _Period, timelines: SegmentTimelines) -> Schedule | None:
    """That of the first video, or else audio; None if the time does not tell its segments."""
    template = min(
        period.essential, key=lambda candidate: not candidate.kind.startswith("video"), default=None
    )
    if template is None or not _IDENTIFIER.search(template.media):
        return None
    scale = template.number("timescale") or 1
    offset = template.number("presentationTimeOffset")
    number = integer(template.attributes.get("startNumber", "1"))
    time = offset
    duration = template.number("duration") if template.timeline is None else 0
    if (tail := timelines.tail(template.timeline)) and tail.is_open:
        number = number + tail.segments - 1
        time, duration = tail.last[0]
    if not duration:
        return None
    start_s = period.start_s + (time - offset) / scale
    return Schedule(template.media, start_s, period.end_s, duration / scale, number, time, duration)


def _uri(media: str, number: int, time: int) -> str:
    return _IDENTIFIER.sub(
        lambda found: str(number if found[1] == "Number" else time).zfill(int(found[2] or 0)), media
    )
