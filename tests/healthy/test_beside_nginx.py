"""Scenes in real time: through nodes with the real nginx, and at the same time through a stock nginx.

The stock nginx is the control: it shows that a plain cache keeps the rules.
"""

import asyncio
from contextlib import AsyncExitStack
from dataclasses import replace

import pytest

from encoders.conftest import origins_of
from healthy.plain_cache import run_plain_cache
from healthy.rules import assert_rules
from healthy.runs import play, run_origins, settings_for
from healthy.scenes import random_scene
from needs import needs
from nginx.site import Site, nodes_for_viewers
from public.signing.signer import Signer
from speed import TOO_SLOW
from wait import until

pytestmark = [pytest.mark.integration, pytest.mark.speed, needs("nginx"), pytest.mark.timeout(180)]

# None has a radio with a lifetime: a stock nginx would read that for ever.
SEEDS = {
    "pause, radio and two nodes": 17,
    "failing copy, steering and tokens": 50,
    "ranges of a file with a weak ETag": 14,
    "sessions and a download without a length": 5,
    "dead origin and a backup with other numbers": 39,
    "hiccup and an aligned backup": 57,
}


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


@pytest.mark.nightly(but="failing copy")
@pytest.mark.parametrize("seed", SEEDS.values(), ids=SEEDS)
async def test_nodes_keep_the_rules_that_a_stock_nginx_keeps(seed, tmp_path, running, http):
    scene = random_scene(seed)
    run, control = await asyncio.gather(
        play_through_nodes(scene, tmp_path, running, http), play_through_plain_caches(scene, tmp_path)
    )
    assert_rules(control, f"{TOO_SLOW}, or a rule is wrong: the stock nginx breaks it")
    assert_rules(run)
