"""Multivariant playlists: bitrates of variants, and removing variants."""

import m3u8
import pytest
from hypothesis import given
from hypothesis import strategies as st

from edge.playlists.multivariant import Variant, allowed_uris, parse_variants, remove_variants
from edge.playlists.parse import Format, format_of
from edge.public.overload.ladders import PLAYLISTS_MAX, VariantIndex, read_ladder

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


def learn(ladders, path, body):
    ladders.learn(path, read_ladder(path, body))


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


@pytest.mark.parametrize(("cap_kbps", "count"), [(100, 1), (1500, 2)])
def test_each_variant_that_stays_keeps_its_backup(cap_kbps, count):
    twice = TEXT + TEXT.replace("\nv", "\nbackup/v").removeprefix("#EXTM3U\n")
    left = [
        one.uri
        for one in parse_variants(remove_variants(twice, allowed_uris(parse_variants(twice), cap_kbps)))
    ]
    assert (len(left), left[count:]) == (2 * count, [f"backup/{uri}" for uri in left[:count]])


@given(st.lists(st.integers(201, 20_000), min_size=1, max_size=8), st.integers(0, 20_000))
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
    learn(VariantIndex(), "/live/main.m3u8", f"#EXTM3U\n#EXT-X-STREAM-INF:{junk}".encode(errors="replace"))
    remove_variants(junk, allowed_uris(parse_variants(junk), 100))


def test_multivariant_playlists_give_the_bitrates_of_media_playlists():
    ladders = VariantIndex()
    low, middle = "/live/v240/playlist.m3u8", "/live/v480/playlist.m3u8?token=x"
    assert not ladders.has_lower(middle)
    learn(ladders, "/live/main.m3u8", TEXT.encode())
    assert (ladders.has_lower(low), ladders.has_lower(middle)) == (False, True)
    own_kbps, *choices_kbps = ladders.choices_kbps(middle)
    assert (own_kbps, sorted(choices_kbps)) == (1500, [300, 1500, 6000])
    for other in ("/live/i/playlist.m3u8", "/live/hi/playlist.m3u8"):
        assert not (ladders.knows(other))
        assert not (ladders.has_lower(other))
        assert not (ladders.choices_kbps(other))
    learn(ladders, "/live/main.m3u8", TEXT.replace("v480", "v540").encode())
    assert not ladders.knows(middle)
    assert ladders.has_lower(middle.replace("v480", "v540"))


def multivariant(**variants):
    """A playlist of variants, each with its bitrate and further attributes."""
    lines = [
        f"#EXT-X-STREAM-INF:BANDWIDTH={kbps}000,{more}\n{name}" for name, (kbps, more) in variants.items()
    ]
    return "\n".join(["#EXTM3U", *lines, ""])


AVC = 'CODECS="avc1.4d401e,mp4a.40.2"'


@pytest.mark.parametrize(
    ("lowest", "needed"),
    [
        ((70, 'CODECS="mp4a.40.2"'), AVC),
        ((70, 'CODECS="mp4a.40.2,wvtt"'), ""),
        ((70, ""), ""),
        ((70, ""), "RESOLUTION=640x360"),
        ((500, 'CODECS="hvc1.2.4.L93.B0,mp4a.40.2"'), AVC),
        ((500, 'CODECS="av01.0.04M.08,mp4a.40.2"'), AVC),
        ((500, 'CODECS="hvc1.2.4.L93.B0",VIDEO-RANGE=PQ'), 'CODECS="hvc1.2.4.L93.B0"'),
        ((500, 'CODECS="avc1.4d401e,ec-3"'), AVC),
        ((500, 'CODECS="avc1.4d401e,mp4a.A6"'), AVC),
    ],
)
def test_each_kind_of_device_keeps_a_video_rendition(lowest, needed):
    text, ladders = multivariant(lowest=lowest, needed=(900, needed), high=(3000, needed)), VariantIndex()
    assert allowed_uris(parse_variants(text), 800) == {"lowest", "needed"}
    learn(ladders, "/main.m3u8", text.encode())
    assert [ladders.has_lower(f"/{name}") for name in ("lowest", "needed", "high")] == [False, False, True]


def test_profiles_and_audio_groups_of_one_codec_are_one_family():
    text = multivariant(
        low=(300, 'CODECS="avc1.42c00c,mp4a.40.5",AUDIO="low"'),
        high=(3000, 'CODECS="mp4a.40.2, avc3.640028",AUDIO="high",VIDEO-RANGE=SDR'),
    )
    assert allowed_uris(parse_variants(text), 100) == {"low"}


def test_a_variant_stays_while_it_is_the_lowest_of_any_playlist():
    ladders, variants = VariantIndex(), {"middle": (900, AVC), "high": (3000, AVC)}
    learn(ladders, "/main.m3u8", multivariant(low=(300, AVC), **variants).encode())
    learn(ladders, "/tv.m3u8", multivariant(**variants).encode())
    assert not (ladders.has_lower("/middle"))
    assert not (ladders.is_withheld("/middle", {"/middle"}))
    assert ladders.is_withheld("/high", {"/middle"})
    learn(ladders, "/tv.m3u8", multivariant(high=(3000, AVC)).encode())
    assert ladders.is_withheld("/middle", {"/middle"})


def test_the_number_of_indexed_playlists_is_limited():
    ladders = VariantIndex()
    for number in range(PLAYLISTS_MAX + 10):
        learn(ladders, f"/{number}/main.m3u8", TEXT.encode())
    assert len(ladders) == PLAYLISTS_MAX
    assert len(ladders._ladders) == 4 * PLAYLISTS_MAX
    assert not ladders.knows("/0/v240/playlist.m3u8")


def test_invented_queries_displace_no_other_stream():
    ladders = VariantIndex()
    learn(ladders, "/match/main.m3u8", TEXT.encode())
    for number in range(2 * PLAYLISTS_MAX):
        learn(ladders, f"/other/main.m3u8?{number}", TEXT.encode())
    assert len(ladders) == PLAYLISTS_MAX
    assert ladders.knows("/match/v240/playlist.m3u8")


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
