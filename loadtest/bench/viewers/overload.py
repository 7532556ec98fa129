"""`serve.viewers.overload`: one of three nodes has a small quota of processor time, and far too high a capacity."""

import asyncio
import os
import time
from collections.abc import Iterator, Sequence
from contextlib import aclosing, contextmanager, suppress
from pathlib import Path

import psutil
import uvloop

from edge.model import ConfigError
from loadtest.bench.rows import Row, rows_about
from loadtest.bench.servers.paced_origin import SEGMENT_S
from loadtest.bench.viewers.costs import allow_many_connections, processes_of, used_us
from loadtest.bench.viewers.nodes import LIVE, NODE, metric, paced_origin
from loadtest.bench.viewers.players import Players
from loadtest.nodes.client import wait_until_joined
from loadtest.nodes.cluster import Node, run_nodes, zoned_settings

_CORES, _PERIOD_US = 0.2, 100_000  # the period is that of Kubernetes
_PRESENT = 600
_ARRIVAL_S, _STAY_S = 20, 30
_SUSPICIONS = ("edge_gossip_false_alarms_total", "edge_gossip_refutations_total")


def overload() -> Iterator[Row]:
    """What the node's viewers get, while twice as many as it can serve come to it."""
    settings = zoned_settings(3, 1, {name: value for name, value in NODE.items() if name != "node.name"})
    allow_many_connections()
    with paced_origin(64) as origin, run_nodes(origin, settings) as nodes:
        yield from uvloop.run(_overload(nodes))


async def _overload(nodes: Sequence[Node]) -> Iterator[Row]:
    await wait_until_joined(nodes)
    url, host = nodes[0].public_url + LIVE, nodes[0].public_url.removeprefix("http://")
    async with aclosing(Players(lambda: url)) as present, aclosing(Players(lambda: url)) as later:
        await present.add(1, 0)
        await asyncio.sleep(2 * SEGMENT_S)
        processes = [one for program in nodes[0].programs for one in processes_of(program.pid)]
        idle = await _used_cores(processes)
        await present.add(_PRESENT - 1, 2 * SEGMENT_S)
        await asyncio.sleep(SEGMENT_S)
        possible = round(_PRESENT * (_CORES - idle) / (await _used_cores(processes) - idle))
        with _quota(processes):
            await asyncio.sleep(3 * SEGMENT_S)
            before_s = present.results.played_s
            await later.add(2 * possible - _PRESENT, _ARRIVAL_S)
            await asyncio.sleep(_STAY_S)
    played_s, new = present.results.played_s - before_s, later.results
    missed_s = present.results.stalls * SEGMENT_S / 2  # of one of two tracks
    got = min(played_s / (played_s + missed_s), played_s / (_PRESENT * (_ARRIVAL_S + _STAY_S - SEGMENT_S)))
    return rows_about(
        f"one of three nodes can serve {possible:,} viewers and is offered twice as many",
        "serve.viewers.overload",
        ("media", "media that its present viewers get in time", 100 * got, "%", 99, False),
        ("suspicions", "suspicions", sum(metric(one, name) for one in nodes for name in _SUSPICIONS), "", 0),
        ("kept", "viewers that it keeps", _PRESENT + new.hosts[host], "viewers"),
        ("refused", "new viewers that no node takes", new.refused.total(), "viewers", 0),
    )


async def _used_cores(processes: list[psutil.Process]) -> float:
    began, before_us = time.monotonic(), used_us(processes)
    await asyncio.sleep(2 * SEGMENT_S)
    return (used_us(processes) - before_us) / 1e6 / (time.monotonic() - began)


@contextmanager
def _quota(processes: list[psutil.Process]) -> Iterator[None]:
    """Limit the processor time of some processes, as a container's limit does."""
    top, quota_us = Path("/sys/fs/cgroup"), round(_CORES * _PERIOD_US)
    is_unified = (top / "cgroup.controllers").exists()
    group = (top if is_unified else top / "cpu") / f"edge-bench-{os.getpid()}"
    try:
        group.mkdir()
    except OSError as error:
        raise ConfigError(
            str(group), f"cannot be created: {error.strerror}", "run this row as root"
        ) from None
    try:
        (group / ("cpu.max" if is_unified else "cpu.cfs_quota_us")).write_text(str(quota_us))
        for one in processes:
            (group / "cgroup.procs").write_text(str(one.pid))
        yield
    finally:
        for pid in (group / "cgroup.procs").read_text().split():
            with suppress(ProcessLookupError):
                (group.parent / "cgroup.procs").write_text(pid)
        group.rmdir()
