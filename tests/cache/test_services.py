"""The rules of services: where requests go, what they contain, and how their responses are used."""

import asyncio
import ssl
from contextlib import asynccontextmanager
from types import SimpleNamespace

import pytest
from aiohttp import web
from aiohttp.test_utils import RawTestServer

from cache.fake_origin import PretendOrigin, ask, body_of, create_cache
from cache.tap import Tap
from edge.cache.purge import Purge
from edge.cache.settings import CacheSettings
from edge.cache.upstream.origin import OriginHeaders
from edge.config.services import parse_services
from wait import until

PLAYLIST = b"#EXTM3U\n#EXT-X-TARGETDURATION:2\n#EXTINF:2,\n%s\n"


@pytest.fixture
async def origin():
    """The origin of the services."""
    made = PretendOrigin()
    await made.start()
    yield made
    await made.stop()


@asynccontextmanager
async def cache_with(origin, services, origin_headers=None, **limits):
    """A cache whose services all have `origin`, which section cache does not name."""
    settings = CacheSettings(origin="http://127.0.0.1:1", **limits)
    cache = create_cache(settings, headers_of=lambda _: OriginHeaders(origin_headers or {}))
    await cache.start()
    change(cache, origin, services)
    try:
        yield cache
    finally:
        await cache.close()


def change(cache, origin, services):
    """Use other services."""
    text = services.replace("[[services]]", f'[[services]]\norigins = ["{origin.url}"]')
    cache.update_services(parse_services(text, "services.toml"))


LIVE = '[[services]]\nname = "live"\nhosts = ["live.example.com"]\n'


async def test_origin_gets_its_path_host_and_fields(origin):
    origin.serve("/out/v1/a.mp4", b"media")
    services = (
        LIVE
        + 'origin_path = "/out/v1"\norigin_host = "packager.internal"\nforward_headers = ["X-Session", "user-agent"]'
    )
    async with cache_with(origin, services, {"Authorization": "Bearer secret"}) as cache:
        found = await ask(cache, "/@live/a.mp4", X_Session="7\udcff", X_Other="8", User_Agent="player")
    assert body_of(found) == b"media"
    asked = origin.seen[0].headers
    assert asked["Host"] == "packager.internal"
    assert asked["Authorization"] == "Bearer secret"
    assert (asked["X-Session"], asked.getall("User-Agent"), asked.get("X-Other")) == ("7", ["player"], None)


@pytest.mark.parametrize(("host", "status"), [("packager.internal", 200), ("other.internal", 502)])
async def test_origin_host_is_the_name_in_the_certificate(authority, monkeypatch, host, status):
    trust = ssl.create_default_context(cafile=authority.ca_file)
    monkeypatch.setattr("aiohttp.connector._SSL_CONTEXT_VERIFIED", trust)
    own = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    own.load_cert_chain(*authority.sign("origin", "packager.internal"))

    async def answer(request):
        return web.Response(text=request.headers["Host"])

    server = RawTestServer(answer, host="127.0.0.1", scheme="https")
    await server.start_server(ssl=own)
    address = SimpleNamespace(url=f"https://127.0.0.1:{server.port}")
    async with cache_with(address, LIVE + f'origin_host = "{host}"') as cache:
        assert (await ask(cache, "/@live/a.mp4")).status == status
    await server.close()


@pytest.mark.parametrize(
    ("rule", "sent"),
    [("all", "a=1&b=2&sid=3"), ("none", ""), ("only a", "a=1"), ("except sid", "a=1&b=2")],
)
async def test_query_rule_names_the_object_and_the_request(origin, rule, sent):
    origin.serve("/a.mp4", b"media", {"Cache-Control": "max-age=60"})
    async with cache_with(origin, LIVE + f'query = "{rule}"') as cache:
        await ask(cache, "/@live/a.mp4", "a=1&b=2&sid=3&CMCD=br%3D1")
        await ask(cache, "/@live/a.mp4", "a=1&b=2&sid=4")
        assert origin.seen[0].query_string == sent
        assert len(origin.seen) == (2 if "sid" in sent else 1)
        assert cache.holds("/@live/a.mp4?a=1&b=2&sid=3")
        cache.purge(Purge("url", "/@live/a.mp4?a=1&b=2&sid=3"))
        assert not cache.holds("/@live/a.mp4?a=1&b=2&sid=3")


