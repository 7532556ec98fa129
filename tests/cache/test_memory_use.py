"""The memory of a real node while many viewers request large objects."""

import asyncio
import re
from pathlib import Path

import pytest

from cache.large_files import MIB, LargeFile

pytestmark = pytest.mark.integration

SIZE = 24 * MIB
VIEWERS = 24  # each with an object of its own: 576 MiB
LIMITS = {"cache_memory_bytes": "32MiB", "cache_in_flight_bytes": "48MiB"}
PROCESS_MAX = 300 * MIB  # besides these limits, with what the allocator wastes


def memory(node, field):
    """A size from proc(5), bytes."""
    status = Path(f"/proc/{node.popen.pid}/status").read_text("utf-8")
    return int(re.search(rf"{field}:\s+(\d+) kB", status)[1]) * 1024


@pytest.mark.nightly
@pytest.mark.parametrize("ranges", [True, False])
async def test_many_large_objects_at_once_stay_within_the_limits(cluster, http, origin, ranges):
    film = LargeFile(SIZE, has_ranges=ranges)
    cluster.origin_url = origin.url
    node = await cluster.start_node("pune", **LIMITS)
    idle = memory(node, "VmRSS")

    async def watch(number):
        path = f"/vod/{number}.mp4"
        origin.on(path, film)
        async with http.get(node.public + path) as answer:
            size = 0
            async for piece in answer.content.iter_chunked(MIB):
                size += len(piece)
                await asyncio.sleep(0.02)  # slower than the origin
            return answer.status, size

    answers = await asyncio.gather(*(watch(number) for number in range(VIEWERS)))
    assert memory(node, "VmHWM") - idle < (32 + 48) * MIB + PROCESS_MAX
    assert set(answers) == {(200, SIZE)}
