"""The access log has the same line for a request with both backends."""

import asyncio
import json
import time
from datetime import datetime
from functools import partial

import pytest

from cache.fake_origin import SEGMENT
from conformance.conftest import BACKENDS
from conformance.paid import INDIA, MAIN, USA, get, paid_settings, segment_for, stored
from conformance.zone import started_zone
from edge.config import TOKEN_FIELD
from edge.state.orders.revocations import subscriber_id, token_id
from public.signing.signer import Signer
from wait import until


@pytest.fixture
def signer(tmp_path):
    return Signer(tmp_path)


@pytest.fixture(params=BACKENDS)
async def zone(request, origin, running, http, tmp_path, signer, settings):
    settings = (
        paid_settings(tmp_path, origin, signer) | {"log__access_path": str(tmp_path / "log")} | settings
    )
    async with started_zone(request.param, running, http, tmp_path, ["127.0.0.1"] * 2, **settings) as zone:
        yield zone


async def logged(tmp_path, is_complete):
    """The lines, once they are complete. A thread writes them in real time."""

    async def read():
        await asyncio.to_thread(time.sleep, 0.02)
        text = (tmp_path / "log").read_text() if (tmp_path / "log").exists() else ""
        lines = [json.loads(line) for line in text.splitlines(keepends=True) if line.endswith("\n")]
        return lines if is_complete(lines) else None

    return await until(read)


async def test_each_request_of_a_viewer_has_one_line_without_its_token(zone, signer, tmp_path):
    subject, token = zone[0], signer.token(sub="alice")
    path = await segment_for(subject, token)
    for one in zone:  # one of them fills from the other
        await until(partial(stored, one, path))
    requests = {
        "hit": (path, {"CMCD_Session": 'sid="s-1"'}),
        "range": (f"{SEGMENT}?{TOKEN_FIELD}={token}", {"Range": "bytes=0-1"}),
        "head": (path, {"method": "HEAD"}),
        "missing": (path.replace("7.m4s", "8.m4s"), {}),
        "abroad": (path, {"address": USA}),
        "no token": (SEGMENT, {}),
        "preflight": (path, {"method": "OPTIONS"}),
        "post": (path, {"method": "POST"}),
        "route": (f"/v1/route?path={MAIN}&{TOKEN_FIELD}={token}", {}),
        "routed": (f"/v1/route{path}", {}),
        "bad mark": (f"/live/edge-token={token}/7.m4s", {}),
        "token as parameter": (f"{SEGMENT};{TOKEN_FIELD}={token}", {}),
        "token as name": (f"/free/{token}", {"Edge_Peer": "x"}),
        'a "quoted" \\ näme': ("/free/%22%0A%FF", {}),
    }
    answers = {
        name: await get(subject, one, User_Agent=name, **fields) for name, (one, fields) in requests.items()
    }
    lines = await logged(tmp_path, lambda lines: set(requests) <= {one["user_agent"] for one in lines})
    assert {one["viewer"] for one in lines} == {INDIA, USA}  # no fill of a node
    assert not any(part in json.dumps(lines) for part in token.split("."))
    own = {one["user_agent"]: one for one in lines}
    for name, answer in answers.items():
        assert [(one["status"], one["bytes"]) for one in lines if one["user_agent"] == name] == [
            (answer.status, len(answer.body))
        ], name
    assert abs(datetime.fromisoformat(own["hit"].pop("time")).timestamp() - time.time()) < 120
    assert 0 <= own["hit"].pop("duration_ms") < 60_000
    assert own["hit"] == {
        "node": "node-0",
        "viewer": INDIA,
        "country": "IN",
        "session": "s-1",
        "token_id": token_id(token),
        "subscriber_id": subscriber_id("alice"),
        "service": "live",
        "method": "GET",
        "path": SEGMENT,
        "status": 200,
        "bytes": 5,
        "cache": "hit",
        "user_agent": "hit",
    }
    assert (own["range"]["token_id"], own["range"]["subscriber_id"]) == (
        token_id(token),
        subscriber_id("alice"),
    )
    assert [own[name]["cache"] for name in ("missing", "abroad", "route")] == ["miss", "", ""]
    assert own["abroad"]["country"] == "US"


async def test_no_request_of_another_node_has_a_line(zone, origin, tmp_path):
    async def give_up(path, **fields):
        origin.hold(path)
        waiting = asyncio.create_task(get(zone[0], path, **fields))
        await until(lambda: origin.counts[path])
        waiting.cancel()
        await asyncio.wait([waiting])

    node = {"Edge_Peer": zone[1].node.serving.peer_auth.header_for("node-0"), "User_Agent": "node"}
    node["address"] = "127.0.0.1"  # without keys, only this one can be a node's
    await give_up("/free/slow.m4s", **node)
    for path in (SEGMENT, "/v1/node/viewers", "/v1/node/unknown", "/" + "x" * 5000):
        await get(zone[0], path, **node)
    await get(zone[0], "/v1/node/viewers", Edge_Peer="of a node with another key", User_Agent="node")
    await get(zone[0], "/free/1.m4s", Edge_Peer="invented", User_Agent="viewer")
    lines = await logged(tmp_path, lambda lines: "viewer" in {one["user_agent"] for one in lines})
    assert [one for one in lines if one["user_agent"] == "node"] == []


@pytest.mark.parametrize("settings", [{"log__access_sample": "25%", "log__access_addresses": "short"}])
async def test_sample_has_whole_sessions_and_addresses_can_be_short(zone, tmp_path):
    for _ in range(2):
        for number in range(100):
            address = "2001:db8:1:2::3" if number % 2 else "1.2.3.4"
            await get(zone[0], "/free/1.m4s", address, CMCD_Session=f'sid="{number}"')
    # Each worker writes the lines of its own sessions, so those of one worker may be complete before the others.
    lines = await logged(
        tmp_path, lambda lines: len(lines) == 2 * len({one["session"] for one in lines}) >= 30
    )
    assert 15 <= len(lines) / 2 <= 35
    assert {one["viewer"] for one in lines} == {"1.2.3.0", "2001:db8:1::"}