@pytest.mark.parametrize(
    ("limits", "path", "control", "age_s", "asked"),
    [
        ("ttl_min_s = 60", "/a.mp4", "max-age=0", 0, 1),
        ("ttl_max_s = 0", "/a.mp4", "max-age=60", 0, 2),
        ("ttl_min_s = 60", "/a.mp4", "private", 0, 2),
        ("", "/a.mp4", "max-age=60", 0, 1),
    ],
)
async def test_lifetimes_have_bounds(origin, limits, path, control, age_s, asked):
    origin.serve(path, b"media", {"Cache-Control": control})
    async with cache_with(origin, LIVE + limits) as cache:
        for _ in range(2):
            assert (await ask(cache, f"/@live{path}")).status == 200
    assert origin.counts[path] == asked


async def test_a_live_playlist_never_lives_longer_than_half_a_segment(origin):
    origin.serve("/a.m3u8", PLAYLIST % b"7.ts", {"Cache-Control": "no-cache"})
    async with cache_with(origin, LIVE + "ttl_min_s = 60") as cache:
        found = await ask(cache, "/@live/a.m3u8")
    assert found.headers["Cache-Control"] == "no-cache"
    assert "ttl=60" not in found.headers["Cache-Status"]


@pytest.mark.parametrize(
    ("uri", "viewers"),
    [
        (b"/out/v/7.ts?x=/out/", b"/@live/v/7.ts?x=/out/"),
        (b"/outer/7.ts", b"/@live/outer/7.ts"),
        (b"v/7.ts", b"v/7.ts"),
        (b"//cdn.example.com/7.ts", b"//cdn.example.com/7.ts"),
        (b"https://cdn.example.com/out/7.ts", b"https://cdn.example.com/out/7.ts"),
        (b"ORIGIN/out/7.ts", b"/@live/7.ts"),
        (b"http://packager.internal/out/7.ts", b"/@live/7.ts"),
    ],
)
async def test_uris_lead_to_the_service(origin, uri, viewers):
    uri = uri.replace(b"ORIGIN", origin.url.encode())
    services = LIVE + 'origin_path = "/out"\norigin_host = "packager.internal"'
    hls = PLAYLIST % b'#EXT-X-MAP:URI="%s"\n%s'
    mpd = b'<MPD><BaseURL a="1">%s</BaseURL><SegmentTemplate media="%s"/></MPD>'
    for name, body in (("a.m3u8", hls), ("a.mpd", mpd)):
        origin.serve(f"/out/{name}", body % (uri, uri))
    origin.serve("/out/moved.mp4", status=302, headers={"Location": uri.decode()})
    async with cache_with(origin, services) as cache:
        assert body_of(await ask(cache, "/@live/a.m3u8")) == hls % (viewers, viewers)
        assert body_of(await ask(cache, "/@live/a.mpd")) == mpd % (viewers, viewers)
        assert (await ask(cache, "/@live/moved.mp4")).headers["Location"].removeprefix("http:") == (
            viewers.decode().removeprefix("http:")
        )


async def test_redirects_are_followed_without_credentials_for_others(origin):
    other = PretendOrigin()
    await other.start()
    other.serve("/x/a.mp4", b"media")
    origin.serve("/a.mp4", status=302, headers={"Location": "/b ä%7E.mp4#x"})
    origin.serve("/b ä~.mp4", status=307, headers={"Location": f"{other.url}/x/a.mp4"})
    async with cache_with(origin, LIVE + 'redirects = "follow"', {"X-Key": "secret"}) as cache:
        assert body_of(await ask(cache, "/@live/a.mp4")) == b"media"
        assert cache.services.counters["live"].redirects == 2
    await other.stop()
    assert [one.headers.get("X-Key") for one in (*origin.seen, *other.seen)] == ["secret", "secret", None]


@pytest.mark.parametrize("location", ["/a.mp4", "ftp://127.0.0.1/a.mp4", "http://["])
async def test_useless_redirects_end(origin, location):
    origin.serve("/a.mp4", status=302, headers={"Location": location})
    async with cache_with(origin, LIVE + 'redirects = "follow"') as cache:
        found = await ask(cache, "/@live/a.mp4")
        assert (found.status, cache.services.counters["live"].fill_errors) == (502, 1)
    assert origin.counts["/a.mp4"] <= 6


