"""A simulated viewer who behaves like a player: asks for a node, follows playlists and fetches every segment once.

Each has a CMCD session id (CTA-5004), a zone, a video bitrate and a language. A viewer follows redirects of playlists
and stays at the new node; if its node fails, it asks another one. All viewers share one connection pool.
"""

import asyncio
import random
import time
from bisect import bisect_right
from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass, field
from urllib.parse import quote

import aiohttp
from yarl import URL

from edge.demo.cmcd import PlayerState, cmcd_query
from edge.demo.player import (
    START_BEHIND,
    MediaPlaylist,
    PlaybackClock,
    PlaybackError,
    Renditions,
    Throughput,
    parse_media,
    parse_variants,
    read_cap_kbps,
    resolve_url,
)
from edge.model import Address

SESSION_MEAN_S = 120.0  # then the viewer is replaced by a new one
SESSION_MIN_S = 10.0
BODY_MAX_BYTES = 8 * 1024 * 1024
STALE_AFTER = 4  # target durations without a new segment, after which the stream counts as stalled
_ROUTE_TIMEOUT = aiohttp.ClientTimeout(total=2)
_BACKOFF_MIN_S = 0.1
_BACKOFF_MAX_S = 2.0
_ROUTE_TRIES = 4
PLAYLIST_EVERY_MIN_S = 0.1  # time between two playlist requests, even if late
# Most watch on phones: half of the viewers want only the lowest bitrate, 80% at most the second, 95% the third.
_SCREENS = (0.5, 0.8, 0.95)
_REFUSED = "status 404"  # the answer for playlists of renditions that a node has withdrawn


@dataclass(frozen=True, slots=True, kw_only=True)
class ViewerSettings:
    """Options of the simulated viewers."""

    nodes: tuple[tuple[str, str], ...]  # zone and public URL of each node
    viewers: int
    seed: int = 1
    arrive_s: float = 15.0  # 0: all at once
    path: str = "/live/main.m3u8"
    shares: Mapping[str, float] = field(default_factory=dict)  # of the viewers by zone; empty: equal shares
    match_url: str = ""  # says how many of `viewers` watch at the moment; empty: all, after `arrive_s`
    # Where to connect in place of the HOST:PORT of a URL, for addresses that only the user's machine can reach.
    connect_to: Mapping[str, Address] = field(default_factory=dict)


@dataclass(slots=True)
class ViewerCounts:
    """Totals over all viewers."""

    watching: int = 0
    requests: int = 0
    received_bytes: int = 0
    segments: int = 0
    sessions: int = 0
    rerouted: int = 0
    stalls: int = 0  # segments that arrived after their play time
    skipped: int = 0  # segments that left the playlist before the viewer fetched them
    capped: int = 0  # times that a node capped or refused a rendition, and the viewer changed to a lower one
    failures: Counter[str] = field(default_factory=Counter)  # by reason, a fixed set
    # Viewers at a node of another zone, by both zones: "pune delhi" counts viewers in pune who watch from delhi.
    elsewhere: Counter[str] = field(default_factory=Counter)


@dataclass(frozen=True, slots=True)
class ViewerContext:
    """Shared by all viewers."""

    settings: ViewerSettings
    session: aiohttp.ClientSession
    counts: ViewerCounts


