"""Playlists tell to which stream an object belongs."""

from edge.cache.tracks import LINKS_MAX, Tracks
from edge.playlists.parse import parse_playlist

MAIN = '#EXTM3U\n#EXT-X-MEDIA:TYPE=AUDIO,GROUP-ID="a",NAME="a",URI="a.m3u8"\n#EXT-X-STREAM-INF:BANDWIDTH=1\nv.m3u8\n'
SET = """<AdaptationSet contentType="{0}"><SegmentTemplate duration="2" media="{0}-$Number$.m4s"/>
<Representation id="{0}" bandwidth="1000"/></AdaptationSet>"""
MPD = f'<MPD type="dynamic"><Period start="PT0S">{SET.format("video")}{SET.format("audio")}</Period></MPD>'


def media(name, end=""):
    return (
        "#EXTM3U\n#EXT-X-TARGETDURATION:2\n"
        + "".join(f"#EXTINF:2,\n{name.format(n)}\n" for n in (7, 8))
        + end
    )


def tracks_of(playlists):
    tracks = Tracks()
    for path, text in playlists.items():
        tracks.learn(path, parse_playlist(text.encode()))
    return tracks


def described(tracks, target):
    track = tracks.find(target, 0.0).track
    return track.stream, track.is_variant, track.segment_s


def test_streams_in_one_folder_are_told_apart():
    tracks = tracks_of(
        {
            "/l/v.m3u8": media("v{}.ts"),
            "/l/main.m3u8?user=1": MAIN,
            "/l/a.m3u8": media("a{}.aac"),
            "/l/film.m3u8": media("film{}.ts", "#EXT-X-ENDLIST\n"),
            "/l/main.mpd": MPD,
        }
    )
    assert described(tracks, "/l/v9.ts") == ("/l/main.m3u8", True, 2)
    assert described(tracks, "/l/a9.aac") == ("/l/main.m3u8", False, 2)
    assert described(tracks, "/l/v.m3u8") == ("/l/main.m3u8", False, 0)
    assert described(tracks, "/l/film1.ts") == ("/l/film.m3u8", False, 0)
    assert described(tracks, "/l/video-9.m4s") == ("/l/main.mpd", True, 2)
    assert described(tracks, "/l/audio-9.m4s") == ("/l/main.mpd", False, 2)
    assert described(tracks, "/l/invented.m3u8") == described(tracks, "/l/x9.ts") == ("", False, 0)


def test_media_without_a_pattern_belong_to_the_only_stream_of_their_folder():
    playlists = {"/l/a.m3u8": media("{0}x{0}.ts")}
    assert described(tracks_of(playlists), "/l/9x9.ts") == ("/l/a.m3u8", False, 2)
    assert described(tracks_of(playlists | {"/l/b.m3u8": media("{0}y{0}.ts")}), "/l/9x9.ts") == ("", False, 0)


def test_another_node_supplies_what_is_unknown():
    old = tracks_of({"/l/main.m3u8": MAIN, "/l/v.m3u8": media("v{}.ts")})
    for new in (Tracks(), tracks_of({"/l/v.m3u8": media("v{}.ts")})):
        assert new.find("/l/v9.ts", 0.0) != old.find("/l/v9.ts", 0.0)
        new.merge(old.links_to(new.take_unknown()))
        assert new.find("/l/v9.ts", 0.0) == old.find("/l/v9.ts", 0.0)
        assert new.take_unknown() == []


def test_watched_stream_stays_known_among_10000_others():
    tracks = tracks_of({"/l/main.m3u8": MAIN, "/l/v.m3u8": media("v{}.ts")})
    playlist = parse_playlist(media("{}.ts").encode())
    for number in range(10_000):
        tracks.learn(f"/{number}/v.m3u8", playlist)
        assert described(tracks, "/l/v9.ts") == ("/l/main.m3u8", True, 2)
    assert len(tracks.links) == LINKS_MAX
