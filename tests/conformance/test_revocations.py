"""Revoked viewers are refused, however their token comes, and also for stored objects."""

import time
from functools import partial

import pytest

from cache.fake_origin import SEGMENT
from conformance.conftest import BACKENDS
from conformance.paid import MAIN, get, paid_settings, segment_for, stored
from conformance.zone import started_zone
from edge.config import TOKEN_FIELD
from edge.state.orders.revocations import token_id
from edge.state.viewers.token_use import CANDIDATES_MAX
from public.signing.signer import Signer
from wait import until


@pytest.fixture
def signer(tmp_path):
    return Signer(tmp_path, "HS256")


@pytest.fixture(params=BACKENDS)
async def zone(request, origin, running, http, tmp_path, signer):
    settings = paid_settings(tmp_path, origin, signer)
    async with started_zone(request.param, running, http, tmp_path, ["127.0.0.1"] * 2, **settings) as zone:
        yield zone


async def revoke(subject, **fields):
    async with subject.http.post(f"{subject.node.member.admin}/v1/revocations", json=fields) as answer:
        assert answer.status == 202, await answer.text()
        return await answer.json()


async def statuses(zone, requests):
    return {(await get(subject, path, **fields)).status for subject in zone for path, fields in requests}


async def all_are(status, zone, requests):
    return await statuses(zone, requests) == {status}


async def test_token_and_subscriber_are_refused_until_that_is_undone(zone, signer, speed_limit):
    tokens = {name: signer.token(sub=name[0], nbf=len(name)) for name in ("a", "ab", "b", "bc")}
    requests = {}
    for name, token in tokens.items():
        requests[name] = [
            (await segment_for(zone[0], token), {}),
            (f"{SEGMENT}?{TOKEN_FIELD}={token}", {}),
            (SEGMENT, {"Cookie": f"{TOKEN_FIELD}={token}"}),
        ]
        for subject in zone:
            for path, fields in requests[name]:
                await until(partial(stored, subject, path, **fields))
        requests[name].append((f"{MAIN}?{TOKEN_FIELD}={token}", {}))
    began = time.monotonic()
    await revoke(zone[0], subscribers=["a"])
    await revoke(zone[1], tokens=[f"https://example.com{MAIN}?{TOKEN_FIELD}={tokens['b']}&a=1"])
    refused = requests["a"] + requests["ab"] + requests["b"]
    await until(partial(all_are, 403, zone, refused), within_s=30)  # stored answers would end after a minute
    speed_limit(time.monotonic() - began, 2.0)
    assert b"signed URL: revoked" in (await get(zone[1], refused[0][0])).body
    assert await statuses(zone, requests["bc"]) == {200}
    await revoke(zone[1], subscribers=["a"], undo=True)
    await until(partial(all_are, 200, zone, requests["a"] + requests["ab"]))
    assert await statuses(zone, requests["b"]) == {403}


async def test_renewed_token_ends_with_the_first_one(zone, signer):
    first = signer.token(exp=int(time.time()) + 20, cdnistt=1, cdniets=600)
    cookie = (await get(zone[0], f"{SEGMENT}?{TOKEN_FIELD}={first}")).headers["Set-Cookie"].partition(";")[0]
    renewed = [(SEGMENT, {"Cookie": cookie})]
    assert await statuses(zone, renewed) == {200}
    assert (await revoke(zone[0], tokens=[cookie]))["ids"] == [token_id(first)]
    await until(partial(all_are, 403, zone, renewed), within_s=30)


@pytest.mark.nightly(but="embedded")
async def test_token_with_many_addresses_is_listed_and_one_of_a_moving_viewer_is_not(zone, signer):
    shared, moving = signer.token(sub="shared"), signer.token(sub="moving")
    paths = [await segment_for(zone[0], shared), f"{SEGMENT}?{TOKEN_FIELD}={shared}"]
    path = await segment_for(zone[0], moving)
    for number, address in enumerate(("1.0.0.1", "1.9.0.1", "1.0.0.1", "1.9.0.2")):
        assert (await get(zone[number % 2], path, address)).status == 200
    for number in range(2 * CANDIDATES_MAX):
        await get(zone[0], f"{SEGMENT}?{TOKEN_FIELD}={signer.token(sub=number // 2)}", f"1.1.0.{number % 2}")
    for number in range(1, 9):  # one node sees only a single address, and the last but one is refused
        await get(zone[number == 8], paths[number % 2], f"{2 if number == 7 else 1}.0.0.{number}")

    async def listed():
        url = f"{zone[1].node.member.admin}/v1/shared-tokens"
        async with zone[1].http.get(url) as answer:
            found = await answer.json()
        return found if [one["addresses"] for one in found["tokens"]] == [7] else None

    found = await until(listed, every_s=0.2)
    assert found["tokens"] == [{"id": token_id(shared), "addresses": 7, "nodes": 2, "revoked": False}]
    assert found["missing"] == []
    for target in ("/v1/node/tokens?ids", "/v1/node/revocations?0"):
        assert (await zone[0].get(target, Edge_Peer="node-1; 0; 0")).status == 404
