"""Tells other processes what follows from a playlist, before any viewer gets it.

The owner of a segment has to know whether a playlist lists it, and at which origin. If the two are in different
folders, that may be another worker. And nginx has to forget the objects that a playlist shows to be outdated.
"""

import asyncio
import time

import msgspec

from edge.cache.fill import FillResult
from edge.cache.upstream.fetch import Fetch
from edge.http.keys import linked_target, path_of
from edge.http.response import Lifetime, StoredResponse
from edge.nginx.workers.cache import WorkerCache
from edge.nginx.workers.channel import Channel
from edge.nginx.workers.client import Clients
from edge.nginx.workers.messages import NewContent, Restart
from edge.nginx.workers.replies import HEAD_END
from edge.playlists.dash import Mpd
from edge.playlists.hls import MediaPlaylist, MultivariantPlaylist
from edge.playlists.parse import Playlist, needed_part, parse_playlist

METHOD = b"PLAYLIST "  # of the request to another worker, followed by the size of its body
_WAIT_S = 0.75  # for other processes; a little longer than they wait for the newest segment
_LATEST = 64  # segments of a live playlist
_SENDING_MAX = 4096


class _Version(msgspec.Struct, array_like=True):
    """A playlist that a worker has filled."""

    target: str
    body: bytes
    origin: str
    stream: str
    forwarded: dict[str, str | None]
    is_stored: bool


class PlaylistExchange:
    """Sends and receives playlists.

    Args:
        part: this worker's cache.
        clients: for the other workers.
        main: the main process.
    """

    def __init__(self, part: WorkerCache, clients: Clients, main: Channel) -> None:
        self._part, self._cache, self._clients, self._main = part, part.cache, clients, main
        self._cache.fills.on_playlist = self._on_filled
        self._cache.on_new_content = lambda purge: self._tell_main(NewContent(purge))
        self._cache.streams.announce_restart = lambda purge: self._tell_main(Restart(purge))
        self._purging: set[asyncio.Task[None]] = set()
        self._sending: dict[asyncio.Task[None], str] = {}  # with the target
        self.errors = 0

    async def wait(self, target: str) -> None:
        """Wait a moment until the other processes have acted on a playlist."""
        if tasks := [*self._purging, *(task for task, sent in self._sending.items() if sent == target)]:
            await asyncio.wait(tasks, timeout=_WAIT_S)

    async def receive(self, message: bytes) -> None:
        """Act on a playlist of another worker."""
        version, cache = msgspec.msgpack.decode(message, type=_Version), self._cache
        key = cache.services.key_of(version.target)
        stored = StoredResponse(
            key.text, 200, {}, version.body, "", "", time.monotonic(), 0.0, Lifetime(0.0),
            playlist=parse_playlist(version.body), origin=version.origin,
        )  # fmt: skip
        cache.streams.on_name(key.path, version.stream)
        cache.fills.learn(Fetch(key, version.forwarded), FillResult(stored, 200, version.is_stored))
        self._part.caps.learn(key.target, stored)
        await cache.fills.wait_for_newest(key.target)
        await self.wait("")

    def close(self) -> None:
        """Send nothing more."""
        for task in (*self._purging, *self._sending):
            task.cancel()

    def _tell_main(self, call: NewContent | Restart) -> None:
        task = asyncio.create_task(self._main.call(call, _WAIT_S))
        self._purging.add(task)
        task.add_done_callback(self._purging.discard)

    def _on_filled(self, fetch: Fetch, result: FillResult) -> None:
        key, stored = fetch.key, result.response
        snapshot = self._part.snapshot
        names_streams = isinstance(stored.playlist, MultivariantPlaylist) and len(snapshot.shares) > 1
        if names_streams or (snapshot.policy.shed_recorded and self._cache.live.is_recording(key.target)):
            self._part.report_now()  # another process needs that for the viewer's next request
        others = self._owners_of_media(key.target, stored.playlist) - {self._part.number}
        if not (others and isinstance(stored.body, bytes)):
            return
        stream = self._cache.streams.name_of(key.path)
        version = _Version(
            key.target, needed_part(stored.body), stored.origin, stream, dict(fetch.forwarded), result.stored
        )
        message = msgspec.msgpack.encode(version)
        for worker in others:
            if len(self._sending) >= _SENDING_MAX:
                self.errors += 1
                continue
            task = asyncio.create_task(self._send(worker, message))
            self._sending[task] = key.target
            task.add_done_callback(self._sending.pop)

    async def _send(self, worker: int, message: bytes) -> None:
        await self.wait("")  # or it might prefetch a segment just before the purge
        request = b"%b%d%b%b" % (METHOD, len(message), HEAD_END, message)
        reply = await self._clients.worker(worker).request(request)
        self.errors += reply is None

    def _owners_of_media(self, target: str, playlist: Playlist | None) -> set[int]:
        owners = len(self._part.snapshot.shares)
        if isinstance(playlist, Mpd):  # its templates may lead to any folder below it
            return set(range(owners)) if playlist.live and not playlist.is_patch else set()
        if owners == 1 or not isinstance(playlist, MediaPlaylist):
            return set()
        segments = playlist.segments if playlist.ended else playlist.segments[-_LATEST:]
        parts = playlist.parts + (segments[-1].parts if segments else ())
        uris = [one.uri for one in segments + parts + playlist.init_sections]
        uris += [one.text("URI") for one in playlist.keys[-_LATEST:] + playlist.preload_hints]
        by_folder = {uri[: path_of(uri).rfind("/") + 1]: uri for uri in uris}
        return {self._part.worker_of(linked_target(target, uri)) for uri in by_folder.values()}
