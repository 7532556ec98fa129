"""Reads MPDs (ISO/IEC 23009-1): periods, representations, and how each names its segments."""

import functools
import math
import re
from bisect import bisect_left
from collections.abc import Iterator, Sequence
from datetime import UTC, datetime
from operator import attrgetter
from typing import NamedTuple
from urllib.parse import urljoin
from xml.etree.ElementTree import Element, ParseError, fromstring

from edge.player.stream import DEFAULT_PATHWAY, URI_MAX, InvalidStreamError, Resource
from edge.playlists.dash import duration_s
from edge.playlists.representations import REPRESENTATIONS_MAX
from edge.playlists.steered_mpd import DVB_NAMESPACE, DVB_PROFILES

_IDENTIFIER = re.compile(r"\$(RepresentationID|Bandwidth|Number|Time|)(?:%0(\d{1,2})d)?\$")
_PRIORITY = f"{{{DVB_NAMESPACE}}}priority"
_SEGMENT_S = 2.0  # if the MPD does not say
_CACHED = 64  # MPDs
_SETS_MAX = 32  # adaptation sets of a period


class Run(NamedTuple):
    """Segments of one duration that follow each other; times are in the units of the representation."""

    time: int
    duration: int
    length: float  # number of segments; infinite if only the clock ends them
    before: int  # segments of the period


class Listed(NamedTuple):
    """A segment; its URL is relative to the base URL of the MPD."""

    resource: Resource
    begin_s: float  # in its period
    seconds: float
    is_listed: bool  # False: it follows from the template and the clock


class Representation(NamedTuple):
    """One bitrate or language in one period; URLs are relative to the base URL of the MPD."""

    id: str
    bandwidth: int
    base: str
    init: Resource | None
    timescale: int = 1
    offset: int = 0  # time at the beginning of the period
    runs: tuple[Run, ...] = ()
    template: str = ""
    first_number: int = 1
    resources: tuple[Resource, ...] = ()  # of all segments, if there is no template
    index_range: str = ""  # of the segment index in the file, which has the runs and resources
    early_s: float = 0.0  # by which a segment may be requested before it is complete
    has_timeline: bool = False

    def find(self, at_s: float) -> Listed | None:
        """The first segment that begins at or after a time of the period."""
        time = at_s * self.timescale + self.offset
        after = bisect_left(self.runs, time, key=attrgetter("time"))
        for run in self.runs[max(0, after - 1) : after + 1]:
            step = max(0, math.ceil((time - run.time) / run.duration - 1e-6))
            if step < run.length:
                return self.segment(run, step)
        return None

    def segment(self, run: Run, step: int) -> Listed | None:
        """The segment with an index in a run; None if a list has fewer segments than its timeline."""
        begin = run.time + step * run.duration
        index = run.before + step
        if not self.template and index >= len(self.resources):
            return None
        resource = self._fill_template(begin, index) if self.template else self.resources[index]
        begin_s = (begin - self.offset) / self.timescale
        seconds = run.duration / self.timescale
        return Listed(resource, begin_s, seconds, run.length < math.inf)

    @property
    def end_s(self) -> float:
        """The end of the last segment in the period; infinite if only the clock says."""
        last = self.runs[-1] if self.runs else Run(self.offset, 1, 0, 0)
        return (last.time + last.length * last.duration - self.offset) / self.timescale

    def _fill_template(self, time: int, index: int) -> Resource:
        values = {"RepresentationID": self.id, "Bandwidth": self.bandwidth, "Time": time}
        return Resource(_join(self.base, _fill(self.template, Number=self.first_number + index, **values)))


class Period(NamedTuple):
    """A part of the presentation."""

    begin_s: float
    end_s: float
    videos: tuple[Representation, ...]  # lowest bitrate first; the audio, if there is no video
    audios: tuple[Representation, ...]  # one of each adaptation set
    sets: tuple[tuple[Representation, ...], ...]  # of any kind, except those for fast forward


class Mpd(NamedTuple):
    """An MPD; URLs are relative to its own."""

    periods: tuple[Period, ...]
    bases: dict[str, str]  # by pathway
    priorities: tuple[tuple[str, int], ...]  # of the pathways
    is_live: bool
    began: float  # Unix seconds of time 0 of a live stream
    update_s: float  # infinite if it does not change
    window_s: float  # for which segments stay available
    delay_s: float  # suggested distance from the live edge; 0: none
    segment_s: float
    locations: tuple[str, ...]  # of updates; at least one
    steering_uri: str
    first_pathway: str


