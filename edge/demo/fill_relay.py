"""Relays the demo's fills and questions: to each node's URL for other nodes, and to the sites of the origin.

The first request of a connection names its sender in Via or Edge-Peer. Across a cut nothing arrives and nothing is
refused, as on a cut cable, so the sender waits for its own timeout. Viewers use the public ports, which have no relay.
"""

import asyncio
import re
from collections.abc import Callable, Sequence
from contextlib import closing, suppress
from dataclasses import dataclass
from functools import partial

from edge.demo.cities import City
from edge.demo.faults import Faults
from edge.demo.ports import HOST
from edge.net.tasks import cancel_and_wait

CONNECTIONS_MAX = 400  # each takes two file descriptors, of which a process may have only 1024
_IDLE_S = 120.0  # nodes close their connections sooner
_PIECE_BYTES = 256 * 1024
_SENDER = re.compile(rb"\r\n(?:Via: 1\.1|Edge-Peer:) (\w+)[\r;]")


@dataclass(slots=True)
class ConnectionCounts:
    """Connections by what happened to them."""

    passed: int = 0
    blocked: int = 0  # from their start, or after they had passed
    unknown_sender: int = 0
    too_many: int = 0


class FillRelay:
    """Relays HTTP connections between cities.

    Args:
        cities: the senders.
        faults: returns the active faults; called for each piece of data.
    """

    def __init__(self, cities: Sequence[City], faults: Callable[[], Faults]) -> None:
        self.counts = ConnectionCounts()
        self._cities = {city.name.encode(): city for city in cities}
        self._faults = faults
        self._servers: list[asyncio.Server] = []
        self._tasks: set[asyncio.Task[None]] = set()
        self._blocked: dict[asyncio.StreamWriter, Callable[[], bool]] = {}  # with whether the cut has ended

    async def listen(self, city: City, port: int) -> str:
        """Relay to a port that stands in a city; return the URL at which nodes reach it."""
        self._servers.append(await asyncio.start_server(partial(self._accept, city, port), HOST, 0))
        return f"http://{HOST}:{self._servers[-1].sockets[0].getsockname()[1]}"

    def on_faults(self) -> None:
        """Close the connections that lost data in a cut that has ended, so that their senders ask again."""
        for writer, is_connected in self._blocked.items():
            if is_connected():
                writer.close()

    async def close(self) -> None:
        """Close all ports and connections."""
        for server in self._servers:
            server.close()
        await cancel_and_wait(*self._tasks)

    def _accept(
        self, city: City, port: int, reader: asyncio.StreamReader, writer: asyncio.StreamWriter
    ) -> None:
        if len(self._tasks) >= CONNECTIONS_MAX:
            self.counts.too_many += 1
            writer.close()
            return
        self._tasks.add(task := asyncio.create_task(self._serve(city, port, reader, writer)))
        task.add_done_callback(self._tasks.discard)
        task.add_done_callback(lambda _: writer.close())

    async def _serve(
        self, city: City, port: int, reader: asyncio.StreamReader, writer: asyncio.StreamWriter
    ) -> None:
        with suppress(OSError, EOFError, asyncio.LimitOverrunError):
            head = await asyncio.wait_for(reader.readuntil(b"\r\n\r\n"), _IDLE_S)
            if not ((named := _SENDER.search(head)) and (sender := self._cities.get(named[1]))):
                self.counts.unknown_sender += 1
                return

            def is_connected() -> bool:
                return self._faults().reaches(sender, city)

            if is_connected():
                await self._relay(port, head, reader, writer, is_connected)
            if not is_connected():
                await self._block(reader, writer, is_connected)

    async def _relay(
        self,
        port: int,
        head: bytes,
        reader: asyncio.StreamReader,
        writer: asyncio.StreamWriter,
        is_connected: Callable[[], bool],
    ) -> None:
        """Pass data both ways until one side closes the connection, or data meets a cut."""
        answers, requests = await asyncio.wait_for(asyncio.open_connection(HOST, port), _IDLE_S)
        self.counts.passed += 1
        with closing(requests):
            requests.write(head)
            ways = ((reader, requests), (answers, writer))
            tasks = [asyncio.create_task(_copy(source, target, is_connected)) for source, target in ways]
            try:
                await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
            finally:
                await cancel_and_wait(*tasks)

    async def _block(
        self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, is_connected: Callable[[], bool]
    ) -> None:
        """Drop data until the sender gives up, or the cut ends."""
        self.counts.blocked += 1
        self._blocked[writer] = is_connected
        try:
            async with asyncio.timeout(_IDLE_S):
                while await reader.read(_PIECE_BYTES):
                    pass
        finally:
            del self._blocked[writer]


async def _copy(
    source: asyncio.StreamReader, target: asyncio.StreamWriter, is_connected: Callable[[], bool]
) -> None:
    while True:
        async with asyncio.timeout(_IDLE_S):
            if not ((piece := await source.read(_PIECE_BYTES)) and is_connected()):
                return
            target.write(piece)
            await target.drain()
