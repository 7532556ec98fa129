"""What nodes know about each other's load agrees with what the nodes count, and with what they send."""

import asyncio
import base64
import itertools
import math
import time
from contextlib import asynccontextmanager

import pytest

from cluster import reserve_address
from edge.model import Address
from edge.state.smoothing import RATE_TAU_S
from edge.wire.compress import Compressor
from edge.wire.errors import DecodeError
from edge.wire.frame import DATAGRAM_MAX_BYTES, Decryptor
from edge.wire.keys import KeyRing
from edge.wire.messages import Loads, Tops, decode

pytestmark = pytest.mark.nightly

CURRENT_WITHIN_S = 1.0


async def load_and_top(cluster, observer, name):
    """A node's load, without its age, and its five most requested segments, as `observer` knows them."""
    members = (await cluster.get(observer, "/v1/view"))["members"]
    member = next(member for member in members if member["name"] == name)
    del member["load"]["age_s"]
    return member["load"], member["top"]


async def test_known_load_is_the_nodes_own_load_at_most_a_second_ago(cluster):
    await cluster.start_origin()
    await cluster.start_nodes("pune", "delhi", "chennai")
    cluster.start_viewers(60)
    await asyncio.sleep(8)  # until the averages over three seconds are stable
    own, known = [], []  # (time, load, top) of pune, as known by pune and by delhi
    begin = time.monotonic()
    while time.monotonic() - begin < 12:  # a steady load has a new version once a second
        own.append((time.monotonic(), *await load_and_top(cluster, "pune", "pune")))
        known.append((time.monotonic(), *await load_and_top(cluster, "delhi", "pune")))
        await asyncio.sleep(0.06)
    by_version = {load["version"]: load for _, load, _ in own}
    assert len(by_version) > 10
    compared = [load for _, load, _ in known if load["version"] in by_version]
    assert len(compared) > 50
    assert all(load == by_version[load["version"]] for load in compared)
    for at, load, top in known:
        earlier = [own_load for own_at, own_load, _ in own if own_at < at - CURRENT_WITHIN_S]
        if earlier and at < own[-1][0] - CURRENT_WITHIN_S:
            assert load["version"] >= earlier[-1]["version"]
            assert top in [own_top for own_at, _, own_top in own if abs(own_at - at) <= 2 * CURRENT_WITHIN_S]
    await check_load_against_counters(cluster)


async def check_load_against_counters(cluster):
    """The load of pune that delhi knows is the rate of pune's counters, averaged exponentially."""
    counters, loads = [], []  # (time, requests, bytes), (time, load)
    begin = time.monotonic()
    while time.monotonic() - begin < 14:
        metrics = [
            await cluster.metric("pune", name) for name in ("edge_requests_total", "edge_sent_bytes_total")
        ]
        counters.append((time.monotonic(), *metrics))
        loads.append((time.monotonic(), (await load_and_top(cluster, "delhi", "pune"))[0]))
        await asyncio.sleep(0.1)

    def rate(column, at):
        """The rate of a counter at a time; each increment decays by e in `RATE_TAU_S`."""
        return (
            sum(
                (after[column] - before[column]) * math.exp((after[0] - at) / RATE_TAU_S)
                for before, after in itertools.pairwise(counters)
                if after[0] <= at
            )
            / RATE_TAU_S
        )

    late = [(at, load) for at, load in loads if at > begin + 11]  # earlier loads include older requests
    for field, column, factor in (("rps", 1, 1.0), ("mbps", 2, 8e-6)):
        expected = factor * sum(rate(column, at) for at, _ in late) / len(late)
        assert sum(load[field] for _, load in late) / len(late) == pytest.approx(expected, rel=0.2), field
    streams = sum(load["streams"] for _, load in late) / len(late)
    assert streams == pytest.approx(20, abs=6)  # a third of 60; viewers count for 10 s after they left


class Tap(asyncio.DatagramProtocol):
    """Relays and records datagrams between a node that advertises the tap's address, and one other node."""

    def __init__(self, node):
        self.datagrams = []  # (source, data)
        self._node = node
        self._other = None

    def connection_made(self, transport):
        self._transport = transport

    def datagram_received(self, data, addr):
        source = Address(*addr)
        self.datagrams.append((source, data))
        if source != self._node:
            self._other = source
            self._transport.sendto(data, self._node)
        elif self._other:
            self._transport.sendto(data, self._other)


@asynccontextmanager
async def tap(node):
    """A `Tap` in front of the node at this address, and its own address."""
    loop = asyncio.get_running_loop()
    transport, protocol = await loop.create_datagram_endpoint(lambda: Tap(node), ("127.0.0.1", 0))
    yield protocol, Address(*transport.get_extra_info("sockname"))
    transport.close()


async def test_recorded_datagrams_are_encrypted_and_contain_the_nodes_load(cluster, tmp_path):
    key = bytes(range(32))
    (tmp_path / "keys").write_text(base64.b64encode(key).decode() + "\n")
    settings = {"gossip_keys_file": tmp_path / "keys", "node_cluster": "final"}
    await cluster.start_origin()
    bind = reserve_address()
    async with tap(bind) as (wire, advertised):
        await cluster.start_node("pune", gossip_bind=bind, gossip_advertise=advertised, **settings)
        delhi = await cluster.start_node("delhi", **settings)
        cluster.start_viewers(20)
        own = []
        for _ in range(40):
            own.append(await load_and_top(cluster, "delhi", "delhi"))
            await asyncio.sleep(0.1)
    datagrams = [data for source, data in wire.datagrams if source == delhi.gossip]
    assert len(datagrams) > 20
    assert max(map(len, datagrams)) <= DATAGRAM_MAX_BYTES
    assert not any(b"pune" in data or b"delhi" in data for data in datagrams)
    with pytest.raises(DecodeError, match=r"authentication|unknown_key"):
        Decryptor(KeyRing((bytes(32),)), "final", Compressor()).decrypt(datagrams[0])
    assert sum(data[1] != 0 for data in datagrams) > 10  # compressed: the header names a dictionary

    decryptor = Decryptor(KeyRing((key,)), "final", Compressor())
    messages = [message for data in datagrams for message in decode(decryptor.decrypt(data))]
    by_version = {load["version"]: load for load, _ in own}
    loads = [row for message in messages if isinstance(message, Loads) for row in message.rows]
    matching = [row for row in loads if row.node == "delhi" and row.version in by_version]
    assert len(matching) > 5
    for row in matching:
        expected = by_version[row.version]
        sent = (row.load.streams, row.load.kbps, row.load.rps)
        assert sent == (expected["streams"], expected["mbps"] * 1000, expected["rps"])
    tops = [row for message in messages if isinstance(message, Tops) for row in message.rows]
    sent_tops = [
        [{"path": hot.path, "rate": hot.rate} for hot in row.top] for row in tops if row.node == "delhi"
    ]
    assert any(top in sent_tops for _, top in own if top)
