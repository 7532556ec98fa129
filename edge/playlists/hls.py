"""HLS playlists (RFC 8216bis) as values: one pass over the lines, with no more than the cache needs.

The parser is tolerant: it skips tags and attributes that are unknown or malformed and never raises. A library exists
(m3u8), but it takes 100 ms for the 7,200 segments of a long live window, and blocks the event loop meanwhile.
"""

import math
import re
from collections.abc import Callable
from functools import cached_property
from itertools import takewhile
from typing import Any

from msgspec import Struct
from msgspec.structs import asdict

from edge.decide.origins.timelines import SEGMENT_DEFAULT_S, SEGMENT_MIN_S, Timeline

# Possessive, and only from the beginning of a name: else junk would take quadratic time.
_ATTRIBUTE = re.compile(r'(?<![A-Z0-9-])([A-Z0-9-]++)\s*+=\s*+("[^"]*"|[^",]*)')
VARIANT = "#EXT-X-STREAM-INF"  # a playlist that has this tag is multivariant (RFC 8216 §4.3.4.2)
_VARIANT = VARIANT.encode()
_MEDIA = b"#EXT-X-TARGETDURATION"
_HEAD_BYTES = 1024
IFRAME_VARIANT = "#EXT-X-I-FRAME-STREAM-INF"
RENDITION = "#EXT-X-MEDIA"  # e.g. a language that variants refer to
SEGMENT_BYTES = 130  # what a parsed segment takes in memory
_Fields = dict[str, Any]  # of a media playlist that is being parsed; lists in place of tuples
_NUMBER_MAX_DIGITS = 18
_SEGMENT_TAG = b"\n#EXTINF:"
_FIRST_SEGMENTS = 3  # with which a recording begins
_LAST_SEGMENTS = 128  # a minute of the shortest ones
_TIMELINE_SEGMENTS = 8
_PART_MIN_S = 0.2


class Attributes(dict[str, str]):
    """The attribute list of a tag, in order. Values are as written, quoted strings with their quotes."""

    def text(self, name: str) -> str:
        """A value without quotes; empty where the attribute is absent."""
        return self.get(name, "").strip('"')

    def number(self, name: str) -> float:
        """A decimal value; 0 where it is absent or malformed."""
        return _seconds(self.text(name))

    def __str__(self) -> str:
        return ",".join(f"{name}={value}" for name, value in self.items())


class ByteRange(Struct, frozen=True, gc=False):
    """A part of a resource, bytes."""

    length: int
    offset: int | None = None  # None: it begins where the range before it ended


class Part(Struct, frozen=True, gc=False):
    """A partial segment of low-latency HLS."""

    uri: str
    duration_s: float
    byte_range: ByteRange | None = None
    is_gap: bool = False


class Segment(Struct, frozen=True, gc=False):
    """One media segment."""

    uri: str
    duration_s: float
    byte_range: ByteRange | None = None
    parts: tuple[Part, ...] = ()
    is_gap: bool = False  # it does not exist, and players do not request it


class InitSection(Struct, frozen=True, gc=False):
    """A media initialization section (EXT-X-MAP)."""

    uri: str
    byte_range: ByteRange | None = None


class MediaPlaylist(Struct, frozen=True, dict=True):
    """A playlist of segments."""

    target_duration_s: float = 0.0  # 0: not given
    media_sequence: int = 0
    ended: bool = False  # EXT-X-ENDLIST: nothing will be added
    is_trick_play: bool = False  # it lists only I-frames or thumbnails
    skipped_segments: int = 0  # left out of a delta update, or by `abridge`
    segments: tuple[Segment, ...] = ()
    parts: tuple[Part, ...] = ()  # of the segment that is being produced
    init_sections: tuple[InitSection, ...] = ()
    keys: tuple[Attributes, ...] = ()
    preload_hints: tuple[Attributes, ...] = ()
    ends_at: float = 0.0  # the date of the end of its last segment, Unix time; only `parse_playlist` sets it

    @property
    def end(self) -> tuple[int, int]:
        """The number of the segment that is being produced, and how many parts of it exist."""
        return self.media_sequence + self.skipped_segments + len(self.segments), len(self.parts)

    @cached_property
    def timeline(self) -> Timeline:
        """How far it has come."""
        return _timeline(self)

    @property
    def is_auxiliary(self) -> bool:
        """Whether it shows by itself that it has neither the video nor the audio of its stream."""
        last = self.segments[-1].uri.partition("?")[0] if self.segments else ""
        return self.is_trick_play or last.endswith((".vtt", ".webvtt"))


