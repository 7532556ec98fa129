"""Content steering in multivariant playlists."""

import m3u8
import pytest
from hypothesis import given
from hypothesis import strategies as st

from edge.playlists.steered_hls import Pathway, SteeringInfo, add_hls_steering, clone_base_id

TO = SteeringInfo(
    "/v1/steering/hls/west/3",
    (Pathway("pune", "http://pune.example:8080"), Pathway("delhi", "http://delhi.example")),
)
PLAYLIST = b"""#EXTM3U
#EXT-X-VERSION:7
#EXT-X-INDEPENDENT-SEGMENTS
#EXT-X-SESSION-DATA:DATA-ID="title",VALUE="The final, live"
#EXT-X-MEDIA:TYPE=AUDIO,GROUP-ID="audio",NAME="Hindi, loud",DEFAULT=YES,URI="a-hi/playlist.m3u8"
#EXT-X-MEDIA:TYPE=CLOSED-CAPTIONS,GROUP-ID="cc",NAME="English",INSTREAM-ID="CC1"
#EXT-X-STREAM-INF:BANDWIDTH=800000,CODECS="avc1,mp4a",STABLE-VARIANT-ID="low",AUDIO="audio",CLOSED-CAPTIONS="cc"
v240/playlist.m3u8?key=1
#EXT-X-STREAM-INF:BANDWIDTH=1600000,AUDIO="audio"
/elsewhere/v360.m3u8
#EXT-X-I-FRAME-STREAM-INF:BANDWIDTH=90000,URI="v240/trick.m3u8"
#EXT-X-ODD:FROM-THE-FUTURE=1
"""


def steered(body=PLAYLIST, path="/live/main.m3u8"):
    made = add_hls_steering(body, path, TO)
    assert made is not None
    return made.decode()


def test_the_steering_server_and_the_first_pathway_are_named():
    lines = steered().splitlines()
    assert lines[:2] == [
        "#EXTM3U",
        '#EXT-X-CONTENT-STEERING:SERVER-URI="/v1/steering/hls/west/3",PATHWAY-ID="pune"',
    ]


def test_each_variant_is_repeated_for_each_node():
    playlist = m3u8.loads(steered())
    assert [one.uri for one in playlist.playlists] == [
        "http://pune.example:8080/live/v240/playlist.m3u8?key=1",
        "http://pune.example:8080/elsewhere/v360.m3u8",
        "http://delhi.example/live/v240/playlist.m3u8?key=1",
        "http://delhi.example/elsewhere/v360.m3u8",
        "v240/playlist.m3u8?key=1",
        "/elsewhere/v360.m3u8",
    ]
    assert [one.stream_info.pathway_id for one in playlist.playlists] == [
        "pune",
        "pune",
        "delhi",
        "delhi",
        None,
        None,
    ]
    assert [one.uri for one in playlist.iframe_playlists] == [
        "http://pune.example:8080/live/v240/trick.m3u8",
        "http://delhi.example/live/v240/trick.m3u8",
        "v240/trick.m3u8",
    ]


def test_renditions_are_in_groups_of_their_pathway():
    playlist = m3u8.loads(steered())
    audio = {one.group_id: one.uri for one in playlist.media if one.type == "AUDIO"}
    assert audio == {
        "audio~pune": "http://pune.example:8080/live/a-hi/playlist.m3u8",
        "audio~delhi": "http://delhi.example/live/a-hi/playlist.m3u8",
        "audio": "a-hi/playlist.m3u8",
    }
    used = [one.stream_info.audio for one in playlist.playlists]
    assert used == ["audio~pune"] * 2 + ["audio~delhi"] * 2 + ["audio"] * 2
    captions = [one.group_id for one in playlist.media if one.type == "CLOSED-CAPTIONS"]
    assert captions == ["cc"]
    assert 'STABLE-VARIANT-ID="low"' in steered()


def test_unknown_tags_stay():
    lines = steered().splitlines()
    for tag in (
        '#EXT-X-SESSION-DATA:DATA-ID="title",VALUE="The final, live"',
        "#EXT-X-ODD:FROM-THE-FUTURE=1",
    ):
        assert lines.count(tag) == 1
    assert 'NAME="Hindi, loud"' in steered()


