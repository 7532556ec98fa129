"""The public port through the admin port: `/v1/play` with a viewer's rights, `/v1/preview` with an operator's."""

import asyncio

import aiohttp
import pytest
from aiohttp import web
from aiohttp.test_utils import TestServer
from yarl import URL

from admin.parts import admin_sources, authorizer, durable_events
from cache.fake_origin import ENDED_PLAYLIST, PLAYLIST, SEGMENT
from edge.admin.app import AdminApi
from edge.admin.play import REQUESTS_MAX, TIMEOUT_S, PlayRelay
from edge.config import TOKEN_FIELD
from gossip.bench import Bench
from http_client import Viewer
from needs import needs
from nginx.site import Site
from public.signing.signer import HOST, Signer
from wait import until

TOKEN = "a long random word"
BEARER = {"Authorization": f"Bearer {TOKEN}"}
MAIN = "/live/main.m3u8"
HLS = {"Content-Type": "application/vnd.apple.mpegurl"}
BACKENDS = ["embedded", pytest.param("nginx", marks=[pytest.mark.integration, needs("nginx")])]


@pytest.fixture(params=BACKENDS)
async def start_node(request, running, origin, http, tmp_path):
    """Starts a node with either backend, whose advertised address leads nowhere."""
    origin.serve(MAIN, b"#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=400000\nv240/playlist.m3u8\n", HLS)
    origin.serve(PLAYLIST, ENDED_PLAYLIST, HLS)
    sites = []

    async def start(**settings):
        settings["public__advertise"] = "http://127.0.0.1:1"
        if request.param == "embedded":
            return await running.start("pune", **settings)
        sites.append(Site(tmp_path / "shared", origin.url, http, **settings))
        await sites[0].start_nginx()
        return await sites[0].start_node(running)

    yield start
    for site in sites:
        await site.stop_nginx()


@pytest.fixture
async def relay(origin):
    """The URL of `/v1/play` at an admin port with a token. `origin` stands for the public port."""
    bench = Bench()
    sources = admin_sources(bench, durable_events(bench), play=PlayRelay(origin.url, "pune", "secret"))
    async with TestServer(AdminApi(sources, authorizer(TOKEN), ()).app(), host="127.0.0.1") as server:
        yield str(server.make_url("/v1/play"))


async def follow_to_segment(http, url, headers=None):
    """The first segment, by the URIs in the playlists. They must all lead to the same route."""
    relay = url.partition(MAIN)[0]
    while True:
        async with http.get(URL(url, encoded=True), headers=headers, allow_redirects=False) as response:
            body = await response.read()
            assert response.status == 200, body
        if not body.startswith(b"#EXTM3U"):
            return body
        uri = next(line for line in body.decode().splitlines() if line and not line.startswith("#"))
        url = str(response.url.join(URL(uri, encoded=True)))
        assert url.startswith(f"{relay}/")


async def view_of(http, node):
    async with http.get(f"{node.member.admin}/v1/view", headers=BEARER) as response:
        return await response.json()


async def test_player_gets_everything_from_this_node_even_with_steering(start_node, http):
    node = await start_node(steering__enabled="true")
    assert await follow_to_segment(http, f"{node.member.admin}/v1/play{MAIN}") == b"media"
    assert (await view_of(http, node))["preview"] == ""


async def test_signed_paths_need_their_token(start_node, http, tmp_path):
    signer = Signer(tmp_path)
    node = await start_node(
        signing__keys_file=str(signer.file), signing__required_prefixes="/live/", signing__authority=HOST
    )
    relay = f"{node.member.admin}/v1/play"
    assert await follow_to_segment(http, f"{relay}{MAIN}?{TOKEN_FIELD}={signer.token()}") == b"media"
    prefetch = (
        {"User-Agent": node.backend.workers.setup.own_user_agent} if node.serving.front else {}
    )  # it needs no token
    for path in (MAIN, PLAYLIST, SEGMENT):
        async with http.get(relay + path, headers=prefetch) as response:
            assert response.status == 403
        async with http.get(f"{node.member.admin}/v1/preview{path}", headers=BEARER) as response:
            assert (response.status, "has no login" in await response.text()) == (403, True)


