"""Runs nodes in the test process, with real sockets."""

import asyncio
import time
from contextlib import suppress

from edge.app import Node
from edge.config import Source, load
from edge.demo.reserved_ports import reserve_port
from edge.kubernetes.platform import connect_kubernetes, with_kubernetes_zone
from wait import PATIENCE_S, until


class Running:
    """Nodes that run until the test ends; the seeds of each are the nodes started before it."""

    def __init__(self, origin):
        self._origin = origin
        self.ahead_s: dict[str, float] = {}  # by name: error of the node's clock
        self.node_classes = {}  # by name, for nodes that are no plain `Node`
        self._stops: dict[str, asyncio.Event] = {}
        self.tasks: dict[str, asyncio.Task[None]] = {}
        self.nodes: dict[str, Node] = {}

    async def start(self, name, **settings):
        """Start a node with some settings, as `section__field="value"`."""
        others = [one for key, one in self.nodes.items() if key != name or not self.tasks[key].done()]
        seeds = ",".join(str(one.member.address) for one in others)
        values = {"node.name": name, "node.zone": name, "gossip.seeds": seeds}
        if "cache__origins" not in settings:
            values["cache.origin"] = self._origin
        for section in ("gossip", "public", "admin"):
            values[f"{section}.bind"] = f"127.0.0.1:{reserve_port()}"
        values |= {key.replace("__", "."): value for key, value in settings.items()}
        ready, stop = asyncio.Event(), asyncio.Event()
        created: asyncio.Future[Node] = asyncio.get_running_loop().create_future()
        task = asyncio.create_task(self._run(name, load(Source.flags(values)), created, stop, ready))
        task.add_done_callback(lambda _: created.done() or created.cancel())
        await asyncio.wait([created], timeout=PATIENCE_S)
        if task.done():
            task.result()  # raises the error of a failed start
        self.tasks[name], self._stops[name], self.nodes[name] = task, stop, created.result()
        await asyncio.wait_for(ready.wait(), PATIENCE_S)
        with suppress(TimeoutError):  # a test may have cut it off
            await until(lambda: self._is_known(name), within_s=5)
        return self.nodes[name]

    async def start_nodes(self, *names, **settings):
        """Start nodes with the same settings, and wait until they see each other."""
        nodes = [await self.start(name, **settings) for name in names]
        await joined(*nodes)
        return nodes

    async def stop(self, name):
        """Stop a node gracefully, as SIGTERM does."""
        self._stops[name].set()
        # Only `crash` cancels a node: a second cancellation would interrupt it while it closes its sockets.
        await asyncio.wait_for(asyncio.shield(self.tasks[name]), PATIENCE_S)

    async def crash(self, name):
        """Stop a node without leaving the cluster."""
        self.tasks[name].cancel()
        await asyncio.wait([self.tasks[name]], timeout=PATIENCE_S)

    async def end(self):
        """Crash all nodes."""
        await asyncio.gather(*(self.crash(name) for name in self.tasks))

    def _is_known(self, name):
        """Whether it has joined, and the others know whether it takes viewers."""
        if self.nodes[name]._joining.problem:
            return False
        views = [one.gossip.view() for key, one in self.nodes.items() if not self.tasks[key].done()]
        return len({node.takes_viewers for view in views if (node := view.node(name))}) <= 1

    async def _run(self, name, config, created, stop, ready):
        create, ahead_s = self.node_classes.get(name, Node), self.ahead_s.get(name, 0.0)
        async with connect_kubernetes(config) as kubernetes:
            node = create(
                await with_kubernetes_zone(config, kubernetes), kubernetes, lambda: time.time() + ahead_s
            )
            created.set_result(node)
            await node.run(stop, ready.set)


async def joined(*nodes):
    """Wait until each of these nodes sees all of them alive, and no others."""
    await until(lambda: all(len(node.gossip.view().alive) == len(nodes) for node in nodes))
