"""Streams on an origin, and the cache in front of it: one node, a cluster, or nginx and a node."""

import pytest
from aiohttp import web

from cache.fake_origin import PretendOrigin
from live_demo.conftest import page
from nginx.site import Site, nodes_for_viewers
from players import streams
from players.encoder import Encoder
from players.mediamtx import always_remux, mediamtx
from wait import until

__all__ = ["always_remux", "mediamtx", "page"]  # fixtures

SETUPS = ("one node", "cluster", "nginx")
CLUSTER = ("a", "b", "c")


@pytest.fixture(scope="session")
def recorded(tmp_path_factory):
    """A folder with all recorded streams."""
    folder = tmp_path_factory.mktemp("streams")
    streams.make(folder)
    return folder


@pytest.fixture
def files(tmp_path):
    """The folder that the origin serves; a test creates it."""
    return tmp_path / "files"


@pytest.fixture
async def origin(files):
    """An origin that serves files, with the query as part of their name. Media may be cached for an hour."""

    async def respond(request):
        path = files / request.path_qs[1:]
        headers = {"Cache-Control": "max-age=3600"} if path.suffix in {".m4s", ".mp4", ".ts"} else None
        return web.FileResponse(path, headers=headers) if path.is_file() else web.Response(status=404)

    origin = PretendOrigin()
    origin.otherwise = respond
    await origin.start()
    yield origin
    await origin.stop()


@pytest.fixture
def encoder(files):
    """A live encoder, which the test starts; it writes to the folder live/ of the origin."""
    files.mkdir()
    encoder = Encoder(files / "live")
    yield encoder
    if encoder.process:
        encoder.process.kill()


@pytest.fixture(params=SETUPS)
async def server(request, origin, running, http, tmp_path):
    """The URL at which viewers reach the cache."""
    if request.param == "nginx":
        site = Site(tmp_path / "shared", origin.url, http)
        await site.start_nginx()
        await site.start_node(running)
        yield site.url
        await site.stop_nginx()
        return
    names = CLUSTER[:1] if request.param == "one node" else CLUSTER
    steering = str(request.param == "cluster with steering").lower()
    nodes = [await running.start(name, node__zone="west", steering__enabled=steering) for name in names]
    await until(lambda: all(nodes_for_viewers(node) == len(nodes) for node in nodes))
    yield nodes[0].member.public
