"""Purges apply to both tiers immediately, and neither a restart nor a kill -9 undoes them."""

import asyncio
from dataclasses import replace

import pytest

from cache.disk_world import Gate, forget, recorded, tier, written
from cache.fake_origin import SEGMENT, ask, body_of, read
from edge.cache.disk import purge_recorder as recorder
from edge.cache.disk import reader
from edge.cache.disk.journal import REMOVED, UNTOUCHED, Journal, PurgeTable, Record, read_journal
from edge.cache.purge import Purge, revalidate_all
from edge.http.body import Body
from wait import PATIENCE_S, until

TAGGED = {"Cache-Control": "max-age=3600, stale-if-error=600", "ETag": '"a"', "Surrogate-Key": "event-7"}
KINDS = [Purge("url", SEGMENT), Purge("prefix", "/live/"), Purge("tag", "event-7")]
SOFT = [Purge(one.what, one.value, soft=True) for one in KINDS]
MISS = '"pune"; fwd=uri-miss; fwd-status=200; stored'


async def cached(world, body=b"old", **limits):
    """A cache that has the segment in memory and on disk."""
    world.origin.serve(SEGMENT, body, TAGGED)
    cache = await world.start(**limits)
    await ask(cache)
    await written(cache)
    world.origin.serve(SEGMENT, b"new", {**TAGGED, "ETag": '"b"'})
    return cache


async def status(cache):
    return (await ask(cache)).headers["Cache-Status"]


@pytest.mark.parametrize("purge", KINDS)
@pytest.mark.parametrize("in_memory", [True, False])
async def test_a_hard_purge_covers_both_tiers(world, purge, in_memory):
    cache = await cached(world)
    if not in_memory:
        forget(cache)
    assert cache.purge(purge) == 1  # one object in both tiers
    assert await status(cache) == MISS
    await written(cache)
    assert len(world.files()) == 1  # the new one
    assert cache.purge(Purge("url", "/other")) == 0


@pytest.mark.parametrize("purge", SOFT)
@pytest.mark.parametrize("then", ["memory", "disk", "restart"])
async def test_a_soft_purge_makes_responses_stale_in_both_tiers(world, clock, purge, then):
    cache = await cached(world)
    assert cache.purge(purge) == 1
    if then == "disk":
        forget(cache)
    elif then == "restart":
        cache = await world.restart()
    await world.origin.stop()
    answer = await ask(cache)
    assert (answer.body, answer.headers["Cache-Status"]) == (b"old", '"pune"; fwd=stale; detail=connect')
    await world.origin.start()
    clock.now += 1  # a failed fill is remembered for a moment
    assert await status(cache) == '"pune"; fwd=stale; fwd-status=200; stored'


@pytest.mark.parametrize("purge", KINDS + SOFT)
async def test_a_kill_does_not_undo_a_recorded_purge(world, monkeypatch, purge):
    cache = await cached(world)
    for name in ("remove", "mark_stale"):
        monkeypatch.setattr(tier(cache)._files, name, lambda *_: None)  # as if the process was killed before
    cache.purge(purge)
    assert not cache.recorded
    await recorded(cache)
    await world.kill()
    assert len(world.files()) == 1
    cache = await world.start()
    expected = '"pune"; fwd=stale; fwd-status=200; stored' if purge.soft else MISS
    assert await status(cache) == expected
    await written(cache)
    assert len(world.files()) == 1
    assert (await ask(cache)).body == b"new"
    cache = await world.restart()  # newer responses stay
    assert (await ask(cache)).body == b"new"
    assert cache.counters.disk_hits == 1


@pytest.mark.parametrize("purge", KINDS)
async def test_a_purge_while_the_file_is_written(world, monkeypatch, purge):
    world.origin.serve(SEGMENT, b"old", TAGGED)
    cache = await world.start()
    gate = Gate(monkeypatch, tier(cache)._files, "write")
    await ask(cache)
    await gate.reached()
    assert cache.purge(purge) == 1
    await recorded(cache)
    world.origin.serve(SEGMENT, b"new", TAGGED)
    gate.open()
    await world.kill()
    assert len(world.files()) == 1  # the old one, written after the purge
    cache = await world.start()
    assert await status(cache) == MISS


@pytest.mark.parametrize("purge", KINDS + SOFT)
async def test_a_purge_while_the_file_is_read(world, monkeypatch, purge):
    cache = await cached(world)
    forget(cache)
    gate = Gate(monkeypatch, tier(cache)._files, "load")
    viewer = asyncio.create_task(ask(cache))
    await gate.reached()
    assert cache.purge(purge) == 1
    gate.open()
    assert (await viewer).body == b"new"
    assert (await ask(cache)).body == b"new"


