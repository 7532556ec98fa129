"""What a miss costs a node with nginx and two workers, and how such a node carries many live renditions."""

import asyncio
import itertools
import os
import random
import re
import statistics
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, aclosing
from pathlib import Path
from typing import Any

import uvloop

from edge.net.machine import allow_open_files
from loadtest.checks.bench.http_load import run_wrk
from loadtest.checks.bench.rows import Row, rows_about
from loadtest.checks.bench.servers.nginx import cache_for_misses, same_file_everywhere
from loadtest.checks.bench.servers.paced_origin import SEGMENT_S
from loadtest.checks.bench.viewers.costs import Audience, Server, measure, processes_of, used_us
from loadtest.checks.bench.viewers.nodes import NODE, metric, node_server, paced_origin, server_of
from loadtest.checks.bench.viewers.players import Players
from loadtest.load.nodes.client import wait_until_served
from loadtest.load.nodes.cluster import Node, run_nodes

# Like plain nginx, that of the node is to store all that it gets.
_SETTINGS = {"node.workers": "2", "nginx.max_bytes": "1GiB", "nginx.fill_bytes_s": "4GiB"}
_ROUNDS, _ROUND_S, _FOLDERS = 5, 2, 500
_NEW_OBJECTS = """n = 0
request = function() n = n + 1; return wrk.format("GET", "/vod/" .. n %% %d .. "/%d-" .. n .. ".m4s") end
"""
RENDITION_KBPS = 500
VIEWERS_EACH = 2
_RENDITIONS = 300
_RENDITIONS_FOR_COST = 60  # few enough for any machine: a node that is late skips work, and so seems cheaper
_MINUTES = 3
_SUSPICIONS = "edge_gossip_refutations_total"  # a node that runs refutes each


def cost() -> Iterator[Row]:
    """`serve.misses.cost`: objects that nobody has asked for before, beside plain nginx."""
    for name, size, kib, ratio_max in (("small", "128 KiB", 128, 6), ("large", "1 MiB", 1024, 3)):
        nginx, node = zip(*_rounds(kib), strict=True)
        ratio = statistics.median(sum(ours) / sum(plain) for ours, plain in zip(node, nginx, strict=True))
        text = f"A miss of {size}: time of all processes over that of plain nginx"
        yield Row(f"serve.misses.cost.{name}.ratio", text, ratio, "times", ratio_max)


def live() -> Iterator[Row]:
    """`serve.misses.live`: the cost of a watched rendition."""
    # `measure` takes the first URL for its few viewers.
    names = itertools.chain(["match"], rendition_numbers(_RENDITIONS_FOR_COST))
    viewers = VIEWERS_EACH * _RENDITIONS_FOR_COST
    audience = Audience(lambda server: f"{server}/live/{next(names)}/main.m3u8", viewers, tracks="v")
    with paced_origin(RENDITION_KBPS) as origin, node_server(origin, {"node.workers": "1"}) as server:
        each = measure(server, audience)
    yield from rows_about(
        f"{_RENDITIONS_FOR_COST} watched renditions of {RENDITION_KBPS} kb/s",
        "serve.misses.live",
        ("workers", "time of the worker for each", each.workers_us, "µs/s"),
        ("time", "time of all processes for each", each.all_us, "µs/s"),
    )


def rendition_numbers(count: int) -> list[int]:
    """The rendition of each arriving viewer. The order is random: viewers who reload in step would share all misses."""
    return random.Random(1).sample(range(count), VIEWERS_EACH * count, counts=[VIEWERS_EACH] * count)


def renditions() -> Iterator[Row]:
    """`serve.misses.renditions`: many live renditions, and then the death of a worker."""
    allow_open_files()
    witness = {"node.name": "witness", "node.zone": "elsewhere", "node.capacity": "0"}
    # The node waits for cores that origin and players use. If it then refused viewers, fewer renditions would play.
    measured = NODE | _SETTINGS | {"admission.enabled": "false"}
    with paced_origin(RENDITION_KBPS) as origin, run_nodes(origin, [measured, witness]) as nodes:
        wait_until_served(f"{nodes[0].public_url}/live/ready/main.m3u8")
        figures = uvloop.run(_watch(*nodes))
    subject = f"{_RENDITIONS} watched renditions of {RENDITION_KBPS} kb/s for {_MINUTES} minutes"
    yield from rows_about(subject, "serve.misses.renditions", *figures)


def _rounds(kib: int) -> list[list[list[float]]]:
    """For each round and each server, the microseconds of `_used_us` for one miss."""
    with tempfile.TemporaryDirectory() as name, ExitStack() as stack:
        folder = Path(name)
        origin = stack.enter_context(same_file_everywhere(os.urandom(kib * 1024), folder / "origin")).url
        plain = stack.enter_context(cache_for_misses(origin, folder / "nginx"))
        (node,) = stack.enter_context(run_nodes(origin, [NODE | _SETTINGS]))
        servers = [Server(plain.url, plain.program.pid), server_of(node)]
        for server in servers:
            wait_until_served(f"{server.url}/vod/first.m4s")
        script, rounds = folder / "new.lua", []
        for number in range(_ROUNDS + 2):
            script.write_text(_NEW_OBJECTS % (_FOLDERS, number))
            rounds.append([_measure(server, script) for server in servers])
        return rounds[2:]  # until then the caches grow


def _measure(server: Server, script: Path) -> list[float]:
    before = _used_us(server)
    output = run_wrk(server.url, "-c16", f"-d{_ROUND_S}s", "--timeout=10s", f"-s{script}", server.url)
    misses = int(re.findall(r"(\d+) requests in", output)[0])
    return [(end - start) / misses for start, end in zip(before, _used_us(server), strict=True)]


def _used_us(server: Server) -> list[float]:
    """Of nginx, then of the main process and each worker."""
    return [
        used_us(processes_of(server.cache_pid)),
        *(used_us([one]) for one in processes_of(server.node_pid)),
    ]


async def _watch(node: Node, witness: Node) -> list[tuple[Any, ...]]:
    server, numbers = server_of(node), itertools.cycle(range(_RENDITIONS))
    players = Players(lambda: f"{server.url}/live/{next(numbers)}/main.m3u8", tracks="v")
    results = players.results
    async with aclosing(players):
        await players.add(VIEWERS_EACH * _RENDITIONS, 10.5 * SEGMENT_S)
        await asyncio.sleep(60 * _MINUTES)
        stalls, failures = results.stalls, results.failures.total()
        suspicions = sum([await asyncio.to_thread(metric, one, _SUSPICIONS) for one in (node, witness)])
        processes_of(server.node_pid)[1].kill()
        await asyncio.sleep(7 * SEGMENT_S)
    return [
        ("stalls", "segments that came too late", stalls, "segments", 0),
        ("failed", "requests that failed or were refused", failures + results.refused.total(), "requests", 0),
        ("suspicions", "suspicions between the node and another one", suspicions, "suspicions", 0),
        (
            "kill.stalls",
            "segments that came too late after a worker was killed",
            results.stalls - stalls,
            "segments",
            0,
        ),
    ]
