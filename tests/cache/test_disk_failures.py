"""Disk errors and slow disks: no request fails, and the disk is paused and tried again."""

import asyncio
import errno

import pytest

from cache.disk_world import Gate, forget, tier, written
from cache.fake_origin import SEGMENT, ask
from edge.cache.disk import reader
from edge.cache.disk import tier as module
from edge.http.response import Lifetime, StoredResponse

HOUR = {"Cache-Control": "max-age=3600"}
OTHER = "/live/v240/8.m4s"
PAUSE_S = 10.5


def failing(number):
    def fail(*_, **__):
        raise OSError(number, "of a test")

    return fail


async def on_disk_only(world, **limits):
    for path in (SEGMENT, OTHER):
        world.origin.serve(path, b"old", HOUR)
    cache = await world.start(**limits)
    for path in (SEGMENT, OTHER):
        await ask(cache, path)
    await written(cache)
    for path in (SEGMENT, OTHER):
        world.origin.serve(path, b"new", HOUR)
        forget(cache, path)
    return cache


async def test_writing_is_paused_after_an_error(world, clock, monkeypatch, caplog):
    world.origin.serve(SEGMENT, b"media", HOUR)
    world.origin.serve(OTHER, b"media", HOUR)
    cache = await world.start()
    with monkeypatch.context() as patch:
        patch.setattr(tier(cache)._files, "write", failing(errno.EIO))
        assert (await ask(cache)).body == b"media"
        await written(cache)
    assert (await ask(cache, OTHER)).body == b"media"
    assert (cache.counters.disk_errors, cache.counters.disk_skipped) == ({"io": 1}, {"paused": 1})
    assert [(await ask(cache, path)).body for path in (SEGMENT, OTHER)] == [b"media"] * 2
    assert cache.store.tiers[1].objects == 0
    assert caplog.text.count("the cache cannot write to disk (of a test)") == 1
    clock.now += PAUSE_S
    world.origin.serve("/live/v240/9.m4s", b"media", HOUR)
    await ask(cache, "/live/v240/9.m4s")
    await written(cache)
    assert (cache.store.tiers[1].objects, len(world.files())) == (1, 1)


async def test_responses_stay_in_memory_only_while_the_backlog_is_full(world, monkeypatch):
    cache = await world.start(disk_backlog_bytes=10_000)
    gate = Gate(monkeypatch, tier(cache)._files, "write")
    for number in range(10):
        world.origin.serve(f"/{number}.m4s", bytes(4_000), HOUR)
        assert (await ask(cache, f"/{number}.m4s")).status == 200
    assert cache.counters.disk_skipped == {"backlog": 7}
    gate.open()
    await written(cache)
    assert len(world.files()) == cache.store.tiers[1].objects == 3
    assert tier(cache)._writer.waiting_bytes == tier(cache)._writer.waiting_objects == 0


async def test_reading_is_paused_after_a_timeout(world, clock, monkeypatch):
    cache = await on_disk_only(world, disk_timeout_s=0.02)
    gate = Gate(monkeypatch, tier(cache)._files, "load")
    assert (await ask(cache)).body == b"new"  # from the origin
    assert (await ask(cache, OTHER)).body == b"new"
    assert (gate.calls, cache.counters.disk_errors) == (1, {"timeout": 1})
    gate.open()
    forget(cache)
    await written(cache)
    clock.now += PAUSE_S
    assert (await ask(cache)).headers["Cache-Status"].startswith('"pune"; hit')
    assert gate.calls == 2


async def test_the_origin_is_asked_if_too_many_reads_are_queued(world, monkeypatch):
    monkeypatch.setattr(reader, "READS_MAX", 1)
    cache = await on_disk_only(world)
    gate = Gate(monkeypatch, tier(cache)._files, "load")
    first = asyncio.create_task(ask(cache))
    await gate.reached()
    assert (await ask(cache, OTHER)).body == b"new"
    assert cache.counters.disk_errors == {"busy": 1}
    gate.open()
    assert (await first).body == b"old"


@pytest.mark.parametrize(("number", "stays"), [(errno.EIO, False), (errno.EMFILE, True)])
async def test_a_failed_read_drops_the_file_unless_the_process_lacks_resources(
    world, monkeypatch, number, stays
):
    cache = await on_disk_only(world)
    await world.origin.stop()
    with monkeypatch.context() as patch:
        patch.setattr(tier(cache)._files, "load", failing(number))
        assert (await ask(cache)).status == 502
    assert cache.counters.disk_errors["io"] == (2 if stays else 1)  # the second read is after the failed fill
    await written(cache)
    assert len(world.files()) == (2 if stays else 1)


async def test_responses_that_do_not_fit_on_disk_stay_in_memory(world):
    cache = await world.start(disk_max_bytes=8192)
    world.origin.serve(SEGMENT, bytes(10_000), HOUR)
    await ask(cache)
    odd = StoredResponse(OTHER, 200, {"X": "\udcff"}, b"", "", "", 0.0, 0.0, Lifetime(3600.0))
    assert cache.store.put(odd)
    assert cache.counters.disk_skipped == {"too_large": 1, "unwritable": 1}
    assert len(cache.store.memory) == 2
    await written(cache)
    assert not world.files()


async def test_closing_does_not_wait_for_a_disk_that_hangs(world, monkeypatch):
    monkeypatch.setattr(module, "CLOSE_S", 0.05)
    world.origin.serve(SEGMENT, b"media", HOUR)
    cache = await world.start()
    gate = Gate(monkeypatch, tier(cache)._files, "write")
    await ask(cache)
    await gate.reached()
    async with asyncio.timeout(5):
        await world.stop()
    gate.open()


async def test_closing_finishes_pending_writes(world):
    cache = await world.start()
    for number in range(20):
        world.origin.serve(f"/{number}.m4s", b"media", HOUR)
        await ask(cache, f"/{number}.m4s")
    await world.stop()
    assert len(world.files()) == 20
    assert not list((world.folder / "tmp").iterdir())
