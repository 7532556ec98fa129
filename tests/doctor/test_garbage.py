"""Servers that send nonsense, and playlists of other forms."""

import asyncio
import time

import pytest
from aiohttp import web

from doctor.streams import MPD, faults, findings, has, only_fault
from edge.doctor.dash import FetchedMpd
from edge.doctor.examine import ASK_MAX_S, PLAY_MAX_S
from edge.doctor.hls import Playlist
from edge.doctor.stream import Media

BASE = "http://127.0.0.1:1/live"  # not requested
VARIANT = b"#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=1\n"
LIVE = 'type="dynamic" availabilityStartTime="1970-01-01T00:00:00Z"'


@pytest.mark.parametrize(
    ("body", "fault"),
    [
        (b"<html>", "is not an HLS playlist"),
        (b"#EXTM3U\n", "has no segment"),
        (VARIANT + b"file:///a\n", "is malformed"),
        (VARIANT + b"http://[\n", "is malformed"),
        (VARIANT + b"a\n", "is not an HLS playlist with segments"),
        (b"#EXTM3U\n#EXTINF:1,\n//127.0.0.1:99999/\n", "is malformed"),
        (b"<MPD><Period>", "is malformed"),
        (b'<!DOCTYPE a [<!ENTITY b "c">]><MPD>&b;</MPD>', "is malformed"),
        (MPD.format(root=LIVE, template='media="a" duration="0">').encode(), "is malformed"),
        (MPD.format(root=LIVE, template=f'media="a" duration="{"9" * 400}">').encode(), "is malformed"),
    ],
    ids=range(10),
)
async def test_unusable_playlists(origin, body, fault):
    origin.serve("/a", body)
    assert fault in await only_fault(f"{origin.url}/a")


@pytest.mark.parametrize(
    ("location", "fault"), [("/a", "still redirected"), ("ftp://127.0.0.1/", "not a URL")]
)
async def test_bad_redirects(origin, location, fault):
    origin.serve("/a", headers={"Location": location}, status=302)
    assert fault in await only_fault(f"{origin.url}/a")


async def test_text_of_a_server_has_neither_tokens_nor_control_characters(origin):
    text = b"\x1b[2Jbad opaque-value, eyJhbGciOi.eyJleHAi.c2ln, header-value"
    origin.serve("/a", text, {"Content-Type": "text/plain"}, status=400)
    fault = await only_fault(
        f"{origin.url}/a?key=opaque-value", headers={"Authorization": "Bearer header-value"}
    )
    assert '/a answers 400: the request has not reached a node\'s cache ("\ufffd[2Jbad …, …, …")' in fault


async def test_headers_stay_at_the_first_host(origin, recording):
    origin.serve("/a", headers={"Location": origin.url.replace("localhost", "127.0.0.1") + "/b"}, status=302)
    await findings(f"{origin.url}/a", headers={"Authorization": "Bearer viewer"})
    assert [one.path for one in origin.seen if "Authorization" in one.headers] == ["/a"]
    assert origin.counts["/b"] == 1


@pytest.mark.parametrize(
    ("sent", "fault"),
    [(b"SSH-2.0\r\n\r\n", "is not HTTP"), (b"HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n", "within 15 s")],
)
async def test_server_that_does_not_complete_a_response(sent, fault):
    writers = []

    def on_connection(_, writer):
        writers.append(writer)
        writer.write(sent)

    server = await asyncio.start_server(on_connection, "127.0.0.1")
    try:
        assert fault in await only_fault(f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}/a")
    finally:
        server.close()
        for writer in writers:
            writer.transport.abort()


async def test_endless_playlist_is_cut_off(origin):
    async def endless(request):
        await (response := web.StreamResponse()).prepare(request)
        while True:
            await response.write(b"#EXTM3U\n" * 32768)

    origin.on("/a", endless)
    assert "is too long" in await only_fault(f"{origin.url}/a")


async def test_slow_server_does_not_prolong_the_run(origin, streams):
    answer, started = origin.otherwise, time.monotonic()

    async def slowly(request):
        await asyncio.sleep(14)
        return await answer(request)

    origin.otherwise = slowly
    assert has("\n".join(faults(await findings(f"{origin.url}/live/main.m3u8"))), "has not ended within 60 s")
    assert time.monotonic() - started < PLAY_MAX_S + ASK_MAX_S + 1


def test_hls_with_byte_ranges_and_variables():
    text = '#EXTM3U\n#EXT-X-DEFINE:QUERYPARAM="f"\n#EXT-X-BYTERANGE:5@10\n{$f}.mp4\n#EXT-X-BYTERANGE:5\n{$f}.mp4\n'
    segments = Playlist(f"{BASE}/a.m3u8?f=all", text.encode()).track().segments
    assert segments == [Media(f"{BASE}/all.mp4", "10-14"), Media(f"{BASE}/all.mp4", "15-19")]


@pytest.mark.parametrize(
    ("root", "inside", "newest"),
    [
        ("", "<BaseURL>all.mp4</BaseURL><SegmentBase/>", Media(f"{BASE}/all.mp4", "0-65535")),
        (
            "",
            '<SegmentList><SegmentURL media="a b" mediaRange="1-2"/></SegmentList>',
            Media(f"{BASE}/a%20b", "1-2"),
        ),
        (
            LIVE,
            '<SegmentTemplate media="$Time$-$Number%03d$"><SegmentTimeline><S t="4" d="2" r="-1"/>'
            "</SegmentTimeline></SegmentTemplate>",
            Media(f"{BASE}/98-048"),
        ),
    ],
)
def test_forms_of_mpds(root, inside, newest):
    group = f"<AdaptationSet><Representation>{inside}</Representation></AdaptationSet>"
    text = f"<MPD {root}><Period>{group}</Period></MPD>"
    assert FetchedMpd(f"{BASE}/a.mpd", text.encode(), 101).tracks()[0].first_played == newest


@pytest.mark.parametrize("start", ["PT1728000000S", "P0Y0M20000DT0H0M0.000S", "P20000D", "P20000DT.0S"])
def test_period_that_begins_decades_after_the_stream(start):
    text = MPD.format(root=LIVE, template='media="$Number$" duration="10">').replace("PT0S", start)
    assert FetchedMpd(f"{BASE}/a.mpd", text.encode(), 1_728_000_050).tracks()[0].first_played == Media(
        f"{BASE}/48"
    )


def test_subtitles_and_sound_alone_are_played_after_the_variants():
    text = """#EXTM3U
#EXT-X-MEDIA:TYPE=SUBTITLES,GROUP-ID="s",URI="subtitles"
#EXT-X-MEDIA:TYPE=AUDIO,GROUP-ID="unused",URI="unused"
#EXT-X-STREAM-INF:BANDWIDTH=1,CODECS="mp4a.40.2"
sound
#EXT-X-STREAM-INF:BANDWIDTH=2,SUBTITLES="s"
video
"""
    urls = Playlist(f"{BASE}/a.m3u8", text.encode()).renditions()
    assert urls == [f"{BASE}/{name}" for name in ("video", "subtitles", "sound")]
