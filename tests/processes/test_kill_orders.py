"""`kill -9` while operators give orders: no stored order is lost, and no ready node serves what it knows as purged.

A starting node could learn of a purge if its own disk has it, or if all other running nodes have it. That includes that
none runs: then it has to revalidate. `KILL_ROUNDS=20` tries more rounds, and `TEST_SEED` other moments.
"""

import asyncio
import itertools
import os
import random
import shutil
import time
from contextlib import suppress
from dataclasses import dataclass

import aiohttp
import pytest

from edge.demo.reserved_ports import reserve_port
from http_client import fetch
from loadtest.load.nodes.client import wait_until_joined
from loadtest.load.nodes.cluster import run_nodes, zoned_settings
from needs import needs
from wait import until

ROUNDS = int(os.environ.get("KILL_ROUNDS", "2"))
SEED = os.environ.get("TEST_SEED", "1")
PATHS = [f"/films/{number}.mp4" for number in range(40)]
SETTINGS = {"embedded": {"cache.disk_path": "{folder}/cache"}, "nginx": {"cache.backend": "nginx"}}
pytestmark = pytest.mark.timeout(300 + 60 * ROUNDS)


@dataclass
class Order:
    """An order that a node has acknowledged as stored."""

    what: str  # a path, or the key of a setting
    version: int  # that the path has at least; 0 for a setting
    disks: set  # names of the nodes that have said that they stored it
    running: set  # and of those whose present process was seen to follow it


