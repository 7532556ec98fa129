"""Requests to the public port."""

import pytest

from cache.fake_origin import MEDIA_PLAYLIST, PLAYLIST, SEGMENT, request
from cache.tap import Tap
from wait import until


async def test_route_serves_playlists_and_redirects_segments(site):
    """So players resolve relative URIs against the router, and each segment is routed again."""
    status, text, _ = await site.request(f"/v1/route{PLAYLIST}")
    assert (status, text.encode()) == (200, MEDIA_PLAYLIST)
    status, _, headers = await site.request(f"/v1/route{SEGMENT}?CMCD=x")
    assert status == 302
    assert headers["Location"] in {f"http://{name}:80{SEGMENT}?CMCD=x" for name in ("pune", "delhi")}


@pytest.mark.parametrize("path", [SEGMENT, PLAYLIST, f"/v1/route{SEGMENT}", "/missing.ts", "//x"])
async def test_responses_tell_no_versions(site, path):
    assert (await site.request(path))[2]["Server"] == "edge"


@pytest.mark.parametrize("path", ["/v1/route?path=/a.m3u8", "/v1/route/a.m4s"])
async def test_route_refuses_other_methods(site, path):
    assert (await site.request(path, "POST"))[0] == 405


async def test_requests_are_counted_by_viewer_and_segment(site):
    for viewer in "aab":
        assert (await site.request(f"{SEGMENT}?CMCD=sid%3D%22{viewer}%22%2Cst%3Dl"))[0] == 200
    assert (await site.request(PLAYLIST + "?CMCD=sid%3D%22c%22"))[0] == 200
    assert site.traffic.requests_total == 4
    assert site.traffic.bytes_total == 3 * len(b"media") + len(MEDIA_PLAYLIST)
    assert [one.path for one in site.traffic.top(site.traffic.viewers._viewers["a"].requested_at)] == [
        SEGMENT
    ]
    assert set(site.traffic.viewers._viewers) == {"a", "b", "c"}


@pytest.mark.parametrize(
    ("path", "headers", "viewer"),
    [
        ("/x?CMCD=ot%3Dv%2Csid%3D%22abc%22%2Cst%3Dl", {}, "abc"),
        ("/x?a=1&CMCD=sid%3D%22abc%22&b=2", {}, "abc"),
        ("/x", {"CMCD-Session": 'cid="final",sid="abc"'}, "abc"),
        ("/x?CMCD=sid%3D%22" + 500 * "y" + "%22", {}, 64 * "y"),
        ("/x?CMCD=br%3D3", {"User-Agent": "VLC"}, "10.0.0.1 VLC"),
        ("/x", {"User-Agent": "VLC"}, "10.0.0.1 VLC"),
    ],
)
def test_viewer_is_identified_by_cmcd_session_or_address(path, headers, viewer):
    assert request(*path.split("?"), remote="10.0.0.1", **headers).viewer == viewer


async def test_bytes_of_a_streamed_body_are_counted_as_they_are_sent(site):
    tap = Tap(None)
    site.origin.on(SEGMENT, tap)
    async with site.client.get(site.server.make_url(SEGMENT)) as response:
        tap.let(b"some")
        assert await response.content.readexactly(4) == b"some"
        await until(lambda: site.traffic.bytes_total == 4)
        tap.let(b" more")
        tap.end()
        assert await response.read() == b" more"
        await until(lambda: site.traffic.bytes_total == site.cache.counters.served_bytes == 9)
    assert site.traffic.requests_total == 1
