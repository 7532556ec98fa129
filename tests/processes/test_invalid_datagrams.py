"""10,000 invalid datagrams change nothing at a node but its counters."""

import base64
import random
import socket

import pytest
import zstandard

from edge.wire.compress import Compressor
from edge.wire.frame import Encryptor
from edge.wire.keys import KeyRing
from wait import until

pytestmark = pytest.mark.nightly

KEY, OTHER_KEY = bytes(range(32)), bytes(range(1, 33))
PAYLOAD = b'[[0,1,"nobody","nobody"]]'
OF_EACH_KIND, TOTAL = 1500, 10_000
DROPPED_MIN = {  # by reason; random and truncated datagrams are dropped for several reasons
    "short": 500,
    "long": 100,
    "version": 1500,
    "unknown_key": OF_EACH_KIND,
    "authentication": OF_EACH_KIND,
    "replay": OF_EACH_KIND - 1,
    "inflate": OF_EACH_KIND,
}
MEMORY_GROWTH_MAX_BYTES = 8 * 1024 * 1024
BURST = 250  # datagrams that fit into the receive buffer


class ZipBomb(Compressor):
    """Replaces payloads by a few kilobytes that expand to 20 MB, with or without the size in the header."""

    def __init__(self, *, size_known):
        super().__init__()
        parameters = zstandard.ZstdCompressionParameters.from_level(
            19, format=zstandard.FORMAT_ZSTD1_MAGICLESS, write_content_size=size_known
        )
        self._bomb = zstandard.ZstdCompressor(compression_params=parameters).compress(bytes(20_000_000))

    def compress(self, payload):
        return self._bomb


def invalid_datagrams():
    """Replayed, truncated and random datagrams, zip bombs, and those of another key or cluster."""
    rng = random.Random(1)

    def encryptor(session, key=KEY, cluster="final", compressor=None):
        return Encryptor(KeyRing((key,)), cluster, session.to_bytes(8, "big"), compressor or Compressor())

    valid = encryptor(1)
    datagrams = [valid.encrypt(PAYLOAD)] * OF_EACH_KIND
    for _ in range(OF_EACH_KIND):
        datagram = valid.encrypt(PAYLOAD)
        datagrams.append(datagram[: rng.randrange(len(datagram))])
    for other in (encryptor(2, OTHER_KEY), encryptor(3, cluster="other")):
        datagrams += [other.encrypt(PAYLOAD) for _ in range(OF_EACH_KIND)]
    for session, size_known in ((4, True), (5, False)):
        bomb = encryptor(session, compressor=ZipBomb(size_known=size_known))
        datagrams += [bomb.encrypt(PAYLOAD) for _ in range(OF_EACH_KIND // 2)]
    datagrams += [rng.randbytes(rng.randrange(1500)) for _ in range(TOTAL - len(datagrams))]
    rng.shuffle(datagrams)
    return datagrams


async def test_invalid_datagrams_are_counted_and_dropped(cluster, tmp_path):
    keys = tmp_path / "cluster.keys"
    keys.write_text(base64.b64encode(KEY).decode())
    await cluster.start_origin()
    await cluster.start_nodes("pune", "delhi", gossip_keys_file=keys, node_cluster="final")
    pune = cluster.nodes["pune"]

    async def dropped(**labels):
        return await cluster.metric("pune", "edge_gossip_dropped_total", **labels)

    async def wait_for_drops(count):
        async def reached():
            return await dropped() >= count

        await until(reached)

    async def check_playlist():
        async with cluster.http.get(f"{pune.public}/live/v240/playlist.m3u8") as response:
            assert response.status == 200
            assert (await response.text()).startswith("#EXTM3U")

    await check_playlist()
    members, memory_bytes = await cluster.statuses("pune"), pune.popen.memory_info().rss
    assert await dropped() == 0

    datagrams = invalid_datagrams()
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sock:
        for begin in range(0, TOTAL, BURST):
            for datagram in datagrams[begin : begin + BURST]:
                sock.sendto(datagram, pune.gossip)
            await wait_for_drops(begin + BURST - 1)  # the first copy of the replayed datagram is valid
            await check_playlist()

    assert await dropped() == TOTAL - 1
    for reason, minimum in DROPPED_MIN.items():
        assert await dropped(reason=reason) >= minimum, reason
    assert await cluster.statuses("pune") == members
    assert pune.popen.memory_info().rss - memory_bytes < MEMORY_GROWTH_MAX_BYTES
    assert await cluster.metric("pune", "edge_gossip_sessions") <= 2 + 3
    assert "Traceback" not in pune.output
