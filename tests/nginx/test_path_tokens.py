"""A signed URL is exchanged for a token in the path, which nginx checks itself."""

import asyncio
import json
import shutil
import time
from urllib.parse import urljoin

import pytest

from cache.fake_origin import ENDED_PLAYLIST, SEGMENT
from edge.config import TOKEN_FIELD
from edge.config.signing import KeysFile
from edge.nginx import revoked
from edge.public.signing.container import claim_for_prefix
from edge.state.orders.revocations import subscriber_id
from needs import needs
from nginx.conftest import MEDIA
from nginx.site import Site, backend, reported, total
from public.signing.signer import HOST, Signer
from wait import until

pytestmark = [pytest.mark.integration, needs("nginx")]

MAIN, HOUR = "/live/main.m3u8", {"Cache-Control": "max-age=3600"}
BROWSER = {"Origin": "https://www.example.com"}


@pytest.fixture
def signer(tmp_path):
    return Signer(tmp_path)


@pytest.fixture
async def site(origin, http, tmp_path, signer, running):
    origin.serve(MAIN, b"#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=1\nv240/playlist.m3u8\n", HOUR)
    origin.serve("/live/v240/playlist.m3u8", ENDED_PLAYLIST, HOUR)
    origin.serve("/paid/1.m4s", b"other", MEDIA)
    settings = {"signing__keys_file": str(signer.file), "signing__required_prefixes": "/live/,/paid/"}
    site = Site(tmp_path / "shared", origin.url, http, signing__authority=HOST, **settings)
    site.node = await start_node(site, running)
    await site.start_nginx()  # after the node, so that it has the secrets without a reload
    await until(lambda: not site.node.backend.trouble)
    yield site
    await site.stop_nginx()


async def start_node(site, running):
    return await running.start("pune", **{k: v for k, v in site.settings.items() if k != "node__name"})


async def exchanged(site, token):
    """The path of the media playlist that a browser is led to."""
    answer = await site.get(f"{MAIN}?{TOKEN_FIELD}={token}", **BROWSER)
    return urljoin(MAIN, answer.body.split()[-1].decode())


async def test_media_playlists_are_the_same_for_all_and_need_no_python(site, signer, running):
    first, second = [await exchanged(site, signer.token(sub=name)) for name in ("asha", "ravi")]
    assert first.split(".")[0] != second.split(".")[0]  # their ids
    assert (await site.get(first, **BROWSER)).body == ENDED_PLAYLIST
    assert (await site.get(urljoin(first, "7.m4s"))).body == b"media"
    await until(lambda: site.node.serving.signing.verifiers.verified_elsewhere >= 2)
    await running.crash("pune")
    for path, body in ((second, ENDED_PLAYLIST), (urljoin(second, "7.m4s"), b"media")):
        answer = await site.get(path, **BROWSER)
        assert (answer.body, answer.cache) == (body, "hit")


async def test_sessions_of_a_key_are_counted_wherever_their_token_is(site, signer, tmp_path, caplog):
    async def has_sessions(count):
        described = await site.node._signing_keys.describe()
        assert "does not log keys" not in described.doubt
        return described.sessions == {signer.key.fingerprint: count}

    assert site.node.backend.outdated_rules == ""
    guard, token = site.node.serving.signing, signer.token(sub="from another node")
    sealed = guard.seals.seal(token, guard.verifiers.of(KeysFile()).verify(token), "", "/live/")
    requests = [
        (f"{MAIN}?{TOKEN_FIELD}={signer.token(sub='playlist')}", {}),
        (f"{SEGMENT}?{TOKEN_FIELD}={signer.token(sub='query')}", {}),
        (SEGMENT, {"Cookie": f"{TOKEN_FIELD}={signer.token(sub='cookie')}"}),
        (f"/live/edge-token={sealed}/v240/7.m4s", {}),
    ]
    for count, (path, fields) in enumerate(requests, 1):
        answer = await site.get(path, **fields)
        assert (answer.status, answer.headers.get("Edge-Key-Reference")) == (200, None)
        await until(lambda count=count: has_sessions(count))
    Signer(tmp_path)  # replaces the file
    await until(lambda: "removed while in use (sessions: 4)" in caplog.text)


