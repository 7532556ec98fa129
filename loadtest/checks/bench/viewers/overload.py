"""`serve.viewers.overload`: one of three nodes has a small quota of processor time, and far too high a capacity."""

import asyncio
from collections.abc import Iterator, Sequence
from contextlib import aclosing

import uvloop

from edge.net.machine import allow_open_files
from loadtest.checks.bench.rows import Row, rows_about
from loadtest.checks.bench.servers.paced_origin import SEGMENT_S
from loadtest.checks.bench.viewers.costs import processes_of
from loadtest.checks.bench.viewers.cpu_limit import cpu_limit
from loadtest.checks.bench.viewers.nodes import LIVE, NODE, metric, paced_origin
from loadtest.checks.bench.viewers.players import Players
from loadtest.load.nodes.client import wait_until_joined
from loadtest.load.nodes.cluster import Node, run_nodes, zoned_settings

_CORES = {"nginx": 0.1, "node": 0.25}
_PRESENT, _OFFERED = 400, 3000
_ARRIVAL_S, _STAY_S = 20, 30


def overload() -> Iterator[Row]:
    """What the node's viewers get, while twice as many as it can serve come to it."""
    settings = zoned_settings(3, 1, {name: value for name, value in NODE.items() if name != "node.name"})
    allow_open_files()
    with paced_origin(64) as origin, run_nodes(origin, settings) as nodes:
        yield from uvloop.run(_overload(nodes))


async def _overload(nodes: Sequence[Node]) -> Iterator[Row]:
    await wait_until_joined(nodes)
    url, host = nodes[0].public_url + LIVE, nodes[0].public_url.removeprefix("http://")
    nginx, node = (processes_of(program.pid) for program in nodes[0].programs)
    async with aclosing(Players(lambda: url)) as present, aclosing(Players(lambda: url)) as later:
        await present.add(_PRESENT, 2 * SEGMENT_S)
        with cpu_limit() as nginx_limit, cpu_limit() as node_limit:
            nginx_limit.apply(nginx, _CORES["nginx"])
            node_limit.apply(node, _CORES["node"])
            await asyncio.sleep(3 * SEGMENT_S)
            suspicions, before_s = _suspicions(nodes), present.results.played_s
            await later.add(_OFFERED - _PRESENT, _ARRIVAL_S)
            await asyncio.sleep(_STAY_S)
            played_s, suspicions = present.results.played_s - before_s, _suspicions(nodes) - suspicions
    got = min(1.0, played_s / (_PRESENT * (_ARRIVAL_S + _STAY_S)))
    kept = _PRESENT + later.results.hosts[host]
    return rows_about(
        f"one of three nodes has {_CORES['nginx']} cores for nginx, and is offered {_OFFERED:,} viewers",
        "serve.viewers.overload",
        ("offered", "these over the viewers that it takes", _OFFERED / kept, "times", 2, False),
        ("media", "media that its present viewers get in time", 100 * got, "%", 99, False),
        ("suspicions", "suspicions", suspicions, "", 0),
        ("refused", "new viewers that no node takes", later.results.refused.total(), "viewers", 0),
    )


def _suspicions(nodes: Sequence[Node]) -> float:
    """A node that lives refutes each one."""
    return sum(metric(node, "edge_gossip_refutations_total") for node in nodes)
