"""While one origin advances, viewers' playlists do, and all that they list can be loaded."""

import asyncio
import math
import os
import random
import time

import pytest

from edge.decide.playlist_watch import CHECK_MAX_S
from encoders.conftest import origins_of
from encoders.packager import RENDITIONS, SEGMENT_S

RUNS = int(os.environ.get("ORIGIN_FAULT_RUNS", "6"))
STEPS = 10
LAG_MAX_S = 7
# A stream that was dead everywhere is checked at long intervals. Its new origin may lag, or have to prove itself.
RECOVERY_S = CHECK_MAX_S + LAG_MAX_S + 2 * SEGMENT_S


def advances(encoder):
    return encoder.status == 200 and encoder.frozen_at == math.inf


def change(encoder, rng):
    """Returns what has happened."""
    kind = rng.choice(["freeze", "freeze one", "lose", "fail", "lag", "restart", "recover", "recover"])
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


@pytest.mark.parametrize("seed", range(RUNS))
async def test_playlists_advance_while_one_origin_does(start_zones, packagers, watch, seed):
    rng, history = random.Random(seed), []
    origins, stream = packagers[: rng.choice([2, 2, 3])], ("hls", "dash", "ll")[seed % 3]
    zones, shield = rng.choice([(["west"] * 2, ""), (["west", "south"], ""), (["west", "south"], "west")])
    nodes = await start_zones(
        zones, origins_of(*origins, ranked=rng.random() < 0.7), cache__shield_zone=shield
    )
    viewers = [watch(node, stream, rendition) for node, rendition in zip(nodes, RENDITIONS, strict=True)]
    await asyncio.sleep(3)
    for _ in range(STEPS):
        origin = rng.choice(origins)
        history.append((origin.name, change(origin.encoders[stream], rng)))
        await asyncio.sleep(rng.uniform(0, SEGMENT_S))
        if rng.random() < 0.3 or not any(advances(one.encoders[stream]) for one in origins):
            continue  # the next fault comes before the nodes have dealt with this one
        await asyncio.sleep(RECOVERY_S)
        for viewer in viewers:
            viewer.begin_anew()
        await asyncio.sleep(4 * SEGMENT_S)
        history.append(time.time())
        for viewer in viewers:
            assert (viewer.errors, viewer.playlist_errors, viewer.went_back) == ([], [], 0), history
            assert viewer.waited_s <= 2.5 * SEGMENT_S, history
