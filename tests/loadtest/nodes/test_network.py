"""The hosts of a network of namespaces."""

import subprocess

import pytest

from loadtest.load.nodes.network import PROGRAMS, Host, run_network
from needs import needs
from wait import PATIENCE_S

pytestmark = [pytest.mark.integration, needs(*PROGRAMS)]

HOST = Host("viewers", "", "", "", "10.77.1.1")


def test_host_has_no_address_that_becomes_valid_later():
    with run_network((HOST,), ()) as network:
        command = [*network.command_prefix(HOST), "ip", "address", "show", "eth0"]
        addresses = subprocess.check_output(command, text=True, timeout=PATIENCE_S)
    assert f"inet {HOST.address}/32" in addresses
    assert "inet6" not in addresses