@pytest.mark.parametrize("purge", KINDS + SOFT)
async def test_a_purge_between_a_read_and_the_response(world, monkeypatch, purge):
    cache = await cached(world)
    forget(cache)
    context = tier(cache)._reader.context

    def promote(found):
        context.promote(found)
        asyncio.get_running_loop().call_soon(cache.purge, purge)  # before the waiting request continues

    monkeypatch.setattr(tier(cache)._reader, "context", replace(context, promote=promote))
    assert (await ask(cache)).body == b"new"


@pytest.mark.parametrize("purge", KINDS + SOFT)
async def test_a_purge_of_a_response_whose_file_is_open(world, purge):
    cache = await cached(world, b"old" * 1000, disk_stream_bytes=1000)
    forget(cache)
    before = await ask(cache)
    assert isinstance(before.body, Body)
    assert cache.purge(purge) == 1
    assert body_of(await ask(cache)) == b"new"
    await written(cache)
    assert await read(before.body) == b"old" * 1000  # requested before the purge


@pytest.mark.parametrize("purge", KINDS + SOFT)
async def test_a_purge_during_the_scan(world, monkeypatch, purge):
    await cached(world)
    await world.stop()
    gate = Gate(monkeypatch, reader, "_read_headers")
    cache = await world.start(disk_start_s=0.01)
    assert cache.purge(purge) == 0  # the scan has not found it yet
    gate.open()
    await tier(cache)._scanned.wait()
    expected = '"pune"; fwd=stale; fwd-status=200; stored' if purge.soft else MISS
    assert await status(cache) == expected


async def test_an_event_received_again_after_a_restart_is_skipped(world):
    cache = await cached(world)
    assert cache.purge(KINDS[0], "pune 5") == 1
    assert (await ask(cache)).body == b"new"
    cache = await world.restart()
    assert cache.purge(KINDS[0], "pune 5") == 0
    assert (await status(cache)).startswith('"pune"; hit')
    assert cache.purge(KINDS[0], "pune 6") == 1
    assert await status(cache) == MISS


def refuse(*_):
    raise OSError(28, "No space left on device")


@pytest.mark.parametrize("purge", [KINDS[2], SOFT[2]])
async def test_without_a_journal_a_purge_is_recorded_once_files_are_removed(
    world, monkeypatch, caplog, purge
):
    cache = await cached(world)
    monkeypatch.setattr(Journal, "append", refuse)
    cache.purge(purge)
    await recorded(cache)
    assert cache.counters.disk_errors == {"full": 1}
    assert "purges cannot be recorded" in caplog.text
    await world.kill()
    cache = await world.start()
    assert await status(cache) == ('"pune"; fwd=stale; fwd-status=200; stored' if purge.soft else MISS)


async def test_a_purge_is_not_recorded_if_neither_journal_nor_files_can_change(world, monkeypatch):
    cache = await cached(world)
    with monkeypatch.context() as patch:
        patch.setattr(recorder, "RETRY_S", 0.01)
        patch.setattr(Journal, "append", refuse)
        patch.setattr(tier(cache)._files, "remove", refuse)
        cache.purge(KINDS[0])
        with pytest.raises(TimeoutError):
            async with asyncio.timeout(0.1):
                await recorded(cache)
        assert await status(cache) == MISS  # but it takes effect
    await recorded(cache)


async def test_the_journal_drops_purges_that_are_applied(world, monkeypatch):
    monkeypatch.setattr(recorder, "RECORDS_MAX", 20)
    cache = await cached(world)
    for number in range(100):
        cache.purge(Purge("tag", f"event-{number}"), f"pune {number}")
        await recorded(cache)
    await world.stop()
    contents = read_journal(world.folder / "journal")
    assert contents
    assert 10 <= len(contents.records) <= 20
    assert contents.records[-1].ident == "pune 99"
    cache = await world.start()
    assert await status(cache) == MISS


async def test_the_journal_is_closed_only_after_its_compaction(world, monkeypatch):
    monkeypatch.setattr(recorder, "RECORDS_MAX", 2)
    monkeypatch.setattr("edge.cache.disk.tier.CLOSE_S", PATIENCE_S)
    cache = await cached(world)
    compacting, thread = Gate(monkeypatch, tier(cache)._opened.journal, "begin"), tier(cache).recorder._thread
    for number in range(2):
        cache.purge(Purge("tag", f"event-{number}"))
    await compacting.reached()
    stopping = asyncio.create_task(world.stop())
    await until(lambda: thread.waiting > 1 or stopping.done())
    has_stopped_early = stopping.done()
    compacting.open()
    await stopping
    assert not has_stopped_early
    assert len(read_journal(world.folder / "journal").records) == 1


