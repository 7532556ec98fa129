"""Playlists as a simulated viewer reads them, and its playback clock."""

import contextlib

import pytest
from hypothesis import given
from hypothesis import strategies as st

from edge.demo.origin import media, playlist
from edge.demo.player import (
    TARGET_MAX_S,
    TARGET_MIN_S,
    PlaybackClock,
    PlaybackError,
    parse_media,
    parse_variants,
    resolve_url,
)
from edge.playlists.steered_hls import Pathway, SteeringInfo, add_hls_steering

MULTIVARIANT = b"""#EXTM3U
#EXT-X-MEDIA:TYPE=AUDIO,GROUP-ID="a",NAME="hi",URI="a-hi/playlist.m3u8"
#EXT-X-STREAM-INF:BANDWIDTH=900,AUDIO="a"
high/playlist.m3u8
#EXT-X-STREAM-INF:BANDWIDTH=100,AUDIO="a"
low/playlist.m3u8
"""
MEDIA = b"""#EXTM3U
#EXT-X-TARGETDURATION:2
#EXT-X-MEDIA-SEQUENCE:7
#EXT-X-MAP:URI="init.mp4"
#EXTINF:2,
7.m4s
#EXTINF:2,
8.m4s
"""


def test_copies_for_content_steering_are_left_out():
    steering = SteeringInfo("/steering", (Pathway("pune", "http://pune"), Pathway("goa", "http://goa")))
    steered = add_hls_steering(MULTIVARIANT, "/live/main.m3u8", steering)
    assert parse_variants(steered) == parse_variants(MULTIVARIANT)


def test_variants_are_ordered_by_bitrate():
    variants = parse_variants(MULTIVARIANT)
    assert variants.videos == ("low/playlist.m3u8", "high/playlist.m3u8")
    assert variants.audios == ("a-hi/playlist.m3u8",)


def test_segments_are_numbered_by_media_sequence():
    parsed = parse_media(MEDIA)
    assert (parsed.first, parsed.newest, parsed.init, parsed.target_s) == (7, 8, "init.mp4", 2.0)
    assert parsed.after(7) == [(8, "8.m4s")]
    assert parsed.after(0) == [(7, "7.m4s"), (8, "8.m4s")]
    assert parsed.after(8) == []


def test_playlists_of_the_demo_origin_are_parsed():
    library = media.load()
    assert len(parse_variants(playlist.multivariant(library).encode()).videos) == 4
    for track in library.tracks:
        assert len(parse_media(playlist.media(library, track, 1_795_000_000.0).encode()).uris) >= 3


@pytest.mark.parametrize("target", [b"0", b"86400", b"-3"])
def test_target_duration_is_bounded(target):
    parsed = parse_media(MEDIA.replace(b"DURATION:2", b"DURATION:" + target))
    assert TARGET_MIN_S <= parsed.target_s <= TARGET_MAX_S


@given(st.binary(max_size=200), st.booleans())
def test_invalid_playlists_raise_playback_errors_only(data, header):
    body = b"#EXTM3U\n" + data if header else data
    for parse in (parse_variants, parse_media):
        with contextlib.suppress(PlaybackError):
            parse(body)


def test_urls_keep_their_encoding_and_must_be_http():
    assert resolve_url("http://a:81/live/main.m3u8", "v%20240/x.m3u8") == "http://a:81/live/v%20240/x.m3u8"
    for uri in ("ftp://a/x", "http://[1/x"):
        with pytest.raises(PlaybackError, match="bad address"):
            resolve_url("http://a/", uri)


def test_late_segment_is_a_stall_and_delays_the_following_ones():
    playback = PlaybackClock(2.0)
    assert not playback.on_segment(1, 50.0)  # playback has not started
    playback.start(10, 100.0)
    assert not playback.on_segment(11, 102.0)
    assert playback.on_segment(12, 104.5)
    assert not playback.on_segment(13, 106.4)  # due at 106.5 s since the stall
