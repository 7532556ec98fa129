"""Which media is live, DVR or VOD.

In a live playlist, the segments within `LIVE_EDGE_S` of its end are live, and earlier numbers of the same pattern are
DVR. A playlist that has ended makes its numbers VOD. Several playlists may list the same segments, such as a replay
and the live one; the one that calls most of them live counts. Objects that no playlist lists count as live, so that
load shedding errs towards serving. That holds for parts as well, whose names have no pattern.
"""

import math
from collections.abc import Mapping
from enum import Enum
from typing import NamedTuple

from edge.cache.segment_names import split_listed, split_number
from edge.http.keys import Kind, kind_of, linked_target, path_of, without_directives
from edge.playlists.hls import MediaPlaylist
from edge.state.bounded import TrackedDict

LIVE_EDGE_S = 60.0  # players buffer a few target durations; a viewer further behind watches the past
_HOLDS_S = 30.0  # what a live playlist has said, against other playlists


class Content(Enum):
    """What a viewer of an object watches."""

    LIVE = "live"
    DVR = "dvr"  # an earlier part of a live stream
    VOD = "vod"


class Window(NamedTuple):
    """What a playlist says of the segments with one pattern, or of itself."""

    live_from: float  # the first number that is live
    earlier: Content  # what those before are
    playlist: str  # its target
    at: float  # the cache's clock


class Windows(TrackedDict[str, Window]):
    """By pattern, and by target of a playlist that has ended."""

    def learn(self, target: str, playlist: MediaPlaylist, now: float, *, was_live: bool) -> list[str]:
        """Take over a version of a playlist; return the patterns for which it counts."""
        numbers = _after_end(target, playlist) if playlist.ended else _live_part(target, playlist)
        if playlist.ended or target in self:
            # Its encoder may start again. Nobody would notice that if the playlist itself were refused.
            may_be_live = was_live or not playlist.ended or (target in self and not self[target].live_from)
            numbers[target] = 0 if may_be_live else math.inf
        earlier = Content.VOD if playlist.ended else Content.DVR
        self.merge({pattern: Window(number, earlier, target, now) for pattern, number in numbers.items()})
        return [pattern for pattern in numbers if pattern in self and self[pattern].playlist == target]

    def merge(self, windows: Mapping[str, Window]) -> None:
        """Take over what playlists have said, here or in another process."""
        for pattern, new in windows.items():
            old = self.get(pattern)
            is_held = old and old.earlier is Content.DVR and new.at < old.at + _HOLDS_S
            is_wider = old and new.earlier is Content.DVR and new.live_from < old.live_from
            if not (old and is_held) or is_wider or new.playlist == old.playlist:
                self.put(pattern, new)

    def content(self, target: str) -> Content:
        """What the object with this target is, as far as playlists have said."""
        target = without_directives(target)
        pattern, number = (target, 0) if kind_of(target) is Kind.PLAYLIST else split_number(target)
        window = self.get(pattern)
        if window is None and kind_of(target) is not Kind.PLAYLIST:  # only its query may have a number
            window = self.get(path_of(target))
            number = 0
        return Content.LIVE if window is None or number >= window.live_from else window.earlier


def _live_part(path: str, playlist: MediaPlaylist) -> dict[str, float]:
    """The first live number of each pattern in the last `LIVE_EDGE_S` of a playlist."""
    live_from: dict[str, float] = {}
    left_s = LIVE_EDGE_S
    for segment in reversed(playlist.segments):
        if left_s <= 0:
            break
        pattern, number = split_listed(linked_target(path, segment.uri))
        live_from[pattern] = min(number, live_from.get(pattern, math.inf))
        left_s -= segment.duration_s
    # A query may select a short window, such as the last 20 s, while viewers with another query get more of the same
    # segments. So the numbers that would fill the rest of `LIVE_EDGE_S` count as live too.
    if left_s > 0 and "?" in path and playlist.target_duration_s:
        unlisted = left_s // playlist.target_duration_s
        return {pattern: number - unlisted for pattern, number in live_from.items()}
    return live_from


def _after_end(path: str, playlist: MediaPlaylist) -> dict[str, float]:
    """The number after the last one of each pattern. Most of thousands of segments have the pattern of the next."""
    patterns: dict[str, float] = {}
    before = "\n"  # the last pattern, up to its number; no URI has a line feed
    after = "\n"  # the rest of that pattern
    for segment in reversed(playlist.segments):
        uri = segment.uri if "?" in before else segment.uri.partition("?")[0]
        if (
            uri.startswith(before)
            and uri.endswith(after)
            and uri[len(before) : len(uri) - len(after)].isdigit()
        ):
            continue
        pattern, number = split_number(segment.uri)
        before, _, after = pattern.rpartition("#")
        name, mark, query = pattern.partition("?")
        folder, slash, name = name.rpartition("/")
        patterns.setdefault(linked_target(path, folder + slash or ".") + name + mark + query, number + 1)
    return patterns
