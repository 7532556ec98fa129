"""Follows the media playlists of an HLS stream, and reloads them as RFC 8216bis §6.3.4 says."""

import math
import time
from dataclasses import dataclass, field

from edge.player.client import Response
from edge.player.hls_playlists import (
    PART,
    Entry,
    MediaPlaylist,
    parse_media,
    parse_multivariant,
    read_variables,
    resolve_uri,
)
from edge.player.load_policy import PLAYLIST, part_reload_policy
from edge.player.requester import Request, Requester, on_tick, sleep_until, with_query
from edge.player.stream import (
    BEHIND_WINDOW,
    DEFAULT_PATHWAY,
    Choice,
    Pathway,
    Presentation,
    Rendition,
    Resource,
    Segment,
    TrackPosition,
)
from edge.playlists.parse import Format, format_of

_NEAR = 2  # segments by which the live edges of audio and video may differ
_STUCK = 3.5  # target durations for which a playlist may stay the same


@dataclass(slots=True)
class _Loaded:
    """The last response for the playlist of a rendition; times are monotonic seconds."""

    rendition: Rendition
    url: str  # after redirects
    playlist: MediaPlaylist
    variables: dict[str, str]
    requested: float
    has_changed: bool = True

    @property
    def reload_at(self) -> float:
        """When to ask for the next segment or part."""
        playlist = self.playlist
        if playlist.can_block and self.has_changed:
            return self.requested
        return on_tick(
            self.requested + (playlist.part_s or playlist.target_s) / (1 if self.has_changed else 2)
        )

    def directives(self, position: float, now: float) -> str:
        """The query of a blocking reload or a delta update, in the order that caches expect."""
        playlist = self.playlist
        fields = []
        if playlist.can_block and self.has_changed:
            number = math.floor(playlist.end)
            fields.append(f"_HLS_msn={number}")
            if playlist.parts:
                fields.append(f"_HLS_part={round((playlist.end - number) / PART)}")
        if now - self.requested < playlist.skip_s / 2 and position > playlist.end - _NEAR:
            fields.append("_HLS_skip=YES")
        return "&".join(fields)


