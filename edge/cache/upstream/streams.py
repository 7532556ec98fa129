"""Which live stream an object belongs to, and from which origin that stream comes.

A stream is named by the path of its multivariant playlist or MPD; a media playlist that none lists is a stream itself.
A node that lacks these learns the name from the requests of other nodes. If several multivariant playlists share a
variant, all nodes come to use the first of their paths in sort order.
"""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from itertools import takewhile
from typing import NamedTuple

from edge.cache.purge import Purge
from edge.cache.segment_names import PATTERNS_MAX, find_media, media_names, split_listed, split_number
from edge.cache.tracks import Tracks
from edge.cache.upstream.fetch import GONE, NO_SOURCE, Failure, Fetch, Source, UpstreamResponse
from edge.cache.upstream.peer import is_stale_copy
from edge.decide.origins.choice import OriginPool
from edge.decide.origins.moves import MOVE_TTL_S, Move, OriginChoice, StreamFault
from edge.decide.origins.playlist_watch import PlaylistWatch, Role
from edge.decide.origins.sightings import Stuck
from edge.http.keys import CacheKey, Kind, linked_target, path_of, wanted_segment, without_directives
from edge.model import ConfigError
from edge.playlists.dash import Mpd
from edge.playlists.hls import RENDITION, VARIANT, MediaPlaylist, MultivariantPlaylist
from edge.playlists.parse import Playlist
from edge.playlists.timeline import timeline_of
from edge.state.bounded import BoundedDict, Cooldown, TrackedDict

_RENDITIONS_MAX = 256  # of a stream
_LISTED_MAX = 256  # streams
_IDLE_S = 30.0  # after the last fill of a playlist, nothing is known of it
_LEADS_S = 10.0  # after the last version of a playlist, another one may choose the origin of its media
REOPEN_EVERY_S = 3.0  # at most, a multivariant playlist is requested because of its renditions
_SESSIONS_RESTART_S = 10.0  # within which the sessions of all viewers show one restart
_OFF_AIR_S = 300.0  # a stream that is gone for longer is off the air, and no longer reported


class Moved(NamedTuple):
    """A move that a stream follows."""

    move: Move
    until: float
    is_own: bool  # this node has decided it


class _Leader(NamedTuple):
    """The playlist that leads to media."""

    target: str = ""
    origin: str = ""
    at: float = 0.0


class _Listed(NamedTuple):
    """How a multivariant playlist has last listed a rendition."""

    target: str
    is_alternative: bool = False  # by EXT-X-MEDIA


