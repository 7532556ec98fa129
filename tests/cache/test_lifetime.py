"""Freshness and stale lifetimes."""

import pytest
from hypothesis import given
from hypothesis import strategies as st
from multidict import CIMultiDict

from cache.fake_origin import MEDIA_PLAYLIST, PLAYLIST, SEGMENT
from edge.cache.lifetime import lifetime, parse_age, playlist_lifetimes_s, viewer_cache_control
from edge.cache.settings import CacheSettings
from edge.http.keys import Kind, kind_of
from edge.http.response import Lifetime
from edge.playlists.parse import parse_playlist

SETTINGS = CacheSettings(origin="http://127.0.0.1:1")
MULTIVARIANT = b"#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=1\nv/playlist.m3u8\n"
ENDED = MEDIA_PLAYLIST + b"#EXT-X-ENDLIST\n"
DATE = "Sat, 21 Nov 2026 07:00:00 GMT"


def mpd(attributes):
    return f'<?xml version="1.0"?>\n<!-- made -->\n<MPD xmlns="urn:mpeg:dash:schema:mpd:2011"\n {attributes}>'.encode()


def life(path=SEGMENT, status=200, body=b"", /, **fields):
    headers = CIMultiDict({name.replace("_", "-"): value for name, value in fields.items()})
    return lifetime(path, status, headers, parse_playlist(body), SETTINGS)


def fresh_s(path=SEGMENT, status=200, body=b"", /, **fields):
    found = life(path, status, body, **fields)
    return found.fresh_s if found else None


@pytest.mark.parametrize(
    ("fields", "expected"),
    [
        ({}, 10),
        ({"ETag": '"1"'}, 4),
        ({"Last_Modified": "Sat, 21 Nov 2026 06:59:59 GMT", "Date": DATE}, 4),
        ({"Last_Modified": "Sat, 21 Nov 2026 06:50:00 GMT", "Date": DATE}, 60),
        ({"Last_Modified": "Sat, 21 Nov 2020 06:50:00 GMT", "Date": DATE}, 3600),
        ({"Cache_Control": "max-age=2147483649"}, 2**31),
        ({"Cache_Control": "max-age=5, max-age=7"}, 5),
        ({"Cache_Control": "max-age=5", "CDN_Cache_Control": "max-age=70, &&&"}, 5),
        ({"Cache_Control": "max-age=5"}, 5),
        ({"Cache_Control": "max-age=5, s-maxage=9"}, 9),
        ({"Cache_Control": "max-age=5", "CDN_Cache_Control": "max-age=70"}, 70),
        ({"Cache_Control": "no-store", "CDN_Cache_Control": "max-age=70"}, 70),
        ({"Cache_Control": "max-age=5", "CDN_Cache_Control": "must-revalidate", "Expires": DATE}, 10),
        ({"Cache_Control": "max-age=5", "Expires": "Sat, 21 Nov 2026 08:00:00 GMT", "Date": DATE}, 5),
        ({"Expires": "Sat, 21 Nov 2026 07:01:00 GMT", "Date": DATE}, 60),
        ({"Expires": "0"}, 0),
        ({"Cache_Control": "no-cache, max-age=5"}, 0),
        ({"Cache_Control": 'MAX-AGE="7"'}, 7),
        ({"Cache_Control": "max-age=soon"}, 0),
        ({"Cache_Control": "no-store"}, None),
        ({"Cache_Control": "private, max-age=5"}, None),
        ({"Set_Cookie": "a=b", "Cache_Control": "max-age=5"}, None),
        ({"Vary": "*"}, None),
        ({"Vary": "Accept-Encoding"}, 10),
    ],
)
def test_freshness_lifetimes_by_precedence(fields, expected):
    assert fresh_s(**fields) == expected


@pytest.mark.parametrize(
    ("status", "expected"),
    [(404, 1), (410, 1), (500, None), (503, None), (302, None), (401, None), (403, 1.0)],
)
def test_lifetimes_of_errors(status, expected):
    assert fresh_s(SEGMENT, status) == expected
    assert (life(SEGMENT, status) or Lifetime(0)).stale_if_error_s == 0


