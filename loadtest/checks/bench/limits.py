"""`sizing`: finds each figure of docs/sizing.md by running its load under a CPU limit.

A small load shows what one unit costs. Then the load that needs `PLANNED_SHARE` of the limit runs under it. If
anything comes late or fails, a smaller one is tried. The limit holds the processes that the figure is about. It is a
part of a core, plus what these use with hardly any load, because that does not shrink with the machine.
"""

import asyncio
import itertools
import os
import tempfile
import time
from collections.abc import Awaitable, Callable, Iterator
from contextlib import AbstractContextManager, AsyncExitStack, ExitStack, aclosing, closing, contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import NamedTuple

import psutil
import uvloop

from edge.net.machine import allow_open_files
from loadtest.checks.bench.misses import RENDITION_KBPS, VIEWERS_EACH, rendition_numbers
from loadtest.checks.bench.rows import Row
from loadtest.checks.bench.servers.balancer import run_balancer
from loadtest.checks.bench.servers.nginx import create_certificate, same_file_everywhere
from loadtest.checks.bench.servers.paced_origin import AUDIO_SHARE, SEGMENT_S
from loadtest.checks.bench.sizing import BITRATES_KBPS, COLUMNS, CORES, LIMITS, MAIN_CORES, PLANNED_SHARE
from loadtest.checks.bench.viewers.client import Client
from loadtest.checks.bench.viewers.costs import Server, processes_of
from loadtest.checks.bench.viewers.cpu_limit import CpuLimit, Usage, cpu_limit
from loadtest.checks.bench.viewers.nodes import LIVE, PROTECTED, node_server, paced_origin, signing
from loadtest.checks.bench.viewers.paid import paid_server, routed
from loadtest.checks.bench.viewers.players import Players, Results
from loadtest.load.nodes.cluster import FIRST_HOST

_SETTINGS = PROTECTED | {"node.workers": "1"}
_SAMPLE_S = 2 * SEGMENT_S
_RUN_S = 8 * SEGMENT_S
_LAST_SHARE = 0.05  # of the viewers; they arrive under the limit, which shows that the node still admits them
_GROWTH_MAX = 6  # from the small load to the full one; more would follow from noise
_USED_MIN = 0.55  # of the limit
_RETRIES = 2
_SMALLER = 0.75
_CDN = '[[cdns]]\nname = "other"\nurl = "{url}"\nrole = "share"\npercent = 10\n'

# Carries so many units for so many seconds, within a context that it enters when all have arrived.
Carry = Callable[[int, int, AbstractContextManager[object]], Awaitable[Results]]


class Subject(NamedTuple):
    """Running servers, and how to load them."""

    processes: list[psutil.Process]  # that the figure is about
    few: Players | None  # who keep the stream in the cache
    carry: Carry


class Run(NamedTuple):
    """A load that was run under the limit."""

    load: int
    faults: int
    used_share: float  # of the limit
    too_much: int = 0  # a load that had faults before


def viewers(column: str) -> Iterator[Row]:
    """`sizing.viewers`: one of `COLUMNS`, at each bitrate."""
    runs = {}
    for kbps in BITRATES_KBPS[column]:
        small = round(40_000 / (200 + kbps / 5) / (1 if column == "plain" else 1.5))
        runs[f".{kbps}", f"viewers at {kbps:,} kb/s"] = find(partial(_viewers, column, kbps), small, CORES)
    yield from _rows(f"sizing.viewers.{column}", f"{COLUMNS[column]}, on {CORES} cores", runs)


def limit(name: str) -> Iterator[Row]:
    """One of `LIMITS`."""
    kind, _, which = name.partition(".")
    cores = MAIN_CORES if which == "main" else CORES
    if kind == "renditions":
        run = find(partial(_renditions, which), 40, cores)
    else:
        run = find(partial(_sessions, which) if kind == "sessions" else _misses, 30, cores)
    yield from _rows(f"sizing.{name}", f"{LIMITS[name]}, on {cores} cores", {(".load", "load"): run})