@dataclass(slots=True)
class HlsStream:
    """An HLS stream at one node."""

    requester: Requester
    presentation: Presentation
    variables: dict[str, str]
    protocol: str = "HLS"
    is_live: bool = True
    updates: int = 0
    _loaded: dict[str, _Loaded] = field(default_factory=dict)  # by kind of track
    # By kind of track: the highest end of its playlists, and when that came.
    _newest: dict[str, tuple[float, float]] = field(default_factory=dict)

    async def next_segment(
        self, track: TrackPosition, choose: Choice, other: TrackPosition | None
    ) -> Segment:
        """See `Stream`."""
        loaded = self._loaded.get(track.kind) or await self._load(track, choose())
        while True:
            playlist = loaded.playlist
            position = track.position = _position_in(loaded, track, other)
            entry = playlist.find(position)
            is_within_segment = (entry.position if entry else position) % 1 > 0
            if not is_within_segment and (wanted := choose()) != loaded.rendition:
                track.position = math.ceil(position)
                loaded = await self._load(track, wanted)
            elif entry is None:
                await sleep_until(loaded.reload_at)
                loaded = await self._reload(track, loaded)
            else:
                if not playlist.has_ended and time.monotonic() - loaded.requested > 2 * playlist.target_s:
                    await self._load(track, loaded.rendition)  # so that a slow viewer sees the window move
                return _segment(entry, loaded)

    async def refresh(self, track: TrackPosition) -> None:
        """See `Stream`."""
        before = self._loaded.get(track.kind)
        now = time.monotonic()
        if before and not before.playlist.has_ended:
            response = await self._request(before.rendition)
            if self._loaded.get(track.kind) is before:  # otherwise the track has gone on meanwhile
                self._keep(track, before.rendition, response, now)

    def forget(self, track: TrackPosition) -> None:
        """See `Stream`."""
        self._loaded.pop(track.kind, None)

    async def _load(self, track: TrackPosition, rendition: Rendition) -> _Loaded:
        now = time.monotonic()
        return self._keep(track, rendition, await self._request(rendition), now)

    async def _request(self, rendition: Rendition) -> Response:
        request = Request(Resource(rendition.url), "playlist", kbps=rendition.kbps, policy=PLAYLIST)
        return await self.requester.send(request)

    async def _reload(self, track: TrackPosition, before: _Loaded) -> _Loaded:
        now = time.monotonic()
        directives = before.directives(track.position or 0.0, now)
        is_held = "_HLS_msn" in directives
        policy = PLAYLIST
        if "_HLS_part" in directives:
            policy = part_reload_policy(before.playlist.part_s, before.playlist.target_s)
        resource = Resource(with_query(before.url, directives))
        request = Request(resource, "playlist", kbps=before.rendition.kbps, is_held=is_held, policy=policy)
        loaded = self._keep(track, before.rendition, await self.requester.send(request), now)
        loaded.url = before.url
        loaded.has_changed = loaded.playlist.end != before.playlist.end
        has_restarted = loaded.playlist.end < (track.position or 0.0) - len(loaded.playlist.segments)
        if has_restarted and loaded.playlist.end > before.playlist.end:  # a stale playlist would not grow
            track.on_fault("playlist reset")
            track.position = loaded.playlist.start()
        if time.monotonic() - self._newest[track.kind][1] > _STUCK * track.target_s and self.is_live:
            track.on_fault("playlist stuck")
        return loaded

    def _keep(
        self, track: TrackPosition, rendition: Rendition, response: Response, requested: float
    ) -> _Loaded:
        playlist = parse_media(response.body)
        variables = read_variables(response.body, response.url, self.variables)
        track.target_s = playlist.target_s
        self.is_live = not playlist.has_ended
        if track.kind not in self._newest or playlist.end > self._newest[track.kind][0]:
            self._newest[track.kind] = playlist.end, time.monotonic()
        self.updates += track.kind != "a"
        loaded = self._loaded[track.kind] = _Loaded(rendition, response.url, playlist, variables, requested)
        return loaded


def open_hls(requester: Requester, response: Response) -> HlsStream:
    """The stream of a playlist; a media playlist counts as its only variant."""
    variables = read_variables(response.body, response.url, {})
    if format_of(response.body) is Format.MULTIVARIANT:
        return HlsStream(requester, parse_multivariant(response.body, response.url, variables), variables)
    pathway = Pathway((Rendition(0.0, response.url),), {})
    return HlsStream(requester, Presentation({DEFAULT_PATHWAY: pathway}, DEFAULT_PATHWAY), variables)


def _position_in(loaded: _Loaded, track: TrackPosition, other: TrackPosition | None) -> float:
    """Where a track goes on in a playlist."""
    playlist = loaded.playlist
    if track.position is None:
        track.first = playlist.start()
        if (
            other
            and other.first is not None
            and abs(other.first - track.first) <= _NEAR
            and not playlist.parts
        ):
            track.first = max(other.first, playlist.first)
        return track.first
    if playlist.has_ended and playlist.find(track.position) is None:
        return playlist.first
    if track.position < playlist.first:
        track.on_fault(BEHIND_WINDOW)
        track.skipped += 1
        return playlist.start()
    return track.position


def _segment(entry: Entry, loaded: _Loaded) -> Segment:
    def resolve(resource: Resource) -> Resource:
        return Resource(resolve_uri(loaded.url, resource.url, loaded.variables), resource.byte_range)

    resource = entry.resource and resolve(entry.resource)
    needs = tuple(map(resolve, entry.needs))
    can_skip = not loaded.playlist.has_ended and math.floor(entry.position) + 1 < loaded.playlist.end
    kbps = loaded.rendition.kbps
    return Segment(
        resource, entry.seconds, kbps, entry.next_position, needs, entry.is_part, can_skip=can_skip
    )