async def test_it_is_not_in_the_debug_log(site, signer, caplog):
    playlist = await exchanged(site, signer.token())
    with caplog.at_level("DEBUG", "edge.public.objects"):
        await site.get(playlist, **BROWSER)
    assert "GET /live/v240/playlist.m3u8: 200" in caplog.messages


async def test_it_is_never_wider_than_the_original(site, signer):
    everything = f"?{TOKEN_FIELD}={signer.token(cdniuc=claim_for_prefix(f'{HOST}/'))}"
    for path in (SEGMENT, "/paid/1.m4s"):
        assert (await site.get(path + everything)).status == 200  # nginx has it
    mark = (await exchanged(site, signer.token())).split("/")[2]
    assert (await site.get(f"/live/{mark}/v240/7.m4s")).status == 200
    ident, secret, expires, seal, jwt = mark.split(".", 4)
    unsigned = jwt[:-6] + ("AAAAAA" if not jwt.endswith("AAAAAA") else "BBBBBA")
    for path in (
        f"/paid/{mark}/1.m4s",
        f"/{mark}/paid/1.m4s",
        f"/live/{mark}/../../paid/1.m4s",
        f"/live/{mark}/%2E%2E%2F%2E%2E%2Fpaid/1.m4s",
        f"/v1/route/edge-node=pune/paid/{mark}/1.m4s",
        "/v1/%72oute/edge-node=pune/paid/1.m4s",
        f"/live/{ident}.{secret}.{expires}.{seal}.{unsigned}/v240/7.m4s",
        f"/live/{ident}.{'0' * 16}.{expires}.{seal}.{unsigned}/v240/7.m4s",
        f"/{mark}/-/authorize",
    ):
        assert (await site.get(path)).status in (400, 403, 404), path


async def test_another_spelling_of_a_mark_poisons_no_object(site, signer, origin):
    mark = (await exchanged(site, signer.token())).split("/")[2]
    origin.serve("/free/1.m4s", b"free", MEDIA)
    for spelling in (f"/free/{mark.replace('-', '%2D', 1)}/1.m4s", "/v1/%72oute/edge-node=pune/free/1.m4s"):
        assert (await site.get(spelling)).status in (400, 404)
    assert (await site.get("/free/1.m4s")).body == b"free"


async def test_it_ends_with_the_original(site, signer):
    path = urljoin(await exchanged(site, signer.token(exp=(ends := int(time.time()) + 600))), "7.m4s")
    assert int(path.split(".")[3]) < ends + site.node.config.signing.leeway_s
    assert (await site.get(path)).status == 200
    guard, expired = site.node.serving.signing, signer.token(exp=int(time.time()) - 60)
    grant = guard.verifiers.of(KeysFile()).verify(signer.token())
    old = type(grant)(
        grant.container, 0, time.time() - 55, time.time() - 60, key=grant.key, holder=grant.holder
    )
    mark = guard.seals.seal(expired, old, "", "/live/")
    answer = await site.get(f"/live/edge-token={mark}/v240/7.m4s")
    assert (answer.status, answer.body) == (403, b"signed URL: expired: the token has expired\n")


async def test_it_survives_a_new_key_and_ends_with_its_own_without_a_reload(site, signer, tmp_path):
    async def use_keys(*signers):
        version = backend(site.node).files.secrets.version
        signer.file.write_text(json.dumps({"keys": [one.jwk for one in signers]}))
        site.node.serving.signing.verifiers.files.reload_all()
        await until(lambda: backend(site.node).files.secrets.version != version)
        workers = backend(site.node).workers
        await until(
            lambda: (
                workers.reports[0].version == workers._rules.version
                and workers._rules.keys[KeysFile(str(signer.file))] == signer.file.read_bytes()
            )
        )

    async def is_refused():
        return (await site.get(old)).status == 403

    newer = Signer(tmp_path, name="newer.json")
    old = urljoin(await exchanged(site, signer.token()), "7.m4s")
    await use_keys(newer, signer)
    new = urljoin(await exchanged(site, newer.token()), "7.m4s")  # nginx does not know its secret, and asks
    assert [(await site.get(path)).status for path in (old, new)] == [200, 200]
    await use_keys(newer)
    await until(is_refused)
    assert (await site.get(new)).status == 200


