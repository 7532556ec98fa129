"""Players for the streams of `paced_origin`, each with its own address, connections, session and token."""

import asyncio
import itertools
import math
import random
import re
import time
import uuid
from collections import Counter, deque
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from urllib.parse import quote, urljoin

import orjson

from loadtest.checks.bench.servers.paced_origin import FILM_SEGMENTS, PART_S, PARTS, SEGMENT_S
from loadtest.checks.bench.viewers.client import Client, TlsClient

_BUFFER_S = 3 * SEGMENT_S  # a segment that arrives so long after it was published stalls its player
_HOLD_BACK_S = 3 * PART_S  # the same for a part
_RESPONSES_MAX = 100_000
_RETRY_S = 1.0
_AUDIO, _VIDEO = re.compile(rb'TYPE=AUDIO.*URI="(.+?)"'), re.compile(rb"STREAM-INF.*\n(.+)")
_STEERING, _INIT = re.compile(rb'SERVER-URI="(.+?)"'), re.compile(rb'MAP:URI="(.+?)"')
_SEGMENT = re.compile(rb"(?m)^([^#\n]*segment-(\d+).*)")
_PART = re.compile(rb'X-PART:.*URI="(.*part-(\d+).*)"')
_RANGE = re.compile(rb"BYTERANGE:(\d+)@(\d+)\n(.+)")
_TIMELINE = re.compile(rb'(?s)startNumber="(\d+)".*? r="(\d+)"')
_numbers = itertools.count(1)


@dataclass(slots=True)
class Results:
    """What a group of players has done since it began."""

    arrivals: int = 0
    sessions: int = 0  # that were admitted
    played_s: float = 0.0  # of media that arrived in time
    stalls: int = 0  # segments or parts that came too late or never
    refused: Counter[str] = field(default_factory=Counter)  # sessions, by reason
    failures: Counter[str] = field(default_factory=Counter)  # requests during a session, by reason
    part_delays_s: list[float] = field(default_factory=list)  # from publication to arrival
    hosts: Counter[str] = field(default_factory=Counter)  # sessions by where their playlist came from
    responses_s: deque[float] = field(default_factory=lambda: deque(maxlen=_RESPONSES_MAX))  # with retries
    # Viewers are added to the rest when they leave.
    smooth: int = 0  # viewers who have played all their live tracks without a stall
    answers_s: list[float] = field(default_factory=list)  # waits for a first answer: 200, a redirect or 503
    unanswered_s: list[float] = field(default_factory=list)  # waits that ended in any other way

    @property
    def smooth_percent(self) -> float:
        """The share of all who arrived that were admitted and played without a stall."""
        return 100 * self.smooth / self.arrivals


class Players:
    """A group of players.

    Args:
        url: gives the address of the multivariant playlist for each player.
        sends_cmcd: whether their queries have CMCD data.
        leave_at_once: they leave after their first segments.
        tracks: that they play; v for video, a for audio.
        ca_file: for URLs with https.
    """

    def __init__(
        self,
        url: Callable[[], str],
        *,
        sends_cmcd: bool = True,
        leave_at_once: bool = False,
        tracks: str = "va",
        ca_file: Path | None = None,
    ) -> None:
        self._ca_file = ca_file
        self.results = Results()
        self._url, self._sends_cmcd, self._leave_at_once = url, sends_cmcd, leave_at_once
        self._sessions: dict[asyncio.Task[None], Client] = {}
        self._tracks, self._past_requests = tracks, 0

    @property
    def requests(self) -> int:
        """How many were sent."""
        return self._past_requests + sum(client.requests for client in self._sessions.values())

    async def add(self, count: int, within_s: float) -> None:
        """Start players at even intervals."""
        began = time.monotonic()
        for started in range(count):
            # Even a sleep of 0 s takes a turn of the event loop, so a busy loop would lower the rate.
            if (wait_s := began + within_s * started / count - time.monotonic()) > 0:
                await asyncio.sleep(wait_s)
            number = next(_numbers)
            address = f"127.1.{number // 254 % 256}.{1 + number % 254}"
            client = TlsClient(address, self._ca_file) if self._ca_file else Client(address)
            session = _Session(client, self.results, self._sends_cmcd, self._leave_at_once)
            task = asyncio.create_task(session.watch(self._url(), self._tracks))
            self._sessions[task] = client
            task.add_done_callback(self._on_end)

    async def aclose(self) -> None:
        """End all sessions."""
        for task in self._sessions:
            task.cancel()
        await asyncio.gather(*self._sessions, return_exceptions=True)

    def _on_end(self, task: asyncio.Task[None]) -> None:
        client = self._sessions.pop(task)
        client.close()
        self._past_requests += client.requests
        if not task.cancelled():
            task.result()


