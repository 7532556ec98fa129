"""Interrupted transfers free their bodies at once. The garbage collector would wait for gigabytes of them."""

import gc
import tracemalloc
from contextlib import suppress

import pytest

from cache.tap import Client, Tap
from nginx.site import caches_of, fills_of
from wait import until

BODY, TRANSFERS = bytes(2 << 20), 8


@pytest.fixture
def allocated(subject):
    gc.disable()
    tracemalloc.start()
    yield lambda: tracemalloc.get_traced_memory()[0]
    tracemalloc.stop()
    gc.enable()


@pytest.mark.parametrize("who", ["origin", "viewer"])
async def test_bodies_are_freed_if_one_side_breaks_off(subject, origin, allocated, who):
    for number in range(TRANSFERS):
        origin.on(path := f"/vod/{number}.m4s", tap := Tap(2 * len(BODY), {"Cache-Control": "no-store"}))
        tap.let(BODY)
        viewer = await Client.ask(int(subject.url.rpartition(":")[2]), f"GET {path} HTTP/1.1")
        await viewer.take(len(BODY) * 9 // 10 if who == "origin" else 1)
        if who == "viewer":
            await viewer.leave()
            tap.let(BODY)
            tap.end()
        else:
            tap.cut()
        await until(lambda: not fills_of(caches_of(subject.node)))
        await viewer.leave()
    bytes_max = TRANSFERS * len(BODY) // 2
    with suppress(TimeoutError):  # the last connections are still being closed
        await until(lambda: allocated() < bytes_max)
    assert allocated() < bytes_max
    assert origin.counts.total() - origin.counts["/"] == TRANSFERS  # without probes
