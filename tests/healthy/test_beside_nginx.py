"""Scenes in real time: through nodes with the real nginx, and at the same time through a stock nginx.

The stock nginx is the control. If it breaks a rule, then the rule is wrong or the machine was too slow.
"""

import asyncio
from contextlib import AsyncExitStack
from dataclasses import replace

import pytest

from encoders.conftest import origins_of
from healthy import rules
from healthy.plain_cache import run_plain_cache
from healthy.rules import violations
from healthy.runs import play, run_origins, settings_for
from healthy.scenes import random_scene
from needs import needs
from nginx.site import Site, nodes_for_viewers
from public.signing.signer import Signer
from wait import until

pytestmark = [pytest.mark.integration, pytest.mark.speed, needs("nginx"), pytest.mark.timeout(180)]

import os
SEEDS = eval(os.environ["SEEDS"])


async def play_through_nodes(scene, folder, running, http):
    signer, nodes, urls = Signer(folder), [], []
    async with run_origins(scene) as origins, AsyncExitStack() as stack:
        for number, zone in enumerate(scene.zones):
            name = f"{zone}-{number}"
            site = Site(folder / name, "", http, node__name=name, node__zone=zone)
            site.settings |= settings_for(scene, signer) | {"cache__origins": origins_of(*origins)}
            del site.settings["cache__origin"]
            stack.push_async_callback(site.stop_nginx)
            await site.start_nginx()
            nodes.append(await site.start_node(running))
            urls.append(site.url)
        await until(lambda: all(nodes_for_viewers(one) == len(nodes) for one in nodes))
        return await play(scene, origins, urls, scene.is_signed and signer)


async def play_through_plain_caches(scene, folder):
    """They have one origin, and would take tokens and CMCD for a part of the key."""
    scene = replace(scene, backup=None, people=tuple(replace(one, cmcd="") for one in scene.people))
    async with run_origins(scene) as origins, AsyncExitStack() as stack:
        urls = [
            await stack.enter_async_context(run_plain_cache(folder / f"plain-{number}", origins[0].url))
            for number in range(len(scene.zones))
        ]
        return await play(scene, origins, urls)


@pytest.mark.parametrize("seed", SEEDS)
async def test_both_keep_the_rules(seed, tmp_path, running, http):
    scene = random_scene(seed)
    run, control = await asyncio.gather(
        play_through_nodes(scene, tmp_path, running, http), play_through_plain_caches(scene, tmp_path)
    )
    broken = [*(f"stock nginx: {one}" for one in violations(control)), *violations(run)]
    if broken:
        pytest.fail("\n".join([*broken, f"in {scene}"]), pytrace=False)
