"""`serve.limits`: runs each figure of docs/sizing.md, scaled down to a part of a core.

The CPU limit holds the processes that the figure is about. It is that part of a core, plus what these processes use
with hardly any load, because that does not shrink with the node.
"""

import asyncio
import os
import ssl
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import aclosing, closing, contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import psutil
import uvloop

from edge.net.machine import allow_open_files
from loadtest.checks.bench.misses import RENDITION_KBPS, VIEWERS_EACH, rendition_numbers
from loadtest.checks.bench.rows import Row, rows_about
from loadtest.checks.bench.servers.nginx import create_certificate, same_file_everywhere
from loadtest.checks.bench.servers.paced_origin import AUDIO_SHARE, SEGMENT_S
from loadtest.checks.bench.sizing import COLUMNS, scaled_limit, scaled_viewers, stored_values
from loadtest.checks.bench.viewers.client import Client
from loadtest.checks.bench.viewers.costs import Server, processes_of
from loadtest.checks.bench.viewers.cpu_limit import CpuLimit, Usage, cpu_limit
from loadtest.checks.bench.viewers.nodes import LIVE, PROTECTED, node_server, paced_origin, signing
from loadtest.checks.bench.viewers.paid import paid_server, routed
from loadtest.checks.bench.viewers.players import Players, Results
from loadtest.load.nodes.cluster import FIRST_HOST

_CORES = 0.5
_MAIN_CORES = 0.05  # the workers need about ten times as much for the same renditions
_SETTINGS = PROTECTED | {"node.workers": "1"}
_VIEWER_KBPS = 2000
_ARRIVAL_S = 3 * SEGMENT_S
_RUN_S = 8 * SEGMENT_S
_LAST_SHARE = 0.05  # of the viewers; they arrive under the limit, which shows that the node still admits them

Figures = list[tuple[Any, ...]]


@dataclass(slots=True)
class _Budget:
    """The processor time for one run."""

    limit: CpuLimit
    processes: list[psutil.Process]
    cores: float = _CORES
    figures: Figures = field(default_factory=list)

    async def add_idle(self) -> None:
        """Add what the processes use now, in the quieter of two intervals."""
        samples = []
        for _ in range(2):
            usage = Usage(self.processes)
            await asyncio.sleep(SEGMENT_S)
            samples.append(usage.cores())
        self.cores += min(samples)

    @contextmanager
    def applied(self) -> Iterator[None]:
        """Apply the limit, and measure its use within the context."""
        self.limit.apply(self.processes, self.cores)
        usage = Usage(self.processes)
        yield
        self.figures = [
            ("cores", "CPU limit with the idle cost", self.cores, "cores"),
            *usage.figures(self.cores),
        ]


def renditions(process: str) -> Iterator[Row]:
    """`serve.limits.renditions`: only the `worker` or only the `main` process is limited."""
    is_main = process == "main"
    cores = _MAIN_CORES if is_main else _CORES
    count = scaled_limit(stored_values(), f"renditions.{process}", cores)
    # Admission takes the limit of the main process for that of the workers too, and would find the node full.
    settings = _SETTINGS | ({"node.workers": "2", "admission.enabled": "false"} if is_main else {})
    numbers = iter(rendition_numbers(count))
    with (
        cpu_limit() as limit,
        paced_origin(RENDITION_KBPS) as origin,
        node_server(origin, settings) as server,
    ):
        main, *workers = processes_of(server.node_pid)
        budget = _Budget(limit, [main] if is_main else workers, cores)
        few = Players(lambda: server.url + LIVE, tracks="v")
        many = Players(lambda: f"{server.url}/live/{next(numbers)}/main.m3u8", tracks="v")
        uvloop.run(_watch(budget, few, many, VIEWERS_EACH * count))
    subject = f"{count} watched renditions on {cores} cores for the {process} process"
    yield from rows_about(
        subject, f"serve.limits.renditions.{process}", *judge(many.results), *budget.figures
    )


def misses() -> Iterator[Row]:
    """`serve.limits.misses`: the worker is limited. A segment is late if it takes longer than it plays."""
    rate = scaled_limit(stored_values(), "misses", _CORES)
    with (
        cpu_limit() as limit,
        tempfile.TemporaryDirectory() as folder,
        same_file_everywhere(os.urandom(1 << 20), Path(folder)) as origin,
        node_server(origin.url, _SETTINGS, ready_path="/vod/first.m4s") as server,
    ):
        budget = _Budget(limit, processes_of(server.node_pid)[1:])
        results = uvloop.run(_miss(budget, server, rate))
    subject = f"{rate} misses of 1 MiB a second on {_CORES} cores for the worker process"
    yield from rows_about(subject, "serve.limits.misses", *judge(results), *budget.figures)


