"""What live playlists say: which media is live, DVR or VOD, and which segments come next.

A segment's path is split into a pattern and a number, e.g. /live/v240/#.m4s and 7. In a live playlist, the segments
within `LIVE_EDGE_S` of its end are live, and earlier numbers of the same pattern are DVR. Once it has ended, all of its
patterns are VOD. Objects that no playlist lists count as live, so that load shedding errs towards serving. That holds
for partial segments as well, whose names have no pattern and which leave the playlist within seconds.
"""

import math
import re
from collections.abc import Callable, Container
from enum import Enum
from typing import NamedTuple

from edge.cache.durations import Durations
from edge.cache.upstream.fetch import Expected, Listing
from edge.http.keys import CacheKey, Kind, kind_of, linked_target, path_of, without_directives
from edge.playlists.dash import Mpd
from edge.playlists.hls import MediaPlaylist
from edge.playlists.parse import Playlist
from edge.state.bounded import BoundedDict, TrackedDict

LIVE_EDGE_S = 60.0  # players buffer a few target durations; a viewer further behind watches the past
PATTERNS_MAX = 4096
_LISTED_MAX = 8  # last segments of a playlist that an origin may lack because it lags, and as many parts
_WATCHED_S = 15.0  # after the last request for a segment
_MPD_SEGMENT_S = 2.0  # if an MPD does not say how long its segments are
_RELOAD_S = 6.0  # of a blocking reload, until the playlist is known
_ENDED = math.inf
_NAME_MAX = 128  # characters; a longer name is not split
# The last number of a name, or the one before suffixes like those of seg-7-v1-a1.
_NUMBERED = re.compile(r"(.*?)([0-9]{1,18})([^0-9]*|(?:-[a-z][0-9]{1,2})+)")


class Content(Enum):
    """What a viewer of an object watches."""

    LIVE = "live"
    DVR = "dvr"  # an earlier part of a live stream
    VOD = "vod"


class _Edge(NamedTuple):
    """The end of a live playlist. Of an MPD, only `expected` is known."""

    segments: tuple[str, ...]  # keys of its last segments; none if players read parts instead
    expected: tuple[str, ...]  # keys of its last and next segments and parts
    # Keys of its last part and the next one; empty unless they are whole files.
    parts: tuple[str, str] = ("", "")
    segment_s: float = 0.0  # target duration
    part_s: float = 0.0  # of the longest of its last parts


class LiveReport(NamedTuple):
    """What another process needs to tell live streams from recordings."""

    live_from: dict[str, float]
    folders: list[str]
    durations: dict[str, float]


