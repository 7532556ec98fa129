"""The stream and track of each object, for counting viewers and bytes. All processes of a node have the same table.

It links the pattern, template or folder of media to their playlist, and that to the playlist which lists it.
"""

import math
from collections.abc import Callable, Iterable, Mapping
from itertools import chain, islice
from typing import Annotated, NamedTuple

from msgspec import Meta

from edge.cache.segment_names import (
    PATTERNS_MAX,
    folder_above,
    folder_of,
    media_names,
    split_number,
    templates_of,
)
from edge.http.keys import Kind, kind_of, linked_target, path_of
from edge.model import PATH_MAX_BYTES
from edge.playlists.dash import Mpd
from edge.playlists.hls import VARIANT, MediaPlaylist, MultivariantPlaylist
from edge.playlists.parse import Playlist
from edge.state.bounded import BoundedDict
from edge.state.viewers.counts import checksum_of
from edge.state.viewers.players import UNKNOWN_OBJECT, StreamObject, Track

LINKS_MAX = 4 * PATTERNS_MAX
UNKNOWN_MAX = 12  # paths; they fit into a query
_LATEST_MAX = 512
_RELOADS = "?"  # after the path of a playlist: the key of a link with the duration of its segments
_RENDITIONS_MAX = 256
_CACHED_S = 2.0  # the name of a stream may change
_SEGMENT_S = 2.0  # if a playlist does not say


class TrackLink(NamedTuple):
    """What leads to some media or to a playlist."""

    playlist: Annotated[str, Meta(max_length=PATH_MAX_BYTES)]  # its path; that of the first one is its own
    is_variant: bool = False
    segment_s: float = 0.0  # of live media


_UNLISTED = TrackLink("")  # of a media playlist
_AMBIGUOUS = TrackLink("*")  # of a folder with the media of several streams


