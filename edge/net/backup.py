"""The UDP socket of the backup path (`edge.gossip.backup`), which uses another network than gossip."""

import asyncio
import socket
import time
from collections.abc import Callable
from dataclasses import dataclass

from edge.gossip.backup import Backup
from edge.model import Address
from edge.net.sockets import RECEIVE_BYTES, refused_addresses, send_datagram

_DATAGRAMS_MAX = 64  # that are received before other tasks may run


@dataclass(eq=False, repr=False)
class BackupSocket:
    """Receives and sends the datagrams of the backup path."""

    backup: Backup  # handles the datagrams
    sock: socket.socket | None  # a bound UDP socket, which `close` closes; None: there is no backup path
    on_change: Callable[[], None]  # called after datagrams were received

    def __post_init__(self) -> None:
        self.send_errors = 0
        self._loop: asyncio.AbstractEventLoop | None = None  # None: not running

    def start(self) -> None:
        """Start to receive datagrams, in the running loop."""
        if self.sock:
            self._loop = asyncio.get_running_loop()
            self._loop.add_reader(self.sock, self._on_readable)

    def close(self) -> None:
        """Close the socket. `flush` sends nothing any more."""
        if self._loop and self.sock:
            self._loop.remove_reader(self.sock)
            self._loop = None
            self.sock.close()

    def flush(self) -> None:
        """Send all waiting datagrams. One that cannot be sent is counted and dropped; its content is repeated later."""
        for data, address in self.backup.datagrams():
            if self.sock is None or self._loop is None:
                continue
            self.send_errors += not send_datagram(self.sock, data, address)

    def _on_readable(self) -> None:
        assert self.sock
        for _ in range(_DATAGRAMS_MAX):
            try:
                data, source = self.sock.recvfrom(RECEIVE_BYTES)
            except OSError:  # BlockingIOError: no more datagrams; others: an earlier datagram was refused
                break
            self.backup.receive(data, Address(*source[:2]), time.monotonic())
        refused_addresses(self.sock)  # as long as errors wait, the event loop would call this again
        self.on_change()
