"""`edge failover-config`: what it writes, and what it says about wrong input."""

import re

import pytest

from programs import run_edge

HAPROXY = ("failover-config", "haproxy", "--node=http://10.0.0.1:7780")
HOSTS = ("10.0.0.1", "10.0.0.2", "10.0.0.3")


def keepalived(address=HOSTS[0], hosts=HOSTS, floating=("10.0.0.101",)):
    lists = [f"--host={one}" for one in hosts] + [f"--floating={one}" for one in floating]
    return ("failover-config", "keepalived", f"--address={address}", "--interface=eth0", *lists)


async def orders(floating):
    """For each floating address, the hosts by their priority. Each host lists the addresses in another order."""
    ranks = {}
    for turn, host in enumerate(HOSTS):
        result = await run_edge(
            *keepalived(host, HOSTS[turn:] + HOSTS[:turn], floating[turn:] + floating[:turn])
        )
        pattern = r"virtual_router_id (\d+)\s+priority (\d+).*?virtual_ipaddress {\s+(\S+)"
        for router_id, priority, address in re.findall(pattern, result.stdout, re.DOTALL):
            ranks.setdefault((address, router_id), {})[int(priority)] = host
    return [tuple(hosts[one] for one in sorted(hosts, reverse=True)) for hosts in ranks.values()]


async def test_each_host_owns_an_address_and_succeeds_another_host():
    one, two, three = HOSTS
    floating = [f"10.0.0.{number}" for number in (101, 102, 103)]
    assert await orders(floating) == [(one, two, three), (two, three, one), (three, one, two)]


async def test_two_addresses_of_a_host_go_to_different_successors():
    found = await orders([f"10.0.0.{number}" for number in range(101, 107)])
    assert len({order[:2] for order in found}) == len(found) == 6


@pytest.mark.parametrize("count", [2, 3, 51, 100])
async def test_host_that_is_not_ready_ranks_below_the_last_successor(count):
    hosts = [f"10.0.1.{number + 1}" for number in range(count)]
    first, last = [(await run_edge(*keepalived(one, hosts))).stdout for one in (hosts[0], hosts[-1])]
    highest, lowest = (int(re.search(r"priority (\d+)", text)[1]) for text in (first, last))
    assert 0 < highest + int(re.search(r"weight (-\d+)", first)[1]) < lowest


async def test_file_has_the_configuration_and_the_terminal_the_settings_of_nodes(tmp_path):
    flags = (*HAPROXY, "--cert-file=/etc/zone.pem", "--bind=[::]:8443", "--agent-port=9000")
    printed, written = await run_edge(*flags), await run_edge(*flags, f"--to={tmp_path}/haproxy.cfg")
    assert (tmp_path / "haproxy.cfg").read_text() == printed.stdout
    assert "zone_advertise" not in printed.stdout
    assert 'zone_advertise = "https://ZONE-NAME:8443"' in written.stderr
    assert 'agent_bind = "NODE-ADDRESS:9000"' in written.stderr


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ((*HAPROXY, "--node=10.0.0.2:7780"), "--node: '10.0.0.2:7780' is not the URL of a server"),
        ((*HAPROXY, "--node=http://a/live"), "--node: 'http://a/live' is not the URL"),
        ((*HAPROXY, "--node=http://user@a"), "--node: 'http://user@a' is not the URL"),
        ((*HAPROXY, "--node=http://a\n  backup"), "is not the URL"),
        ((*HAPROXY, "--node=http://10.0.0.1:7780/"), "--node: 10.0.0.1:7780 is named twice"),
        ((*HAPROXY, "--node=https://10.0.0.2"), "cannot check a certificate for the IP address 10.0.0.2"),
        ((*HAPROXY, "--backup=http://[::1]", "--rewrite-host"), "--backup: 'http://[::1]' has no host name"),
        ((*HAPROXY, "--backup=mumbai"), "--backup: 'mumbai' is not the URL"),
        ((*HAPROXY, "--bind=443"), "--bind: '443' is no address"),
        ((*HAPROXY, "--stats-bind=localhost:80"), "--stats-bind: 'localhost:80' is not an IP address"),
        ((*HAPROXY, "--tls-name=a) verify none"), "--tls-name: 'a) verify none' is not a name"),
        ((*HAPROXY, "--user=a b"), "--user: 'a b' is not a name"),
        ((*HAPROXY, "--cert-file=/a\nb"), "--cert-file: '/a\\nb' has a control character"),
        ((*HAPROXY, "--to=/dev/null/file"), "--to: /dev/null/file cannot be written"),
        (keepalived("10.0.0.9"), "--address: 10.0.0.9 is not one of the hosts; add --host 10.0.0.9"),
        (keepalived(hosts=HOSTS[:1]), "--host: is given 1 time; name 2 to 100 hosts"),
        (keepalived(hosts=HOSTS * 2), "--host: 10.0.0.1 is named twice"),
        (keepalived(floating=["10.0.0.2"]), "--floating: 10.0.0.2 is the address of a host"),
        (keepalived(floating=["10.0.0.9/24"]), "without a port or prefix length"),
        (keepalived(floating=["2001:db8::1"]), "is IPv6, and --address is IPv4"),
        (keepalived("fe80::1%}"), "--address: 'fe80::1%}' is not the IP address"),
        ((*keepalived(), "--interface=eth0 }"), "--interface: 'eth0 }' is not an interface"),
        ((*keepalived(), "--user=a\nb"), "--user: 'a\\nb' is not a name"),
        ((*keepalived(), "--first-router-id=256"), "are not all between 1 and 255"),
    ],
)
async def test_wrong_input_is_named(arguments, message):
    result = await run_edge(*arguments)
    assert (result.exit_code, result.stdout) == (2, "")
    assert message in result.stderr


async def test_ticket_keys_need_a_private_key_and_a_writable_file(authority, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    cert, key = authority.sign("zone", "127.0.0.1")
    write = ("failover-config", "ticket-keys")
    assert "no HAProxy runs" in (await run_edge(*write, f"--cert-file={key}", "--to=keys")).stdout
    for command, problem in (
        ((*HAPROXY, "--ticket-keys=keys"), "--ticket-keys: needs TLS"),
        ((*write, f"--cert-file={cert}", f"--to={tmp_path}/keys"), "--cert-file: no private key"),
        ((*write, f"--cert-file={key}", f"--to={tmp_path}/missing/keys"), "cannot be written"),
        ((*write, f"--cert-file={key}", f"--to={key}"), "belongs to the certificate"),
    ):
        result = await run_edge(*command)
        assert result.exit_code == 2
        assert problem in result.output
