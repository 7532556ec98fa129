"""Playlists and steering manifests as simulated viewers read them; the cluster's own code creates them."""

import pytest

from edge.demo.origin.media import load
from edge.demo.origin.playlist import media, multivariant
from edge.player.hls_playlists import (
    PART,
    parse_media,
    parse_multivariant,
    read_variables,
    resolve_uri,
)
from edge.player.steering import Steering
from edge.player.stream import DEFAULT_PATHWAY, PlaybackError, Resource
from edge.playlists.steered_hls import Pathway, SteeringInfo, add_hls_steering

LIBRARY = load()
URL = "http://127.0.0.2:8080/live/main.m3u8"
PATHWAYS = (Pathway("pune", "http://127.0.0.2:8080"), Pathway("goa", "http://127.0.0.3:8080"))
BASES = (Pathway("http-8080", "http://127.0.0.2:8080"),)
INFO = SteeringInfo("/v1/steering/hls/west/6", PATHWAYS, BASES)


STEERED = parse_multivariant(
    add_hls_steering(multivariant(LIBRARY).encode(), "/live/main.m3u8", INFO), URL, {}
)
LOW_LATENCY = b"""#EXTM3U
#EXT-X-TARGETDURATION:2
#EXT-X-SERVER-CONTROL:CAN-BLOCK-RELOAD=YES,PART-HOLD-BACK=1.5
#EXT-X-PART-INF:PART-TARGET=0.5
#EXT-X-MEDIA-SEQUENCE:4
#EXT-X-SKIP:SKIPPED-SEGMENTS=3
#EXT-X-MAP:URI="init.mp4"
#EXTINF:2,
7.mp4
#EXT-X-PART:DURATION=0.5,URI="8.mp4",BYTERANGE="10@0"
#EXT-X-PART:DURATION=0.5,URI="8.mp4",BYTERANGE="20"
#EXT-X-PART:DURATION=0.5,URI="8.mp4",BYTERANGE="30",INDEPENDENT=YES
#EXT-X-PART:DURATION=0.5,URI="8.mp4",BYTERANGE="40"
#EXTINF:2,
8.mp4
#EXT-X-PART:DURATION=0.5,URI="9.0.mp4"
#EXT-X-PART:DURATION=0.5,URI="9.1.mp4",GAP=YES
"""


@pytest.fixture
def steered():
    return Steering(STEERED, "HLS")


def test_playlist_without_steering_has_one_pathway():
    playlist = parse_multivariant(multivariant(LIBRARY).encode(), URL, {})
    assert list(playlist.pathways) == [DEFAULT_PATHWAY]
    assert not playlist.steering_url
    pathway = playlist.pathways[DEFAULT_PATHWAY]
    bitrates = [one.kbps for one in pathway.variants]
    assert len(bitrates) == 4
    assert bitrates == sorted(bitrates)
    assert pathway.audio(0, 0).url == "http://127.0.0.2:8080/live/a-hi/playlist.m3u8"
    assert pathway.audio(2, 3).url == "http://127.0.0.2:8080/live/a-en/playlist.m3u8"


def test_media_playlist_gives_the_segments():
    playlist = parse_media(media(LIBRARY, LIBRARY.tracks[0], 1_800_000_000.0).encode())
    assert playlist.target_s == 2.0
    assert playlist.segments[-1][:4] == (899_999_999, 2.0, Resource("899999999.m4s"), (Resource("init.mp4"),))
    assert playlist.start() == 899_999_997


def test_only_the_end_of_a_long_live_playlist_is_read():
    lines = [f"#EXTINF:2,\r\n#EXT-X-BYTERANGE:5@{one}\r\n{one}.ts\r\n" for one in range(7, 7207)]
    for at in (0, 1000, 7190):
        lines[at] = f'#EXT-X-MAP:URI="init-{at}"\r\n{lines[at]}'
    body = f"#EXTM3U\r\n#EXT-X-TARGETDURATION:4\r\n#EXT-X-MEDIA-SEQUENCE:7\r\n{''.join(lines)}".encode()
    live, ended = parse_media(body), parse_media(body + b"#EXT-X-ENDLIST\r\n")
    assert (len(live.segments), len(ended.segments)) == (150, 7200)
    assert live.segments == ended.segments[-150:]
    assert (live.first, live.end, live.target_s) == (7057, 7207, 4)


def test_parts_follow_each_other_and_a_whole_segment_goes_first():
    playlist = parse_media(LOW_LATENCY)
    assert playlist.start() == 8 + 2 * PART  # 1.5 s behind is a part with which playback cannot begin
    played, position = [], playlist.start()
    while entry := playlist.find(position):
        played.append(entry.resource)
        assert entry.needs == (Resource("init.mp4"),)
        position = entry.next_position
    assert played == [Resource("8.mp4", "30-59"), Resource("8.mp4", "60-99"), Resource("9.0.mp4"), None]
    assert playlist.find(8).resource == Resource("8.mp4")
    assert playlist.end == 9 + 2 * PART


