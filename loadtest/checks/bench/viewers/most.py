"""`serve.viewers.most`: as many viewers as the machine allows, which also runs their players, for ten minutes."""

import asyncio
import os
import statistics
import time
from collections.abc import Iterator
from concurrent.futures import ProcessPoolExecutor
from contextlib import aclosing, suppress

import psutil
import uvloop

from edge.net.machine import allow_open_files
from loadtest.checks.bench.rows import Row, rows_about
from loadtest.checks.bench.servers.paced_origin import SEGMENT_S
from loadtest.checks.bench.viewers.costs import processes_of
from loadtest.checks.bench.viewers.nodes import LIVE, NODE, paced_origin
from loadtest.checks.bench.viewers.players import Players, Results
from loadtest.load.nodes.client import wait_until_served
from loadtest.load.nodes.cluster import Node, run_nodes
from loadtest.load.nodes.program import exit_with_parent

_KBPS = 64
_STEP = 150  # viewers that each process of players adds at a time
_BUSY_MAX = 85  # percent of all cores
_RAMP_MAX_S, _WATCH_S = 80, 600
_SAMPLE_EVERY_S = 10
_CACHE_BYTES = "2MiB"  # is full after a few minutes, so that growth after that is a fault


def most() -> Iterator[Row]:
    """The number of viewers, their stalls, and the growth of memory and disk in the second half."""
    cores = len(os.sched_getaffinity(0))
    settings = NODE | {"nginx.workers": "0", "nginx.max_bytes": _CACHE_BYTES}
    with (
        paced_origin(_KBPS) as origin,
        run_nodes(origin, [settings]) as (node,),
        ProcessPoolExecutor(cores, initializer=exit_with_parent) as pool,
    ):
        url, start = wait_until_served(node.public_url + LIVE), time.monotonic() + _RAMP_MAX_S
        groups = [pool.submit(_play, url, number, start) for number in range(cores)]
        time.sleep(_RAMP_MAX_S + _WATCH_S / 2)
        samples = []
        while time.monotonic() < start + _WATCH_S - _SAMPLE_EVERY_S:
            samples.append(_used_bytes(node))
            time.sleep(_SAMPLE_EVERY_S)
        results = [group.result() for group in groups]
    half = len(samples) // 2
    memory, disk = (
        (statistics.mean(sizes[half:]) - statistics.mean(sizes[:half])) / 2**20
        for sizes in zip(*samples, strict=True)
    )
    yield from rows_about(
        f"a node and its players on {cores} cores, for ten minutes",
        "serve.viewers.most",
        ("viewers", "live viewers", sum(one.sessions for one in results), "viewers"),
        ("stalls", "late segments", sum(one.stalls for one in results), "", 0),
        ("failures", "failed requests", sum(one.failures.total() for one in results), "", 0),
        ("memory", "growth of memory from the third quarter to the fourth", memory, "MiB", 5),
        ("disk", "growth of files from the third quarter to the fourth", disk, "MiB", 5),
    )


def _play(url: str, group: int, start: float) -> Results:
    """Add viewers until the machine is busy or the node refuses some, and let them watch."""

    async def play() -> Results:
        async with aclosing(Players(lambda: url, network=group)) as players:
            busy = 0.0
            while (
                busy < _BUSY_MAX and not players.results.refused and time.monotonic() < start - 3 * SEGMENT_S
            ):
                await players.add(_STEP, SEGMENT_S)
                psutil.cpu_percent()
                await asyncio.sleep(SEGMENT_S)
                busy = psutil.cpu_percent()
            await asyncio.sleep(start + _WATCH_S - time.monotonic())
        return players.results

    allow_open_files()
    return uvloop.run(play())


def _used_bytes(node: Node) -> tuple[int, int]:
    """Memory of all processes, and files in the node's folder."""
    memory = sum(one.memory_full_info().pss for program in node.programs for one in processes_of(program.pid))
    disk = 0
    for file in node.folder.rglob("*"):
        with suppress(FileNotFoundError):
            disk += file.stat().st_size
    return memory, disk
