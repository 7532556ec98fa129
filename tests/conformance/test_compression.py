"""Playlists are compressed for viewers who accept that."""

import gzip

import aiohttp
import pytest
import zstandard

from cache.fake_origin import PLAYLIST, SEGMENT
from edge.public.delivery import choose_encoding

SEGMENTS = b"".join(b"#EXTINF:2,\n%d.m4s\n" % n for n in range(7200))
FILM = b"#EXTM3U\n#EXT-X-TARGETDURATION:2\n%b#EXT-X-ENDLIST\n" % SEGMENTS
FIELDS = {"Content-Type": "application/vnd.apple.mpegurl", "ETag": '"1"', "Cache-Control": "max-age=60"}


@pytest.fixture
async def http():
    async with aiohttp.ClientSession(auto_decompress=False) as session:
        yield session


@pytest.mark.parametrize("path", [PLAYLIST, "/live/playlist"])
async def test_a_playlist_is_compressed(subject, origin, path):
    origin.serve(path, FILM, FIELDS)
    for _ in range(2):
        zipped = await subject.get(path, Accept_Encoding="gzip, deflate")
        assert zipped.headers["Content-Encoding"] == "gzip"
        assert gzip.decompress(zipped.body) == FILM
        assert (zipped.headers["Vary"], zipped.headers["ETag"]) == ("Accept-Encoding", 'W/"1"')
    plain = await subject.get(path, Accept_Encoding="identity")
    assert (plain.body, plain.headers["Vary"]) == (FILM, "Accept-Encoding")
    assert "Content-Encoding" not in plain.headers
    same = await subject.get(path, Accept_Encoding="gzip", If_None_Match='W/"1"')
    assert same.status == 304
    if subject.backend == "embedded":
        found = await subject.get(path, Accept_Encoding="gzip, deflate, br, zstd")
        assert found.headers["Content-Encoding"] == "zstd"
        assert zstandard.ZstdDecompressor().decompress(found.body) == FILM
    assert origin.counts[path] == 1


@pytest.mark.parametrize("path", [SEGMENT, "/keys/7.key"])
async def test_other_objects_are_not_compressed(subject, origin, path):
    origin.serve(path, bytes(10_000), {"Cache-Control": "max-age=60"})
    answer = await subject.get(path, Accept_Encoding="gzip")
    assert (answer.body, "Vary" in answer.headers) == (bytes(10_000), False)


@pytest.mark.parametrize(
    ("accepted", "encoding"),
    [("gzip;q=1.0, zstd;q=0", "gzip"), ("GZIP ; q=0.000", ""), ("br, *", ""), ("gzip;q=0.5,zstd", "zstd")],
)
def test_the_encoding_is_chosen_from_those_accepted(accepted, encoding):
    assert choose_encoding(accepted) == encoding