def find(set_up: Callable[[], AbstractContextManager[Subject]], small: int, cores: float) -> Run:
    """The first run without a fault, or else the last. Each has new servers."""
    allow_open_files()

    def attempt(load: int) -> Run:
        with cpu_limit() as group, set_up() as subject:
            return uvloop.run(_attempt(subject, group, cores, small, load))

    run = attempt(0)
    for _ in range(_RETRIES):
        if run.faults:
            run = attempt(max(1, int(_SMALLER * run.load)))._replace(too_much=run.load)
    return run


def faults_of(results: Results) -> int:
    """Late segments, failed or refused requests, and viewers who did not play throughout. All have left."""
    failed = results.failures.total() + results.refused.total()
    return max(results.stalls + failed, results.arrivals - results.smooth)


def _rows(id_: str, subject: str, runs: dict[tuple[str, str], Run]) -> Iterator[Row]:
    for (end, what), run in runs.items():
        text = f"{subject}: {what}, with {run.used_share:.0%} of the limit"
        yield Row(id_ + end, f"{text}; {run.too_much} had faults" if run.too_much else text, run.load, "")
    faults = sum(run.faults for run in runs.values())
    yield Row(f"{id_}.faults", f"{subject}: late segments and failed requests", faults, "of them", 0)


@dataclass(slots=True)
class _Meter:
    """Measures the cores that processes use within its context, which may begin with applying a limit."""

    processes: list[psutil.Process]
    before: Callable[[], None] = lambda: None
    cores: float = 0.0

    @contextmanager
    def measuring(self) -> Iterator[None]:
        self.before()
        usage = Usage(self.processes)
        yield
        self.cores = usage.cores()


async def _attempt(subject: Subject, group: CpuLimit, cores: float, small: int, load: int) -> Run:
    """Run `load` under the limit; 0: as much as the `small` load promises, and more if that leaves too much unused."""
    meter = _Meter(subject.processes)

    def planned(measured: int) -> int:
        return round(measured * min(_GROWTH_MAX, PLANNED_SHARE * cores / max(1e-6, meter.cores - idle)))

    async def run_limited(load: int) -> Run:
        meter.before = partial(group.apply, subject.processes, cores + idle)
        results = await subject.carry(load, _RUN_S, meter.measuring())
        group.apply(
            subject.processes, os.process_cpu_count() or 1
        )  # viewers arrive faster than the limit allows
        return Run(load, faults_of(results), meter.cores / (cores + idle))

    async with AsyncExitStack() as stack:
        if subject.few:
            await stack.enter_async_context(aclosing(subject.few))
            await subject.few.add(VIEWERS_EACH, SEGMENT_S / 2)
        await asyncio.sleep(SEGMENT_S / 2)
        with meter.measuring():
            await asyncio.sleep(SEGMENT_S)
        idle = meter.cores
        if load:
            return await run_limited(load)
        await subject.carry(small, _SAMPLE_S, meter.measuring())
        run = await run_limited(planned(small))
        if run.faults or run.used_share > _USED_MIN:
            return run
        larger = await run_limited(planned(run.load))  # each unit costs less at a higher load
        return run._replace(too_much=larger.load) if larger.faults else larger


@contextmanager
def _viewers(column: str, kbps: int) -> Iterator[Subject]:
    """Viewers with TLS have HTTP/2."""
    with tempfile.TemporaryDirectory() as name, ExitStack() as stack:
        certificate = create_certificate(Path(name), f"127.0.0.{FIRST_HOST}")
        settings = _SETTINGS | (certificate.settings if column == "tls" else {})
        settings |= {"routing.trusted_proxies": "127.0.0.1"} if column == "balancer" else {}
        server, url = stack.enter_context(_node(column, round(kbps / (1 + AUDIO_SHARE)), settings))
        processes = server.processes()
        if column == "balancer":
            balancer_url, balancer = stack.enter_context(run_balancer(server.url, certificate))
            processes = processes_of(balancer.pid)
            url = partial(str, balancer_url + LIVE)
        players = partial(
            Players, url, ca_file=certificate.cert_file if column in ("tls", "balancer") else None
        )
        yield Subject(processes, players(), lambda count, *when: _watch(players(), count, *when))


