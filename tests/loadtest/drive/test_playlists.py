"""Playlists and steering manifests as simulated viewers read them; the cluster's own code creates them."""

import pytest

from edge.demo.origin.media import load
from edge.demo.origin.playlist import media, multivariant
from edge.demo.player import PlaybackError
from edge.playlists.steered_hls import Pathway, SteeringInfo, add_hls_steering
from loadtest.drive.playlists import DEFAULT_PATHWAY, parse_media, parse_multivariant
from loadtest.drive.steering import Steering

LIBRARY = load()
URL = "http://127.0.0.2:8080/live/main.m3u8"
PATHWAYS = (Pathway("pune", "http://127.0.0.2:8080"), Pathway("goa", "http://127.0.0.3:8080"))
BASES = (Pathway("http-8080", "http://127.0.0.2:8080"),)
INFO = SteeringInfo("/v1/steering/hls/west/6", PATHWAYS, BASES)


@pytest.fixture
def steered():
    body = add_hls_steering(multivariant(LIBRARY).encode(), "/live/main.m3u8", INFO)
    return Steering(parse_multivariant(body, URL))


def test_playlist_without_steering_has_one_pathway():
    playlist = parse_multivariant(multivariant(LIBRARY).encode(), URL)
    assert list(playlist.pathways) == [DEFAULT_PATHWAY]
    assert not playlist.steering_url
    pathway = playlist.pathways[DEFAULT_PATHWAY]
    bitrates = [one.kbps for one in pathway.variants]
    assert len(bitrates) == 4
    assert bitrates == sorted(bitrates)
    assert pathway.audio_url(0, 0) == "http://127.0.0.2:8080/live/a-hi/playlist.m3u8"
    assert pathway.audio_url(2, 3) == "http://127.0.0.2:8080/live/a-en/playlist.m3u8"


def test_media_playlist_gives_the_segments():
    playlist = parse_media(media(LIBRARY, LIBRARY.tracks[0], 1_800_000_000.0).encode())
    assert playlist.target_s == 2.0
    assert playlist.segments[-1] == (899_999_999, "899999999.m4s", 2.0, "init.mp4")


@pytest.mark.parametrize("body", [b"", b"<html>", b"#EXTM3U\n", b"#EXTM3U\n#EXT-X-TARGETDURATION:x\n"])
def test_invalid_playlist_is_refused(body):
    with pytest.raises(PlaybackError):
        parse_multivariant(body, URL)
    with pytest.raises(PlaybackError):
        parse_media(body)


def test_steering_selects_the_first_known_pathway(steered):
    assert steered.current == "pune"
    assert steered.server_url == "http://127.0.0.2:8080/v1/steering/hls/west/6"
    assert steered.request_url(1234.5).endswith("?_HLS_pathway=%22pune%22&_HLS_throughput=1234500")
    manifest = b'{"VERSION":1,"TTL":24,"RELOAD-URI":"/next","PATHWAY-PRIORITY":["unknown","goa","pune"]}'
    assert steered.apply(manifest, steered.server_url)
    assert (steered.current, steered.ttl_s, steered.server_url) == ("goa", 24, "http://127.0.0.2:8080/next")
    assert steered.pathway.variants[0].url == "http://127.0.0.3:8080/live/v240/playlist.m3u8"
    assert not steered.apply(manifest, steered.server_url)


def test_cloned_pathway_has_another_host_and_the_same_port(steered):
    clone = b'{"BASE-ID":"http-8080","ID":"new","URI-REPLACEMENT":{"HOST":"127.0.0.9"}}'
    steered.apply(b'{"VERSION":1,"PATHWAY-PRIORITY":["new"],"PATHWAY-CLONES":[' + clone + b"]}", URL)
    assert steered.current == "new"
    assert steered.pathway.variants[0].url == "http://127.0.0.9:8080/live/v240/playlist.m3u8"
    assert steered.pathway.audio_url(0, 1) == "http://127.0.0.9:8080/live/a-en/playlist.m3u8"
    steered.apply(b'{"VERSION":1,"PATHWAY-PRIORITY":["unknown"]}', URL)
    assert steered.current in {"pune", "goa", "http-8080"}


@pytest.mark.parametrize("body", [b"", b"[]", b"{}", b'{"PATHWAY-PRIORITY":["a"],"PATHWAY-CLONES":[1]}'])
def test_invalid_steering_manifest_is_refused(steered, body):
    with pytest.raises(PlaybackError):
        steered.apply(body, URL)
