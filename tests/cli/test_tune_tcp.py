"""`edge tune-tcp`, each time in a new network namespace."""

import subprocess
import sys

import pytest

from needs import needs

pytestmark = [pytest.mark.integration, needs("ip", "unshare", "setpriv")]

TUNE = f"{sys.executable} -m edge tune-tcp"
NETWORK = """
ip link set lo up
ip link add eth0 up type veth peer name eth1
ip link set eth1 up
ip address add 10.0.0.1/24 dev eth0
"""
SHOW = "ip -oneline route show table all | grep -v 'table local' | grep -v ^fe80"
TUNED = " initcwnd 32 congctl bbr"


def run(routes, *commands):
    script = "\n".join((NETWORK, *(f"ip route append {route}" for route in routes), *commands))
    command = ["unshare", "--map-root-user", "--net", "sh", "-ec", script]
    return subprocess.run(command, capture_output=True, text=True, timeout=30, check=False)


def tune(*routes, before=""):
    """The routes before the command, its output, and the routes after it."""
    done = run(routes, before, SHOW, "echo", TUNE, "echo", SHOW)
    assert done.returncode == 0, done.stderr
    return [part.strip() for part in done.stdout.split("\n\n")]


def test_default_routes_get_window_and_bbr_and_keep_the_rest():
    before, output, after = tune(
        "default via 10.0.0.2 proto dhcp src 10.0.0.1 metric 100 mtu 1400",
        "default via 10.9.0.1 dev eth0 onlink table 1000",
        "default metric 200 nexthop via 10.0.0.2 nexthop via 10.0.0.3",
        "default via fe80::1 dev eth0",
        "default metric 200 nexthop via fe80::2 dev eth0 nexthop via fe80::3 dev eth0",
        "10.1.0.0/16 via 10.0.0.2",
        "unreachable default metric 900",
        before="ip nexthop add id 7 via 10.0.0.4 dev eth0; ip route add default nhid 7 metric 300",
    )
    assert after.replace(TUNED, "") == before
    assert all((TUNED in line) == line.startswith("default") for line in after.splitlines())
    assert "IPv6 default route over eth0: initial window 32, congestion control bbr" in output


def test_own_values_and_routes_that_cannot_be_replaced_safely_stay():
    before, output, after = tune(
        "default via 10.0.0.2 initcwnd 16 congctl reno",
        "default via 10.0.0.3 metric 5",
        "default via 10.0.0.4 metric 5",
        "default via fe80::1 dev eth0 proto ra",
    )
    assert after == before
    assert [line.partition(": ")[2] for line in output.splitlines()] == [
        "initial window 16, congestion control reno",
        *["unchanged, because another one has the same metric"] * 2,
        "unchanged, because router advertisements maintain it",
    ]


def test_missing_capability_is_named():
    done = run(["default via 10.0.0.2"], f"setpriv --bounding-set=-net_admin {TUNE}")
    assert done.returncode == 2
    assert "Operation not permitted; use sudo, or give the container the capability NET_ADMIN" in done.stderr
