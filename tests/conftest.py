"""Fixtures for all tests."""

import asyncio
import gc
import os
import random
import secrets
import signal
from urllib.parse import urlsplit

import aiohttp
import hypothesis
import pytest

from cache.fake_origin import SEGMENT, PretendOrigin
from certificates import Authority
from cluster import Cluster
from dns_server.in_process import dns_task
from edge.decide.origins.source_health import ShieldHealth, SourceHealth
from edge.model import host_of
from edge.net import probe
from edge.net.lag import LagMeter
from edge.node.overload.publishing import LoadPublisher
from nginx.site import RecordedWorker, worker_task
from running_node import Running
from wait import PATIENCE_S

pytest_plugins = ["skips", "speed"]

SEED = int(os.environ.get("TEST_SEED", "0"))  # of all random numbers; `make swarm` tries others

hypothesis.settings.register_profile(
    "edge",
    derandomize=not SEED,
    max_examples=1000 if SEED else 30,
    database=None,
    deadline=None,
    suppress_health_check=[hypothesis.HealthCheck.too_slow],
)
hypothesis.settings.load_profile("edge")


# A shell's background job ignores Ctrl-C, and so would the programs that tests start.
signal.signal(signal.SIGINT, signal.default_int_handler)
gc.set_threshold(20_000)  # otherwise the garbage collector scans all modules and tests again and again


def pytest_collection_finish():
    """A scan of all modules and tests would pause the nodes in this process, and their timeouts could expire."""
    gc.collect()
    gc.freeze()


@pytest.fixture(autouse=True)
def _seeded(monkeypatch):
    """Generators without a seed, such as those of nodes in this process, give the same numbers in each run."""
    seeds, initialize = random.Random(SEED), random.Random.__init__

    def initialize_with_seed(self, seed=None):
        initialize(self, seeds.getrandbits(64) if seed is None else seed)

    random.seed(SEED)
    monkeypatch.setattr(random.Random, "__init__", initialize_with_seed)
    monkeypatch.setattr(secrets, "randbits", seeds.getrandbits)


@pytest.fixture
async def http():
    """An HTTP client."""
    async with aiohttp.ClientSession() as session:
        yield session


@pytest.fixture
async def connect():
    """Opens connections to the port of a URL, which are closed after the test."""
    writers = []

    async def connect(url, data=b"", address="127.0.0.1"):
        url = urlsplit(url)
        reader, writer = await asyncio.open_connection(url.hostname, url.port, local_addr=(address, 0))
        writers.append(writer)
        writer.write(data)
        return reader, writer

    yield connect
    for writer in writers:
        writer.transport.abort()
    await asyncio.sleep(0)


@pytest.fixture
def authority(tmp_path):
    """Signs certificates."""
    return Authority(tmp_path)


@pytest.fixture
async def origin():
    """An origin with one segment."""
    origin = PretendOrigin()
    await origin.start()
    origin.serve(SEGMENT, b"media", {"Content-Type": "video/mp4"})
    yield origin
    await origin.stop()


@pytest.fixture
async def running(origin):
    """Nodes in this process that use `origin`."""
    running = Running(origin.url)
    yield running
    await running.end()


@pytest.fixture
def cluster(tmp_path, http):
    """Nodes in processes of their own."""
    cluster = Cluster(tmp_path, http)
    yield cluster
    cluster.kill()


@pytest.fixture(autouse=True)
def _without_hedging_and_lag(request, monkeypatch):
    """In real time, nodes in this process neither hedge nor measure lag. Both are tested in virtual time."""
    if request.node.get_closest_marker("integration"):
        monkeypatch.setattr(SourceHealth, "patience_s", PATIENCE_S)
        monkeypatch.setattr(ShieldHealth, "patience_s", PATIENCE_S)
        monkeypatch.setattr(LagMeter, "run", lambda _: asyncio.Event().wait())


@pytest.fixture(autouse=True)
def _probes_stay_on_loopback(monkeypatch):
    """Nodes in this process have zone addresses such as pune.example.com. They neither look these up nor connect."""
    look_up, connect = probe.look_up, probe._connect

    async def look_up_loopback(url):
        return await look_up(url) if host_of(url).startswith(("127.", "::1", "localhost")) else []

    async def connect_to_loopback(url, ip, *protocols):
        if not ip.startswith(("127.", "::1", "localhost")):
            raise OSError("not on this machine")
        return await connect(url, ip, *protocols)

    monkeypatch.setattr(probe, "look_up", look_up_loopback)
    monkeypatch.setattr(probe, "_connect", connect_to_loopback)


@pytest.fixture(autouse=True)
def _in_this_process(request, monkeypatch):
    """Nodes in this process do not take its processor time for theirs. Their workers are tasks, to save time."""
    monkeypatch.setattr(LoadPublisher, "measure", lambda _: asyncio.Event().wait())
    if not request.node.get_closest_marker("worker_processes"):
        monkeypatch.setattr("edge.nginx.workers.pool.child_process", worker_task)
        monkeypatch.setattr("edge.nginx.workers.pool.kill_when_blocked", lambda *_: asyncio.sleep(0))
        monkeypatch.setattr("edge.nginx.workers.worker.Worker", RecordedWorker)
        monkeypatch.setattr("edge.dns.supervisor.child_process", dns_task)
