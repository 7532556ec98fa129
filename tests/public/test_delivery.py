"""Which compressed playlists are kept, and how much memory they take."""

import tracemalloc
from types import SimpleNamespace

import pytest

from edge.http.response import Response
from edge.public.delivery import PlaylistCompressor, compressed


def playlist(first):
    return b"#EXTM3U\n" + b"".join(b"#EXTINF:2,\n%d.m4s\n" % number for number in range(first, first + 100))


async def gzipped(compressor, body):
    response = Response(200, {}, body, stored=SimpleNamespace(body=body))
    await compressor.compress("gzip", response)
    return response.body


@pytest.fixture
def clock(monkeypatch):
    clock = SimpleNamespace(now=0.0, monotonic=lambda: clock.now)
    monkeypatch.setattr("edge.public.delivery.time", clock)
    return clock


async def test_old_versions_are_forgotten_and_a_playlist_in_use_is_compressed_once(clock):
    compressor, film = PlaylistCompressor(), playlist(0)
    first = await gzipped(compressor, film)
    for number in range(1, 200):
        clock.now += 2
        await gzipped(compressor, playlist(number))
        assert await gzipped(compressor, film) is first
    assert len(compressor._kept) == 1 + 31  # the film, and the versions of a minute


async def test_at_the_limit_the_least_recently_used_is_forgotten(clock, monkeypatch):
    first, second, third = (playlist(100) for _ in range(3))
    monkeypatch.setattr("edge.public.delivery._KEPT_MAX_BYTES", 2 * len(first))
    compressor = PlaylistCompressor()
    results = [await gzipped(compressor, body) for body in (first, second, first, third)]
    assert await gzipped(compressor, first) is results[0]
    assert await gzipped(compressor, second) is not results[1]


@pytest.mark.parametrize("encoding", ["gzip", "zstd"])
async def test_a_result_takes_less_memory_than_its_original(encoding):
    body = playlist(0) * 15
    tracemalloc.start()
    try:
        results = [await compressed(encoding, body) for _ in range(10)]
        size_bytes, _ = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert size_bytes < len(results) * len(body) / 5
