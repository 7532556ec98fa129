"""Viewers that arrive one by one, ask a node where to play, and play there."""

import asyncio
import math
import random
import time

import aiohttp
from yarl import URL

FIRST_VIEWERS, FIRST_WITHIN_S = 1000, 8.0  # these stay for good
ARRIVE_PER_S, STAY_S = 40.0, 15.0  # all later ones
REQUEST_EVERY_S = 8.0  # a node counts a viewer for 10 s after a request
CHANNELS = 200


class RoutedViewers:
    """Records when and to which node each viewer was routed.

    Args:
        clients: HTTP clients with different addresses, which the viewers share.
        public_urls: of all nodes, by name.
        routers: names of the nodes that viewers ask.
    """

    def __init__(self, clients, public_urls, routers):
        self.routed = []  # (monotonic time, name of the node)
        self.failed = 0
        self._clients = clients
        self._public_urls = public_urls
        self._routers = routers
        self._rng = random.Random(1)

    async def run(self):
        """Let viewers arrive until cancelled."""
        begin, number = time.monotonic(), 0
        async with asyncio.TaskGroup() as viewers:
            while True:
                number += 1
                late = number - FIRST_VIEWERS
                viewers.create_task(self._watch(STAY_S if late > 0 else math.inf))
                due_s = FIRST_WITHIN_S * number / FIRST_VIEWERS
                if late > 0:
                    due_s = FIRST_WITHIN_S + late / ARRIVE_PER_S
                await asyncio.sleep(max(0.0, begin + due_s - time.monotonic()))

    def routed_since(self, time_s):
        """The nodes of viewers that were routed since then, in order."""
        return [name for routed_at, name in self.routed if routed_at >= time_s]

    async def _watch(self, stay_s):
        rng, end = self._rng, time.monotonic() + stay_s
        session = f"CMCD=sid%3D%22{rng.getrandbits(64):x}%22"
        router, channel = rng.choice(self._routers), rng.randrange(CHANNELS)
        http = rng.choice(self._clients)
        try:
            route = f"/v1/route?path=/channel/{channel}/main.m3u8&zone=here&{session}"
            location = await _get(http, self._public_urls[router] + route)
            # By address, because fake members have that of the node which invents them.
            name = next((name for name, url in self._public_urls.items() if location.startswith(url)), "")
            self.routed.append((time.monotonic(), name))
            self.failed += not name
            while name and time.monotonic() < end:
                await _get(http, f"{self._public_urls[name]}/live/main.m3u8?{session}")
                await asyncio.sleep(rng.uniform(0.9, 1.1) * REQUEST_EVERY_S)
        except aiohttp.ClientError, TimeoutError:
            self.failed += 1


async def _get(http, url):
    """Send a request; returns the target of a redirect, or an empty string."""
    async with http.get(URL(url, encoded=True), allow_redirects=False) as response:
        await response.read()
        return response.headers.get("Location", "")
