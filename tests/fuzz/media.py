"""Targets of the cache: playlists and responses of an origin, requests of viewers, files on disk."""

import contextlib
import time
import zlib
from pathlib import Path

from multidict import CIMultiDict

from edge.cache.cache import LOOP_MAX_BYTES
from edge.cache.disk.files import Files
from edge.cache.disk.journal import Journal, Record, read_journal
from edge.cache.disk.layout import (
    META_OFFSET,
    DamagedError,
    Meta,
    build_header,
    digest,
    encode_meta,
    stale_field,
)
from edge.cache.disk.workers import Workers
from edge.cache.lifetime import lifetime, parse_age, playlist_lifetimes_s, viewer_cache_control
from edge.cache.linked_paths import linked_paths
from edge.cache.live import LiveStreams
from edge.cache.purge import TAGS_MAX, parse_tags
from edge.cache.settings import CacheSettings
from edge.cache.upstream.fetch import CdnLoop
from edge.http.keys import BadTargetError, normal_target
from edge.http.ranges import select
from edge.http.request import Request
from edge.http.response import Lifetime, Response, StoredResponse
from edge.http.services import ServiceIndex
from edge.nginx.cache_file_header import parse_header, parse_response_id
from edge.nginx.keys import node_key
from edge.player import hls_playlists, mpd
from edge.player.stream import PlaybackError
from edge.playlists.multivariant import allowed_uris, parse_variants, remove_variants
from edge.playlists.origin_uris import OriginUris
from edge.playlists.parse import HLS, format_of, parse_playlist
from edge.playlists.representations import read_live_mpd
from edge.playlists.steered_hls import Pathway, SteeringInfo, add_hls_steering
from edge.playlists.steered_mpd import add_mpd_steering
from edge.playlists.uris import Hosts, map_uris
from edge.public.overload.ladders import VariantIndex, read_ladder
from edge.public.playlists.links import add_token
from fuzz.target import SCRATCH, Target, check

_SETTINGS = CacheSettings(origin="http://127.0.0.1:1")
_STEERING = SteeringInfo(
    "/v1/steering/hls/pune/0",
    (Pathway("pune", "http://10.0.0.1:80"),),
    (Pathway("http-80", "http://10.0.0.1:80"),),
)
_URIS = OriginUris("/@live", "/live", ["http://10.0.0.1:80"])
_DATE = "Sun, 06 Nov 1994 08:49:37 GMT"
_OBJECT = StoredResponse(
    key="/live/v240/7.m4s",
    status=200,
    headers=CIMultiDict({"Content-Type": "video/mp4", "ETag": '"a"', "Last-Modified": _DATE}),
    body=bytes(1000),
    etag='"a"',
    last_modified=_DATE,
    stored_at=0.0,
    initial_age_s=0.0,
    lifetime=Lifetime(60.0),
)
_KEY = ServiceIndex().key_of(_OBJECT.key)

MULTI = b"""#EXTM3U
#EXT-X-VERSION:7
#EXT-X-MEDIA:TYPE=AUDIO,GROUP-ID="a",NAME="Hindi",LANGUAGE="hi",DEFAULT=YES,URI="a-hi/main.m3u8"
#EXT-X-STREAM-INF:BANDWIDTH=300000,AVERAGE-BANDWIDTH=250000,CODECS="avc1.42c00d,mp4a.40.2",AUDIO="a"
v240/main.m3u8
#EXT-X-STREAM-INF:BANDWIDTH=900000,RESOLUTION=960x540,AUDIO="a"
v540/main.m3u8
#EXT-X-I-FRAME-STREAM-INF:BANDWIDTH=90000,URI="i/main.m3u8"
"""
MEDIA = b"""#EXTM3U
#EXT-X-VERSION:9
#EXT-X-TARGETDURATION:2
#EXT-X-SERVER-CONTROL:CAN-BLOCK-RELOAD=YES,PART-HOLD-BACK=1.0,CAN-SKIP-UNTIL=12.0
#EXT-X-PART-INF:PART-TARGET=0.33
#EXT-X-MEDIA-SEQUENCE:266
#EXT-X-MAP:URI="init.mp4"
#EXT-X-PROGRAM-DATE-TIME:2019-02-14T02:13:36.106Z
#EXTINF:2.0,
266.m4s
#EXT-X-DISCONTINUITY
#EXT-X-BYTERANGE:100@0
#EXTINF:2.0,title
267.m4s
#EXT-X-PART:DURATION=0.33,URI="268.0.m4s",INDEPENDENT=YES
#EXT-X-PRELOAD-HINT:TYPE=PART,URI="268.1.m4s"
#EXT-X-DATERANGE:ID="x",START-DATE="2019-02-14T02:13:36.106Z",SCTE35-OUT=0xFC002F0000000000FF
#EXT-X-KEY:METHOD=AES-128,URI="k",IV=0x10
"""
MPD = b"""<?xml version="1.0"?>
<MPD xmlns="urn:mpeg:dash:schema:mpd:2011" type="dynamic" minimumUpdatePeriod="PT2S" maxSegmentDuration="PT2.5S">
<Period id="1"><AdaptationSet><SegmentTemplate media="v/$Number$.m4s"/></AdaptationSet></Period></MPD>
"""


