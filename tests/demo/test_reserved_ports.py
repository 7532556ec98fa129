"""A reserved port goes to no other caller, also while no server listens there."""

import socket

import pytest

from edge.demo import reserved_ports


def test_port_stays_reserved_between_two_servers(monkeypatch):
    port = reserved_ports.reserve_port()
    monkeypatch.setattr(reserved_ports, "_PORTS", [port])
    for _ in range(2):
        with pytest.raises(OSError, match="no free port"):
            reserved_ports.reserve_port()
        with pytest.raises(ConnectionRefusedError):
            socket.create_connection(("127.0.0.1", port))
        with socket.create_server(("127.0.0.1", port)):
            socket.create_connection(("127.0.0.1", port)).close()
