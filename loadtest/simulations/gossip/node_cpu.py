"""Processor time of single nodes of a simulated cluster.

In the simulator, hundreds of nodes share a processor cache and one heap. So we record all calls that some nodes get,
make the same calls to equal nodes one after another, as in production, and measure those.
"""

import gc
import time
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from loadtest.simulations.gossip.internals import core_of
from loadtest.simulations.gossip.shared_members import copy_entries
from loadtest.simulations.gossip.world import Host, World

_METHODS = (
    "handle_timer",
    "update_load",
    "receive_datagram",
    "next_timer",
    "datagrams_to_send",
    "next_event",
)
Call = tuple[str, tuple[Any, ...]]  # of a node: method and arguments, of which the last is the time, if any


@dataclass(slots=True)
class NodeCpu:
    """Processor seconds of several nodes together."""

    node_seconds: float = 0.0  # virtual time of all of them
    receiving_s: float = 0.0
    received: int = 0  # datagrams
    sending_s: float = 0.0  # with timers and changes of load
    sent: int = 0  # datagrams

    @property
    def percent(self) -> float:
        """Of a core, for one node without its socket calls."""
        return 100 * (self.receiving_s + self.sending_s) / self.node_seconds


def record_calls(hosts: Sequence[Host]) -> dict[str, list[Call]]:
    """Return a list for each host that gets all calls of its node from now on."""
    return {host.name: _record(host.node) for host in hosts}


def measure_node_cpu(recorded: Mapping[str, Sequence[Call]], world: World, since: float) -> NodeCpu:
    """Make the calls again, and measure those after the time `since`.

    `world` is as it was when the recording began, and must not be used afterwards.
    """
    cpu = NodeCpu()
    gc.collect()
    gc.freeze()  # a real node has a small heap; that of all nodes would be searched for garbage again and again
    for name, calls in recorded.items():
        node = world.hosts[name].node
        assert node
        copy_entries(core_of(node).members)
        _replay(node, calls, since, cpu)
    gc.unfreeze()
    return cpu


def _record(node: object) -> list[Call]:
    calls: list[Call] = []

    def wrap(name: str) -> None:
        method = getattr(node, name)

        def call(*arguments: Any) -> Any:
            calls.append((name, arguments))
            return method(*arguments)

        setattr(node, name, call)

    for name in _METHODS:
        wrap(name)
    return calls


def _replay(node: object, calls: Sequence[Call], since: float, cpu: NodeCpu) -> None:
    """All time that is not spent on receiving counts as sending."""
    methods = {name: getattr(node, name) for name in _METHODS}
    first = next(at for at, (_, arguments) in enumerate(calls) if arguments and arguments[-1] >= since)
    for name, arguments in calls[:first]:
        methods[name](*arguments)
    receive, send = methods["receive_datagram"], methods["datagrams_to_send"]
    start, receiving_s = time.process_time(), 0.0
    for name, arguments in calls[first:]:
        if name == "receive_datagram":
            before = time.process_time()
            receive(*arguments)
            receiving_s += time.process_time() - before
            cpu.received += 1
        elif name == "datagrams_to_send":
            cpu.sent += len(send(*arguments))
        else:
            methods[name](*arguments)
    cpu.receiving_s += receiving_s
    cpu.sending_s += time.process_time() - start - receiving_s
    end = next(arguments[-1] for _, arguments in reversed(calls) if arguments)
    cpu.node_seconds += end - since