class LiveStreams:
    """The live streams that this node has playlists of. Each table has a bound.

    Args:
        clock: the cache's.
        text_of: the text of the cache key of a target; empty if it is invalid.
    """

    def __init__(self, clock: Callable[[], float], text_of: Callable[[str], str] = str) -> None:
        self._clock = clock
        self._text_of = text_of
        self._live_from = TrackedDict[str, float](PATTERNS_MAX)  # by pattern; _ENDED also by playlist
        self._edges = BoundedDict[str, _Edge](PATTERNS_MAX)  # by playlist
        self._expected = BoundedDict[str, Expected](2 * _LISTED_MAX * PATTERNS_MAX)
        self._listed_by = BoundedDict[str, str](2 * _LISTED_MAX * PATTERNS_MAX)  # playlist by expected key
        self._growing = BoundedDict[str, None](PATTERNS_MAX)  # files whose byte ranges playlists list
        self._filled_up_to = BoundedDict[str, int](PATTERNS_MAX)  # highest number by pattern, below MPDs
        self.durations = Durations(PATTERNS_MAX)
        # By folder
        self._target_s = BoundedDict[str, float](PATTERNS_MAX)  # of the HLS playlist whose media it has
        self._mpd_segment_s = BoundedDict[str, float](PATTERNS_MAX)  # of the live MPD in it
        self._live_folders = TrackedDict[str, None](PATTERNS_MAX)
        self._watched_at = BoundedDict[str, float](PATTERNS_MAX)

    def learn(self, target: str, playlist: Playlist | None) -> list[str]:
        """Take over what a new version of a playlist says; return the keys of its last segments and parts."""
        path = without_directives(target)
        if not isinstance(playlist, MediaPlaylist | Mpd):
            return []
        before = self._edges.pop(path, _Edge((), ())).expected
        for key in before:
            self._expected.pop(key, None)
            self._listed_by.pop(key, None)
        if isinstance(playlist, Mpd):
            if not playlist.live and folder_of(path) in self._mpd_segment_s:
                self.durations.end([key for key in self.durations if key.startswith(f"{folder_of(path)}/")])
            return self._learn_mpd(path, playlist) if playlist.live and not playlist.is_patch else []
        if path in self._live_from:
            self._live_from.put(path, 0)
        ended = dict.fromkeys((*_patterns(path, playlist), path), _ENDED) if playlist.ended else None
        for pattern, number in (ended or _live_part(path, playlist)).items():
            self._live_from.put(pattern, number)
        if ended:
            self.durations.end((*ended, *map(folder_of, before)))
            return []
        for uri in _latest_uris(playlist):
            self._live_folders.put(folder_of(linked_target(path, uri)), None)
        return self._learn_edge(path, playlist) if playlist.segments else []

    def _learn_mpd(self, path: str, mpd: Mpd) -> list[str]:
        segment_s = mpd.segment_s or _MPD_SEGMENT_S
        self._live_folders.put(folder_of(path), None)
        self._mpd_segment_s.put(folder_of(path), segment_s)
        listed, upcoming = (
            [self._text_of(linked_target(path, uri)) for uri in uris] for uris in (mpd.listed, mpd.upcoming)
        )
        listings = dict.fromkeys(upcoming, Listing.NEXT) | dict.fromkeys(listed, Listing.LISTED)
        for key, listing in listings.items():
            self._expected.put(key, Expected(listing, segment_s))
        self._edges.put(path, _Edge((), tuple(listings)))
        self.durations.learn({split_number(key)[0] for key in upcoming}, mpd.longest_s)
        self.durations.learn([f"{folder_of(path)}/"], 0.0 if mpd.longest_s else mpd.declared_s)
        return listed

    def _learn_edge(self, path: str, playlist: MediaPlaylist) -> list[str]:
        def key_of(uri: str) -> str:
            return self._text_of(linked_target(path, uri))

        last, segment_s = playlist.segments[-1], playlist.target_duration_s
        parts = (*last.parts, *playlist.parts)[-_LISTED_MAX:]
        listed = [key_of(one.uri) for one in parts] + [
            key_of(one.uri) for one in playlist.segments[-_LISTED_MAX:]
        ]
        hinted = [key_of(uri) for hint in playlist.preload_hints[-1:] if (uri := hint.text("URI"))]
        listings = dict.fromkeys(_following(listed[-1]), Listing.NEXT) | dict.fromkeys(listed, Listing.LISTED)
        listings |= dict.fromkeys(hinted, Listing.HINTED)
        for key, listing in listings.items():
            if segment_s:
                self._expected.put(key, Expected(listing, segment_s))
                self._listed_by.put(key, path)
        is_whole = bool(parts) and not parts[-1].byte_range
        newest_parts = (listed[len(parts) - 1], hinted[0] if hinted else "") if is_whole else ("", "")
        segments = () if parts or hinted else tuple(listed)
        part_s = max((one.duration_s for one in parts), default=0.0)
        self._edges.put(path, _Edge(segments, tuple(listings), newest_parts, segment_s, part_s))
        for key in (listed[-1], *(key_of(one.uri) for one in playlist.init_sections[-1:])):
            self._target_s.put(folder_of(key), segment_s)
        if last.byte_range:
            self._growing.put(listed[-1], None)
        elif len(recent := playlist.segments[-_LISTED_MAX:]) > 1:
            patterns = {split_number(key)[0] for key in listed[-2:]}
            others = [folder_of(listed[0])] if parts or len(patterns) > 1 else []
            mean_s = sum(one.duration_s for one in recent) / len(recent)
            self.durations.learn([*(patterns if len(patterns) == 1 else ()), *others], mean_s)
        return listed

    def take_report(self) -> LiveReport:
        """What playlists have said since the last call."""
        folders = list(self._live_folders.take_changes())
        return LiveReport(self._live_from.take_changes(), folders, self.durations.take_changes())

    def add_report(self, report: LiveReport) -> None:
        """Take over what playlists have told another process."""
        for pattern, number in report.live_from.items():
            self._live_from.put(pattern, number)
        for folder in report.folders:
            self._live_folders.put(folder, None)
        for key, duration_s in report.durations.items():
            self.durations.put(key, duration_s)

    def on_filled(self, key: CacheKey) -> None:
        """An object exists. MPDs have templates in place of lists, so this tells which segments come next."""
        if key.kind is Kind.SEGMENT and folder_above(key.path, self._mpd_segment_s) is not None:
            pattern, number = split_number(key.target)
            self._filled_up_to.put(pattern, max(number, self._filled_up_to.get(pattern, 0)))

    def on_restart(self) -> None:
        """An encoder has started again with low numbers."""
        self._filled_up_to.clear()

    def on_viewer_request(self, path: str) -> None:
        """A viewer requests media. This runs for every hit and has to be fast."""
        self._watched_at.put(path.rpartition("/")[0], self._clock())

    def is_watched(self, target: str) -> bool:
        """Whether viewers have requested media from the folder of a target lately."""
        return self._clock() < self._watched_at.get(folder_of(target), -math.inf) + _WATCHED_S

    def content(self, target: str) -> Content:
        """What the object with this target is, as far as playlists have said."""
        target = without_directives(target)
        pattern, number = (target, 0) if kind_of(target) is Kind.PLAYLIST else split_number(target)
        live_from = self._live_from.get(pattern) or self._live_from.get(path_of(target), 0)
        if live_from == _ENDED:
            return Content.VOD
        return Content.LIVE if number >= live_from else Content.DVR

    def is_live(self, key: CacheKey) -> bool:
        """Whether an object is a playlist that has not ended, or live media that a playlist leads to."""
        may_be_live = key.kind is Kind.PLAYLIST or self.has_live_folder(key.path)
        return may_be_live and not self.is_recording(key.target)

    def is_recording(self, target: str) -> bool:
        """Whether playlists have said that an object is DVR or VOD."""
        return self.content(target) is not Content.LIVE

    def expected(self, key: CacheKey) -> Expected | None:
        """What live playlists say of a segment at their end; None for other objects."""
        if known := self._expected.get(key.target):
            return known
        folder = folder_above(key.path, self._mpd_segment_s) if key.kind is Kind.SEGMENT else None
        if folder is None:
            return None
        pattern, number = split_number(key.target)
        is_next = number > self._filled_up_to.get(pattern, -1)
        return Expected(Listing.NEXT, self._mpd_segment_s[folder]) if is_next else None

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

    def newest(self, target: str) -> str:
        """The key of the last segment in a live playlist; empty if none is known, or players read its parts."""
        return segments[-1] if (segments := self.last_segments(target)) else ""

    def last_segments(self, target: str) -> tuple[str, ...]:
        """As `newest`, with some of the segments before it, in their order."""
        edge = self._edges.get(without_directives(target))
        return edge.segments if edge else ()

    def newest_parts(self, target: str) -> tuple[str, str]:
        """The keys of the last part in a live playlist and of the next one; each empty if it is not known."""
        edge = self._edges.get(without_directives(target))
        return edge.parts if edge else ("", "")

    def is_growing(self, target: str) -> bool:
        """Whether an encoder adds segments to this file, or did so."""
        return target in self._growing

    def reload_s(self, target: str) -> float:
        """How long a blocking reload takes, seconds, if it asks for the next part or segment."""
        edge = self._edges.get(without_directives(target), _Edge((), ()))
        return (edge.part_s if "_HLS_part=" in target else 0.0) or edge.segment_s or _RELOAD_S

    def target_s(self, path: str) -> float:
        """The target duration, seconds, of the live playlist whose media are in the folder of a path; 0 if unknown."""
        return self._target_s.get(folder_of(path), 0.0)

    def __len__(self) -> int:
        return len(self._live_from)


