"""Which live stream an object belongs to, and from which origin that stream comes.

A stream is named by the path of its multivariant playlist or MPD; a media playlist that none lists is a stream itself.
A node that lacks these learns the name from the requests of other nodes. If several multivariant playlists share a
variant, all nodes come to use the first of their paths in sort order.
"""

from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from itertools import takewhile
from typing import NamedTuple

from edge.cache.live import PATTERNS_MAX, folder_above, folder_of, split_number
from edge.cache.upstream.fetch import MISSING, NO_SOURCE, Failure, Source, UpstreamResponse
from edge.cache.upstream.peer import is_stale_copy
from edge.decide.playlist_watch import PlaylistWatch
from edge.decide.sightings import Stuck
from edge.decide.stream_moves import MOVE_TTL_S, Move, Reason
from edge.http.keys import CacheKey, Kind, linked_target, path_of, without_directives
from edge.playlists.dash import Mpd
from edge.playlists.hls import VARIANT, MediaPlaylist, MultivariantPlaylist
from edge.playlists.parse import Playlist
from edge.playlists.timeline import timeline_of
from edge.state.bounded import BoundedDict, TrackedDict

_RENDITIONS_MAX = 256  # of a stream
_LISTED_MAX = 256  # streams
_IDLE_S = 30.0  # after the last fill of a playlist, nothing is known of it
_OFF_AIR_S = 300.0  # a stream that is gone for longer is off the air, and no longer reported


class Moved(NamedTuple):
    """A move that a stream follows."""

    move: Move
    until: float
    is_own: bool  # this node has decided it


