"""The objects that playlists link to."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from edge.cache.linked_paths import LINKED_MAX, linked_paths
from edge.http.keys import normal_target
from edge.playlists.dash import PARSED_MAX_BYTES
from edge.playlists.parse import parse_playlist

HEAD = "#EXTM3U\n#EXT-X-VERSION:7\n#EXT-X-TARGETDURATION:2\n"
SEGMENTS = "".join(f"#EXTINF:2,\n{number}.m4s?token=x\n" for number in range(6))
MAP = '#EXT-X-MAP:URI="init.mp4"\n'


def follow(text, key="/live/v240/playlist.m3u8", *, only_lowest=False):
    body = text.encode() if isinstance(text, str) else text
    return linked_paths(key, parse_playlist(body), body, now=101, only_lowest=only_lowest)


def names(text, *, only_lowest=True):
    return " ".join(path[1:] for path in follow(text, "/main", only_lowest=only_lowest))


def test_a_multivariant_playlist_links_its_variants_and_renditions():
    audio = '#EXT-X-MEDIA:TYPE=AUDIO,GROUP-ID="a",NAME="Hindi",LANGUAGE="hi",URI="audio-hi/playlist.m3u8"\n'
    video = '#EXT-X-STREAM-INF:BANDWIDTH=300000,AUDIO="a"\nv240/playlist.m3u8\n'
    assert follow(f"#EXTM3U\n{audio}{video}{video}", "/live/main.m3u8") == [
        "/live/v240/playlist.m3u8",
        "/live/audio-hi/playlist.m3u8",
    ]


def test_a_live_playlist_links_its_last_segments_and_an_ended_one_the_first():
    live = follow(HEAD + MAP + SEGMENTS)
    assert live == ["/live/v240/init.mp4", *(f"/live/v240/{number}.m4s?token=x" for number in (3, 4, 5))]
    ended = follow(HEAD + MAP + SEGMENTS + "#EXT-X-ENDLIST\n")
    assert ended == ["/live/v240/init.mp4", *(f"/live/v240/{number}.m4s?token=x" for number in (0, 1, 2))]


@pytest.mark.parametrize(
    "uri", ["https://elsewhere.example/7.m4s", "//elsewhere.example/7.m4s", "a b.m4s", "http://[x"]
)
def test_urls_of_other_servers_and_invalid_ones_are_skipped(uri):
    assert follow(f"{HEAD}#EXTINF:2,\n{uri}\n") == []


def test_other_bodies_have_no_links():
    assert follow(b"\xff\xfe") == []
    assert follow(b"#EXTM3U\n\xff\xfe") == []
    assert follow(b"<MPD/>") == []
    assert follow((HEAD + SEGMENTS).encode().ljust(PARSED_MAX_BYTES + 1)) == []


def test_the_number_of_links_is_limited():
    many = "".join(f"#EXT-X-STREAM-INF:BANDWIDTH=300000\nv{number}.m3u8\n" for number in range(200))
    assert len(follow("#EXTM3U\n" + many)) == LINKED_MAX


@given(
    st.lists(st.sampled_from([*(HEAD + MAP + SEGMENTS).splitlines(), "#EXT-X-STREAM-INF:", "//", "..", "?"]))
)
def test_all_links_are_normal_paths(lines):
    for path in follow("\n".join(["#EXTM3U", *lines])):
        assert normal_target(path) == path


def test_the_lowest_rendition_has_a_picture_and_the_default_audio():
    text = """#EXTM3U