@dataclass(eq=False, repr=False)
class Streams:
    """The streams that this node has seen. Each table has a bound."""

    clock: Callable[[], float]  # the cache's
    wall: Callable[[], float]  # seconds since 1970
    revalidate: Callable[[Purge], None]  # applies a soft purge at this node
    announce: Callable[[str, Move], None]  # tells the other nodes
    on_moved: Callable[[str, Moved], None]  # tells other processes of this node

    def __post_init__(self) -> None:
        self.names = TrackedDict[str, str](PATTERNS_MAX)  # by path of a playlist
        self.tracks = Tracks(self.name_of)
        self._roles = BoundedDict[str, Role](PATTERNS_MAX)  # by path or target of a playlist
        self._listed = BoundedDict[str, _Listed](PATTERNS_MAX)  # by path of a rendition
        self._entries = Cooldown[str](REOPEN_EVERY_S, PATTERNS_MAX)  # by stream
        self._restarts = Cooldown[str](_SESSIONS_RESTART_S, PATTERNS_MAX)  # by path, as shown with a query
        # By path, the last two targets that have advanced
        self._advanced = BoundedDict[str, tuple[str, ...]](PATTERNS_MAX)
        self._by_pattern = BoundedDict[str, _Leader](4 * PATTERNS_MAX)
        self._by_template = BoundedDict[str, _Leader](4 * PATTERNS_MAX)  # by `media_names` of MPDs
        self._watches = BoundedDict[str, PlaylistWatch](PATTERNS_MAX)  # by target
        self._unaligned_at = BoundedDict[tuple[str, str], float](PATTERNS_MAX)  # by stream and origin
        self.moved = BoundedDict[str, Moved](PATTERNS_MAX)  # by stream
        self.choices: Sequence[OriginChoice] = ()  # of operators, the newest first
        self.decided: Counter[str] = Counter()  # moves by reason, and returns

    def name_of(self, path: str) -> str:
        """The stream of a playlist."""
        return self.names.get(path, path)

    def is_playlist(self, key: CacheKey) -> bool:
        """Whether an object is a playlist, by its name or because it has been one."""
        return key.kind is Kind.PLAYLIST or key.path in self.names

    def on_name(self, path: str, name: str) -> None:
        """Note that a playlist belongs to a stream. Any other name replaces its own path; of two, the first counts."""
        self.names.put(path, min({name, self.name_of(path)} - {path}, default=path))

    def source_of(self, key: CacheKey) -> Source:
        """The stream of an object, and for media the origin whose playlist leads to it; empty as far as unknown."""
        if self.is_playlist(key):
            return Source(self.name_of(key.path))
        playlist, origin, _ = self._leader_of(key)
        return self.media_source(self.name_of(path_of(playlist)), origin) if origin else NO_SOURCE

    def media_source(self, stream: str, origin: str) -> Source:
        """The source of media that the playlist of an origin leads to."""
        move = self.move_of(stream)
        return Source(
            stream, origin, is_exclusive=move is not None and move.to == origin and not move.aligned
        )

    def on_unaligned(self, stream: str, origin: str) -> None:
        """A playlist of a stream has other numbers at an origin."""
        self._unaligned_at.put((stream, origin), self.clock())

    def is_unaligned(self, stream: str, origin: str) -> bool:
        """Whether a playlist of a stream has lately had other numbers at an origin."""
        at = self._unaligned_at.get((stream, origin))
        return at is not None and self.clock() - at < _IDLE_S

    def playlist_of(self, key: CacheKey) -> str:
        """The target of the playlist that leads to media or to a patch; empty if none is known."""
        return self._leader_of(key).target

    def learn(self, target: str, playlist: Playlist | None, origin: str, listed: Sequence[str]) -> None:
        """Take over a version of a playlist that viewers get. `listed` are the targets of its newest media."""
        path = path_of(target)
        target = without_directives(target)
        self.tracks.learn(path, playlist)
        if isinstance(playlist, MultivariantPlaylist):
            self.on_renditions(path, playlist)
        elif isinstance(playlist, MediaPlaylist) and not playlist.ended:
            self.on_name(path, path)
            if playlist.is_auxiliary:
                self._roles.put(target, Role.AUXILIARY)
            uris = [tag.text("URI") for tag in playlist.keys[-1:] + playlist.preload_hints[-1:]]
            uris += [segment.uri for segment in playlist.segments[-1:]]
            media = (*listed, *(linked_target(target, uri) for uri in uris if uri))
            self._lead(self._by_pattern, _patterns_of(media), target, origin)
        elif isinstance(playlist, Mpd) and playlist.live and not playlist.is_patch:
            self.on_name(path, path)
            patches = [path_of(linked_target(target, playlist.patch_uri))] if playlist.patch_uri else []
            self._lead(self._by_template, media_names(target, playlist), target, origin)
            self._lead(self._by_pattern, {*patches, *_patterns_of(listed)}, target, origin)

    def on_renditions(self, path: str, playlist: MultivariantPlaylist) -> None:
        """Learn which playlists belong to a stream, and which of them are its video and audio."""
        renditions = playlist.streams[:_RENDITIONS_MAX]
        linked = [
            (path_of(linked_target(path, rendition.uri)), rendition)
            for rendition in renditions
            if rendition.uri
        ]
        variants = (linked_path for linked_path, rendition in linked if rendition.tag == VARIANT)
        sharing = [self.names[variant] for variant in variants if self.name_of(variant) != variant]
        name = min([self.name_of(path), *sharing])
        essential = {linked_path for linked_path, rendition in linked if not rendition.is_auxiliary}
        self.on_name(path, name)
        for linked_path, rendition in linked:
            self._listed.put(
                linked_path, _Listed(linked_target(path, rendition.uri), rendition.tag == RENDITION)
            )
            self.on_name(linked_path, name)
            self._roles.put(linked_path, Role.MAIN if linked_path in essential else Role.AUXILIARY)

    def role_of(self, target: str) -> Role:
        """What a playlist is for its stream. One that is a stream by itself counts as video or audio."""
        path = path_of(target)
        if self._roles.get(target) is Role.AUXILIARY:
            return Role.AUXILIARY
        return self._roles.get(path, Role.MAIN if self.name_of(path) == path else Role.UNKNOWN)

    def _is_auxiliary(self, target: str) -> bool:
        return self.role_of(target) is Role.AUXILIARY

    def may_lack_timeline(self, stream: str) -> bool:
        """Whether a stream may be an MPD whose players compute its segments from the time."""
        watch = self._watches.get(stream)
        timeline = watch.served.timeline if watch and self.clock() - watch.used_at <= _IDLE_S else None
        return timeline.is_live and timeline.end is None if timeline else not stream.endswith(".m3u8")

    def newest_target(self, watch: PlaylistWatch) -> str:
        """Of the other queries for the path of a watch, the target that has advanced last; empty if there is none."""
        return next(
            (key for key in self._advanced.get(watch.path, ()) if self._watches.get(key) is not watch), ""
        )

    def is_evidence(self, fetch: Fetch) -> bool:
        """Whether a failed fill says that its stream fails: the object is listed, or has existed."""
        key = fetch.key
        if not self.is_playlist(key):
            is_known = fetch.is_listed or (fetch.stale is not None and fetch.stale.status == 200)
            return is_known and not self._is_auxiliary(self.playlist_of(key))
        watch = self.watch(key)
        if key.target != without_directives(key.target):
            return watch.stuck() is not None
        return watch.served.timeline is not None and watch.is_evidence(watch.served.origin)

    def claim_restart(self, key: CacheKey, *, is_moved: bool) -> bool:
        """Whether to act on other numbers in a playlist.

        With a query, it may be the session of one viewer. Then this happens once for all sessions, and only if the
        stream has moved or nobody watches the playlist without a query.
        """
        if without_directives(key.target) == key.path:
            return True
        plain = self._watches.get(key.path)
        now = self.clock()
        if plain and now - plain.used_at <= _IDLE_S and not is_moved:
            return False
        return self._restarts.begin(key.path, now)

    def revalidate_entry(self, stream: str) -> None:
        """The playlist with which viewers begin may list other renditions now."""
        if self._entries.begin(stream, self.clock()):
            self._revalidate_playlist(stream)

    def watch(self, key: CacheKey, *, is_individual: bool = False) -> PlaylistWatch:
        """The watch of a playlist that is being filled; for `is_individual` see `Fetch`."""
        target = without_directives(key.target)
        now = self.clock()
        watch = self._watches.get(target)
        if watch is None or now - watch.used_at > _IDLE_S:
            watch = PlaylistWatch(key.path)
        watch.used_at = now
        watch.role = self.role_of(target)
        watch.is_alternative = self._listing_of(key.path).is_alternative
        watch.is_of_viewer |= is_individual or target != key.path
        self._watches.put(target, watch)
        return watch

    def on_filled(self, key: CacheKey, response: UpstreamResponse) -> None:
        """The fill of a playlist has ended with a response of an origin or a node."""
        at = self.clock() - (response.age_s or 0.0)
        if response.stream:
            self.on_name(key.path, response.stream)
        if is_stale_copy(response):
            self._on_not_served(key, StreamFault.FAILING, self.clock())
        elif response.playlist and not (isinstance(response.playlist, Mpd) and response.playlist.is_patch):
            timeline = timeline_of(response.playlist)
            watch = self.watch(key)
            watch.on_served(response.origin, timeline, at, from_peer=response.age_s is not None)
            if timeline.is_live and watch.served.advanced_at == at:
                targets = (without_directives(key.target), *self._advanced.get(key.path, ()))
                self._advanced.put(key.path, tuple(dict.fromkeys(targets))[:2])
        elif response.status in GONE:
            self._on_not_served(key, StreamFault.GONE, at)
            stream = self.name_of(key.path)
            is_listed = key.target == self._listing_of(key.path).target
            is_about_viewer = response.status in (401, 403) and key.service.forward_headers
            if is_listed and stream != key.target and not (is_about_viewer or self._is_auxiliary(key.path)):
                self.revalidate_entry(stream)

    def on_failure(self, key: CacheKey, failure: Failure) -> None:
        """The fill of an object has failed."""
        if failure is Failure.NOT_YET:
            self._on_not_served(key, StreamFault.FROZEN, self.clock())
        elif failure.is_servers_fault or failure.is_bad_content:
            self._on_not_served(key, StreamFault.FAILING, self.clock())

    def choice_of(self, stream: str) -> OriginChoice | None:
        """What an operator has last chosen for a stream."""
        return next((choice for choice in self.choices if self.name_of(choice.path) == stream), None)

    def origins_of(self, stream: str, pool: OriginPool) -> list[str]:
        """The names of the origins that are not drained, the usual one of a stream first."""
        choice = self.choice_of(stream)
        return sorted(pool.ranked(stream), key=lambda name: not (choice and choice.origin == name))

    def move_of(self, stream: str) -> Move | None:
        """The move that is in force for a stream."""
        moved = self.moved.get(stream)
        return moved.move if moved and self.clock() < moved.until else None

    def decide(self, watch: PlaylistWatch, origins: Sequence[str]) -> None:
        """Move the stream of a playlist or let it return, if its watch says so after a check; or renew its move."""
        stream = self.name_of(watch.path)
        now = self.clock()
        before = self.move_of(stream)
        is_own = before is not None and self.moved[stream].is_own
        move = watch.decide(origins, before, now, self.wall(), is_own=is_own)
        was_at = before.to if before else ""  # empty: at its usual origin
        if move and move.to != was_at:
            self.decided[move.reason.value if move.to else "returned"] += 1
        elif before and not is_own:  # another node looks after it
            return
        elif before and not move and self.moved[stream].until - now < MOVE_TTL_S / 2:
            # This node's move is half over. The watch that has made it renews it while the usual origin is unsound.
            is_needed = before.playlist == watch.path and before.to == watch.current != origins[0]
            move = before if is_needed and watch.distrusts(origins[0], now) else None
        if move:
            self.apply(stream, move, MOVE_TTL_S, is_own=True)
            self.announce(stream, move)

    def apply(self, stream: str, move: Move, for_s: float, *, is_own: bool) -> None:
        """Follow a move of this node or of another one."""
        before = self.move_of(stream)
        moved = Moved(move, self.clock() + for_s, is_own)
        self.follow(stream, moved)
        self.on_moved(stream, moved)
        if move.to and not move.aligned and not (before and before.to == move.to):
            # Their next versions tell which media to revalidate.
            renditions = (path for path, name in self.names.items() if name == stream)
            for path in dict.fromkeys((stream, move.playlist, *renditions)):
                self._revalidate_playlist(path)

    def follow(self, stream: str, moved: Moved) -> None:
        """As `apply`, if another process of this node revalidates the objects."""
        if moved.move.to:
            self.moved.put(stream, moved)
        else:
            self.moved.pop(stream, None)

    def moves(self) -> Iterator[tuple[str, Move]]:
        """All moves that are in force, by stream."""
        return ((stream, move) for stream in self.moved if (move := self.move_of(stream)))

    def stuck(self) -> dict[str, tuple[str, Stuck]]:
        """By stream that does not advance: the path of its playlist that stopped first, and why, in Unix time."""
        now = self.clock()
        unix_offset_s = self.wall() - now  # watches use the cache's clock, which other nodes do not know
        recent = (watch for watch in self._watches.values() if now - watch.used_at <= _IDLE_S)
        playlists = [(watch.path, stuck) for watch in recent if (stuck := watch.stuck())]
        oldest_first = sorted(playlists, key=lambda pair: pair[1].since)
        found: dict[str, tuple[str, Stuck]] = {}
        for path, stuck in oldest_first:
            stream = self.name_of(path)
            is_off_air = stuck.reason is StreamFault.GONE and now - stuck.since >= _OFF_AIR_S
            if stream not in found and not is_off_air:
                found[stream] = (path, stuck._replace(since=stuck.since + unix_offset_s))
        return found

    def live(self) -> list[str]:
        """The streams whose live playlists were filled lately; at most `_LISTED_MAX`."""
        since = self.clock() - _IDLE_S
        recent = takewhile(lambda watch: watch.used_at >= since, reversed(self._watches.values()))
        paths = (watch.path for watch in recent if watch.served.timeline and watch.served.timeline.is_live)
        return sorted(set(map(self.name_of, paths)))[:_LISTED_MAX]

    def _listing_of(self, path: str) -> _Listed:
        return self._listed.get(path, _Listed(path))

    def _revalidate_playlist(self, path: str) -> None:
        with suppress(ConfigError):  # a playlist may name anything
            self.revalidate(Purge("url", path, soft=True))

    def _on_not_served(self, key: CacheKey, problem: StreamFault, at: float) -> None:
        watch = self._watches.get(without_directives(key.target))
        if watch and (not key.is_blocking_reload or watch.is_near_end(wanted_segment(key.target))):
            self.watch(key).served.on_fill(problem, at)

    def _lead(self, table: BoundedDict[str, _Leader], names: Iterable[str], target: str, origin: str) -> None:
        """Let the media with these names come from the origin of a playlist.

        Media stays with the video or audio playlist of another stream, as long as that has listed it in `_LEADS_S`.
        """
        new = _Leader(target, origin, self.clock())
        path = path_of(target)
        for name in names:
            old = table.get(name, new)
            before = path_of(old.target)
            is_sibling = self.name_of(before) == self.name_of(path) and not self._is_auxiliary(target)
            if before == path or is_sibling or self._is_auxiliary(old.target) or new.at - old.at > _LEADS_S:
                table.put(name, new)

    def _leader_of(self, key: CacheKey) -> _Leader:
        patterns = self._by_pattern
        if patterns and (found := patterns.get(key.path) or patterns.get(split_number(key.target)[0])):
            return found
        return find_media(key.path, self._by_template) or _Leader()


def _patterns_of(targets: Iterable[str]) -> set[str]:
    return {split_listed(target)[0] for target in targets}
