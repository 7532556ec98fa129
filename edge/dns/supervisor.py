"""The main process's part of a name server: it has the sockets, runs the DNS process, and keeps that informed."""

import asyncio
import socket
from collections.abc import Callable, Sequence
from contextlib import AsyncExitStack, closing
from dataclasses import KW_ONLY, dataclass

from edge.config import Config
from edge.decide.routing.host_names import host_names
from edge.decide.routing.reroutes import Reroutes
from edge.dns.http3 import http3_endpoints
from edge.dns.responder import DnsCounts, DnsSnapshot, StaticRecords
from edge.net.children import (
    SILENCE_MAX_S,
    START_MAX_S,
    child_process,
    child_timeout,
    keep_running,
    receive_message,
    send_message,
)
from edge.net.file_watcher import FileWatcher
from edge.public.routing.zones import CurrentZones
from edge.public.viewers.geo import Locator


@dataclass(eq=False, repr=False)
class NameServer:
    """The name server of one node.

    Raises:
        ConfigError: the file of records cannot be used.
    """

    config: Config  # all settings
    # Bound; they stay open while the process starts again, so queries wait there.
    sockets: Sequence[socket.socket]
    zones: CurrentZones  # of the cluster
    locator: Locator  # knows where the nodes are
    has_joined: Callable[[], bool]  # whether the node knows the cluster
    _: KW_ONLY
    reroutes: Reroutes  # the current ones

    def __post_init__(self) -> None:
        self._records: StaticRecords
        self._read_records()
        self.files = FileWatcher()
        self.files.add((self.config.dns.records_file,), self._read_records)
        self.counts = DnsCounts()
        self.restarts = 0
        self.is_answering = False

    async def run(self) -> None:
        """Keep the process running until cancelled."""
        await keep_running("the DNS process", self._run_process, self._on_restart)

    def _read_records(self) -> None:
        from edge.dns.records import read_records  # noqa: PLC0415  (only name servers need dnspython)

        self._records = read_records(self.config.dns)

    def _on_restart(self) -> None:
        self.restarts += 1
        self.is_answering = False

    async def _run_process(self) -> None:
        async with AsyncExitStack() as stack:
            own, other = socket.socketpair()
            stack.enter_context(own)
            with other:
                files = [sock.fileno() for sock in (other, *self.sockets)]
                await stack.enter_async_context(child_process("edge.dns", files))
            reader, writer = await asyncio.open_connection(sock=own)
            stack.enter_context(closing(writer))  # ends the process
            send_message(writer, self.config)
            patience_s = START_MAX_S
            while not writer.is_closing():
                send_message(writer, snapshot := self._snapshot())
                async with child_timeout(patience_s):
                    self.counts.add(await receive_message(reader))
                patience_s = SILENCE_MAX_S
                self.is_answering = snapshot is not None
                await asyncio.sleep(self.zones.max_age_s)

    def _snapshot(self) -> DnsSnapshot | None:
        zones = tuple(self.zones.refresh().zones.values())
        if not (zones and self.has_joined()):
            return None
        view = self.zones.view()
        names = host_names(view, self.config.dns.apex)
        reroutes = tuple(self.reroutes.values())
        return DnsSnapshot(zones, names, self.locator.sites, self._records, http3_endpoints(view), reroutes)