def playlist(data):
    """A playlist of an origin."""
    path, parsed = "/live/main.m3u8", parse_playlist(data)
    check(0 < playlist_lifetimes_s(f"{path}?_HLS_msn=266", parsed)[1] <= 3600, "the lifetime is invalid")
    windows, variants = LiveStreams(time.monotonic), VariantIndex()
    windows.learn(path, parsed)
    windows.content("/live/266.m4s")
    variants.learn(path, read_ladder(path, data))
    variants.has_lower(variants.first_variant(path))
    read_live_mpd(data)
    all_links = (linked_paths(path, parsed, data, 1.8e9, only_lowest=which) for which in (True, False))
    for linked in (link for links in all_links for link in links):
        check(normal_target(linked) == linked, "a linked path is not in normal form")
    _remove_variants(data.decode(errors="surrogateescape"))
    if steered := add_hls_steering(data, path, _STEERING):
        check(steered.startswith(b"#EXTM3U"), "the steered playlist is not a playlist")
    add_mpd_steering(data, "/live/main.mpd", _STEERING, ("/live/main.mpd?x",))
    for folder in (b"", b"/session/8/"):
        inside = _URIS.playlist(data, folder)
        check((format_of(inside) in HLS) == (format_of(data) in HLS), "it is not a playlist any more")
    if form := format_of(data):
        check(map_uris(data, form, Hosts(), bytes) == data, "bytes outside of URIs have changed")
        add_token(data, form, "a.b.c", Hosts())
    with contextlib.suppress(PlaybackError):
        hls_playlists.parse_multivariant(data, "http://127.0.0.1/a", {})
    for parse in (hls_playlists.parse_media, mpd.parse_mpd):
        with contextlib.suppress(PlaybackError):
            parse(data)


def _remove_variants(text):
    variants = parse_variants(text)
    everything = {variant.uri for variant in variants}
    check(parse_variants(remove_variants(text, everything)) == variants, "a variant is missing")
    allowed = allowed_uris(variants, 500)
    left = tuple(variant for variant in variants if variant.uri in allowed)
    check(parse_variants(remove_variants(text, allowed)) == left, "the wrong variants were removed")


def parse_headers(lines):
    """HTTP headers as aiohttp provides them."""
    headers = CIMultiDict[str]()
    for line in lines[:32]:
        name, _, value = line.partition(b":")
        if name.strip():
            headers.add(name.strip().decode("latin-1"), value.strip().decode(errors="surrogateescape"))
    return headers


def response(data):
    """Status, headers and body of an origin's response."""
    head, _, body = data.partition(b"\n\n")
    status, *lines = head.split(b"\n")
    headers = parse_headers(lines)
    code = int(status) if status.isdigit() and len(status) == 3 else 200
    for path in ("/live/main.m3u8", "/live/7.m4s", "/x"):
        if life := lifetime(path, code, headers, parse_playlist(body), _SETTINGS):
            check(0 <= life.fresh_s < 1e12, "the lifetime is invalid")
            viewer_cache_control(headers.get("Cache-Control", ""), life)
    check(parse_age(headers) >= 0, "the age is negative")
    check(len(parse_tags(headers).valid) <= TAGS_MAX, "there are too many tags")
    check(
        len(CdnLoop(headers.get("CDN-Loop", "")[:LOOP_MAX_BYTES]).caches) <= LOOP_MAX_BYTES + 1,
        "too many caches",
    )


def conditions(data):
    """Range and conditional requests for a cached object."""
    method, *lines = data.split(b"\n")
    request = Request(
        "HEAD" if method[:1] == b"H" else "GET", _KEY, _KEY.path, _KEY.path, "", parse_headers(lines)
    )
    answer = Response(200, dict(_OBJECT.headers), _OBJECT.body, _OBJECT)
    select(request, answer)
    check(answer.status in (200, 206, 304, 416), "unexpected status")
    if answer.status == 206 and isinstance(answer.body, memoryview):
        first, last = answer.headers["Content-Range"].removeprefix("bytes ").partition("/")[0].split("-")
        check(len(answer.body) == int(last) - int(first) + 1 <= 1000, "the body does not match Content-Range")


def target(data):
    """The target of a request."""
    try:
        key = normal_target(data.decode(errors="surrogateescape"))
    except BadTargetError as error:
        check(error.status in (400, 414), "unexpected status")
        return
    check(normal_target(key) == key, "the key changes if it is normalised again")


def _line(text):
    return b"%08x %s" % (zlib.crc32(text), text)


def journal(data):
    """The journal of purges on disk. If the first byte is above 0x7f, valid checksums are added."""
    path = SCRATCH / "journal"
    given = data[1:]
    if data[:1] > b"\x7f":
        given = b"\n".join(_line(line) for line in given.split(b"\n")) + b"\n"
    path.write_bytes(given)
    try:
        entries = read_journal(path)
    except DamagedError:
        return
    check(entries is not None, "an existing file was not read")
    if entries:
        written = Journal(path)
        written.begin(entries.starts, entries.records)
        written.close()
        check(read_journal(path) == entries, "it changes if it is written and read again")


