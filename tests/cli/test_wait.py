"""`edge wait`."""

import asyncio
import time

from cluster import reserve_address
from edge.cli.wait import STEADY_S, UNCONFIRMED_S, wait_for_node
from programs import run_edge


async def wait(node, timeout_s=30):
    return await wait_for_node(node.member.admin, timeout_s)


async def test_waits_for_the_port_for_readiness_and_for_the_load_balancer(running):
    await running.start("pune")
    admin = str(reserve_address())
    waiting = asyncio.create_task(wait_for_node(f"http://{admin}", 60))
    await asyncio.sleep(3)
    started_at = time.monotonic()
    await running.start("delhi", admin__bind=admin, node__ready_delay_s="8")
    assert await waiting == (True, "delhi is ready; 2 of 2 members are alive", True)
    assert 0 <= time.monotonic() - started_at - 8 - STEADY_S < 4


async def test_first_node_of_a_new_cluster_is_ready_alone(running):
    own = str(reserve_address())
    pune = await running.start("pune", gossip__bind=own, gossip__seeds=f"{own},{reserve_address()}")
    outcome = await wait(pune)
    assert outcome.is_ready
    assert "alone" in outcome.text


async def test_node_that_has_lost_its_cluster_is_not_ready(running, tmp_path):
    await running.start("pune")
    assert (await wait(await running.start("delhi", node__state_path=str(tmp_path)))).is_ready
    await running.stop("delhi")
    delhi = await running.start("delhi", node__state_path=str(tmp_path), gossip__seeds=str(reserve_address()))
    outcome = await wait(delhi)
    assert not outcome.is_ready
    assert "none of the members that it knew" in outcome.text


async def test_member_that_does_not_see_the_node_is_named(running, monkeypatch):
    pune = await running.start("pune")
    before = pune.gossip.view()
    delhi = await running.start("delhi")
    monkeypatch.setattr(pune.gossip, "view", lambda: before)
    assert await wait(delhi, 8) == (False, "it is not yet alive and healthy for pune", False)


async def test_node_gets_more_time_if_a_member_gives_no_answer(running):
    pune = await running.start("pune")
    del pune.serving.queries.handlers["incarnation"]
    started_at = time.monotonic()
    delhi = await running.start("delhi", node__ready_delay_s="5")
    assert (await wait(delhi, 2)).text == "waiting for node.ready_delay_s"
    assert (await wait(delhi)).is_ready
    assert time.monotonic() - started_at >= 5 + UNCONFIRMED_S


async def test_timeout_says_what_is_missing():
    result = await run_edge("wait", "--timeout=1s", f"--admin={reserve_address()}")
    assert result.exit_code == 1
    assert "gives no answer (Connection refused)" in result.output
