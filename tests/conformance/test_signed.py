"""What viewers with tokens get: renewed tokens, and playlists with their token."""

import asyncio
import re
import threading
import time

import jwt
import pytest

from cache.fake_origin import MEDIA_PLAYLIST, PLAYLIST, SEGMENT
from conformance.conftest import BACKENDS, started
from edge.config import TOKEN_FIELD
from edge.public.playlists.links import add_token
from edge.public.signing.container import claim_for_prefix
from nginx.site import Site
from public.signing.signer import HOST, Signer
from wait import until

MULTIVARIANT = b"#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=1\nv240/playlist.m3u8\n"
CROSS_SITE = {"Origin": "https://www.example.com"}


@pytest.fixture
def signer(tmp_path):
    return Signer(tmp_path)


@pytest.fixture
def settings(origin, signer):
    for path, body in ((PLAYLIST, MEDIA_PLAYLIST), ("/live/main.m3u8", MULTIVARIANT)):
        origin.serve(path, body, {"Cache-Control": "max-age=60"})
    return {
        "signing__keys_file": str(signer.file),
        "signing__required_prefixes": "/live/",
        "signing__authority": HOST,
    }


def cookies(answer):
    return [one.partition("; ") for one in answer.headers.getall("Set-Cookie", [])]


def claims_of(cookie):
    return jwt.decode(cookie.removeprefix(f"{TOKEN_FIELD}="), options={"verify_signature": False})


@pytest.mark.parametrize(("depth", "path"), [(0, "/"), (1, "/live"), (2, "/live/v240")])
async def test_token_is_renewed_by_cookie(subject, signer, depth, path):
    """The viewer goes on when the token in the query has expired."""
    now = int(time.time())
    token = signer.token(exp=now + 20, cdnistt=1, cdniets=60, cdnistd=depth)
    [(cookie, _, attributes)] = cookies(await subject.get(f"{SEGMENT}?{TOKEN_FIELD}={token}"))
    assert f"Path={path}; " in attributes
    claims = claims_of(cookie)
    assert now + 59 <= claims["exp"] <= now + 70
    assert claims["cdniuc"] == claims_of(token)["cdniuc"]
    expired = signer.token(exp=now - 60, cdnistt=1, cdniets=60)
    for _ in range(2):
        answer = await subject.get(f"{PLAYLIST}?{TOKEN_FIELD}={expired}", Cookie=cookie)
        assert answer.status == 200
        assert cookies(answer) == []
        assert (await subject.get(f"{PLAYLIST}?{TOKEN_FIELD}={expired}")).status == 403


async def test_token_is_not_renewed_too_early_or_for_fewer_segments(subject, signer):
    later = signer.token(cdnistt=1, cdniets=60)
    assert cookies(await subject.get(f"{SEGMENT}?{TOKEN_FIELD}={later}")) == []
    deeper = signer.token(exp=int(time.time()) + 20, cdnistt=1, cdniets=60, cdnistd=4)
    assert cookies(await subject.get(f"{SEGMENT}?{TOKEN_FIELD}={deeper}")) == []


async def test_playlists_have_the_token_of_their_viewer(subject, signer):
    first, second = (signer.token(nbf=number) for number in (1, 2))
    for _ in range(2):
        for token in (first, second):
            for path, uri in (("/live/main.m3u8", "v240/playlist.m3u8"), (PLAYLIST, "7.m4s")):
                answer = await subject.get(f"{path}?{TOKEN_FIELD}={token}", **CROSS_SITE)
                written = answer.body.decode().splitlines()[-1]
                if subject.backend == "nginx" and path != PLAYLIST:
                    assert re.fullmatch(rf"edge-token=[^/]+\.{token}/{uri}", written)
                else:
                    assert written == f"{uri}?{TOKEN_FIELD}={token}"
        assert (await subject.get(PLAYLIST, Cookie=f"{TOKEN_FIELD}={first}")).body == MEDIA_PLAYLIST


async def test_mpd_has_the_renewed_token(subject, signer, origin):
    mpd = b'<MPD type="dynamic"><Location>main.mpd</Location><SegmentTemplate media="$Number$.m4s"/></MPD>'
    origin.serve("/live/main.mpd", mpd, {"Cache-Control": "max-age=60"})
    token = signer.token(exp=int(time.time()) + 20, cdnistt=1, cdniets=60)
    body = (await subject.get(f"/live/main.mpd?{TOKEN_FIELD}={token}", **CROSS_SITE)).body.decode()
    renewed = body.partition(f"{TOKEN_FIELD}=")[2].partition("<")[0]
    assert body == mpd.decode().replace(".mpd", f".mpd?{TOKEN_FIELD}={renewed}").replace(
        ".m4s", f".m4s?{TOKEN_FIELD}={renewed}"
    )
    assert claims_of(renewed)["exp"] > claims_of(token)["exp"]


async def test_players_that_send_only_cookies_share_media_playlists(subject, signer):
    for name in ("alice", "bob"):
        answer = await subject.get(PLAYLIST, Cookie=f"{TOKEN_FIELD}={signer.token(sub=name)}")
        assert answer.body == MEDIA_PLAYLIST
    assert answer.cache.startswith("hit")


