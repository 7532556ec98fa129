"""What an encoder is still writing, or an error page with status 200, is not kept."""

import asyncio

import pytest
from aiohttp import web

from cache.fake_origin import ask, body_of, edge_cache
from encoders.conftest import origins_of
from encoders.half_written import KEPT, PAGE, listing
from encoders.packager import Encoder, mpd_of
from http_client import fetch
from wait import until

HLS = b'#EXTM3U\n#EXT-X-TARGETDURATION:2\n#EXT-X-MAP:URI="init.mp4"\n#EXTINF:2,\n10.m4s\n#EXTINF:2,\n11.m4s\n'
MAIN = b'#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=1,CODECS="avc1"\nlow/index.m3u8\n'


@pytest.mark.parametrize("path", ["/live/index.m3u8", "/live/main.mpd", "/live/Manifest"])
async def test_no_beginning_of_a_playlist_replaces_it(origin, clock, path):
    whole = HLS if path.endswith("m3u8") else mpd_of(Encoder(clock.wall() - 100)).strip().encode()
    fields = {} if "." in path else {"Content-Type": "application/dash+xml"}
    async with edge_cache(origin, clock) as cache:
        for bad in (PAGE, *(whole[:size] for size in range(0, len(whole), 1 + len(whole) // 100))):
            for body in (whole, bad):
                origin.serve(path, body, fields)
                clock.now += 1.1
                assert body_of(await ask(cache, path)) == whole, bad
            cache.store.drop(path)
        assert cache.origins.pools[""].states[0].failures_by_reason == {}


async def test_a_truncated_playlist_is_requested_again_at_once(origin, clock):
    bodies = [MAIN[:-20], MAIN]

    async def answer(_):
        return web.Response(body=bodies.pop(0))

    origin.on("/live/main.m3u8", answer)
    async with edge_cache(origin, clock) as cache:
        assert body_of(await ask(cache, "/live/main.m3u8")) == MAIN


async def test_a_packager_may_stop_ending_its_last_line(origin, clock):
    async with edge_cache(origin, clock) as cache:
        origin.serve("/live/index.m3u8", listing(10))
        await ask(cache, "/live/index.m3u8")
        origin.serve("/live/index.m3u8", listing(20).strip())
        answers = []
        for _ in range(20):
            clock.now += 1
            answers.append(body_of(await ask(cache, "/live/index.m3u8")))
        assert (set(answers), answers[-1]) == ({listing(10), listing(20).strip()}, listing(20).strip())


@pytest.mark.parametrize(
    "page",
    [PAGE, b'{"error": "busy"}', b"<Error><Code>SlowDown</Code></Error>", PAGE + bytes(99_000)],
    ids=len,
)
async def test_an_error_page_replaces_no_segment(origin, clock, page):
    async with edge_cache(origin, clock) as cache:
        origin.serve("/live/init.mp4", b"media", {"Cache-Control": "max-age=1"})
        await ask(cache, "/live/init.mp4")
        for name in ("init.mp4", "1.m4s"):
            origin.serve(f"/live/{name}", page, {**KEPT, "Content-Type": "text/html"})
        clock.now += 2
        assert body_of(await ask(cache, "/live/init.mp4")) == b"media"
        assert (await ask(cache, "/live/1.m4s")).status == 502
        origin.serve("/live/1.m4s", b"media", {"Content-Type": "text/html"})  # only its type is wrong
        clock.now += 0.3
        assert body_of(await ask(cache, "/live/1.m4s")) == b"media"
        assert cache.counters.fill_errors == {"not_media": 2}


@pytest.mark.nightly
@pytest.mark.parametrize("ahead", [1, 3], ids=["the next one", "a later one"])
@pytest.mark.parametrize("early_at", range(3))
async def test_a_segment_is_checked_again_once_it_is_listed(start_zones, origin, http, early_at, ahead):
    """Whichever node was asked too early, owns it, or lacks the playlist."""
    nodes = await start_zones(["west"] * 3, origins_of(origin))

    async def get(node, name):
        return await fetch(http, f"{nodes[node].member.public}/live/{name}")

    for last in range(10, 40, 5):
        origin.serve("/live/index.m3u8", listing(last))
        await asyncio.sleep(1.1)
        await get(0, "index.m3u8")
        name = f"{last + ahead}.m4s"
        origin.serve(f"/live/{name}", b"ha", {**KEPT, "ETag": '"2"'})
        early = await get(early_at, name)
        assert early.body == b"ha"
        if (early_at, ahead) == (0, 1):
            assert early.headers["Cache-Control"] == "no-cache"
        origin.serve(f"/live/{name}", b"half", {**KEPT, "ETag": '"4"'})
        origin.serve("/live/index.m3u8", listing(last + ahead))
        await asyncio.sleep(1.1)
        for node in (0, early_at, 0):
            await get(node, "index.m3u8")
            whole = await get(node, name)
            assert (whole.body, whole.headers["Cache-Control"]) == (b"half", "max-age=600")
        assert origin.counts[f"/live/{name}"] <= 3  # a prefetch may come between


async def test_a_node_without_the_playlist_learns_that_the_owners_copy_is_early(start_zones, origin, http):
    nodes = await start_zones(["west"] * 3, origins_of(origin))
    from_owner = []
    for stream in range(12):
        origin.serve(f"/{stream}/index.m3u8", listing(10))
        origin.serve(f"/{stream}/11.m4s", b"ha", KEPT)
        for node in nodes[1:]:
            await fetch(http, f"{node.member.public}/{stream}/index.m3u8")
        early = await fetch(http, f"{nodes[0].member.public}/{stream}/11.m4s")
        if "," in early.headers["Cache-Status"]:
            from_owner.append(early.headers["Cache-Control"])
    assert set(from_owner) == {"no-cache"}


async def test_a_request_after_the_listing_does_not_join_an_early_fill(origin, clock):
    async with edge_cache(origin, clock) as cache:
        origin.serve("/live/index.m3u8", listing(10))
        await ask(cache, "/live/index.m3u8")
        release = origin.hold("/live/11.m4s", b"ha", KEPT)
        early = asyncio.create_task(ask(cache, "/live/11.m4s"))
        await origin.arrivals("/live/11.m4s")
        origin.serve("/live/11.m4s", b"half", KEPT)
        origin.serve("/live/index.m3u8", listing(11))
        clock.now += 1.1
        await ask(cache, "/live/index.m3u8")
        assert body_of(await ask(cache, "/live/11.m4s")) == b"half"
        release.set()
        await early
        assert body_of(await ask(cache, "/live/11.m4s")) == b"half"


async def test_viewers_wait_for_a_segment_whose_file_is_still_empty(origin, clock):
    async with edge_cache(origin, clock) as cache:
        origin.serve("/live/index.m3u8", listing(10))
        await ask(cache, "/live/index.m3u8")
        origin.serve("/live/11.m4s", b"", KEPT)
        waiting = asyncio.create_task(ask(cache, "/live/11.m4s"))
        await until(lambda: cache.counters.held)
        origin.serve("/live/11.m4s", b"whole", KEPT)
        assert body_of(await waiting) == b"whole"


async def test_a_copy_from_an_origin_that_has_not_listed_it_is_kept_for_a_moment(
    start_zones, packagers, http
):
    primary, backup, _ = packagers
    [node] = await start_zones(["west"], origins_of(primary, backup))
    primary.serve("/live/index.m3u8", listing(10))
    backup.serve("/live/index.m3u8", listing(9))
    primary.serve("/live/10.m4s", status=503)
    backup.serve("/live/10.m4s", b"ha", KEPT)
    await fetch(http, f"{node.member.public}/live/index.m3u8")
    assert (await fetch(http, f"{node.member.public}/live/10.m4s")).body == b"ha"
    primary.serve("/live/10.m4s", b"half", KEPT)
    await asyncio.sleep(0.6)
    assert (await fetch(http, f"{node.member.public}/live/10.m4s")).body == b"half"


async def test_the_initialization_segment_follows_the_playlist_to_another_origin(
    start_zones, packagers, http
):
    """Both origins happen to use the same ETag."""
    nodes = await start_zones(["west"] * 3, origins_of(*packagers[:2]))
    for one in packagers:
        one.serve("/live/index.m3u8", HLS)
        one.serve("/live/init.mp4", one.name.encode(), {**KEPT, "ETag": '"1"'})
    for expected in (b"a", b"b"):
        for node in nodes:
            await fetch(http, f"{node.member.public}/live/index.m3u8")
            assert (await fetch(http, f"{node.member.public}/live/init.mp4")).body == expected
        packagers[0].serve("/live/index.m3u8", status=404)
        await asyncio.sleep(1.1)