class _Session:
    def __init__(self, client: Client, results: Results, sends_cmcd: bool, leaves: bool) -> None:
        self._client, self._results, self._leaves = client, results, leaves
        common = f'mtp={random.randrange(20, 300)}00,ot={{}},sf=h,sid="{uuid.uuid4()}",st=l'
        self._cmcd = {
            kind: f"CMCD={quote(('' if kind == 'm' else 'bl=5900,br=800,d=2000,') + common.format(kind))}"
            for kind in ("mva" if sends_cmcd else "")
        }
        self._due_at: dict[str, float] = {}  # by tracks, when their next segment or part is late
        self._played_tracks: set[str] = set()
        self._has_stalled = False

    async def watch(self, url: str, tracks: str) -> None:
        began = time.monotonic()
        self._results.arrivals += 1
        try:
            await self._watch(url, tracks)
        finally:
            status, answered_at = self._client.first_answer or (0, time.monotonic())
            is_answer = 200 <= status < 400 or status == 503
            (self._results.answers_s if is_answer else self._results.unanswered_s).append(answered_at - began)
            for due_at in self._due_at.values():
                self._count_stalls(max(0, math.ceil((time.time() - due_at) / SEGMENT_S)))
            self._results.smooth += self._played_tracks == set(tracks) and not self._has_stalled

    def _count_stalls(self, count: int) -> None:
        self._results.stalls += count
        self._has_stalled |= count > 0

    async def _watch(self, url: str, tracks: str) -> None:
        try:
            url, body = await self._get(url)
        except OSError as error:
            self._results.refused[str(error)] += 1
            return
        self._results.sessions += 1
        self._results.hosts[url.split("/")[2]] += 1
        if body.startswith(b"<MPD"):
            await self._play_segments(url, tracks, body)
            return
        async with asyncio.TaskGroup() as tasks:
            for kind in tracks:
                pattern = _VIDEO if kind == "v" else _AUDIO
                tasks.create_task(self._play(_resolve(url, pattern.findall(body)[0]), kind))
            if found := _STEERING.search(body):
                tasks.create_task(self._steer(_resolve(url, found[1])))

    async def _get(self, url: str, kind: str = "m", fields: str = "") -> tuple[str, bytes]:
        if cmcd := self._cmcd.get(kind):
            url += f"{'&' if '?' in url else '?'}{cmcd}"
        return await self._client.get(url, fields, keeps_body=kind in "ms")

    async def _load(self, url: str, kind: str = "m", fields: str = "") -> bytes:
        """The body at a URL, after any number of attempts."""
        began = time.monotonic()
        while True:
            try:
                _, body = await self._get(url, kind, fields)
            except OSError as error:
                self._results.failures[str(error)] += 1
            else:
                self._results.responses_s.append(time.monotonic() - began)
                return body
            await asyncio.sleep(_RETRY_S)

    async def _steer(self, url: str) -> None:
        share = random.random()  # so that the first minute is like any other
        while True:
            manifest = orjson.loads(await self._load(f"{url}?_HLS_pathway=.&_HLS_throughput=4000000", "s"))
            if self._leaves:
                return
            await asyncio.sleep(share * manifest["TTL"])
            url, share = manifest["RELOAD-URI"], 1.0

    async def _play(self, url: str, kind: str) -> None:
        playlist = await self._load(url)
        if b"ENDLIST" in playlist:
            await self._play_ranges(url, kind, _RANGE.findall(playlist))
            return
        await self._load(_resolve(url, _INIT.findall(playlist)[0]), kind)
        await (self._play_parts if b"X-PART" in playlist else self._play_segments)(url, kind, playlist)

    async def _play_segments(self, url: str, kinds: str, playlist: bytes) -> None:
        last, reload_at = max(_segments(playlist, kinds)) - 1, time.monotonic()
        late_s = max(0.0, time.time() - (last + 2) * SEGMENT_S)  # a player begins at the edge that it sees
        self._due_at[kinds] = (last + 1) * SEGMENT_S + late_s + _BUFFER_S
        while True:
            new = {number: uris for number, uris in _segments(playlist, kinds).items() if number > last}
            for number, uris in new.items():
                for kind, uri in zip(kinds, uris, strict=True):
                    await self._load(_resolve(url, uri), kind)
                due_at = number * SEGMENT_S + late_s + _BUFFER_S
                is_in_time = time.time() < due_at
                self._count_stalls(number - last - is_in_time)
                self._due_at[kinds] = due_at + SEGMENT_S
                self._played_tracks.update(kinds)
                self._results.played_s += is_in_time * SEGMENT_S * len(kinds) / 2  # of two tracks
                last = number
            if self._leaves:
                del self._due_at[kinds]
                return
            reload_at = max(time.monotonic(), reload_at + (SEGMENT_S if new else SEGMENT_S / 2))
            await asyncio.sleep(reload_at - time.monotonic())
            playlist = await self._load(url)

    async def _play_parts(self, url: str, kind: str, playlist: bytes) -> None:
        last = int(_PART.findall(playlist)[-1][1])
        late_s = max(0.0, time.time() - (last + 2) * PART_S)  # as for segments
        while True:
            directives = "_HLS_msn={}&_HLS_part={}".format(*divmod(last + 1, PARTS))
            playlist = await self._load(f"{url}{'&' if '?' in url else '?'}{directives}")
            for uri, number in _PART.findall(playlist):
                if int(number) > last:
                    await self._load(_resolve(url, uri), kind)
                    due_at = (int(number) + 1) * PART_S + late_s + _HOLD_BACK_S
                    self._count_stalls(int(number) - last - (time.time() < due_at))
                    self._due_at[kind] = due_at + PART_S
                    self._played_tracks.add(kind)
                    last = int(number)
                    self._results.part_delays_s.append(time.time() - (last + 1) * PART_S)
                    self._results.played_s += PART_S / 2

    async def _play_ranges(self, url: str, kind: str, ranges: list[tuple[bytes, bytes, bytes]]) -> None:
        began, start = time.monotonic(), random.randrange(FILM_SEGMENTS)
        for played in itertools.count():
            size, first, uri = ranges[(start + played) % len(ranges)]
            await self._load(
                _resolve(url, uri), kind, f"Range: bytes={int(first)}-{int(first) + int(size) - 1}\r\n"
            )
            self._results.played_s += SEGMENT_S / 2
            await asyncio.sleep(max(0.0, began + (played + 1) * SEGMENT_S - time.monotonic()))


def _segments(playlist: bytes, kinds: str) -> dict[int, list[bytes]]:
    """By number, the URI of a media playlist's segment, or those of an MPD for some tracks."""
    if not playlist.startswith(b"<MPD"):
        return {int(number): [uri] for uri, number in _SEGMENT.findall(playlist)}
    first, more = map(int, _TIMELINE.findall(playlist)[0])
    folders = [b"video" if kind == "v" else b"audio" for kind in kinds]
    numbers = range(first, first + more + 1)
    return {number: [b"%b/segment-%d.m4s" % (one, number) for one in folders] for number in numbers}


def _resolve(base: str, uri: bytes) -> str:
    text = uri.decode()
    if "/" in text:
        return urljoin(base, text)
    return (
        f"{base.partition('?')[0].rpartition('/')[0]}/{text}"  # `urljoin` would take as long as the request
    )
