"""Running nodes with several origins."""

import asyncio
import re
from collections import Counter

import orjson
import pytest
from aiohttp import web

from cache.fake_origin import PretendOrigin
from http_client import fetch, metric_lines
from wait import until

HEALTH = "/healthz"
SEGMENTS = 1200


@pytest.fixture
async def origins():
    """Two origins with the same segments."""
    made = [PretendOrigin(), PretendOrigin()]
    for one in made:
        one.serve(HEALTH)
        for number in range(SEGMENTS):
            one.serve(f"/live/{number}.m4s", b"media" * 1000, {"Cache-Control": "max-age=300"})
        await one.start()
    yield made
    for one in made:
        await one.stop()


@pytest.fixture
def origin(origins):
    return origins[0]


def setting(origins, *options):
    return ",".join(f"{one.url}{option}" for one, option in zip(origins, options or ("", ""), strict=True))


async def view_origins(http, node):
    return orjson.loads((await fetch(http, node.member.admin + "/v1/view")).body)["origins"]


async def watch(http, nodes, results, begin):
    """A viewer requests every 20th segment, from each node in turn, so that no request is a cache hit."""
    for number in range(begin, SEGMENTS, 20):
        node = nodes[number % len(nodes)]
        async with http.get(f"{node.member.public}/live/{number}.m4s") as answer:
            assert await answer.read() or answer.status != 200
            results[answer.status] += 1


@pytest.mark.sim
async def test_failure_of_one_origin_is_invisible_to_viewers(origins, running, http):
    settings = {"cache__origins": setting(origins), "node__zone": "west"}
    nodes = await running.start_nodes("pune", "mumbai", **settings)
    results: Counter[int] = Counter()
    viewers = [asyncio.create_task(watch(http, nodes, results, begin)) for begin in range(20)]
    await until(lambda: results.total() > 200, 20)
    assert min(one.counts.total() for one in origins) > 50
    await origins[0].stop()
    await until(lambda: results.total() > 700, 20)
    await origins[0].start()
    await asyncio.gather(*viewers)
    assert results == {200: SEGMENTS}
    assert [node.cache.counters.fill_errors for node in nodes] == [{}, {}]
    assert [node.monsoon.level for node in nodes] == [0, 0]


async def test_origin_state_in_view_metrics_and_events(origins, running, http):
    pune = await running.start(
        "pune",
        cache__origins=setting(origins, ";priority=1", ";priority=2;weight=5"),
        origin__check_path=HEALTH,
        origin__check_s="0.05",
    )
    names = [one.url for one in origins]
    await until(lambda: all(one.counts[HEALTH] > 1 for one in origins))
    found = await view_origins(http, pune)
    assert [(one["url"], one["priority"], one["weight"], one["up"]) for one in found] == [
        (names[0], 1, 1, True),
        (names[1], 2, 5, True),
    ]
    assert f'edge_origin_up{{origin="{names[0]}"}} 1.0' in await metric_lines(http, pune)

    await origins[0].stop()
    await until(lambda: any(event.kind == "origin" for event in pune._history))
    assert re.fullmatch(
        rf"origin {names[0]} is down: \d+ checks failed in a row", list(pune._history)[-1].text
    )
    assert (await fetch(http, f"{pune.member.public}/live/1.m4s")).status == 200
    first, second = await view_origins(http, pune)
    assert (first["up"], first["requests"]) == (False, 0)  # the health check noticed it first
    assert (second["up"], second["requests"]) == (True, 1)
    lines = await metric_lines(http, pune)
    assert f'edge_origin_up{{origin="{names[0]}"}} 0.0' in lines
    assert f'edge_origin_requests_total{{origin="{names[1]}"}} 1.0' in lines

    await origins[0].start()
    await until(lambda: list(pune._history)[-1].text == f"origin {names[0]} is up")


async def test_failed_health_check_disables_an_origin(origins, running, http):
    pune = await running.start(
        "pune",
        cache__origins=setting(origins),
        origin__check_path=HEALTH,
        origin__check_s="0.05",
        origin__check_timeout_s="0.2",
    )

    async def too_late(_):
        await asyncio.sleep(5)
        return web.Response()

    def is_up():
        return bool(pune._origins.status()[0]["up"])

    origins[0].serve(HEALTH, status=404)
    await until(lambda: not is_up())
    origins[0].serve(HEALTH, status=302)
    await until(is_up)
    origins[0].on(HEALTH, too_late)
    await until(lambda: not is_up())
    assert pune._origins.status()[1]["up"]


async def test_failed_fills_are_counted_by_reason(origins, running, http):
    pune = await running.start("pune", cache__origins=setting(origins))
    await origins[1].stop()
    results: Counter[int] = Counter()
    await watch(http, [pune], results, 0)
    assert set(results) == {200}
    lines = await metric_lines(http, pune)
    assert f'edge_origin_failures_total{{origin="{origins[1].url}",reason="connect"}} 3.0' in lines
    [down] = [one for one in await view_origins(http, pune) if not one["up"]]
    assert down["reason"] == "3 fills failed in a row, last by connect"
    assert 0 <= down["retry_in_s"] <= 1
