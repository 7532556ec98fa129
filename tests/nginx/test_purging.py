import asyncio
import os
import shutil
import time

import pytest

from cache.fake_origin import PLAYLIST, SEGMENT
from edge.cache.purge import Purge
from edge.model import ConfigError
from edge.nginx.scanner import Scanner
from edge.nginx.shared_folder import OFFLINE_MAX_S, open_folder
from http_client import fetch
from needs import needs
from nginx.conftest import MEDIA
from nginx.site import Site, backend, cached_files, not_stored, only_file, reported
from wait import PATIENCE_S, until

pytestmark = [pytest.mark.integration, needs("nginx")]

OTHER = "/live/v480/7.m4s"


async def purged(node, purge):
    """Purge, and return the number of matches when the purge is complete."""
    matches = node.backend.purge(purge)
    done = asyncio.Event()
    node.backend.when_recorded(done.set)
    async with asyncio.timeout(PATIENCE_S):
        await done.wait()
    assert node.backend.recorded
    return matches


@pytest.mark.nightly(but=["tag v240", "prefix /live/v2"])
@pytest.mark.parametrize(
    ("purge", "left"),
    [
        (Purge("url", SEGMENT), [OTHER]),
        (Purge("prefix", "/live/v2"), [OTHER]),
        (Purge("prefix", "/live/"), []),
        (Purge("tag", "v240"), [OTHER]),
        (Purge("tag", "final"), []),
        (Purge("tag", "fin"), [SEGMENT, OTHER]),
    ],
    ids=lambda value: f"{value.what} {value.value}" if isinstance(value, Purge) else "",
)
async def test_hard_purge_removes_only_matching_objects(site, running, origin, purge, left):
    origin.serve(OTHER, b"media", {**MEDIA, "Surrogate-Key": "final v480"})
    node = await site.start_node(running)
    for _ in range(2):
        for path in (SEGMENT, OTHER):
            await site.get(path)
        assert await purged(node, purge) == 2 - len(left)
        assert len(cached_files(site.folder)) == len(left)
        for path in (SEGMENT, OTHER):
            assert ((await site.get(path)).cache == "hit") == (path in left)
        await running.stop("pune")  # the next process knows the objects from their files only
        node = await site.start_node(running)


async def test_purge_matches_all_variants_of_a_playlist(site, running, origin):
    origin.serve(PLAYLIST, b"#EXTM3U\n#EXT-X-ENDLIST\n", {"Cache-Control": "max-age=600"})
    node = await site.start_node(running)
    for query in ("", "?_HLS_msn=7", "?_HLS_msn=7&_HLS_part=1", "?_HLS_skip=YES"):
        await site.get(PLAYLIST + query)
    assert len(cached_files(site.folder)) == 4
    assert node.backend.holds(PLAYLIST)
    assert await purged(node, Purge("url", PLAYLIST)) == 4
    assert not cached_files(site.folder)
    assert not node.backend.holds(PLAYLIST)


async def test_purge_matches_all_encodings_of_a_path(site, running, origin):
    origin.serve("/café 1/7.m4s", b"media", MEDIA)
    node = await site.start_node(running)
    path = "/caf%C3%A9%201/7.m4s"
    await site.get(path)
    assert (await site.get("/caf%c3%a9%201/%37.m4s")).cache == "hit"
    assert await purged(node, Purge("url", path)) == 1
    assert not cached_files(site.folder)


async def test_soft_purge_serves_stale_once_then_the_new_object(site, running, origin):
    node = await site.start_node(running)
    await site.get(SEGMENT)
    origin.serve(SEGMENT, b"newer", MEDIA)
    assert await purged(node, Purge("tag", "final", soft=True)) == 1
    stale = await site.get(SEGMENT)
    assert (stale.body, stale.cache) == (b"media", "hit; detail=stale")
    await until(lambda: origin.counts[SEGMENT] == 2)
    async with asyncio.timeout(PATIENCE_S):
        while (fresh := await site.get(SEGMENT)).cache != "hit":
            pass
    assert fresh.body == b"newer"
    assert origin.counts[SEGMENT] == 2


