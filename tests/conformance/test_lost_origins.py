"""A node that cannot reach its origins, and what follows when it can again."""

import asyncio

import pytest

from cache.fake_origin import PretendOrigin
from cluster import reserve_port
from edge.cache.purge import Purge
from edge.config.cache import DEFAULT_ORIGIN
from http_client import fetch
from nginx.site import nodes_for_viewers
from wait import until

INIT = "/live/v360/init.mp4"
CACHED = {"Cache-Control": "max-age=300", "ETag": '"unchanged"'}


@pytest.fixture
async def backup():
    backup = PretendOrigin()
    await backup.start()
    yield backup
    await backup.stop()


@pytest.fixture
def settings(origin, backup):
    return {
        "cache__origin": DEFAULT_ORIGIN,
        "cache__origins": f"{origin.url};priority=1,{backup.url};priority=2",
    }


@pytest.mark.parametrize("soft", [False, True])
async def test_another_zone_fetches_again_what_this_node_takes_for_purged(
    subject, origin, running, http, soft
):
    unreachable = f"http://127.0.0.1:{reserve_port()}"
    cut_off = await running.start("delhi", node__zone="delhi", cache__origin=unreachable)
    await until(lambda: nodes_for_viewers(cut_off) == nodes_for_viewers(subject.node) == 2)
    await asyncio.sleep(cut_off.gossip.view().max_age_s)
    origin.serve(INIT, b"media", CACHED)
    assert (await fetch(http, cut_off.member.public + INIT)).body == b"media"

    origin.serve(INIT, b"corrected", CACHED | ({"ETag": '"new"'} if soft else {}))
    assert (await fetch(http, subject.url + INIT, headers={"Cache-Control": "no-cache"})).body == b"media"
    cut_off.backend.purge(Purge("prefix", "/live/", soft))
    if soft:  # the first request gets the stale copy, and begins the fill
        await fetch(http, cut_off.member.public + INIT)
        await until(lambda: cut_off.cache.counters.peer_fills == 2)
    answer = await fetch(http, cut_off.member.public + INIT)
    assert (answer.status, answer.body, origin.counts[INIT]) == (200, b"corrected", 2)


async def test_a_backup_that_nobody_needs_is_found_to_be_up_again(subject, origin, backup):
    pool = subject.node.cache.origins.pools[""]
    await origin.stop()
    await backup.stop()
    for number in range(4):
        assert (await subject.get(f"/live/v360/{number}.m4s")).status >= 500
    await until(lambda: pool.is_down)

    await origin.start()
    await until(lambda: pool.is_up(pool.states[0]))
    assert not pool.is_up(pool.states[1])
    await backup.start()
    await until(lambda: pool.is_up(pool.states[1]))
    assert (origin.counts.total(), backup.counts.total()) == (1, 1)
