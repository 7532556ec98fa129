"""The demo's relay of gossip, with real sockets."""

import asyncio
import random
import socket

import pytest

from edge.demo.cities import CITIES
from edge.demo.cluster import DemoNode
from edge.demo.control import FaultController
from edge.demo.faults import PACKET_LOSS, Faults
from edge.demo.ports import HOST, choose_ports
from edge.model import Address
from edge.net.sockets import bind, refused_addresses
from wait import until


class Network:
    """A fault controller, and UDP sockets in place of the nodes."""

    def __init__(self):
        ports = choose_ports(len(CITIES), well_known=False)
        self.nodes = {city.name: DemoNode(city, own) for city, own in zip(CITIES, ports.cities, strict=True)}
        self.sockets = {}
        nodes = tuple(self.nodes.values())
        self.controller = FaultController(nodes, lambda _: None, random.Random(1))
        self.relay = self.controller.relay

    def open(self, *names):
        """Bind the sockets of these nodes."""
        for name in names:
            address = Address(HOST, self.nodes[name].ports.node_gossip)
            self.sockets[name] = bind(address, name, socket.SOCK_DGRAM)

    def send(self, sender, receiver, data):
        self.sockets[sender].sendto(data, (HOST, self.nodes[receiver].ports.gossip))

    async def receive(self, name):
        """The next datagram and its sender, by the advertised port that it comes from."""
        loop = asyncio.get_running_loop()
        data, source = await asyncio.wait_for(loop.sock_recvfrom(self.sockets[name], 2048), 5)
        return data, next(node.name for node in self.nodes.values() if node.ports.gossip == source[1])


@pytest.fixture
async def network():
    network = Network()
    network.relay.start()
    yield network
    network.relay.close()
    for sock in network.sockets.values():
        sock.close()


async def test_datagrams_come_from_the_advertised_port_of_the_sender(network):
    network.open("mumbai", "delhi")
    for sender, receiver in (("mumbai", "delhi"), ("delhi", "mumbai")):
        network.send(sender, receiver, b"hello")
        assert await network.receive(receiver) == (b"hello", sender)


async def test_disconnected_city_is_unreachable_until_the_fault_ends(network):
    network.open("mumbai", "delhi", "pune")
    network.controller.faults = Faults({("city", "mumbai")})
    network.send("mumbai", "delhi", b"1")
    network.send("delhi", "mumbai", b"2")
    network.send("pune", "delhi", b"3")
    assert await network.receive("delhi") == (b"3", "pune")
    await until(lambda: network.relay.counts.blocked == 2)
    network.controller.faults = Faults()
    network.send("mumbai", "delhi", b"4")
    assert await network.receive("delhi") == (b"4", "mumbai")


async def test_degraded_isp_loses_its_share_of_datagrams(network):
    network.open("mumbai", "delhi")
    network.controller.faults = Faults({("isp", "jio")})
    counts = network.relay.counts
    for sent in range(50, 1001, 50):
        for _ in range(50):
            network.send("mumbai", "delhi", b"x")
        await until(lambda sent=sent: counts.lost + counts.passed == sent)
    assert counts.lost / 1000 == pytest.approx(PACKET_LOSS, abs=0.05)


async def test_datagrams_of_unknown_senders_are_dropped(network):
    network.open("delhi")
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as unknown:
        unknown.sendto(b"hello", (HOST, network.nodes["delhi"].ports.gossip))
        await until(lambda: network.relay.counts.unknown_sender == 1)
    assert network.relay.counts.passed == 0


async def test_port_of_a_dead_node_refuses_datagrams_until_it_sends_again(network):
    network.open("mumbai", "delhi")
    network.sockets["delhi"].close()
    advertised = Address(HOST, network.nodes["delhi"].ports.gossip)

    def is_refused():
        try:
            network.send("mumbai", "delhi", b"hello?")
            return advertised in refused_addresses(network.sockets["mumbai"])
        except ConnectionRefusedError:  # the error of an earlier datagram
            return True

    await until(is_refused)
    network.open("delhi")
    network.send("delhi", "mumbai", b"back")
    assert await network.receive("mumbai") == (b"back", "delhi")
    refused_addresses(network.sockets["mumbai"])  # clears the socket's error
    network.send("mumbai", "delhi", b"welcome")
    assert await network.receive("delhi") == (b"welcome", "mumbai")
