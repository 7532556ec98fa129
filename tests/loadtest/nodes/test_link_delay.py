"""Delay between network namespaces, together with limits, faults and counters."""

import os
import subprocess
import sys

import pytest

from loadtest.load.nodes.network import PROGRAMS, Host, run_network
from loadtest.load.nodes.program import Program
from needs import needs
from wait import PATIENCE_S

pytestmark = [
    pytest.mark.speed,
    pytest.mark.nightly,
    pytest.mark.integration,
    needs(*PROGRAMS),
    pytest.mark.skipif(os.geteuid() != 0, reason="needs root"),
]

CLIENT, SERVER = Host("client", "", "", "", "10.77.1.1"), Host("server", "", "", "", "10.77.2.1")
SIZE_BYTES = 250_000
SERVE = f"""
import socket
with socket.create_server(("", 80)) as server:
    print("ready", flush=True)
    while True:
        with server.accept()[0] as connection:
            connection.sendall(bytes({SIZE_BYTES}))
"""
FETCH = f"""
import socket, sys, time
began = time.monotonic()
with socket.create_connection(("{SERVER.address}", 80), float(sys.argv[1])) as connection:
    connected = time.monotonic()
    assert len(connection.makefile("rb").read()) == {SIZE_BYTES}
print(connected - began, time.monotonic() - connected)
"""


def fetch(network, within_s=PATIENCE_S):
    """The seconds of the TCP handshake, and of the download."""
    command = [*network.command_prefix(CLIENT), sys.executable, "-c", FETCH, str(within_s)]
    done = subprocess.run(command, capture_output=True, timeout=2 * PATIENCE_S, check=True)
    return tuple(map(float, done.stdout.split()))


def test_delay_adds_to_limits_and_faults_and_packets_count_once(speed_limit):
    with (
        run_network((CLIENT, SERVER), ()) as network,
        Program(
            *network.command_prefix(SERVER), sys.executable, "-c", SERVE, stdout=subprocess.PIPE
        ) as server,
    ):
        assert server.read_line() == "ready"
        network.delay((CLIENT,), (SERVER,), 1)
        network.delay((CLIENT,), (SERVER,), 20)
        network.delay((SERVER,), (CLIENT,), 10)
        network.count_bytes(((SERVER,), (CLIENT,)))
        handshake_s, _ = fetch(network)
        assert handshake_s >= 0.03
        speed_limit(handshake_s, 0.04)
        assert SIZE_BYTES < network.counted_bytes()[0] < 1.9 * SIZE_BYTES

        network.limit((SERVER,), (CLIENT,), 5000)
        handshake_s, download_s = fetch(network)
        assert handshake_s >= 0.03
        assert 8 * SIZE_BYTES / 1000 / download_s < 5000

        fault = network.drop((SERVER,), (CLIENT,))
        with pytest.raises(subprocess.CalledProcessError):
            fetch(network, within_s=0.2)
        network.repair(fault)
