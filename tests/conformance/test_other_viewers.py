"""What one viewer requests does not change how others get an object. tests/healthy has whole streams."""

import pytest

from cache.fake_origin import MEDIA_PLAYLIST, PLAYLIST, SEGMENT

KEPT = {"Cache-Control": "max-age=600"}


@pytest.mark.parametrize("tag", [b"#EXT-X-I-FRAMES-ONLY\n", b""])
async def test_a_playlist_of_ranges_leaves_whole_segments_cached(subject, origin, tag):
    origin.serve(PLAYLIST, MEDIA_PLAYLIST)
    origin.serve(SEGMENT, b"media", KEPT)
    origin.serve(
        "/live/v240/scrub.m3u8", MEDIA_PLAYLIST.replace(b"7.m4s", b"#EXT-X-BYTERANGE:2@0\n7.m4s") + tag
    )
    for path in (PLAYLIST, "/live/v240/scrub.m3u8", SEGMENT):
        await subject.get(path)
    answer = await subject.get(SEGMENT)
    assert (answer.body, "fwd" in answer.headers["Cache-Status"]) == (b"media", False)


async def test_a_segment_that_was_read_while_it_grew_is_served_whole(subject, origin):
    growing, part = "/live/v240/8.m4s", b'#EXT-X-PART:DURATION=1,URI="8.m4s",BYTERANGE="3@0"\n'
    origin.serve(PLAYLIST, MEDIA_PLAYLIST + part, {"Cache-Control": "no-cache"})
    await subject.get(PLAYLIST)
    for written, wanted in ((b"one", "0-2"), (b"onetwo", "3-5"), (b"onetwosix", "6-")):
        origin.serve(growing, written, KEPT)
        assert (await subject.get(growing, Range=f"bytes={wanted}")).body == written[-3:]
    origin.serve(growing, b"onetwosixten", KEPT)
    origin.serve(PLAYLIST, MEDIA_PLAYLIST + part + b"#EXTINF:2,\n8.m4s\n")
    await subject.get(PLAYLIST)
    assert (await subject.get(growing)).body == b"onetwosixten"
