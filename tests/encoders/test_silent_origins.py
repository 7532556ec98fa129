"""An origin that does not answer: viewers cannot wait until its requests fail. Time is virtual."""

import asyncio
import time

import pytest

from encoders.conftest import origins_of, with_workers
from encoders.moves import WAIT_MAX_S, moves_of
from encoders.packager import RENDITIONS, SEGMENT_S


@pytest.mark.parametrize("zones", [["west"], ["west", "west", "south", "south"]], ids=["node", "cluster"])
@pytest.mark.parametrize(("stream", "phase_s"), [("hls", 0.3), ("hls", 1.5), ("dash", 0.3)])
async def test_reloads_take_less_than_a_second(start_zones, packagers, watch, zones, stream, phase_s):
    primary, backup, _ = packagers
    nodes = await start_zones(zones, origins_of(primary, backup))
    await asyncio.sleep((primary.encoders[stream].started_at + phase_s - time.time()) % SEGMENT_S)
    viewers = [watch(node, stream, name, every_s=SEGMENT_S) for node in nodes for name in RENDITIONS]
    await asyncio.sleep(7)
    primary.links = dict.fromkeys(zones, "silent")
    await asyncio.sleep(15)
    for viewer in viewers:
        viewer.assert_undisturbed(WAIT_MAX_S[stream])
        assert viewer.slowest_s < 1
    assert all(list(moves_of(node).values()) == [backup.url] for node in nodes)


@pytest.mark.parametrize(
    ("prefix", "lag_s", "query"),
    [("", 0, ""), ("other-", 0, ""), ("", 5, ""), ("", 0, "session=1")],
    ids=["aligned", "not-aligned", "lagging", "own-url"],
)
async def test_one_slow_answer_moves_no_stream(start_zones, packagers, watch, prefix, lag_s, query):
    primary, backup, _ = packagers
    backup.encoders["hls"].prefix = prefix
    backup.encoders["hls"].lag_s = lag_s
    [node] = await start_zones(["west"], origins_of(primary, backup))
    viewer = watch(node, "hls", every_s=SEGMENT_S, query=query)
    await asyncio.sleep(7.5)
    primary.round_trip_s = 1.2
    await asyncio.sleep(1.5)
    primary.round_trip_s = 0
    await asyncio.sleep(10)
    viewer.assert_undisturbed(2 * SEGMENT_S)
    assert (moves_of(node), viewer.sources[-1]) == ({}, "a")
    assert ("b" in viewer.sources) == (not (prefix or lag_s or query))


async def test_an_origin_that_is_always_slow_keeps_its_stream(start_zones, packagers, watch):
    primary, backup, _ = packagers
    primary.round_trip_s = 0.8
    [node] = await start_zones(["west"], origins_of(primary, backup))
    viewer = watch(node, "hls", every_s=SEGMENT_S)
    await asyncio.sleep(30)
    viewer.assert_undisturbed()
    assert (set(viewer.sources), backup.requests()) == ({"a"}, 0)


@with_workers
async def test_reloads_wait_only_once_for_a_silent_origin_with_workers(start_zones, packagers, watch):
    await test_reloads_take_less_than_a_second(start_zones, packagers, watch, ["west"], "hls", 0.3)
