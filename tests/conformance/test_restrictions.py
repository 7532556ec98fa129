"""Viewers in excluded countries and networks get no byte, by whichever path and whatever is stored."""

import asyncio
from functools import partial

import pytest
from aiohttp import web
from multidict import CIMultiDict

from cache.fake_origin import PLAYLIST, SEGMENT
from conformance.conftest import BACKENDS
from conformance.paid import INDIA, LIVE, MAIN, USA, get, paid_settings, segment_for, stored, write_services
from conformance.zone import started_zone
from edge.config import TOKEN_FIELD
from geoip import country, write_database
from http_client import fetch, metric_value
from public.signing.signer import Signer
from wait import until

FREE = '[[services]]\nname = "free"\npaths = ["/free/"]\ndeny = ["US", "1.0.5.0/24"]\n'
MIRROR = '[[services]]\nname = "mirror"\nhosts = ["mirror.test"]\n'
CLIP = "/free/1.m4s"


@pytest.fixture
def signer(tmp_path):
    return Signer(tmp_path)


@pytest.fixture(params=BACKENDS)
async def subject(request, origin, running, http, tmp_path, signer, monkeypatch):
    async def anything(_):
        return web.Response(text="media", headers={"Cache-Control": "max-age=600"})

    origin.otherwise = anything
    for module in ("node.services", "net.file_watcher"):
        monkeypatch.setattr(f"edge.{module}.CHECK_EVERY_S", 0.05)
    settings = paid_settings(tmp_path, origin, signer, LIVE + FREE + MIRROR)
    async with started_zone(request.param, running, http, tmp_path, ["127.0.0.1"], **settings) as [subject]:
        yield subject


async def test_valid_token_does_not_help_abroad(subject, signer):
    token = signer.token()
    in_session = await segment_for(subject, token)
    for path in (in_session, f"{SEGMENT}?{TOKEN_FIELD}={token}"):
        await until(partial(stored, subject, path))
    paths = (
        in_session,
        *(f"{one}?{TOKEN_FIELD}={token}" for one in (SEGMENT, PLAYLIST, MAIN, f"/v1/route{MAIN}")),
    )
    for path in paths:
        assert (await get(subject, path)).status in (200, 302)
        answer = await get(subject, path, USA)
        assert (answer.status, answer.body) == (
            403,
            b"this content is not available at your location: country\n",
        )
        assert (await get(subject, path, "10.0.0.1")).body.endswith(b": unknown\n")
    assert (await get(subject, SEGMENT)).body.startswith(b"signed URL: missing")

    async def counted():
        text = (await fetch(subject.http, f"{subject.node.member.admin}/metrics")).body.decode()
        return metric_value(text, "edge_restriction_refused_total", reason="country") == len(paths)

    await until(counted)


async def test_other_paths_to_the_same_object_are_restricted_too(subject):
    await until(partial(stored, subject, CLIP))
    others = (
        "/free%2F1.m4s",
        "//free/1.m4s",
        "/free;a=1/1.m4s",
        f"/@mirror{CLIP}",
        f"/v1/route/edge-node=node-0{CLIP}",
    )
    requests = [(one, {}) for one in (CLIP, *others)]
    requests += [(CLIP, {"Host": "mirror.test"}), (CLIP, {"Edge_Peer": "x"}), (CLIP, {"Range": "bytes=0-1"})]
    for path, fields in requests:
        for _ in range(3):
            assert (await get(subject, path, **fields)).status in (200, 206), path
        for address in (USA, "1.0.5.9"):
            assert (await get(subject, path, address, **fields)).status == 403, (path, fields)
    assert (await get(subject, "/other/1.m4s", USA, Host="mirror.test")).status == 200


async def test_viewer_cannot_claim_another_address(subject):
    await until(partial(stored, subject, CLIP))
    assert (await get(subject, CLIP, f"{INDIA}, {USA}")).status == 403
    assert (await get(subject, CLIP, USA, Edge_Viewer=INDIA, Edge_Asked="!:free?")).status == 403
    two_lines = CIMultiDict([("X-Forwarded-For", INDIA), ("X-Forwarded-For", USA)])  # as HAProxy adds its own
    assert (await fetch(subject.http, subject.url + CLIP, headers=two_lines)).status == 403


async def test_changed_lists_apply_to_stored_objects_and_wrong_ones_do_not(subject, tmp_path, caplog):
    files = subject.node.services.files
    for address, path in ((INDIA, CLIP), (USA, "/new/1.m4s")):
        await until(partial(stored, subject, path, address))
    wrong = {
        FREE.replace(
            "US", "UK"
        ): "services.toml:9: services[1].deny: 'UK' is neither a country nor a network",
        FREE.replace(".0/24", ".1/24"): "use 1.0.5.0/24 or a longer prefix",
        FREE + 'allow = ["us"]\n': "services.toml:9: services[1].deny: US is in allow as well",
        FREE.partition("deny")[
            0
        ]: "in the countries and networks that service free excludes; if that is intended",
    }
    for count, (text, message) in enumerate(wrong.items(), 1):
        write_services(tmp_path, LIVE + text + MIRROR)
        await until(lambda count=count: files.failures >= count and message in caplog.text)  # noqa: B023
        assert (await get(subject, CLIP, USA)).status == 403
    new = '[[services]]\nname = "new"\npaths = ["/new/"]\nallow = ["IN"]\n'
    write_services(tmp_path, LIVE + FREE.replace("US", "IN") + MIRROR + new)
    await until(lambda: subject.node.services.table.named("new"))
    await until(subject.has_services)

    async def has_changed():  # processes of nginx from before its reload may still answer
        return [
            (await get(subject, *one)).status for one in ((CLIP, INDIA), (CLIP, USA), ("/new/1.m4s", USA))
        ] == [403, 200, 403]

    await until(has_changed)


async def test_new_database_applies_to_an_address_that_was_allowed(subject, tmp_path):
    await until(partial(stored, subject, CLIP))
    write_database(tmp_path / "countries.mmdb", {"1.0.0.0/8": country("US")})

    async def is_refused():
        return (await get(subject, CLIP)).status == 403

    await until(is_refused)


@pytest.mark.parametrize("subject", BACKENDS[1:], indirect=True)
async def test_nginx_serves_known_addresses_by_itself_and_no_others(subject, signer, running):
    path = await segment_for(subject, signer.token())
    for address in ("1.0.0.2", f"../../flags, {INDIA}", f"{'1.0.0.3, ' * 40}{INDIA}"):
        await until(partial(stored, subject, path, address))
    await asyncio.sleep(1.1)  # every process of nginx has looked for the files again
    await running.crash("node-0")
    assert [(await get(subject, path, one)).status for one in ("1.0.0.2", "1.0.0.3", USA)] == [200, 503, 503]
