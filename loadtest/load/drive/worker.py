"""A worker process: its part of the viewers."""

import asyncio
import gc
import random
import time
from collections import Counter
from dataclasses import dataclass
from multiprocessing.connection import Connection

import uvloop

from edge.net.machine import allow_open_files
from edge.player.access import Access, Ticket
from edge.player.requester import RateLimit, sleep_until
from edge.player.viewer import GC_THRESHOLDS, Viewer, ViewerProfile
from loadtest.load.drive.arrivals import Demand, Session, address_in, create_sessions
from loadtest.load.drive.counters import Counters
from loadtest.load.drive.last_mile import LastMile
from loadtest.load.scenario.schema import Network

READY, FINISH = "ready", "finish"
_LANGUAGES = 64  # more than any stream has
_TIMER_S = 0.02  # whose lateness is measured


@dataclass(frozen=True, slots=True, kw_only=True)
class WorkerSettings:
    """What a worker does."""

    demand: Demand
    places: range  # of the audience
    seed: int
    urls: tuple[str, ...]  # of the stream; each viewer begins with any
    backups: tuple[str, ...]  # for viewers at whom all of these have failed
    access: Access
    zones: tuple[tuple[str, float], ...]  # and their shares; empty: viewers have no city
    rung_shares: tuple[float, ...]
    networks: tuple[Network, ...]  # empty: as fast as this machine
    route: bool
    rate: int  # maximum of requests a second
    media3: float = 0.0  # share of the viewers with its rules
    source_network: str = ""  # in which each session gets an address; empty: all share one


def run_worker(settings: WorkerSettings, pipe: Connection) -> None:
    """Send READY, receive the start time (Unix seconds), then send the counts of each second, and the totals.

    FINISH ends the run early.
    """
    allow_open_files()
    sessions = create_sessions(settings.demand, settings.places, settings.seed)
    gc.freeze()
    gc.set_threshold(*GC_THRESHOLDS)
    try:
        pipe.send(READY)
        start = float(pipe.recv()) - time.time() + time.monotonic()  # reads the clocks after the wait
        with asyncio.Runner(loop_factory=uvloop.new_event_loop) as runner:
            runner.run(_Worker(settings, sessions, start).run(pipe))
    except BrokenPipeError, EOFError, ConnectionError:
        return  # the parent process has ended


class _Worker:
    def __init__(self, settings: WorkerSettings, sessions: list[Session], start: float) -> None:
        self._settings, self._sessions, self._start = settings, sessions, start
        self._counters = Counters(start)
        self._viewers: dict[asyncio.Task[None], Viewer] = {}
        self._error: asyncio.Future[BaseException]

    async def run(self, pipe: Connection) -> None:
        self._error = asyncio.get_running_loop().create_future()
        reporting = asyncio.create_task(self._report(pipe))
        others = asyncio.create_task(self._start_sessions()), asyncio.create_task(self._measure_lateness())
        await asyncio.wait((reporting, self._error), return_when=asyncio.FIRST_COMPLETED)
        tasks = (reporting, *others, *self._viewers)
        for task in tasks:
            task.cancel()
        outcomes = await asyncio.gather(*tasks, return_exceptions=True)
        if self._error.done():
            raise self._error.result()
        for outcome in outcomes:
            if isinstance(outcome, Exception):
                raise outcome
        pipe.send(self._counters.result())
        while pipe.poll():  # closing a pipe with unread messages would discard the totals
            pipe.recv()

    async def _start_sessions(self) -> None:
        limit = RateLimit(self._settings.rate, self._counters)
        for one in self._sessions:
            due = self._start + one.begin_s
            if due > time.monotonic():
                await sleep_until(due)
            rng = random.Random(f"{self._settings.seed}:{one.place}:{one.number}")
            viewer = Viewer(self._profile(one), self._counters, limit, rng, due)
            task = asyncio.create_task(viewer.watch(self._start + one.end_s))
            self._viewers[task] = viewer
            task.add_done_callback(self._on_end)

    def _on_end(self, task: asyncio.Task[None]) -> None:
        self._viewers.pop(task, None)
        if not task.cancelled() and (error := task.exception()) and not self._error.done():
            self._error.set_result(error)  # a bug in `Viewer`

    async def _measure_lateness(self) -> None:
        """Timers that were missed count too, so that a long pause weighs as much as it lasted."""
        due = self._start
        while True:
            await sleep_until(due)
            now = time.monotonic()
            while due <= now:
                self._counters.on_timer(now - due)
                due += _TIMER_S

    async def _report(self, pipe: Connection) -> None:
        """Send the counts of each second when it is over."""
        await sleep_until(self._start)
        second, before, used_s = 0, time.monotonic(), time.process_time()
        while second < self._settings.demand.seconds and not (second and pipe.poll()):
            await sleep_until(
                min(self._start + second + 1, self._start + self._settings.demand.seconds - _TIMER_S)
            )
            now = time.monotonic()
            states = Counter(state for one in self._viewers.values() for state in one.states(now))
            processor = (time.process_time() - used_s) / max(now - before, 1.0)
            pipe.send(self._counters.take_second(second, dict(states), processor))
            second, before, used_s = second + 1, now, time.process_time()

    def _profile(self, session: Session) -> ViewerProfile:
        place = session.place
        settings, rng = self._settings, random.Random(f"{self._settings.seed}:place:{place}")
        names = [name for name, _ in settings.zones]
        zone = rng.choices(names, [share for _, share in settings.zones])[0] if names else ""
        rank = rng.choices(range(len(settings.rung_shares)), settings.rung_shares)[0]
        first = rng.randrange(len(settings.urls))
        urls = settings.urls[first:] + settings.urls[:first] + settings.backups
        screen = (rank, len(settings.rung_shares))
        language, last_mile = rng.randrange(_LANGUAGES), None
        if settings.networks:
            network = rng.choices(settings.networks, [one.share for one in settings.networks])[0]
            last_mile = LastMile(network, rng.uniform(0, 60)).delay_s
        address = ""
        if settings.source_network:
            address = address_in(settings.source_network, place + session.number * settings.demand.viewers)
        ticket = Ticket(settings.access, place, zone, address)
        player = "Media3" if rng.random() < settings.media3 else "hls.js"
        return ViewerProfile(urls, ticket, settings.route, screen, language, last_mile, player=player)
