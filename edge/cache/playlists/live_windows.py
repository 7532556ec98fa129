"""Which media is live, DVR or VOD, and which segments come next, as the HLS media playlists of the origin say.

A segment's path is split into a pattern and a number, e.g. /live/v240/#.m4s and 7. In a live playlist, the segments
within `LIVE_EDGE_S` of its end are live, and earlier numbers of the same pattern are DVR. Once it has ended, all of its
patterns are VOD. Objects that no playlist lists count as live, so that load shedding errs towards serving. That holds
for partial segments as well, whose names have no pattern and which leave the playlist within seconds.
"""

import math
import re
from collections import OrderedDict
from collections.abc import Callable, Iterable
from enum import Enum

from edge.cache.keys import linked_target, without_directives
from edge.cache.lifetime import Kind, kind_of
from edge.cache.playlists.dash import Mpd
from edge.cache.playlists.hls import MediaPlaylist
from edge.cache.playlists.parse import Playlist

LIVE_EDGE_S = 60.0  # players buffer a few target durations; a viewer further behind watches the past
PATTERNS_MAX = 4096
_ENDED = math.inf
_NAME_MAX = 128  # characters; a longer name is not split
# The last number of a name, or the one before suffixes like those of seg-7-v1-a1.
_NUMBERED = re.compile(r"(.*?)([0-9]{1,18})([^0-9]*|(?:-[a-z][0-9]{1,2})+)")


class Content(Enum):
    """What a viewer of an object watches."""

    LIVE = "live"
    DVR = "dvr"  # an earlier part of a live stream
    VOD = "vod"


