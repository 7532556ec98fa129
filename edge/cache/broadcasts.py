"""Notices when a new broadcast begins under the names of an old one, and says which objects may have changed.

These are the ones that the playlist has listed, wherever they are. Names that differ only in numbers are remembered by
their common beginning, so a few purges cover all of a broadcast, and leave its neighbours alone.
"""

import re
from collections.abc import Iterable, Iterator
from contextlib import suppress
from os.path import commonprefix
from string import digits
from urllib.parse import urlsplit

from msgspec import Struct, field

from edge.cache.purge import Purge
from edge.cache.segment_names import PATTERNS_MAX, folder_of
from edge.decide.origins.timelines import (
    PAUSE_TARGETS,
    Timeline,
    Version,
    compare,
    has_advanced,
    lost_s,
    may_have_restarted,
)
from edge.http.keys import CacheKey, linked_target, path_of, without_directives
from edge.http.response import StoredResponse
from edge.model import ConfigError
from edge.playlists.dash import Mpd
from edge.playlists.hls import MediaPlaylist
from edge.playlists.representations import NUMBER
from edge.playlists.timeline import timeline_of
from edge.state.bounded import BoundedDict

_FORMS_MAX = 32  # of names in one playlist
_LAST = 4  # segments of each version
_URI_MAX = 1024  # characters
_DIGITS = re.compile("[0-9]+")
_ANY = "\n"  # ends a URI that stands for all with this beginning; no real one has a line feed


class Broadcast(Struct):
    """What one playlist has listed since its numbers began. Times are those at which its origin had a version."""

    timeline: Timeline
    origin: str
    advanced_at: float
    seen_at: float
    unseen_s: float = 0.0  # the longest time without a version since it advanced
    has_stopped: bool = False  # it was missing or empty since its last version
    # By their form without numbers
    uris: BoundedDict[str, str] = field(default_factory=lambda: BoundedDict(_FORMS_MAX))

    def unseen_until(self, at: float) -> float:
        """`unseen_s` if the next version is of this time."""
        return max(self.unseen_s, at - self.seen_at)

    def follow(self, old: Broadcast) -> None:
        """It is a later version of the same broadcast."""
        self.uris = old.uris
        is_same = (self.origin, self.timeline.is_live) == (old.origin, old.timeline.is_live)
        if is_same and not has_advanced(self.timeline, old.timeline):
            self.advanced_at = old.advanced_at
            self.unseen_s = old.unseen_until(self.seen_at)

    def remember(self, uris: Iterable[str]) -> None:
        """It has listed these."""
        for uri in (path for path in map(path_of, uris) if len(path) <= _URI_MAX):
            known = self.uris.get(form := _DIGITS.sub("0", uri), uri)
            if known.endswith(_ANY) and uri.startswith(known[:-1]):  # as for nearly every segment
                self.uris.put(form, known)
                continue
            common = commonprefix((known, uri))  # noqa: RUF071
            self.uris.put(form, uri if known == uri else common.rstrip(digits) + _ANY)


class Broadcasts:
    """The media playlists and MPDs that one cache has filled, however long ago."""

    def __init__(self) -> None:
        # By target and variant. Viewers can invent queries, which must not displace the others.
        self.plain = BoundedDict[tuple[str, str], Broadcast](2 * PATTERNS_MAX)
        self._with_query = BoundedDict[tuple[str, str], Broadcast](PATTERNS_MAX)
        self._latest = BoundedDict[str, Broadcast](PATTERNS_MAX)  # by path, for whichever viewer
        self.changes = 0  # of `plain`

    def outdated_by(
        self, key: CacheKey, response: StoredResponse, at: float, *, is_exclusive: bool
    ) -> list[Purge]:
        """Take over the response for a playlist, and return soft purges for what it shows to be outdated.

        Args:
            key: of the playlist.
            response: of an origin or a node.
            at: when its origin had it, by the cache's clock.
            is_exclusive: see `Source`.
        """
        name = (without_directives(key.target), response.digest)
        playlist = response.playlist
        table = self.plain if name[0] == key.path else self._with_query
        self.changes += table is self.plain
        old = table.get(name)
        timeline = timeline_of(playlist)
        if not isinstance(playlist, MediaPlaylist | Mpd) or timeline.is_empty:
            if old and name[0] == key.target:
                old.has_stopped = True
            return []
        if is_exclusive and not old and (latest := self._latest.get(key.path)):
            old = latest if latest.origin not in ("", response.origin) else None
        new = Broadcast(timeline, response.origin, at, at)
        version = _compare(new, old, is_exclusive=is_exclusive) if old else Version.NEWER
        if version is Version.OUTDATED or (isinstance(playlist, Mpd) and playlist.is_patch):
            return []
        self._latest.put(key.path, new)
        if not (response.personal and key.service.forward_headers):  # or each viewer may have other numbers
            table.put(name, new)
        uris = _listed_uris(playlist)
        changed = list[str]()
        if old and version is Version.RESTARTED:
            old.remember(uris)
            changed = [key.path, *old.uris.values()]
        elif old:
            new.follow(old)
            if isinstance(playlist, MediaPlaylist) and _has_resumed(new, old):
                changed = _keys_and_init(playlist)  # an encoder that continues its numbers writes these anew
        new.remember(uris)
        return list(dict.fromkeys(purge for uri in changed for purge in _purges(key, uri)))


