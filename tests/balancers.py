"""A mock load balancer for tests in virtual time, in which no HAProxy can run. `make match` has real ones."""

import asyncio
import itertools
from contextlib import suppress
from urllib.parse import urlsplit

from edge.model import Address


class MockBalancer:
    """Passes each connection at one IP address to the next node, and asks the nodes' agents from that address."""

    def __init__(self, ip, port, nodes, tls=None):
        self.ip, self._port, self._nodes, self._tls = ip, port, nodes, tls
        self.hangs = False
        self._turns = itertools.count()
        self._server = self._asking = None

    async def start(self):
        self._server = await asyncio.start_server(self._pass_on, self.ip, self._port, ssl=self._tls)
        self._asking = asyncio.create_task(self._ask_agents())
        return self

    def stop(self):
        self._server.close()
        self._server.abort_clients()
        self._asking.cancel()

    async def _pass_on(self, reader, writer):
        if self.hangs or not self._nodes:
            await _copy(reader, None)
        else:
            url = urlsplit(self._nodes[next(self._turns) % len(self._nodes)].member.public)
            with suppress(OSError):
                from_node, to_node = await asyncio.open_connection(url.hostname, url.port)
                await asyncio.gather(_copy(reader, to_node), _copy(from_node, writer))
        writer.close()

    async def _ask_agents(self):
        while True:
            for bind in filter(None, [node.config.public.agent_bind for node in self._nodes]):
                with suppress(OSError):
                    reader, writer = await asyncio.open_connection(
                        *Address.parse(bind, ""), local_addr=(self.ip, 0)
                    )
                    await reader.read()
                    writer.close()
            await asyncio.sleep(0.5)


async def _copy(reader, writer):
    with suppress(OSError):
        while piece := await reader.read(65_536):
            if writer:
                writer.write(piece)
    if writer:
        writer.close()