async def test_relative_uris_follow_a_redirect_to_another_folder(origin):
    origin.serve("/live/a.m3u8", status=302, headers={"Location": "/session/8/a.m3u8"})
    origin.serve("/session/8/a.m3u8", PLAYLIST % b"v/7.ts\n#EXTINF:2,\n?n=8\n#EXTINF:2,\nhttps://b/9.ts")
    async with cache_with(origin, LIVE + 'redirects = "follow"') as cache:
        found = body_of(await ask(cache, "/@live/live/a.m3u8"))
    uris = [line for line in found.splitlines() if not line.startswith(b"#")]
    assert uris == [b"/@live/session/8/v/7.ts", b"?n=8", b"https://b/9.ts"]


@pytest.mark.parametrize(
    ("mpd", "viewers"),
    [
        ('<MPD a="&lt;>">%s<Period/></MPD>', "<BaseURL>/@live/session/8/</BaseURL>"),
        (
            "<MPD><ProgramInformation></ProgramInformation>%s<Period/></MPD>",
            "<BaseURL>/@live/session/8/</BaseURL>",
        ),
        ("<MPD><BaseURL>%sdash/</BaseURL><Period><BaseURL>v/</BaseURL></Period></MPD>", "/@live/session/8/"),
        ("<MPD><BaseURL>https://b/%s</BaseURL><Period/></MPD>", ""),
    ],
)
async def test_an_mpd_gets_the_folder_of_a_redirect(origin, mpd, viewers):
    origin.serve("/a.mpd", status=302, headers={"Location": "/session/8/a.mpd"})
    origin.serve("/session/8/a.mpd", (mpd % "").encode())
    async with cache_with(origin, LIVE + 'redirects = "follow"') as cache:
        assert body_of(await ask(cache, "/@live/a.mpd")).decode() == mpd % viewers


async def test_answers_to_credentials_are_not_shared(origin):
    async def greet(request):
        return web.Response(text=request.headers["Authorization"], headers={"Cache-Control": "max-age=60"})

    origin.on("/a.mp4", greet)
    async with cache_with(origin, LIVE + 'forward_headers = ["Authorization"]') as cache:
        for name in ("ann", "bob"):
            assert body_of(await ask(cache, "/@live/a.mp4", Authorization=name)) == name.encode()


async def test_a_change_lets_requests_in_flight_end(origin):
    other = PretendOrigin()
    await other.start()
    other.serve("/b.mp4", b"other")
    release = origin.hold("/a.mp4", b"old")
    async with cache_with(origin, LIVE) as cache:
        before = asyncio.create_task(ask(cache, "/@live/a.mp4"))
        await origin.arrivals("/a.mp4")
        change(cache, other, LIVE)
        assert body_of(await ask(cache, "/@live/b.mp4")) == b"other"
        release.set()
        assert body_of(await before) == b"old"
    await other.stop()


async def test_a_change_lets_a_body_arrive_to_its_end(origin):
    tap = Tap(None, {"Cache-Control": "max-age=60"})
    origin.on("/a.mp4", tap)
    tap.let(b"first, ")
    async with cache_with(origin, LIVE) as cache:
        await ask(cache, "/@live/a.mp4")
        change(cache, SimpleNamespace(url="http://127.0.0.1:1"), LIVE)
        await asyncio.sleep(1)
        tap.let(b"second")
        tap.end()
        await until(lambda: not len(cache.fills))
        assert body_of(await ask(cache, "/@live/a.mp4")) == b"first, second"


async def test_counters(origin):
    origin.serve("/a.mp4", b"media", {"Cache-Control": "max-age=60"})
    async with cache_with(origin, LIVE) as cache:
        for path in ("/@live/a.mp4", "/@live/a.mp4", "/elsewhere.mp4"):
            await ask(cache, path)
        live = cache.services.counters["live"]
        assert (live.requests, live.hits, live.fills, live.served_bytes, live.fill_errors) == (2, 1, 1, 10, 0)
        change(cache, origin, LIVE.replace("live", "vod"))
        assert list(cache.services.counters) == ["vod"]


@pytest.mark.parametrize(("failing", "status"), [({"0"}, 200), (set("0123456789"), 502)])
async def test_an_error_is_shared_only_once_a_second_viewer_has_caused_it(origin, failing, status):
    async def answer(request):
        await asyncio.sleep(0.1)
        return web.Response(status=501 if request.headers["X-Session"] in failing else 200, body=b"media")

    origin.on("/a.mp4", answer)
    async with cache_with(origin, LIVE + 'forward_headers = ["X-Session"]') as cache:
        requests = (ask(cache, "/a.mp4", Host="live.example.com", X_Session=str(one)) for one in range(10))
        assert [one.status for one in await asyncio.gather(*requests)] == [502] + [status] * 9
    assert origin.counts["/a.mp4"] == 2