@pytest.mark.parametrize(
    ("key", "needs"),
    [
        ('METHOD=AES-128,URI="key"', (Resource("key"),)),
        ("METHOD=NONE", ()),
        ('METHOD=SAMPLE-AES,URI="skd://1",KEYFORMAT="com.apple.streamingkeydelivery"', ()),
    ],
)
def test_keys_are_fetched_unless_they_are_of_a_drm_system(key, needs):
    assert parse_media(f"#EXTM3U\n#EXT-X-KEY:{key}\n#EXTINF:2,\na.ts\n".encode()).segments[0].needs == needs


def test_variables_come_from_the_playlist_its_query_and_its_multivariant_playlist():
    body = (
        b'#EXTM3U\n#EXT-X-DEFINE:NAME="a",VALUE="1"\n#EXT-X-DEFINE:QUERYPARAM="b"\n#EXT-X-DEFINE:IMPORT="c"\n'
    )
    variables = read_variables(body, f"{URL}?b=2", {"c": "3", "d": "4"})
    assert resolve_uri(URL, "{$a}.ts?t={$b}{$c}", variables) == "http://127.0.0.2:8080/live/1.ts?t=23"
    with pytest.raises(PlaybackError):
        resolve_uri(URL, "{$d}.ts", variables)


def test_a_variant_without_a_picture_is_no_bitrate_to_begin_with():
    body = b'#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=64000,CODECS="mp4a.40.2"\na\n#EXT-X-STREAM-INF:BANDWIDTH=9e5\nv\n'
    assert [one.kbps for one in parse_multivariant(body, URL, {}).pathways["."].variants] == [900]


@pytest.mark.parametrize("body", [b"", b"<html>", b"#EXTM3U\n", b"#EXTM3U\n#EXT-X-TARGETDURATION:x\n"])
def test_invalid_playlist_is_refused(body):
    with pytest.raises(PlaybackError):
        parse_multivariant(body, URL, {})
    with pytest.raises(PlaybackError):
        parse_media(body)


def test_steering_selects_the_first_known_pathway(steered):
    assert steered.current == "pune"
    assert steered.server_url == "http://127.0.0.2:8080/v1/steering/hls/west/6"
    assert steered.request_url(1234.5).endswith("?_HLS_pathway=%22pune%22&_HLS_throughput=1234500")
    manifest = b'{"VERSION":1,"TTL":24,"RELOAD-URI":"/next","PATHWAY-PRIORITY":["unknown","goa","pune"]}'
    assert steered.apply(manifest, steered.server_url)
    assert (steered.current, steered.ttl_s, steered.server_url) == ("goa", 24, "http://127.0.0.2:8080/next")
    assert steered.pathway(STEERED).variants[0].url == "http://127.0.0.3:8080/live/v240/playlist.m3u8"
    assert not steered.apply(manifest, steered.server_url)


def test_clone_does_not_replace_a_listed_pathway(steered):
    clone = b'{"BASE-ID":"http-8080","ID":"pune","URI-REPLACEMENT":{"HOST":"127.0.0.9"}}'
    steered.apply(b'{"PATHWAY-PRIORITY":["pune"],"PATHWAY-CLONES":[' + clone + b"]}", URL)
    assert steered.pathway(STEERED) == STEERED.pathways["pune"]


def test_cloned_pathway_has_another_host_and_the_same_port(steered):
    clone = b'{"BASE-ID":"http-8080","ID":"new","URI-REPLACEMENT":{"HOST":"127.0.0.9"}}'
    steered.apply(b'{"VERSION":1,"PATHWAY-PRIORITY":["new"],"PATHWAY-CLONES":[' + clone + b"]}", URL)
    assert steered.current == "new"
    assert steered.pathway(STEERED).variants[0].url == "http://127.0.0.9:8080/live/v240/playlist.m3u8"
    assert steered.pathway(STEERED).audio(0, 1).url == "http://127.0.0.9:8080/live/a-en/playlist.m3u8"
    steered.apply(
        b'{"PATHWAY-PRIORITY":["new"],"PATHWAY-CLONES":[' + clone.replace(b".9", b".9:81") + b"]}", URL
    )
    assert steered.pathway(STEERED).variants[0].url == "http://127.0.0.9:81/live/v240/playlist.m3u8"
    steered.apply(b'{"VERSION":1,"PATHWAY-PRIORITY":["unknown"]}', URL)
    assert steered.current in {"pune", "goa", "http-8080"}


@pytest.mark.parametrize("body", [b"", b"[]", b"{}", b'{"PATHWAY-PRIORITY":["a"],"PATHWAY-CLONES":[1]}'])
def test_invalid_steering_manifest_is_refused(steered, body):
    with pytest.raises(PlaybackError):
        steered.apply(body, URL)
