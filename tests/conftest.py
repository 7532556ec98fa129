"""Fixtures for all tests."""

import asyncio
from urllib.parse import urlsplit

import aiohttp
import hypothesis
import pytest

from cache.fake_origin import SEGMENT, PretendOrigin
from certificates import Authority
from cluster import Cluster
from running_node import Running

pytest_plugins = ["skips"]

# On a busy machine any example may be slow. pytest-timeout ends tests that hang.
hypothesis.settings.register_profile(
    "edge", deadline=None, suppress_health_check=[hypothesis.HealthCheck.too_slow]
)
hypothesis.settings.load_profile("edge")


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
