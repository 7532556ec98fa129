"""Finds what to request in an MPD (ISO/IEC 23009-1 §5.3.9)."""

import re
from collections import deque
from collections.abc import Sequence
from xml.etree import ElementTree
from xml.etree.ElementTree import Element

from edge.doctor.stream import PATHWAYS_MAX, SEGMENTS_MAX, TRACKS_MAX, Media, Steering, Track, parse_date
from edge.doctor.urls import URL_MAX, resolve
from edge.playlists.dash import parse_mpd

_IDENTIFIER = re.compile(r"\$(\w{0,32})(?:%0(\d{1,2})d)?\$")
# Unlike the durations that the cache reads, the start of a period may be decades.
_DURATION = re.compile(r"P(?:0+Y)?(?:0+M)?(?:(\d+)D)?(?:T(?:(\d+)H)?(?:(\d+)M)?(?:([\d.]+)S)?)?")
_FIRST_BYTES = "0-65535"  # of a representation that is one file
_LATE_SEGMENTS = 2  # by the clock, players stay this far behind the newest segment
_Numbered = tuple[int, int]  # the index of a segment, and its time in the timescale


class Mpd:
    """An MPD from a URL, at a time in seconds since 1970.

    Raises:
        ValueError: it is malformed; also from its methods.
    """

    def __init__(self, url: str, body: bytes, now: float) -> None:
        if parse_mpd(body) is None:  # which refuses document types, and so entities
            raise ValueError("not an MPD")
        try:
            self._root = ElementTree.fromstring(body.decode("utf-8-sig"))  # noqa: S314
        except ElementTree.ParseError:
            raise ValueError("not XML") from None
        self._url, self._now = url, now
        self._is_live = self._root.get("type") == "dynamic"
        if not (periods := self._root.findall("{*}Period")):
            raise ValueError("no period")
        self._available_at = parse_date(self._root.get("availabilityStartTime", "")) or 0.0
        begun = [
            one for one in periods if self._start_of(one) <= now and one.find("{*}AdaptationSet") is not None
        ]
        self._period = begun[-1] if self._is_live and begun else periods[0]

    def tracks(self, base: Element | None = None) -> list[Track]:
        """The first representation of each adaptation set, then others; `base` replaces the MPD's first BaseURL."""
        listed = [
            (number > 0, group, one)
            for group in self._period.findall("{*}AdaptationSet")[:TRACKS_MAX]
            for number, one in enumerate(group.findall("{*}Representation")[:TRACKS_MAX])
        ]
        listed.sort(key=lambda one: one[0])
        try:
            return [
                self._track((self._period, group, one), base)
                for _, group, one in listed[: 1 if base is not None else TRACKS_MAX]
            ]
        except ArithmeticError:
            raise ValueError("a number is out of range") from None

    def steering(self) -> Steering | None:
        """Its content steering."""
        if not (server := self._root.findtext("{*}ContentSteering")):
            return None
        steering = Steering(resolve(self._url, server))
        for base in self._root.findall("{*}BaseURL")[:PATHWAYS_MAX]:
            for track in self.tracks(base):
                if track.segments:
                    steering.pathways[base.get("serviceLocation", "")] = track.init or track.first_played
        return steering

    def _start_of(self, period: Element) -> float:
        return self._available_at + _seconds(period.get("start", "PT0S"))

    def _track(self, levels: Sequence[Element], first_base: Element | None) -> Track:
        base = resolve(
            self._url, (self._root.findtext("{*}BaseURL") if first_base is None else first_base.text) or ""
        )
        for level in levels:
            base = resolve(base, level.findtext("{*}BaseURL") or "")
        found = [
            one
            for level in levels
            for name in ("Template", "List")
            for one in level.findall(f"{{*}}Segment{name}")
        ]
        values = {name: value for one in found for name, value in one.attrib.items()}  # lower levels override
        url = resolve(self._url, self._root.findtext("{*}Location") or "")
        if not found:
            return Track(url=url, init=None, segments=[Media(base, _FIRST_BYTES)], is_live=False, segment_s=0)
        scale, first = int(values.get("timescale", 1)), int(values.get("startNumber", 1))
        offset, length = int(values.get("presentationTimeOffset", 0)), int(values.get("duration", 0))
        elapsed = int((self._now - self._start_of(self._period)) * scale)
        timeline = next(
            (entries for one in reversed(found) if (entries := one.findall("{*}SegmentTimeline/{*}S"))), []
        )
        numbered, ends_at, position = list[_Numbered](), None, 0
        if timeline:
            numbered, end, length = self._from_timeline(timeline, offset + elapsed)
            ends_at = self._start_of(self._period) + (end - offset) / scale
            position = int(1000 * ends_at)
        elif "media" in values:
            position = elapsed // length - _LATE_SEGMENTS if self._is_live else 1
            numbered = [
                (index, offset + index * length) for index in range(max(0, position - SEGMENTS_MAX), position)
            ]
        if "media" in values:
            segments = [
                Media(resolve(base, _fill(values["media"], levels[-1], first + index, time)))
                for index, time in numbered
            ]
        else:
            listed = found[-1].findall("{*}SegmentURL")
            position = position or first + len(listed)
            listed = listed[-SEGMENTS_MAX:] if self._is_live else listed[:SEGMENTS_MAX]
            segments = [
                Media(resolve(base, one.get("media", "")), _range(one.get("mediaRange"))) for one in listed
            ]
        init = None
        if "initialization" in values:
            init = Media(resolve(base, _fill(values["initialization"], levels[-1], 0, 0)))
        elif (element := found[-1].find("{*}Initialization")) is not None:
            init = Media(resolve(base, element.get("sourceURL", "")), _range(element.get("range")))
        return Track(
            url=url,
            init=init,
            segments=segments,
            is_live=self._is_live,
            segment_s=length / scale,
            position=position,
            ends_at=ends_at,
            is_by_clock=self._is_live and not timeline and "media" in values,
        )

    def _from_timeline(self, entries: list[Element], now: int) -> tuple[list[_Numbered], int, int]:
        """Some segments, the time at which the last one ends, and its length. All times are in the timescale."""
        numbered = deque[_Numbered](maxlen=SEGMENTS_MAX)
        index = time = length = 0
        for entry, following in zip(entries, [*entries[1:], None], strict=True):
            time, length, count = (
                int(entry.get("t", time)),
                int(entry.get("d", 0)),
                int(entry.get("r", 0)) + 1,
            )
            if not self._is_live:
                return [(0, time)], time + length, length
            if count <= 0:  # it repeats until the next entry, or until now
                count = max(
                    0, ((now if following is None else int(following.get("t", now))) - time) // length
                )
            numbered.extend(
                (index + at, time + at * length) for at in range(max(0, count - SEGMENTS_MAX), count)
            )
            index, time = index + count, time + count * length
        return list(numbered), time, length


def _fill(template: str, representation: Element, number: int, time: int) -> str:
    values = {"": "$", "Number": str(number), "Time": str(time)}
    values |= {
        "RepresentationID": representation.get("id", ""),
        "Bandwidth": representation.get("bandwidth", ""),
    }
    return _IDENTIFIER.sub(
        lambda found: values.get(found[1], found[0])[:URL_MAX].zfill(int(found[2] or 0)),
        template[: URL_MAX + 1],
    )


def _seconds(duration: str) -> float:
    if not (found := _DURATION.fullmatch(duration.strip())):
        raise ValueError("not a duration")
    return sum(
        float(number or 0) * unit_s
        for number, unit_s in zip(found.groups(), (86_400, 3600, 60, 1), strict=True)
    )


def _range(text: str | None) -> str:
    return text if text and re.fullmatch(r"[0-9]{1,18}-[0-9]{0,18}", text) else ""