class Viewer:
    """One viewer.

    Args:
        zone: its location.
        context: nodes, HTTP session and counters.
        rng: its own random numbers.
    """

    def __init__(self, zone: str, context: ViewerContext, rng: random.Random) -> None:
        self.segments = 0
        self._zone = zone
        self._settings, self._session, self._counts = context.settings, context.session, context.counts
        self._rng = rng
        self._sid = ""
        self._zones = {url: zone for zone, url in self._settings.nodes}
        self._node = ""  # base URL of the current node, avoided after a failure
        self._screen = rng.random()
        self._throughput = Throughput()
        self._cap_kbps: int | None = None  # as the last playlist has said
        self._playback: PlaybackClock | None = None  # None before playback begins
        self._starved = False  # whether playback was interrupted since the last report

    async def run(self) -> None:
        """Watch one session after another until cancelled."""
        while True:
            self._sid = f"{self._rng.getrandbits(64):016x}"
            self._counts.sessions += 1
            self._counts.watching += 1
            try:
                async with asyncio.timeout(SESSION_MIN_S + self._rng.expovariate(1 / SESSION_MEAN_S)):
                    await self._watch()
            except TimeoutError:
                pass  # the session is over
            finally:
                self._counts.watching -= 1
                self._set_node("")

    async def _watch(self) -> None:
        pause_s = _BACKOFF_MIN_S
        while True:
            before = self.segments
            try:
                await self._play(await self._route())
            except PlaybackError as error:
                self._counts.failures[str(error)] += 1
                self._counts.rerouted += 1
            if self.segments > before:  # playback worked for a while, so retry quickly
                pause_s = _BACKOFF_MIN_S
            await asyncio.sleep(pause_s * self._rng.uniform(0.5, 1.5))
            pause_s = min(_BACKOFF_MAX_S, 2 * pause_s)

    async def _route(self) -> str:
        """Ask for a node to play from: first nodes of the own zone, then others, a failed node last."""
        nodes = list(self._settings.nodes)
        self._rng.shuffle(nodes)
        nodes.sort(key=lambda node: (node[1] == self._node, node[0] != self._zone))
        query = f"/v1/route?path={quote(self._settings.path)}&zone={quote(self._zone)}&{self._cmcd('m')}"
        for _, node in nodes[:_ROUTE_TRIES]:
            self._counts.requests += 1
            try:
                async with self._session.get(
                    URL(node + query, encoded=True), allow_redirects=False, timeout=_ROUTE_TIMEOUT
                ) as response:
                    if response.status == 302 and "Location" in response.headers:
                        return str(
                            URL(response.headers["Location"], encoded=True).without_query_params("CMCD")
                        )
                    self._counts.failures["route refused"] += 1
            except (aiohttp.ClientError, TimeoutError, OSError):
                self._counts.failures["route unreachable"] += 1
        raise PlaybackError("no route")

    async def _play(self, url: str) -> None:
        """Play from the node at `url` until something fails."""
        self._playback = None
        self._set_node(_base(url))
        url, body = await self._get(url, "m")
        variants = parse_variants(body)
        videos = tuple(resolve_url(url, uri) for uri in variants.videos)
        wanted = min(bisect_right(_SCREENS, self._screen), len(videos) - 1)
        tracks = [TrackState("v", Renditions(videos, wanted, variants.kbps))]
        if variants.audios:
            audio = resolve_url(url, self._rng.choice(variants.audios))
            tracks.append(TrackState("a", Renditions((audio,), 0)))
        for track in tracks:
            playlist = await self._get_playlist(track)
            track.last = max(playlist.newest - START_BEHIND, playlist.first - 1)
            await self._fetch_new(track, playlist)
        self._playback = PlaybackClock(tracks[0].target_s)
        self._playback.start(min(track.last for track in tracks) - START_BEHIND + 1, time.monotonic())
        due = time.monotonic()
        while True:
            due = max(due + tracks[0].target_s, time.monotonic() + PLAYLIST_EVERY_MIN_S)
            await asyncio.sleep(due - time.monotonic())
            for track in tracks:
                await self._fetch_new(track, await self._get_playlist(track))
                if time.monotonic() - track.fresh_at > STALE_AFTER * track.target_s:
                    raise PlaybackError("stream stalled")

    async def _get_playlist(self, track: "TrackState") -> MediaPlaylist:
        """The playlist of the rendition to play now, and its initialization section after a change.

        The viewer stays within the node's bitrate cap. If the node refuses a rendition, they avoid it for some time.
        """
        while True:
            now = time.monotonic()
            index = track.renditions.choose(now, self._cap_kbps)
            self._counts.capped += index < min(track.index, track.renditions.choose(now))
            if changed := index != track.index:
                track.url, track.index = track.renditions.urls[index], index
                track.kbps = track.renditions.kbps[index] if track.renditions.kbps else None
            try:
                track.url, body = await self._get(track.url, "m")
            except PlaybackError as error:
                if str(error) != _REFUSED or not index:
                    raise
                track.renditions.refuse(index, time.monotonic())
                self._counts.capped += 1
                continue
            playlist = parse_media(body)
            track.target_s = playlist.target_s
            if changed and playlist.init:
                await self._get(resolve_url(track.url, playlist.init), "i")
            return playlist

    async def _fetch_new(self, track: "TrackState", playlist: MediaPlaylist) -> None:
        """Fetch all segments that are new since the last playlist."""
        self._counts.skipped += max(0, playlist.first - track.last - 1)
        for number, uri in playlist.after(track.last):
            begun = time.monotonic()
            _, body = await self._get(resolve_url(track.url, uri), track.kind, track)
            if not body:
                raise PlaybackError("empty segment")
            track.last, track.fresh_at = number, time.monotonic()
            if track.kind == "v":
                self._throughput.add(len(body), track.fresh_at - begun)
            self.segments += 1
            self._counts.segments += 1
            if self._playback and self._playback.on_segment(number, track.fresh_at):
                self._counts.stalls += 1
                self._starved = True

    async def _get(self, url: str, kind: str, track: "TrackState | None" = None) -> tuple[str, bytes]:
        """Fetch `url`, whose CMCD object type is `kind`; returns its final address after redirects, and the body."""
        self._counts.requests += 1
        url_with_cmcd = f"{url}{'&' if '?' in url else '?'}{self._cmcd(kind, track)}"
        try:
            async with self._session.get(URL(url_with_cmcd, encoded=True)) as response:
                if response.status != 200:
                    raise PlaybackError(f"status {response.status}")
                if response.content_length is None or response.content_length > BODY_MAX_BYTES:
                    raise PlaybackError("too large")
                body = await response.read()
        except TimeoutError:
            raise PlaybackError("timeout") from None
        except (aiohttp.ClientError, OSError):
            raise PlaybackError("connection") from None
        self._counts.received_bytes += len(body)
        if kind == "m":
            self._cap_kbps = read_cap_kbps(response.headers)
        if response.history and kind == "m":
            url = str(response.url.without_query_params("CMCD"))
            self._set_node(_base(url))
        return url, body

    def _set_node(self, node: str) -> None:
        """Remember the current node, so that it is tried last after a failure, and count it if it is elsewhere."""
        for url, change in ((self._node, -1), (node, 1)):
            if (zone := self._zones.get(url, self._zone)) != self._zone:
                self._counts.elsewhere[f"{self._zone} {zone}"] += change
        self._node = node

    def _cmcd(self, kind: str, track: "TrackState | None" = None) -> str:
        """What the player reports with a request for an object of this type."""
        starved, playback, buffer_s = self._starved, self._playback, None
        if track and playback:
            buffer_s, self._starved = playback.buffer_s(track.last, time.monotonic()), False
        kbps = track.kbps if track else None
        state = PlayerState(
            self._sid,
            kind,
            starved and track is not None,
            playback is None,
            kbps,
            buffer_s,
            self._throughput.kbps,
        )
        return cmcd_query(state)


@dataclass(slots=True)
class TrackState:
    """A track that a viewer plays."""

    kind: str  # CMCD object type: v, a
    renditions: Renditions
    index: int = -1  # of the present rendition
    kbps: float | None = None  # its bitrate
    url: str = ""  # of its playlist
    last: int = 0  # media sequence number of the last segment fetched
    target_s: float = 0.0
    fresh_at: float = field(default_factory=time.monotonic)  # when the last segment arrived


def _base(url: str) -> str:
    """The URL of the node that an address belongs to."""
    return resolve_url(url, "/").rstrip("/")
