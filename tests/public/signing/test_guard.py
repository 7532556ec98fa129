"""Requests with and without tokens to a running node."""

import asyncio
import time
from unittest.mock import patch

import pytest

from cache.fake_origin import MEDIA_PLAYLIST, PLAYLIST, SEGMENT
from edge.config import TOKEN_FIELD
from edge.model import ConfigError
from edge.net import file_watcher
from edge.public.signing.container import claim_for_prefix, claim_for_uri
from http_client import Viewer, fetch
from public.signing.signer import HOST, Signer
from wait import until

OPEN = "/free/a.m4s"


@pytest.fixture
def origin(origin):
    for path in (SEGMENT, OPEN):
        origin.serve(path, b"media", {"Content-Type": "video/mp4", "Cache-Control": "max-age=300"})
    origin.serve(PLAYLIST, MEDIA_PLAYLIST, {"Content-Type": "application/vnd.apple.mpegurl"})
    return origin


@pytest.fixture
def signer(tmp_path):
    return Signer(tmp_path)


@pytest.fixture
async def node(running, signer):
    return await running.start(
        "pune",
        signing__keys_file=str(signer.file),
        signing__required_prefixes="/live/",
        signing__authority=HOST,
    )


@pytest.fixture
def viewer(node, http):
    return Viewer(http, node.member.public)


def refusal_reason(answer):
    assert answer.status == 403
    assert answer.headers["Cache-Control"] == "no-store"
    assert answer.headers["Access-Control-Allow-Origin"] == "*"
    return str(answer.body.decode().split(":")[1].strip())


async def test_only_configured_prefixes_require_a_token(viewer, origin, node):
    assert refusal_reason(await viewer.get(SEGMENT)) == "missing"
    assert (await viewer.get(SEGMENT, "OPTIONS")).status == 204
    assert (await viewer.get(OPEN)).status == 200
    assert not origin.counts[SEGMENT]
    assert node.serving.signing
    assert node.serving.signing.refused["missing"] == 1


async def test_token_is_accepted_in_query_and_cookie(viewer, signer):
    token = signer.token()
    assert (await viewer.get(f"{SEGMENT}?{TOKEN_FIELD}={token}")).body == b"media"
    assert (await viewer.get(f"{SEGMENT}?CMCD=br%3D1&{TOKEN_FIELD}={token}&a=b")).body == b"media"
    assert (await viewer.get(SEGMENT, Cookie=f"a=b; {TOKEN_FIELD}={token}")).body == b"media"
    assert refusal_reason(await viewer.get(f"{SEGMENT}?x{TOKEN_FIELD}={token}")) == "missing"
    assert refusal_reason(await viewer.get(SEGMENT, Cookie=f"x{TOKEN_FIELD}={token}")) == "missing"


@pytest.mark.parametrize(
    ("claims", "expected"),
    [
        ({"exp": int(time.time()) - 60}, "expired"),
        ({"nbf": int(time.time()) + 86_400}, "early"),
        ({"cdniuc": claim_for_uri(f"{HOST}/live/other.m4s")}, "uri"),
        ({"cdniuc": "regex:https://elsewhere/.*"}, "uri"),
        ({"cdnicrit": "colour"}, "claim"),
        ({"aud": "others"}, "audience"),
    ],
)
async def test_refusal_names_the_reason(viewer, signer, claims, expected):
    for _ in range(2):  # the second time the reason is remembered
        assert (
            refusal_reason(await viewer.get(f"{SEGMENT}?{TOKEN_FIELD}={signer.token(**claims)}")) == expected
        )


@pytest.mark.parametrize(
    "path", ["/%6Cive/v240/7.m4s", "/l%69ve/%76240/7.m4s", "/live/v240/7.m4%73", "/v1/route/live/main.m3u8"]
)
async def test_escaped_path_requires_a_token_too(viewer, path):
    assert refusal_reason(await viewer.get(path)) == "missing"


@pytest.mark.parametrize(
    "path", ["//live/v240/7.m4s", "/free/../live/v240/7.m4s", "/free/%2e%2e/live/v240/7.m4s"]
)
async def test_path_with_dot_segments_does_not_bypass_the_check(viewer, path, origin):
    assert (await viewer.get(path)).status in (400, 403)
    assert not origin.counts[SEGMENT]


async def test_query_fields_added_by_players_are_ignored(viewer, signer):
    token = signer.token(cdniuc=claim_for_uri(f"{HOST}{SEGMENT}"))
    assert (await viewer.get(f"{SEGMENT}?CMCD=br%3D1&{TOKEN_FIELD}={token}")).status == 200
    token = signer.token(cdniuc=claim_for_uri(f"{HOST}{SEGMENT}?a=b"))
    assert (await viewer.get(f"{SEGMENT}?a=b&CMCD=br%3D1&{TOKEN_FIELD}={token}")).status == 200
    assert refusal_reason(await viewer.get(f"{SEGMENT}?{TOKEN_FIELD}={token}")) == "uri"


