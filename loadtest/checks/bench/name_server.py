"""Routing by DNS: the cost of an answer beside CoreDNS, a flood of junk, and the simulated final."""

import asyncio
import random
import re
import shutil
import socket
import statistics
import subprocess
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import dns.edns
import dns.exception
import dns.message
import dns.query
import psutil

from edge.demo.reserved_ports import reserve_port
from edge.model import ConfigError
from loadtest.checks.bench.rows import Row, rows_about
from loadtest.load.nodes.client import fetch, wait_until_joined
from loadtest.load.nodes.cluster import Node, run_nodes, zoned_settings
from loadtest.load.nodes.program import Program
from loadtest.load.scenario.load import load
from loadtest.simulations.match.command import create_setting
from loadtest.simulations.match.resolvers import play_with_dns, play_with_http

_DOMAIN, _HOST = "cdn.example.com", "127.0.0.1"
_SUBNETS = [f"10.{number >> 8}.{number & 255}.0" for number in range(10_000)]
_ZONES, _ROUNDS, _ROUND_S, _FLOOD_S = 3, 3, 5, 60
_ZONE_FILE = "@ 60 SOA ns1 hostmaster 1 7200 1800 1209600 10\n@ 10 A 203.0.113.1\n"


def rate() -> Iterator[Row]:
    """`dns.rate`: answers for each second of processor time, with client subnets and names in random case."""
    for program, source in (("dnsperf", "Debian"), ("coredns", "conda-forge")):
        if not shutil.which(program):
            raise ConfigError(program, "is not installed", f"{source} has it")
    with (
        tempfile.TemporaryDirectory() as name,
        _name_server(folder := Path(name), 10_000_000) as (nodes, port),
    ):
        other_port, queries, rng = reserve_port(), folder / "queries", random.Random(1)
        queries.write_bytes(b"".join(_query(one, rng).to_wire(prepend_length=True) for one in _SUBNETS))
        (folder / "zone").write_text(_ZONE_FILE)
        (folder / "Corefile").write_text(f"{_DOMAIN}:{other_port} {{\nbind {_HOST}\nfile {folder}/zone\n}}\n")
        # With more threads, it needs more time for each answer.
        with Program("env", "GOMAXPROCS=1", "coredns", "-conf", str(folder / "Corefile")) as coredns:
            _wait_for_answer(other_port)
            servers = ((_dns_process(nodes[0]), port), (psutil.Process(coredns.pid), other_port))
            rounds = [[_answers_per_core(*server, queries) for server in servers] for _ in range(_ROUNDS)]
    own, other = map(statistics.median, zip(*rounds, strict=True))
    yield from rows_about(
        f"dnsperf with {len(_SUBNETS):,} subnets",
        "dns.rate",
        ("edge", "answers per core", own, "/s", None, False),
        ("ratio", "answers per core over those of CoreDNS", own / other, "times", 0.5, False),
    )


def flood() -> Iterator[Row]:
    """`dns.flood`: junk, and queries with random names and subnets, as fast as one process sends them."""
    with tempfile.TemporaryDirectory() as name, _name_server(Path(name), 2000) as (nodes, port):
        process, rng = _dns_process(nodes[0]), random.Random(1)
        _send_junk(port, rng)  # fills the caches
        before = process.memory_info().rss
        _send_junk(port, rng)
        after = process.memory_info().rss
        _wait_for_answer(port)
        suspicions = sum(fetch(f"{one.admin_url}/v1/events").count(b'"kind":"suspect"') for one in nodes)
    yield from rows_about(
        f"junk for {2 * _FLOOD_S} s at the name server of one of {_ZONES} nodes",
        "dns.flood",
        ("memory", "memory of the DNS process", after / 2**20, "MiB"),
        ("growth", "its growth in the second half", (after - before) / 2**20, "MiB", 1),
        ("suspected", "suspicions at all nodes", suspicions, "of them", 0),
    )


def final() -> Iterator[Row]:
    """`dns.final`: the whole final with routing by DNS, beside the same with HTTP routing alone."""
    setting = create_setting(load("world-cup-final"), packets=False)
    with_dns, with_http = play_with_dns(setting, "mumbai"), play_with_http(setting)
    excess = max(load - with_http[zone] for zone, load in with_dns.peak_loads.items())
    yield from rows_about(
        "world-cup-final, sim, 20% of all cities' viewers at one resolver in Mumbai, 10% ignore TTLs",
        "dns.final",
        ("direct", "sessions without a redirect", 100 * with_dns.direct, "%", 90, False),
        ("home", "sessions in the viewer's own city", 100 * with_dns.at_home, "%", None, False),
        ("peak", "highest load of a zone", 100 * max(with_dns.peak_loads.values()), "%"),
        ("excess", "most by which a zone's peak exceeds that with HTTP alone", 100 * excess, "points", 0),
    )


@contextmanager
def _name_server(folder: Path, queries_per_s: int) -> Iterator[tuple[tuple[Node, ...], int]]:
    """A node in each zone, and the port at which the first one answers queries."""
    port, places = reserve_port(), folder / "places"
    places.write_text("".join(f"{one}/24 zone-{number % _ZONES}\n" for number, one in enumerate(_SUBNETS)))
    settings = zoned_settings(_ZONES, _ZONES, {"dns.domain": _DOMAIN, "routing.places_file": str(places)})
    settings[0] |= {
        "dns.servers": _HOST,
        "dns.bind": f"{_HOST}:{port}",
        "dns.queries_per_s": str(queries_per_s),
    }
    with run_nodes(f"http://{_HOST}:{reserve_port()}", settings) as nodes:
        asyncio.run(wait_until_joined(nodes))
        _wait_for_answer(port)
        yield nodes, port


def _dns_process(node: Node) -> psutil.Process:
    [child] = psutil.Process(node.process.pid).children()
    return child


def _query(subnet: str, rng: random.Random) -> dns.message.Message:
    name = "".join(rng.choice((one, one.upper())) for one in _DOMAIN)
    return dns.message.make_query(name, "A", options=[dns.edns.ECSOption(subnet, 24)])


def _wait_for_answer(port: int) -> None:
    for _ in range(100):
        with suppress(dns.exception.Timeout):
            if dns.query.udp(dns.message.make_query(_DOMAIN, "A"), _HOST, 0.2, port).answer:
                return
        time.sleep(0.1)
    raise TimeoutError(f"the name server at port {port} does not answer")


def _answers_per_core(server: psutil.Process, port: int, queries: Path) -> float:
    before_s = sum(server.cpu_times()[:2])
    command = ("dnsperf", "-s", _HOST, "-p", str(port), "-B", "-d", str(queries), "-l", str(_ROUND_S))
    output = subprocess.run(command, capture_output=True, text=True, check=True, timeout=10 * _ROUND_S).stdout
    [answers] = re.findall(r"NOERROR (\d+)", output)
    return int(answers) / (sum(server.cpu_times()[:2]) - before_s)


def _send_junk(port: int, rng: random.Random) -> None:
    query, end = _query(_SUBNETS[0], rng).to_wire(), time.monotonic() + _FLOOD_S
    while time.monotonic() < end:
        with socket.socket(type=socket.SOCK_DGRAM) as sock:
            sock.bind((f"127.{rng.randrange(1, 255)}.{rng.randrange(256)}.1", 0))
            for _ in range(32):
                junk = rng.randbytes(rng.randrange(16, 600))
                with_random_name = query[:12] + b"\x08" + junk[:8] + query[12:-3] + junk[-3:]
                for data in (junk, query[: junk[0] % len(query)] + junk, with_random_name):
                    sock.sendto(data, (_HOST, port))