#EXT-X-MEDIA:TYPE=AUDIO,GROUP-ID="a",NAME="en",URI="en"
#EXT-X-MEDIA:TYPE=AUDIO,GROUP-ID="a",NAME="hi",DEFAULT=YES,URI="hi"
#EXT-X-STREAM-INF:BANDWIDTH=64000,CODECS="mp4a.40.2"\nradio
#EXT-X-STREAM-INF:BANDWIDTH=900000,CODECS="avc1.4d,mp4a.40.2",AUDIO="a"\nfirst
#EXT-X-STREAM-INF:BANDWIDTH=200000,CODECS="hvc1.1,mp4a.40.2",AUDIO="a"\nhevc
#EXT-X-STREAM-INF:BANDWIDTH=300000,CODECS="avc1.42,mp4a.40.2",AUDIO="a"\nlow
"""
    assert names(text) == "low hi"


@pytest.mark.parametrize(
    ("lines", "expected"),
    [
        ("".join(f"#EXTINF:1.5,\n{number}\n" for number in range(9)), "init.mp4 5 6 7 8"),
        ("#EXTINF:2,\n1\n#EXT-X-GAP\n#EXTINF:2,\n2\n#EXTINF:2,\n{$name}\n", "init.mp4 1"),
        ("#EXTINF:2,\n#EXT-X-BYTERANGE:9@0\nfilm.mp4\n#EXT-X-ENDLIST\n", "init.mp4"),
        ('#EXTINF:2,\n1\n#EXT-X-PART:DURATION=1,URI="2.0"\n', "init.mp4"),
    ],
    ids=["short segments", "gap and variable", "one file", "parts"],
)
def test_only_what_a_player_requests_whole(lines, expected):
    assert names(HEAD + MAP + lines) == expected


LIVE = 'type="dynamic" availabilityStartTime="1970-01-01T00:00:00Z"'
BY_NUMBER = 'media="$RepresentationID$$Number$" duration="2">'
BY_TIME = (
    'media="$RepresentationID$$Time$"><SegmentTimeline><S t="10" d="3"/><S d="2" r="5"/></SegmentTimeline>'
)


@pytest.mark.parametrize(
    ("root", "template", "numbers"),
    [
        ('mediaPresentationDuration="PT60S"', BY_NUMBER, (1, 2, 3)),
        ('mediaPresentationDuration="PT3S"', BY_NUMBER, (1, 2)),
        ("", BY_TIME, (10, 13, 15)),
        (LIVE, BY_TIME, (19, 21, 23)),
        (LIVE, BY_NUMBER, (47, 48, 49)),
        (f'{LIVE} suggestedPresentationDelay="PT20S"', BY_NUMBER, (41, 42, 43)),
        (LIVE, f'availabilityTimeComplete="false" {BY_NUMBER}', ()),
    ],
)
def test_an_mpd_links_its_start(root, template, numbers):
    text = f"""<MPD {root}><Period start="PT0S">
<SegmentTemplate initialization="$RepresentationID$" {template}</SegmentTemplate>
<AdaptationSet contentType="video"><Representation id="hd" bandwidth="9000"/><Representation id="v" bandwidth="2000"/>
</AdaptationSet><AdaptationSet contentType="audio"><Representation id="a"/></AdaptationSet></Period></MPD>"""
    assert names(text) == " ".join(f"v{number} a{number}" for number in ("", *numbers))
    assert names(text, only_lowest=False).count("hd") == 1 + len(numbers)


def test_uris_to_which_players_may_add_a_query_are_only_fetched_if_announced():
    text = "#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=2\nhigh?clip=7\n#EXT-X-STREAM-INF:BANDWIDTH=1\nlow\n"
    assert follow(text, "/main?clip=7", only_lowest=True) == []
    assert follow(text.replace("low", "low?clip=7"), "/main?clip=7", only_lowest=True) == ["/low?clip=7"]
    assert follow(text, "/main?clip=7") == ["/high?clip=7", "/low"]


def test_a_query_that_browsers_encode_anew_is_followed_only_if_it_is_announced():
    playlist = HEAD + MAP + "#EXTINF:2,\n1.m4s?auth=exp=9~acl=/live/*\n"
    assert names(playlist) == "init.mp4"
    assert names(playlist, only_lowest=False) == "init.mp4 1.m4s?auth=exp=9~acl=/live/*"
