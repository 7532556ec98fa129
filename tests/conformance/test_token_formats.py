"""Viewers with the tokens of other CDNs get what those with JWTs get."""

import json
import time
from contextlib import AsyncExitStack
from functools import partial

import pytest

from cache.fake_origin import PLAYLIST, SEGMENT
from conformance.conftest import BACKENDS
from conformance.paid import MAIN, first_segment, get, paid_settings, stored
from conformance.zone import started_zone
from edge.config import TOKEN_FIELD
from edge.http.wrapped_tokens import wrap
from http_client import fetch
from programs import run_edge
from public.signing.logins import LOGINS
from public.signing.signer import HOST, Signer
from wait import until


@pytest.fixture(params=LOGINS)
def login(request, tmp_path):
    return LOGINS[request.param](tmp_path)


@pytest.fixture(params=BACKENDS)
async def start(request, login, origin, running, http, tmp_path):
    async with AsyncExitStack() as stack:

        async def start(more="", count=1):
            services = f'[[services]]\nname = "live"\npaths = ["/live/"]\n{login.rules}{more}'
            settings = paid_settings(tmp_path, origin, Signer(tmp_path), services)
            settings["log__access_path"] = str(tmp_path / "access.log")
            zone = started_zone(request.param, running, http, tmp_path, ["127.0.0.1"] * count, **settings)
            return await stack.enter_async_context(zone)

        yield start


async def edge(subject, *arguments):
    result = await run_edge(*arguments, f"--admin={subject.node.member.admin}")
    assert result.exit_code == 0, result.output
    return result.output


def ways_to_send(login, token):
    ways = [
        (f"{SEGMENT}?{token}", {}),
        (f"{SEGMENT}?{TOKEN_FIELD}={wrap(login.format, token)}", {}),
        (SEGMENT, {"Cookie": f"a={'a' * 9000}; {login.cookies(token)}; b=1"}),
    ]
    return ways + [(SEGMENT, {"CTA_Common_Access_Token": token[4:]})] * (login.format == "cat")


async def statuses(subject, ways):
    return {(await get(subject, path, **fields)).status for path, fields in ways}


async def test_token_is_accepted_logged_found_when_shared_and_revoked(start, login, origin, tmp_path):
    [node], end = await start(), int(time.time()) + 3600
    alice, bob, forged = login.token(exp=end), login.token(exp=end + 1), type(login)(tmp_path).token()
    played = await first_segment(node, f"{MAIN}?{bob}")
    assert ("/edge-token=" in played) == (node.backend == "nginx")
    ways = [*ways_to_send(login, bob), (played, {})]
    for path, fields in ways:
        await until(partial(stored, node, path, **fields))
    # The answer for a valid cookie must not be stored for the invalid query beside it.
    assert await statuses(node, [(f"{SEGMENT}?{forged}", {"Cookie": login.cookies(alice)})]) == {200}
    assert await statuses(node, [(SEGMENT, {}), *ways_to_send(login, forged)]) == {403}
    for number in range(2, 7):
        await get(node, played, f"1.0.0.{number}", User_Agent=f"app {forged}")

    async def shared():
        return json.loads(await edge(node, "shared-tokens", "--output=json"))["tokens"]

    [found] = await until(shared, every_s=0.3)
    assert found["id"] in await edge(node, "revoke", "token", f"{HOST}{MAIN}?{bob}")
    assert await statuses(node, ways) == {403}
    assert await statuses(node, ways_to_send(login, alice)) == {200}
    assert origin.counts[SEGMENT] == 1
    log = tmp_path / "access.log"
    await until(lambda: log.exists() and "1.0.0.6" in log.read_text())
    assert f'"token_id":"{found["id"]}"' in log.read_text()
    assert '"user_agent":"app ' in log.read_text()
    assert forged.partition("&Key")[0][-30:] not in log.read_text()
    secrets = (bob.partition("&Key")[0][-30:], wrap(login.format, bob)[-30:])
    for file in tmp_path.rglob("*.log"):
        assert not any(one in file.read_text() for one in secrets), file


async def test_token_for_one_url_opens_no_other(start, login, origin):
    [node] = await start()
    origin.serve("/live/v240/8.m4s", b"more")
    for target in (SEGMENT, f"{SEGMENT}?a=1"):
        token = login.token(SEGMENT if login.format == "cat" else target)
        signed = f"{target}{'&' if '?' in target else '?'}{token}"
        assert (await get(node, signed)).body == b"media"
        assert (await get(node, signed.replace("7.m4s", "8.m4s", 1))).status == 403


