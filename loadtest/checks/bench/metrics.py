"""The cost of one scrape of `/metrics` from a busy node in a large cluster (`scrape`).

The node is a whole one with real sockets. The loads of the others arrive in real datagrams; what its own viewers and
its cache would count is written into its counters.
"""

import asyncio
import random
import statistics
import time
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager
from typing import NamedTuple

from msgspec.structs import replace

from edge.app import Node
from edge.config import Source, load
from edge.decide.orders.schedule import ScheduledEvent
from edge.decide.orders.table import SCHEDULED_EVENTS
from edge.http_client import create_client
from edge.metrics.collector import exposition
from edge.model import HotSegment, Member, PlaceQuality, first_version
from edge.state.places import ZoneIsp
from edge.state.viewers.place_sums import PlaceSums, PlayerReport, quality_of
from edge.state.viewers.session_health import State
from edge.wire.compress import default_compressor
from edge.wire.errors import Drop
from edge.wire.frame import SESSION_BYTES, Encryptor
from edge.wire.keys import KeyRing
from edge.wire.messages import LoadRow, Loads, QualityRow, TopRow, Tops, encode, join
from loadtest.checks.bench.gossip_feed import random_load
from loadtest.checks.bench.rows import Row, rows_about
from loadtest.simulations.gossip.world import World

NODES = 300
SIZE_MAX_KB = 300
_SCRAPES = 20
_CLUSTER = "metrics"
_ISPS = ("jio", "airtel", "vi", "bsnl")
_ZONES = 32
_MEMBERS_PER_DATAGRAM = 5
_EVENTS = 40
_VIEWERS = 3000
_TIMEOUT_S = 10.0


class Scrapes(NamedTuple):
    """Several scrapes of one node."""

    cpu_s: list[float]  # processor time of the node without HTTP
    text: str  # of the last response


def scrape() -> Iterator[Row]:
    """`scrape`: GET /metrics of a node in a large cluster."""
    scrapes = asyncio.run(scrape_busy_node(NODES, _SCRAPES))
    cpu_ms = 1000 * statistics.median(scrapes.cpu_s)
    size_kb = len(scrapes.text.encode()) / 1000
    yield from rows_about(
        f"GET /metrics of a node with {NODES} members",
        f"scrape.{NODES}",
        ("cost", f"processor time, median of {_SCRAPES}", cpu_ms, "ms"),
        ("size", "size", size_kb, "kB", SIZE_MAX_KB),
    )


async def scrape_busy_node(members: int, count: int) -> Scrapes:
    """Scrape a busy node of a cluster of `members` several times."""
    cpu_s, text = [], ""
    async with _busy_node(members) as node, create_client() as session:
        for _ in range(count):
            start = time.thread_time()
            exposition(node._collector)
            cpu_s.append(time.thread_time() - start)
            async with session.get(f"{node.member.admin}/metrics") as response:
                text = await response.text()
            assert response.status == 200, text[:200]
    return Scrapes(cpu_s, text)


@asynccontextmanager
async def _busy_node(members: int) -> AsyncIterator[Node]:
    values = {
        "node.name": "edge-0",
        "node.cluster": _CLUSTER,
        "node.zone": "zone-0",
        "node.isp": _ISPS[0],
        "cache.origin": "http://127.0.0.1:1",
    }
    values |= {f"{section}.bind": "127.0.0.1:0" for section in ("gossip", "public", "admin")}
    node, ready, stop = Node(load(Source.flags(values))), asyncio.Event(), asyncio.Event()
    running = asyncio.create_task(node.run(stop, ready.set))
    try:
        await asyncio.wait_for(ready.wait(), _TIMEOUT_S)
        rng = random.Random(1)
        others = _other_members(members)
        _send_gossip(node, others, rng)
        _count_viewers(node, others, rng)
        _fill_counters(node, rng)
        now_ms, shares = int(1000 * time.time()), {f"zone-{number}": 0.2 for number in range(4)}
        for number in range(_EVENTS):
            event = ScheduledEvent(
                f"match-{number}", now_ms + 60_000 * number, 1_000_000, 44_000, zones=shares
            )
            node.events.create(SCHEDULED_EVENTS, event, 7200)
        yield node
    finally:
        running.cancel()
        await asyncio.wait([running], timeout=_TIMEOUT_S)