class Tracks:
    """The table. `name_of` is that of `Streams`."""

    def __init__(self, name_of: Callable[[str], str] = str) -> None:
        self._name_of = name_of
        self.links = BoundedDict[str, TrackLink](LINKS_MAX)
        self._changes = BoundedDict[str, TrackLink](LINKS_MAX)
        self._unknown = BoundedDict[str, str](UNKNOWN_MAX)  # a path for each pattern
        self._found: dict[str, StreamObject] = {}  # by target
        self._found_until = -math.inf

    def learn(self, target: str, playlist: Playlist | None) -> None:
        """Take over a version of a playlist."""
        path = path_of(target)
        if isinstance(playlist, MultivariantPlaylist):
            links = _multivariant_links(path, playlist)
        elif isinstance(playlist, MediaPlaylist):
            links = self._media_links(path, playlist)
        elif isinstance(playlist, Mpd) and not playlist.is_patch:
            links = _mpd_links(path, playlist)
        else:
            return
        for key, link in self.merge(links).items():
            self._changes.put(key, link)

    def merge(self, links: Mapping[str, TrackLink]) -> dict[str, TrackLink]:
        """Add links, also those of other processes and nodes. Return the new ones."""
        new = {}
        for key, link in links.items():
            known = self.links.get(key)
            if known and link in (known, _UNLISTED):
                self.links.move_to_end(key)
            elif max(len(key), len(link.playlist)) <= PATH_MAX_BYTES:
                self.links.put(key, link)
                self._found.clear()
                new[key] = link
        return new

    def find(self, target: str, now: float) -> StreamObject:
        """Where an object belongs that a viewer has got. This runs for every request."""
        if now >= self._found_until or len(self._found) >= PATTERNS_MAX:
            self._found.clear()
            self._found_until = now + _CACHED_S
        if (found := self._found.get(target)) is None:
            found = self._found[target] = self._look_up(target)
        return found

    def find_stream(self, target: str, now: float) -> str:
        """The stream of an object; empty if it is not known."""
        return self.find(target, now).track.stream

    def links_to(self, paths: Iterable[str]) -> dict[str, TrackLink]:
        """What another node needs to find some objects."""
        keys = [key for path in paths if (key := self._key_of(path)) is not None]
        keys += [self.links[key].playlist for key in keys]
        return {key: self.links[key] for key in keys if key in self.links}

    def latest_links(self) -> dict[str, TrackLink]:
        """Those that were used last, for a node that starts."""
        return dict(islice(reversed(self.links.items()), _LATEST_MAX))

    def add_unknown(self, paths: Iterable[str]) -> None:
        """Note objects whose links do not lead to a multivariant playlist or MPD."""
        for path in paths:
            if len(path) <= PATH_MAX_BYTES:
                self._unknown.put(split_number(path)[0], path)

    def take_unknown(self) -> list[str]:
        """Some of these, since the last call."""
        paths = list(self._unknown.values())
        self._unknown.clear()
        return paths

    def take_changes(self) -> dict[str, TrackLink]:
        """What `learn` has added since the last call."""
        changes = dict(self._changes)
        self._changes.clear()
        return changes

    def _look_up(self, target: str) -> StreamObject:
        path = path_of(target)
        is_segment = kind_of(path) is Kind.SEGMENT
        key = self._key_of(target)
        if key is None or (link := self.links[key]) == _AMBIGUOUS:
            self.add_unknown([path] if is_segment else [])
            return UNKNOWN_OBJECT
        self.links.move_to_end(key)
        playlist = link.playlist or path
        listing = self.links.get(playlist, _UNLISTED)
        if listing == _UNLISTED:
            self.add_unknown([playlist])
        else:
            self.links.move_to_end(playlist)
        stream = self._stream_of(playlist)
        is_listed = listing != _UNLISTED or stream != playlist
        if not (is_segment and link.segment_s) or key == path:
            return StreamObject(Track(stream, is_listed), 0, self.links.get(path + _RELOADS, link).segment_s)
        is_numbered = not path.startswith(f"{key}/")
        is_variant = is_numbered and (link.is_variant or listing.is_variant)
        track = Track(stream, is_listed, is_variant, checksum_of(key), link.segment_s)
        number = split_number(target)[1] if is_numbered else checksum_of(target)
        return StreamObject(track, number, link.segment_s)

    def _key_of(self, target: str) -> str | None:
        path = path_of(target)
        if path in self.links:
            return path
        if kind_of(path) is Kind.PLAYLIST:
            return None
        names = chain(split_number(target)[:1], templates_of(path))
        return next((name for name in names if name in self.links), None) or folder_above(path, self.links)

    def _stream_of(self, playlist: str) -> str:
        return self._name_of(self.links.get(playlist, _UNLISTED).playlist or playlist)

    def _media_links(self, path: str, playlist: MediaPlaylist) -> dict[str, TrackLink]:
        links = {path: _UNLISTED}
        if playlist.is_trick_play or not playlist.segments:  # it may list the segments of a variant
            return links
        link = TrackLink(path, segment_s=0.0 if playlist.ended else playlist.target_duration_s or _SEGMENT_S)
        last = [linked_target(path, segment.uri) for segment in playlist.segments[-2:]]
        links[path + _RELOADS] = link
        pattern, *others = {split_number(target)[0] for target in last}
        if not others:
            links[pattern] = link
        if others or playlist.parts or playlist.segments[-1].parts:
            folder = folder_of(last[-1])
            known = self.links.get(folder, link)
            is_same_stream = self._stream_of(known.playlist) == self._stream_of(path)
            links[folder] = link if known.playlist == path else known if is_same_stream else _AMBIGUOUS
        return links


def _multivariant_links(path: str, playlist: MultivariantPlaylist) -> dict[str, TrackLink]:
    # Audio can be both a variant and an alternative. Players then take it besides a variant, so the alternative counts.
    renditions = sorted(playlist.streams[:_RENDITIONS_MAX], key=lambda rendition: rendition.tag != VARIANT)
    return {path: TrackLink(path)} | {
        path_of(linked_target(path, rendition.uri)): TrackLink(path, rendition.tag == VARIANT)
        for rendition in renditions
        if rendition.uri
    }


def _mpd_links(path: str, mpd: Mpd) -> dict[str, TrackLink]:
    segment_s = math.ceil(mpd.declared_s or mpd.longest_s or _SEGMENT_S) if mpd.live else 0.0
    variants = {path_of(linked_target(path, uri)) for uri in mpd.variants}
    return {path: TrackLink(path, segment_s=segment_s)} | {
        name: TrackLink(path, name in variants, segment_s) for name in media_names(path, mpd)
    }
