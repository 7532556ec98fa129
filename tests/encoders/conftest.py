"""Nodes in front of packagers whose encoders fail."""

import asyncio
import os
import socket
import time
from functools import partial

import pytest

from cache.conftest import clock  # noqa: F401
from cluster import reserve_address
from edge.nginx.shared_folder import SharedFolder
from encoders.packager import Packager, Viewer
from http_client import fetch
from nginx.mock_nginx import run_mock_nginx
from nginx.site import nodes_for_viewers
from wait import until

with_workers = pytest.mark.parametrize("workers", [3])  # in place of the fixture


@pytest.fixture
async def packagers():
    """Three aligned origins, whose streams have 100 segments."""
    started_at = int(time.time()) - 200
    made = [Packager(name, started_at) for name in "abc"]
    for one in made:
        await one.start()
    yield made
    for one in made:
        await one.stop()


def origins_of(*packagers, ranked=True):
    return ",".join(f"{one.url};priority={1 + ranked * rank}" for rank, one in enumerate(packagers))


@pytest.fixture
def workers():
    """How many workers fill at each node; 0: the node is one process."""
    return int(os.environ.get("ENCODER_WORKERS", "0"))


@pytest.fixture
async def processes(workers, tmp_path_factory, monkeypatch):
    """Gives the settings for `workers`. nginx has no virtual time, so it is a mock."""
    mocks = []

    async def is_up(status):
        status.is_up = True
        await asyncio.Event().wait()

    def settings():
        own, public = (reserve_address() for _ in range(2))
        folder = SharedFolder(tmp_path_factory.mktemp("nginx"))
        sockets = [folder.root / folder.worker_socket(number) for number in range(workers)]
        listener = socket.create_server((public.host, public.port))
        mocks.append(asyncio.create_task(run_mock_nginx(listener, f"http://{own}", sockets)))
        return {
            "cache__backend": "nginx",
            "node__workers": str(workers),
            "nginx__folder": str(folder.root),
            "nginx__bind": str(own),
            "public__bind": str(public),
        }

    if workers:
        monkeypatch.setattr("edge.nginx.status.StubStatus.run", is_up)
    yield settings if workers else dict
    for mock in mocks:
        mock.cancel()
    await asyncio.gather(*mocks, return_exceptions=True)


@pytest.fixture
def start_zones(running, processes):
    """Starts nodes, given the zone of each."""

    async def start(zones, origins, **settings):
        nodes = [
            await running.start(
                f"{zone}-{number}", node__zone=zone, cache__origins=origins, **processes(), **settings
            )
            for number, zone in enumerate(zones)
        ]
        await until(lambda: all(nodes_for_viewers(one) == len(nodes) for one in nodes))
        await asyncio.sleep(nodes[0].gossip.view().max_age_s)
        return nodes

    return start


@pytest.fixture
async def watch(http):
    """Starts a viewer at a node or a URL, who watches until the test ends."""
    tasks = []

    def start(where, stream, rendition="low", **options):
        url = where if isinstance(where, str) else where.member.public
        viewer = Viewer(partial(_get, http, url), stream, rendition, **options)
        tasks.append(asyncio.create_task(viewer.run()))
        return viewer

    yield start
    for task in tasks:
        task.cancel()
    for result in await asyncio.gather(*tasks, return_exceptions=True):
        assert not isinstance(result, Exception), repr(result)


async def _get(http, url, target):
    return await fetch(http, url + target)