def sessions(kind: str) -> Iterator[Row]:
    """`serve.limits.sessions`: `unsigned` or `paid` viewers leave after their first segments."""
    rate = scaled_limit(stored_values(), f"sessions.{kind}", _CORES)
    with cpu_limit() as limit, _node(kind, 64, _SETTINGS) as (server, url):
        budget = _Budget(limit, server.processes())
        many = Players(url, leave_at_once=True)
        uvloop.run(_join(budget, Players(url), many, rate))
    subject = f"{rate} new {kind} sessions a second on {_CORES} cores"
    yield from rows_about(subject, f"serve.limits.sessions.{kind}", *judge(many.results), *budget.figures)


def viewers(column: str) -> Iterator[Row]:
    """`serve.limits.viewers`: one of `sizing.COLUMNS` at 2 Mb/s. The players use HTTP/1.1, also with TLS."""
    count = scaled_viewers(stored_values(), column, _VIEWER_KBPS, _CORES)
    with cpu_limit() as limit, tempfile.TemporaryDirectory() as folder:
        certificate = create_certificate(Path(folder), f"127.0.0.{FIRST_HOST}")
        settings = _SETTINGS | ({} if column == "plain" else certificate.settings)
        tls = None if column == "plain" else ssl.create_default_context(cafile=certificate.cert_file)
        with _node(column, round(_VIEWER_KBPS / (1 + AUDIO_SHARE)), settings) as (server, url):
            budget = _Budget(limit, server.processes())
            many = Players(url, tls=tls)
            uvloop.run(_watch(budget, Players(url, tls=tls), many, count))
    subject = f"{count} viewers at 2 Mb/s ({COLUMNS[column]}) on {_CORES} cores"
    yield from rows_about(subject, f"serve.limits.viewers.{column}", *judge(many.results), *budget.figures)


def judge(results: Results) -> Figures:
    """Figures for `rows_about`, from viewers who have left."""
    failed = results.failures.total() + results.refused.total()
    return [
        ("late", "segments or parts that came too late", results.stalls, "segments", 0),
        ("failed", "requests that failed or were refused", failed, "requests", 0),
        ("served", "share of the load that was served in time", results.smooth_percent, "%", 100, False),
    ]


@contextmanager
def _node(kind: str, kbps: int, settings: dict[str, str]) -> Iterator[tuple[Server, Callable[[], str]]]:
    """Run a node and its origin; also gives the URL for each next viewer."""
    with paced_origin(kbps) as origin:
        if kind != "paid":
            with node_server(origin, settings) as server:
                yield server, lambda: server.url + ("/ll/match/main.m3u8" if kind == "parts" else LIVE)
            return
        with (
            tempfile.TemporaryDirectory() as folder,
            signing() as (keys, signed_url),
            paid_server(origin, keys["signing.keys_file"], Path(folder), settings) as server,
        ):
            yield server, lambda: routed(signed_url(server.url))


async def _watch(budget: _Budget, few: Players, many: Players, count: int) -> None:
    allow_open_files()
    last = round(_LAST_SHARE * count)
    async with aclosing(few), aclosing(many):
        await few.add(VIEWERS_EACH, SEGMENT_S / 2)
        await budget.add_idle()
        await many.add(count - last, _ARRIVAL_S)
        await asyncio.sleep(SEGMENT_S)
        with budget.applied():
            await asyncio.sleep(_RUN_S / 4)  # until the node has measured its load under the limit
            await asyncio.gather(many.add(last, _RUN_S / 2), asyncio.sleep(3 * _RUN_S / 4))


async def _join(budget: _Budget, few: Players, many: Players, rate: int) -> None:
    allow_open_files()
    async with aclosing(few), aclosing(many):
        await few.add(VIEWERS_EACH, SEGMENT_S / 2)
        await budget.add_idle()
        with budget.applied():
            await many.add(rate * _RUN_S, _RUN_S)
        await asyncio.sleep(SEGMENT_S)


async def _miss(budget: _Budget, server: Server, rate: int) -> Results:
    results = Results(arrivals=rate * _RUN_S)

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

    await budget.add_idle()
    with budget.applied():
        async with asyncio.TaskGroup() as tasks:
            began = time.monotonic()
            for number in range(results.arrivals):
                await asyncio.sleep(max(0.0, began + number / rate - time.monotonic()))
                tasks.create_task(load(number))
    return results
