"""Tells real nodes what their viewers watch, and lets them fail."""

import asyncio
import time
from contextlib import contextmanager

import pytest

from edge.gossip import GossipNode
from edge.state.viewers.usage import Usage

MAIN = "/live/main.m3u8"
VIEWER_BYTES = 250_000  # in a second: 2,000 kbit/s


async def next_step():
    await asyncio.sleep(10.01 - time.time() % 10)
    return int(time.time())


async def watch(nodes, seconds, viewers):
    """The nodes share the viewers evenly."""
    for _ in range(seconds):
        began = time.time()
        await asyncio.sleep(1)
        shares = {stream: count / len(nodes) for stream, count in viewers.items()}
        sent = {stream: round(VIEWER_BYTES * share) for stream, share in shares.items()}
        for node in nodes:
            node.recorder.add_usage(Usage(began, time.time(), shares, sent))


async def kill(running, name):
    """As kill -9: nothing more is written."""
    running.nodes[name].recorder.store.write = lambda: None
    await running.crash(name)


async def post(http, node, path, **fields):
    async with http.post(node.member.admin + path, json=fields) as response:
        assert response.status == 202, await response.text()


def missing(found):
    return [(gap.node, gap.reason) for gap in found.missing]


@contextmanager
def divided(nodes, side_of):
    """Nodes get datagrams only from their own side."""
    sides = {node.member.address: side_of(node.member.name) for node in nodes}
    receive = GossipNode.receive_datagram

    def receive_from_own_side(node, data, address, *rest):
        if sides[address] == sides[node.member.address]:
            receive(node, data, address, *rest)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(GossipNode, "receive_datagram", receive_from_own_side)
        yield