class Stream(Struct, frozen=True):
    """A variant, an I-frame variant or a rendition of a multivariant playlist."""

    tag: str  # VARIANT, IFRAME_VARIANT or RENDITION
    attributes: Attributes
    uri: str  # empty where there is none
    lines: tuple[int, ...]  # numbers of the lines that describe it, with comments, counted from 0

    @property
    def is_auxiliary(self) -> bool:
        """Whether it is neither video nor audio, such as subtitles and I-frames."""
        return self.tag != VARIANT and self.attributes.text("TYPE") not in ("AUDIO", "VIDEO")


class MultivariantPlaylist(Struct, frozen=True):
    """A playlist of playlists."""

    streams: tuple[Stream, ...]  # in their order


def has_variants(body: bytes) -> bool:
    """Whether an HLS playlist is multivariant. Long media playlists are not searched, which would take 0.5 ms."""
    return _MEDIA not in body[:_HEAD_BYTES] and _VARIANT in body


def parse_attributes(text: str) -> Attributes:
    """The attribute list after a tag's colon; the first of two equal names counts."""
    attributes = Attributes()
    for name, value in _ATTRIBUTE.findall(text):
        attributes.setdefault(name, value.rstrip())
    return attributes


def parse_multivariant(text: str) -> MultivariantPlaylist:
    """The variants and renditions of a multivariant playlist. A variant without a URI is left out."""
    streams = list[Stream]()
    variant_lines = list[int]()  # since the tag of a variant whose URI is still to come
    variant_text = ""
    for number, line in enumerate(map(str.strip, text.split("\n"))):
        if not line:
            continue
        tag, _, rest = line.partition(":")
        if tag in (IFRAME_VARIANT, RENDITION):
            attributes = parse_attributes(rest)
            streams.append(Stream(tag, attributes, attributes.text("URI"), (number,)))
        elif tag == VARIANT:
            variant_lines.append(number)
            variant_text = rest
        elif variant_lines:
            variant_lines.append(number)
            if line[0] != "#":
                streams.append(Stream(VARIANT, parse_attributes(variant_text), line, tuple(variant_lines)))
                variant_lines.clear()
    return MultivariantPlaylist(tuple(streams))


def abridge(body: bytes) -> bytes:
    """A media playlist with only its first and last segments. The others are counted, as in a delta update."""
    start = 0
    end = len(body)
    for _ in range(_FIRST_SEGMENTS + 1):
        if (start := body.find(_SEGMENT_TAG, start + 1)) < 0:
            return body
    for _ in range(_LAST_SEGMENTS):
        if (end := body.rfind(_SEGMENT_TAG, start + 1, end)) < 0:
            return body
    lines = [b"\n#EXT-X-SKIP:SKIPPED-SEGMENTS=%d" % body.count(_SEGMENT_TAG, start, end)]
    for tag in (b"\n#EXT-X-MAP:", b"\n#EXT-X-KEY:"):  # these still apply to the last segments
        if (at := body.rfind(tag, start, end)) >= 0:
            lines.append(body[at : body.find(b"\n", at + 1)])
    return b"".join((body[:start], *lines, body[end:]))


def parse_media(text: str) -> MediaPlaylist:
    """The segments of a media playlist, and what is said of all of them."""
    fields: _Fields = asdict(MediaPlaylist())
    for name, value in fields.items():
        if isinstance(value, tuple):
            fields[name] = list(value)
    segments = fields["segments"]
    parts = fields["parts"]
    durations_s = dict[str, float]()  # by their text, for most are equal
    duration_s = 0.0
    is_gap = False
    byte_range: ByteRange | None = None
    for line in map(str.strip, text.split("\n")):
        if not line:
            continue
        if line[0] != "#":
            segments.append(Segment(line, duration_s, byte_range, tuple(parts), is_gap))
            duration_s = 0.0
            byte_range = None
            is_gap = False
            parts.clear()
        elif line.startswith("#EXTINF:"):
            digits = line[8:].partition(",")[0]
            if (known_s := durations_s.get(digits)) is None:
                known_s = durations_s[digits] = _seconds(digits)
            duration_s = known_s
        elif line.startswith("#EXT-X-BYTERANGE:"):
            byte_range = _byte_range(line[17:])
        elif line == "#EXT-X-GAP":
            is_gap = True
        elif (tag := line.partition(":"))[0] in _READERS:
            _READERS[tag[0]](fields, tag[2])
    for name, value in fields.items():
        if isinstance(value, list):
            fields[name] = tuple(value)
    return MediaPlaylist(**fields)


