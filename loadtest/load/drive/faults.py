"""Causes the faults of a scenario at local nodes."""

import asyncio
import math
import signal
import time
from collections.abc import Sequence
from dataclasses import dataclass, field

import aiohttp

from loadtest.load.nodes.client import http_client, post
from loadtest.load.nodes.cluster import LoopbackCluster, Node
from loadtest.load.scenario.faults import Fault, NodeKill, OriginOutage, Override, PurgeStorm, RollingUpdate

GRACE_S = 5.0  # after a fault, in which failed requests count as its consequence
_RESTART_TIMEOUT_S = 30.0


@dataclass(slots=True)
class CausedFault:
    """A fault with its start and end, seconds of the run."""

    kind: str
    what: str
    at_s: float
    end_s: float = math.inf
    failed: int = 0  # admin requests

    def affects(self, due_s: float, ended_s: float) -> bool:
        """Whether a request in this time met the fault or its consequences."""
        return due_s <= self.end_s + GRACE_S and ended_s >= self.at_s


def kind_of(fault: Fault) -> str:
    """The kind as in scenario files."""
    return str(fault.__struct_config__.tag)


def skipped_faults(faults: tuple[Fault, ...], cluster: LoopbackCluster | None) -> dict[int, str]:
    """Faults that cannot be caused, by their index in the scenario, and why."""
    skipped = {}
    for index, fault in enumerate(faults):
        if cluster is None:
            skipped[index] = "the nodes of a running cluster are not touched"
        elif not isinstance(fault, NodeKill | OriginOutage | Override | PurgeStorm | RollingUpdate):
            skipped[index] = "the loopback network cannot be divided and loses no packets"
        elif (zone := getattr(fault, "zone", "")) and zone not in [one.zone for one in cluster.nodes]:
            skipped[index] = f"no node is in {zone}"
    return skipped


@dataclass(slots=True)
class FaultInjector:
    """Causes faults at local nodes; `speed` shortens the match, but not the time in which nodes drain and start."""

    cluster: LoopbackCluster
    speed: float
    caused: list[CausedFault] = field(default_factory=list)

    async def run(self, faults: list[Fault], start: float) -> None:
        """Cause each fault at its time after `start`, monotonic seconds."""
        async with http_client() as session, asyncio.TaskGroup() as group:
            for fault in faults:
                group.create_task(self._cause(session, fault, start))

    async def _cause(self, session: aiohttp.ClientSession, fault: Fault, start: float) -> None:
        await asyncio.sleep(max(0.0, start + fault.at_s / self.speed - time.monotonic()))
        caused = CausedFault(kind_of(fault), getattr(fault, "zone", ""), time.monotonic() - start)
        self.caused.append(caused)
        match fault:
            case NodeKill():
                await self._kill(session, fault, caused)
            case RollingUpdate():
                await self._update_all(session, fault)
            case PurgeStorm():
                await self._purge(session, fault, caused)
            case Override():
                await self._override(session, fault, caused)
            case OriginOutage():
                await self._stop_origin(fault)
        caused.end_s = time.monotonic() - start

    async def _kill(self, session: aiohttp.ClientSession, fault: NodeKill, caused: CausedFault) -> None:
        nodes = self._nodes_in(fault.zone)
        victims = nodes[: max(1, round(fault.share * len(nodes)))]
        caused.what = ", ".join(one.name for one in victims)
        for one in victims:
            one.kill()
        await asyncio.sleep(fault.for_s / self.speed)
        await self._restart(session, victims, empty_cache=False)

    async def _update_all(self, session: aiohttp.ClientSession, fault: RollingUpdate) -> None:
        nodes = self.cluster.nodes
        for first in range(0, len(nodes), fault.at_once):
            updated = nodes[first : first + fault.at_once]
            await asyncio.gather(*(asyncio.to_thread(one.drain) for one in updated))
            await asyncio.sleep(fault.away_s / self.speed)
            await self._restart(session, updated, empty_cache=True)

    async def _purge(self, session: aiohttp.ClientSession, fault: PurgeStorm, caused: CausedFault) -> None:
        start, node = time.monotonic(), self._nodes_in(fault.zone)[0]
        for number in range(max(1, round(fault.per_s * fault.for_s / self.speed))):
            await asyncio.sleep(max(0.0, start + number / fault.per_s - time.monotonic()))
            caused.failed += not await post(session, f"{node.admin_url}/v1/purge", {"prefix": "/live/"})

    async def _override(self, session: aiohttp.ClientSession, fault: Override, caused: CausedFault) -> None:
        url = f"{self._nodes_in(fault.zone)[0].admin_url}/v1/monsoon"
        for_s = max(1, round(fault.for_s / self.speed))  # the API takes whole seconds
        caused.failed += not await post(
            session, url, {"scope": "cluster", "level": fault.level, "for_s": for_s}
        )
        await asyncio.sleep(for_s)

    async def _stop_origin(self, fault: OriginOutage) -> None:
        self.cluster.origin.signal(signal.SIGSTOP)
        try:
            await asyncio.sleep(fault.for_s / self.speed)
        finally:
            self.cluster.origin.signal(signal.SIGCONT)

    def _nodes_in(self, zone: str) -> list[Node]:
        return [one for one in self.cluster.nodes if one.zone == zone]

    async def _restart(
        self, session: aiohttp.ClientSession, nodes: Sequence[Node], *, empty_cache: bool
    ) -> None:
        """Start nodes again, and wait up to 30 s until they are ready."""
        for one in nodes:
            await asyncio.to_thread(one.restart, empty_cache=empty_cache)
        deadline = time.monotonic() + _RESTART_TIMEOUT_S
        for one in nodes:
            while time.monotonic() < deadline and not await _is_ready(session, one):  # noqa: ASYNC110
                await asyncio.sleep(0.1)


async def _is_ready(session: aiohttp.ClientSession, node: Node) -> bool:
    try:
        async with session.get(f"{node.admin_url}/readyz") as response:
            return response.ok
    except aiohttp.ClientError, TimeoutError, OSError:
        return False