@pytest.mark.parametrize(
    ("uri", "is_shared"),
    [
        ("/live/v240/7.m4s", True),
        ("../v240/7.m4s", True),
        ("../../paid/1.m4s", False),
        ("/paid/1.m4s", False),
    ],
)
async def test_all_kinds_of_uris_lead_to_their_objects(site, signer, origin, uri, is_shared):
    origin.serve("/live/v240/playlist.m3u8", ENDED_PLAYLIST.replace(b"7.m4s", uri.encode()), HOUR)
    for name in ("asha", "ravi"):
        token = signer.token(sub=name, cdniuc=claim_for_prefix(f"{HOST}/"))
        playlist = await exchanged(site, token)
        body = (await site.get(playlist, **BROWSER)).body.decode()
        assert (token in body) is not is_shared
        segment = urljoin(playlist, next(line for line in body.split() if ".m4s" in line))
        assert (await site.get(segment)).body == (b"media" if is_shared else b"other")
    assert total(await reported(site.node), "nginx_answers_stored") == 1 + is_shared


async def stored_segment(site, token):
    path = urljoin(await exchanged(site, token), "7.m4s")

    async def is_hit():
        return (await site.get(path)).cache == "hit"

    await until(is_hit)
    return path


async def has_status(site, path, *statuses):
    return (await site.get(path)).status in statuses


@pytest.mark.worker_processes
async def test_revoked_seal_gets_no_hit_while_the_node_is_down_nor_after_its_restart(site, signer, running):
    thief, honest = [await stored_segment(site, signer.token(sub=name)) for name in ("thief", "honest")]
    await site.node.revoker.order({"subscribers": ["thief"]})
    await until(lambda: has_status(site, thief, 403))
    await asyncio.sleep(1.1)  # every process of nginx has looked for the files again
    await running.crash("pune")
    assert [(await site.get(one)).status for one in (thief, honest)] == [503, 200]
    await site.stop_nginx()
    shutil.rmtree(site.folder / "revoked")
    node = await start_node(site, running)
    await until(lambda: node._purges.is_current)
    await site.start_nginx()
    await until(lambda: not node.backend.trouble)
    assert [(await site.get(one)).status for one in (thief, honest)] == [403, 200]


async def test_revocation_is_confirmed_only_once_nginx_can_know_of_it(site, signer, caplog, monkeypatch):
    monkeypatch.setattr(revoked, "_RETRY_S", 0.02)
    path = await stored_segment(site, signer.token(sub="thief"))
    (site.folder / "revoked").touch()  # in place of the folder
    order = await site.node.revoker.order({"subscribers": ["thief"]})
    await until(lambda: backend(site.node).figures().totals["nginx_revocation_errors"] > 3)
    assert caplog.text.count("nginx may serve revoked tokens") == 1
    assert site.node.events.find_purges(order["purge_id"])[0]["missing"] == ["pune"]
    (site.folder / "revoked").unlink()
    await until(lambda: site.node.events.find_purges(order["purge_id"])[0]["reached"])
    await until(lambda: has_status(site, path, 403))


async def test_file_of_a_revocation_that_has_ended_meanwhile_is_removed(site, signer, running, monkeypatch):
    path = await stored_segment(site, signer.token(sub="asha"))
    await running.stop("pune")
    (site.folder / "revoked").mkdir()
    (file := site.folder / "revoked" / subscriber_id("asha")).touch()
    monkeypatch.setattr(revoked, "_ADOPT_AFTER_S", 0)
    await start_node(site, running)
    await until(lambda: not file.exists())
    assert (await site.get(path)).status == 200
