"""A node that misbehaves on command. It has the cluster's key, so other nodes accept its datagrams."""

import asyncio
import time
from contextlib import suppress

from msgspec import structs

from edge.app import Node
from edge.gossip.events import EventRejectedError
from edge.model import Address, EventKind, Load, Status
from edge.node.overload.publishing import PUBLISH_EVERY_S
from edge.wire.messages import Announce, Claim, LoadRow, Loads, encode

PURGES_PER_S = 200
FAKE_MEMBERS = 100
FLOOD_PER_S = 5000
_FLOOD_EVERY_S = 0.01
_FLOOD_PAYLOAD_ROWS = 10


class FaultyNode(Node):
    """Applies the fault each time it publishes its load."""

    fault = ""  # `no load`, `false suspicions`, `fake members`, `purges` or `flood ADDRESS`
    flooded = 0  # datagrams
    _publications = 0
    _flood_task = None

    def __init__(self, *arguments):
        super().__init__(*arguments)
        publisher, update_load = self._publisher, self.gossip.update_load
        publish = publisher.publish

        def update_load_by_fault(load, now):
            if self.fault == "no load":
                load = structs.replace(load, streams=0, kbps=0, rps=0)
            update_load(load, now)

        def publish_by_fault():
            self._apply_fault()
            publish()

        self.gossip.update_load, publisher.publish = update_load_by_fault, publish_by_fault

    def _apply_fault(self):
        self._publications += 1
        match self.fault.split():
            case ["false", "suspicions"]:
                self._suspect_all()
            case ["fake", "members"]:
                self._announce_fake_members()
            case ["purges"]:
                self._create_purges()
            case ["flood", address] if self._flood_task is None:
                self._flood_task = asyncio.create_task(self._flood(Address.parse(address, "flood")))

    def _others(self):
        return self.gossip._core.others(Status.ALIVE, Status.SUSPECT)

    def _send_to_all(self, messages):
        for member in self._others():
            self.gossip._core.outbox.send(member.address, *map(encode, messages))

    def _suspect_all(self):
        if self._publications % 10 == 1:  # once a second
            me = self.gossip.member.name
            self._send_to_all(
                [Claim(member.name, member.incarnation, Status.SUSPECT, me) for member in self._others()]
            )

    def _announce_fake_members(self):
        me = self.gossip.member
        numbers = range(self._publications % 10, FAKE_MEMBERS, 10)
        self._send_to_all([Announce(structs.replace(me, name=f"fake-{number}")) for number in numbers])

    def _create_purges(self):
        with suppress(EventRejectedError):
            for number in range(int(PURGES_PER_S * PUBLISH_EVERY_S)):
                key = f"url:/fault/{self._publications}/{number}"
                self.gossip.create_event(EventKind.PURGE, key, "hard", 60, time.monotonic())

    async def _flood(self, target):
        """Send valid datagrams with the loads of unknown nodes."""
        sock, encryptor = self._sockets.gossip, self.gossip._core.outbox.encryptor
        version, load = self.gossip.member.incarnation, Load(10, 1000, 10, 1000, 100, 1)
        rows = [LoadRow(f"nobody-{number}", version + number, load) for number in range(_FLOOD_PAYLOAD_ROWS)]
        payload = b"[" + encode(Loads(rows)) + b"]"
        begin, sent = time.monotonic(), 0
        while self.fault.startswith("flood "):
            due = int((time.monotonic() - begin) * FLOOD_PER_S) - sent
            for _ in range(min(due, FLOOD_PER_S // 10)):
                with suppress(OSError):
                    sock.sendto(encryptor.encrypt(payload), target)
                    self.flooded += 1
            sent += due
            await asyncio.sleep(_FLOOD_EVERY_S)
        self._flood_task = None
