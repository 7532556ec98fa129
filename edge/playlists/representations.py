"""The representations of a live MPD: what their segments are called, and how long they are."""

import math
import re
from collections.abc import Iterator
from itertools import islice
from typing import NamedTuple
from urllib.parse import urljoin
from xml.etree import ElementTree as ET

from edge.playlists.dash import PARSED_MAX_BYTES, duration_s, parse_mpd
from edge.playlists.segment_timelines import SegmentTimelines

NUMBER = "$Number$"  # stands for the number or the time of a segment
REPRESENTATIONS_MAX = 64
_PERIODS_MAX = 2  # the last ones, because players may still be in the one before the newest
_BUFFERED_MIN = (
    2.9  # segments behind the live edge, which vary a little; a shorter delay counts as low latency
)
_NUMBER_OR_TIME = re.compile(r"\$(?:Number|Time)(?:%0\d{1,2}d)?\$")


class Template(NamedTuple):
    """The segment template of a representation, with all that it inherits."""

    kind: str  # content type or MIME type
    media: str  # URI of its segments, relative to the MPD, with the identifier of their number or time
    init: str  # URI of its initialization segment; empty if it has none
    attributes: dict[str, str]
    timeline: ET.Element | None
    kbps: int  # of the representation; 0: not given

    @property
    def is_chunked(self) -> bool:
        """Whether segments are sent while they are encoded."""
        return self.attributes.get("availabilityTimeComplete") == "false"

    @property
    def numbered(self) -> str:
        """`media`, with `NUMBER` in place of any identifier of a number or time."""
        return _NUMBER_OR_TIME.sub(NUMBER, self.media)

    def number(self, name: str) -> int:
        """The value of an attribute; 0 if it is absent or malformed."""
        return integer(self.attributes.get(name))


class Representation(NamedTuple):
    """A video representation whose segments are whole files."""

    template: str  # URI of its segments, relative to the MPD, with `NUMBER`
    segment_s: float  # of the shortest of its latest segments
    choices_kbps: tuple[int, ...]  # its own bitrate, then all of its adaptation set
    is_late: bool = False  # the timeline of another in that set has a segment more


class LiveMpd(NamedTuple):
    """What a live MPD says."""

    update_s: float | None = None  # how often players fetch it; None: once
    representations: tuple[Representation, ...] = ()  # without those for low latency


def read_live_mpd(body: bytes) -> LiveMpd:
    """Read a live MPD, as far as it is valid."""
    if parse_mpd(body) is None:  # also if it has a document type, which could define entities
        return LiveMpd()
    if len((timelines := SegmentTimelines(body)).outline) > PARSED_MAX_BYTES:
        return LiveMpd()
    try:
        root = ET.fromstring(timelines.outline.decode(errors="replace"))  # noqa: S314
        found = tuple(islice(_representations(root, timelines), REPRESENTATIONS_MAX))
    except ET.ParseError, ValueError, LookupError:
        return LiveMpd()
    return LiveMpd(duration_s(root.get("minimumUpdatePeriod", "")), found)


def _representations(root: ET.Element, timelines: SegmentTimelines) -> Iterator[Representation]:
    delay_s = duration_s(root.get("suggestedPresentationDelay", "")) or math.inf
    for period in root.findall("{*}Period")[-_PERIODS_MAX:]:
        for group in period.findall("{*}AdaptationSet"):
            members = group.findall("{*}Representation")[:REPRESENTATIONS_MAX]
            choices_kbps = [_kbps(representation) for representation in members]
            templates = [template_of((root, period, group, representation)) for representation in members]
            timings = [_timing_s(template, timelines) for template in templates]
            for template, (end_s, segment_s) in zip(templates, timings, strict=True):
                media = template.numbered
                is_whole_video = (
                    template.kind.startswith("video") and NUMBER in media and not template.is_chunked
                )
                if is_whole_video and 0 < _BUFFERED_MIN * segment_s <= delay_s:
                    is_late = 0 < end_s < max(timings)[0] - segment_s / 2
                    yield Representation(media, segment_s, (template.kbps, *choices_kbps), is_late)


def _timing_s(template: Template, timelines: SegmentTimelines) -> tuple[float, float]:
    """The end of its timeline, or 0 without one, and the duration of the shortest of its latest segments."""
    tail = timelines.tail(template.timeline)
    units = min(duration for _, duration in tail.last) if tail else template.number("duration")
    timescale = template.number("timescale") or 1
    return (
        tail.end - template.number("presentationTimeOffset") if tail else 0
    ) / timescale, units / timescale


def template_of(levels: tuple[ET.Element, ...]) -> Template:
    """That of a representation. `levels` are the MPD, its period, its adaptation set and itself."""
    base = ""
    attributes = dict[str, str]()
    timeline = None
    for level in levels:
        if (url := level.find("{*}BaseURL")) is not None:
            base = urljoin(base, (url.text or "").strip())
            attributes |= url.attrib
        if (template := level.find("{*}SegmentTemplate")) is not None:
            attributes |= template.attrib
            timeline = next(iter(template.findall("{*}SegmentTimeline")), timeline)
    group, representation = levels[-2:]

    def uri(name: str) -> str:
        text = attributes.get(name, "").replace("$RepresentationID$", representation.get("id", ""))
        return text and urljoin(base, text.replace("$Bandwidth$", representation.get("bandwidth", "")))

    kind = group.get("contentType") or representation.get("mimeType") or group.get("mimeType") or ""
    return Template(kind, uri("media"), uri("initialization"), attributes, timeline, _kbps(representation))


def _kbps(representation: ET.Element) -> int:
    return -(-integer(representation.get("bandwidth")) // 1000)


def integer(text: str | None) -> int:
    """The value of an attribute; 0 if it is absent or malformed."""
    return int(text) if text and text.isascii() and text.isdigit() and len(text) <= 18 else 0
