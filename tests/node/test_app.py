"""Running nodes: start, readiness, metrics and end."""

import asyncio

import pytest

from cache.fake_origin import SEGMENT
from edge.model import ConfigError, Status
from http_client import fetch, metric_lines, metric_value
from wait import until


def status(at, name):
    held = at.gossip.view().node(name)
    return held.member.status if held else None


@pytest.mark.sim
async def test_node_is_not_ready_while_no_seed_responds(running, http):
    alone = await running.start("pune", gossip__seeds="127.0.0.1:9,nowhere..:7700")
    await asyncio.sleep(60)
    async with http.get(alone.member.admin + "/readyz") as answer:
        assert answer.status == 503
        assert (await answer.text()).startswith("it has not reached its seeds (127.0.0.1:9, nowhere..:7700)")
    text = (await fetch(http, alone.member.admin + "/metrics")).body.decode()
    assert 'edge_members{status="alive"} 1.0' in text
    assert metric_value(text, "edge_seed_lookup_failures_total") >= 1


async def test_metrics_count_requests(running, http):
    pune = await running.start("pune")
    for _ in range(3):
        assert (await fetch(http, pune.member.public + SEGMENT)).status == 200
    lines = await metric_lines(http, pune)
    assert {"edge_requests_total 3.0", "edge_cache_hits_total 2.0", "edge_cache_fills_total 1.0"} <= lines
    assert {
        'edge_gossip_dropped_total{reason="replay"} 0.0',
        "edge_gossip_durable_dropped_total 0.0",
    } <= lines
    named = {line.split()[2] for line in lines if line.startswith("# HELP ")}
    assert all(name.startswith("edge_") for name in named)


async def test_second_process_with_the_same_name_ends_and_the_first_goes_on(running):
    delhi, first = await running.start("delhi"), await running.start("pune")
    first_task = running.tasks["pune"]
    await until(lambda: status(delhi, "pune") is Status.ALIVE)
    await asyncio.sleep(1.1)  # incarnations count seconds
    await running.start("pune", gossip__seeds=str(delhi.member.address))
    with pytest.raises(ConfigError, match=r"node.name: the process at .* gossips as pune already"):
        await asyncio.wait_for(running.tasks["pune"], 10)
    assert delhi.gossip.view().node("pune").member.address == first.member.address
    assert not first_task.done()
    first_task.cancel()


async def test_address_in_use_is_reported(running, tmp_path):
    pune = await running.start("pune")
    taken = pune.member.admin.removeprefix("http://")
    with pytest.raises(ConfigError, match=r"admin.bind: .* is in use"):
        await running.start("delhi", admin__bind=taken)


async def test_purge_reaches_and_is_acknowledged_by_all_nodes(running, http):
    pune, delhi = await running.start("pune"), await running.start("delhi")
    await until(lambda: status(pune, "delhi") is status(delhi, "pune") is Status.ALIVE)
    for node in (pune, delhi):
        assert (await fetch(http, node.member.public + SEGMENT)).body == b"media"
    assert len(delhi.cache.store.memory) == 1
    async with http.post(pune.member.admin + "/v1/purge", json={"url": SEGMENT}) as answer:
        assert answer.status == 202
    await until(lambda: len(pune.cache.store.memory) == len(delhi.cache.store.memory) == 0)
    await until(lambda: [one["reached"] for one in pune.events.to_json()] == [["delhi", "pune"]])
    assert (await fetch(http, delhi.member.public + SEGMENT)).cache.startswith("fwd=uri-miss")


async def test_new_node_gets_many_events_by_bulk_sync(running, http, tmp_path):
    for name in ("pune", "delhi"):
        (tmp_path / name).write_text(f"a long random word of {name}")
    pune = await running.start("pune", admin__token_file=str(tmp_path / "pune"))
    for number in range(500):
        pune.events.create_user_event({"key": f"{number}"})
    delhi = await running.start("delhi", admin__token_file=str(tmp_path / "delhi"))
    await until(lambda: len(delhi.gossip.durables()) == 500)
    await until(lambda: len(pune.gossip.reached(pune.gossip.durables()[-1])) == 2)
    lines = await metric_lines(http, delhi)
    assert {"edge_gossip_bulk_done_total 1.0", "edge_gossip_bulk_failed_total 0.0"} <= lines
