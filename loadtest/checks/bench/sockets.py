"""Real nodes on real sockets, compared with the simulator (`gossip.sockets`).

A run has its own network namespace, so that the kernel's counters of the loopback device count nothing else, and its
own process namespace, so that the kernel ends all its processes with the first of them.
"""

import asyncio
import fcntl
import multiprocessing
import os
import random
import shutil
import socket
import statistics
import struct
import subprocess
import sys
import time
from collections.abc import Iterator
from dataclasses import dataclass, field
from multiprocessing.connection import Connection
from pathlib import Path
from typing import Any

import msgspec
import uvloop

from edge.config import GossipConfig
from edge.gossip import GossipNode
from edge.gossip.node import Identity
from edge.model import Address, ConfigError, Member, Status, incarnation_of
from edge.net.sockets import bind
from edge.net.udp import GossipTransport
from edge.wire.keys import KeyRing
from loadtest.checks.bench.rows import Row
from loadtest.simulations.gossip.cities import Place
from loadtest.simulations.gossip.internals import core_of
from loadtest.simulations.gossip.measure import load_at, measure_load_age

_ROOT = Path(__file__).resolve().parents[3]
_PORT = 7700
_SAMPLES = 8  # loads of other nodes whose age a node takes at a time
_SAMPLE_EVERY_MIN_S = 0.05
_JOIN_S = 60.0
_SETTLE_S, _SETTLE_TICKS = 2.0, 10  # after both, traffic is steady
_SLACK_S = 20.0  # for starting interpreters on a busy machine
_SIOCSIFFLAGS, _IFF_UP = 0x8914, 1  # netdevice(7)
_HEADER_BYTES = 28  # of IP and UDP, which the kernel counts
_ONE_MACHINE = Place("", 0.0, 0.0, "", "")  # for the simulator: no zones, and its shortest delay


@dataclass(frozen=True, slots=True)
class SocketRun:
    """What is run: the nodes are shared out among `processes`, and those of a process share its event loop."""

    nodes: int
    processes: int = 2
    changes_per_s: float = 1.0  # of each node's load
    seconds: float = 10.0
    config: GossipConfig = field(default_factory=GossipConfig)


@dataclass(frozen=True, slots=True)
class SocketFigures:
    """What was measured: the age of the load that a node knows of another one, and the bytes per node and second."""

    age_p95_s: float
    age_p99_s: float
    sent_bytes: float  # with headers of IP and UDP


def compare_with_simulator() -> Iterator[Row]:
    """`gossip.sockets`: how far ages and bytes in the simulator are from those on real sockets."""
    # 300 nodes at the shortest gossip interval need more than two cores, so they have one of a second.
    for nodes, changes_per_s, tick_s in ((50, 10.0, 0.1), (300, 2.5, 1.0)):
        config = GossipConfig(tick_min_s=tick_s)
        real = run(SocketRun(nodes, changes_per_s=changes_per_s, config=config))
        simulated = measure_load_age(nodes, tick_s, changes_per_s=changes_per_s, place=_ONE_MACHINE)
        simulated_bytes = simulated.sent.bytes + _HEADER_BYTES * simulated.sent.datagrams
        name = f"gossip.sockets.{nodes}"
        text = f"N={nodes}, {changes_per_s:g} load changes a second, {1000 * tick_s:.0f} ms gossip interval"
        for id_, what, ratio, ratio_max in (
            ("p95", "age of known loads, p95", real.age_p95_s / simulated.p95_s, 1.25),
            ("p99", "age of known loads, p99", real.age_p99_s / simulated.p99_s, 1.25),
            ("sent", "sent per node", real.sent_bytes / simulated_bytes, 1.15),
        ):
            figure = f"{what}, {text}: ratio between real sockets and the simulator"
            yield Row(f"{name}.{id_}.apart", figure, max(ratio, 1 / ratio), "times", ratio_max)


def run(settings: SocketRun) -> SocketFigures:
    """Run nodes in namespaces of their own and measure them.

    Raises ConfigError if the namespaces cannot be created, and RuntimeError if the nodes do not join.
    """
    if shutil.which("unshare") is None:
        raise ConfigError("unshare", "is not installed", "apt-get install util-linux")
    command = ["setpriv", "--pdeathsig", "KILL", "unshare", "--net", "--pid", "--fork", "--kill-child"]
    command += [
        "--mount-proc",
        *(["--map-root-user"] if os.geteuid() else []),
        sys.executable,
        "-m",
        __name__,
    ]
    done = subprocess.run(
        command,
        input=msgspec.json.encode(settings),
        capture_output=True,
        timeout=_JOIN_S + _settle_s(settings) + settings.seconds + _SLACK_S,
        check=False,
        cwd=_ROOT,
        process_group=0,
    )
    if done.returncode:
        error = done.stderr.decode(errors="replace").strip()
        if error.startswith("unshare:"):
            raise ConfigError("loadtest", f"cannot create a network namespace ({error})", "run it as root")
        raise RuntimeError(f"the run on real sockets failed: {error}")
    return msgspec.json.decode(done.stdout, type=SocketFigures)


def _settle_s(settings: SocketRun) -> float:
    return max(_SETTLE_S, _SETTLE_TICKS * settings.config.tick_min_s)