def test_there_is_a_pathway_to_clone_for_each_scheme_and_port():
    base = Pathway(clone_base_id("http://pune.example:8080"), "http://pune.example:8080")
    made = add_hls_steering(PLAYLIST, "/live/main.m3u8", TO._replace(clone_bases=(base,)))
    assert made is not None
    found = [one for one in m3u8.loads(made.decode()).playlists if one.stream_info.pathway_id == "http-8080"]
    assert [one.uri for one in found] == [
        "http://pune.example:8080/live/v240/playlist.m3u8?key=1",
        "http://pune.example:8080/elsewhere/v360.m3u8",
    ]
    assert clone_base_id("https://pune.example/") == "https-443"
    assert clone_base_id("https://example.org/pune") == ""


@pytest.mark.parametrize(
    "body",
    [
        b"",
        b"#EXTM3U\n#EXTINF:2,\n1.m4s\n",
        b"#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=1\nhttp://other.example/v.m3u8\n",
        b"#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=1\n//other.example/v.m3u8\n",
        b'#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=1,PATHWAY-ID="theirs"\nv.m3u8\n',
        b'#EXTM3U\n#EXT-X-CONTENT-STEERING:SERVER-URI="/theirs"\n#EXT-X-STREAM-INF:BANDWIDTH=1\nv.m3u8\n',
        b'#EXTM3U\n#EXT-X-DEFINE:NAME="host",VALUE="x"\n#EXT-X-STREAM-INF:BANDWIDTH=1\n{$host}/v.m3u8\n',
        b'#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH="1\nv.m3u8\n',
        b"#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=1\n",
        b"#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=1\n\xff.m3u8\n",
        PLAYLIST + b"#" * 300_000,
        PLAYLIST + b'#EXT-X-STREAM-INF:BANDWIDTH=1600000,AUDIO="audio"\nbackup/v360.m3u8\n',
    ],
    ids=[
        "nothing",
        "media",
        "elsewhere",
        "another host",
        "pathways",
        "steered",
        "variables",
        "quote",
        "no URI",
        "no text",
        "large",
        "redundant variants",
    ],
)
def test_playlists_that_cannot_be_steered_stay_unchanged(body):
    assert add_hls_steering(body, "/live/main.m3u8", TO) is None


@given(st.binary(max_size=300) | st.text(max_size=300).map(str.encode))
def test_junk_raises_nothing(junk):
    add_hls_steering(PLAYLIST + junk, "/live/main.m3u8", TO)
    add_hls_steering(b"#EXTM3U\n#EXT-X-STREAM-INF:" + junk, "/live/main.m3u8", TO)


def test_quote_in_a_path_does_not_end_an_attribute():
    assert '"http://pune.example:8080/li%22ve/a-hi/playlist.m3u8"' in steered(path='/li"ve/main.m3u8')


def test_streams_that_differ_only_in_their_group_get_one_id_in_all_pathways():
    playlist = m3u8.loads(
        steered(b"""#EXTM3U
#EXT-X-MEDIA:TYPE=AUDIO,GROUP-ID="low",NAME="Hindi",URI="64.m3u8"
#EXT-X-MEDIA:TYPE=AUDIO,GROUP-ID="high",NAME="Hindi",URI="128.m3u8"
#EXT-X-MEDIA:TYPE=AUDIO,GROUP-ID="best",NAME="Hindi",STABLE-RENDITION-ID="own",URI="256.m3u8"
#EXT-X-MEDIA:TYPE=AUDIO,GROUP-ID="high",NAME="Tamil",URI="tamil.m3u8"
#EXT-X-STREAM-INF:BANDWIDTH=1,AUDIO="low"
main.m3u8
#EXT-X-STREAM-INF:BANDWIDTH=1,AUDIO="best"
main.m3u8
#EXT-X-STREAM-INF:BANDWIDTH=2,AUDIO="high"
high.m3u8
""")
    )
    assert [one.stable_rendition_id for one in playlist.media] == ["edge-0", "edge-1", "own", None] * 3
    assert [one.stream_info.stable_variant_id for one in playlist.playlists] == ["edge-4", "edge-5", None] * 3
