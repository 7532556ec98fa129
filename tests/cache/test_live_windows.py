"""Which objects are live, DVR or VOD."""

import time

import pytest
from hypothesis import given
from hypothesis import strategies as st

from edge.cache import live
from edge.cache.live import LiveStreams
from edge.cache.windows import Content
from edge.playlists.parse import parse_playlist

PLAYLIST = "/live/v240/playlist.m3u8"


def media_playlist(first, count, name="{}.m4s", tail="", segment_s=4):
    lines = ["#EXTM3U", f"#EXT-X-TARGETDURATION:{segment_s}", '#EXT-X-MAP:URI="init.mp4"']
    for number in range(first, first + count):
        lines += [f"#EXTINF:{segment_s},", name.format(number)]
    return "\n".join([*lines, tail]).encode()


def learned(*given):
    made = LiveStreams(time.monotonic)
    for key, body in given:
        made.learn(key, parse_playlist(body))
    return made


def test_the_last_minute_of_a_live_playlist_is_live_and_earlier_parts_are_dvr():
    known = learned((PLAYLIST, media_playlist(100, 450)))
    assert known.content("/live/v240/535.m4s") is Content.LIVE
    assert known.content("/live/v240/534.m4s") is Content.DVR
    assert known.content("/live/v240/99.m4s") is Content.DVR
    assert known.content("/live/v240/550.m4s") is Content.LIVE  # another node may have a newer playlist
    assert known.content(PLAYLIST) is Content.LIVE
    assert known.content("/live/v240/init.mp4") is Content.LIVE


def test_a_file_of_which_a_live_playlist_lists_ranges_grows():
    known = learned(
        (PLAYLIST, media_playlist(1, 3, "#EXT-X-BYTERANGE:{}@9\nall.mp4")),
        ("/b/b.m3u8", media_playlist(1, 3)),
    )
    assert known.is_growing("/live/v240/all.mp4")
    assert not known.is_growing("/b/3.m4s")


def test_an_ended_playlist_and_its_segments_are_vod():
    known = learned(("/vod/film.m3u8", media_playlist(1, 100, "part/f-{}-v1.ts?token=x", "#EXT-X-ENDLIST")))
    assert known.content("/vod/film.m3u8") is Content.VOD
    assert known.content("/vod/part/f-7-v1.ts") is Content.VOD
    assert known.content("/vod/part/f-7-v2.ts") is Content.LIVE  # not listed
    single = learned(("/vod/a.m3u8", b"#EXTM3U\n#EXTINF:4,\nfilm.mp4\n#EXT-X-ENDLIST\n"))
    assert single.content("/vod/film.mp4?x=1") is Content.VOD


def test_renditions_in_one_folder_have_separate_live_windows():
    known = learned(
        ("/live/a.m3u8", media_playlist(500, 10, "a_{}.ts")),
        ("/live/b.m3u8", media_playlist(9, 10, "b_{}.ts")),
    )
    assert known.content("/live/b_9.ts") is Content.LIVE
    assert known.content("/live/a_9.ts") is Content.DVR


@pytest.mark.parametrize(
    "other", [media_playlist(20, 5, tail="#EXT-X-ENDLIST"), media_playlist(105, 1)], ids=["replay", "short"]
)
@pytest.mark.parametrize("order", ["lo", "ol", "o"])
def test_one_viewers_playlist_makes_no_live_segment_a_recording(other, order):
    playlists = {"l": (PLAYLIST, media_playlist(100, 6)), "o": (f"{PLAYLIST}?mine", other)}
    known = learned(*(playlists[one] for one in order))
    assert {known.content(one) for one in (PLAYLIST, "/live/v240/102.m4s")} == {Content.LIVE}
    assert known.is_recording("/live/v240/22.m4s")


def test_a_playlist_that_was_live_is_not_refused_because_it_may_begin_again():
    ended = (PLAYLIST, media_playlist(1, 9, tail="#EXT-X-ENDLIST"))
    known = learned((PLAYLIST, media_playlist(1, 8)), ended, ended)
    assert (known.content(PLAYLIST), known.content("/live/v240/9.m4s")) == (Content.LIVE, Content.VOD)


def test_a_playlist_that_is_behind_makes_no_listed_segment_an_upcoming_one():
    known = learned((PLAYLIST, media_playlist(100, 6)), (f"{PLAYLIST}?delay=8", media_playlist(98, 6)))
    assert [known.is_upcoming(f"/live/v240/{number}.m4s") for number in (104, 106)] == [False, True]


def test_a_live_playlist_replaces_an_ended_one():
    known = learned(
        (PLAYLIST, media_playlist(1, 9, tail="#EXT-X-ENDLIST")), (PLAYLIST, media_playlist(10, 9))
    )
    assert known.content(PLAYLIST) is Content.LIVE
    assert known.content("/live/v240/12.m4s") is Content.LIVE


@pytest.mark.parametrize(
    "body",
    [
        b"",
        b"not a playlist",
        b"#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=1\nv240/7.m3u8\n#EXT-X-ENDLIST\n",
        b"#EXTM3U\n#EXTINF:nan,\n7.m4s",
        b"#EXTM3U\n#EXTINF:none,\n\xff\xfe7.m4s",
        b"#EXTM3U\n#EXTINF:4,\nhttp://[::1/7.m4s",
    ],
)
def test_unlisted_objects_are_live(body):
    known = learned((PLAYLIST, body))
    for path in (PLAYLIST, "/live/v240/7.m4s", "/live/v240/v240/7.m3u8"):
        assert known.content(path) is Content.LIVE


def test_the_number_of_patterns_is_limited(monkeypatch):
    monkeypatch.setattr(live, "PATTERNS_MAX", 3)
    known = learned(*((f"/live/{name}/p.m3u8", media_playlist(50, 9)) for name in "abcde"))
    assert len(known) == 3
    assert known.content("/live/a/7.m4s") is Content.LIVE
    assert known.content("/live/e/7.m4s") is Content.DVR


@given(st.text(), st.binary())
def test_every_playlist_and_path_has_a_content_type(path, body):
    known = learned((path, b"#EXTM3U\n" + body), (path, b"#EXTM3U\n" + body + b"\n#EXT-X-ENDLIST"))
    assert known.content(path) in Content