class LiveWindows:
    """The live part of each pattern, and the upcoming segments of each live playlist, at most `PATTERNS_MAX`.

    Args:
        kept_target: removes the fields of a query that do not name an object.
    """

    def __init__(self, kept_target: Callable[[str], str] = str) -> None:
        self._kept_target = kept_target
        self._live_from = OrderedDict[
            str, float
        ]()  # first live number by pattern; _ENDED also by playlist path
        self._newest = OrderedDict[str, str]()  # path of the last segment, by path of a live playlist
        self._upcoming = dict[
            str, tuple[str, ...]
        ]()  # paths of upcoming segments, by path of a live playlist
        self._growing = OrderedDict[str, None]()  # paths of files whose byte ranges live playlists list
        self._target_s = OrderedDict[
            str, float
        ]()  # target duration of live playlists by folder of their media
        self._upcoming_s = dict[str, float]()  # target duration by path of an upcoming segment
        self._peer_upcoming_s = OrderedDict[str, float]()  # the same, as other nodes said in their requests
        self._live_folders = OrderedDict[str, None]()  # with the media of live playlists, or with live MPDs

    def learn(self, key: str, playlist: Playlist | None) -> None:
        """Take over what a new version of a playlist says."""
        if isinstance(playlist, Mpd) and playlist.live:
            self._add_live_folders([key])
        if not isinstance(playlist, MediaPlaylist):
            return
        path = without_directives(key)
        self._forget(path)
        if playlist.ended:
            self._set_live_from(dict.fromkeys((*_patterns(path, playlist), path), _ENDED))
            return
        self._live_from.pop(path, None)
        self._set_live_from(_live_part(path, playlist))
        self._add_live_folders(linked_target(path, uri) for uri in _latest_uris(playlist))
        if playlist.segments:
            newest = self._kept_target(linked_target(path, playlist.segments[-1].uri))
            self._newest[path] = newest
            self._peer_upcoming_s.pop(newest, None)
            self._set_target(path, playlist)
            if playlist.segments[-1].byte_range:
                self._growing[newest] = None
                self._growing.move_to_end(newest)
            hints = [hint.text("URI") for hint in playlist.preload_hints[-1:]]
            hinted = (self._kept_target(linked_target(path, uri)) for uri in hints if uri)
            upcoming = (*_following(newest), *hinted)
            self._upcoming[path] = upcoming
            self._upcoming_s |= dict.fromkeys(upcoming, playlist.target_duration_s)
        while len(self._newest) > PATTERNS_MAX:
            self._forget(next(iter(self._newest)))
        while len(self._growing) > PATTERNS_MAX:
            self._growing.popitem(last=False)

    def content(self, path: str) -> Content:
        """What the object at a raw path and query is, as far as playlists have said."""
        path = without_directives(path)
        is_playlist = kind_of(path) is Kind.PLAYLIST
        pattern, number = (path, 0) if is_playlist else _split(path)
        live_from = self._live_from.get(pattern) or self._live_from.get(path.partition("?")[0], 0)
        if live_from == _ENDED:
            return Content.VOD
        return Content.LIVE if number >= live_from else Content.DVR

    def has_live_folder(self, path: str) -> bool:
        """Whether a raw path is in or below a folder with live media. MPDs often have a subfolder for each bitrate."""
        while path:
            if (path := _folder_of(path)) in self._live_folders:
                return True
        return False

    def newest(self, key: str) -> str:
        """The path of the last segment in the live playlist of `key`; empty if none is known."""
        return self._newest.get(without_directives(key), "")

    def is_growing(self, key: str) -> bool:
        """Whether `key` is a file to which an encoder adds segments, or did so."""
        return key in self._growing

    def target_s(self, key: str) -> float:
        """The target duration, seconds, of the live playlist whose media are in the folder of `key`; 0 if unknown."""
        return self._target_s.get(_folder_of(key), 0.0)

    def upcoming_s(self, key: str) -> float:
        """The target duration, seconds, if `key` is the next segment of a live playlist; else 0."""
        return self._upcoming_s.get(key) or self._peer_upcoming_s.get(key, 0.0)

    def on_peer_upcoming(self, key: str, segment_s: float) -> None:
        """Another node, which has the playlist, requests `key` as an upcoming segment of this duration."""
        self._peer_upcoming_s[key] = segment_s
        self._peer_upcoming_s.move_to_end(key)
        while len(self._peer_upcoming_s) > PATTERNS_MAX:
            self._peer_upcoming_s.popitem(last=False)

    def __len__(self) -> int:
        return len(self._live_from)

    def _add_live_folders(self, targets: Iterable[str]) -> None:
        for folder in map(_folder_of, targets):
            self._live_folders[folder] = None
            self._live_folders.move_to_end(folder)
        while len(self._live_folders) > PATTERNS_MAX:
            self._live_folders.popitem(last=False)

    def _set_target(self, path: str, playlist: MediaPlaylist) -> None:
        uris = [playlist.segments[-1].uri, *(section.uri for section in playlist.init_sections[-1:])]
        for folder in {_folder_of(linked_target(path, uri)) for uri in uris}:
            self._target_s[folder] = playlist.target_duration_s
            self._target_s.move_to_end(folder)
        while len(self._target_s) > PATTERNS_MAX:
            self._target_s.popitem(last=False)

    def _forget(self, playlist_path: str) -> None:
        self._newest.pop(playlist_path, None)
        for path in self._upcoming.pop(playlist_path, ()):
            self._upcoming_s.pop(path, None)

    def _set_live_from(self, live_from_by_pattern: dict[str, float]) -> None:
        for pattern, live_from in live_from_by_pattern.items():
            self._live_from[pattern] = live_from
            self._live_from.move_to_end(pattern)
        while len(self._live_from) > PATTERNS_MAX:
            self._live_from.popitem(last=False)


def _folder_of(target: str) -> str:
    return target.partition("?")[0].rpartition("/")[0]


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
        pattern, number = _split(linked_target(path, segment.uri))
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
        pattern, _ = _split(segment.uri)
        before, _, after = pattern.rpartition("#")
        name, mark, query = pattern.partition("?")
        folder, slash, name = name.rpartition("/")
        patterns[linked_target(path, folder + slash or ".") + name + mark + query] = None
    return patterns


def _following(target: str) -> tuple[str, ...]:
    """The target with the next number; nothing if it has no number."""
    before, digits, after = _find_number(target)
    return (f"{before}{int(digits) + 1:0{len(digits)}}{after}",) if digits else ()


def _split(target: str) -> tuple[str, int]:
    """Pattern and number of a segment, e.g. /live/v240/#.m4s and 7; its path and 0 if it has no number."""
    before, digits, after = _find_number(target)
    if not digits:
        return target.partition("?")[0], 0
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
