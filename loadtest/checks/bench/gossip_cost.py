"""Processor time and memory of gossip on a node of a simulated cluster (`gossip.cost`)."""

import socket
import subprocess
import sys
import time
from collections.abc import Callable, Iterator

import psutil

from edge.config import GossipConfig
from edge.gossip.trust.signatures import Signing
from loadtest.checks.bench.rows import Row
from loadtest.simulations.gossip.measure import ChangingLoads
from loadtest.simulations.gossip.node_cpu import NodeCpu, measure_node_cpu, record_calls
from loadtest.simulations.gossip.world import Host, World

NODES = 300
_TICK_S = 0.1
_SETTLE_S, _RECORD_S = 3.0, 10.0
_RECORDED_NODES = 10
_SOCKET_CALLS = 1000


def cost() -> Iterator[Row]:
    """`gossip.cost`: processor time with that of the socket, and memory."""
    cpu = measure_gossip_cpu()
    share = cpu.percent + 100 * cpu.received * _socket_s() / cpu.node_seconds
    text = (
        f"processor time of a node, N={NODES}, all loads changing 10 times a second, 100 ms gossip interval"
    )
    yield Row("gossip.cost.share", text, share, "% of a core")
    yield Row("gossip.cost.memory", f"memory of `edge run` with {NODES} members", _memory_mb(), "MB", 60)


def measure_gossip_cpu(signing: Callable[[Host], Signing] | None = None) -> NodeCpu:
    """Processor time of some nodes of a busy cluster."""
    world = _new_cluster(signing)
    recorded = record_calls(list(world.hosts.values())[:: NODES // _RECORDED_NODES])
    ChangingLoads(world, 10.0)
    world.run(_SETTLE_S + _RECORD_S)
    return measure_node_cpu(recorded, _new_cluster(signing), _SETTLE_S)


def _new_cluster(signing: Callable[[Host], Signing] | None) -> World:
    world = World(1, GossipConfig(tick_min_s=_TICK_S))
    world.signing = signing or world.signing
    world.add_hosts(NODES)
    world.start_all()
    return world


def _socket_s() -> float:
    """Processor time to send a full datagram and to receive it, on loopback."""
    with (
        socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as receiver,
        socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sender,
    ):
        receiver.bind(("127.0.0.1", 0))
        target, data = receiver.getsockname(), bytes(1300)
        start = time.process_time()
        for _ in range(_SOCKET_CALLS):
            sender.sendto(data, target)
            receiver.recvfrom(2000)
        return (time.process_time() - start) / _SOCKET_CALLS


def _memory_mb() -> float:
    """A process that has imported `edge` and done nothing, plus the tables of one node; Linux."""
    before = psutil.Process().memory_info().rss
    world = World(1)
    world.add_hosts(NODES)
    world.start_all()
    tables = (psutil.Process().memory_info().rss - before) / NODES
    return (idle_process_bytes() + tables) / 1e6


def idle_process_bytes() -> float:
    """Memory of a process that has imported `edge` and done nothing."""
    pages = "int(open('/proc/self/statm').read().split()[1])"  # importing psutil there would add to it
    code = f"import edge.app, os; print({pages} * os.sysconf('SC_PAGE_SIZE'))"
    done = subprocess.run(
        [sys.executable, "-c", code], capture_output=True, text=True, check=True, timeout=60
    )
    return float(done.stdout)
