"""The memory of a worker process stops growing once its tables are full."""

import asyncio

import psutil
import pytest
from aiohttp import web

from edge.net.children import _MALLOC
from needs import needs
from nginx.conftest import MEDIA
from nginx.site import Site

pytestmark = [pytest.mark.integration, pytest.mark.nightly, needs("nginx")]

HLS = {"Content-Type": "application/vnd.apple.mpegurl", "Cache-Control": "max-age=1"}
SMALL_CACHES = {"cache__memory_bytes": "16MiB", "nginx__max_bytes": "64MiB"}
RENDITIONS = 25
LISTED = 64
STEP = 8  # new segments in each version of a playlist; more would look like a restart of the encoder
WARM_UP = (
    64  # versions, which take over a minute; the largest tables are then full, and have been replaced twice
)
JUDGED = 50  # versions, or 10,000 segments: as many as five renditions have in an hour
GROWTH_MAX_BYTES = 1e6


async def segment(request):
    return web.Response(body=request.path.encode().ljust(30_000), headers=MEDIA)


async def play_version(site, origin, folder, version):
    first = version * STEP
    names = [f"{number}.m4s" for number in range(first, first + LISTED)]
    head = f"#EXTM3U\n#EXT-X-TARGETDURATION:2\n#EXT-X-MEDIA-SEQUENCE:{first}\n"
    body = (head + "".join(f"#EXTINF:2.000,\n{name}\n" for name in names)).encode()
    origin.serve(f"{folder}/playlist.m3u8", body, HLS)
    async with asyncio.timeout(10):
        while (await site.get(f"{folder}/playlist.m3u8")).body != body:
            await asyncio.sleep(0.2)
    for name in names[-STEP:]:
        assert (await site.get(f"{folder}/{name}")).status == 200


async def play(site, origin, versions):
    folders = [f"/live/v{number}" for number in range(RENDITIONS)]
    for version in versions:
        await asyncio.gather(*(play_version(site, origin, folder, version) for folder in folders))


@pytest.mark.timeout(600)
async def test_more_segments_take_no_more_memory(origin, http, tmp_path, monkeypatch):
    # With huge pages, the heap grows by 2 MiB or not at all, which is too coarse for the limit.
    monkeypatch.setenv("GLIBC_TUNABLES", f"{_MALLOC}:glibc.malloc.hugetlb=0")
    origin.otherwise = segment
    site = Site(tmp_path / "shared", origin.url, http, node__workers="1", **SMALL_CACHES)
    await site.start_nginx()
    try:
        async with site.node_process() as node:
            children = psutil.Process(node.pid).children()
            (worker,) = [child for child in children if "edge.nginx.workers" in child.cmdline()]
            await play(site, origin, range(WARM_UP))
            before = worker.memory_full_info().uss
            await play(site, origin, range(WARM_UP, WARM_UP + JUDGED))
            growth_bytes = worker.memory_full_info().uss - before
    finally:
        await site.stop_nginx()
    assert growth_bytes < GROWTH_MAX_BYTES
