"""A network on one machine: each host is a network namespace, joined by a router whose rules drop or reject packets.

Every packet between two hosts passes the router's forward hook. Tests reach the hosts through the Unix sockets of
unix_relay.py, which no rule affects.
"""

import json
import os
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path

from netns.hosts import Host
from wait import PATIENCE_S, until

PROGRAMS = ("ip", "mount", "nft", "nsenter", "setpriv", "unshare")
ALL, TCP = "", "meta l4proto tcp"
ALL_BUT_BACKUP = "th dport != 7702"  # without the nodes' backup path
ICMP_ERRORS = ("host-unreachable", "net-unreachable", "admin-prohibited")  # of routers

_ROUTER = "10.77.0.1"
_AS_USER = os.geteuid() != 0
_TABLE = """
add table ip edge
add chain ip edge traffic { type filter hook forward priority -1; policy accept; }
add chain ip edge faults { type filter hook forward priority 0; policy accept; }
"""
_END_WITH_PARENT = ("setpriv", "--pdeathsig", "KILL")  # must come last: a change of user or group resets it


@dataclass(frozen=True)
class Loss:
    """Packets from `sources` to `targets` are dropped or rejected."""

    sources: tuple[Host, ...]
    targets: tuple[Host, ...]
    traffic: str = ALL
    icmp: str = ""  # error that the router answers with

    def as_rule(self):
        match = _match(self.sources, self.targets)
        verdict = f"reject with icmp type {self.icmp}" if self.icmp else "drop"
        return f"add rule ip edge faults {match} {self.traffic} counter {verdict}"