@pytest.mark.nightly
async def test_soft_purged_objects_are_served_while_the_origin_is_down(site, running, origin):
    paths = [f"/live/v240/{number}.m4s" for number in range(20)]
    for path in paths:
        origin.serve(path, path.encode(), MEDIA)
    node = await site.start_node(running)
    for path in paths:
        await site.get(path)
    await origin.stop()
    assert await purged(node, Purge("prefix", "/", soft=True)) == 20
    for _ in range(3):
        for path in paths:
            answer = await site.get(path)
            assert (answer.status, answer.body) == (200, path.encode())
            assert answer.cache.endswith(("detail=stale", "fwd=stale; detail=connect")), answer.cache
        await asyncio.sleep(0.3)
    await origin.start()
    async with asyncio.timeout(PATIENCE_S):
        for path in paths:
            while (await site.get(path)).cache != "hit":
                await asyncio.sleep(0.05)
    assert max(origin.counts[path] for path in paths) <= 3


async def test_soft_purge_removes_files_of_an_unknown_version(site, running):
    node = await site.start_node(running)
    await site.get(SEGMENT)
    path = await only_file(site.folder)
    with path.open("r+b") as file:
        file.write((6).to_bytes(8, "little"))
    await purged(node, Purge("url", SEGMENT, soft=True))
    assert not path.exists()


async def test_response_in_transit_is_purged_when_nginx_stores_it(site, running, origin):
    size = 24 * 1024 * 1024
    origin.serve(SEGMENT, bytes(size), MEDIA)
    node = await site.start_node(running)
    pending_writes = backend(node)._nginx.pending_writes
    viewer = asyncio.create_task(site.get(SEGMENT))
    await until(lambda: len(pending_writes) == 1)
    node.backend.purge(Purge("tag", "final"))
    assert not node.backend.recorded
    assert len((await viewer).body) == size
    await until(lambda: node.backend.recorded)
    assert not cached_files(site.folder)
    assert (await site.get(SEGMENT)).cache.startswith("fwd=uri-miss")


async def test_fill_from_before_a_purge_is_not_stored(site, running, origin):
    release = origin.hold(SEGMENT, b"old", MEDIA)
    node = await site.start_node(running)
    viewer = asyncio.create_task(site.get(SEGMENT))
    await origin.arrivals(SEGMENT)
    await purged(node, Purge("url", SEGMENT))
    release.set()
    assert (await viewer).body == b"old"
    assert not_stored(await reported(node)) == {"purged": 1}
    origin.serve(SEGMENT, b"new", MEDIA)
    assert (await site.get(SEGMENT)).body == b"new"


async def test_purges_are_acknowledged_only_after_the_first_scan(site, running, monkeypatch):
    node = await site.start_node(running)
    await site.get(SEGMENT)
    await running.stop("pune")
    may_scan = asyncio.Event()
    scan = Scanner.scan

    async def delayed_scan(self):
        await may_scan.wait()
        return await scan(self)

    monkeypatch.setattr(Scanner, "scan", delayed_scan)
    given = {name: value for name, value in site.settings.items() if name != "node__name"}
    node = await running.start("pune", **given)
    await node.events.create_purge({"tag": "final"})
    await asyncio.sleep(0.1)
    assert node.events.to_json()[0]["reached"] == []
    assert cached_files(site.folder)
    may_scan.set()
    await until(lambda: node.events.to_json()[0]["reached"] == ["pune"])
    assert not cached_files(site.folder)


async def test_purge_is_not_repeated_after_a_restart(site, running):
    node = await site.start_node(running)
    await node.events.create_purge({"url": SEGMENT})
    await until(lambda: node.backend.recorded)
    await site.get(SEGMENT)
    await running.stop("pune")
    del running.nodes["pune"]
    await site.start_node(running)
    assert (await site.get(SEGMENT)).cache == "hit"


async def test_late_purge_does_not_depend_on_the_dates_of_objects(site, running):
    node = await site.start_node(running)
    await site.get(SEGMENT)
    node.backend.purge(Purge("url", SEGMENT), "delhi 1", issued_s=3600.0)
    await until(lambda: node.backend.recorded)
    assert (await site.get(SEGMENT)).cache.startswith("fwd=uri-miss")


async def test_purge_reaches_a_node_that_was_down(site, running, origin):
    delhi = await running.start("delhi")
    await site.start_node(running)
    await site.get(SEGMENT)
    await running.crash("pune")
    await delhi.events.create_purge({"tag": "final"})
    assert (await site.get(SEGMENT)).cache == "hit"  # nginx alone does not know of the purge
    del running.nodes["pune"]
    await site.start_node(running)
    await until(lambda: delhi.events.to_json()[0]["reached"] == ["delhi", "pune"])
    assert not cached_files(site.folder)


