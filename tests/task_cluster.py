"""A cluster whose origin, nodes and viewers are tasks of this process. It starts at once, also in virtual time."""

import asyncio

from aiohttp.test_utils import TestServer

from cluster import Cluster
from edge.demo.audience import run_viewers
from edge.demo.origin import media
from edge.demo.origin.server import Origin
from edge.demo.reserved_ports import reserve_port
from edge.demo.viewers import ViewerSettings
from running_node import Running


class NodeTask:
    """A node, with the attributes of `programs.Node`."""

    def __init__(self, name, runner):
        self.name, self.node, self._runner = name, runner.nodes[name], runner
        member = self.node.member
        self.public, self.admin, self.gossip = member.public, member.admin, member.address

    @property
    def running(self):
        return not self._runner.tasks[self.name].done()

    async def stop(self):
        """As SIGTERM does."""
        await self._runner.stop(self.name)

    async def crash(self):
        """Close all sockets without leaving the cluster."""
        await self._runner.crash(self.name)


class TaskCluster(Cluster):
    """Ends with `stack`, an `AsyncExitStack`."""

    def __init__(self, stack, http):
        super().__init__(None, http)
        self.node_classes = {}  # as in `Running`
        self._stack = stack

    async def start_origin(self):
        server = TestServer(Origin(media.load()).app(), port=reserve_port())
        await self._stack.enter_async_context(server)
        self.origin_url = f"http://{server.host}:{server.port}"
        return server

    def start_viewers(self, count):
        """Start simulated viewers at all nodes; returns a coroutine function that ends them and gives their counts."""
        nodes, stop = tuple((node.name, node.public) for node in self.nodes.values()), asyncio.Event()
        task = asyncio.create_task(
            run_viewers(ViewerSettings(nodes=nodes, viewers=count, arrive_s=0), stop, lambda _: None)
        )

        async def end():
            stop.set()
            return await task

        self._stack.push_async_callback(end)
        return end

    async def start_node(self, name, **settings):
        runner = Running(self.origin_url)  # of its own, because two nodes may have one name
        runner.node_classes = self.node_classes
        self._stack.push_async_callback(runner.end)
        settings = self._with_defaults(name, settings)
        await runner.start(name, **{key.replace("_", "__", 1): str(value) for key, value in settings.items()})
        self.nodes[name] = NodeTask(name, runner)
        return self.nodes[name]
