"""A cluster of real processes: an origin and nodes."""

import asyncio

from edge.demo.processes import edge_command
from edge.demo.reserved_ports import reserve_port
from edge.model import Address
from http_client import metric_value
from loadtest.load.nodes.program import flags_of
from programs import Node, Process
from wait import until


def reserve_address():
    """An address on loopback that no other test gets, even while no server listens there."""
    return Address("127.0.0.1", reserve_port())


class Cluster:
    """Starts processes, and sends requests to the nodes by their names."""

    def __init__(self, folder, http):
        self.http = http
        self.origin_url = "http://127.0.0.1:1"  # unreachable until `start_origin`
        self.nodes = {}
        self._folder = folder
        self._processes = []

    async def start_origin(self):
        """Start `edge origin`."""
        process = self._start_edge("origin", f"--bind={reserve_address()}")
        self.origin_url = (await process.wait_for_output(r"live at (http://[^/]+)"))[1]
        return process

    async def start_node(self, name, **settings):
        """Start a node with settings such as `node_zone="west"`, and wait until it is running."""
        node = Node(name, self._folder, *flags_of(self._with_defaults(name, settings)))
        self._processes.append(node)
        self.nodes[name] = node
        await node.wait_until_running()
        return node

    async def start_nodes(self, *names, at_once=4, **settings):
        """Start nodes, `at_once` at a time, and wait until all see each other."""
        await self.start_node(names[0], **settings)
        for begin in range(1, len(names), at_once):
            group = names[begin : begin + at_once]
            await asyncio.gather(*(self.start_node(name, **settings) for name in group))
        await self.wait_until_joined(*names)

    async def wait_until_joined(self, *names):
        """Wait until each of these nodes knows exactly all of them, as alive."""
        expected = dict.fromkeys(names, "alive")

        async def all_joined():
            return all([await self.statuses(name) == expected for name in names])

        await until(all_joined, every_s=0.02)

    async def get(self, name, path):
        """The JSON response of a node's admin port."""
        async with self.http.get(self.nodes[name].admin + path) as response:
            assert response.status == 200, await response.text()
            return await response.json()

    async def post(self, name, path, **body):
        """Send a command to a node's admin port; returns status and text of the response."""
        async with self.http.post(self.nodes[name].admin + path, json=body) as response:
            return response.status, await response.text()

    async def members(self, name):
        """All members by name, as one node knows them."""
        return {member["name"]: member for member in (await self.get(name, "/v1/members"))["members"]}

    async def statuses(self, name):
        """The status of each member, as one node knows it."""
        return {member: fields["status"] for member, fields in (await self.members(name)).items()}

    async def metric(self, name, metric, **labels):
        """The value of a node's metric; the sum if several series have these labels."""
        async with self.http.get(self.nodes[name].admin + "/metrics") as response:
            return metric_value(await response.text(), metric, **labels)

    def kill(self):
        """Kill everything that was started, the latest first."""
        for process in reversed(self._processes):
            process.kill()

    def _with_defaults(self, name, settings):
        seeds = [node.gossip for node in self.nodes.values() if node.running and node.gossip.port]
        return {
            "node_name": name,
            "node_zone": name,
            "gossip_bind": reserve_address(),
            "gossip_seeds": ",".join(map(str, seeds)),
            "public_bind": reserve_address(),
            "admin_bind": reserve_address(),
            "cache_origin": self.origin_url,
            **settings,
        }

    def _start_edge(self, command, *arguments):
        line = edge_command(command, *arguments)
        process = Process(command, self._folder, *line)
        self._processes.append(process)
        return process