@functools.lru_cache(maxsize=_CACHED)
def parse_mpd(body: bytes) -> Mpd:
    """An MPD that the player can play, parsed once for all viewers who received the same; raises InvalidStreamError."""
    mpd = read_mpd(body)
    for period in mpd.periods:
        for representation in (*period.videos, *period.audios):
            if not (representation.has_timeline or representation.runs or representation.index_range):
                raise InvalidStreamError(
                    f"representation {representation.id!r} has no SegmentTemplate, SegmentList or indexRange"
                )
    return mpd


def read_mpd(body: bytes) -> Mpd:
    """An MPD, also if it does not give the times of segments; raises InvalidStreamError."""
    if b"<!DOCTYPE" in body:
        raise InvalidStreamError("the MPD has a document type")
    try:
        root = fromstring(body)  # noqa: S314  (without a document type there are no entities)
        for element in root.iter():
            element.tag = element.tag.rpartition("}")[2]
        return _read(root)
    except (ParseError, ValueError, LookupError, OverflowError) as error:
        raise InvalidStreamError(f"the MPD is invalid: {error!r}") from None


def _read(root: Element) -> Mpd:
    periods = tuple(period for period in _periods(root) if period.videos)
    if not periods:
        raise InvalidStreamError("the MPD has no video or audio")
    is_live = root.get("type") == "dynamic"
    began = 0.0
    if is_live:
        date = datetime.fromisoformat(root.attrib["availabilityStartTime"])
        began = date.replace(tzinfo=date.tzinfo or UTC).timestamp()
    bases: dict[str, str] = {}
    for element in root.findall("BaseURL"):
        bases.setdefault(element.get("serviceLocation", DEFAULT_PATHWAY), (element.text or "").strip())
    steering = root.find("ContentSteering")
    video = periods[-1].videos[0]
    named = "" if steering is None else steering.get("defaultServiceLocation", "").partition(" ")[0]
    segment_s = max((run.duration / video.timescale for run in video.runs[-10:]), default=_SEGMENT_S)
    return Mpd(
        periods=periods,
        bases=bases or {DEFAULT_PATHWAY: ""},
        priorities=tuple(_priorities(root).items()),
        is_live=is_live,
        began=began,
        update_s=_seconds(root, "minimumUpdatePeriod", math.inf),
        window_s=_seconds(root, "timeShiftBufferDepth", math.inf),
        delay_s=_seconds(root, "suggestedPresentationDelay", 0.0),
        segment_s=segment_s,
        locations=tuple((element.text or "").strip() for element in root.findall("Location")) or ("",),
        steering_uri=root.findtext("ContentSteering", "").strip(),
        first_pathway=named if named in bases else next(iter(bases), DEFAULT_PATHWAY),
    )


def _priorities(root: Element) -> dict[str, int]:
    """The priorities of the base URLs as Media3 sees them: inner ones inherit them only with the DVB profile."""
    priorities: dict[str, int] = {}
    inner = (element.text or "" for element in root.iterfind("Period//BaseURL"))
    if DVB_PROFILES in root.get("profiles", "") or all("://" in url for url in inner):
        for element in root.findall(f"BaseURL[@{_PRIORITY}]"):
            priorities.setdefault(
                element.get("serviceLocation", DEFAULT_PATHWAY), int(element.attrib[_PRIORITY])
            )
    return priorities


def _periods(root: Element) -> Iterator[Period]:
    elements = root.findall("Period")
    end_s = 0.0
    for index, period in enumerate(elements):
        begin_s = _seconds(period, "start", end_s)
        if index + 1 < len(elements):
            end_s = _seconds(elements[index + 1], "start", math.inf)
        else:
            end_s = _seconds(root, "mediaPresentationDuration", math.inf)
        end_s = min(end_s, begin_s + _seconds(period, "duration", math.inf))
        sets = list(_adaptation_sets(period))
        videos, audios = (
            [representations for kind, representations in sets if kind == wanted]
            for wanted in ("video", "audio")
        )
        sounds = tuple(representations[0] for representations in audios) if videos else ()
        if videos or audios:
            yield Period(
                begin_s,
                end_s,
                (videos or audios)[0],
                sounds,
                tuple(representations for _, representations in sets),
            )


