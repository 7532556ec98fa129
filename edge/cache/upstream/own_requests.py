"""The node's own requests for playlists. They have nothing of a viewer, so they tell how the stream itself is."""

import asyncio

from edge.cache.upstream.fetch import Fetch, UpstreamError
from edge.cache.upstream.origin import Origin
from edge.cache.upstream.streams import Streams
from edge.decide.playlist_watch import PlaylistWatch
from edge.decide.stream_moves import Reason
from edge.decide.timelines import Timeline
from edge.http.keys import linked_target, path_of
from edge.http.services import ServiceIndex
from edge.playlists.dash import Mpd
from edge.playlists.hls import MultivariantPlaylist
from edge.playlists.parse import Playlist
from edge.playlists.timeline import timeline_of

_SHARED_S = 0.25  # after its end, an answer still serves all who ask the same
_ANSWERS_MAX = 1024

_Answer = Playlist | Reason | None  # None: the origin wants credentials, or its answer tells nothing


class OwnRequests:
    """Sends one request at a time for each playlist and origin, however many viewers give a reason."""

    def __init__(self, streams: Streams, services: ServiceIndex) -> None:
        self._streams, self._services = streams, services
        self._answers: dict[tuple[str, str], asyncio.Task[_Answer]] = {}

    async def confirm(self, origin: Origin, name: str, watch: PlaylistWatch) -> None:
        """Tell a watch what other viewers get at an origin at which it is in trouble, if it needs to know."""
        if watch.needs_own_request(name):
            watch.on_own_request(
                name, await self._tune_in(origin, name or origin.pool.ranked(watch.path)[0], watch)
            )

    async def mpds(self, origin: Origin, target: str, *names: str) -> list[Mpd]:
        """The MPD of each of some origins; nothing if one of them has none."""
        answers = await asyncio.gather(*(self._get(origin, name, target) for name in names))
        found = [one for one in answers if isinstance(one, Mpd)]
        return found if len(found) == len(names) else []

    async def close(self) -> None:
        """End all requests."""
        for task in self._answers.values():
            task.cancel()
        await asyncio.gather(*self._answers.values(), return_exceptions=True)

    async def _tune_in(self, origin: Origin, name: str, watch: PlaylistWatch) -> Timeline | Reason | None:
        """Begin at the stream's entry. If that leads nowhere, try the URL that has worked last for another viewer."""
        stream = self._streams.name_of(watch.path)
        answer = await self._get(origin, name, stream)
        if isinstance(answer, MultivariantPlaylist):
            self._streams.on_renditions(stream, answer)
            watch.is_auxiliary = self._streams.is_auxiliary(watch.path)
            listed = (linked_target(stream, one.uri) for one in answer.streams if one.uri)
            target = next((one for one in listed if path_of(one) == watch.path), watch.path)
            answer = await self._get(origin, name, target)
        if answer in (None, Reason.GONE) and (other := self._streams.newest_target(watch)):
            answer = await self._get(origin, name, other)
        return timeline_of(answer) if isinstance(answer, Playlist) else answer

    async def _get(self, origin: Origin, name: str, target: str) -> _Answer:
        if (task := self._answers.get(key := (name, target))) is None:
            if len(self._answers) >= _ANSWERS_MAX:
                return None
            task = self._answers[key] = asyncio.create_task(self._request(origin, name, target))
            task.add_done_callback(lambda done: done.get_loop().call_later(_SHARED_S, self._answers.pop, key))
        return await asyncio.shield(task)

    async def _request(self, origin: Origin, name: str, target: str) -> _Answer:
        if not (text := self._services.text_of(target)):
            return None
        if (key := self._services.key_of(text)).service.name != origin.service.name:
            return None
        try:
            response = await origin.check(Fetch(key), name, even_if_paused=True)
        except UpstreamError:
            return Reason.FAILING
        response.discard()
        return Reason.GONE if response.status in (404, 410) else response.playlist