async def test_the_journal_keeps_purges_until_they_are_applied(world, monkeypatch):
    cache = await cached(world)
    # As if the process was killed before.
    monkeypatch.setattr(tier(cache)._files, "mark_stale", lambda *_: None)
    cache.purge(SOFT[2])
    await recorded(cache)
    await world.kill()
    monkeypatch.setattr(recorder, "RECORDS_MAX", 20)
    cache = await world.start()
    for number in range(40):
        cache.purge(Purge("tag", f"other-{number}"))
        await recorded(cache)
    await world.kill()
    contents = read_journal(world.folder / "journal")
    assert contents
    assert "event-7" not in [one.value for one in contents.records]
    assert await status(await world.start()) == '"pune"; fwd=stale; fwd-status=200; stored'


async def test_purges_that_cannot_be_applied_are_replaced_by_one_of_everything(world, monkeypatch):
    monkeypatch.setattr(recorder, "RECORDS_MAX", 20)
    cache = await cached(world)
    monkeypatch.setattr(tier(cache)._files, "remove", refuse)
    for number in range(60):
        cache.purge(Purge("tag", f"event-{number}"))
        await recorded(cache)
    await world.kill()
    contents = read_journal(world.folder / "journal")
    assert contents
    assert len(contents.records) <= 41
    assert (contents.records[0].what, contents.records[0].value) == ("prefix", "/")
    monkeypatch.undo()
    assert await status(await world.start()) == MISS


async def test_a_large_purge_does_not_block_the_event_loop(world):
    cache = await world.start(purge_slice=3)
    for number in range(120):
        world.origin.serve(f"/{number}.m4s", b"old", TAGGED)
        await ask(cache, f"/{number}.m4s")
    await written(cache)
    turns = 0

    async def others():
        nonlocal turns
        while True:
            turns += 1
            await asyncio.sleep(0)

    neighbour = asyncio.create_task(others())
    assert cache.purge(Purge("tag", "event-7")) == 120
    world.origin.serve("/119.m4s", b"new", TAGGED)
    assert cache.store.memory.pending_purges > 100
    assert (await ask(cache, "/119.m4s")).body == b"new"
    assert cache.store._sweeping
    await cache.store._sweeping
    neighbour.cancel()
    assert turns > 30
    assert len(cache.store.memory) == 1
    await written(cache)
    assert len(world.files()) == 1
    assert cache.counters.purged_objects == 120


async def test_without_a_disk_purges_are_recorded_immediately(world):
    world.origin.serve(SEGMENT, b"old", TAGGED)
    cache = await world.start(disk_path="")
    await ask(cache)
    assert cache.purge(KINDS[0], "pune 5") == 1
    told = []
    cache.when_recorded(lambda: told.append(1))
    assert (cache.recorded, told) == (True, [1])
    assert [one.name for one in cache.store.tiers] == ["memory"]


@pytest.mark.parametrize("then", ["memory", "disk", "restart"])
async def test_after_a_gap_nothing_is_served_that_the_origin_has_not_confirmed(world, then):
    cache = await cached(world)
    cache.purge(revalidate_all(strict=False))
    cache.purge(revalidate_all(strict=True))
    if then == "disk":
        forget(cache)
    elif then == "restart":
        cache = await world.restart()
    assert cache.holds(SEGMENT)
    await world.origin.stop()
    assert (await ask(cache)).status == 502


def test_journal_finds_a_purge_of_one_query():
    table = PurgeTable([Record(2, "url", "/a.jpg?width=640", soft=False, at=0.0, ident="")])
    found = [table.stale_from(key, (), 1) for key in ("/a.jpg?width=640", "/a.jpg?width=320", "/a.jpg")]
    assert found == [REMOVED, UNTOUCHED, UNTOUCHED]


async def test_journal_stays_short_while_purges_keep_coming(world, monkeypatch):
    monkeypatch.setattr(recorder, "RECORDS_MAX", 50)
    cache = await world.start()
    for number in range(600):
        cache.purge(Purge("url", f"/{number}"))
        await asyncio.sleep(0.001)
    assert len(tier(cache).recorder._records) < 300