class Operator:
    """Gives orders, kills and starts nodes, and checks them over HTTP."""

    def __init__(self, http, origin, nodes):
        self.http, self.origin, self.nodes = http, origin, nodes
        self.rng = random.Random(f"{SEED}:faults")
        self.orders = []
        self.acknowledged = 0
        self._up = {node.name: node for node in nodes}
        self._numbers = itertools.count(1)
        self._spare_origins = [
            f"http://127.0.0.1:{reserve_port()}" for _ in range(4)
        ]  # nothing listens there
        self._spare_matches = [f"match-{number}" for number in range(64)]
        self._cached = []  # paths that all nodes have, and that are not purged yet
        for path in PATHS:
            self._publish(path)

    async def begin_round(self):
        """Fill all caches, and let each node store an order."""
        await wait_until_joined(self.nodes)
        await asyncio.gather(*(self._versions(node, PATHS) for node in self.nodes))
        self._cached = self.rng.sample(PATHS, len(PATHS))
        for node in self.nodes:
            await until(lambda node=node: self._order_setting(node))

    async def kill_while_ordering(self, nodes):
        """Give orders at all running nodes, and kill some of them in the middle of a request."""
        rng, enough = random.Random(self.rng.random()), self.acknowledged + self.rng.randint(2, 4)
        is_over = False

        async def give_orders():
            while not is_over and self._up:
                node = rng.choice(list(self._up.values()))
                if self._cached and rng.random() < 0.8:
                    await self._order_purge(node, rng.randint(1, 3))
                else:
                    await self._order_setting(node)
                await asyncio.sleep(0.02 * rng.random())

        async with asyncio.TaskGroup() as tasks:
            tasks.create_task(give_orders())
            await until(lambda: self.acknowledged >= enough)
            await asyncio.sleep(0.02 * self.rng.random())
            for node in nodes:
                (node if self.rng.random() < 0.5 else node.process).kill()  # nginx may run on
                del self._up[node.name]
                for order in self.orders:
                    order.running.discard(node.name)
            is_over = True

    def lose_disk(self, node):
        """Remove the state and the cache of a dead node, or only damage its state file."""
        node.kill()
        if self.rng.random() < 0.5:
            shutil.rmtree(node.folder / "state")
            shutil.rmtree(node.folder / "cache")
        else:
            for file in (node.folder / "state").iterdir():
                file.write_bytes(b"damaged " * 1024)
        for order in self.orders:
            order.disks.discard(node.name)

    async def start(self, nodes):
        """Start nodes together. Each is checked as soon as it is ready, and then all must agree."""
        for node in nodes:
            self._up[node.name] = node
            for program in node.programs:
                if not program.running:
                    program.restart()
        await asyncio.gather(*map(self.check_when_ready, nodes))
        await self.wait_until_followed()

    async def check_when_ready(self, node):
        await until(lambda: self._is_ready(node), every_s=0.005)
        others = self._up.keys() - {node.name}
        orders = [
            one
            for one in self.orders
            if node.name in one.disks or (one.version and one.disks and others <= one.disks | one.running)
        ]
        assert await self._broken(node, orders) == [], f"{node.name} is ready; {sorted(others)} run too"

    async def wait_until_followed(self):
        """Wait until all running nodes follow each order that one of their disks has."""
        orders = [one for one in self.orders if one.disks & self._up.keys()]
        for node in self._up.values():

            async def follows(node=node):
                return not await self._broken(node, orders)

            with suppress(TimeoutError):
                await until(follows, every_s=0.05)
            assert await self._broken(node, orders) == [], node.name
            for order in orders:
                order.running.add(node.name)

    def _publish(self, path):
        version = next(self._numbers)
        headers = {"Content-Type": "video/mp4", "Cache-Control": "max-age=86400", "ETag": f'"{version}"'}
        self.origin.serve(path, str(version).encode(), headers)
        return version

    async def _order_purge(self, node, count):
        paths, self._cached = self._cached[:count], self._cached[count:]
        versions = [self._publish(path) for path in paths]
        if answer := await self._post(node, "/v1/purge", urls=paths):
            for path, version in zip(paths, versions, strict=True):
                self.orders.append(Order(path, version, {node.name, *answer["reached"]}, set()))

    async def _order_setting(self, node):
        """Order a setting; once the schedule is full, the purge of a path that no node has."""
        number = next(self._numbers)
        if not self._spare_matches:
            return await self._post(node, "/v1/purge", url="/unknown")
        if number % 2 and self._spare_origins:
            name = self._spare_origins.pop()
            answer = await self._post(node, "/v1/origins", add=name, priority=9)
        else:
            name = self._spare_matches.pop()
            answer = await self._post(
                node, "/v1/schedule", name=name, at=time.time() + 86_400, expected_peak=1
            )
        if answer:
            self.orders.append(Order(name, 0, {node.name, *answer["reached"]}, set()))
        return answer

    async def _post(self, node, path, **fields):
        """The response if the node has stored the order."""
        with suppress(aiohttp.ClientError):
            async with self.http.post(node.admin_url + path, json=fields) as response:
                assert response.status in (202, 429), await response.text()
                if response.status == 202 and (answer := await response.json())["stored"]:
                    self.acknowledged += 1
                    return answer
        return None

    async def _is_ready(self, node):
        assert node.process.running, f"{node.name} has ended"
        with suppress(aiohttp.ClientError):
            return (await fetch(self.http, f"{node.admin_url}/readyz")).status == 200
        return False

    async def _broken(self, node, orders):
        """The orders that a node does not follow."""
        versions = await self._versions(node, sorted({one.what for one in orders if one.version}))
        listed = b"".join(
            [(await fetch(self.http, f"{node.admin_url}/v1/{name}")).body for name in ("schedule", "origins")]
        )
        return [
            one
            for one in orders
            if (versions[one.what] < one.version if one.version else f'{one.what}"'.encode() not in listed)
        ]

    async def _versions(self, node, paths):
        answers = await asyncio.gather(*(fetch(self.http, node.public_url + path) for path in paths))
        assert [one.body for one in answers if one.status != 200] == []
        return {path: int(one.body) for path, one in zip(paths, answers, strict=True)}


@pytest.mark.nightly
@pytest.mark.parametrize("backend", ["embedded", pytest.param("nginx", marks=needs("nginx"))])
async def test_stored_orders_survive_kills(backend, http, origin):
    settings = zoned_settings(3, 1, {"node.state_path": "{folder}/state", **SETTINGS[backend]})
    with run_nodes(origin.url, settings) as nodes:
        operator = Operator(http, origin, nodes)
        rng = operator.rng
        await asyncio.gather(*map(operator.check_when_ready, nodes))
        for number in range(ROUNDS):
            away, *others = rng.sample(nodes, len(nodes))
            await operator.begin_round()
            await operator.kill_while_ordering([away])
            starts = ([others, [away]], [[away], others], [[away]], [[away, others[0]], others[1:]], [nodes])
            groups = starts[number % len(starts)]
            await operator.kill_while_ordering([] if groups == [[away]] else others)
            if number % 2 == 0:
                operator.lose_disk(rng.choice([node for group in groups for node in group]))
            await operator.wait_until_followed()
            for group in groups:
                await operator.start(group)
