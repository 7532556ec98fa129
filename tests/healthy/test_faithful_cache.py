"""A node is a faithful cache: for the viewer, for the player's own failover, and for the origin."""

import os

import pytest

from encoders.conftest import origins_of, processes, start_zones  # noqa: F401
from healthy.rules import violations
from healthy.runs import play, run_origins, settings_for
from healthy.scenes import random_scene
from public.signing.signer import Signer

RUNS = int(os.environ.get("HEALTHY_RUNS", "24"))  # `make swarm` makes more
FIRST_SEED = RUNS * int(os.environ.get("TEST_SEED", "0"))
SEEDS = range(FIRST_SEED, FIRST_SEED + RUNS)


@pytest.fixture
def scene(seed):
    return random_scene(seed)


@pytest.fixture
def workers(scene):
    return scene.workers


@pytest.mark.parametrize("seed", SEEDS)
async def test_random_scenes_keep_the_rules(scene, start_zones, tmp_path):  # noqa: F811
    signer = Signer(tmp_path)
    async with run_origins(scene) as origins:
        nodes = await start_zones(scene.zones, origins_of(*origins), **settings_for(scene, signer))
        run = await play(scene, origins, [one.member.public for one in nodes], scene.is_signed and signer)
    if broken := violations(run):
        pytest.fail("\n".join([*broken, f"in {scene}"]), pytrace=False)
