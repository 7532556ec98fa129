"""What happens to the nodes during a soak: purges, events, degradation overrides, and a node that dies repeatedly."""

import asyncio
import contextlib
import random
from collections import Counter
from collections.abc import Awaitable, Callable
from typing import Any

import aiohttp

from loadtest.load.nodes.client import post
from loadtest.load.nodes.cluster import LoopbackCluster

_PURGE_EVERY_S, _EVENT_EVERY_S, _KILL_EVERY_S, _OVERRIDE_EVERY_S = 4.0, 5.0, 180.0, 240.0
_WARM_UP_EVERY_S = 0.15  # so that logs of purges and admin requests are full after the warm-up
_TURNS_MIN = 3  # of each, however short the soak is
_DEAD_S = 15.0
_OVERRIDE_S = 60
_TTL_S = 120  # so that durable events reach their final number within the warm-up
_SEGMENTS = 10_000


class Disturbances:
    """Disturbs a cluster; its last node is the `victim` that dies. Counts accepted and refused admin requests."""

    def __init__(self, cluster: LoopbackCluster, session: aiohttp.ClientSession, rng: random.Random) -> None:
        self.victim = cluster.nodes[-1]
        self.done: Counter[str] = Counter()
        self.refused: Counter[str] = Counter()
        self._others = cluster.nodes[:-1]
        self._session = session
        self._rng = rng

    async def run(self, length_s: float, warm_up_s: float) -> None:
        """Run until it is cancelled.

        The warm-up has as many purges as hours of normal operation, so that all bounded logs are full after it.
        """
        every_max_s = length_s / (_TURNS_MIN + 1)
        async with asyncio.TaskGroup() as group:
            for every_s, action in (
                (_PURGE_EVERY_S, self._purge),
                (_EVENT_EVERY_S, self._create_event),
                (_KILL_EVERY_S, self._kill),
                (_OVERRIDE_EVERY_S, self._override),
            ):
                group.create_task(_repeat(min(every_s, every_max_s), action))
            group.create_task(self._warm_up(warm_up_s))

    async def _warm_up(self, seconds: float) -> None:
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(seconds):
                while True:
                    await self._post("purge", {"url": self._segment(), "ttl_s": _TTL_S})
                    await asyncio.sleep(_WARM_UP_EVERY_S)

    async def _purge(self) -> None:
        kind = self._rng.choice(("url", "url", "url", "tag", "prefix"))
        target = {
            "url": self._segment(),
            "tag": f"tag-{self._rng.randrange(_SEGMENTS)}",
            "prefix": f"/live/{self._rng.choice(('v240', 'v360', 'a-en'))}/",
        }[kind]
        await self._post("purge", {kind: target, "soft": self._rng.random() < 0.5, "ttl_s": _TTL_S})

    async def _create_event(self) -> None:
        key = f"over-{self._rng.randrange(_SEGMENTS)}"
        await self._post("events", {"key": key, "body": "four", "ttl_s": _TTL_S})

    async def _override(self) -> None:
        level = self._rng.randint(1, 4)
        await self._post("monsoon", {"scope": "cluster", "level": level, "for_s": _OVERRIDE_S})

    async def _kill(self) -> None:
        self.victim.kill()
        self.done["kill"] += 1
        await asyncio.sleep(_DEAD_S)
        self.victim.restart()  # not in a thread, which could start the node after the end of the soak

    async def _post(self, path: str, body: dict[str, Any]) -> None:
        """Send an admin request to a node that does not die."""
        node = self._rng.choice(self._others)
        accepted = await post(self._session, f"{node.admin_url}/v1/{path}", body)
        (self.done if accepted else self.refused)[path] += 1

    def _segment(self) -> str:
        return f"/live/v240/{self._rng.randrange(_SEGMENTS)}.m4s"


async def _repeat(every_s: float, action: Callable[[], Awaitable[None]]) -> None:
    while True:
        await asyncio.sleep(every_s)
        await action()
