"""Tokens in the URIs of playlists."""

import pytest

from edge.playlists.parse import format_of
from edge.playlists.uris import Hosts
from edge.public.editor import add_token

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
