"""Tokens in the URIs of playlists."""

import pytest

from edge.playlists.origin_uris import OriginUris
from edge.playlists.parse import format_of
from edge.playlists.uris import Hosts
from edge.public.playlists.links import add_token

TOKEN = "head.claims.signature"
SIGNED = f"URISigningPackage={TOKEN}"
NODES = frozenset({"http://pune.example:8080", "https://goa.example"})


def with_token(body, names=()):
    return add_token(body, format_of(body), TOKEN, Hosts(NODES, names))


@pytest.mark.parametrize(
    ("uri", "signed"),
    [
        ("seg1.m4s", f"seg1.m4s?{SIGNED}"),
        ("../a/b.m3u8?x=1", f"../a/b.m3u8?x=1&{SIGNED}"),
        ("http://pune.example:8080/a.m4s", f"http://pune.example:8080/a.m4s?{SIGNED}"),
        ("HTTPS://Goa.example/a.m4s", f"HTTPS://Goa.example/a.m4s?{SIGNED}"),
        ("http://pune.example/a.m4s", None),  # another port
        ("https://ads.example/a.m4s", None),
        ("//ads.example/a.m4s", None),
        ("data:text/plain;base64,AAAA", None),
        ("skd://key-1", None),
        ("{$host}/a.m4s", None),
        ("http{$rest}/a.m4s", None),
        ("/{$rest}/a.m4s", None),
        ("/\\ads.example/a.m4s", None),
        (" https://ads.example/a.m4s", None),
        ("https://goa.example@ads.example/a.m4s", None),
        ("a.m4s?URISigningPackage=theirs", None),
    ],
)
def test_token_is_added_to_uris_of_this_cluster(uri, signed):
    hls = "\n".join(
        [
            "#EXTM3U",
            '#EXT-X-CONTENT-STEERING:SERVER-URI="/v1/steering/hls/west/3"',
            f'#EXT-X-MAP:URI="{uri}",BYTERANGE="8@0"',
            f'#EXT-X-KEY:METHOD=AES-128,URI="{uri}"',
            "#EXTINF:2,",
            uri,
            "",
        ]
    )
    expected = hls.replace(uri, signed or uri)
    assert with_token(hls.encode()).decode() == expected
    windows = hls.replace("\n", "\r\n")
    assert with_token(windows.encode()).decode() == expected.replace("\n", "\r\n")
    uri, signed = (one and one.replace("&", "&amp;") for one in (uri, signed))
    mpd = f"""<MPD><Location>{uri}</Location><BaseURL serviceLocation="x">{uri}</BaseURL><BaseURL>media/</BaseURL>
      <ContentSteering>/v1/steering/dash/west/3</ContentSteering>
      <AdaptationSet bitstreamSwitching="true"><m:SegmentTemplate timescale="1" media = '{uri}' initialization="{uri}">
      </m:SegmentTemplate><SegmentURL mediaRange="0-7" media="{uri}"/></AdaptationSet></MPD>"""
    assert with_token(mpd.encode()).decode() == mpd.replace(uri, signed or uri)


def test_token_is_added_before_the_white_space_of_an_element():
    mpd = "<MPD><Location>\n  a.mpd{}\n</Location></MPD>"
    assert with_token(mpd.format("").encode()).decode() == mpd.format(f"?{SIGNED}")


def test_mixed_line_ends_give_no_token_to_the_next_line():
    playlist = "#EXTM3U\r\na.ts{}\n#EXTINF:2,\nhttps://ads.example/b.ts\r\n"
    assert with_token(playlist.format("").encode()).decode().split() == playlist.format(f"?{SIGNED}").split()


@pytest.mark.parametrize(
    ("base", "is_signed"),
    [
        ("<BaseURL>https&#58;&#47;&#47;ads.example/</BaseURL>", False),
        ("<BaseURL><![CDATA[https://ads.example/]]></BaseURL>", False),
        ("<BaseURL><!-- ad -->https://ads.example/</BaseURL>", False),
        ('<m:BaseURL a=">">\n  https://ads.example/\n</m:BaseURL>', False),
        ("<!-- <BaseURL>https://ads.example/</BaseURL> -->", True),
        ("<BaseURL><![CDATA[video/]]></BaseURL>", True),
        ("<BaseURL>https://hd.tv.example:443/</BaseURL>", True),
        ("<BaseURL/>", True),
    ],
)
def test_base_url_counts_however_it_is_written(base, is_signed):
    mpd = f'<MPD><Period>{base}<SegmentTemplate media="1.m4s"/></Period></MPD>'
    assert (SIGNED.encode() in with_token(mpd.encode(), ["*.tv.example"])) is is_signed


@pytest.mark.parametrize(
    "document",
    [
        '#EXTM3U\n#EXT-X-CONTENT-STEERING:SERVER-URI="steering.json{}"\n',
        '\ufeff#EXTM3U\n#EXT-X-SESSION-DATA:DATA-ID="a",URI="a.json{}"\n  1.ts{}#t=2 \n',
        '{{"PATHWAY-PRIORITY":["a"],"RELOAD-URI":"next.json{}"}}',
        '{{"ASSETS":[{{"URI":"a.m3u8{}"}},{{"URI":"https:\\/\\/ads.example\\/b.m3u8"}}]}}',
        '<MPD><Period xlink:href="ad.xml{}"/><Period xlink:href="urn:mpeg:dash:resolve-to-zero:2013"/></MPD>',
        '<MPD><UTCTiming schemeIdUri="urn:mpeg:dash:utc:http-iso:2014" value="time{}"/></MPD>',
        '<MPD><UTCTiming schemeIdUri="urn:mpeg:dash:utc:direct:2014" value="2026-01-01T00"/></MPD>',
        '<Patch><replace sel="/MPD/PatchLocation[1]">2.mpp{}</replace><replace sel="/MPD/@id">7</replace></Patch>',
        '<Patch><add><Period><SegmentTemplate media="1.m4s{}"/></Period></add></Patch>',
        '<Patch><add><AdaptationSet><SegmentTemplate media="of an unknown base"/></AdaptationSet></add></Patch>',
    ],
)
def test_every_place_of_a_uri_is_known(document):
    signed = document.format(*[f"?{SIGNED}"] * 2)
    assert with_token(document.format("", "").encode()).decode() == signed


def test_an_mpd_whose_segments_are_elsewhere_is_not_patched():
    """A patch would not tell that the segments of its new periods are on that host, too."""
    mpd = "<MPD><BaseURL>https://other.example/</BaseURL>{}</MPD>"
    assert with_token(mpd.format("<PatchLocation>1.mpp</PatchLocation>").encode()).decode() == mpd.format("")


def test_absolute_paths_below_a_foreign_base_url_get_no_scope():
    mpd = '<MPD><Period><BaseURL>{}</BaseURL><SegmentTemplate media="{}/1.m4s"/></Period></MPD>'
    uris = OriginUris("/@live", "", ["http://origin"])
    assert uris.playlist(mpd.format("http://origin/v/", "").encode()).decode() == mpd.format(
        "/@live/v/", "/@live"
    )
    foreign = mpd.format("https://ads.example/", "").encode()
    assert uris.playlist(foreign) == foreign