async def test_playlist_response_sets_a_cookie_for_its_segments(viewer, signer):
    token = signer.token()
    answer = await viewer.get(f"{PLAYLIST}?{TOKEN_FIELD}={token}")
    assert answer.status == 200
    pair, *attributes = answer.headers["Set-Cookie"].split("; ")
    assert pair == f"{TOKEN_FIELD}={token}"
    folder = PLAYLIST[: PLAYLIST.rfind("/") + 1]
    assert {f"Path={folder}", "HttpOnly", "Secure", "SameSite=None"} <= set(attributes)
    [age] = [one for one in attributes if one.startswith("Max-Age=")]
    assert 3590 <= int(age.removeprefix("Max-Age=")) <= 3600
    assert "Set-Cookie" not in (await viewer.get(PLAYLIST, Cookie=pair)).headers
    assert "Set-Cookie" not in (await viewer.get(f"{SEGMENT}?{pair}")).headers
    assert (await viewer.get(SEGMENT, Cookie=pair)).status == 200


async def test_signature_is_verified_once(viewer, signer, node):
    token = signer.token()
    for _ in range(5):
        assert (await viewer.get(f"{SEGMENT}?{TOKEN_FIELD}={token}")).status == 200
    assert node.serving.signing
    assert node.serving.signing.verifiers.verified == 1


async def test_logs_and_metrics_contain_no_tokens(viewer, signer, node, http, caplog):
    caplog.set_level("DEBUG", "edge")
    tokens = [signer.token(), signer.token(exp=1), "rubbish.rubbish.rubbish"]
    for token in tokens:
        await viewer.get(f"{SEGMENT}?{TOKEN_FIELD}={token}")
        await viewer.get("/live/lacking.m4s", Cookie=f"{TOKEN_FIELD}={token}")
    metrics = (await fetch(http, f"{node.member.admin}/metrics")).body.decode()
    assert 'edge_signing_refused_total{reason="expired"} 2.0' in metrics
    for token in tokens:
        assert token not in metrics + caplog.text
        assert token.rpartition(".")[2] not in metrics


async def test_changed_keys_file_is_used_and_invalid_one_ignored(viewer, signer, node, tmp_path):
    with patch.object(file_watcher, "CHECK_EVERY_S", 0.05):
        guard = node.serving.signing
        assert guard
        old, newer = signer.token(), Signer(tmp_path, "EdDSA", "newer.json")
        assert (await viewer.get(f"{SEGMENT}?{TOKEN_FIELD}={old}")).status == 200
        signer.file.write_text("no keys")
        await asyncio.to_thread(guard.verifiers.files.reload_changed)
        assert guard.verifiers.files.failures == 1
        assert (await viewer.get(f"{SEGMENT}?{TOKEN_FIELD}={old}")).status == 200
        newer.file.replace(signer.file)
        await until(lambda: guard.verifiers.files.reloads == 1)
        assert refusal_reason(await viewer.get(f"{SEGMENT}?{TOKEN_FIELD}={old}")) == "key"
        assert (await viewer.get(f"{SEGMENT}?{TOKEN_FIELD}={newer.token()}")).status == 200


async def test_services_without_usable_keys_are_refused(running, origin, tmp_path, signer, http, monkeypatch):
    monkeypatch.setattr("edge.node.services.CHECK_EVERY_S", 0.05)
    file = tmp_path / "services.toml"
    text = '[[services]]\nname = "live"\npaths = ["/live/"]\nsigning = true\n'
    file.write_text(text)
    with pytest.raises(ConfigError, match=r"services.live.signing_keys_file: is needed"):
        await running.start("goa", cache__services_file=str(file))
    file.write_text(text + f'signing_keys_file = "{signer.file}"\n')
    node = await running.start("pune", cache__services_file=str(file))
    viewer = Viewer(http, node.member.public)
    assert refusal_reason(await viewer.get(SEGMENT)) == "missing"
    file.write_text(text + 'signing_keys_file = "/none"\n')
    await until(lambda: node.services.files.failures == 1)
    token = signer.token(cdniuc=claim_for_prefix(f"{node.member.public}/live/"))
    assert (await viewer.get(f"{SEGMENT}?{TOKEN_FIELD}={token}")).status == 200
    unsigned = tmp_path / "unsigned.toml"
    unsigned.write_text(text.replace("true", "false"))
    unsigned.replace(file)  # the node reads a rejected file often, and should not see half of it
    await until(lambda: not node.services.table.services[0].signing)
    assert (await viewer.get(SEGMENT)).status == 200


async def test_other_nodes_need_no_token(running, signer, node, http):
    """In a zone with two nodes, one requests the segment from its owner, the other node."""
    other = await running.start(
        "nagpur",
        node__zone="pune",
        signing__keys_file=str(signer.file),
        signing__required_prefixes="/live/",
        signing__authority=HOST,
    )
    await until(lambda: all(len(one.gossip.view().alive) == 2 for one in (node, other)))
    for one in (node, other):
        answer = await Viewer(http, one.member.public).get(f"{SEGMENT}?{TOKEN_FIELD}={signer.token()}")
        assert answer.status == 200
    assert node.cache.counters.peer_requests + other.cache.counters.peer_requests == 1