def _timeline(playlist: MediaPlaylist) -> Timeline:
    last = playlist.segments[-_TIMELINE_SEGMENTS:]
    number, parts = playlist.end
    longest_s = max((segment.duration_s for segment in last), default=0.0) or playlist.target_duration_s
    segment_s = max(SEGMENT_MIN_S, longest_s or SEGMENT_DEFAULT_S)
    last_parts = (*(last[-1].parts if last else ()), *playlist.parts)
    return Timeline(
        end=number + parts / (parts + 1),
        target_s=max(segment_s, playlist.target_duration_s),
        segment_s=segment_s,
        part_s=max((max(_PART_MIN_S, part.duration_s) for part in last_parts), default=0.0),
        segments=number - playlist.media_sequence,
        names=tuple(
            "" if segment.is_gap else segment.uri.partition("?")[0].rpartition("/")[2] for segment in last
        ),
        gaps=_last_gaps(playlist),
        ends_at=playlist.ends_at,
        is_live=not playlist.ended,
        is_empty=not (last or parts or playlist.skipped_segments or playlist.ended),
    )


def _last_gaps(playlist: MediaPlaylist) -> int:
    if playlist.ended or not all(part.is_gap for part in playlist.parts):
        return 0
    return sum(1 for _ in takewhile(lambda segment: segment.is_gap, reversed(playlist.segments)))


def _read_part(fields: _Fields, text: str) -> None:
    attributes = parse_attributes(text)
    byte_range = _byte_range(attributes.text("BYTERANGE"))
    is_gap = attributes.text("GAP") == "YES"
    fields["parts"].append(Part(attributes.text("URI"), attributes.number("DURATION"), byte_range, is_gap))


def _read_skip(fields: _Fields, text: str) -> None:
    fields["skipped_segments"] += _integer(parse_attributes(text).text("SKIPPED-SEGMENTS"))


def _read_map(fields: _Fields, text: str) -> None:
    attributes = parse_attributes(text)
    byte_range = _byte_range(attributes.text("BYTERANGE"))
    fields["init_sections"].append(InitSection(attributes.text("URI"), byte_range))


# What the rarer tags change among the fields of a media playlist.
_READERS: dict[str, Callable[[_Fields, str], None]] = {
    "#EXT-X-TARGETDURATION": lambda fields, text: fields.update(target_duration_s=_seconds(text)),
    "#EXT-X-MEDIA-SEQUENCE": lambda fields, text: fields.update(media_sequence=_integer(text)),
    "#EXT-X-ENDLIST": lambda fields, _: fields.update(ended=True),
    "#EXT-X-I-FRAMES-ONLY": lambda fields, _: fields.update(is_trick_play=True),
    "#EXT-X-IMAGES-ONLY": lambda fields, _: fields.update(is_trick_play=True),
    "#EXT-X-SKIP": _read_skip,
    "#EXT-X-PART": _read_part,
    "#EXT-X-MAP": _read_map,
    "#EXT-X-KEY": lambda fields, text: fields["keys"].append(parse_attributes(text)),
    "#EXT-X-PRELOAD-HINT": lambda fields, text: fields["preload_hints"].append(parse_attributes(text)),
}


def _byte_range(text: str) -> ByteRange | None:
    """A range as `length[@offset]`; None where it is absent or malformed."""
    length, at, offset = text.strip().partition("@")
    if not _is_integer(length) or (at and not _is_integer(offset)):
        return None
    return ByteRange(int(length), int(offset) if at else None)


def _is_integer(text: str) -> bool:
    return text.isascii() and text.isdigit() and len(text) <= _NUMBER_MAX_DIGITS


def _integer(text: str) -> int:
    return int(text) if _is_integer(text := text.strip()) else 0


def _seconds(text: str) -> float:
    """A duration that is neither negative nor infinite; 0 where it is malformed."""
    try:
        seconds = float(text)
    except ValueError:
        return 0.0
    return seconds if 0 <= seconds < math.inf else 0.0
