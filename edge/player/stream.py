"""A stream as the player sees it, whether it is HLS or DASH."""

import functools
from collections.abc import Callable
from dataclasses import dataclass
from typing import NamedTuple, Protocol
from urllib.parse import urljoin

from yarl import URL

DEFAULT_PATHWAY = "."
START_BEHIND = 3  # segments before the live edge at which a player starts (RFC 8216 §6.3.3)
TARGET_MIN_S = 0.5  # of a segment's duration, whatever the playlist says
TARGET_MAX_S = 30.0
BEHIND_WINDOW = "behind the live window"
URI_MAX = 8192  # characters, after variables and identifiers are replaced


class PlaybackError(Exception):
    """Playback has failed; the text is one of a fixed set of reasons."""


class InvalidStreamError(PlaybackError):
    """A playlist, an MPD or an index cannot be played; `detail` says why."""

    def __init__(self, detail: str) -> None:
        super().__init__("playlist invalid")
        self.detail = detail


class NoSegmentsError(InvalidStreamError):
    """A media playlist has no segments."""


class Resource(NamedTuple):
    """A URL, or a part of it."""

    url: str
    byte_range: str = ""  # first-last


class Rendition(NamedTuple):
    """One bitrate or language."""

    kbps: float  # 0: not given
    url: str  # HLS: of its playlist; DASH: the base URL of the MPD
    audio: str = ""  # the group of its audio renditions; empty if it has sound itself


class Pathway(NamedTuple):
    """All bitrates and languages at one server."""

    variants: tuple[Rendition, ...]  # lowest bitrate first
    audios: dict[str, tuple[Rendition, ...]]  # by group

    def audio(self, variant: int, language: int) -> Rendition | None:
        """The sound of a variant in a language, which is any number; None if there is no separate audio."""
        renditions = self.audios.get(self.variants[variant].audio, ())
        return renditions[language % len(renditions)] if renditions else None


class Presentation(NamedTuple):
    """What a multivariant playlist or an MPD offers."""

    pathways: dict[str, Pathway]
    first: str  # name of the first pathway
    steering_url: str = ""
    others: tuple[
        str, ...
    ] = ()  # HLS: URLs of the renditions that the first pathway refers to, and of sound alone
    priorities: tuple[tuple[str, int], ...] = ()  # DASH: `dvb:priority` by pathway


class Segment(NamedTuple):
    """A segment or a part to fetch."""

    resource: Resource | None  # None: a gap, which is played without a request
    seconds: float
    kbps: float
    next_position: float
    needs: tuple[Resource, ...] = ()  # initialization section and key
    is_part: bool = False
    may_be_late: bool = False  # only the clock says that it exists, so it may be missing for a moment
    can_skip: bool = False  # the stream is live, and has a newer segment


@dataclass(slots=True)
class TrackPosition:
    """How far a viewer is in the video or the audio; it stays the same at another node.

    A position is a media sequence number in HLS, and a time in DASH.
    """

    kind: str  # CMCD object type: v, a or av
    is_strict: bool = False  # whether it is an error if the stream stands still or its numbers jump
    first: float | None = None  # position at which it began
    position: float | None = None  # of the next segment
    target_s: float = 2.0  # duration of a segment
    skipped: int = 0  # times that it left out a failed segment, or fell behind the stream's window
    waits_since: float | None = None  # for its next segment, with all retries; monotonic seconds

    def on_fault(self, reason: str) -> None:
        """The stream does not continue at the position; raises PlaybackError if the track is strict."""
        if self.is_strict:
            raise PlaybackError(reason)


Choice = Callable[[], Rendition]


class Stream(Protocol):
    """A stream at one node. Its methods raise PlaybackError."""

    protocol: str  # HLS or DASH
    presentation: Presentation  # the newest
    is_live: bool
    updates: int  # times that the MPD or a playlist of the video was loaded

    async def next_segment(
        self, track: TrackPosition, choose: Choice, other: TrackPosition | None
    ) -> Segment:
        """Wait for the segment at a track's position, in the rendition that `choose` returns by then.

        A new track begins where `other` has begun. A stream that has ended begins again.
        """

    async def refresh(self, track: TrackPosition) -> None:
        """Reload the playlist or the MPD of a live stream, while the track waits for a segment."""

    def forget(self, track: TrackPosition) -> None:
        """Let a track change its rendition at once, even within a segment."""


@functools.lru_cache(maxsize=4096)
def resolve_url(base: str, uri: str) -> str:
    """Resolve `uri` against the address `base`, without changing the percent-encoding.

    Raises:
        PlaybackError: the result is no HTTP address.
    """
    try:
        url = URL(urljoin(base, uri), encoded=True)
    except ValueError:
        raise PlaybackError("bad address") from None
    if url.scheme not in ("http", "https") or not url.host:
        raise PlaybackError("bad address")
    return str(url)


def first_error(error: BaseException) -> BaseException:
    """The first error in nested groups."""
    return first_error(error.exceptions[0]) if isinstance(error, BaseExceptionGroup) else error
