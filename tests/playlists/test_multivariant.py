"""Multivariant playlists: bitrates of variants, and removing variants."""

import m3u8
from hypothesis import given
from hypothesis import strategies as st

from edge.playlists.multivariant import Variant, allowed_uris, parse_variants, remove_variants
from edge.playlists.parse import Format, format_of
from edge.public.ladders import PLAYLISTS_MAX, VariantBitrate, VariantIndex

TEXT = """#EXTM3U
#EXT-X-VERSION:7
#EXT-X-MEDIA:TYPE=AUDIO,GROUP-ID="audio",NAME="Hindi",URI="hi/playlist.m3u8"
#EXT-X-STREAM-INF:AVERAGE-BANDWIDTH=250000,BANDWIDTH=300000,RESOLUTION=426x240,AUDIO="audio"
v240/playlist.m3u8
#EXT-X-STREAM-INF:BANDWIDTH=1500000,RESOLUTION=854x480,AUDIO="audio"
# a comment
v480/playlist.m3u8?token=x
#EXT-X-STREAM-INF:BANDWIDTH=6000000,RESOLUTION=1920x1080,AUDIO="audio"
v1080/playlist.m3u8
#EXT-X-I-FRAME-STREAM-INF:BANDWIDTH=2000000,URI="i/playlist.m3u8"
"""


def test_the_peak_bitrate_of_each_variant_is_read():
    assert parse_variants(TEXT) == (
        Variant("v240/playlist.m3u8", 300),
        Variant("v480/playlist.m3u8?token=x", 1500),
        Variant("v1080/playlist.m3u8", 6000),
        Variant("i/playlist.m3u8", 2000, playable=False),
    )
    assert format_of(TEXT.encode()) is Format.MULTIVARIANT
    assert format_of(b"#EXTM3U\n#EXTINF:2,\n7.m4s\n") is Format.MEDIA


def test_variants_above_the_cap_are_removed():
    less = remove_variants(TEXT, allowed_uris(parse_variants(TEXT), 1500))
    read = m3u8.loads(less)
    assert [one.uri for one in read.playlists] == ["v240/playlist.m3u8", "v480/playlist.m3u8?token=x"]
    assert not read.iframe_playlists
    assert [one.name for one in read.media] == ["Hindi"]
    assert "# a comment" in less


def test_the_lowest_variant_stays_in_all_pathways():
    twice = TEXT + "#EXT-X-STREAM-INF:BANDWIDTH=300000\nhttps://pune/v240/playlist.m3u8\n"
    left = m3u8.loads(remove_variants(twice, allowed_uris(parse_variants(twice), 100))).playlists
    assert [one.uri for one in left] == ["v240/playlist.m3u8", "https://pune/v240/playlist.m3u8"]


@given(st.lists(st.integers(1, 20_000), min_size=1, max_size=8), st.integers(0, 20_000))
def test_only_the_lowest_variant_may_exceed_the_cap(peaks, cap):
    text = "#EXTM3U\n" + "".join(
        f"#EXT-X-STREAM-INF:BANDWIDTH={kbps}000\nv{number}.m3u8\n" for number, kbps in enumerate(peaks)
    )
    left = parse_variants(remove_variants(text, allowed_uris(parse_variants(text), cap)))
    assert left
    assert all(one.kbps <= max(cap, min(peaks)) for one in left)
    again = remove_variants(
        remove_variants(text, allowed_uris(parse_variants(text), cap)),
        allowed_uris(parse_variants(text), cap),
    )
    assert parse_variants(again) == left


@given(st.text())
def test_junk_raises_nothing(junk):
    VariantIndex().learn("/live/main.m3u8", f"#EXTM3U\n#EXT-X-STREAM-INF:{junk}".encode(errors="replace"))
    remove_variants(junk, allowed_uris(parse_variants(junk), 100))


def test_multivariant_playlists_give_the_bitrates_of_media_playlists():
    ladders = VariantIndex()
    assert ladders.bitrate("/live/v480/playlist.m3u8") is None
    ladders.learn("/live/main.m3u8", TEXT.encode())
    assert ladders.bitrate("/live/v240/playlist.m3u8") == VariantBitrate(300, lowest=True)
    assert ladders.bitrate("/live/v480/playlist.m3u8?token=x") == VariantBitrate(1500, lowest=False)
    assert ladders.bitrate("/live/i/playlist.m3u8") is None
    ladders.learn("/live/main.m3u8", TEXT.replace("v480", "v540").encode())
    assert ladders.bitrate("/live/v480/playlist.m3u8") is None
    assert ladders.bitrate("/live/v540/playlist.m3u8?token=x") == VariantBitrate(1500, lowest=False)


def test_the_number_of_indexed_playlists_is_limited():
    ladders = VariantIndex()
    for number in range(PLAYLISTS_MAX + 10):
        ladders.learn(f"/{number}/main.m3u8", TEXT.encode())
    assert len(ladders) == PLAYLISTS_MAX
    assert len(ladders._bitrates) == 3 * PLAYLISTS_MAX
    assert ladders.bitrate("/0/v240/playlist.m3u8") is None


@given(
    st.lists(st.sampled_from([*TEXT.splitlines(), "#EXT-X-STREAM-INF:BANDWIDTH=1", "a.m3u8"])),
    st.integers(0, 2000),
)
def test_removing_variants_leaves_the_others_unchanged(lines, cap):
    text = "\n".join(lines)
    variants = parse_variants(text)
    allowed = allowed_uris(variants, cap)
    assert parse_variants(remove_variants(text, allowed)) == tuple(
        one for one in variants if one.uri in allowed
    )
