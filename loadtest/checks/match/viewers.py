"""The players of one city: a process on their host, which `python -m loadtest.checks.match.viewers` starts.

It reads an `Arrival` or a `Departure` from each line of its input, and writes `News` twice a second.
"""

import asyncio
import gc
import random
import sys
import time
from dataclasses import dataclass

import msgspec
import uvloop

from edge.net.machine import allow_open_files
from edge.player.access import Access, Ticket
from edge.player.counts import Counts
from edge.player.viewer import GC_THRESHOLDS, Viewer, ViewerProfile

_NEWS_EVERY_S = 0.5
_SLOW_S = 1.5  # requests that take longer are logged


class Arrival(msgspec.Struct, frozen=True, kw_only=True, tag=True):
    """A new session."""

    number: int
    url: str
    access: Access
    address: str
    screen: tuple[int, int]
    language: int
    player: str
    seconds: float


class Departure(msgspec.Struct, frozen=True, tag=True):
    """A session ends early."""

    number: int


class News(msgspec.Struct):
    """What has happened since the last news. Sessions are named by their numbers."""

    watching: int = 0
    watched_s: float = 0.0
    stalled_s: float = 0.0
    received_bytes: int = 0
    hosts: dict[int, str] = {}  # of those who play from another one now
    failed_requests: list[str] = []
    problems: list[tuple[int, str]] = []
    ended: list[int] = []


class _SessionCounts(Counts):
    def __init__(self, arrival: Arrival, failed_requests: list[str]) -> None:
        super().__init__()
        self._name = f"{arrival.address} {arrival.player}"
        self._failed_requests = failed_requests

    def on_failure(self, reason: str, due: float) -> None:
        self._failed_requests.append(reason)
        self.log(f"{reason} after {time.monotonic() - due:.1f} s")

    def on_response(self, kind: str, seconds: float) -> None:
        if seconds > _SLOW_S:
            self.log(f"{kind} took {seconds:.1f} s")

    def log(self, text: str) -> None:
        sys.stderr.write(f"{time.strftime('%X')} {self._name}: {text}\n")


@dataclass(slots=True)
class _Session:
    viewer: Viewer
    counts: _SessionCounts
    task: asyncio.Task[None]
    host: str = ""
    seen_at: float = 0.0  # while it played
    stalls: int = 0
    stalled_s: float = 0.0


class _Players:
    def __init__(self, group: asyncio.TaskGroup) -> None:
        self._group = group
        self._sessions: dict[int, _Session] = {}
        self._failed_requests: list[str] = []

    def obey(self, command: Arrival | Departure) -> None:
        if isinstance(command, Arrival):
            self._sessions[command.number] = self._begin(command)
        elif command.number in self._sessions:
            self._sessions[command.number].task.cancel()

    async def tell_news(self) -> None:
        while True:
            await asyncio.sleep(_NEWS_EVERY_S)
            news = News(failed_requests=self._failed_requests.copy())
            self._failed_requests.clear()
            for number, session in list(self._sessions.items()):
                news.received_bytes += int(session.counts.counts.pop("bytes", 0))
                if session.task.done():
                    del self._sessions[number]
                    news.ended.append(number)
                else:
                    _observe(number, session, news)
            sys.stdout.buffer.write(msgspec.json.encode(news) + b"\n")
            sys.stdout.buffer.flush()

    def _begin(self, arrival: Arrival) -> _Session:
        ticket = Ticket(arrival.access, arrival.number, address=arrival.address)
        profile = ViewerProfile(
            (arrival.url,), ticket, screen=arrival.screen, language=arrival.language, player=arrival.player
        )
        counts = _SessionCounts(arrival, self._failed_requests)
        now = time.monotonic()
        viewer = Viewer(profile, counts, None, random.Random(arrival.number), now)
        return _Session(viewer, counts, self._group.create_task(viewer.watch(now + arrival.seconds)))


def _observe(number: int, session: _Session, news: News) -> None:
    def add_problem(text: str) -> None:
        session.counts.log(f"{text} at {viewer.host}, after {viewer.segments} segments")
        news.problems.append((number, text))

    viewer = session.viewer
    now = time.monotonic()
    states = set(viewer.states(now))
    if viewer.host != session.host:
        news.hosts[number] = session.host = viewer.host
    if session.counts.counts["gave_up"] or "not_started" in states:
        add_problem("has a fatal error" if "viewers" in states else "does not start")
        session.task.cancel()
    if (playback := viewer.playback) and "viewers" in states:
        news.watching += 1
        news.watched_s += now - (session.seen_at or playback.began or now)
        news.stalled_s += playback.stalled_s(now) - session.stalled_s
        session.seen_at = now
        session.stalled_s = playback.stalled_s(now)
        if playback.stalls > session.stalls:
            session.stalls = playback.stalls
            add_problem("stalls")


async def _main() -> None:
    commands = asyncio.StreamReader()
    await asyncio.get_running_loop().connect_read_pipe(
        lambda: asyncio.StreamReaderProtocol(commands), sys.stdin
    )
    decoder = msgspec.json.Decoder(Arrival | Departure)
    async with asyncio.TaskGroup() as group:
        players = _Players(group)
        group.create_task(players.tell_news())
        async for line in commands:
            players.obey(decoder.decode(line))


if __name__ == "__main__":
    allow_open_files()
    gc.set_threshold(*GC_THRESHOLDS)
    uvloop.run(_main())
