"""Freed memory returns to the kernel."""

import asyncio

import psutil

from edge.net.heap import TRIM_EVERY_S, keep_heap_trimmed


async def test_holes_between_objects_are_returned():
    objects = [b"x" * size for size in [50_000] * 2000]
    objects = objects[::10]
    before_bytes = psutil.Process().memory_info().rss
    task = asyncio.create_task(keep_heap_trimmed())
    await asyncio.sleep(TRIM_EVERY_S + 1)
    task.cancel()
    assert psutil.Process().memory_info().rss < before_bytes - 40_000_000
