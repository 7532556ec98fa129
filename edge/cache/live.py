"""What live playlists say of the segments at their end: which exist, which grow, and which come next.

Several playlists may list the same segments. One that is behind the others, or lists only I-frames, changes nothing.
"""

import math
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from itertools import pairwise
from typing import NamedTuple

from edge.cache.durations import Durations
from edge.cache.segment_names import (
    PATTERNS_MAX,
    find_media,
    folder_above,
    folder_of,
    following,
    media_names,
    split_listed,
    split_number,
)
from edge.cache.upstream.fetch import Expected, Listing
from edge.cache.windows import Content, Window, Windows
from edge.http.keys import CacheKey, Kind, has_one_spelling, linked_target, without_directives
from edge.playlists.dash import Mpd
from edge.playlists.hls import MediaPlaylist
from edge.playlists.parse import Playlist
from edge.state.bounded import BoundedDict, TrackedDict

_LISTED_MAX = 8  # last segments of a playlist that an origin may lack because it lags, and as many parts
_WATCHED_S = 15.0  # after the last request for a segment
_GROWS_S = 30.0  # after the last version of a playlist whose parts are ranges
_MPD_SEGMENT_S = 2.0  # if an MPD does not say how long its segments are
# A request counts as a rewind if its distance from the live edge exceeds both limits.
_REWIND_S = 20.0
_REWIND_SEGMENTS = 6
_RELOAD_S = 6.0  # of a blocking reload, until the playlist is known


class _Edge(NamedTuple):
    """The end of a live playlist. Of an MPD, only `expected` is known."""

    segments: tuple[str, ...]  # keys of its last segments; none if players read parts instead
    expected: tuple[str, ...]  # keys of its last and next segments and parts
    # Keys of its last part and the next one; empty unless they are whole files.
    parts: tuple[str, str] = ("", "")
    segment_s: float = 0.0  # target duration
    part_s: float = 0.0  # of the longest of its last parts


class _Growth(NamedTuple):
    """Segments with one pattern are read while they are written. Viewers may have newer playlists than this node."""

    after: int  # number
    segment_s: float
    until: float


class LiveReport(NamedTuple):
    """What another process needs to tell live streams from recordings."""

    windows: dict[str, Window]
    folders: list[str]
    durations: dict[str, float]
    rewinds: dict[str, float]


