"""A network on one machine: each host is a network namespace, joined by a router that drops, delays or limits packets.

Every packet between two hosts passes the router, which is a namespace too: the machine's own network is not changed.
Other processes reach the hosts through the Unix sockets of unix_relay.py, which no rule affects.
"""

import json
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

from edge.model import ConfigError
from loadtest.load.nodes.program import Program

PROGRAMS = ("ip", "mount", "nft", "nsenter", "setpriv", "tc", "unshare")
ALL = ""  # traffic; a part of it is an expression of nftables

_ROUTER = "10.77.0.1"
_BRIDGE = "segment"
_AS_USER = os.geteuid() != 0
_TIMEOUT_S = 55.0
_TABLE = """
add table ip edge
add chain ip edge traffic { type filter hook forward priority -1; policy accept; }
add chain ip edge faults { type filter hook forward priority 0; policy accept; }
"""
_RANDOM_LOSS = """
add table ip edge
add chain ip edge loss {{ type filter hook input priority 0; policy accept; }}
flush chain ip edge loss
add rule ip edge loss iifname eth0 numgen random mod 1000000 < {millionths} counter drop
"""
# An automatic IPv6 address becomes valid a second or two later. Chromium then aborts all its requests.
_NO_LINK_LOCAL = ("link set eth0 addrgenmode none",)
_QUEUE_MS = 100  # of a limited link; packets that would wait longer are dropped
_BURST_S, _BURST_MIN_BYTES = 0.01, 3028  # at least two packets
_DELAY_DEVICE, _DELAY_QUEUE_PACKETS = "delay-", 10_000
_FIRST_DELAY_TABLE = 1000
_DELAY_PRIORITY = 30_000  # of routing rules; lower ones are tried first, and the main table has 32,766


class Host(NamedTuple):
    """A host with one address in 10.77.0.0/16; its name has at most 15 characters."""

    name: str
    zone: str
    region: str
    isp: str
    address: str


Hosts = tuple[Host, ...]


@dataclass(frozen=True)
class Loss:
    """Packets from `sources` to `targets` are dropped or rejected."""

    sources: Hosts
    targets: Hosts
    traffic: str = ALL
    icmp: str = ""  # error that the router answers with

    def as_rule(self) -> str:
        """The command for nftables."""
        match = _match(self.sources, self.targets)
        verdict = f"reject with icmp type {self.icmp}" if self.icmp else "drop"
        return f"add rule ip edge faults {match} {self.traffic} counter {verdict}"


Fault = tuple[Loss, ...]


@contextmanager
def run_network(hosts: Hosts, ports: Sequence[int]) -> Iterator[Network]:
    """Create and connect the hosts; the TCP `ports` of each are available as Unix sockets.

    The kernel removes the network when the programs on its hosts have ended. Raises ConfigError if it refuses a step.
    """
    with tempfile.TemporaryDirectory(prefix="netns-") as name:  # the path of a Unix socket must be short
        folder = Path(name)
        relay = [sys.executable, str(Path(__file__).with_name("unix_relay.py")), name]
        relay += [f"{host.address}:{port}" for host in hosts for port in ports]
        script = 'mount -t tmpfs none /run && mkdir /run/netns && exec "$@"'
        unshare = ["unshare", *(["--user", "--map-root-user"] if _AS_USER else []), "--net", "--mount"]
        log, deadline = folder / "relay.log", time.monotonic() + _TIMEOUT_S
        with Program(*unshare, "sh", "-c", script, "sh", *relay, log=log) as router, ExitStack() as stack:
            while not (folder / "ready").exists():
                if not router.running or time.monotonic() > deadline:
                    problem = f"cannot be created ({log.read_text().strip()})"
                    raise ConfigError("network namespace", problem, "run it as root, and not in a container")
                time.sleep(0.02)
            yield Network(hosts, router.pid, folder, stack)


