"""What a player needs to know of a stream, whether it is HLS or DASH."""

import re
from dataclasses import dataclass, field
from typing import NamedTuple

from edge.doctor.urls import resolve
from edge.player.stream import Resource

TRACKS_MAX = 8  # renditions that are played
SEGMENTS_MAX = 16  # of a track
PATHWAYS_MAX = 16
_RANGE = re.compile(r"[0-9]{1,18}-[0-9]{0,18}")


class Media(NamedTuple):
    """A segment."""

    url: str
    byte_range: str = ""  # e.g. 0-99


@dataclass(frozen=True, slots=True, kw_only=True)
class TrackPlaylist:
    """One version of the playlist of a rendition."""

    url: str  # at which it is reloaded
    init: Media | None
    segments: list[Media]  # the last ones if it is live, else the first ones
    is_live: bool
    segment_s: float
    position: int = 0  # grows while a live stream advances
    ends_at: float | None = None  # the date of the end of its newest segment, seconds since 1970
    is_by_clock: bool = False  # players compute the newest segment from the time

    @property
    def first_played(self) -> Media:
        """The segment that is requested first."""
        return self.segments[-1 if self.is_live else 0]


@dataclass(slots=True)
class SteeringTag:
    """Content steering, as a playlist describes it."""

    server: str  # URL of the manifest
    pathways: dict[str, Media] = field(default_factory=dict)  # an object on each, by id


def media_of(base: str, resource: Resource) -> Media:
    """What to request for a resource that a playlist names; raises ValueError if that is no URL for HTTP."""
    byte_range = resource.byte_range if _RANGE.fullmatch(resource.byte_range) else ""
    return Media(resolve(base, resource.url), byte_range)
