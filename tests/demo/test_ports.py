"""The demo takes its default ports if they are free."""

import contextlib
import socket

import pytest

from edge.demo import ports
from edge.demo.ports import choose_ports, claim_default_ports
from edge.demo.reserved_ports import reserve_port

TCP, UDP = socket.SOCK_STREAM, socket.SOCK_DGRAM


@contextlib.contextmanager
def occupied(port, kind):
    """Another program's socket."""
    with socket.socket(socket.AF_INET, kind) as sock:
        sock.bind((ports.HOST, port))
        if kind is TCP:
            sock.listen(1)
        yield


def is_free(port, kind):
    try:
        with occupied(port, kind):
            return True
    except OSError:
        return False


@pytest.fixture
def first(monkeypatch):
    """Moves the default ports to an address of loopback that no other test uses; returns the first port."""
    start, unique = 30_100, reserve_port()  # between the reserved and the ephemeral ports
    monkeypatch.setattr(ports, "HOST", f"127.77.{unique // 256}.{unique % 256}")
    for name, offset in (("FIRST_PORT", 0), ("PAGE_PORT", 1), ("CONTROL_PORT", 78), ("ORIGIN_PORT", 79)):
        monkeypatch.setattr(ports, name, start + offset)
    monkeypatch.setattr(ports, "BACKUP_ORIGIN_PORT", start + 80)
    return start


def test_default_ports_are_used_if_free(first):
    chosen = choose_ports(8, well_known=True)
    assert (chosen.control, chosen.origin, chosen.backup_origin) == (first + 78, first + 79, first + 80)
    assert chosen.cities[0] == tuple(range(first, first + 5))
    assert chosen.cities[7] == tuple(range(first + 70, first + 75))


@pytest.mark.parametrize(("offset", "kind"), [(0, UDP), (1, TCP), (2, TCP), (3, UDP), (4, UDP)])
def test_only_a_port_in_use_is_replaced(first, offset, kind):
    with occupied(first + offset, kind):
        chosen = choose_ports(2, well_known=True)
        assert is_free(chosen.cities[0][offset], kind)
    defaults = set(range(first, first + 5)) | set(range(first + 10, first + 15))
    assert defaults - {port for city in chosen.cities for port in city} == {first + offset}


def test_tcp_socket_does_not_block_a_udp_port(first):
    with occupied(first, TCP):
        assert choose_ports(1, well_known=True).cities[0].gossip == first


def test_second_demo_uses_no_default_port(first):
    demos = [choose_ports(8, well_known=well_known) for well_known in (True, False)]
    default, other = (
        {demo.origin, demo.backup_origin, demo.control, *(port for city in demo.cities for port in city)}
        for demo in demos
    )
    assert not default & other


def test_other_ports_stay_reserved_until_the_nodes_listen():
    chosen = choose_ports(8, well_known=False)
    assert not any(is_free(port, TCP) for city in chosen.cities for port in city)


def test_default_ports_are_claimed_by_one_demo_at_a_time(first):
    with claim_default_ports(first) as one, claim_default_ports(first) as other:
        assert (one, other) == (True, False)
    with claim_default_ports(first) as again:
        assert again
