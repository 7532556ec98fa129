"""Reads the header of the PROXY protocol, versions 1 and 2, in which a load balancer names its client."""

import asyncio
import socket
from contextlib import suppress
from ipaddress import ip_address

_V1 = b"PROXY "
_V2 = b"\r\n\r\n\x00\r\nQUIT\n"
_V1_MIN_BYTES = 15
_V1_MAX_BYTES = 107
_V2_FIXED_BYTES = 16
_V2_FOR_CLIENT = 0x21  # version 2, command PROXY; the balancer's own connections have LOCAL
_V2_ADDRESS_BYTES = {1: 4, 2: 16}  # by address family


async def read_client_address(sock: socket.socket) -> str:
    """Read the header from a new connection, and no further byte. Return the address in it; "" if it has none.

    Raises:
        ValueError: the connection does not begin with a valid header.
        OSError: it has ended.
    """
    header = await _read(sock, _V1_MIN_BYTES)
    if header.startswith(_V2):
        header += await _read(sock, _V2_FIXED_BYTES - len(header))
        addresses = await _read(sock, int.from_bytes(header[14:], "big"))
        size = _V2_ADDRESS_BYTES.get(header[13] >> 4) if header[12] == _V2_FOR_CLIENT else None
        return str(ip_address(addresses[:size])) if size else ""
    while not header.endswith(b"\r\n"):
        if not header.startswith(_V1) or len(header) >= _V1_MAX_BYTES:
            raise ValueError("no header of the PROXY protocol")
        waiting = b""
        with suppress(BlockingIOError):
            waiting = sock.recv(_V1_MAX_BYTES - len(header), socket.MSG_PEEK)
        header += await _read(sock, waiting.find(b"\n") + 1 or 1)
    word, family, *addresses_and_ports = header.decode("ascii").split()
    if word != "PROXY" or (family != "UNKNOWN" and not addresses_and_ports):
        raise ValueError("no header of the PROXY protocol")
    return "" if family == "UNKNOWN" else str(ip_address(addresses_and_ports[0]))


async def _read(sock: socket.socket, size: int) -> bytes:
    received = b""
    while len(received) < size:
        if not (piece := await asyncio.get_running_loop().sock_recv(sock, size - len(received))):
            raise ConnectionResetError("the connection has ended within the header")
        received += piece
    return received