def _adaptation_sets(period: Element) -> Iterator[tuple[str, tuple[Representation, ...]]]:
    """The kind of each set, and its representations, lowest bitrate first. A set without a type counts as video."""
    for group in period.findall("AdaptationSet")[:_SETS_MAX]:
        elements = group.findall("Representation")[:REPRESENTATIONS_MAX]
        types = [
            element.get(name, "") for element in (group, *elements) for name in ("contentType", "mimeType")
        ]
        if elements and not any("trickmode" in child.get("schemeIdUri", "") for child in group):
            every = (_representation((period, group, element)) for element in elements)
            kind = next(filter(None, types), "video").partition("/")[0]
            yield kind, tuple(sorted(every, key=attrgetter("bandwidth")))


def _representation(levels: Sequence[Element]) -> Representation:
    """A representation, with what it inherits from its period and adaptation set."""
    base = functools.reduce(_join, (level.findtext("BaseURL", "").strip() for level in levels), "")
    sources = [
        child
        for level in levels
        for child in level
        if child.tag in ("SegmentTemplate", "SegmentList", "SegmentBase")
    ]
    given = {name: value for source in sources for name, value in source.attrib.items()}
    children = {child.tag: child for source in sources for child in source}
    name = levels[-1].get("id", "")
    bandwidth = _whole(levels[-1].get("bandwidth", 0))
    init = None
    if template := given.get("initialization"):
        init = Resource(_join(base, _fill(template, RepresentationID=name, Bandwidth=bandwidth)))
    elif (element := children.get("Initialization")) is not None:
        init = Resource(_join(base, element.get("sourceURL", "")), element.get("range", ""))
    timescale = _whole(given.get("timescale", 1))
    offset = _whole(given.get("presentationTimeOffset", 0))
    resources = tuple(
        Resource(_join(base, segment_url.get("media", "")), segment_url.get("mediaRange", ""))
        for source in sources
        for segment_url in source.findall("SegmentURL")
    )
    runs: tuple[Run, ...] = ()
    if "SegmentTimeline" in children:
        runs = _timeline(children["SegmentTimeline"])
    elif "duration" in given:
        runs = (Run(offset, _whole(given["duration"]), len(resources) or math.inf, 0),)
    if timescale <= 0 or (runs and runs[0].duration <= 0):
        raise InvalidStreamError(f"representation {name!r} has segments without a duration")
    early_s = float(given.get("availabilityTimeOffset", 0))
    return Representation(
        *(name, bandwidth, base, init, timescale, offset, runs),
        template=given.get("media", ""),
        first_number=_whole(given.get("startNumber", 1)),
        resources=resources,
        index_range="" if runs else given.get("indexRange", ""),
        early_s=early_s if math.isfinite(early_s) else 0.0,
        has_timeline="SegmentTimeline" in children,
    )


@functools.lru_cache(maxsize=1)
def _timeline(element: Element) -> tuple[Run, ...]:
    """Cached, because the representations of a set mostly inherit the same one."""
    return tuple(_runs(element.findall("S")))


def _runs(elements: Sequence[Element]) -> Iterator[Run]:
    """A timeline. A negative number of repetitions lasts until the next element."""
    time = 0
    index = 0
    for position, element in enumerate(elements):
        time = _whole(element.get("t", time))
        duration = _whole(element.attrib["d"], least=1)
        length = _whole(element.get("r", 0), least=-1) + 1
        if length <= 0 and position + 1 == len(elements):
            yield Run(time, duration, math.inf, index)
            return
        if length <= 0:
            length = math.ceil((_whole(elements[position + 1].attrib["t"]) - time) / duration)
        yield Run(time, duration, length, index)
        time = time + length * duration
        index = index + length


def _whole(text: str | int, least: int = 0) -> int:
    if not least <= (number := int(text)) < 1 << 64:
        raise ValueError(f"{str(text)[:30]} is out of range")
    return number


def _fill(template: str, **values: object) -> str:
    def replace(match: re.Match[str]) -> str:
        return str(values.get(match[1], "")).zfill(int(match[2] or 0)) if match[1] else "$"

    if len(template) + template.count("$RepresentationID") * len(str(values["RepresentationID"])) > URI_MAX:
        raise InvalidStreamError("a segment template is too long")
    return _IDENTIFIER.sub(replace, template)


def _join(base: str, uri: str) -> str:
    """Like `urljoin`, which would drop the `..` at the beginning of a relative base."""
    if "://" in base or base.startswith("/") or "://" in uri or uri.startswith("/"):
        return urljoin(base, uri)
    return base.partition("?")[0][: base.partition("?")[0].rfind("/") + 1] + uri if uri else base


def _seconds(element: Element, name: str, default: float) -> float:
    if (text := element.get(name)) is None:
        return default
    if (seconds := duration_s(text)) is None:
        raise ValueError(f"{name}={text[:30]!r} is not a duration")
    return seconds
