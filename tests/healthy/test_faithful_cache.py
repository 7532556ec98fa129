"""A node is a faithful cache: for the viewer, for the player's own failover, and for the origin."""

import pytest

from encoders.conftest import origins_of
from healthy.rules import violations
from healthy.runs import play, run_origins, settings_for
from healthy.scenes import random_scene
from healthy.seeds import NEW_SEEDS
from public.signing.signer import Signer

FOUND = ()  # seeds that have shown a fault; only these are in the gate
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
    if broken := violations(run):
        pytest.fail("\n".join([*broken, f"in {scene}"]), pytrace=False)
