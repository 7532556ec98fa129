"""Nodes of a zone fetch from each other, so the origin gets one request per segment and zone."""

import asyncio
from functools import partial

import pytest

from cluster import reserve_address
from edge.cache.purge import Purge
from edge.decide.origins.placement import ORIGIN, fill_sources
from http_client import fetch
from running_node import joined
from wait import until

ZONES = ("west", "north")
EACH = 4
SEGMENTS = [f"/live/v240/{number}.m4s" for number in range(20)]
CROWD = 5  # viewers of each segment at each node, at the same moment
CACHED = {"Cache-Control": "max-age=300", "Surrogate-Key": "match-7"}


@pytest.fixture
def origin(origin):
    for path in SEGMENTS:
        origin.serve(path, b"video" * 2000, CACHED)
    return origin


@pytest.fixture
async def zones(running):
    """Start two zones with four nodes each."""
    nodes = [
        await running.start(f"{zone}-{number}", node__zone=zone) for zone in ZONES for number in range(EACH)
    ]
    await joined(*nodes)
    return nodes


def get(http, node, path):
    return fetch(http, node.member.public + path)


def owner_of(zone, path):
    """The node of a zone that requests `path` from the origin."""
    return next(node for node in zone if next(fill_sources(node.gossip.view(), path, ())) == ORIGIN)


async def cache_then_change(origin, zones, http, path):
    """Cache an object on all nodes, then change it at the origin."""
    for node in zones:
        await get(http, node, path)
    origin.serve(path, b"corrected", CACHED)


async def crowd(http, nodes, path):
    found = await asyncio.gather(*(get(http, node, path) for node in nodes for _ in range(CROWD)))
    assert {(answer.status, answer.body) for answer in found} == {(200, b"video" * 2000)}


def origin_requests(origin):
    """Average number per segment and zone."""
    return sum(origin.counts[path] for path in SEGMENTS) / len(SEGMENTS) / len(ZONES)


async def test_origin_gets_one_request_per_segment_and_zone(origin, zones, http):
    for path in SEGMENTS:
        await crowd(http, zones, path)
    assert origin_requests(origin) == 1.0
    assert not any(node.cache.counters.peer_errors for node in zones)


@pytest.mark.nightly
async def test_failed_node_hardly_adds_origin_requests(origin, zones, running, http):
    for number, path in enumerate(SEGMENTS):
        if number == 10:
            await running.crash("west-1")
            zones = [node for node in zones if node.member.name != "west-1"]
        await crowd(http, zones, path)
    assert 0.9 <= origin_requests(origin) <= 1.2  # while the owner is unknown, nodes use the other zone


async def test_owner_that_fails_during_a_fill_adds_one_origin_request(origin, zones, running, http):
    path = SEGMENTS[0]
    release = origin.hold(path, b"video" * 2000, CACHED)
    west = zones[:EACH]
    waiting = [asyncio.create_task(get(http, node, path)) for node in west]
    await origin.arrivals(path)
    owner = owner_of(west, path)
    await running.crash(owner.member.name)
    release.set()
    found = await asyncio.gather(*waiting, return_exceptions=True)
    answered = [one for one in found if not isinstance(one, BaseException)]
    assert len(answered) >= EACH - 1
    assert {answer.status for answer in answered} == {200}
    assert origin.counts[path] <= 3  # that of the owner, of its successor, and of the other zone


async def test_requests_of_other_nodes_are_not_counted_as_viewers(origin, zones, http):
    for path in SEGMENTS:
        await get(http, zones[0], path)
    assert sum(node.cache.counters.peer_requests for node in zones[1:EACH]) > 0
    assert [node.traffic.requests_total for node in zones] == [len(SEGMENTS), *[0] * 7]


async def test_headers_for_other_nodes_are_hidden_from_viewers(origin, zones, http):
    for node in zones[:EACH]:
        answer = await fetch(http, node.member.public + SEGMENTS[0], headers={"Edge-Peer": "west-0; 1; ff"})
        assert not {"Edge-Peer", "CDN-Cache-Control", "Surrogate-Key"} & set(answer.headers)


def acknowledged(node):
    """Number of nodes that have acknowledged the purge, as far as `node` knows."""
    return sum(len(one["reached"]) for one in node.events.to_json())


async def test_purge_by_tag_removes_objects_from_other_nodes(origin, zones, http):
    path = SEGMENTS[0]
    await cache_then_change(origin, zones, http, path)
    await zones[5].events.create_purge({"tag": "match-7"})
    await until(lambda: all(acknowledged(node) == len(zones) for node in zones), 10)
    for node in zones:
        assert (await get(http, node, path)).body == b"corrected"


async def test_purged_object_is_not_fetched_from_nodes_without_the_purge(origin, zones, http):
    """Purges reach nodes one after another."""
    path = SEGMENTS[0]
    await cache_then_change(origin, zones, http, path)
    for node in zones[:EACH]:
        node.cache.purge(Purge("url", path))
        assert (await get(http, node, path)).body == b"corrected"


async def test_zone_without_access_to_the_origin_uses_another_zone(running, origin, http):
    near = await running.start("west-0", node__zone="west", cache__origin="http://127.0.0.1:1")
    far = await running.start("north-0", node__zone="north")
    await joined(near, far)
    answer = await get(http, near, SEGMENTS[0])
    assert (answer.status, answer.body) == (200, b"video" * 2000)
    assert "fwd=uri-miss; fwd-status=200; stored" in answer.cache
    assert near.cache.counters.peer_fills == 1


def holds_level(node, level):
    return node.monsoon.level == level


async def test_level_2_prefers_copies_in_the_zone(origin, zones, http):
    path, west = SEGMENTS[0], zones[:EACH]
    for node in west:
        await get(http, node, path)
    owner = owner_of(west, path)
    before = origin.counts[path]
    for level, more in ((2, 0), (0, 1)):
        owner.monsoon.order_override({"level": level})
        await until(partial(holds_level, owner, level), 5)
        owner.cache.store.drop(path)
        assert (await get(http, owner, path)).body == b"video" * 2000
        assert origin.counts[path] == before + more


async def test_nodes_of_a_zone_use_internal_addresses(origin, running, http):
    """The addresses for viewers may be reachable from outside only."""
    nodes = []
    for number in range(2):
        address = reserve_address()
        urls = {"public__advertise": "http://127.0.0.1:1", "public__peer_advertise": f"http://{address}"}
        nodes.append(
            await running.start(f"edge-{number}", node__zone="west", public__bind=str(address), **urls)
        )
    await joined(*nodes)
    for path in SEGMENTS:
        for node in nodes:
            assert (await fetch(http, node.member.peer_url + path)).status == 200
    assert {origin.counts[path] for path in SEGMENTS} == {1}
    assert not any(node.cache.counters.peer_errors for node in nodes)