@dataclass(eq=False, repr=False)
class LiveStreams:
    """The live streams that this node has playlists of. Each table has a bound."""

    clock: Callable[[], float]  # the cache's
    text_of: Callable[[str], str] = str  # the text of the cache key of a target; empty if it is invalid

    def __post_init__(self) -> None:
        self._windows = Windows(PATTERNS_MAX)
        self._edges = BoundedDict[str, _Edge](PATTERNS_MAX)  # by playlist
        self._ended = BoundedDict[str, None](PATTERNS_MAX)  # playlists that were live
        self._expected = BoundedDict[str, Expected](2 * _LISTED_MAX * PATTERNS_MAX)
        self._listed_by = BoundedDict[str, str](2 * _LISTED_MAX * PATTERNS_MAX)  # playlist by expected key
        self._growing = BoundedDict[str, None](PATTERNS_MAX)  # files whose byte ranges playlists list
        # By key, the playlist that has first listed all of a segment
        self._whole = BoundedDict[str, str](PATTERNS_MAX)
        self._grows_after = BoundedDict[str, _Growth](PATTERNS_MAX)  # by pattern
        self._mpd_segment_s = BoundedDict[str, float](4 * PATTERNS_MAX)  # by `media_names` of live MPDs
        self._filled_up_to = BoundedDict[str, int](PATTERNS_MAX)  # highest number by pattern, of MPDs
        self._rewind_before = TrackedDict[str, float](PATTERNS_MAX)  # a number, by pattern
        self.durations = Durations(PATTERNS_MAX)
        # By folder
        self._target_s = BoundedDict[str, float](PATTERNS_MAX)  # of the HLS playlist whose media it has
        self._live_folders = TrackedDict[str, None](PATTERNS_MAX)
        self._watched_at = BoundedDict[str, float](PATTERNS_MAX)

    def learn(self, target: str, playlist: Playlist | None) -> list[str]:
        """Take over what a new version of a playlist says; return the keys of its last segments and parts."""
        path = without_directives(target)
        if not isinstance(playlist, MediaPlaylist | Mpd):
            return []
        before = self._edges.pop(path, None)
        has_ended = not playlist.live if isinstance(playlist, Mpd) else playlist.ended
        if before and has_ended:
            self._ended.put(path, None)
        for key in before.expected if before else ():
            if self._listed_by.get(key) == path:
                self._expected.pop(key, None)
                del self._listed_by[key]
        if isinstance(playlist, Mpd):
            if before and not playlist.live:
                patterns = (split_number(key)[0] for key in before.expected)
                self.durations.end((*patterns, f"{folder_of(path)}/"))
            return self._learn_mpd(path, playlist) if playlist.live and not playlist.is_patch else []
        decided = self._windows.learn(path, playlist, self.clock(), was_live=before is not None)
        if playlist.ended:
            self.durations.end((*decided, *map(folder_of, before.expected if before else ())))
            return []
        for folder in dict.fromkeys(folder_of(linked_target(path, uri)) for uri in _latest_uris(playlist)):
            self._live_folders.put(folder, None)
        return self._learn_edge(path, playlist) if playlist.segments and not playlist.is_trick_play else []

    def _learn_mpd(self, path: str, mpd: Mpd) -> list[str]:
        segment_s = mpd.segment_s or _MPD_SEGMENT_S
        self._live_folders.put(folder_of(path), None)
        for name in media_names(path, mpd):
            self._mpd_segment_s.put(name, segment_s)
        listed, upcoming = (
            [self.text_of(linked_target(path, uri)) for uri in uris] for uris in (mpd.listed, mpd.upcoming)
        )
        listings = dict.fromkeys(upcoming, Listing.NEXT) | dict.fromkeys(listed, Listing.LISTED)
        self._expect(path, listings, segment_s, whole=listed)
        self._edges.put(path, _Edge((), tuple(listings)))
        self.durations.learn({split_number(key)[0] for key in upcoming}, mpd.longest_s)
        self.durations.learn([f"{folder_of(path)}/"], 0.0 if mpd.longest_s else mpd.declared_s)
        return listed

    def _learn_edge(self, path: str, playlist: MediaPlaylist) -> list[str]:
        def key_of(uri: str) -> str:
            return self.text_of(linked_target(path, uri))

        last = playlist.segments[-1]
        segment_s = playlist.target_duration_s
        parts = [part for part in (*last.parts, *playlist.parts)[-_LISTED_MAX:] if not part.is_gap]
        recent = playlist.segments[-_LISTED_MAX:]
        segments = [key_of(segment.uri) for segment in recent if not segment.is_gap]
        listed = [key_of(part.uri) for part in parts] + segments
        newest = key_of(last.uri) if last.is_gap else segments[-1]
        hinted = [key_of(uri) for hint in playlist.preload_hints[-1:] if (uri := hint.text("URI"))]
        listings = dict.fromkeys(following(newest), Listing.NEXT) | dict.fromkeys(listed, Listing.LISTED)
        listings |= dict.fromkeys(hinted, Listing.HINTED)
        has_ranges = bool(parts and parts[-1].byte_range)
        if has_ranges and not last.byte_range:
            listings |= {key: Listing.GROWING for key in listings if key not in segments}
            pattern, number = split_number(listed[len(parts) - 1])
            self._grows_after.put(pattern, _Growth(number, segment_s, self.clock() + _GROWS_S))
        if last.byte_range and newest not in self._whole:
            self._growing.put(newest, None)
        if segment_s:
            self._expect(path, listings, segment_s, whole=() if last.byte_range else segments)
        is_predictable = has_one_spelling(newest)  # or a prefetch may fetch a URL that no viewer requests
        has_files = parts and not has_ranges and is_predictable
        newest_parts = (listed[len(parts) - 1], hinted[0] if hinted else "") if has_files else ("", "")
        part_s = max((part.duration_s for part in parts), default=0.0)
        played = tuple(segments) if is_predictable and not (parts or hinted) else ()
        self._edges.put(path, _Edge(played, tuple(listings), newest_parts, segment_s, part_s))
        for key in (newest, *(key_of(section.uri) for section in playlist.init_sections[-1:])):
            self._target_s.put(folder_of(key), segment_s)
        if len(segments) > 1 and not last.byte_range:
            patterns = {split_number(key)[0] for key in segments[-2:]}
            others = [folder_of(listed[0])] if parts or len(patterns) > 1 else []
            mean_s = sum(segment.duration_s for segment in recent) / len(recent)
            self.durations.learn([*(patterns if len(patterns) == 1 else ()), *others], mean_s)
        return listed

    def _expect(
        self, path: str, listings: dict[str, Listing], segment_s: float, whole: Sequence[str]
    ) -> None:
        """Note what a playlist says of its last and next segments, unless another one has listed them already."""
        for key in whole:
            self._growing.pop(key, None)
            self._whole.put(key, self._whole.get(key, path))
        for key, listing in listings.items():
            if listing is Listing.LISTED or self._whole.get(key, path) == path:
                self._expected.put(key, Expected(listing, segment_s))
                self._listed_by.put(key, path)
        last = {
            pattern: (number, number - before)
            for (earlier, before), (pattern, number) in pairwise(sorted(map(split_listed, whole)))
            if earlier == pattern
        }
        for pattern, (number, step) in last.items():
            self._set_newest(pattern, number, step, segment_s)

    def _set_newest(self, pattern: str, number: int, step: int, segment_s: float) -> None:
        self._rewind_before.put(pattern, number - step * max(_REWIND_SEGMENTS, _REWIND_S / segment_s))

    def take_report(self) -> LiveReport:
        """What playlists have said since the last call."""
        folders = list(self._live_folders.take_changes())
        return LiveReport(
            self._windows.take_changes(),
            folders,
            self.durations.take_changes(),
            self._rewind_before.take_changes(),
        )

    def add_report(self, report: LiveReport) -> None:
        """Take over what playlists have told another process."""
        self._windows.merge(report.windows)
        for folder in report.folders:
            self._live_folders.put(folder, None)
        for key, duration_s in report.durations.items():
            self.durations.put(key, duration_s)
        for pattern, number in report.rewinds.items():
            self._rewind_before.put(pattern, number)

    def on_filled(self, key: CacheKey) -> None:
        """An object exists. MPDs have templates in place of lists, so this tells which segments come next."""
        if key.kind is Kind.SEGMENT and (segment_s := find_media(key.path, self._mpd_segment_s)):
            pattern, number = split_number(key.target)
            before = self._filled_up_to.get(pattern, 0)
            self._filled_up_to.put(pattern, max(number, before))
            if number > before > 0 and key.target not in self._expected:
                self._set_newest(pattern, number, number - before, segment_s)

    def forget(self, prefix: str) -> None:
        """The segments whose paths begin so will be written again."""
        for table in (self._filled_up_to, self._whole):
            for key in [key for key in table if key.startswith(prefix)]:
                del table[key]

    def has_been_live(self, target: str) -> bool:
        """Whether a playlist is live, or was seen to end."""
        target = without_directives(target)
        return target in self._edges or target in self._ended

    def on_viewer_request(self, path: str) -> None:
        """A viewer requests media. This runs for every hit and has to be fast."""
        self._watched_at.put(path.rpartition("/")[0], self.clock())

    def is_watched(self, target: str) -> bool:
        """Whether viewers have requested media from the folder of a target lately."""
        return self.clock() < self._watched_at.get(folder_of(target), -math.inf) + _WATCHED_S

    def watched_folders(self) -> int:
        """The number of folders for which `is_watched` holds. Most renditions have one each."""
        since = self.clock() - _WATCHED_S
        return sum(watched_at > since for watched_at in self._watched_at.values())

    def content(self, target: str) -> Content:
        """See `Windows.content`."""
        return self._windows.content(target)

    def is_live(self, key: CacheKey) -> bool:
        """Whether an object is a playlist that has not ended, or live media that a playlist leads to."""
        may_be_live = key.kind is Kind.PLAYLIST or self.has_live_folder(key.path)
        return may_be_live and not self.is_recording(key.target)

    def is_recording(self, target: str) -> bool:
        """Whether playlists have said that an object is DVR or VOD."""
        return self.content(target) is not Content.LIVE

    def is_rewind(self, target: str) -> bool:
        """Whether a segment is well behind the live edge, or of no known playlist."""
        if (content := self.content(target)) is not Content.LIVE:
            return content is Content.DVR
        pattern, number = split_number(target)
        before = self._rewind_before.get(pattern)
        return not self.has_live_folder(target) if before is None else number < before

    def expected(self, key: CacheKey) -> Expected | None:
        """What live playlists say of a segment at their end; None for other objects."""
        if known := self._expected.get(key.target) or self._if_growing(key.target):
            return known
        segment_s = find_media(key.path, self._mpd_segment_s) if key.kind is Kind.SEGMENT else None
        if segment_s is None:
            return None
        pattern, number = split_number(key.target)
        is_next = number > self._filled_up_to.get(pattern, -1)
        return Expected(Listing.NEXT, segment_s) if is_next else None

    def is_upcoming(self, target: str) -> bool:
        """Whether a segment is the one that a playlist will list next."""
        expected = self._expected.get(target)
        return expected is not None and not expected.is_listed

    def listed_by(self, target: str) -> str:
        """The target of the live playlist that has a segment at its end; empty if none is known."""
        return self._listed_by.get(target, "")

    def has_live_folder(self, path: str) -> bool:
        """Whether a path is in or below a folder with live media."""
        return folder_above(path, self._live_folders) is not None

    def is_running(self, path: str) -> bool:
        """Whether a path belongs to a running stream. Whole folders count: viewers may have another node's playlist."""
        return self.has_live_folder(path) or self.is_watched(path)

    def last_segments(self, target: str) -> tuple[str, ...]:
        """The keys of the last segments in a live playlist; none unless players request them whole and as listed."""
        edge = self._edges.get(without_directives(target))
        return edge.segments if edge else ()

    def newest_parts(self, target: str) -> tuple[str, str]:
        """The keys of the last part in a live playlist and of the next one; each empty if it is not known."""
        edge = self._edges.get(without_directives(target))
        return edge.parts if edge else ("", "")

    def is_growing(self, target: str) -> bool:
        """Whether an encoder adds parts to this file; or adds segments, or did so."""
        return target in self._growing or self.is_incomplete(target)

    def is_incomplete(self, target: str) -> bool:
        """Whether only the first parts of a segment are listed, as ranges."""
        expected = self._expected.get(target) or self._if_growing(target)
        return expected is not None and expected.listing is Listing.GROWING

    def _if_growing(self, target: str) -> Expected | None:
        if not self._grows_after or target in self._whole:
            return None
        pattern, number = split_number(target)
        growth = self._grows_after.get(pattern)
        if growth is None or number <= growth.after or self.clock() > growth.until:
            return None
        return Expected(Listing.GROWING, growth.segment_s)

    def reload_s(self, target: str) -> float:
        """How long a blocking reload takes, seconds, if it asks for the next part or segment."""
        edge = self._edges.get(without_directives(target), _Edge((), ()))
        return (edge.part_s if "_HLS_part=" in target else 0.0) or edge.segment_s or _RELOAD_S

    def target_s(self, path: str) -> float:
        """The target duration, seconds, of the live playlist whose media are in the folder of a path; 0 if unknown."""
        return self._target_s.get(folder_of(path), 0.0)

    def __len__(self) -> int:
        return len(self._windows)


def _latest_uris(playlist: MediaPlaylist) -> list[str]:
    """The URIs of what a new viewer begins with: the last segments, part, initialization section and keys."""
    media = [
        entry.uri for entry in playlist.segments[-3:] + playlist.parts[-1:] + playlist.init_sections[-1:]
    ]
    return media + [tag.text("URI") for tag in playlist.keys[-3:] + playlist.preload_hints[-1:]]
