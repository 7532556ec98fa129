import pytest

from edge.tracing import exporter
from tracing.collector import Collector
from virtual_time import CLOCK
from wait import until


@pytest.fixture
async def collector():
    collector = Collector()
    await collector.start()
    yield collector
    await collector.stop()


@pytest.fixture
def start(running, collector, monkeypatch):
    """Start a node that sends all traces at once, and wait until all nodes know each other."""
    monkeypatch.setattr(exporter, "EXPORT_INTERVAL_MS", 50)

    async def start(name, **settings):
        defaults = {
            "tracing__enabled": "true",
            "tracing__endpoint": collector.url,
            "tracing__sample_ratio": "1",
            "node__zone": "west",
        }
        node = await running.start(name, **defaults | settings)
        nodes = running.nodes.values()
        await until(lambda: all(len(member.gossip.view().alive) == len(nodes) for member in nodes))
        return node

    return start


@pytest.fixture(autouse=True)
def _real_speed():
    """OpenTelemetry sends spans from a thread of its own."""
    with CLOCK.real_speed():
        yield
