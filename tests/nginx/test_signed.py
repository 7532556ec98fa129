"""Signed URLs: nginx asks the node whether a token is valid, and stores the answer."""

import asyncio
import time

import pytest

from cache.fake_origin import ENDED_PLAYLIST, PLAYLIST, SEGMENT
from edge.config import TOKEN_FIELD
from edge.nginx.authorize import answer as answer_question
from edge.public.authorization import Authorizer
from edge.public.parser import RequestParser
from edge.public.signing.container import claim_for_prefix, claim_for_uri
from http_client import Viewer
from needs import needs
from nginx.site import Site, only_file
from public.signing.signer import HOST, Signer
from public.stream import HLS, MULTIVARIANT

pytestmark = [pytest.mark.integration, needs("nginx")]

PUBLIC, SAME_FOLDER, OTHER_FOLDER = "/free/a.m4s", "/live/v240/8.m4s", "/live/v480/7.m4s"
HOUR = {"Cache-Control": "max-age=3600"}
MEDIA = {"Content-Type": "video/mp4", "Cache-Control": "max-age=3600"}


@pytest.fixture
def signer(tmp_path):
    return Signer(tmp_path)


@pytest.fixture
async def site(origin, http, tmp_path, signer):
    for path in (PUBLIC, SAME_FOLDER, OTHER_FOLDER, "/vod/x/1.m4s"):
        origin.serve(path, b"media", MEDIA)
    site = Site(
        tmp_path / "shared",
        origin.url,
        http,
        signing__keys_file=str(signer.file),
        signing__required_prefixes="/live/,/vod/",
        signing__authority=HOST,
        nginx__recorded="/vod/",
    )
    await site.start_nginx()
    yield site
    await site.stop_nginx()


@pytest.fixture
async def node(site, running):
    return await site.start_node(running)


@pytest.fixture
def viewer(node, site, http):
    return Viewer(http, site.url)


def refusal(answer):
    assert answer.status == 403
    assert answer.headers["Access-Control-Allow-Origin"] == "*"
    return str(answer.body.decode().split(":")[1].strip())


def signed(path, token):
    return f"{path}?CMCD=br%3D1&{TOKEN_FIELD}={token}"


@pytest.mark.worker_processes
async def test_requests_without_a_valid_token_are_refused_even_for_hits(viewer, signer, node):
    assert refusal(await viewer.get(SEGMENT)) == "missing"
    for _ in range(2):
        assert (await viewer.get(signed(SEGMENT, signer.token()))).body == b"media"
    assert refusal(await viewer.get(SEGMENT)) == "missing"
    assert refusal(await viewer.get(signed(SEGMENT, "a.b.c"))) == "malformed"
    assert refusal(await viewer.get(signed(SEGMENT, signer.token(exp=int(time.time()) - 60)))) == "expired"
    assert (await viewer.get(PUBLIC)).status == 200
    assert (await viewer.get(SEGMENT, "OPTIONS")).status == 204


async def test_node_is_asked_once_for_each_token_and_folder(viewer, signer, monkeypatch):
    token, asked = signer.token(), []

    def count(authorizer, services, question, *, may_store):
        asked.append(question.headers["Edge-Uri"])
        return answer_question(authorizer, services, question, may_store=may_store)

    monkeypatch.setattr("edge.nginx.workers.access.answer", count)
    for _ in range(10):
        answer = await viewer.get(signed(SEGMENT, token))
        assert answer.status == 200
    assert (await viewer.get(signed(SEGMENT, token))).cache.startswith("hit")
    assert (await viewer.get(SAME_FOLDER, Cookie=f"{TOKEN_FIELD}={token}")).status == 200
    assert len(asked) == 1
    assert (await viewer.get(signed(OTHER_FOLDER, token))).status == 200
    assert len(asked) == 2


async def test_a_playlist_with_a_token_is_parsed_and_authorized_once(viewer, signer, origin, monkeypatch):
    """Some of the folders are those of another worker."""
    paths, calls = [f"/live/{number}/main.m3u8" for number in range(6)], []
    for kind, name in ((RequestParser, "parse_head"), (Authorizer, "authorize")):

        def count(*arguments, original=getattr(kind, name)):  # noqa: B008
            calls.append(original.__name__)
            return original(*arguments)

        monkeypatch.setattr(kind, name, count)
    for path in paths:
        origin.serve(path, MULTIVARIANT, HLS)
        assert b"edge-token=" in (await viewer.get(signed(path, signer.token()))).body
    assert calls == ["parse_head", "authorize"] * len(paths)


@pytest.mark.worker_processes
async def test_nginx_neither_serves_nor_stores_a_playlist_whose_token_it_has_not_checked(
    viewer, signer, origin
):
    """This one has no URI that gets a token, so it is the same for all viewers, except for their cookies."""
    origin.serve(PLAYLIST, ENDED_PLAYLIST.replace(b"7.m4s", b"http://ads.example/7.m4s"), HLS | HOUR)
    asha, ravi = signer.token(sub="asha"), signer.token(sub="ravi")
    for token in (asha, ravi):
        answer = await viewer.get(signed(PLAYLIST, token))
        assert answer.headers["Set-Cookie"].startswith(f"{TOKEN_FIELD}={token};")
        assert not [name for name in answer.headers if name.endswith("-Id")]
    for _ in range(2):
        answer = await viewer.get(PLAYLIST, Cookie=f"{TOKEN_FIELD}={asha}")
        assert (answer.status, answer.headers.get("Set-Cookie")) == (200, None)
    for query in (f"{TOKEN_FIELD}=a.b.c", f"{TOKEN_FIELD}=0", f"{TOKEN_FIELD.lower()}=x", "edge-vars=x"):
        assert (await viewer.get(f"{PLAYLIST}?{query}")).status == 403


