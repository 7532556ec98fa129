"""Responses that depend on the header fields that a service forwards."""

import asyncio

import pytest
from aiohttp import web

from cache.fake_origin import SEGMENT
from cache.large_files import FILM, MIB, LargeFile
from conformance.conftest import BACKENDS
from conformance.zone import force_level, started_zone
from edge.cache.purge import Purge
from http_client import Viewer
from nginx.site import caches_of
from wait import until

COUNTRIES = ("IN", "GB", "AU")


@pytest.fixture
def settings(origin, tmp_path):
    file = tmp_path / "services.toml"
    file.write_text('[[services]]\nname = "tv"\nforward_headers = ["x-country", "Cookie"]\n')
    return {"cache__origin": origin.url, "cache__services_file": str(file)}


@pytest.fixture(params=BACKENDS)
async def subject(request, running, http, tmp_path, settings):
    async with started_zone(request.param, running, http, tmp_path, ["localhost"], **settings) as [subject]:
        yield subject


async def by_country(request):
    headers = {"Cache-Control": "max-age=600", "Vary": "X-Country", "ETag": '"same"'}
    if "If-None-Match" in request.headers:
        return web.Response(status=304, headers=headers)
    return web.Response(text=request.headers["X-Country"], headers=headers)


async def check_countries(viewer, countries):
    answers = await asyncio.gather(*(viewer.get(SEGMENT, X_Country=one) for one in countries))
    assert tuple(answer.body.decode() for answer in answers) == countries


@pytest.mark.parametrize("soft", [False, True])
async def test_each_variant_is_filled_once_and_purged_with_its_url(subject, origin, soft):
    origin.on(SEGMENT, by_country)
    for fills in (3, 6):
        for _ in range(2):
            await check_countries(subject, COUNTRIES * 4)
        assert origin.counts[SEGMENT] == fills
        subject.node.backend.purge(Purge("url", SEGMENT, soft))


async def test_variants_on_disk_stay_apart(running, origin, http, settings, tmp_path):
    origin.on(SEGMENT, by_country)
    settings |= {"cache__disk_path": str(tmp_path / "disk"), "node__drain_s": "0"}
    first = await running.start("first", **settings)
    await check_countries(Viewer(http, first.member.public), COUNTRIES)
    await until(lambda: first.cache.counters.disk_written == 3)
    await running.stop("first")
    second = await running.start("second", **settings)
    await check_countries(Viewer(http, second.member.public), COUNTRIES[::-1])
    assert origin.counts[SEGMENT] == 4  # the file of the first response does not say whom it is for


@pytest.mark.parametrize("status", [301, 401, 403, 404, 429])
async def test_refusal_of_a_guest_reaches_no_subscriber(subject, origin, status):
    release = asyncio.Event()

    async def for_subscribers(request):
        await release.wait()
        return web.Response(status=200 if "Cookie" in request.headers else status)

    origin.on(SEGMENT, for_subscribers)
    guest = asyncio.create_task(subject.get(SEGMENT))
    await origin.arrivals(SEGMENT)
    waiting = asyncio.gather(guest, subject.get(SEGMENT), subject.get(SEGMENT, Cookie="id=1"))
    await until(lambda: subject.node.cache.counters.collapsed == 2)
    release.set()
    assert [answer.status for answer in await waiting] == [status, status, 200]
    assert origin.counts[SEGMENT] == 2
    assert (await subject.get(SEGMENT, Cookie="id=1")).status == 200


async def test_fields_of_one_viewers_304_are_not_stored(subject, origin):
    origin.serve(SEGMENT, b"media", {"Cache-Control": "public, no-cache", "ETag": '"1"'})
    await subject.get(SEGMENT)
    origin.serve(SEGMENT, headers={"X-User": "asha", "ETag": '"1"'})
    await subject.get(SEGMENT, Cookie="id=asha")
    origin.serve(SEGMENT, headers={"ETag": '"1"'})
    answer = await subject.get(SEGMENT)
    assert (answer.body, answer.headers.get("X-User")) == (b"media", None)


async def test_capped_playlist_is_made_from_the_viewers_own(subject, origin):
    async def personal(request):
        variants = (
            f"#EXT-X-STREAM-INF:BANDWIDTH={bps}\n{bps}.m3u8?{request.headers['Cookie']}\n"
            for bps in (1, 10**8)
        )
        return web.Response(text="#EXTM3U\n" + "".join(variants))

    origin.on("/main.m3u8", personal)
    await force_level([subject], 1)
    await subject.get("/main.m3u8", Cookie="id=asha")
    answer = await subject.get("/v1/route/main.m3u8", Cookie="id=ravi", If_None_Match="*")
    assert answer.body.split()[2:] == [f"edge-node={subject.node.member.name}/1.m3u8?id=ravi".encode()]


@pytest.mark.parametrize("backend", BACKENDS)
async def test_public_object_from_a_peer_is_stored_for_viewers_with_cookies(
    backend, running, http, tmp_path, settings, origin
):
    origin.serve(SEGMENT, b"media", {"Cache-Control": "public, max-age=600"})
    async with started_zone(backend, running, http, tmp_path, ["localhost"] * 2, **settings) as nodes:
        for node in nodes:
            await node.get(SEGMENT, Cookie="id=asha")
            assert any(cache.holds(SEGMENT) for cache in caches_of(node.node))


async def test_every_slice_is_requested_with_the_forwarded_fields(subject, origin, monkeypatch):
    for pause in ("_START_CHECK_S", "_END_CHECK_S"):  # nginx's last slice exceeds the file
        monkeypatch.setattr(f"edge.cache.lookup.{pause}", 0.0)
    film = LargeFile(9 * MIB)
    origin.on(FILM, film)
    answer = await subject.get(FILM, Range=f"bytes=1-{len(film.body) - 1}", X_Country="IN")
    assert answer.body == film.body[1:]
    assert {one.headers.get("X-Country") for one in origin.seen} == {"IN"}
    assert len(origin.seen) == 6  # one asks for the size
