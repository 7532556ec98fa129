"""Processor time of gossip on one node, by stage (`gossip.cost`).

The nodes are those of a simulated cluster (`loadtest.simulations.gossip.node_cpu`). Stages are measured on datagrams
that these nodes
received, socket calls on the loopback device.
"""

import socket
import subprocess
import sys
import time
from collections.abc import Callable, Iterator, Sequence

import psutil

from edge.config import GossipConfig
from edge.gossip.trust.signatures import Signing
from edge.wire.compress import default_compressor
from edge.wire.frame import DATAGRAM_MAX_BYTES, Decryptor, Encryptor
from edge.wire.keys import KeyRing
from edge.wire.messages import decode
from loadtest.checks.bench.rows import Row, rows_about
from loadtest.simulations.gossip.measure import ChangingLoads
from loadtest.simulations.gossip.node_cpu import NodeCpu, measure_node_cpu, record_calls
from loadtest.simulations.gossip.world import CLUSTER, Host, World

NODES = 300
_TICK_S = 0.1
_SETTLE_S, _RECORD_S = 3.0, 10.0
_RECORDED_NODES = 10
_DATAGRAMS, _REPEAT = 200, 20  # of the stage `open`
_SOCKET_CALLS = 40  # as many datagrams fit the default buffer of a socket


def cost() -> Iterator[Row]:
    """`gossip.cost`: processor time by stage, and memory."""
    cpu, received = measure_gossip_cpu()
    stages = {}
    for name, text, micros in _stages(
        [one for one in received if len(one) > DATAGRAM_MAX_BYTES // 2][:_DATAGRAMS]
    ):
        stages[name] = micros
        yield Row(f"gossip.cost.stage.{name}", f"processor time for a full datagram: {text}", micros, "µs")
    yield from rows_about(
        f"processor time for a datagram, N={NODES}, all loads changing, without the socket",
        "gossip.cost",
        ("receive", "receiving", 1e6 * cpu.receiving_s / cpu.received, "µs"),
        ("send", "sending, with all timers", 1e6 * cpu.sending_s / cpu.sent, "µs"),
    )
    socket_s = cpu.received * (stages["recvfrom"] + stages["sendto"]) / 1e6
    share = cpu.percent + 100 * socket_s / cpu.node_seconds
    text = (
        f"processor time of a node, N={NODES}, all loads changing 10 times a second, 100 ms gossip interval"
    )
    yield Row("gossip.cost.share", text, share, "% of a core", 2)
    yield Row("gossip.cost.memory", f"memory of `edge run` with {NODES} members", _memory_mb(), "MB", 60)


def measure_gossip_cpu(signing: Callable[[Host], Signing] | None = None) -> tuple[NodeCpu, list[bytes]]:
    """Processor time of some nodes of a busy cluster, and the datagrams that they received."""
    world = _new_cluster(signing)
    recorded = record_calls(list(world.hosts.values())[:: NODES // _RECORDED_NODES])
    ChangingLoads(world, 10.0)
    world.run(_SETTLE_S + _RECORD_S)
    received = [
        arguments[0]
        for calls in recorded.values()
        for name, arguments in calls
        if name == "receive_datagram" and arguments[-1] >= _SETTLE_S
    ]
    return measure_node_cpu(recorded, _new_cluster(signing), _SETTLE_S), received


def cpu_micros(work: Callable[[], object], times: int) -> float:
    """Processor time of one call, microseconds."""
    start = time.process_time()
    for _ in range(times):
        work()
    return (time.process_time() - start) / times * 1e6


def _new_cluster(signing: Callable[[Host], Signing] | None) -> World:
    world = World(1, GossipConfig(tick_min_s=_TICK_S))
    world.signing = signing or world.signing
    world.add_hosts(NODES)
    world.start_all()
    return world


def _stages(datagrams: Sequence[bytes]) -> Iterator[tuple[str, str, float]]:
    """Name, text and microseconds of each stage."""
    ring, compressor = KeyRing.insecure(CLUSTER), default_compressor()
    payload = max((Decryptor(ring, CLUSTER, compressor).decrypt(one) for one in datagrams), key=len)
    compressed = compressor.compress(payload) or payload
    encryptor = Encryptor(ring, CLUSTER, b"costcost", compressor)

    def decrypt_all() -> None:
        decryptor = Decryptor(ring, CLUSTER, compressor)
        for one in datagrams:
            decryptor.decrypt(one)

    decrypt_micros = cpu_micros(decrypt_all, _REPEAT) / len(datagrams)
    yield "open", "decrypt, check for a replay, decompress", decrypt_micros
    yield "decompress", "decompress alone", cpu_micros(lambda: compressor.decompress(compressed), 500)
    yield "decode", "decode and validate", cpu_micros(lambda: decode(payload), 500)
    yield "compress", "compress alone", cpu_micros(lambda: compressor.compress(payload), 500)
    yield "seal", "compress and encrypt", cpu_micros(lambda: encryptor.encrypt(payload), 500)
    with (
        socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as receiver,
        socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sender,
    ):
        receiver.bind(("127.0.0.1", 0))
        target, data = receiver.getsockname(), bytes(1300)
        yield "sendto", "sendto on loopback", cpu_micros(lambda: sender.sendto(data, target), _SOCKET_CALLS)
        yield "recvfrom", "recvfrom", cpu_micros(lambda: receiver.recvfrom(2000), _SOCKET_CALLS)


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
