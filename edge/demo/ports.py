"""Ports for the demo: the default ones if they are free, others if not.

Ports are chosen first and bound later, so two demos that start together could choose the same ones. Only the demo that
holds `CLAIM_PORT` uses the default ports; every other demo reserves random ones.
"""

import contextlib
import socket
from collections.abc import Iterator
from typing import NamedTuple

from edge.demo.reserved_ports import reserve_port

HOST = "127.0.0.1"
FIRST_PORT = 7700
PAGE_PORT = 7701  # where `edge members` asks by default
ORIGIN_PORT = 7790
BACKUP_ORIGIN_PORT = 7791
CONTROL_PORT = 7798
CLAIM_PORT = 7799
_STEP = 10


class CityPorts(NamedTuple):
    """The ports of one node."""

    gossip: int  # UDP; the relay listens here, and the node advertises it
    admin: int
    public: int
    node_gossip: int  # UDP; the node itself, known only to the relay
    backup: int  # UDP; the second path, which faults do not affect


class DemoPorts(NamedTuple):
    """All ports of one demo."""

    origin: int
    backup_origin: int
    control: int  # HTTP control of the faults
    cities: tuple[CityPorts, ...]


@contextlib.contextmanager
def claim_default_ports(port: int = CLAIM_PORT) -> Iterator[bool]:
    """Hold `port` for the duration of the context; yields whether it was free."""
    with socket.socket(socket.AF_INET, socket.SOCK_STREAM) as sock:
        yield _try_bind(sock, port)


def choose_ports(cities: int, *, well_known: bool) -> DemoPorts:
    """Choose ports for the origins and this many cities.

    With `well_known`, it prefers 7700 to 7704 for the first city, plus ten for each further one.
    """
    with contextlib.ExitStack() as sockets:  # hold all until the end, so that none is chosen twice

        def take(preferred: int, kind: socket.SocketKind) -> int:
            sock = sockets.enter_context(socket.socket(socket.AF_INET, kind))
            return preferred if well_known and _try_bind(sock, preferred) else reserve_port()

        origin = take(ORIGIN_PORT, socket.SOCK_STREAM)
        backup_origin = take(BACKUP_ORIGIN_PORT, socket.SOCK_STREAM)
        control = take(CONTROL_PORT, socket.SOCK_STREAM)
        chosen = []
        for index in range(cities):
            first = FIRST_PORT + _STEP * index
            gossip = take(first, socket.SOCK_DGRAM)
            admin = take(first + 1, socket.SOCK_STREAM)
            public = take(first + 2, socket.SOCK_STREAM)
            inner = take(first + 3, socket.SOCK_DGRAM)
            backup = take(first + 4, socket.SOCK_DGRAM)
            chosen.append(CityPorts(gossip, admin, public, inner, backup))
        return DemoPorts(origin, backup_origin, control, tuple(chosen))


def _try_bind(sock: socket.socket, port: int) -> bool:
    try:
        if sock.type is socket.SOCK_STREAM:  # as servers do: ignore connections in TIME_WAIT
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        sock.bind((HOST, port))
        if sock.type is socket.SOCK_STREAM:
            sock.listen(1)
    except OSError:
        return False
    return True
