"""A segment that all nodes of a zone need at once comes from the origin once."""

import asyncio

import pytest

from edge.decide.origins.placement import ORIGIN, fill_sources
from edge.decide.origins.source_health import SourceHealth
from http_client import fetch
from running_node import joined

SEGMENTS = [f"/live/v240/{number}.m4s" for number in range(12)]
CROWD = 5


@pytest.fixture
def origin(origin):
    for path in SEGMENTS:
        origin.serve(path, b"video" * 2000, {"Cache-Control": "max-age=300"})
    return origin


async def crowd(http, nodes, path):
    urls = [node.member.public + path for node in nodes for _ in range(CROWD)]
    assert {answer.status for answer in await asyncio.gather(*(fetch(http, url) for url in urls))} == {200}


def peer_requests(nodes):
    """Requests of other nodes that each node has answered so far."""
    return [node.cache.counters.peer_requests for node in nodes]


@pytest.mark.sim
async def test_popular_segment_costs_one_origin_request(running, origin, http):
    settings = {"node__zone": "west", "prewarm__enabled": "false"}
    nodes = await running.start_nodes(*(f"west-{number}" for number in range(8)), **settings)
    for path in SEGMENTS:
        before = peer_requests(nodes)
        await crowd(http, nodes, path)
        given = [after - one for after, one in zip(peer_requests(nodes), before, strict=True)]
        assert origin.counts[path] == 1
        assert sum(given) == max(given) == 7
    assert not any(node.cache.counters.peer_errors for node in nodes)


@pytest.mark.nightly
async def test_failure_of_the_first_owner_costs_one_more_origin_request(running, origin, http, monkeypatch):
    monkeypatch.setattr(SourceHealth, "patience_s", 30)  # no hedging: the origin holds its response for long
    settings = {"prewarm__enabled": "false"}
    nodes = [
        await running.start(f"{zone}-{number}", node__zone=zone, **settings)
        for zone, each in (("west", 8), ("north", 1))
        for number in range(each)
    ]
    await joined(*nodes)
    west = nodes[:8]
    for path in SEGMENTS[:4]:
        await crowd(http, west, path)
    path = SEGMENTS[4]
    release = origin.hold(path, b"video" * 2000, {"Cache-Control": "max-age=300"})
    waiting = [asyncio.create_task(fetch(http, node.member.public + path)) for node in west]
    await origin.arrivals(path)
    first = next(node for node in west if next(fill_sources(node.gossip.view(), path, ())) == ORIGIN)
    await running.crash(first.member.name)
    release.set()
    found = await asyncio.gather(*waiting, return_exceptions=True)
    answered = [one.status for one in found if not isinstance(one, BaseException)]
    assert answered.count(200) == len(answered) >= 7
    assert origin.counts[path] <= 2  # one request per zone