def folder_above(path: str, folders: Container[str]) -> str | None:
    """The one of `folders` that a path is in or below. MPDs often have a subfolder for each bitrate."""
    while path and folders:
        if (path := folder_of(path)) in folders:
            return path
    return None


def folder_of(target: str) -> str:
    """The folder of a target, without the last slash."""
    return path_of(target).rpartition("/")[0]


def _latest_uris(playlist: MediaPlaylist) -> list[str]:
    """The URIs of what a new viewer begins with: the last segments, part, initialization section and keys."""
    media = [one.uri for one in playlist.segments[-3:] + playlist.parts[-1:] + playlist.init_sections[-1:]]
    return media + [one.text("URI") for one in playlist.keys[-3:] + playlist.preload_hints[-1:]]


def _live_part(path: str, playlist: MediaPlaylist) -> dict[str, float]:
    """The first live number of each pattern in the last `LIVE_EDGE_S` of a playlist."""
    live_from: dict[str, float] = {}
    left_s = LIVE_EDGE_S
    for segment in reversed(playlist.segments):
        if left_s <= 0:
            break
        pattern, number = split_number(linked_target(path, segment.uri))
        live_from[pattern] = min(number, live_from.get(pattern, math.inf))
        left_s -= segment.duration_s
    return live_from