def _other_members(members: int) -> list[Member]:
    """Members with loopback addresses, so that no datagram to them leaves the machine."""
    world = World(1)
    world.add_hosts(members)
    records = [world.member(host) for host in world.hosts.values()][1:]
    return [
        replace(one, host=f"127.9.{number >> 8}.{number & 255}", zone=f"zone-{number % _ZONES}")
        for number, one in enumerate(records, 1)
    ]


def _send_gossip(node: Node, others: list[Member], rng: random.Random) -> None:
    """Deliver loads, playback quality and most requested segments of all other members."""
    now = time.monotonic()
    node.gossip.acquaint(others, now)
    encryptor = Encryptor(KeyRing.insecure(_CLUSTER), _CLUSTER, bytes(SESSION_BYTES), default_compressor())
    for first in range(0, len(others), _MEMBERS_PER_DATAGRAM):
        loads, quality, tops = [], [], []
        for one in others[first : first + _MEMBERS_PER_DATAGRAM]:
            version = first_version(one.incarnation) + 1
            places = [
                PlaceQuality(one.zone, isp, rng.randrange(100, 9000), rng.randrange(1500, 6000), 9000, 10)
                for isp in ("", *_ISPS)
            ]
            segments = [
                HotSegment(f"/live/v{number}/{rng.randrange(9999)}.m4s", 900.0) for number in range(5)
            ]
            loads.append(LoadRow(one.name, version, random_load(rng)))
            quality.append(QualityRow(one.name, version, tuple(places)))
            tops.append(TopRow(one.name, version, tuple(segments)))
        for message in (Loads(loads, quality), Tops(tops)):
            datagram = encryptor.encrypt(join([encode(message)]))
            node.gossip.receive_datagram(datagram, others[first].address, now)


def _count_viewers(node: Node, others: list[Member], rng: random.Random) -> None:
    """Redirected viewers, watching viewers, and their players' reports."""
    now = time.monotonic()
    for one in others:
        node.serving.routes.redirects[one.name] = rng.randrange(1, 10**7)
    reports = dict[ZoneIsp, PlaceSums]()
    for number in range(_VIEWERS):
        node.traffic.record(f"viewer-{number}", f"/live/v240/{number % 200}.m4s", 100_000, now)
        place = f"zone-{number % _ZONES}", _ISPS[number % len(_ISPS)]
        reports.setdefault(place, PlaceSums()).add(
            PlaceSums.of_session(State.WELL, PlayerReport(3000, 9000), "", 1)
        )
    node.serving.health.quality = quality_of(reports, 1, 1)
    node.serving.quality.update(now)


def _fill_counters(node: Node, rng: random.Random) -> None:
    """Values in all labels and buckets, with as many digits as after a day."""
    for drop_reason in Drop:
        node.gossip.counters.dropped[drop_reason] = rng.randrange(10**7)
    for reason in ("connect", "timeout", "broken", "status_503", "slow", "too_large"):
        node.cache.counters.fill_errors[reason] = rng.randrange(10**6)
        node.cache.counters.peer_errors[reason] = rng.randrange(10**6)
    node.prewarm.counters.fetched = node.cache.counters.requests = rng.randrange(10**9)
    gossip = node.gossip.counters
    for histogram in (
        *node.cache.counters.fill_s.values(),
        gossip.regular_age,
        gossip.urgent_age,
        gossip.probe_rtt,
    ):
        for _ in range(1000):
            histogram.observe(rng.expovariate(2))
