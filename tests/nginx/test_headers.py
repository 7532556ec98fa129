import pytest

from edge.http.response import Lifetime, Response, StoredResponse
from edge.nginx.cache_file_header import ResponseId
from edge.nginx.headers import Now, last_fresh_second, reason_not_storable, storable_headers
from edge.playlists.parse import format_of

RESPONSE_ID = ResponseId("abcd", 7, 1_700_000_000)
FRESH = Lifetime(60.0, 0.0, 300.0)


def stored(key="/7.m4s", life=FRESH, status=200, body=b"x"):
    return StoredResponse(
        key,
        status,
        {"Cache-Control": "max-age=60"},
        body,
        "",
        "",
        0.0,
        0.0,
        life,
        ("final",),
        format_of(body),
    )


def response(of, status=200):
    assert isinstance(of.body, bytes)
    return Response(status, {"Age": "3", "Cache-Control": "max-age=60"}, of.body, of)


@pytest.mark.parametrize(
    ("ttl_s", "wall", "until"),
    [
        (60.0, 1000.0, 1059),  # served to the end of that second: 1060
        (60.0, 1000.9, 1059),
        (1.0, 1000.0, 1000),
        (1.0, 1000.9, 1000),
        (0.5, 1000.2, 1000),  # 0.3 s too long: nginx cannot store it for less
        (0.0, 1000.9, 1000),
    ],
)
def test_lifetime_is_rounded_down_to_whole_seconds(ttl_s, wall, until):
    assert last_fresh_second(ttl_s, wall) == until


def test_storable_headers():
    of = stored()
    fields = storable_headers(response(of), of, RESPONSE_ID, Now(10.0, 1000.0))
    assert next(iter(fields)) == "Cache-Control"
    assert fields["Cache-Control"] == "stale-while-revalidate=300, stale-if-error=2592000"
    assert fields["X-Accel-Expires"] == "@1049"
    assert fields["Edge-Control"] == "max-age=60"
    assert (fields["Surrogate-Key"], fields["Edge-Fill"]) == ("final", "abcd-7-1700000000")
    assert fields["Age"] == "3"  # nginx sends it on misses only
    assert "Edge-Detail" not in fields


def test_stale_object_is_marked_and_expires_within_a_second():
    of = stored()
    fields = storable_headers(response(of), of, RESPONSE_ID, Now(100.0, 1000.5))
    assert (fields["X-Accel-Expires"], fields["Edge-Detail"]) == ("@1000", "; detail=stale")


def header_bytes(status, serial=7, body=b"#EXTM3U", now=0.0):
    of = stored("/1.m3u8", Lifetime(1.0, 0.0, 10.0), body=body)
    found = Response(200, {"Cache-Status": status}, body, of)
    fields = storable_headers(found, of, ResponseId("abcd", serial, 1_700_000_000), Now(now, 1_700_000_000.0))
    return sum(len(f"{name}: {value}\r\n") for name, value in fields.items()) + len(str(len(body)))


def test_headers_of_all_versions_of_a_playlist_have_the_same_length():
    length = header_bytes('"pune"; fwd=uri-miss; fwd-status=200; stored')
    assert header_bytes('"pune"; hit; ttl=0') == length
    assert header_bytes('"pune"; hit; ttl=0', now=2.0) == length  # with Edge-Detail
    assert header_bytes('"delhi"; hit; ttl=7, "pune"; fwd=stale; fwd-status=200; stored; collapsed') == length
    assert header_bytes('"pune"; hit; ttl=0', serial=1_000_000, body=bytes(1000)) == length


@pytest.mark.parametrize(
    ("key", "life", "control"),
    [
        ("/7.m4s", Lifetime(60.0, 600.0, 300.0), "stale-while-revalidate=600, stale-if-error=2592000"),
        ("/about.html", Lifetime(60.0, 0.0, 300.0), "stale-while-revalidate=0, stale-if-error=2592000"),
        ("/about.html", Lifetime(60.0), "stale-while-revalidate=0, stale-if-error=0"),
        ("/1.m3u8", Lifetime(1.0, 0.5, 10.0), "stale-while-revalidate=1, stale-if-error=10"),
        ("/1.m3u8", Lifetime(1.0), "stale-while-revalidate=0, stale-if-error=0"),
    ],
)
def test_how_long_nginx_may_serve_an_object_stale(key, life, control):
    of = stored(key, life)
    assert storable_headers(response(of), of, RESPONSE_ID, Now(0.0, 0.0))["Cache-Control"] == control


@pytest.mark.parametrize(
    ("found", "key", "reason"),
    [
        (response(stored()), "/7.m4s", ""),
        (response(stored(), status=206), "/7.m4s", "status"),
        (response(stored(status=404, life=Lifetime(1.0)), status=404), "/7.m4s", ""),
        (response(stored("/a%2Fb.m4s")), "/a%2Fb.m4s", "key"),
        (response(stored("/a//b.m4s")), "/a//b.m4s", "key"),
        (response(stored("/1.m3u8?_HLS_msn=7")), "/1.m3u8", "key"),
        (response(stored("/1.m3u8?_HLS_msn=7")), "/1.m3u8?_HLS_msn=7", ""),
        (response(stored("/@live/7.m4s")), "/7.m4s", "key"),
        (response(stored(life=Lifetime(0.0, 0.0, 300.0))), "/7.m4s", "lifetime"),
        (response(stored(life=Lifetime(60.0))), "/7.m4s", ""),
        (Response(200, {"Link": "x" * 33_000}, b"x", stored()), "/7.m4s", "headers"),
        (
            response(stored("/1.m3u8", body=b"#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=1\nx")),
            "/1.m3u8",
            "multivariant",
        ),
    ],
)
def test_reasons_not_to_store_a_response(found, key, reason):
    assert reason_not_storable(found, found.stored, key, 0.5) == reason