@contextmanager
def _renditions(process: str) -> Iterator[Subject]:
    """Only the `worker` or only the `main` process is limited."""
    is_main = process == "main"
    # Admission takes the limit of the main process for that of the workers too, and would find the node full.
    settings = _SETTINGS | ({"node.workers": "2", "admission.enabled": "false"} if is_main else {})

    def carry(count: int, seconds: int, context: AbstractContextManager[object]) -> Awaitable[Results]:
        numbers = iter(rendition_numbers(count))
        players = Players(lambda: f"{server.url}/live/{next(numbers)}/main.m3u8", tracks="v")
        return _watch(players, VIEWERS_EACH * count, seconds, context)

    with paced_origin(RENDITION_KBPS) as origin, node_server(origin, settings) as server:
        main, *workers = processes_of(server.node_pid)
        yield Subject([main] if is_main else workers, Players(lambda: server.url + LIVE, tracks="v"), carry)


@contextmanager
def _misses() -> Iterator[Subject]:
    with (
        tempfile.TemporaryDirectory() as folder,
        same_file_everywhere(os.urandom(1 << 20), Path(folder)) as origin,
        node_server(origin.url, _SETTINGS, ready_path="/vod/first.m4s") as server,
    ):
        yield Subject(processes_of(server.node_pid)[1:], None, partial(_miss, server, itertools.count()))


@contextmanager
def _sessions(kind: str) -> Iterator[Subject]:
    """Viewers leave after their first segments."""

    async def carry(rate: int, seconds: int, context: AbstractContextManager[object]) -> Results:
        async with aclosing(Players(url, leave_at_once=True)) as players:
            with context:
                await players.add(rate * seconds, seconds)
            await asyncio.sleep(SEGMENT_S)
        return players.results

    with _node(kind, 64, _SETTINGS) as (server, url):
        yield Subject(server.processes(), Players(url), carry)


@contextmanager
def _node(kind: str, kbps: int, settings: dict[str, str]) -> Iterator[tuple[Server, Callable[[], str]]]:
    """Run a node and its origin; also gives the URL for each next viewer. The origin also stands for another CDN."""
    with paced_origin(kbps) as origin, tempfile.TemporaryDirectory() as folder:
        if kind == "paid":
            with (
                signing() as (keys, signed_url),
                paid_server(origin, keys["signing.keys_file"], Path(folder), settings) as server,
            ):
                yield server, lambda: routed(signed_url(server.url))
            return
        if kind == "cdn":
            (file := Path(folder, "services.toml")).write_text(_CDN.format(url=origin))
            settings = settings | {"cache.services_file": str(file)}
        with node_server(origin, settings) as server:
            yield server, lambda: server.url + ("/ll/match/main.m3u8" if kind == "parts" else LIVE)


async def _watch(
    players: Players, count: int, seconds: int, context: AbstractContextManager[object]
) -> Results:
    is_sample = seconds == _SAMPLE_S
    last = 0 if is_sample else round(_LAST_SHARE * count)
    async with aclosing(players):
        await players.add(count - last, SEGMENT_S if is_sample else 2 * SEGMENT_S)
        await asyncio.sleep(SEGMENT_S / 2)
        with context:
            await asyncio.sleep(seconds / 4)  # until the node has measured its load under the limit
            await asyncio.gather(players.add(last, seconds / 2), asyncio.sleep(3 * seconds / 4))
    return players.results


async def _miss(
    server: Server, numbers: Iterator[int], rate: int, seconds: int, context: AbstractContextManager[object]
) -> Results:
    """A segment is late if it takes longer than it plays."""
    results = Results(arrivals=rate * seconds)

    async def load(number: int) -> None:
        with closing(Client(f"127.1.0.{1 + number % 254}")) as client:
            try:
                async with asyncio.timeout(SEGMENT_S):
                    await client.get(f"{server.url}/vod/{number % 254}/{number}.m4s", keeps_body=False)
                results.smooth += 1
            except TimeoutError:
                results.stalls += 1
            except OSError as error:
                results.failures[str(error)] += 1

    with context:
        async with asyncio.TaskGroup() as tasks:
            began = time.monotonic()
            for started in range(results.arrivals):
                await asyncio.sleep(max(0.0, began + started / rate - time.monotonic()))
                tasks.create_task(load(next(numbers)))
    return results