@pytest.mark.parametrize("rule", ["signing = true", 'allow = ["192.0.2.0/24"]'])
async def test_only_an_operator_gets_a_preview_and_is_no_viewer(start_node, http, origin, tmp_path, rule):
    (tmp_path / "services.toml").write_text(f'[[services]]\nname = "tv"\npaths = ["/live/"]\n{rule}\n')
    (tmp_path / "token").write_text(TOKEN)
    (tmp_path / "tokens").write_text("purge ci a-token-that-may-purge\n")
    node = await start_node(
        cache__services_file=str(tmp_path / "services.toml"),
        signing__keys_file=str(Signer(tmp_path).file),
        admin__token_file=str(tmp_path / "token"),
        admin__tokens_file=str(tmp_path / "tokens"),
    )
    admin = node.member.admin

    async def status(path, headers):
        async with http.get(URL(admin + path, encoded=True), headers=headers) as response:
            return response.status

    assert await follow_to_segment(http, admin + (await view_of(http, node))["preview"], BEARER) == b"media"
    assert await status(f"/v1/preview{SEGMENT}", {}) == 401
    assert await status(f"/v1/preview{SEGMENT}", {"Authorization": "Bearer a-token-that-may-purge"}) == 403
    assert await status("/v1/preview/v1/node/viewers", BEARER) == 404
    await asyncio.sleep(2.5)  # for the next survey
    viewers = (await view_of(http, node))["viewers"]
    assert (viewers["level"], viewers["watching"], viewers["refused"]["viewers"]) == ("ok", 0, 0)
    assert await status(f"/v1/play{SEGMENT}", BEARER) == 403
    assert not any(node.serving.peer_auth.own_field in str(one.headers) for one in origin.seen)


async def test_public_port_with_a_certificate_for_another_name(running, http, authority):
    cert, key = authority.sign("pune", "video.example.com")
    node = await running.start("pune", public__tls_cert_file=str(cert), public__tls_key_file=str(key))
    assert (await Viewer(http, node.member.admin).get(f"/v1/play{SEGMENT}")).body == b"media"


async def test_admin_token_is_required_and_stays_at_the_admin_port(relay, origin, http, caplog):
    async with http.get(f"{relay}/live/edge-token=secret/7.m4s") as response:
        assert (response.status, origin.seen) == (401, [])
    assert "/live/7.m4s" in caplog.text
    headers = {"Cookie": "a=b", "X-Forwarded-For": "192.0.2.1", "Host": "other.example", "Range": "bytes=0-"}
    async with http.get(relay + SEGMENT, headers=BEARER | headers) as response:
        assert response.status == 200
    (seen,) = origin.seen
    assert set(seen.headers) == {"Host", "User-Agent", "Accept", "Accept-Encoding", "Range"}
    assert seen.host == URL(origin.url).authority


@pytest.mark.parametrize("path", ["//127.0.0.1:1/a", "/@127.0.0.1:1/a", "/http://127.0.0.1:1/a", "/a%2Fb%3F"])
async def test_no_path_leads_to_another_port(relay, origin, http, path):
    async with http.get(URL(relay + path, encoded=True), headers=BEARER) as response:
        assert response.status == 404
    assert [one.raw_path for one in origin.seen] == [path]


async def test_redirects_are_neither_followed_nor_passed_on(relay, origin, http):
    origin.serve("/moved.m4s", headers={"Location": SEGMENT}, status=302)
    async with http.get(f"{relay}/moved.m4s", headers=BEARER, allow_redirects=False) as response:
        assert (response.status, origin.counts[SEGMENT]) == (502, 0)


@pytest.mark.parametrize(
    ("given", "sent"),
    [
        ("video/mp4", "video/mp4"),
        ("text/html", "application/octet-stream"),
        ("text/javascript", "application/octet-stream"),
        ("video/a+xml", "application/octet-stream"),
        ("video/mp4, text/html", "application/octet-stream"),
    ],
)
async def test_content_of_the_origin_cannot_run_in_the_browser(relay, origin, http, given, sent):
    origin.serve("/a", b"<script></script>", {"Content-Type": given, "Set-Cookie": "a=b"})
    async with http.get(f"{relay}/a", headers=BEARER) as response:
        assert response.headers["Content-Type"] == sent
        assert response.headers["X-Content-Type-Options"] == "nosniff"
        assert "Set-Cookie" not in response.headers


async def test_requests_are_limited_in_number_and_time(relay, origin, http):
    async def status(path):
        async with http.get(
            relay + path, headers=BEARER, timeout=aiohttp.ClientTimeout(2 * TIMEOUT_S)
        ) as got:
            return got.status

    origin.hold("/slow.m4s")
    waiting = asyncio.gather(*(status("/slow.m4s") for _ in range(REQUESTS_MAX)))
    await until(lambda: origin.counts["/slow.m4s"] == REQUESTS_MAX)
    assert await status(SEGMENT) == 503
    assert await waiting == [504] * REQUESTS_MAX
    assert await status(SEGMENT) == 200
    await origin.stop()
    assert await status(SEGMENT) == 502


async def test_body_that_breaks_off_is_not_complete(relay, origin, http):
    async def break_off(request):
        response = web.StreamResponse()
        await response.prepare(request)
        await response.write(b"a part")
        await asyncio.sleep(1)
        request.transport.abort()
        return response

    origin.on("/broken.m4s", break_off)
    async with http.get(f"{relay}/broken.m4s", headers=BEARER) as response:
        with pytest.raises(aiohttp.ClientPayloadError):
            await response.read()
