"""What a player needs to know of a stream, whether it is HLS or DASH."""

from dataclasses import dataclass, field
from datetime import UTC, datetime
from typing import NamedTuple

TRACKS_MAX = 8  # renditions that are played
SEGMENTS_MAX = 16  # of a track
PATHWAYS_MAX = 16


class Media(NamedTuple):
    """A segment."""

    url: str
    byte_range: str = ""  # e.g. 0-99


@dataclass(frozen=True, slots=True, kw_only=True)
class Track:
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
class Steering:
    """Content steering, as a playlist describes it."""

    server: str  # URL of the manifest
    pathways: dict[str, Media] = field(default_factory=dict)  # an object on each, by id


def parse_date(text: str) -> float | None:
    """Seconds since 1970 of a date in ISO 8601; None if it is malformed."""
    try:
        date = datetime.fromisoformat(text.strip())
        return (date if date.tzinfo else date.replace(tzinfo=UTC)).timestamp()
    except (ValueError, OverflowError):
        return None
