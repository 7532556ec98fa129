"""Hundreds of members around one real node: they answer its probes and report loads, with real datagrams."""

import asyncio
import random
import socket
import time
from contextlib import asynccontextmanager, suppress

from edge.model import Address, HotSegment, Load, Member, Status, first_version, incarnation_of
from edge.wire.compress import default_compressor
from edge.wire.frame import SESSION_BYTES, Decryptor, Encryptor
from edge.wire.keys import KeyRing
from edge.wire.messages import (
    Ack,
    Announce,
    Claim,
    LoadRow,
    Loads,
    Nack,
    Ping,
    PingReq,
    TopRow,
    Tops,
    decode,
    encode,
    join,
)
from loadtest.simulations.gossip.cities import places

CLUSTER = "simulated"
CAPACITY = 1000
_LOADS_PER_DATAGRAM = 12
_ANNOUNCEMENTS_PER_DATAGRAM = 5
_REPORT_EVERY_S = 1.0  # each member


class SimulatedMembers:
    """`count` members in the eight cities of the demo that form a cluster with `node`."""

    def __init__(self, node, count):
        self._node = node
        ring = KeyRing.insecure(CLUSTER)
        self._encryptor = Encryptor(ring, CLUSTER, bytes(SESSION_BYTES), default_compressor())
        self._decryptor = Decryptor(ring, CLUSTER, default_compressor())
        self._rng = random.Random(1)
        self._sockets = {}
        self._silent = set()
        self._version = 0
        self.members = [self._create_member(number) for number in range(count)]

    async def run(self):
        """Announce all members, then report their loads until cancelled."""
        for begin in range(0, len(self.members), _ANNOUNCEMENTS_PER_DATAGRAM):
            group = self.members[begin : begin + _ANNOUNCEMENTS_PER_DATAGRAM]
            self._send(group[0], *map(Announce, group))
        self._report_loads(self.members)
        group_size, begin = 2 * _LOADS_PER_DATAGRAM, 0
        while True:
            await asyncio.sleep(_REPORT_EVERY_S * group_size / len(self.members))
            self._report_loads(self.members[begin : begin + group_size])
            begin = (begin + group_size) % len(self.members)

    def silence(self, *names):
        """These members stop answering. Two others suspect them, as the node alone would take minutes to notice."""
        self._silent.update(names)
        witnesses = [member for member in self.members if member.name not in self._silent][:2]
        for member in self.members:
            for witness in witnesses if member.name in names else ():
                self._send(witness, Claim(member.name, member.incarnation, Status.SUSPECT, witness.name))

    def names_in(self, city):
        return [member.name for member in self.members if member.zone == city]

    def close(self):
        for sock in self._sockets.values():
            asyncio.get_running_loop().remove_reader(sock)
            sock.close()

    def _create_member(self, number):
        place, name = places(number + 1)[number], f"edge-{number}"
        sock = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        sock.bind(("127.0.0.1", 0))
        sock.setblocking(False)
        self._sockets[name] = sock
        asyncio.get_running_loop().add_reader(sock, self._on_readable, name)
        return Member(
            name=name,
            incarnation=incarnation_of(int(time.time())),
            status=Status.ALIVE,
            host="127.0.0.1",
            port=sock.getsockname()[1],
            admin=f"http://127.0.0.1:1/{name}",
            public=self._node.public,
            region=place.region,
            zone=place.city,
            isp=place.isp,
            tags={"lat": str(place.lat), "lon": str(place.lon)},
        )

    def _report_loads(self, members):
        """Send new loads of these members, and popular segments of every tenth."""
        self._version += 1
        reporting = [member for member in members if member.name not in self._silent]
        versions = {member.name: first_version(member.incarnation) + self._version for member in reporting}
        rows = [LoadRow(name, version, self._create_load()) for name, version in versions.items()]
        for begin in range(0, len(rows), _LOADS_PER_DATAGRAM):
            self._send(reporting[begin], Loads(rows[begin : begin + _LOADS_PER_DATAGRAM]))
        newest = int(time.time())
        hot = tuple(HotSegment(f"/live/v360/{newest - back}.m4s", 40.0 - back) for back in range(5))
        for member in reporting[::10]:
            self._send(member, Tops([TopRow(member.name, versions[member.name], hot)]))

    def _create_load(self):
        streams = self._rng.randrange(CAPACITY // 3, CAPACITY)
        return Load(streams, 2500 * streams, 2 * streams, CAPACITY, health=100, lag_ms=1)

    def _on_readable(self, name):
        with suppress(BlockingIOError):
            while True:
                data, source = self._sockets[name].recvfrom(2048)
                for message in decode(self._decryptor.decrypt(data)):
                    self._on_message(name, message, Address(*source))

    def _on_message(self, name, message, source):
        if name in self._silent:
            return
        if isinstance(message, Ping) and message.target == name:
            answer = Ack(message.seq, name, int(1000 * time.time()))
        elif isinstance(message, PingReq):
            answer = Nack(message.seq, name)
        else:
            return
        self._sockets[name].sendto(self._encryptor.encrypt(join([encode(answer)])), source)

    def _send(self, sender, *messages):
        datagram = self._encryptor.encrypt(join([encode(message) for message in messages]))
        self._sockets[sender.name].sendto(datagram, self._node.gossip)


@asynccontextmanager
async def simulated_members(node, count):
    """Members that run for the duration of the context."""
    members = SimulatedMembers(node, count)
    task = asyncio.create_task(members.run())
    try:
        yield members
    finally:
        task.cancel()
        members.close()
