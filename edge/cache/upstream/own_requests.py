"""The node's own requests. They have nothing of a viewer, so they tell how the stream itself is."""

import asyncio
from collections.abc import Callable, Coroutine
from contextlib import suppress
from enum import Enum
from typing import Any

from edge.cache.upstream.fetch import DELIVERED, GONE, Fetch, UpstreamError, UpstreamResponse
from edge.cache.upstream.origin import Origin
from edge.cache.upstream.streams import REOPEN_EVERY_S, Streams
from edge.decide.origins.moves import StreamFault
from edge.decide.origins.playlist_watch import PlaylistWatch
from edge.decide.origins.sightings import NO_SEGMENT, NewestSegment
from edge.decide.origins.timelines import Timeline
from edge.http.fields import parse_http_date
from edge.http.keys import CacheKey, linked_target, path_of
from edge.http.services import ServiceIndex
from edge.playlists.dash import Mpd
from edge.playlists.hls import MultivariantPlaylist
from edge.playlists.mpd_timeline import due_uris
from edge.playlists.parse import Playlist
from edge.playlists.timeline import timeline_of
from edge.state.bounded import Cooldown

_SHARED_S = 0.25  # after its end, an answer still serves all who ask the same
_SEGMENT_SHARED_S = 0.75  # the same for the newest segment of an MPD
_REOPEN_MAX_S = 0.5  # for which a fill waits
_ANSWERS_MAX = 1024

Answer = Playlist | StreamFault | None  # None: the origin wants credentials, or its answer tells nothing


class _Probe(Enum):
    """The result of a request for the first bytes of a segment."""

    DELIVERED = "the origin has it"
    NOT_THERE = "404 or 410"
    REFUSED = "any other status; segments may need a token"
    NO_ANSWER = "the origin was not reached"