_WORKERS = Workers("fuzz", 1, 1)


def stored(data):
    """The file of an object. If the first byte is above 0x7f, valid checksums are added."""
    files = Files(SCRATCH, _WORKERS)
    given = data[1:]
    if data[:1] > b"\x7f":
        meta, _, body = given.partition(b"\n")
        given = build_header(meta, len(body), digest((body,))) + meta + body
    elif len(given) >= META_OFFSET:
        given = given[:56] + stale_field(1.0) + given[META_OFFSET:]
    path = Path(files.path(1))
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(given)
    try:
        head, body_ = files.load(1, 1 << 20, verify=True)
    except DamagedError:
        return
    check(len(body_) == head.body_bytes, "the body has another size than the header says")


def nginx_file(data):
    """A file in nginx's cache."""
    if (header := parse_header(data, len(data))) and (key := node_key(header.key)):
        check(key.startswith("/"), "the key is not a path")
    if header and header.response_id:
        check(parse_response_id(str(header.response_id)) == header.response_id, "the id changes")


def _meta():
    return encode_meta(
        Meta(
            key="/live/7.m4s",
            status=200,
            headers={"A": "b"},
            etag="",
            last_modified="",
            stored_at=1.0,
            initial_age_s=0.0,
            lifetime=Lifetime(60.0),
            tags=("t",),
            purges=3,
        )
    )


def _journals():
    records = [Record(7, "url", "/live/7.m4s", False, 1.0, "x"), Record(8, "tag", "t", True, 2.0, "")]
    path = SCRATCH / "seed"
    journal = Journal(path)
    journal.begin(3, records)
    journal.close()
    raw = path.read_bytes()
    return [b"\x00" + raw, b"\xff" + b"\n".join(line[9:] for line in raw.splitlines())]


def _stored():
    meta, body = _meta(), b"body"
    return [
        b"\x00" + build_header(meta, len(body), digest((body,))) + meta + body,
        b"\xff" + meta + b"\n" + body,
    ]


def _responses():
    return [
        b"200\nCache-Control: public, max-age=60, stale-if-error=5\nSurrogate-Key: a b\nAge: 3\n\n" + MEDIA,
        b"200\nExpires: " + _DATE.encode() + b"\nDate: " + _DATE.encode() + b"\nCache-Tag: a,b\nVary: *\n\n",
        b"404\nCDN-Cache-Control: max-age=1\nCDN-Loop: a; b, c\nSet-Cookie: a\n\n",
    ]


def _conditions():
    dated = b"GET\nIf-Modified-Since: " + _DATE.encode()
    return [
        b"GET\nRange: bytes=0-99",
        b'GET\nIf-None-Match: W/"a", "b"',
        dated,
        b'HEAD\nRange: bytes=-5\nIf-Range: "a"',
    ]


_HEAD = (
    b"\x05"
    + bytes(60)
    + b"\nKEY: /live/7.m4s|||\nHTTP/1.1 200 OK\r\nEdge-Fill: abc-7-1795000000\r\nSurrogate-Key: a b\r\n\r\nbody"
)
_LISTS = (b"#EXTM3U\n", b"#EXT-X-STREAM-INF:", b"#EXTINF:", b"#EXT-X-ENDLIST\n", b"URI=", b"BANDWIDTH=")

TARGETS = (
    Target(
        "playlist",
        playlist,
        lambda: [MULTI, MEDIA, MEDIA + b"#EXT-X-ENDLIST\n", MPD],
        16_384,
        share=0.04,
        prefixes=(b"", b"#EXTM3U\n", b"#EXTM3U\n#EXT-X-STREAM-INF:", b"<MPD ", b"<Patch ", b'{"ASSETS":'),
        dictionary=_LISTS,
    ),
    Target(
        "answer",
        response,
        _responses,
        4096,
        share=0.1,
        prefixes=(b"", b"200\nCache-Control:", b"200\nExpires: "),
    ),
    Target(
        "conditions",
        conditions,
        _conditions,
        8192,
        prefixes=(b"", b"GET\nRange: ", b"GET\nIf-None-Match: ", b"GET\nIf-Modified-Since: "),
        share=0.8,
    ),
    Target(
        "target",
        target,
        lambda: [b"/live/v240/7.m4s?_HLS_msn=3&a=%41", b"/a%2Fb/%7Ec"],
        2200,
        share=0.5,
        prefixes=(b"", b"/", b"/?_HLS_msn="),
    ),
    Target("journal", journal, _journals, 4096, share=0.15, prefixes=(b"\x00", b"\xff")),
    Target("object", stored, _stored, 4096, share=0.03, prefixes=(b"\x00", b"\xff")),
    Target("nginx_file", nginx_file, lambda: [_HEAD], 4096, prefixes=(b"", b"12345678\nKEY: "), share=0.3),
)
