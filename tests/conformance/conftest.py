"""These tests run with both cache backends."""

from contextlib import asynccontextmanager

import pytest

from conformance.subject import Subject
from needs import needs
from nginx.site import Site
from wait import until

BACKENDS = ("embedded", pytest.param("nginx", marks=[pytest.mark.integration, needs("nginx")]))


@pytest.fixture
def settings():
    """Settings of the node; a test gives its own by `parametrize`."""
    return {}


@pytest.fixture(params=BACKENDS)
async def subject(request, origin, running, http, tmp_path, settings):
    """A node with each backend."""
    site = Site(tmp_path / "shared", origin.url, http, **settings)
    async with started(request.param, site, running, http, **settings) as subject:
        yield subject


@asynccontextmanager
async def started(backend, site, running, http, *, by_script=False, **settings):
    """Start a node. `site` and `by_script` are used with nginx only, and `settings` with the embedded backend only."""
    if backend == "embedded":
        node = await running.start(settings.pop("node__name", "pune"), **settings)
        yield Subject(backend, node.member.public, node, http)
        return
    try:
        await site.start_nginx(by_script=by_script, LOOK_EVERY_S="0.25")
        node = await site.start_node(running)
        await until(lambda: not node.backend.trouble)
        yield Subject(backend, site.url, node, http)
    finally:
        await site.stop_nginx()
