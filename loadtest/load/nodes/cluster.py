"""Nodes as real processes on loopback, each with its own IP address and, if configured, its own nginx.

All nodes have the same public port, as pods have, so that players can clone steering pathways.
"""

import math
import shutil
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

from edge.config import Source, load
from edge.demo.cities import CITIES, City
from edge.demo.processes import edge_command
from edge.demo.reserved_ports import reserve_port, reserve_ports
from edge.model import ConfigError
from edge.nginx.config import render
from loadtest.load.nodes.program import Program, flags_of

BACKENDS = ("embedded", "nginx")
NODES_MAX = 200
DRAIN_S = 4.0
DRAIN_MAX_S = 15.0
FIRST_HOST = 10  # 127.0.0.10 and on
SPARE_CAPACITY = 2.0  # capacity over viewers, so that the other nodes can take over those of a dead one
_CAPACITY_MIN = 16


@dataclass(frozen=True, slots=True)
class Node:
    """A node, and the nginx in front of it if there is one."""

    name: str
    zone: str
    public_url: str
    admin_url: str
    folder: Path  # cached files are in its folder `cache`
    programs: tuple[Program, ...]  # the node is the last

    @property
    def process(self) -> Program:
        """The process of the node itself."""
        return self.programs[-1]

    def kill(self) -> None:
        """Kill the node and its nginx."""
        for one in self.programs:
            one.kill()

    def drain(self) -> None:
        """Stop the node, which first hands its viewers over, and then its nginx; returns when both have ended."""
        for one in reversed(self.programs):
            one.stop()

    def restart(self, *, empty_cache: bool = False) -> None:
        """Start the node and its nginx again; it need not be ready yet."""
        if empty_cache:
            shutil.rmtree(self.folder / "cache", ignore_errors=True)
        for one in self.programs:
            one.restart()


class OriginProcess(NamedTuple):
    """A running origin with a live stream."""

    url: str
    program: Program


@dataclass(frozen=True, slots=True)
class LoopbackCluster:
    """Nodes named after cities, and the origin of their live stream."""

    origin: Program
    nodes: tuple[Node, ...]
    shares: Mapping[str, float]  # of the viewers, by city

    @property
    def zones(self) -> tuple[tuple[str, float], ...]:
        """Cities that have nodes, and their shares of the viewers."""
        used = {one.zone for one in self.nodes}
        return tuple((name, share) for name, share in self.shares.items() if name in used)


@contextmanager
def run_cluster(
    count: int,
    capacity: float,
    settings: Mapping[str, str] | None = None,
    origin: OriginProcess | None = None,
    cities: Sequence[City] = CITIES,
) -> Iterator[LoopbackCluster]:
    """Run `count` nodes that have capacity for so many viewers together; `settings` are those of all nodes.

    Cities have capacity in proportion to their shares of the viewers. Without `origin`, one is started.
    """
    with ExitStack() as stack:
        origin = origin or stack.enter_context(run_origin())
        each = [
            {
                **_city_settings(number, count, capacity, cities),
                "node.drain_s": f"{DRAIN_S:g}",
                **(settings or {}),
            }
            for number in range(count)
        ]
        shares = {one.name: one.share for one in cities}
        yield LoopbackCluster(origin.program, stack.enter_context(run_nodes(origin.url, each)), shares)


@contextmanager
def run_origin() -> Iterator[OriginProcess]:
    """Run `edge origin`."""
    port = reserve_port()
    command = edge_command("origin", "--bind", f"127.0.0.1:{port}")
    with Program(*command) as program:
        yield OriginProcess(f"http://127.0.0.1:{port}", program)


@contextmanager
def run_nodes(origin: str, settings: Sequence[Mapping[str, str]]) -> Iterator[tuple[Node, ...]]:
    """Run a node for each entry of `settings`; `{folder}` in a value stands for the node's own folder.

    Raises ConfigError if nginx is needed and not installed, or if loopback has only one address.
    """
    count = len(settings)
    gossip_ports, admin_ports, public_port = reserve_ports(count), reserve_ports(count), reserve_port()
    seeds = ",".join(f"127.0.0.1:{port}" for port in gossip_ports[:3])
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="loadtest-")))
        nodes = []
        for number, own in enumerate(settings):
            node_folder = folder / own["node.name"]
            node_folder.mkdir()
            values = {
                "node.cluster": "loadtest",
                "log.level": "error",
                "cache.origin": origin,
                "gossip.bind": f"127.0.0.1:{gossip_ports[number]}",
                "gossip.seeds": seeds,
                "admin.bind": f"127.0.0.1:{admin_ports[number]}",
                "public.bind": f"127.0.0.{FIRST_HOST + number}:{public_port}",
                **(nginx_settings(node_folder) if own.get("cache.backend") == "nginx" else {}),
                **{name: value.format(folder=node_folder) for name, value in own.items()},
            }
            nodes.append(_run_node(values, node_folder, stack))
        yield tuple(nodes)


def zoned_settings(count: int, zones: int, settings: Mapping[str, str] | None = None) -> list[dict[str, str]]:
    """Settings of the nodes node-0, node-1 … in the zones zone-0, zone-1 … by turns."""
    return [
        {"node.name": f"node-{number}", "node.zone": f"zone-{number % zones}", **(settings or {})}
        for number in range(count)
    ]


def nginx_settings(folder: Path) -> dict[str, str]:
    """Settings of a node that has nginx in front of it."""
    fill_port, status_port = reserve_ports(2)
    return {
        "cache.backend": "nginx",
        "nginx.bind": f"127.0.0.1:{fill_port}",
        "nginx.status_bind": f"127.0.0.1:{status_port}",
        "nginx.folder": str(folder),
        "nginx.user": "root",
        "nginx.workers": "1",
        "nginx.disk_high": "0.99",
    }


def run_nginx(config: str, folder: Path) -> Program:
    """Start nginx with the text of a configuration; raises ConfigError if it is not installed."""
    if shutil.which("nginx") is None:
        raise ConfigError("nginx", "is not installed", "apt-get install nginx-light")
    folder.mkdir(parents=True, exist_ok=True)
    file = folder / "nginx.conf"
    file.write_text(config)
    return Program("nginx", "-p", str(folder), "-c", str(file))


def _run_node(values: Mapping[str, str], folder: Path, stack: ExitStack) -> Node:
    programs = []
    if values.get("cache.backend") == "nginx":
        programs.append(stack.enter_context(run_nginx(render(load(Source.flags(values))), folder)))
    command = edge_command("run", *flags_of(values))
    programs.append(stack.enter_context(Program(*command)))
    scheme = "https" if values.get("public.tls_cert_file") else "http"
    public_url, admin_url = f"{scheme}://{values['public.bind']}", f"http://{values['admin.bind']}"
    zone = values.get("node.zone", "")
    return Node(values["node.name"], zone, public_url, admin_url, folder, tuple(programs))


def _city_settings(number: int, count: int, capacity: float, cities: Sequence[City]) -> dict[str, str]:
    """Name, place and capacity of a node: one for each city, then a second one for each, and so on."""
    round_number, city = number // len(cities), cities[number % len(cities)]
    share = city.share / (sum(cities[each % len(cities)].share for each in range(count)) or 1.0)
    return {
        "node.name": f"{city.name}-{round_number + 1}" if round_number else city.name,
        "node.zone": city.name,
        "node.region": city.region,
        "node.capacity": str(max(_CAPACITY_MIN, math.ceil(capacity * share))),
        "steering.enabled": "true",
    }