class OwnRequests:
    """Sends one request at a time for each playlist and origin, however many viewers give a reason."""

    def __init__(self, streams: Streams, services: ServiceIndex) -> None:
        self._streams = streams
        self._services = services
        self._answers: dict[tuple[str, ...], asyncio.Task[Any]] = {}
        self._reopened = Cooldown[tuple[str, str]](REOPEN_EVERY_S, _ANSWERS_MAX)

    async def confirm(self, origin: Origin, name: str, watch: PlaylistWatch) -> None:
        """Tell a watch what other viewers get at an origin at which it is in trouble, if it needs to know."""
        if watch.needs_own_request(name):
            watch.on_own_request(
                name, await self._tune_in(origin, name or origin.pool.ranked(watch.path)[0], watch)
            )

    async def reopen(self, origin: Origin, fetch: Fetch, response: UpstreamResponse) -> bool:
        """If an origin lacks a rendition or refuses its media, request the multivariant playlist there.

        Some origins package a stream only from that request on.

        Returns:
            Whether to ask that origin again.
        """
        path = fetch.key.path
        name = response.origin
        if response.status not in GONE:
            return False
        is_playlist = self._streams.is_playlist(fetch.key)
        stream = self._streams.name_of(path) if is_playlist else fetch.source.stream
        if stream in ("", path) or not (is_playlist or response.status == 401):
            return False
        if self._reopened.begin((name, stream), origin.clock()) or (name, stream) in self._answers:
            with suppress(TimeoutError):
                async with asyncio.timeout(_REOPEN_MAX_S):
                    return isinstance(await self.playlist(origin, name, stream), MultivariantPlaylist)
        return False

    async def playlist(self, origin: Origin, name: str, target: str) -> Answer:
        """What an origin has for the target of a playlist."""
        response = await self._get(origin, name, target)
        if not isinstance(response, UpstreamResponse):
            return response
        return StreamFault.GONE if response.status in (404, 410) else response.playlist

    async def newest_segment(self, origin: Origin, name: str, path: str) -> NewestSegment | None:
        """How far an origin has written the segments of an MPD without a timeline; None if unknown."""
        return await self._shared(
            (name, path, "segments"), _SEGMENT_SHARED_S, lambda: self._find_newest(origin, name, path)
        )

    async def mpds(self, origin: Origin, target: str, *names: str) -> list[Mpd]:
        """The MPD of each of some origins; nothing if one of them has none."""
        answers = await asyncio.gather(*(self.playlist(origin, name, target) for name in names))
        found = [answer for answer in answers if isinstance(answer, Mpd)]
        return found if len(found) == len(names) else []

    async def close(self) -> None:
        """End all requests."""
        for task in self._answers.values():
            task.cancel()
        await asyncio.gather(*self._answers.values(), return_exceptions=True)

    async def _tune_in(
        self, origin: Origin, name: str, watch: PlaylistWatch
    ) -> Timeline | StreamFault | None:
        """Begin at the stream's entry. If that leads nowhere, try the URL that has worked last for another viewer."""
        stream = self._streams.name_of(watch.path)
        answer = await self.playlist(origin, name, stream)
        if isinstance(answer, MultivariantPlaylist):
            self._streams.on_renditions(stream, answer)
            watch.role = self._streams.role_of(watch.path)
            listed = (linked_target(stream, rendition.uri) for rendition in answer.streams if rendition.uri)
            target = next((candidate for candidate in listed if path_of(candidate) == watch.path), watch.path)
            answer = await self.playlist(origin, name, target)
        if answer in (None, StreamFault.GONE) and (other := self._streams.newest_target(watch)):
            answer = await self.playlist(origin, name, other)
        return timeline_of(answer) if isinstance(answer, Playlist) else answer

    async def _find_newest(self, origin: Origin, name: str, path: str) -> NewestSegment | None:
        """Compute from an MPD which segments are due, and find the newest that the origin has. None: unknown."""
        response = await self._get(origin, name, path)
        if not (isinstance(response, UpstreamResponse) and isinstance(response.playlist, Mpd)):
            return None
        # The encoder's clock is likely that of its server.
        date = parse_http_date(response.headers.get("Date"))
        uris, are_all = due_uris(response.playlist, date.timestamp() if date else self._streams.wall())
        targets = [linked_target(path, uri) for uri in uris]  # the newest first
        # Usually the origin has the newest one. Only if it denies that, the older ones are requested.
        probes = [await self._probe(origin, name, target) for target in targets[:1]]
        if _Probe.NOT_THERE in probes or _Probe.REFUSED in probes:
            probes += await asyncio.gather(*(self._probe(origin, name, target) for target in targets[1:]))
        for uri, probe in zip(uris, probes, strict=False):
            if probe is _Probe.NO_ANSWER:
                return None
            if probe is _Probe.DELIVERED:
                return NewestSegment(uri, is_on_time=uri == uris[0])
        return NO_SEGMENT if are_all and _Probe.REFUSED not in probes else None

    async def _probe(self, origin: Origin, name: str, target: str) -> _Probe:
        if (key := self._key_at(origin, target)) is None:
            return _Probe.NO_ANSWER
        try:
            fetch = Fetch(key, fields={"Range": "bytes=0-1"}, is_probe=True)
            response = await origin.check(fetch, name, even_if_paused=True)
        except UpstreamError as error:
            has_answered = error.failure.is_status or error.failure.is_bad_content
            return _Probe.REFUSED if has_answered else _Probe.NO_ANSWER
        response.discard()
        if response.status in DELIVERED:
            return _Probe.DELIVERED
        return _Probe.NOT_THERE if response.status in (404, 410) else _Probe.REFUSED

    async def _get(self, origin: Origin, name: str, target: str) -> UpstreamResponse | StreamFault | None:
        return await self._shared((name, target), _SHARED_S, lambda: self._request(origin, name, target))

    async def _shared[Result](
        self, question: tuple[str, ...], for_s: float, ask: Callable[[], Coroutine[None, None, Result]]
    ) -> Result | None:
        """The result of `ask`, which all share who have the same question until `for_s` after it; None if too busy."""
        task: asyncio.Task[Result] | None = self._answers.get(question)
        if task is None:
            if len(self._answers) >= _ANSWERS_MAX:
                return None
            task = self._answers[question] = asyncio.create_task(ask())
            task.add_done_callback(
                lambda done: done.get_loop().call_later(for_s, self._answers.pop, question)
            )
        return await asyncio.shield(task)

    async def _request(self, origin: Origin, name: str, target: str) -> UpstreamResponse | StreamFault | None:
        if (key := self._key_at(origin, target)) is None:
            return None
        try:
            response = await origin.check(Fetch(key), name, even_if_paused=True)
        except UpstreamError:
            return StreamFault.FAILING
        response.discard()
        return response

    def _key_at(self, origin: Origin, target: str) -> CacheKey | None:
        """None if a target is invalid, or leads to another host or service."""
        key = self._services.key_of(text) if (text := self._services.text_of(target)) else None
        return key if key and key.service.name == origin.service.name else None
