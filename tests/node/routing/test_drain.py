"""A rolling update: a node that leaves sends its viewers to other nodes first, and a new one may wait for them."""

import asyncio

import aiohttp
import pytest

from cache.fake_origin import SEGMENT
from edge.model import Status
from http_client import fetch
from wait import until

SLOW = "/live/v240/8.m4s"


async def pair(running, **settings):
    other = await running.start("staying")
    node = await running.start("leaving", **settings)
    await until(lambda: len(other.gossip.view().alive) == len(node.gossip.view().alive) == 2)
    return other, node


def takes_viewers(at, name):
    held = at.gossip.view().node(name)
    return held is not None and held.takes_viewers


async def test_leaving_node_is_unready_then_drained_then_gone(running, http):
    other, node = await pair(running, node__drain_s="2")
    leaving = asyncio.create_task(running.stop("leaving"))
    await until(lambda: node._publisher.draining)
    async with http.get(node.member.admin + "/readyz") as ready:
        assert (ready.status, await ready.text()) == (503, "draining\n")
    await until(lambda: not takes_viewers(other, "leaving"))
    for _ in range(5):
        route = f"{node.member.public}/v1/route?path={SEGMENT}"
        answer = await fetch(http, route, allow_redirects=False)
        assert answer.headers["Location"] == other.member.public + SEGMENT
    held = other.gossip.view().node("leaving")
    assert held
    assert held.member.status is Status.ALIVE, "it leaves the cluster after the drain"
    await leaving
    assert [event.kind for event in other._history] == ["joined", "left"]
    assert running.tasks["leaving"].exception() is None
    with pytest.raises(aiohttp.ClientConnectionError):
        await http.get(node.member.public + SEGMENT)


async def test_draining_node_serves_and_closes_connections(running, http):
    _, node = await pair(running)
    by_service = {"Host": "edge.live.svc"}  # the viewer uses the name of the Kubernetes Service
    assert "Connection" not in (await fetch(http, node.member.public + SEGMENT, headers=by_service)).headers
    leaving = asyncio.create_task(running.stop("leaving"))
    await until(lambda: node._publisher.draining)
    async with http.get(node.member.public + SEGMENT, headers=by_service) as answer:
        assert (answer.status, await answer.read()) == (200, b"media")
        assert answer.headers["Connection"] == "close"
    await leaving


async def test_draining_node_redirects_viewers_of_its_address(running, http):
    other, node = await pair(running)
    leaving = asyncio.create_task(running.stop("leaving"))
    await until(lambda: node._publisher.draining)
    url = node.member.public + SEGMENT
    async with http.get(url, params={"token": "x"}, allow_redirects=False) as answer:
        assert answer.status == 302
        assert answer.headers["Location"].startswith(f"{other.member.public}{SEGMENT}?token=x&edge-moved=")
        assert answer.headers["Connection"] == "close"
    assert (await fetch(http, url)).body == b"media"
    await leaving


async def test_last_node_serves_to_the_end(running, http):
    last = await running.start("last")
    leaving = asyncio.create_task(running.stop("last"))
    await until(lambda: last._publisher.draining)
    async with http.get(last.member.public + SEGMENT) as answer:
        assert (answer.status, await answer.read()) == (200, b"media")
    assert last.serving.routes.unroutable == 0
    await leaving


async def test_request_in_flight_is_answered_before_the_end(running, origin, http):
    _, node = await pair(running, node__drain_s="0")
    release = origin.hold(SLOW, b"slow media", {"Content-Type": "video/mp4"})
    asked = asyncio.create_task(http.get(node.member.public + SLOW))
    await origin.arrivals(SLOW)
    leaving = asyncio.create_task(running.stop("leaving"))
    await until(lambda: node._sockets.admin.fileno() < 0)  # the public port is closed next
    release.set()
    async with await asked as answer:
        assert await answer.read() == b"slow media"
    await leaving


async def test_restarted_node_with_a_new_address_is_the_same_member(running):
    other, node = await pair(running)
    was = node.member.address
    await running.stop("leaving")
    del running.nodes["leaving"]
    back = await running.start("leaving")
    assert back.member.address != was
    await until(lambda: len(other.gossip.view().alive) == 2)
    [held] = [one for one in other.gossip.view().nodes if one.name == "leaving"]
    assert held.member.address == back.member.address
    assert [event.kind for event in other._history] == ["joined", "left", "alive"]


async def readiness(http, node):
    return (await fetch(http, node.member.admin + "/readyz")).body.decode().strip()


async def test_new_node_gets_no_viewers_during_its_delay_unless_no_other_is_left(running, http):
    other = await running.start("old")
    new = await running.start("new", node__ready_delay_s="600")
    await until(lambda: (held := other.gossip.view().node("new")) and held.load)
    assert not takes_viewers(other, "new")
    assert await readiness(http, new) == "waiting for node.ready_delay_s"
    answer = await fetch(http, f"{new.member.public}/v1/route?path={SEGMENT}", allow_redirects=False)
    assert answer.headers["Location"] == other.member.public + SEGMENT
    third = await running.start("third", node__capacity="0")
    await running.stop("old")
    await until(lambda: takes_viewers(third, "new"))
    await running.start("fourth")
    await until(lambda: takes_viewers(new, "fourth"))
    assert await readiness(http, new) == "ready"


async def test_new_node_gets_viewers_after_its_delay(running, http):
    other, node = await pair(running, node__ready_delay_s="0.5")
    await until(lambda: other.gossip.view().node("leaving").load and takes_viewers(other, "leaving"))
    assert await readiness(http, node) == "ready"
