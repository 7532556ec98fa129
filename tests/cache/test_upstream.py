"""Requests to the origin, and how its errors are counted."""

import asyncio

import pytest
from aiohttp import web
from yarl import URL

from cache.fake_origin import PLAYLIST, SEGMENT, PretendOrigin, ask, edge_cache
from edge.cache.upstream.origin import viewer_location


async def test_the_origin_gets_only_necessary_fields(origin, clock):
    origin.serve("/live/main.m3u8", b"#EXTM3U\n")
    async with edge_cache(origin, clock) as cache:
        query = "CMCD=sid%3D%22abc%22&_HLS_msn=7&URISigningPackage=secret&_HLS_part=2&n=1"
        await ask(cache, "/live/main.m3u8", query, Cookie="a=b", CMCD_Session='sid="abc"')
    [asked] = origin.seen
    assert asked.path_qs == "/live/main.m3u8?_HLS_msn=7&_HLS_part=2&n=1"
    assert asked.headers["CDN-Loop"] == "pune"
    assert asked.headers["Via"] == "1.1 pune"
    assert asked.headers["Accept-Encoding"] == "identity"
    assert not {"Cookie", "CMCD-Session", "If-None-Match"} & set(asked.headers)


async def test_a_5xx_response_is_retried(origin, clock):
    answers = iter([503, 200])

    async def handler(_):
        return web.Response(status=next(answers), body=b"m")

    origin.on(SEGMENT, handler)
    async with edge_cache(origin, clock) as cache:
        assert (await ask(cache)).status == 200
        assert origin.counts[SEGMENT] == 2
        assert cache.counters.fill_errors == {}


@pytest.mark.parametrize("hangs_up", [False, True])
async def test_retries_have_a_budget(origin, clock, hangs_up):
    async def hang_up(asked):
        assert asked.transport
        asked.transport.abort()
        return web.Response()

    paths = [f"/live/v240/{number}.m4s" for number in range(15)]
    for path in paths:
        if hangs_up:
            origin.on(path, hang_up)
        else:
            origin.serve(path, status=500)
    async with edge_cache(origin, clock, retry_share=0.0) as cache:
        assert {(await ask(cache, path)).status for path in paths} == {502}
    assert origin.counts.pop("/") == 1  # the probe
    assert origin.counts.total() == 15 + 10  # the budget is ten retries


@pytest.mark.parametrize(
    ("headers", "body", "then", "status", "reason"),
    [
        ({"Content-Length": "1000"}, b"half", "close", 502, "broken"),
        ({"Content-Length": "1000"}, b"half", "stall", 504, "timeout"),
        ({}, bytes(3000), "end", 502, "too_large"),
    ],
)
async def test_incomplete_and_oversized_playlists_are_errors(
    origin, clock, headers, body, then, status, reason
):
    async def handler(request):
        response = web.StreamResponse(headers=headers)
        await response.prepare(request)
        await response.write(body)
        if then == "close":
            request.transport.close()
        elif then == "stall":
            await asyncio.Event().wait()
        return response

    origin.on(PLAYLIST, handler)
    async with edge_cache(origin, clock, read_timeout_s=0.1, object_max_bytes=2000) as cache:
        assert (await ask(cache, PLAYLIST)).status == status
        assert cache.counters.fill_errors == {reason: 1}
        assert len(cache.store.memory) == 0


async def test_a_response_that_is_not_http(clock):
    async def junk(_, writer):
        writer.write(b"\x00\xffnonsense\r\n\r\n")
        await writer.drain()
        writer.close()

    server = await asyncio.start_server(junk, "127.0.0.1", 0)
    pretend = PretendOrigin()
    pretend.url = f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}"
    async with server, edge_cache(pretend, clock) as cache:
        assert (await ask(cache)).status == 502
        assert cache.counters.fill_errors == {"broken": 1}


@pytest.mark.parametrize(
    "url", ["http://[::1", "http://pune:99999", "http://pune:x", "http:///", "http://a b"]
)
async def test_an_invalid_url_is_a_failed_connection(clock, url):
    pretend = PretendOrigin()
    pretend.url = url
    async with edge_cache(pretend, clock) as cache:
        assert (await ask(cache)).status == 502


@pytest.mark.parametrize("status", [301, 302, 303, 307, 308])
async def test_viewers_get_redirects(origin, clock, status):
    origin.serve("/a.m4s", headers={"Location": f"{origin.url}/b.m4s?n=1"}, status=status)
    async with edge_cache(origin, clock) as cache:
        found = await ask(cache, "/a.m4s")
        assert (found.status, found.headers["Location"]) == (status, "/b.m4s?n=1")


@pytest.mark.parametrize(
    ("location", "expected"),
    [
        ("http://origin:80/b?c=1", "/b?c=1"),
        ("https://origin/b", "https://origin/b"),
        ("http://cdn.example/b?c=%20", "http://cdn.example/b?c=%20"),
        ("b.m3u8?check=1", "b.m3u8?check=1"),
        ("?check=1", "?check=1"),
        ("../b", "../b"),
        ("/b", "/b"),
        ("//cdn.example/b", "http://cdn.example/b"),
        ("http://origin//evil.example/", "/.//evil.example/"),
        ("/\\evil.example/", "/%5Cevil.example/"),
        ("http://[", "http://["),
    ],
)
def test_locations_for_viewers(location, expected):
    assert viewer_location(location, URL("http://origin/live/a")) == expected


def test_path_of_a_request_does_not_become_a_host():
    assert viewer_location("//evil.example/x/", URL("http://origin//evil.example/x")) == "/.//evil.example/x/"


@pytest.mark.parametrize("status", [206, 304])
async def test_unrequested_206_and_304_are_errors(origin, clock, status):
    origin.serve(SEGMENT, status=status)
    async with edge_cache(origin, clock) as cache:
        assert (await ask(cache)).status == 502
        assert cache.counters.fill_errors == {"not_asked_for": 1}


async def test_all_lines_of_cache_status_are_kept(origin, clock):
    async def answer(_):
        return web.Response(headers=[("Cache-Status", "shield; hit"), ("Cache-Status", "mid; fwd=miss")])

    origin.on(SEGMENT, answer)
    async with edge_cache(origin, clock) as cache:
        assert (await ask(cache)).headers["Cache-Status"].startswith('shield; hit, mid; fwd=miss, "pune"; ')


async def test_a_403_for_what_is_not_written_yet_is_stored_briefly(origin, clock):
    origin.serve(SEGMENT, status=403, headers={"Cache-Control": "max-age=60"})
    async with edge_cache(origin, clock) as cache:
        assert (await ask(cache, CDN_Loop="other")).status == 403  # the origin may refuse only that CDN
        assert [(await ask(cache)).status for _ in range(3)] == [403] * 3
        assert origin.counts[SEGMENT] == 2
        origin.serve(SEGMENT, b"media")
        clock.now += 0.5
        assert (await ask(cache)).status == 200
