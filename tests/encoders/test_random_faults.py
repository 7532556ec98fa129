"""While one origin advances, viewers' playlists do, and all that they list can be loaded."""

import asyncio
import math
import os
import random
import time

import pytest

from edge.decide.origins.playlist_watch import CHECK_MAX_S
from encoders.conftest import origins_of, with_workers
from encoders.moves import STREAMS
from encoders.packager import RENDITIONS, SEGMENT_S

RUNS = int(os.environ.get("ORIGIN_FAULT_RUNS", len(STREAMS)))  # `make swarm` makes more
FIRST_SEED = RUNS * int(os.environ.get("TEST_SEED", "0"))
STEPS = 10
FAULTS = ("freeze", "freeze one", "lose", "fail", "lag", "restart")
LAG_MAX_S = 7
# A stream that was dead everywhere is checked at long intervals. Its new origin may lag, or have to prove itself.
RECOVERY_S = CHECK_MAX_S + LAG_MAX_S + 2 * SEGMENT_S


def advances(encoder):
    return encoder.status == 200 and encoder.frozen_at == math.inf


def change(encoder, rng, kinds):
    """Returns what has happened."""
    kind = rng.choice(kinds)
    if kind.startswith("freeze") and encoder.frozen_at == math.inf:
        encoder.freeze(*RENDITIONS[: 1 if kind == "freeze one" else 2])
    elif kind in ("lose", "fail"):
        encoder.status = 404 if kind == "lose" else 503
    elif kind == "lag":  # it pauses, and goes on where it was
        encoder.lag_s = min(LAG_MAX_S, encoder.lag_s + rng.uniform(0, LAG_MAX_S))
    elif kind == "restart":
        encoder.restart()
    elif kind == "recover":
        encoder.recover()
    return kind


def assert_undisturbed(viewers, wait_max_s, history):
    for viewer in viewers:
        assert (viewer.errors, viewer.playlist_errors, viewer.went_back) == ([], [], 0), history
        assert viewer.waited_s <= wait_max_s, history


@pytest.fixture(params=range(FIRST_SEED, FIRST_SEED + RUNS))
async def scene(request, start_zones, packagers, watch):
    """Random numbers, origins, a stream, and its viewers at two nodes."""
    rng = random.Random(seed := request.param)
    origins, stream = packagers[: rng.choice([2, 2, 3])], STREAMS[seed % len(STREAMS)]
    zones, shield = rng.choice([(["west"] * 2, ""), (["west", "south"], ""), (["west", "south"], "west")])
    nodes = await start_zones(
        zones, origins_of(*origins, ranked=rng.random() < 0.7), cache__shield_zone=shield
    )
    # The order of equal origins depends on their ports, and a run must not.
    order = (
        nodes[0]
        .cache.origins.by_service[""]
        .pool.ranked(f"/{stream}/main.{'mpd' if 'dash' in stream else 'm3u8'}")
    )
    origins.sort(key=lambda one: order.index(one.url))
    for origin in origins:
        origin.round_trip_s = rng.choice([0, 0.1])
    viewers = [watch(node, stream, rendition) for node, rendition in zip(nodes, RENDITIONS, strict=True)]
    await asyncio.sleep(3)
    return rng, origins, stream, viewers


@pytest.mark.nightly
async def test_no_request_fails_while_one_origin_has_no_fault(scene):
    (rng, origins, stream, viewers), history = scene, []
    sound = rng.choice(origins[1:])
    for step in range(STEPS // 2):
        origin = rng.choice([one for one in origins if one is not sound])
        kinds = (*FAULTS, "recover", "recover") if step else FAULTS
        history.append((origin.name, change(origin.encoders[stream], rng, kinds), time.time()))
        await asyncio.sleep(rng.uniform(0, 5 * SEGMENT_S))
        assert_undisturbed(viewers, 3 * SEGMENT_S, history)


@pytest.mark.nightly
@with_workers
async def test_no_request_fails_with_workers_while_one_origin_has_no_fault(scene):
    await test_no_request_fails_while_one_origin_has_no_fault(scene)


@pytest.mark.nightly
async def test_playlists_advance_again_while_one_origin_does(scene):
    """All origins may fail, so viewers may have to change to other numbers."""
    (rng, origins, stream, viewers), history = scene, []
    for _ in range(STEPS):
        origin = rng.choice(origins)
        history.append((origin.name, change(origin.encoders[stream], rng, (*FAULTS, "recover", "recover"))))
        await asyncio.sleep(rng.uniform(0, SEGMENT_S))
        if rng.random() < 0.3 or not any(advances(one.encoders[stream]) for one in origins):
            continue  # the next fault comes before the nodes have dealt with this one
        await asyncio.sleep(RECOVERY_S)
        for viewer in viewers:
            viewer.begin_anew()
        await asyncio.sleep(4 * SEGMENT_S)
        history.append(time.time())
        assert_undisturbed(viewers, 2.5 * SEGMENT_S, history)
