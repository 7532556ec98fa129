"""Finds out for an operator what would happen if the encoder of a stream died. It asks each origin as a new viewer."""

import asyncio
from contextlib import suppress
from dataclasses import dataclass, field

from edge.cache.upstream.origin import Origin
from edge.cache.upstream.own_requests import Answer, OwnRequests
from edge.cache.upstream.streams import Streams
from edge.decide.origins.moves import StreamFault
from edge.decide.origins.stream_checks import CHECK_MAX_S, MEANINGS, AtOrigin, StateAtOrigin, StreamCheck
from edge.decide.origins.timelines import PAUSE_TARGETS, Timeline, has_advanced, is_aligned
from edge.http.keys import linked_target, path_of
from edge.playlists.dash import Mpd
from edge.playlists.hls import MediaPlaylist, MultivariantPlaylist
from edge.playlists.timeline import timeline_of

_RENDITIONS_MAX = 16
_POLL_S = 0.5
_STARTS_S = 8.0  # for which an origin that packages on demand may hold requests


@dataclass(slots=True)
class _Visit:
    """The requests for a stream to one origin."""

    own: OwnRequests
    origin: Origin
    name: str
    state: StateAtOrigin = StateAtOrigin.FAILING
    targets: dict[str, str] = field(default_factory=dict)  # of its video and audio playlists, by path
    timelines: dict[str, Timeline] = field(default_factory=dict)  # by path
    shows_progress: bool = True
    has_parts: bool = False

    async def open(self, stream: str) -> None:
        """Find the playlists of a stream. An origin that is slow, unlike one that is down, may be starting it."""
        began = self.origin.clock()
        answer = await self._get(stream)
        while answer is StreamFault.FAILING and _POLL_S < self.origin.clock() - began < _STARTS_S:
            await asyncio.sleep(_POLL_S)
            answer = await self._get(stream)
        self.state = _state_of(answer)
        targets = [stream]
        if isinstance(answer, MultivariantPlaylist):
            uris = [
                rendition.uri for rendition in answer.streams if rendition.uri and not rendition.is_auxiliary
            ]
            targets = [linked_target(stream, uri) for uri in uris]
            self.state = StateAtOrigin.UNPROVEN if targets else StateAtOrigin.UNREADABLE
        if self.state is StateAtOrigin.UNPROVEN:
            self.targets = {path_of(target): target for target in targets}

    async def read(self, path: str) -> None:
        """Read one of the playlists that viewers play."""
        if self.state is StateAtOrigin.UNPROVEN:
            answer = await self._get(self.targets.get(path, path))
            self.state = StateAtOrigin.INCOMPLETE if answer is StreamFault.GONE else _state_of(answer)
            if isinstance(answer, MediaPlaylist | Mpd):
                self.timelines[path] = timeline_of(answer)
            if isinstance(answer, MediaPlaylist):
                self.has_parts |= bool(answer.parts) or any(segment.parts for segment in answer.segments)

    async def wait_for_progress(self, path: str) -> None:
        """Request a playlist until it has advanced, or should have."""
        if self.state is not StateAtOrigin.UNPROVEN:
            return
        first = self.timelines[path]
        uris = set[str]()
        until = self.origin.clock() + first.lead_s + PAUSE_TARGETS * first.target_s
        while self.origin.clock() < until:
            if first.end is not None:
                answer = await self._get(self.targets.get(path, path))
                latest = timeline_of(answer) if isinstance(answer, MediaPlaylist | Mpd) else first
                is_live = has_advanced(latest, first) and not latest.is_blank
            elif newest := await self.own.newest_segment(self.origin, self.name, path):
                uris.add(newest.uri)
                is_live = newest.is_on_time or len(uris - {""}) > 1
            else:
                is_live = False
            if is_live:
                self.state = StateAtOrigin.LIVE
                return
            await asyncio.sleep(_POLL_S)
        self.shows_progress = first.end is not None or bool(uris)
        self.state = StateAtOrigin.FROZEN if self.shows_progress else StateAtOrigin.UNPROVEN

    def compared_with(self, used: _Visit) -> AtOrigin:
        """The result for a backup."""
        if not (used.timelines and {self.state, used.state} <= {StateAtOrigin.LIVE, StateAtOrigin.UNPROVEN}):
            return AtOrigin(self.name, self.state)
        pairs = zip(self.timelines.values(), used.timelines.values(), strict=False)
        return AtOrigin(self.name, self.state, all(is_aligned(*pair) for pair in pairs))

    async def _get(self, target: str) -> Answer:
        return await self.own.playlist(self.origin, self.name, target)


async def check_stream(own: OwnRequests, origin: Origin, stream: str, streams: Streams) -> StreamCheck:
    """Check a stream at the origins that are not drained. It takes about one segment, and at most `CHECK_MAX_S`."""
    move = streams.move_of(stream)
    names = sorted(streams.origins_of(stream, origin.pool), key=lambda name: not (move and move.to == name))
    used, *backups = visits = [_Visit(own, origin, name) for name in names]
    with suppress(TimeoutError):
        async with asyncio.timeout(CHECK_MAX_S):
            await asyncio.gather(*(visit.open(stream) for visit in visits))
            paths = next((list(visit.targets) for visit in visits if visit.targets), [stream])[
                :_RENDITIONS_MAX
            ]
            for path in paths:  # at the same moment at all origins, to compare their numbers
                await asyncio.gather(*(visit.read(path) for visit in visits))
            await asyncio.gather(*(visit.wait_for_progress(paths[0]) for visit in visits))
    origins = (AtOrigin(used.name, used.state), *(backup.compared_with(used) for backup in backups))
    if not used.shows_progress:
        return StreamCheck(
            stream, "the MPD has no timeline, and the node cannot request its segments", False, origins
        )
    if used.state in (StateAtOrigin.LIVE, StateAtOrigin.FROZEN):
        return StreamCheck(stream, "", True, origins, used.has_parts)
    return StreamCheck(stream, f"{used.name} {MEANINGS[used.state]}", None, origins)


def _state_of(answer: Answer) -> StateAtOrigin:
    if isinstance(answer, MediaPlaylist | Mpd):
        return StateAtOrigin.UNPROVEN if timeline_of(answer).is_live else StateAtOrigin.ENDED
    if isinstance(answer, StreamFault):
        return StateAtOrigin.MISSING if answer is StreamFault.GONE else StateAtOrigin.FAILING
    return StateAtOrigin.UNREADABLE