async def test_nginx_serves_nothing_purged_while_its_files_are_scanned(
    site, running, origin, http, monkeypatch
):
    delhi = await running.start("delhi")
    await site.start_node(running)
    await site.get(SEGMENT)
    await running.stop("pune")
    del running.nodes["pune"]
    origin.serve(SEGMENT, b"new", {"Cache-Control": "no-store"})
    await delhi.events.create_purge({"url": SEGMENT})
    may_scan, scan = asyncio.Event(), Scanner.scan

    async def slow_scan(scanner):
        await may_scan.wait()
        return await scan(scanner)

    monkeypatch.setattr(Scanner, "scan", slow_scan)
    starting = asyncio.create_task(site.start_node(running))
    async with asyncio.timeout(PATIENCE_S):
        while (await site.get(SEGMENT)).body != b"new":  # nginx looks at its flags once a second
            await asyncio.sleep(0.05)
    assert cached_files(site.folder)
    assert (
        await fetch(http, running.nodes["pune"].member.admin + "/readyz")
    ).body == b"catching up on purges\n"
    may_scan.set()
    await starting
    assert not cached_files(site.folder)
    assert not (site.folder / "flags/purging").exists()


async def test_cache_that_may_have_missed_purges_is_emptied(site, running):
    await site.start_node(running)
    await site.get(SEGMENT)
    await running.stop("pune")
    assert cached_files(site.folder)
    long_ago = time.time() - OFFLINE_MAX_S - 10
    os.utime(site.folder / "alive", (long_ago, long_ago))
    await site.start_node(running)
    assert not cached_files(site.folder)


async def test_scan_removes_entries_of_evicted_files(site, running):
    node = await site.start_node(running)
    await site.get(SEGMENT)
    path = await only_file(site.folder)
    path.unlink()
    for write in backend(await reported(node))._nginx.pending_writes._writes.values():
        write.sent_at -= 60  # nginx cannot store it any more
    await backend(node)._scanner.scan()
    assert backend(node)._scanner.evicted_files == 1
    assert not node.backend.holds(SEGMENT)


async def test_index_does_not_grow_far_beyond_what_nginx_may_store(site, running, origin, monkeypatch):
    monkeypatch.setattr("edge.nginx.scanner._INTERVAL_OVER_SIZE_S", 0.0)
    monkeypatch.setattr("edge.nginx.cache_state.PendingWrite.is_pending", lambda *_: False)
    site.settings |= {"nginx__max_bytes": "1MiB", "nginx__fill_bytes_s": "1GiB"}
    node = await site.start_node(running)
    for number in range(3):
        origin.serve(path := f"/{number}.m4s", bytes(800_000), MEDIA)
        await site.get(path)
        (await only_file(site.folder)).unlink()  # as nginx does, every ten seconds
    await until(lambda: not node.backend.holds("/0.m4s"))


async def test_two_nodes_cannot_share_a_folder(site, running):
    await site.start_node(running)
    with pytest.raises(ConfigError, match=r"nginx.folder: .* is used by another process"):
        open_folder(backend(running.nodes["pune"])._folder)


async def test_purge_by_http_is_acknowledged_when_nginx_has_removed_the_object(site, running, http):
    node = await site.start_node(running)
    await site.get(SEGMENT)
    async with http.post(node.member.admin + "/v1/purge", json={"url": SEGMENT}) as answer:
        assert answer.status == 202
    await until(lambda: node.events.to_json()[0]["reached"] == ["pune"])
    assert (await site.get(SEGMENT)).cache.startswith("fwd=uri-miss")


async def test_purges_work_without_the_cache_folder(site, running):
    node = await site.start_node(running)
    await site.get(SEGMENT)
    shutil.rmtree(site.folder / "cache")
    await purged(node, Purge("prefix", "/"))
    await purged(node, Purge("url", SEGMENT, soft=True))


async def test_purge_method_needs_the_admin_token(origin, running, http, tmp_path):
    (tmp_path / "token").write_text("a long random word")
    site = Site(tmp_path / "shared", origin.url, http, admin__token_file=str(tmp_path / "token"))
    await site.start_nginx()
    await site.start_node(running)
    for _ in range(2):
        await site.get(SEGMENT)
    assert (await site.get(SEGMENT, "PURGE")).status == 401
    assert len(cached_files(site.folder)) == 1
    assert (await site.get(SEGMENT, "PURGE", Authorization="Bearer a long random word")).status == 200
    assert cached_files(site.folder) == []
    await site.stop_nginx()
