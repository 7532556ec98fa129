"""Measures the processor time that a server needs for each viewer."""

import asyncio
import time
from collections.abc import Callable, Iterable
from contextlib import aclosing, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

import psutil
import uvloop

from edge.net.machine import allow_open_files
from loadtest.checks.bench.servers.paced_origin import SEGMENT_S
from loadtest.checks.bench.viewers.players import Players, Results

_FEW = 4  # viewers, who keep the stream in the cache
_FEW_S, _SETTLE_S = 3 * SEGMENT_S, 2 * SEGMENT_S
_ARRIVALS_PER_SEGMENT = 400  # more can fill a slow machine, and the node would refuse some


class Server(NamedTuple):
    """A cache with all its processes."""

    url: str
    cache_pid: int  # of nginx or Varnish
    node_pid: int = 0  # of `edge run`
    forwarded: Callable[[], float] = lambda: 0.0  # requests that have reached Python so far
    admin_url: str = ""

    def processes(self) -> list[psutil.Process]:
        """Those of the node and of the cache."""
        return [*processes_of(self.node_pid), *processes_of(self.cache_pid)]


@dataclass(frozen=True, slots=True)
class Audience:
    """Who watches during a measurement."""

    url: Callable[[str], str]  # of a player's multivariant playlist, given that of the server
    viewers: int  # with `joins`: new ones in each second
    seconds: int = 12
    sends_cmcd: bool = True
    joins: bool = False  # viewers leave after their first segments
    tracks: str = "va"  # see `Players`; with a single track, costs are those of two viewers


class Cost(NamedTuple):
    """Microseconds of processor time for a second of one viewer, or for a session, on top of that for few viewers."""

    main_us: float
    workers_us: float
    cache_us: float
    idle_main_us: float  # in each second, with few viewers
    units: float  # viewers, or sessions in each second
    forwarded_share: float  # of the requests
    results: Results
    memory_bytes: int  # of a node and its nginx at the end, else 0; shared pages count once
    requests: int  # of all players, from the beginning to the end

    @property
    def all_us(self) -> float:
        """Of all processes."""
        return self.main_us + self.workers_us + self.cache_us


def measure(server: Server, audience: Audience) -> Cost:
    """Let an audience watch.

    Raises:
        RuntimeError: requests have failed, so that the figures would be wrong.
    """
    allow_open_files()
    cost = uvloop.run(_measure(server, audience))
    if failed := cost.results.failures + cost.results.refused:
        raise RuntimeError(f"{server.url}: requests have failed: {dict(failed)}")
    return cost


def processes_of(pid: int) -> list[psutil.Process]:
    """A process and its descendants; none for 0."""
    return [psutil.Process(pid), *psutil.Process(pid).children(recursive=True)] if pid else []


def used_us(processes: Iterable[psutil.Process]) -> float:
    """Processor time so far. psutil has it only in steps of 10 ms."""
    total_ns = 0
    for process in processes:
        for file in Path(f"/proc/{process.pid}/task").glob("*/schedstat"):
            with suppress(OSError):  # the thread has ended
                total_ns += int(file.read_text().split()[0])
    return total_ns / 1000


async def _measure(server: Server, audience: Audience) -> Cost:
    first_url = audience.url(server.url)
    few = Players(lambda: first_url, sends_cmcd=audience.sends_cmcd)
    many = Players(
        lambda: audience.url(server.url),
        sends_cmcd=audience.sends_cmcd,
        leave_at_once=audience.joins,
        tracks=audience.tracks,
    )
    async with aclosing(few), aclosing(many), asyncio.TaskGroup() as tasks:
        await few.add(_FEW, SEGMENT_S)
        await asyncio.sleep(_SETTLE_S)
        before = await _rates(server, few, _FEW_S)
        if audience.joins:
            arrival_s = audience.seconds + 2 * _SETTLE_S
            tasks.create_task(many.add(audience.viewers * arrival_s, arrival_s))
        else:
            await many.add(audience.viewers, SEGMENT_S * max(2, audience.viewers // _ARRIVALS_PER_SEGMENT))
        await asyncio.sleep(_SETTLE_S)
        many.results.part_delays_s.clear()
        during = await _rates(server, many, audience.seconds)
        processes = server.processes() if server.node_pid else []
        memory_bytes = sum(one.memory_full_info().pss for one in processes)
    units = during.sessions if audience.joins else during.played_s
    main, workers, cache = (
        max(0.0, more - less) / units for more, less in zip(during.us, before.us, strict=True)
    )
    forwarded_share = during.forwarded / during.requests
    requests = few.requests + many.requests
    return Cost(
        main, workers, cache, before.us[0], units, forwarded_share, many.results, memory_bytes, requests
    )


class _Rates(NamedTuple):
    us: list[float]  # of the main process, its workers, and the cache
    forwarded: float
    requests: float
    sessions: float
    played_s: float


async def _rates(server: Server, players: Players, seconds: float) -> _Rates:
    """What happens in each second."""

    def of_server() -> list[float]:
        node = processes_of(server.node_pid)
        return [used_us(node[:1]), used_us(node[1:]), used_us(processes_of(server.cache_pid))]

    def of_players() -> list[float]:
        return [players.requests, players.results.sessions, players.results.played_s]

    # A scrape of the metrics takes time of the main process, so it is outside of the interval.
    forwarded = await asyncio.to_thread(server.forwarded)
    began, before = time.monotonic(), [*of_server(), *of_players()]
    await asyncio.sleep(seconds)
    seconds, after = time.monotonic() - began, [*of_server(), *of_players()]
    forwarded = await asyncio.to_thread(server.forwarded) - forwarded
    rates = [(end - start) / seconds for start, end in zip(before, after, strict=True)]
    return _Rates(rates[:3], forwarded / seconds, *rates[3:])
