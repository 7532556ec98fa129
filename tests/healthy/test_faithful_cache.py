"""A node is a faithful cache: for the viewer, for the player's own failover, and for the origin."""

import pytest

from encoders.conftest import origins_of
from healthy.rules import assert_rules
from healthy.runs import play, run_origins, settings_for
from healthy.scenes import random_scene
from healthy.seeds import NEW_SEEDS
from public.signing.signer import Signer

# Seeds that have shown a fault. Only these are in the gate. Choose them anew if `random_scene` changes.
FOUND = (3, 4, 5, 7, 16, 18, 29, 32, 34, 66, 79, 102, 1006, 2157, 4119, 4210, 5397, 6200, 6475)
SEEDS = [*FOUND, *(pytest.param(seed, marks=pytest.mark.nightly) for seed in NEW_SEEDS if seed not in FOUND)]


@pytest.fixture
def scene(seed):
    return random_scene(seed)


@pytest.mark.parametrize("seed", SEEDS)
async def test_random_scenes_keep_the_rules(scene, start_zones, tmp_path):
    signer = Signer(tmp_path)
    async with run_origins(scene) as origins:
        nodes = await start_zones(scene.zones, origins_of(*origins), **settings_for(scene, signer))
        run = await play(scene, origins, [one.member.public for one in nodes], scene.is_signed and signer)
    assert_rules(run)