@pytest.mark.parametrize("login", ["akamai"], indirect=True)
async def test_token_for_one_url_takes_no_other_query_to_the_origin(start, login):
    [node], token = await start('query = "except campaign"\n'), login.token(SEGMENT)
    for query, status in {"CMCD=su": 200, "campaign=1": 200, "id=2": 403, "campaign=1&id=2": 403}.items():
        assert (await get(node, f"{SEGMENT}?{query}&{token}")).status == status, query


@pytest.mark.nightly(but="embedded")
async def test_purge_takes_the_urls_of_a_player(start, login, origin, http):
    [node], token = await start(), login.token()
    played = await first_segment(node, f"/v1/route{MAIN}?{token}")
    for number, copied in enumerate((node.url + played, played, f"{HOST}{SEGMENT}?{token}&CMCD=su#t=1")):
        await until(partial(stored, node, played))
        origin.serve(SEGMENT, b"%d" % number, {"Cache-Control": "max-age=600"})
        assert (await edge(node, "purge", "--wait", "--url", copied)).startswith(f"purge url:{SEGMENT}: ")
        assert (await get(node, played)).body == b"%d" % number
    audit = (await fetch(http, f"{node.node.member.admin}/v1/audit")).body.decode()
    assert SEGMENT in audit
    assert token[:20] not in audit
    assert f"{login.format}." not in audit


async def test_viewer_keeps_the_token_at_another_cdn(start, login):
    [node] = await start(
        '[[cdns]]\nname = "old"\nurl = "https://cdn.example.com"\nrole = "share"\npercent = 100\n'
        "checks_access = true\n"
    )
    token = login.token()
    for query in (token, f"{TOKEN_FIELD}={wrap(login.format, token)}"):
        for entry in (MAIN, f"/v1/route{MAIN}"):
            answer = await get(node, f"{entry}?a=1&{query}")
            assert answer.headers["Location"] == f"https://cdn.example.com{MAIN}?a=1&{token}"
    routed = await get(node, f"/v1/route?path={MAIN}&{(for_url := login.token(MAIN))}")
    assert routed.headers["Location"] == f"https://cdn.example.com{MAIN}?{for_url}"
    refused = await run_edge(
        "purge", "--url", answer.headers["Location"], f"--admin={node.node.member.admin}"
    )
    assert refused.exit_code == 2
    assert "is a URL of the CDN old" in refused.output


@pytest.mark.parametrize("login", ["akamai"], indirect=True)
async def test_token_may_have_another_name(start, login):
    [node], token = await start('signing_token_name = "my-token"\n'), login.token()
    assert await statuses(node, ways_to_send(login, token.replace("hdnts", "my-token"))) == {200}
    assert b"missing" in (await get(node, f"{PLAYLIST}?{token}")).body


@pytest.mark.parametrize("login", ["cat"], indirect=True)
async def test_page_may_send_the_header_field(start):
    [node], name = await start(), "cta-common-access-token"
    fields = {"Access_Control_Request_Method": "GET", "Access_Control_Request_Headers": name}
    answer = await node.get(SEGMENT, "OPTIONS", Origin="https://example.com", **fields)
    assert {name, "*"} & set(answer.headers["Access-Control-Allow-Headers"].lower().split(", "))


@pytest.mark.nightly(but="embedded")
@pytest.mark.parametrize("login", ["akamai"], indirect=True)
async def test_node_with_a_wrong_clock_checks_tokens_by_that_of_the_others(start, login):
    (node, *others), now = await start(count=3), int(time.time())
    played = await first_segment(node, f"{MAIN}?{login.token(exp=now + 3600)}")
    await until(partial(stored, node, played))

    async def has_status(status, path):
        return (await get(node, path)).status == status

    for others_ahead_s, status, path in (
        (7200, 403, played),
        (-7200, 200, f"{SEGMENT}?{login.token(exp=now - 3600)}"),
    ):
        for one in others:
            one.node.gossip.set_wall_offset(time.time() + others_ahead_s - time.monotonic(), time.monotonic())
        await until(partial(has_status, status, path), every_s=0.1)
    played = await first_segment(node, f"{MAIN}?{login.token(exp=now - 3600)}")
    assert (await get(node, played)).body == b"media"


@pytest.mark.parametrize("start", ["embedded"], indirect=True)
async def test_doctor_says_when_a_token_has_expired_and_does_not_print_it(start, login):
    [node], token = await start(), login.token(exp=int(time.time()) - 7200)
    output = " ".join((await run_edge("doctor", f"{node.url}{MAIN}?{token}")).output.split())
    assert "the token has expired (2" in output
    assert token.partition("&Key")[0][-20:] not in output