@pytest.mark.parametrize(
    ("body", "control", "expected"),
    [
        (MEDIA_PLAYLIST, "", 1),
        (MEDIA_PLAYLIST, "max-age=60", 1),
        (MEDIA_PLAYLIST, "max-age=0", 0),
        (MEDIA_PLAYLIST.replace(b"DURATION:2", b"DURATION:30"), "", 5),
        (MEDIA_PLAYLIST.replace(b"DURATION:2", b"DURATION:6"), "max-age=60", 3),
        (MULTIVARIANT, "max-age=60", 60),
        (MULTIVARIANT, "", 5),
        (ENDED, "max-age=60", 60),
        (ENDED, "", 1),
        (b"\xff\xfe junk", "max-age=60", 1),
        (mpd('type="dynamic" minimumUpdatePeriod="PT8S" maxSegmentDuration="PT3.84S"'), "", 1.92),
        (mpd("type='dynamic' minimumUpdatePeriod='PT4S'"), "max-age=60", 2),
        (mpd('type="dynamic" minimumUpdatePeriod="PT0S"'), "max-age=60", 0.5),
        (mpd('type="dynamic" maxSegmentDuration="PT1M"'), "max-age=60", 5),
        (mpd('type="dynamic"'), "max-age=60", 1),
        (mpd('type="dynamic" maxSegmentDuration="P1Y"'), "max-age=60", 1),
        (mpd('type="static" mediaPresentationDuration="PT1H"'), "max-age=60", 60),
        (mpd("profiles='urn:x'"), "max-age=60", 60),  # static by default
    ],
)
def test_a_live_playlist_is_fresh_for_at_most_half_its_target_duration(body, control, expected):
    assert fresh_s(PLAYLIST, 200, body, **({"Cache_Control": control} if control else {})) == expected


@given(st.binary(max_size=200) | st.text(st.sampled_from('#EXT-M3U:INFTARGEDURION=",0189.\n'), max_size=200))
def test_every_body_has_a_valid_lifetime(tail):
    raw = tail if isinstance(tail, bytes) else tail.encode()
    for prefix in (b"", b"#EXTM3U\n#EXT-X-TARGETDURATION:", b"#EXTM3U\n#EXTINF:", b"#EXTM3U\n#EXT-X-KEY:"):
        assert 0.5 <= playlist_lifetimes_s("/a", parse_playlist(prefix + raw))[1] <= 3600


def test_stale_lifetimes():
    control = "max-age=9, stale-while-revalidate=4, stale-if-error=500"
    assert life(Cache_Control=control) == Lifetime(9, 4, 500)
    assert life(Cache_Control=control + ", must-revalidate") == Lifetime(9, 0, 0)
    assert life(PLAYLIST, 200, MEDIA_PLAYLIST, Cache_Control=control) == Lifetime(1, 0, 500)
    assert life(PLAYLIST, 200, MEDIA_PLAYLIST) == Lifetime(1, 0, 1)
    assert life(Cache_Control="s-maxage=9, stale-if-error=500") == Lifetime(9, 0, 0)
    assert life() == Lifetime(10, 0, 300)


@pytest.mark.parametrize(
    ("field", "fresh", "expected"),
    [
        ("public, max-age=60, s-maxage=9", 1.0, "public, max-age=1, s-maxage=1"),
        ("max-age=1", 3.0, "max-age=1"),
        ("", 1.5, "max-age=1"),
        ("max-age=9, stale-while-revalidate=9", 1.0, "max-age=1"),
        ("no-cache", 0.0, "no-cache"),
    ],
)
def test_players_store_playlists_no_longer_than_the_cache(field, fresh, expected):
    assert viewer_cache_control(field, Lifetime(fresh)) == expected


@pytest.mark.parametrize(
    ("field", "expected"), [("7", 7), ("", 0), ("-1", 0), ("9" * 400, 2**31), ("²", 0), ("1.5", 0)]
)
def test_the_age_field(field, expected):
    assert parse_age({"Age": field}) == expected


@pytest.mark.parametrize(
    ("path", "kind"),
    [
        (PLAYLIST, Kind.PLAYLIST),
        ("/a/manifest.MPD", Kind.PLAYLIST),
        (PLAYLIST + "?_HLS_msn=4", Kind.PLAYLIST),
        ("/live/v240/init.mp4", Kind.INIT),
        (SEGMENT, Kind.SEGMENT),
        ("/page.html", Kind.OTHER),
    ],
)
def test_kinds_of_objects(path, kind):
    assert kind_of(path) is kind


def test_parameters_of_targeted_directives_are_ignored():
    assert fresh_s(SEGMENT, CDN_Cache_Control="no-store;x=1, max-age=60") is None
    assert fresh_s(SEGMENT, CDN_Cache_Control='max-age=60;x="a,private"') == 60