class _MeasuredNode:
    """A node that changes its load all the time, and samples the age of the loads that it knows.

    The field `kbps` of a load is the millisecond of its change; all processes share the monotonic clock.
    """

    def __init__(self, settings: SocketRun, index: int) -> None:
        now = time.monotonic()
        self.ages_s: list[float] = []
        self._period_s = 1 / settings.changes_per_s
        self._nodes = settings.nodes
        self._others = [f"edge-{other}" for other in range(settings.nodes) if other != index]
        self._rng = rng = random.Random(f"1 {index}")
        self._change_at = now + rng.uniform(0, self._period_s)
        address = Address("127.0.0.1", _PORT + index)
        member = Member(f"edge-{index}", incarnation_of(int(time.time())), Status.ALIVE, *address)
        identity = Identity(member, "loadtest", KeyRing.insecure("loadtest"), rng.randbytes(8))
        self._node = GossipNode(identity, settings.config, rng, now)
        sock = bind(address, "loadtest", socket.SOCK_DGRAM)
        self._transport = GossipTransport(self._node, sock, lambda _: None)

    def start(self) -> None:
        """Join through the first node, and begin to change the load."""
        self._transport.start()
        self._node.set_seeds([Address("127.0.0.1", _PORT)], time.monotonic())
        self._change_load()

    def joined(self) -> bool:
        """Whether it knows the loads of all nodes."""
        return sum(one.load is not None for one in self._node.view().alive) == self._nodes

    def sample(self) -> None:
        """Note the age of some loads, now and repeatedly."""
        now, loads = time.monotonic(), core_of(self._node).loads  # a view would cost more than gossip
        for name in self._rng.sample(self._others, min(_SAMPLES, len(self._others))):
            if load := loads.get(name):
                self.ages_s.append(now - load.value.kbps / 1000)
        pause_s = max(_SAMPLE_EVERY_MIN_S, self._period_s / 4) * self._rng.uniform(0.5, 1.5)
        asyncio.get_running_loop().call_later(pause_s, self.sample)

    def _change_load(self) -> None:
        now = time.monotonic()
        if now >= self._change_at:
            self._change_at += self._period_s
            self._node.update_load(load_at(now, self._rng), now)
            self._transport.pump()
        asyncio.get_running_loop().call_later(max(0.0, self._change_at - now), self._change_load)


def _run_process(settings: SocketRun, number: int, pipe: Connection) -> None:
    uvloop.run(_run_nodes(settings, number, pipe))


async def _run_nodes(settings: SocketRun, number: int, pipe: Connection) -> None:
    """Run the nodes of one process: report when they have joined, wait for the start time, measure, report."""
    nodes = [_MeasuredNode(settings, index) for index in range(number, settings.nodes, settings.processes)]
    for one in nodes:
        one.start()
    while not all(one.joined() for one in nodes):  # noqa: ASYNC110 - nothing signals it
        await asyncio.sleep(0.1)
    pipe.send(None)
    start: float = await asyncio.to_thread(pipe.recv)
    await asyncio.sleep(start - time.monotonic())
    for one in nodes:
        one.sample()
    await asyncio.sleep(start + settings.seconds - time.monotonic())
    pipe.send([age_s for one in nodes for age_s in one.ages_s])


def _receive(pipes: list[Connection], timeout_s: float) -> list[Any]:
    """One object from each process."""
    deadline = time.monotonic() + timeout_s
    for pipe in pipes:
        if not pipe.poll(max(0.0, deadline - time.monotonic())):
            raise TimeoutError("the nodes did not join in time; this machine may be too slow for so many")
    return [pipe.recv() for pipe in pipes]


def _loopback_bytes() -> int:
    """What the loopback device of this namespace has carried so far."""
    devices = dict(line.split(":") for line in Path("/proc/net/dev").read_text().splitlines()[2:])
    return int(devices["    lo"].split()[0])


def _measure(settings: SocketRun) -> SocketFigures:
    """Start the processes in this namespace, and measure them."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sock:
        fcntl.ioctl(sock, _SIOCSIFFLAGS, struct.pack("16sh14x", b"lo", _IFF_UP))
    context = multiprocessing.get_context("spawn")
    pipes = []
    for number in range(settings.processes):
        pipe, child_pipe = context.Pipe()
        context.Process(target=_run_process, args=(settings, number, child_pipe), daemon=True).start()
        child_pipe.close()  # so that the pipe ends when its process dies
        pipes.append(pipe)
    _receive(pipes, _JOIN_S)
    start = time.monotonic() + _settle_s(settings)
    for pipe in pipes:
        pipe.send(start)
    time.sleep(start - time.monotonic())
    before = _loopback_bytes()
    time.sleep(start + settings.seconds - time.monotonic())
    sent = _loopback_bytes() - before
    ages_s: list[list[float]] = _receive(pipes, _SLACK_S)
    percentiles = statistics.quantiles([age_s for one in ages_s for age_s in one], n=100)
    node_seconds = settings.nodes * settings.seconds
    return SocketFigures(percentiles[94], percentiles[98], sent / node_seconds)


if __name__ == "__main__":
    figures = _measure(msgspec.json.decode(sys.stdin.buffer.read(), type=SocketRun))
    sys.stdout.buffer.write(msgspec.json.encode(figures))
