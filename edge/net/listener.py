"""Accepts connections, and hands each to its owner in the same turn of the event loop.

`loop.sock_accept` and asyncio's servers do that a turn later. If the port closes in between, nobody closes the
connection.
"""

import asyncio
import logging
import socket
from collections.abc import Callable, Collection, Mapping

log = logging.getLogger(__name__)

RETRY_S = 0.1  # after the system refused a connection, e.g. without free file descriptors
_ACCEPTED_MAX = 64  # in one turn of the event loop, which serves all open connections as well

OnAccepted = Callable[[socket.socket, str], None]  # gets a connection to close, and the client's address


async def accept_connections(port: str, listeners: Mapping[socket.socket, OnAccepted]) -> None:
    """Accept at non-blocking sockets until cancelled. `port` is their name in the log."""
    while True:
        await _wait_until_readable(listeners)
        try:
            for sock, on_accepted in listeners.items():
                _accept_waiting(sock, on_accepted)
        except OSError as error:  # the client is gone already, or there are too many open files
            log.warning("the %s port could not accept a connection: %s", port, error)
            await asyncio.sleep(RETRY_S)


async def _wait_until_readable(sockets: Collection[socket.socket]) -> None:
    loop = asyncio.get_running_loop()
    readable = asyncio.Event()
    try:
        for sock in sockets:
            loop.add_reader(sock, readable.set)
        await readable.wait()
    finally:
        for sock in sockets:
            loop.remove_reader(sock)


def _accept_waiting(sock: socket.socket, on_accepted: OnAccepted) -> None:
    for _ in range(_ACCEPTED_MAX):
        try:
            accepted, address = sock.accept()
        except BlockingIOError:
            return
        accepted.setblocking(False)
        on_accepted(accepted, str(address[0]))