async def test_segments_keep_their_uris_after_a_cookie_has_replaced_the_token(subject, signer):
    expired, cookie = (f"{TOKEN_FIELD}={signer.token(exp=exp)}" for exp in (1000, None))
    answer = await subject.get(f"{PLAYLIST}?{expired}", Cookie=cookie)
    assert answer.body.decode().split()[-1] == f"7.m4s?{expired}"
    assert (await subject.get(f"{SEGMENT}?{expired}", Cookie=cookie)).status == 200
    assert (await subject.get(f"{SEGMENT}?{expired}")).status == 403


async def test_variable_that_leads_to_another_host_gets_no_token(subject, signer, origin):
    defines = '#EXT-X-DEFINE:NAME="ad",VALUE="//ads.test/"\n#EXT-X-DEFINE:IMPORT="base"\n'
    text = f"#EXTM3U\n{defines}#EXTINF:2,\n{{$ad}}1.ts\n#EXTINF:2,\n{{$base}}2.ts\n"
    origin.serve(PLAYLIST, text.encode(), {"Cache-Control": "max-age=60"})
    field = f"{TOKEN_FIELD}={signer.token()}"
    for passed, uri in (
        ("//ads.test/", "//ads.test/2.ts"),
        ("a/", f"a/2.ts?{field}"),
        ("a%250A", "{$base}2.ts"),
    ):
        answer = await subject.get(f"{PLAYLIST}?{field}&edge-vars=base%3D{passed}")
        assert answer.body.decode().split()[-3::2] == ["//ads.test/1.ts", uri]
    assert (await subject.get(PLAYLIST, Cookie=field)).body.decode() == text
    assert origin.counts[PLAYLIST] == 1


class TestServicesOfOneOrigin:
    """Only one of them needs tokens."""

    @pytest.fixture
    def settings(self, origin, signer, tmp_path):
        for path in ("/a.ts", "/free/a.ts", "/paid/a.ts"):
            origin.serve(path, b"media", {"Cache-Control": "max-age=60"})
        file = tmp_path / "services.toml"
        hosts = 'hosts = ["tv.example.com"]'
        file.write_text(
            f'[[services]]\nname = "open"\n{hosts}\n'
            f'[[services]]\nname = "paid"\n{hosts}\npaths = ["/paid/"]\nsigning = true\n'
            f'signing_keys_file = "{signer.file}"\n'
        )
        return {"cache__services_file": str(file)}

    @pytest.fixture(params=BACKENDS)
    async def subject(self, request, origin, running, http, tmp_path, settings):
        site = Site(tmp_path / "shared", origin.url, http, **settings)
        async with started(request.param, site, running, http, by_script=True, **settings) as subject:
            await until(subject.has_services)
            yield subject

    @pytest.mark.parametrize(
        "path",
        [
            "/paid/a.ts",
            "//paid/a.ts",
            "/p%61id/a.ts",
            "/@paid/paid/a.ts",
            "/@open/paid/a.ts",
            "/@open//paid/a.ts",
        ],
    )
    async def test_no_path_leads_to_signed_objects_without_a_token(self, subject, signer, path):
        token = signer.token(cdniuc=claim_for_prefix("http://tv.example.com/paid/"))
        assert (await subject.get(f"/paid/a.ts?{TOKEN_FIELD}={token}", Host="tv.example.com")).status == 200
        for host in ("tv.example.com", "10.0.0.7"):
            if path.startswith("/@") or host == "tv.example.com":
                assert (await subject.get(path, Host=host)).status in (400, 403)

    async def test_other_objects_need_no_token(self, subject):
        for path in ("/a.ts", "/free/a.ts", "/@open/free/a.ts", "/@open/a.ts"):
            for _ in range(3):
                answer = await subject.get(path, Host="tv.example.com")
                assert answer.status == 200
            assert answer.cache.startswith("hit")


@pytest.mark.integration  # in real time, because a thread waits
async def test_other_viewers_are_served_while_a_playlist_of_a_day_gets_its_tokens(
    subject, origin, signer, monkeypatch
):
    """The rewriting cannot end until another viewer has got a response."""
    has_begun, is_other_served = threading.Event(), threading.Event()

    def add_token_slowly(body, *arguments):
        has_begun.set()
        assert is_other_served.wait(10)
        return add_token(body, *arguments)

    monkeypatch.setattr("edge.public.editor.add_token", add_token_slowly)
    segments = "".join(f"#EXTINF:2,\n{number}.m4s\n" for number in range(43_200))
    origin.serve(PLAYLIST, f"#EXTM3U\n#EXT-X-TARGETDURATION:2\n{segments}".encode())
    origin.serve(SEGMENT, b"media")
    query = f"?{TOKEN_FIELD}={signer.token()}"
    playlist = asyncio.create_task(subject.get(PLAYLIST + query))
    await until(has_begun.is_set)
    assert (await subject.get(SEGMENT + query)).body == b"media"
    is_other_served.set()
    assert (await playlist).body.count(f".m4s{query}\n".encode()) == 43_200
