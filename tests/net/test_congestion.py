"""Selecting and reading the congestion control. tests/netns/test_bbr.py has real servers."""

import socket

import pytest

from edge.model import Address
from edge.net.congestion import congestion_control, use_bbr
from edge.net.sockets import local_address


def test_only_an_existing_connection_is_reported():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        server = local_address(listener)
        with socket.create_connection(server) as client, listener.accept()[0] as accepted:
            accepted.setsockopt(socket.IPPROTO_TCP, socket.TCP_CONGESTION, b"reno")
            assert congestion_control(server, local_address(client)) == "reno"
            for other in (("127.0.0.1", 1), ("127.0.0.1", 70_000), ("::1", 1), ("\0", 1), ("\ud800", 1)):
                assert congestion_control(server, Address(*other)) == ""


@pytest.mark.parametrize(("host", "warns"), [("0.0.0.0", True), ("127.0.0.1", False)])
def test_missing_module_gives_one_warning_unless_the_port_is_local(monkeypatch, host, warns):
    monkeypatch.setattr("edge.net.congestion.BBR", "missing")
    with socket.socket() as sock:
        sock.bind((host, 0))
        assert use_bbr([sock, sock]).count("sudo modprobe tcp_bbr") == warns