class Network:
    """The router and its hosts; `run_network` creates it."""

    def __init__(self, hosts: Hosts, router_pid: int, folder: Path, stack: ExitStack) -> None:
        self._router_pid, self._folder, self._stack = router_pid, folder, stack
        self._faults: list[Fault] = []
        self._effective: set[Loss] = set()  # losses that have dropped a packet
        self._limits = 0
        # Of the newest link. If it shrank, a larger packet in the queue would block the link.
        self._burst_bytes = 0
        self._delays = 0
        self._delay_tables: dict[
            float, int
        ] = {}  # the routing table that leads into each delay line, by its ms
        self._connect(hosts)

    def command_prefix(self, host: Host, last_signal: str = "KILL") -> list[str]:
        """Put before a command, runs it on `host`. It gets `last_signal` if this thread ends first."""
        end_with_parent = ("setpriv", "--pdeathsig", last_signal)  # last, since a change of user resets it
        return [*self.router_prefix(), "ip", "netns", "exec", host.name, *end_with_parent]

    def namespace_file(self, host: Host) -> Path:
        """With which a thread can enter the network namespace of `host`."""
        return Path(f"/proc/{self._router_pid}/root/run/netns/{host.name}")

    def unix_socket(self, host: Host, port: int) -> str:
        """The path of the Unix socket that is connected to a port of `host`."""
        return str(self._folder / f"{host.address}:{port}")

    def use_resolver(self, resolver: Host) -> None:
        """Let programs that start from now on look up names at a host. Only they see that resolv.conf."""
        (file := self._folder / "resolv.conf").write_text(f"nameserver {resolver.address}\n")
        self._run("mount", "--bind", str(file), "/etc/resolv.conf")

    def set_tcp(self, host: Host, congestion_control: str, initial_window: int) -> None:
        """Change how a host sends on new connections. The defaults are Linux's: cubic, and 10 packets."""
        route = (
            f"default via {_ROUTER} dev eth0 onlink congctl {congestion_control} initcwnd {initial_window}"
        )
        self._run("ip", "-netns", host.name, "route", "change", *route.split())

    def add_addresses(self, host: Host, prefix: str) -> None:
        """Let a host use all addresses of a network beside its own."""
        self._run("ip", "route", "add", prefix, "via", host.address, "dev", host.name)
        self._run("ip", "-netns", host.name, "route", "add", "local", prefix, "dev", "lo")

    def set_random_loss(self, host: Host, share: float) -> None:
        """Drop this share of the packets to a host, each by itself; 0 ends that."""
        # TCP data passes the router in pieces of many packets. So its last device splits them, and the host drops.
        self._run("ip", "link", "set", "dev", host.name, "gso_max_segs", "1")
        rules = _RANDOM_LOSS.format(millionths=round(1e6 * share))
        self._run("ip", "netns", "exec", host.name, "nft", "-f", "-", text=rules)

    def limit(
        self,
        sources: Hosts,
        targets: Hosts,
        kbps: float,
        *,
        prefix: str = "0.0.0.0/0",
        queue_ms: int = _QUEUE_MS,
    ) -> None:
        """Send all packets from `sources` to `targets` through one link of this rate, in place of earlier links.

        With `prefix`, only those to the addresses of that network.
        """
        self._limits += 1
        link = f"limit-{self._limits}"
        self._run("ip", "link", "add", "name", link, "up", "type", "ifb")
        self._burst_bytes = max(_BURST_MIN_BYTES, round(125 * kbps * _BURST_S))
        self.change_last_limit(kbps, queue_ms)
        commands = []
        for target in targets:
            commands.append(f"qdisc replace dev {target.name} clsact")
            commands += [
                f"filter add dev {target.name} egress protocol ip prio {1000 - self._limits} u32"
                f" match ip src {source.address} match ip dst {prefix}"
                f" action mirred egress redirect dev {link}"
                for source in sources
            ]
        self._run("tc", "-batch", "-", text="\n".join(commands))

    def change_last_limit(self, kbps: float, queue_ms: int) -> None:
        """Set the rate and the queue of the newest link."""
        queue = (
            f"root handle 1: tbf rate {round(1000 * kbps)}bit burst {self._burst_bytes} latency {queue_ms}ms"
        )
        self._run("tc", "qdisc", "replace", "dev", f"limit-{self._limits}", *queue.split())

    def end_last_limit(self, target: Host) -> None:
        """Let packets to a host bypass the newest link. Earlier links apply again."""
        self._run("tc", "filter", "delete", "dev", target.name, "egress", "prio", str(1000 - self._limits))

    def limited_bytes(self) -> int:
        """What all links with a limit have carried, with all headers."""
        queues = json.loads(self._run("tc", "-statistics", "-json", "qdisc", "show"))
        return sum(int(queue["bytes"]) for queue in queues if queue["kind"] == "tbf")

    def delay(self, sources: Hosts, targets: Hosts, one_way_ms: float) -> None:
        """Delay all packets from `sources` to `targets`, in place of earlier delays. Limits and faults apply too.

        Only addresses are compared, so a `Host` can stand for an address that moves between hosts.
        """
        if one_way_ms not in self._delay_tables:
            self._delay_tables[one_way_ms] = self._start_delay_line(one_way_ms)
        self._delays += 1
        action = f"priority {_DELAY_PRIORITY - self._delays} table {self._delay_tables[one_way_ms]}"
        rules = [
            f"rule add from {one.address} to {other.address} {action}" for one in sources for other in targets
        ]
        self._run("ip", "-batch", "-", text="\n".join(rules))

    def join_segment(self, hosts: Hosts, floating: Hosts = ()) -> None:
        """Put hosts on the one layer-2 segment, where each of them can take the `floating` addresses."""
        commands = [f"link add name {_BRIDGE} up type bridge", f"address add {_ROUTER}/32 dev {_BRIDGE}"]
        for host in hosts:
            mac = "02:00:" + ":".join(f"{int(part):02x}" for part in host.address.split("."))
            self._run("ip", "-netns", host.name, "link", "set", "eth0", "address", mac)
            commands += [
                f"link set dev {host.name} master {_BRIDGE}",
                # The router never learns that a host is gone, so it sends no ICMP error for it.
                f"neighbour add {host.address} lladdr {mac} dev {_BRIDGE} nud permanent",
            ]
        commands += [f"route replace {one.address}/32 dev {_BRIDGE}" for one in (*hosts, *floating)]
        self._run("ip", "-batch", "-", text="\n".join(commands))
        self._run("sh", "-c", "for one in /proc/sys/net/ipv4/conf/*/send_redirects; do echo 0 > $one; done")

    def set_cable(self, host: Host, *, plugged: bool) -> None:
        """Pull the cable of a host on the segment, or plug it in. Without it, nothing answers for that host."""
        self._run("ip", "link", "set", "dev", host.name, "up" if plugged else "down")

    def drop(self, sources: Hosts, targets: Hosts, traffic: str = ALL) -> Fault:
        """Drop packets in one direction; returns the fault."""
        return self._add_fault(Loss(sources, targets, traffic))

    def disconnect(self, hosts: Hosts, others: Hosts, traffic: str = ALL) -> Fault:
        """Drop all packets between two groups of hosts; returns the fault."""
        return self._add_fault(Loss(hosts, others, traffic=traffic), Loss(others, hosts, traffic=traffic))

    def reject(self, icmp: str, hosts: Hosts, others: Hosts) -> Fault:
        """Answer all packets between two groups of hosts with an ICMP error of the router; returns the fault."""
        return self._add_fault(Loss(hosts, others, icmp=icmp), Loss(others, hosts, icmp=icmp))

    def repair(self, *faults: Fault) -> None:
        """End these faults, or all. Fails if one of them has not dropped any packet."""
        repaired = faults or tuple(self._faults)
        effective = self.end(*repaired)
        assert all(effective), repaired

    def end(self, *faults: Fault) -> list[bool]:
        """End these faults; returns for each whether it has dropped a packet."""
        self._note_effective()
        self._faults = [fault for fault in self._faults if fault not in faults]
        self._apply_faults()
        effective = [not self._effective.isdisjoint(fault) for fault in faults]
        self._effective.difference_update(*faults)
        return effective

    def count_bytes(self, *directions: tuple[Hosts, Hosts]) -> None:
        """Count bytes from now on, for pairs of sources and targets; includes bytes that a fault drops."""
        once = f'iifname != "{_DELAY_DEVICE}*"'  # a delayed packet is forwarded twice
        rules = [f"add rule ip edge traffic {once} {_match(*direction)} counter" for direction in directions]
        self._run("nft", "-f", "-", text="\n".join(["flush chain ip edge traffic", *rules]))

    def counted_bytes(self) -> list[int]:
        """Bytes in each direction since `count_bytes`, including IP headers."""
        return self._read_counters("traffic", "bytes")

    def reset(self) -> None:
        """End all faults and counters."""
        self.end(*self._faults)
        self.count_bytes()

    def _start_delay_line(self, delay_ms: float) -> int:
        """Returns the number of a routing table that sends all packets through the new line."""
        table = _FIRST_DELAY_TABLE + len(self._delay_tables)
        device, script = f"{_DELAY_DEVICE}{table}", str(Path(__file__).with_name("delay_line.py"))
        command = [*self.router_prefix(), sys.executable, script, device, str(delay_ms)]
        if self._stack.enter_context(Program(*command, stdout=subprocess.PIPE)).read_line() != "ready":
            raise ConfigError(
                "link delay", "no TUN device can be created", "run it as root, with /dev/net/tun"
            )
        commands = [
            f"link set dev {device} txqueuelen {_DELAY_QUEUE_PACKETS} up",
            f"route add default dev {device} table {table}",
            f"rule add iif {device} priority 1 table main",  # packets that have waited go on to their target
        ]
        self._run("ip", "-batch", "-", text="\n".join(commands))
        # Packets return from the line with the source address of a host, which is not behind that device.
        self._run("sh", "-c", "for one in /proc/sys/net/ipv4/conf/*/rp_filter; do echo 0 > $one; done")
        return table

    def _add_fault(self, *losses: Loss) -> Fault:
        self._note_effective()
        self._faults.append(losses)
        self._apply_faults()
        return losses

    def _apply_faults(self) -> None:
        """Replace all rules atomically; their counters start at zero."""
        rules = [loss.as_rule() for fault in self._faults for loss in fault]
        self._run("nft", "-f", "-", text="\n".join(["flush chain ip edge faults", *rules]))

    def _note_effective(self) -> None:
        """Note which losses have dropped packets, before their counters start at zero."""
        losses = [loss for fault in self._faults for loss in fault]
        packets = self._read_counters("faults", "packets")
        self._effective.update(loss for loss, count in zip(losses, packets, strict=True) if count)

    def _read_counters(self, chain: str, unit: str) -> list[int]:
        listing = json.loads(self._run("nft", "-j", "list", "chain", "ip", "edge", chain))
        rules = [item["rule"]["expr"] for item in listing["nftables"] if "rule" in item]
        return [part["counter"][unit] for rule in rules for part in rule if "counter" in part]

    def _connect(self, hosts: Hosts) -> None:
        commands = [f"netns add {host.name}" for host in hosts]
        for host in hosts:
            commands += [
                f"link add name {host.name} type veth peer name eth0 netns {host.name}",
                f"address add {_ROUTER}/32 dev {host.name}",
                f"link set dev {host.name} up",
                f"route add {host.address}/32 dev {host.name}",
            ]
        self._run("ip", "-batch", "-", text="\n".join(commands))
        for host in hosts:
            commands = [
                "link set lo up",
                *(_NO_LINK_LOCAL if Path("/proc/sys/net/ipv6").exists() else ()),
                "link set eth0 up",
                f"address add {host.address}/32 dev eth0",
                f"route add default via {_ROUTER} dev eth0 onlink congctl cubic",  # whatever the machine uses
            ]
            self._run("ip", "-netns", host.name, "-batch", "-", text="\n".join(commands))
        self._run("sh", "-c", "echo 1 > /proc/sys/net/ipv4/ip_forward")
        # An error for each rejected packet.
        self._run("sh", "-c", "echo 0 > /proc/sys/net/ipv4/icmp_ratelimit")
        self._run("nft", "-f", "-", text=_TABLE)

    def router_prefix(self) -> list[str]:
        """Put before a command, runs it on the router. There, /run is private and has netns/HOST."""
        user = ["--user", "--preserve-credentials"] if _AS_USER else []
        return ["nsenter", f"--target={self._router_pid}", *user, "--net", "--mount"]

    def _run(self, *command: str, text: str = "") -> str:
        """Run a command on the router; returns its output."""
        result = subprocess.run(
            [*self.router_prefix(), *command],
            input=text,
            capture_output=True,
            text=True,
            timeout=_TIMEOUT_S,
            check=False,
        )
        if result.returncode:
            hint = "the kernel needs veth, nftables, ifb, and for tc: tbf, clsact, u32 and mirred"
            raise ConfigError(" ".join(command), " ".join(result.stderr.split()), hint)
        return result.stdout


def _match(sources: Hosts, targets: Hosts) -> str:
    source_set, target_set = (", ".join(host.address for host in hosts) for hosts in (sources, targets))
    return f"ip saddr {{ {source_set} }} ip daddr {{ {target_set} }}"
