"""Tells other processes what follows from a playlist, before any viewer gets it.

A segment's worker has to know whether a playlist lists it, and at which origin. If the two are in different
folders, that may be another worker. And nginx has to forget the objects that a playlist shows to be outdated.
"""

import asyncio
import time
from dataclasses import dataclass

from edge.cache.fill import FillResult
from edge.cache.upstream.fetch import Fetch
from edge.http.keys import linked_target, path_of
from edge.http.response import Lifetime, StoredResponse
from edge.nginx.workers.cache import WorkerCache
from edge.nginx.workers.channel import Channel
from edge.nginx.workers.counts import Counts
from edge.nginx.workers.links import Links
from edge.nginx.workers.messages import NewContent, NewPlaylist, Restart
from edge.playlists.dash import Mpd
from edge.playlists.hls import MediaPlaylist, MultivariantPlaylist
from edge.playlists.parse import Playlist, needed_part, parse_playlist

_WAIT_S = 0.75  # for other processes
_LATEST = 64  # segments of a live playlist
_SENDING_MAX = 4096


@dataclass(eq=False, repr=False)
class PlaylistExchange:
    """Sends and receives playlists."""

    local: WorkerCache  # this worker's cache
    links: Links  # to the other workers
    main: Channel  # the main process
    counts: Counts  # of this worker

    def __post_init__(self) -> None:
        self._cache = self.local.cache
        self._purging: set[asyncio.Task[None]] = set()
        self._sending: dict[asyncio.Task[None], str] = {}  # with the target

    async def wait(self, target: str) -> None:
        """Wait a moment until the other processes have acted on a playlist."""
        if tasks := [*self._purging, *(task for task, sent in self._sending.items() if sent == target)]:
            await asyncio.wait(tasks, timeout=_WAIT_S)

    async def receive(self, version: NewPlaylist) -> None:
        """Act on a playlist of another worker."""
        cache = self._cache
        key = cache.services.key_of(version.target)
        stored = StoredResponse(
            key.text, 200, {}, version.body, "", version.last_modified, time.monotonic(), 0.0, Lifetime(0.0),
            playlist=parse_playlist(version.body), origin=version.origin,
        )  # fmt: skip
        cache.streams.on_name(key.path, version.stream)
        cache.fills.learn(key, stored)
        self.local.enforcer.learn(key.target, stored)
        await self.wait("")

    def close(self) -> None:
        """Send nothing more."""
        for task in (*self._purging, *self._sending):
            task.cancel()

    def tell_main(self, call: NewContent | Restart) -> None:
        """Let the main process act on a purge of this worker's cache."""
        task = asyncio.create_task(self.main.call(call, _WAIT_S))
        self._purging.add(task)
        task.add_done_callback(self._purging.discard)

    def on_filled(self, fetch: Fetch, result: FillResult) -> None:
        """Send a playlist that was just filled to the workers that have its media."""
        key = fetch.key
        stored = result.response
        snapshot = self.local.snapshot
        names_streams = isinstance(stored.playlist, MultivariantPlaylist) and len(snapshot.shares) > 1
        if names_streams or (snapshot.gate.is_degraded and self._cache.live.is_recording(key.target)):
            self.local.report_now()  # another process needs that for the viewer's next request
        others = self._workers_of_media(key.target, stored.playlist) - {self.local.number}
        if not (others and isinstance(stored.body, bytes)):
            return
        stream = self._cache.streams.name_of(key.path)
        version = NewPlaylist(
            key.target, needed_part(stored.body), stored.origin, stream, stored.last_modified
        )
        for worker in others:
            if len(self._sending) >= _SENDING_MAX:
                self.counts.playlist_errors += 1
                continue
            task = asyncio.create_task(self._send(worker, version))
            self._sending[task] = key.target
            task.add_done_callback(self._sending.pop)

    async def _send(self, worker: int, version: NewPlaylist) -> None:
        await self.wait("")  # or it might fill a segment just before the purge
        if not await self.links.call(worker, version):
            self.counts.playlist_errors += 1

    def _workers_of_media(self, target: str, playlist: Playlist | None) -> set[int]:
        workers = len(self.local.snapshot.shares)
        if isinstance(playlist, Mpd):  # its templates may lead to any folder below it
            return set(range(workers)) if playlist.live and not playlist.is_patch else set()
        if workers == 1 or not isinstance(playlist, MediaPlaylist):
            return set()
        segments = playlist.segments if playlist.ended else playlist.segments[-_LATEST:]
        parts = playlist.parts + (segments[-1].parts if segments else ())
        uris = [media.uri for media in segments + parts + playlist.init_sections]
        uris += [tag.text("URI") for tag in playlist.keys[-_LATEST:] + playlist.preload_hints]
        by_folder = {uri[: path_of(uri).rfind("/") + 1]: uri for uri in uris}
        return {self.local.worker_of(linked_target(target, uri)) for uri in by_folder.values()}
