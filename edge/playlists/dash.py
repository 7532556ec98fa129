"""MPDs (MPEG-DASH, ISO/IEC 23009-1): what the root element says of updates. `mpd_timeline` reads the rest."""

import re
from collections.abc import Mapping
from html import unescape
from typing import Never
from xml.parsers import expat

from msgspec import Struct

from edge.playlists.dates import unix_time

_DURATION = re.compile(  # years and months have no fixed length
    r"P(?:0+Y)?(?:0+M)?(?:(\d{1,6})D)?"
    r"(?:T(?:(\d{1,8})H)?(?:(\d{1,10})M)?(?:(\d{1,12}(?:\.\d{0,30})?|\.\d{1,30})S)?)?",
    re.ASCII,
)
_PATCH_LOCATION = re.compile(rb"PatchLocation[^<>]{0,256}>\s{0,64}([^<\s]{1,4096})")
_HEAD_BYTES = 16 * 1024
PARSED_MAX_BYTES = 1024 * 1024  # of any playlist; more would block the event loop


class Schedule(Struct, frozen=True, gc=False):
    """Segments of one representation that no timeline lists. Players compute them from the time."""

    media: str  # URI with the identifier of a number or time
    start_s: float  # of the first one, in the presentation
    end_s: float  # of their period
    segment_s: float
    number: int  # of the first one
    time: int  # this and the next one are in the timescale
    duration: int


class Mpd(Struct, frozen=True, gc=False):
    """What the cache uses of an MPD, or of a patch to one."""

    live: bool  # type="dynamic"
    segment_s: float | None = None  # longest segment, else the update period, seconds; None: neither is given
    declared_s: float = 0.0  # longest segment by its attribute, else by the templates; 0: not given
    available_from: str = ""  # when the encoder has started, ISO 8601
    published: float = 0.0  # Unix time; 0: not given
    delay_s: float = 0.0  # by which players should stay behind the live edge
    is_patch: bool = False
    patch_uri: str = ""
    # From its last periods
    period_s: float = 0.0  # the start of the last one
    templates: tuple[str, ...] = ()  # URIs of all their media, with `NUMBER` in place of a number or time
    variants: tuple[str, ...] = ()  # those of them with video; in a stream without it, with audio
    has_other_media: bool = True  # in earlier periods, or without a template
    inits: tuple[str, ...] = ()  # URIs of the initialization segments that new viewers need
    schedules: tuple[Schedule, ...] = ()  # of the first video or audio of each, if it has no `end_s`
    range_kbps: tuple[int, int] | None = None  # of the lowest and the highest video, with audio
    # From its segment timelines
    end_s: float | None = None  # in the presentation; None: it has none
    longest_s: float = 0.0  # of its last segments
    listed: tuple[str, ...] = ()  # URIs of the last segments of all representations
    upcoming: tuple[str, ...] = ()  # URIs of the next ones


class _RootReadError(Exception):
    """Ends the parser: what comes after the root element's start tag is not needed."""


def parse_mpd(body: bytes) -> Mpd | None:
    """The root element of an MPD or a patch; None if this is neither, or has a document type."""
    root: Mpd | None = None

    def start(name: str, attributes: dict[str, str]) -> Never:
        nonlocal root
        if name.rpartition(":")[2] == "MPD":
            patch = _PATCH_LOCATION.search(body, 0, _HEAD_BYTES)
            root = mpd_of_root(attributes, unescape(patch[1].decode(errors="replace")) if patch else "")
        elif name.rpartition(":")[2] == "Patch":
            root = Mpd(live=True, published=unix_time(attributes.get("publishTime", "")), is_patch=True)
        raise _RootReadError

    parser = expat.ParserCreate("utf-8")
    parser.StartElementHandler = start
    parser.StartDoctypeDeclHandler = _refuse_doctype
    try:
        parser.Parse(body, True)
    except expat.ExpatError, _RootReadError:
        return root
    return None


def mpd_of_root(attributes: Mapping[str, str], patch_uri: str = "") -> Mpd:
    """What the attributes of the root element say."""
    segment_s, update_s = (
        duration_s(attributes.get(name, "")) for name in ("maxSegmentDuration", "minimumUpdatePeriod")
    )
    return Mpd(
        live=attributes.get("type") == "dynamic",
        segment_s=update_s if segment_s is None else segment_s,
        declared_s=segment_s or 0.0,
        available_from=attributes.get("availabilityStartTime", ""),
        published=unix_time(attributes.get("publishTime", "")),
        delay_s=duration_s(attributes.get("suggestedPresentationDelay", "")) or 0.0,
        patch_uri=patch_uri,
    )


def duration_s(text: str) -> float | None:
    """A duration such as PT1M2.5S, PT.5S or P1D; None if it is malformed."""
    match = _DURATION.fullmatch(text.strip())
    if not (match and any(match.groups())):
        return None
    days, hours, minutes, seconds = (float(group or 0) for group in match.groups())
    return 86_400 * days + 3600 * hours + 60 * minutes + seconds


def _refuse_doctype(*_: object) -> Never:
    """A document type could define entities that expand to gigabytes."""
    raise _RootReadError
