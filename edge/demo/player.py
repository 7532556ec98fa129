"""A player's logic without a network: reading playlists, and when each segment must be played."""

import functools
import math
import re
from collections import deque
from collections.abc import Mapping
from dataclasses import dataclass
from typing import NamedTuple
from urllib.parse import urljoin

import m3u8
from yarl import URL

START_BEHIND = 3  # segments before the live edge at which a player starts (RFC 8216 §6.3.3)
TARGET_MIN_S = 0.5  # lower bound, whatever the playlist says
TARGET_MAX_S = 30.0
_REFUSED_S = 30.0  # after which a rendition that a node refused is tried again
CMSD = "CMSD-Dynamic"
_MAX_BITRATE = re.compile(r";\s*mb=([0-9]{1,9})\b")
_SAMPLES = 5
_SHORTEST_S = 1e-4


class PlaybackError(Exception):
    """Playback failed and the viewer needs another node; the text is one of a fixed set of reasons."""


class Variants(NamedTuple):
    """Renditions of a multivariant playlist."""

    videos: tuple[str, ...]  # URIs, lowest bitrate first
    audios: tuple[str, ...]
    kbps: tuple[int, ...] = ()  # of the videos, kilobits a second; 0: not given


class MediaPlaylist(NamedTuple):
    """The parts of a media playlist that a viewer needs."""

    first: int  # media sequence number of the first segment
    uris: tuple[str, ...]
    init: str  # URI of the initialization section; empty without one
    target_s: float

    @property
    def newest(self) -> int:
        """Media sequence number of the last segment."""
        return self.first + len(self.uris) - 1

    def after(self, number: int) -> list[tuple[int, str]]:
        """Segments newer than `number`."""
        start = max(number + 1, self.first)
        return [(sequence, self.uris[sequence - self.first]) for sequence in range(start, self.newest + 1)]


@functools.lru_cache(maxsize=64)
def parse_variants(body: bytes) -> Variants:
    """Parse a multivariant playlist. Of one with content steering, only the renditions at its own node count.

    Raises:
        PlaybackError: it is not valid.
    """
    playlist = _parse(body)
    own = [one for one in playlist.playlists if not one.stream_info.pathway_id] or playlist.playlists
    steered_groups = {one.stream_info.audio for one in playlist.playlists if one not in own}
    audios = [one for one in playlist.media if one.type == "AUDIO" and one.group_id not in steered_groups]
    by_bitrate = sorted(own, key=lambda rendition: rendition.stream_info.bandwidth or 0)
    videos = tuple(rendition.uri for rendition in by_bitrate if rendition.uri)
    if not videos:
        raise PlaybackError("bad playlist")
    return Variants(
        videos,
        tuple(rendition.uri for rendition in audios if rendition.uri),
        tuple((rendition.stream_info.bandwidth or 0) // 1000 for rendition in by_bitrate if rendition.uri),
    )


@functools.lru_cache(maxsize=256)
def parse_media(body: bytes) -> MediaPlaylist:
    """Parse a media playlist; cached, because many viewers get the same one.

    Raises:
        PlaybackError: it is invalid or has no segments.
    """
    playlist = _parse(body)
    uris = tuple(segment.uri for segment in playlist.segments if segment.uri)
    if not uris or len(uris) != len(playlist.segments):
        raise PlaybackError("bad playlist")
    # A map without attributes is None.
    init = next((segment.uri for segment in playlist.segment_map if segment), "")
    target_s = min(max(playlist.target_duration or 2.0, TARGET_MIN_S), TARGET_MAX_S)
    return MediaPlaylist(playlist.media_sequence or 0, uris, init or "", float(target_s))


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


def read_cap_kbps(headers: Mapping[str, str]) -> int | None:
    """The bitrate cap that a response announces (CTA-5006, key `mb`); None if it announces none."""
    return min(map(int, _MAX_BITRATE.findall(headers.get(CMSD, ""))), default=None)


def _parse(body: bytes) -> m3u8.M3U8:
    if not body.startswith(b"#EXTM3U"):
        raise PlaybackError("bad playlist")
    try:
        return m3u8.loads(body.decode())
    except Exception:  # m3u8 raises ValueError, IndexError, KeyError and others
        raise PlaybackError("bad playlist") from None


@dataclass(slots=True)
class PlaybackClock:
    """When each segment of one player is due. A segment that arrives later causes a stall.

    Args:
        target_s: duration of a segment, seconds.
    """

    target_s: float
    _zero: float = 0.0  # time at which segment 0 would have been played
    _playing: bool = False

    def start(self, number: int, now: float) -> None:
        """Play segment `number` now."""
        self._zero, self._playing = now - number * self.target_s, True

    def on_segment(self, number: int, now: float) -> bool:
        """Whether segment `number` arrived too late; playback then continues from now."""
        if not self._playing or now <= self._zero + number * self.target_s:
            return False
        self.start(number, now)
        return True

    def buffer_s(self, last: int, now: float) -> float:
        """Seconds that can be played if segment `last` is the last that has arrived."""
        return max(0.0, self._zero + (last + 1) * self.target_s - now) if self._playing else 0.0


class Throughput:
    """Harmonic mean of the last segments, which a single fast segment hardly changes."""

    def __init__(self) -> None:
        self._rates: deque[float] = deque(maxlen=_SAMPLES)

    def add(self, size: int, seconds: float) -> None:
        """Add a segment of `size` bytes."""
        self._rates.append(8 * size / 1000 / max(seconds, _SHORTEST_S))

    def restart(self, size: int, seconds: float) -> None:
        """Forget all segments but this one."""
        self._rates.clear()
        self.add(size, seconds)

    @property
    def kbps(self) -> float | None:
        """Kilobits a second; None before the first segment."""
        if not self._rates or min(self._rates) <= 0:
            return None
        return len(self._rates) / sum(1 / rate for rate in self._rates)


@dataclass(slots=True)
class Renditions:
    """The renditions of a track: the player uses the one that it wants, or a lower one if that is capped or refused."""

    urls: tuple[str, ...]  # of their playlists, lowest bitrate first
    wanted: int  # index
    kbps: tuple[int, ...] = ()  # peak bitrates, if they are known
    _refused: int = 0
    _refused_until: float = -math.inf

    def choose(self, now: float, cap_kbps: int | None = None) -> int:
        """Index of the rendition to use."""
        index = min(self.wanted, self._refused - 1) if now < self._refused_until else self.wanted
        while index and cap_kbps is not None and self.kbps and self.kbps[index] > cap_kbps:
            index -= 1
        return index

    def refuse(self, index: int, now: float) -> None:
        """Use lower renditions than this one for some time."""
        self._refused, self._refused_until = index, now + _REFUSED_S
