"""Finds what to request in HLS playlists. The functions raise ValueError for a URI that cannot be requested."""

import re
from urllib.parse import parse_qsl

from edge.doctor.steering import server_of
from edge.doctor.stream import PATHWAYS_MAX, SEGMENTS_MAX, TRACKS_MAX, Media, Steering, Track, parse_date
from edge.doctor.urls import URL_MAX, query_of, resolve
from edge.playlists.hls import (
    RENDITION,
    VARIANT,
    ByteRange,
    parse_attributes,
    parse_media,
    parse_multivariant,
)

_DATE = "#EXT-X-PROGRAM-DATE-TIME:"
_STEERING = re.compile(r"^#EXT-X-CONTENT-STEERING:(.*)", re.MULTILINE)
_DEFINE = re.compile(r"^#EXT-X-DEFINE:(.*)", re.MULTILINE)
_VARIABLE = re.compile(r"\{\$([\w-]{1,64})\}")


class Playlist:
    """The text of a playlist from a URL. `parent` is the multivariant playlist that lists it."""

    def __init__(self, url: str, body: bytes, parent: "Playlist | None" = None) -> None:
        self._url, self._text = url, body.decode("utf-8-sig", errors="replace")
        self._variables: dict[str, str] = {}  # RFC 8216bis §4.3
        query = dict(parse_qsl(query_of(url)))
        for defined in map(parse_attributes, _DEFINE.findall(self._text)):
            if name := defined.text("IMPORT"):
                self._variables[name] = parent._variables.get(name, "") if parent else ""
            elif name := defined.text("QUERYPARAM"):
                self._variables[name] = query.get(name, "")
            else:
                self._variables[defined.text("NAME")] = defined.text("VALUE")

    def renditions(self) -> list[str]:
        """The URLs of the media playlists on the pathway with which players begin; variants come first."""
        streams = parse_multivariant(self._text).streams
        variants = [one for one in streams if one.tag == VARIANT]
        steering = _STEERING.search(self._text)
        first = parse_attributes(steering[1]).text("PATHWAY-ID") if steering else ""
        variants = [one for one in variants if one.attributes.text("PATHWAY-ID") == first] or variants
        groups = {one.attributes.text(name) for one in variants for name in ("AUDIO", "VIDEO", "SUBTITLES")}
        others = [
            one for one in streams if one.tag == RENDITION and one.attributes.text("GROUP-ID") in groups
        ]
        uris = dict.fromkeys(one.uri for one in (*variants[: TRACKS_MAX - 2], *others) if one.uri)
        return [self._resolve(uri) for uri in list(uris)[:TRACKS_MAX]]

    def steering(self) -> Steering | None:
        """The content steering of a multivariant playlist."""
        if not (found := _STEERING.search(self._text)):
            return None
        steering = Steering(self._resolve(server_of(parse_attributes(found[1]).text("SERVER-URI"))))
        for one in parse_multivariant(self._text).streams:
            if one.tag == VARIANT and len(steering.pathways) < PATHWAYS_MAX:
                steering.pathways.setdefault(
                    one.attributes.text("PATHWAY-ID") or ".", Media(self._resolve(one.uri))
                )
        return steering

    def track(self) -> Track:
        """The segments of a media playlist."""
        playlist = parse_media(self._text)
        is_live = not playlist.ended and playlist.playlist_type != "VOD"
        listed, offset = [], 0
        for segment in playlist.segments:
            byte_range, offset = _range(segment.byte_range, offset)
            listed.append((segment.uri, byte_range))
        listed = listed[-SEGMENTS_MAX:] if is_live else listed[:SEGMENTS_MAX]
        init = playlist.init_sections[-1 if is_live else 0] if playlist.init_sections else None
        _, has_date, dated = self._text.rpartition(_DATE)
        date, _, rest = dated.partition("\n")
        ends_at = parse_date(date) if has_date else None
        return Track(
            url=self._url,
            init=Media(self._resolve(init.uri), _range(init.byte_range, 0)[0]) if init else None,
            segments=[Media(self._resolve(uri), byte_range) for uri, byte_range in listed],
            is_live=is_live,
            segment_s=playlist.target_duration_s,
            position=playlist.end[0],
            ends_at=None
            if ends_at is None
            else ends_at + sum(one.duration_s for one in parse_media(rest).segments),
        )

    def _resolve(self, uri: str) -> str:
        return resolve(
            self._url,
            _VARIABLE.sub(lambda found: self._variables.get(found[1], "")[:URL_MAX], uri[: URL_MAX + 1]),
        )


def _range(byte_range: ByteRange | None, offset: int) -> tuple[str, int]:
    """A range as in `Media`, and the offset after it; `offset` is that after the one before."""
    if byte_range is None:
        return "", 0
    first = offset if byte_range.offset is None else byte_range.offset
    return f"{first}-{first + byte_range.length - 1}", first + byte_range.length