class Streams:
    """The streams that this node has seen. Each table has a bound.

    Args:
        clock: the cache's.
        wall: seconds since 1970.
        on_new_numbers: called with each folder of a stream that has moved to an origin that is not aligned.
    """

    def __init__(
        self, clock: Callable[[], float], wall: Callable[[], float], on_new_numbers: Callable[[str], None]
    ) -> None:
        self._clock, self.wall = clock, wall
        self.on_new_numbers = on_new_numbers
        self.names = TrackedDict[str, str](PATTERNS_MAX)  # by path of a playlist
        # The playlist that leads to media, and its origin
        self._by_pattern = BoundedDict[str, tuple[str, str]](4 * PATTERNS_MAX)
        self._by_folder = BoundedDict[str, tuple[str, str]](PATTERNS_MAX)  # of MPDs
        self._watches = BoundedDict[str, PlaylistWatch](PATTERNS_MAX)  # by target
        self.moved = BoundedDict[str, Moved](PATTERNS_MAX)  # by stream
        self.announce: Callable[[str, Move], None] = lambda *_: None  # tells the other nodes
        self.on_moved: Callable[[str, Moved], None] = lambda *_: None  # tells other processes of this node
        self.decided: Counter[str] = Counter()  # moves by reason, and returns

    def name_of(self, path: str) -> str:
        """The stream of a playlist."""
        return self.names.get(path, path)

    def is_playlist(self, key: CacheKey) -> bool:
        """Whether an object is a playlist, by its name or because it has been one."""
        return key.kind is Kind.PLAYLIST or key.path in self.names

    def on_name(self, path: str, name: str) -> None:
        """A playlist belongs to a stream."""
        known = self.name_of(path)
        self.names.put(path, name if known == path else known if name == path else min(name, known))

    def source_of(self, key: CacheKey) -> Source:
        """The stream of an object, and for media the origin whose playlist leads to it; empty as far as unknown."""
        if self.is_playlist(key):
            return Source(self.name_of(key.path))
        playlist, origin = self._leader_of(key)
        return self.media_source(self.name_of(path_of(playlist)), origin) if origin else NO_SOURCE

    def media_source(self, stream: str, origin: str) -> Source:
        """The source of media that the playlist of an origin leads to."""
        move = self.move_of(stream)
        return Source(
            stream, origin, is_exclusive=move is not None and move.to == origin and not move.aligned
        )

    def playlist_of(self, key: CacheKey) -> str:
        """The target of the playlist that leads to media or to a patch; empty if none is known."""
        return self._leader_of(key)[0]

    def learn(self, target: str, playlist: Playlist | None, origin: str, listed: Sequence[str]) -> None:
        """Take over a version of a playlist that viewers get. `listed` are the targets of its newest media."""
        target, path = without_directives(target), path_of(target)
        if isinstance(playlist, MultivariantPlaylist):
            linked = [
                (one.tag, path_of(linked_target(path, one.uri)))
                for one in playlist.streams[:_RENDITIONS_MAX]
                if one.uri
            ]
            names = (self.names[one] for tag, one in linked if tag == VARIANT and self.name_of(one) != one)
            name = min((self.name_of(path), *names))
            for one in (path, *(one for _, one in linked)):
                self.on_name(one, name)
        elif isinstance(playlist, MediaPlaylist) and not playlist.ended:
            self.on_name(path, path)
            uris = [one.text("URI") for one in playlist.keys[-1:] + playlist.preload_hints[-1:]]
            for one in (*listed, *(linked_target(target, uri) for uri in uris if uri)):
                self._by_pattern.put(split_number(one)[0], (target, origin))
        elif isinstance(playlist, Mpd) and playlist.live and not playlist.is_patch:
            self.on_name(path, path)
            self._by_folder.put(folder_of(path), (target, origin))
            patches = [linked_target(target, playlist.patch_uri)] if playlist.patch_uri else []
            for pattern in (*(split_number(one)[0] for one in listed), *map(path_of, patches)):
                self._by_pattern.put(pattern, (target, origin))

    def watch(self, key: CacheKey) -> PlaylistWatch:
        """The watch of a playlist that is being filled."""
        target, now = without_directives(key.target), self._clock()
        watch = self._watches.get(target)
        if watch is None or now - watch.used_at > _IDLE_S:
            watch = PlaylistWatch(key.path)
        watch.used_at = now
        self._watches.put(target, watch)
        return watch

    def on_filled(self, key: CacheKey, response: UpstreamResponse) -> None:
        """The fill of a playlist has ended with a response of an origin or a node."""
        at = self._clock() - (response.age_s or 0.0)
        if response.stream:
            self.on_name(key.path, response.stream)
        if response.age_s is not None and is_stale_copy(response):
            self._on_not_served(key, Reason.FAILING, self._clock())
        elif response.playlist and not (isinstance(response.playlist, Mpd) and response.playlist.is_patch):
            timeline = timeline_of(response.playlist)
            self.watch(key).on_served(response.origin, timeline, at, from_peer=response.age_s is not None)
        elif response.status in MISSING:
            self._on_not_served(key, Reason.GONE, at)

    def on_failure(self, key: CacheKey, failure: Failure) -> None:
        """The fill of an object has failed."""
        if failure is Failure.NOT_YET:
            self._on_not_served(key, Reason.FROZEN, self._clock())
        elif failure.is_servers_fault or failure.is_bad_content:
            self._on_not_served(key, Reason.FAILING, self._clock())

    def move_of(self, stream: str) -> Move | None:
        """The move that is in force for a stream."""
        moved = self.moved.get(stream)
        return moved.move if moved and self._clock() < moved.until else None

    def decide(self, watch: PlaylistWatch, origins: Sequence[str]) -> None:
        """Move the stream of a playlist or let it return, if its watch says so after a check; or renew its move."""
        stream, now = self.name_of(watch.path), self._clock()
        before = self.move_of(stream)
        is_own = before is not None and self.moved[stream].is_own
        move = watch.decide(origins, before, now, self.wall(), is_own=is_own)
        if move and move.to != (before.to if before else ""):
            self.decided[move.reason.value if move.to else "returned"] += 1
        elif before and not is_own:  # another node looks after it
            return
        elif before and not move and self.moved[stream].until - now < MOVE_TTL_S / 2:
            is_needed = before.playlist == watch.path and before.to == watch.current != origins[0]
            move = before if is_needed else None
        if move:
            self.apply(stream, move, MOVE_TTL_S, is_own=True)
            self.announce(stream, move)

    def apply(self, stream: str, move: Move, for_s: float, *, is_own: bool) -> None:
        """Follow a move of this node or of another one."""
        before = self.move_of(stream)
        self.follow(stream, moved := Moved(move, self._clock() + for_s, is_own))
        self.on_moved(stream, moved)
        if move.to and not move.aligned and not (before and before.to == move.to):
            for folder in dict.fromkeys(map(folder_of, (stream, move.playlist))):
                self.on_new_numbers(folder)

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
        """The streams that viewers request in vain, with the playlist that is stuck longest; times are Unix times.

        An origin may give each session its own query. One that has expired says nothing about the stream.
        """
        now, by_path = self._clock(), dict[str, list[Stuck | None]]()
        for watch in self._watches.values():
            if now - watch.used_at <= _IDLE_S:
                by_path.setdefault(watch.path, []).append(watch.served.stuck())
        everywhere = [(path, stuck) for path, each in by_path.items() if all(each) and (stuck := each[-1])]
        found: dict[str, tuple[str, Stuck]] = {}
        for path, stuck in sorted(everywhere, key=lambda pair: pair[1].since):
            if stuck.reason is not Reason.GONE or now - stuck.since < _OFF_AIR_S:
                since = self.wall() - now + stuck.since
                found.setdefault(self.name_of(path), (path, stuck._replace(since=since)))
        return found

    def live(self) -> list[str]:
        """The streams whose live playlists were filled lately; at most `_LISTED_MAX`."""
        since = self._clock() - _IDLE_S
        recent = takewhile(lambda watch: watch.used_at >= since, reversed(self._watches.values()))
        paths = (one.path for one in recent if one.served.timeline and one.served.timeline.is_live)
        return sorted(set(map(self.name_of, paths)))[:_LISTED_MAX]

    def _on_not_served(self, key: CacheKey, problem: Reason, at: float) -> None:
        if without_directives(key.target) in self._watches:
            self.watch(key).served.on_fill(problem, at)

    def _leader_of(self, key: CacheKey) -> tuple[str, str]:
        patterns = self._by_pattern
        if patterns and (found := patterns.get(key.path) or patterns.get(split_number(key.target)[0])):
            return found
        folder = folder_above(key.path, self._by_folder)
        return ("", "") if folder is None else self._by_folder[folder]
