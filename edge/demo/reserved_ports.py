"""Reserves ports for servers that cannot choose their own, or that start again at the same port."""

import os
import random
import socket
from collections import deque

# Above those that browsers refuse, and below the ephemeral ports, so that the kernel gives them to no other socket.
_PORTS = range(10_100, 30_000)
_RESERVED_MAX = 400  # each takes a file descriptor; the oldest reservation ends first
_ATTEMPTS = 1000
_reserved: deque[int] = deque()


def reserve_port() -> int:
    """A port for TCP and UDP that this function gives to no other caller, in any process.

    A socket stays bound to it without listening. So connections are refused, until a server listens there with
    SO_REUSEADDR, as servers usually do.

    Raises:
        OSError: no free port was found.
    """
    for _ in range(_ATTEMPTS):
        port = random.SystemRandom().choice(_PORTS)
        with socket.socket() as tcp, socket.socket(type=socket.SOCK_DGRAM) as udp:
            try:
                tcp.bind(("127.0.0.1", port))
                udp.bind(("127.0.0.1", port))
            except OSError:
                continue
            # Only after binding, or two callers could bind the same port.
            tcp.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            _reserved.append(tcp.detach())
        if len(_reserved) > _RESERVED_MAX:
            os.close(_reserved.popleft())
        return port
    raise OSError(f"no free port from {_PORTS[0]} to {_PORTS[-1]}")


def reserve_ports(count: int) -> list[int]:
    """Several ports, as from `reserve_port`."""
    return [reserve_port() for _ in range(count)]
