"""Playlists are edited as a whole, before ranges and compression."""

import pytest

from conformance.zone import force_level

LOW, HIGH = (f"#EXT-X-STREAM-INF:BANDWIDTH={bps}\n{bps}/a.m3u8\n" for bps in (500_000, 4_000_000))
MAIN = "#EXTM3U\n" + "#a comment, so that it is long enough for compression\n" * 30 + LOW


@pytest.fixture
def settings(origin):
    origin.serve("/main.m3u8", (MAIN + HIGH).encode(), {"ETag": '"1"', "Cache-Control": "max-age=60"})
    return {"node__zone": "west"}


@pytest.mark.parametrize(
    ("fields", "expected"),
    [
        ({"Range": "bytes=0-", "Accept-Encoding": "identity"}, MAIN),
        ({"Range": "bytes=-20", "Accept-Encoding": "identity"}, MAIN[-20:]),
        ({"If-None-Match": '"1"'}, MAIN),
        ({"Accept-Encoding": "gzip"}, MAIN),
    ],
    ids=["all", "end", "conditional", "compressed"],
)
async def test_every_form_of_request_gets_the_capped_playlist(subject, fields, expected):
    await force_level([subject], 1)
    answer = await subject.get("/main.m3u8", **fields)
    # nginx may ignore a range of what it decompresses.
    assert answer.body.decode() == (expected if answer.status == 206 else MAIN)
    assert "ETag" not in answer.headers