class Network:
    """The router and its hosts; all of it ends with this process.

    Args:
        hosts: all hosts.
        ports: TCP ports of each host that tests use.
    """

    def __init__(self, hosts, ports):
        self._hosts = hosts
        self._faults = []  # each is a tuple of losses
        self._effective = set()  # losses that have dropped a packet
        self._counted = []  # (sources, targets) of each byte counter
        self._folder = tempfile.TemporaryDirectory(prefix="netns-")  # the path of a Unix socket must be short
        relay = [str(Path(__file__).with_name("unix_relay.py")), self._folder.name]
        relay += [f"{host.address}:{port}" for host in hosts for port in ports]
        script = 'mount -t tmpfs none /run && mkdir /run/netns && exec "$@"'
        unshare = ["unshare", *(["--user", "--map-root-user"] if _AS_USER else []), "--net", "--mount"]
        command = [*unshare, "sh", "-c", script, "sh", *_END_WITH_PARENT, sys.executable, *relay]
        self._relay = subprocess.Popen(command, stdin=subprocess.PIPE)

    async def start(self):
        """Create the hosts and connect them."""

        def is_ready():
            assert self._relay.poll() is None, "the relay has ended: see its error above"
            return Path(self._folder.name, "ready").exists()

        await until(is_ready)
        commands = [f"netns add {host.name}" for host in self._hosts]
        for host in self._hosts:
            commands += [
                f"link add {host.name} type veth peer name eth0 netns {host.name}",
                f"address add {_ROUTER}/32 dev {host.name}",
                f"link set {host.name} up",
                f"route add {host.address}/32 dev {host.name}",
            ]
        self._run("ip", "-batch", "-", text="\n".join(commands))
        for host in self._hosts:
            commands = [
                "link set lo up",
                "link set eth0 up",
                f"address add {host.address}/32 dev eth0",
                f"route add default via {_ROUTER} dev eth0 onlink",
            ]
            self._run("ip", "-netns", host.name, "-batch", "-", text="\n".join(commands))
        self._run("sh", "-c", "echo 1 > /proc/sys/net/ipv4/ip_forward")
        self._run(
            "sh", "-c", "echo 0 > /proc/sys/net/ipv4/icmp_ratelimit"
        )  # an error for each rejected packet
        self._run("nft", "-f", "-", text=_TABLE)

    def close(self):
        """Remove everything; programs on the hosts must have ended."""
        self._relay.kill()
        self._relay.wait(PATIENCE_S)
        self._relay.stdin.close()
        self._folder.cleanup()

    def command_prefix(self, host):
        """Put before a command, runs it on `host`, until this process ends."""
        return [*self._router_prefix(), "ip", "netns", "exec", host.name, *_END_WITH_PARENT]

    def unix_socket(self, host, port):
        """The path of the Unix socket that is connected to a port of `host`."""
        return str(Path(self._folder.name, f"{host.address}:{port}"))

    def drop(self, sources, targets, traffic=ALL):
        """Drop packets in one direction; returns the fault."""
        return self._add_fault(Loss(sources, targets, traffic))

    def disconnect(self, hosts, others, traffic=ALL):
        """Drop all packets between two groups of hosts; returns the fault."""
        return self._add_fault(Loss(hosts, others, traffic=traffic), Loss(others, hosts, traffic=traffic))

    def reject(self, icmp, hosts, others):
        """Answer all packets between two groups of hosts with an ICMP error of the router; returns the fault."""
        return self._add_fault(Loss(hosts, others, icmp=icmp), Loss(others, hosts, icmp=icmp))

    def repair(self, *faults):
        """End these faults, or all. Fails if one of them has not dropped any packet."""
        repaired = faults or tuple(self._faults)
        effective = self.end(*repaired)
        assert all(effective), repaired

    def end(self, *faults):
        """End these faults; returns for each whether it has dropped a packet."""
        self._note_effective()
        self._faults = [fault for fault in self._faults if fault not in faults]
        self._apply_faults()
        effective = [not self._effective.isdisjoint(fault) for fault in faults]
        self._effective.difference_update(*faults)
        return effective

    def count_bytes(self, *directions):
        """Count bytes from now on, for pairs of sources and targets; includes bytes that a fault drops."""
        self._counted = list(directions)
        rules = [f"add rule ip edge traffic {_match(*direction)} counter" for direction in directions]
        self._run("nft", "-f", "-", text="\n".join(["flush chain ip edge traffic", *rules]))

    def counted_bytes(self):
        """Bytes in each direction since `count_bytes`, including IP headers."""
        return self._read_counters("traffic", "bytes")

    def reset(self):
        """End all faults and counters."""
        self.end(*self._faults)
        self.count_bytes()

    def _add_fault(self, *losses):
        self._note_effective()
        self._faults.append(losses)
        self._apply_faults()
        return losses

    def _apply_faults(self):
        """Replace all rules atomically; their counters start at zero."""
        rules = [loss.as_rule() for fault in self._faults for loss in fault]
        self._run("nft", "-f", "-", text="\n".join(["flush chain ip edge faults", *rules]))

    def _note_effective(self):
        """Note which losses have dropped packets, before their counters start at zero."""
        losses = [loss for fault in self._faults for loss in fault]
        packets = self._read_counters("faults", "packets")
        self._effective.update(loss for loss, count in zip(losses, packets, strict=True) if count)

    def _read_counters(self, chain, unit):
        listing = json.loads(self._run("nft", "-j", "list", "chain", "ip", "edge", chain))
        rules = [item["rule"]["expr"] for item in listing["nftables"] if "rule" in item]
        return [part["counter"][unit] for rule in rules for part in rule if "counter" in part]

    def _router_prefix(self):
        user = ["--user", "--preserve-credentials"] if _AS_USER else []
        return ["nsenter", f"--target={self._relay.pid}", *user, "--net", "--mount"]

    def _run(self, *command, text=""):
        """Run a command on the router."""
        result = subprocess.run(
            [*self._router_prefix(), *command],
            input=text,
            capture_output=True,
            text=True,
            timeout=PATIENCE_S,
            check=False,
        )
        assert result.returncode == 0, f"{' '.join(command)}: {result.stderr}\n{text}"
        return result.stdout


def _match(sources, targets):
    source_set, target_set = (", ".join(host.address for host in hosts) for hosts in (sources, targets))
    return f"ip saddr {{ {source_set} }} ip daddr {{ {target_set} }}"
