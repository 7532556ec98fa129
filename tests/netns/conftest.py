import asyncio
import time

import pytest

from loadtest.load.nodes.network import run_network
from netns.cluster import ADMIN_PORT, PUBLIC_PORT, HostCluster
from netns.hosts import HOSTS, ORIGIN, VIEWER_HOSTS
from netns.viewers import BUFFERED_S, VIEWERS, Viewers, wait_for_new_segments


def pytest_runtest_teardown(item, nextitem):
    """After their last test, the nodes would only take processor time from other tests."""
    cluster = item.funcargs.get("shared_cluster")
    if cluster and "shared_cluster" not in getattr(nextitem, "fixturenames", ()):
        for host in list(cluster.running):
            cluster.kill(host)


@pytest.fixture(scope="session")
def shared_cluster(tmp_path_factory):
    """Connected hosts, and the nodes on them."""
    with run_network((*HOSTS, ORIGIN, *VIEWER_HOSTS), (ADMIN_PORT, PUBLIC_PORT)) as network:
        cluster = HostCluster(tmp_path_factory.mktemp("cluster"), network)
        try:
            cluster.start(*HOSTS)
            yield cluster
        finally:
            cluster.kill_all()


@pytest.fixture
async def cluster(shared_cluster):
    """The nodes, which all see each other. Faults end with the test."""
    shared_cluster.start(*(host for host in HOSTS if host not in shared_cluster.running))
    await shared_cluster.wait_until_alive()
    shared_cluster.since = time.time()
    yield shared_cluster
    shared_cluster.network.reset()


@pytest.fixture
async def viewers(cluster):
    """Viewers in mumbai, pune and delhi, all playing."""
    await cluster.start_origin()
    await cluster.wait_until_clear()
    viewers = [Viewers(cluster, host, VIEWERS) for host in VIEWER_HOSTS]
    try:
        await wait_for_new_segments(viewers)
        await asyncio.sleep(BUFFERED_S)
        yield viewers
    finally:
        for group in viewers:
            group.leave()
