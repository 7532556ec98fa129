"""Rules that hold for every deployment, tried with real nodes; most of them with seeded random requests.

The tests judge only what viewers and origins receive. LEAK_SEEDS=20 tries more deployments and requests.
"""

import os
import random
from contextlib import AsyncExitStack

import aiohttp
import pytest

from conformance.conftest import BACKENDS
from conformance.zone import started_zone
from edge.cache import bodies_in_flight, fill, large_objects, slices
from edge.cache.upstream import client
from edge.http import keys
from leaks.deployment import LAYOUTS, SCALE, Deployment


@pytest.fixture(autouse=True)
def _small_slices(monkeypatch):
    """Films of `FILM_BYTES` are sliced like those of many megabytes."""
    for module in (bodies_in_flight, client, fill, keys, large_objects, slices):
        for name in vars(module).keys() & {"SLICE_BYTES", "LARGE_BYTES"}:
            monkeypatch.setattr(module, name, getattr(module, name) // SCALE)


@pytest.fixture
async def http():
    """One client for all viewers, so it keeps no cookies. Like players, it leaves escapes in redirects alone."""
    async with aiohttp.ClientSession(
        cookie_jar=aiohttp.DummyCookieJar(), requote_redirect_url=False
    ) as session:
        yield session


@pytest.fixture(params=range(int(os.environ.get("LEAK_SEEDS", "1"))))
def rng(request):
    """Seeded by the name of the test, which has layout, backend and a number."""
    return random.Random(request.node.name + os.environ.get("TEST_SEED", ""))


@pytest.fixture(params=LAYOUTS)
def layout(request):
    return request.param


@pytest.fixture(params=BACKENDS)
async def deploy(request, layout, rng, origin, running, http, tmp_path):
    """Starts a deployment, with `rules` in each service and more `tables` in their file.

    `paid` replaces `signing = true`; viewers then name their addresses as a proxy does.
    """
    async with AsyncExitStack() as stack:

        async def deploy(rules="", tables="", paid="", **more):
            deployment = Deployment(rng, http, tmp_path)
            settings = deployment.configure(LAYOUTS[layout], origin.url, rules, tables, paid) | more
            hosts = rng.sample(["localhost", "localhost", "127.0.0.1"], rng.randint(1, 3))
            zone = started_zone(request.param, running, http, tmp_path, hosts, **settings)
            deployment.nodes = await stack.enter_async_context(zone)
            return deployment

        yield deploy