def _patterns(path: str, playlist: MediaPlaylist) -> dict[str, None]:
    """The patterns of all segments. There may be thousands, most of which have the same pattern as the one before."""
    patterns: dict[str, None] = {}
    before = after = "\n"  # the last pattern, without its number; no URI has a line feed
    for segment in playlist.segments:
        uri = segment.uri if "?" in before else segment.uri.partition("?")[0]
        if (
            uri.startswith(before)
            and uri.endswith(after)
            and uri[len(before) : len(uri) - len(after)].isdigit()
        ):
            continue
        pattern, _ = split_number(segment.uri)
        before, _, after = pattern.rpartition("#")
        name, mark, query = pattern.partition("?")
        folder, slash, name = name.rpartition("/")
        patterns[linked_target(path, folder + slash or ".") + name + mark + query] = None
    return patterns


def _following(target: str) -> tuple[str, ...]:
    """The target with the next number; nothing if it has no number."""
    before, digits, after = _find_number(target)
    return (f"{before}{int(digits) + 1:0{len(digits)}}{after}",) if digits else ()


def split_number(target: str) -> tuple[str, int]:
    """Pattern and number of a segment, e.g. /live/v240/#.m4s and 7; its path and 0 if it has no number."""
    before, digits, after = _find_number(target)
    if not digits:
        return path_of(target), 0
    return f"{before}#{after.partition('?')[0]}", int(digits)


def _find_number(target: str) -> tuple[str, str, str]:
    """What is before the number of a segment, the number, and the rest. It is in the name, else in the query."""
    path, mark, query = target.partition("?")
    folder, slash, name = path.rpartition("/")
    stem, dot, suffix = name.rpartition(".") if "." in name else (name, "", "")
    if len(stem) <= _NAME_MAX and (match := _NUMBERED.fullmatch(stem)):
        return folder + slash + match[1], match[2], match[3] + dot + suffix + mark + query
    if len(query) <= _NAME_MAX and (match := _NUMBERED.fullmatch(query)):
        return path + mark + match[1], match[2], match[3]
    return target, "", ""
