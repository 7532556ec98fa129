"""Freed memory returns to the kernel."""

import asyncio
import tracemalloc

import psutil

from edge.http.services import ServiceIndex
from edge.net.heap import TRIM_EVERY_S, keep_heap_trimmed


async def test_holes_between_objects_are_returned():
    objects = [b"x" * size for size in [50_000] * 2000]
    objects = objects[::10]
    before_bytes = psutil.Process().memory_info().rss
    task = asyncio.create_task(keep_heap_trimmed(ServiceIndex().clear_caches))
    await asyncio.sleep(TRIM_EVERY_S + 1)
    task.cancel()
    assert psutil.Process().memory_info().rss < before_bytes - 40_000_000


async def test_keys_of_past_segments_are_freed():
    services = ServiceIndex()
    task = asyncio.create_task(keep_heap_trimmed(services.clear_caches))
    tracemalloc.start()
    try:
        for number in range(4000):
            services.locate("cdn.test", f"/live/v240/{number}.m4s", "")
        full_bytes, _ = tracemalloc.get_traced_memory()
        await asyncio.sleep(TRIM_EVERY_S + 1)
        assert tracemalloc.get_traced_memory()[0] < full_bytes / 4
    finally:
        tracemalloc.stop()
        task.cancel()