async def test_token_for_one_object_is_not_valid_for_its_folder(viewer, signer):
    token = signer.token(cdniuc=claim_for_uri(f"{HOST}{SEGMENT}"))
    for _ in range(2):
        assert (await viewer.get(signed(SEGMENT, token))).status == 200
        assert refusal(await viewer.get(signed(SAME_FOLDER, token))) == "uri"
    part = signer.token(cdniuc=claim_for_prefix(f"{HOST}{SEGMENT[:-4]}"))
    assert (await viewer.get(signed(SEGMENT, part))).status == 200
    assert refusal(await viewer.get(signed(SAME_FOLDER, part))) == "uri"


@pytest.mark.nightly
async def test_stored_answer_expires_with_the_token(viewer, signer):
    ends = int(time.time()) + 1
    token = signer.token(exp=ends)  # plus five seconds of leeway
    while time.time() < ends + 5.1:
        assert (await viewer.get(signed(SEGMENT, token))).status == 200 or time.time() >= ends + 5
        await asyncio.sleep(0.05)
    assert refusal(await viewer.get(signed(SEGMENT, token))) == "expired"


async def test_playlist_sets_a_cookie_with_the_viewers_own_token(viewer, signer):
    mine, yours, given = signer.token(), signer.token(nbf=1), ""
    for token in (mine, yours, mine):
        answer = await viewer.get(signed(PLAYLIST, token))
        assert answer.status == 200
        [given] = answer.headers.getall("Set-Cookie")
        assert given.startswith(f"{TOKEN_FIELD}={token}; Path=/live/v240/; Max-Age=")
        assert given.endswith("HttpOnly; Secure; SameSite=None")
    pair = given.partition(";")[0]
    segment = await viewer.get(SEGMENT, Cookie=pair)
    assert segment.status == 200
    assert "Set-Cookie" not in segment.headers
    assert "Set-Cookie" not in (await viewer.get(PLAYLIST, Cookie=pair)).headers


@pytest.mark.parametrize(
    "path",
    ["/%6Cive/v240/7.m4s", "/free/../live/v240/7.m4s", "//live/v240/7.m4s", "/free/..%2flive/v240/7.m4s"],
)
async def test_other_encodings_of_a_path_need_a_token_too(viewer, signer, path):
    assert (await viewer.get(signed(SEGMENT, signer.token()))).status == 200  # nginx has it
    answer = await viewer.get(path)
    assert answer.status in (400, 403)


async def test_viewers_cannot_send_internal_requests_or_headers(viewer, signer):
    assert (await viewer.get("/v1/authorize", Edge_Uri=SEGMENT, Edge_Token=signer.token())).status == 404
    assert (await viewer.get("/-/authorize")).status == 404
    forged = {"Edge_Token": signer.token(), "Edge_Uri": PUBLIC, "Edge_Asked": "||"}
    assert refusal(await viewer.get(SEGMENT, **forged)) == "missing"
    assert refusal(await viewer.get(f"/v1/route{PLAYLIST}", **forged)) == "missing"
    assert refusal(await viewer.get(SEGMENT, User_Agent="edge-")) == "missing"


async def test_node_prefetches_without_a_token(viewer, signer, node, site):
    await node.cache.prewarm(SAME_FOLDER)
    await only_file(site.folder)
    assert (await viewer.get(signed(SAME_FOLDER, signer.token()))).cache.startswith("hit")


async def test_tokens_are_not_written_to_disk(viewer, signer, site):
    token = signer.token()
    for path in (SEGMENT, PLAYLIST, SAME_FOLDER):
        assert (await viewer.get(signed(path, token))).status == 200
        assert (await viewer.get(path, Cookie=f"{TOKEN_FIELD}={token}")).status == 200
    files = [path for path in site.folder.rglob("*") if path.is_file()]
    assert any("agreed" in path.parts for path in files)
    claims = token.split(".")[1].encode()
    assert not [path for path in files if claims in path.read_bytes()]


async def test_recorded_paths_need_a_token_too(viewer, signer):
    assert refusal(await viewer.get("/vod/x/1.m4s")) == "missing"
    token = signer.token(cdniuc=claim_for_prefix(f"{HOST}/vod/"))
    assert (await viewer.get(signed("/vod/x/1.m4s", token))).status == 200


async def test_authorized_viewers_continue_while_the_node_is_down(viewer, signer, running):
    token = signer.token()
    assert (await viewer.get(signed(SEGMENT, token))).status == 200
    await running.crash("pune")
    assert (await viewer.get(signed(SEGMENT, token))).body == b"media"
    answer = await viewer.get(signed(SEGMENT, signer.token(nbf=1)))
    assert (answer.status, answer.headers["Retry-After"]) == (503, "1")
    assert (await viewer.get(SEGMENT)).status == 503