def _compare(new: Broadcast, old: Broadcast, *, is_exclusive: bool) -> Version:
    """As `timelines.compare`. But in doubt it is a restart, which costs only revalidations."""
    stalled_s = new.seen_at - old.advanced_at
    is_other = "" not in (new.origin, old.origin) and new.origin != old.origin
    if is_other and is_exclusive:
        return Version.RESTARTED
    if stalled_s < 0:
        return Version.OUTDATED
    version = compare(new.timeline, old.timeline, stalled_s, is_other_origin=is_other)
    if version is not Version.NEWER or not new.timeline.is_live:
        return version
    is_new = not old.timeline.is_live or (
        not is_other
        and may_have_restarted(new.timeline, old.timeline, stalled_s, old.unseen_until(new.seen_at))
    )
    return Version.RESTARTED if is_new else Version.NEWER


def _has_resumed(new: Broadcast, old: Broadcast) -> bool:
    """Whether a live playlist goes on after it was seen to stand still, or with less than it should have by now."""
    if new.origin != old.origin or not (new.timeline.is_live and new.timeline.is_after(old.timeline)):
        return False
    missing_s = lost_s(new.timeline, old.timeline, new.seen_at - old.advanced_at)
    paused_s = max((new if old.has_stopped else old).seen_at - old.advanced_at, missing_s)
    return paused_s >= PAUSE_TARGETS * new.timeline.target_s


def _keys_and_init(playlist: MediaPlaylist) -> list[str]:
    keys = (key.text("URI") for key in playlist.keys[-_LAST:])
    return [uri for uri in (*keys, *(section.uri for section in playlist.init_sections[-1:])) if uri]


def _listed_uris(playlist: MediaPlaylist | Mpd) -> list[str]:
    """Examples of all that a version leads to."""
    if isinstance(playlist, Mpd):
        uris = [template.replace(NUMBER, number) for template in playlist.templates for number in "01"]
        return [*uris, _ANY] if playlist.live and playlist.has_other_media else uris
    segments = playlist.segments[:1] + playlist.segments[-_LAST:]
    parts = (*(part for segment in segments for part in segment.parts[:1]), *playlist.parts[-1:])
    return [media.uri for media in segments + parts if not media.is_gap] + _keys_and_init(playlist)


def _purges(playlist: CacheKey, uri: str) -> Iterator[Purge]:
    """Those for a URI of a playlist. One with a host may lead to this cluster, and one with a variable anywhere."""
    scope = playlist.service.scope
    with suppress(ConfigError, ValueError):
        url = urlsplit(linked_target(playlist.path, uri.replace(_ANY, "0")))
        path = scope + url.path if url.netloc else url.path
        is_prefix = uri.endswith(_ANY)
        if "{$" in uri:
            path = f"{folder_of(playlist.path)}/0"
            is_prefix = True
        if not is_prefix:
            yield Purge("url", path, soft=True)
        elif (prefix := path[:-1]) != f"{scope}/":
            yield Purge("prefix", prefix, soft=True)
        else:  # all streams begin so
            yield from (Purge("prefix", prefix + digit, soft=True) for digit in digits)
