"""A node that cannot serve gets no new viewers, and neither breaks nor slows the others."""

import asyncio
import itertools
import time

import pytest

from cache.fake_origin import PretendOrigin
from http_client import fetch
from running_node import joined
from wait import until

CACHED = {"Cache-Control": "max-age=60"}
STREAMS = 12


@pytest.fixture
async def hanging():
    """The URL of a server that accepts connections and never answers."""
    writers = []

    async def accept(_, writer):
        writers.append(writer)

    server = await asyncio.start_server(accept, "127.0.0.1", 0)
    yield f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}"
    server.close()
    for writer in writers:
        writer.close()


@pytest.fixture(params=["refuses", "hangs"])
async def broken(request, hanging):
    """The URL of an origin that cannot be used."""
    return hanging if request.param == "hangs" else "http://127.0.0.1:1"


@pytest.fixture(params=["ab", "abc"])
async def nodes(request, running, broken):
    """Two or three nodes of a zone. The way from `b` to the origin is broken."""
    settings = {"b": {"cache__origin": broken}}
    nodes = [await running.start(name, node__zone="west", **settings.get(name, {})) for name in request.param]
    await until(lambda: all(len(node.gossip.view().alive) == len(nodes) for node in nodes), 20)
    return nodes


async def view_all(http, nodes, number):
    """One viewer of each stream at each node requests a segment; returns the longest time, seconds."""

    async def view(node, stream):
        started_at = time.monotonic()
        async with http.get(f"{node.member.public}/live/v{stream}/{number}.m4s") as answer:
            assert (answer.status, await answer.read()) == (200, b"video")
        return time.monotonic() - started_at

    return max(await asyncio.gather(*(view(node, stream) for stream in range(STREAMS) for node in nodes)))


@pytest.mark.nightly
async def test_a_node_without_a_way_to_the_origin_slows_nobody(nodes, origin, http):
    for stream in range(STREAMS):
        for number in range(12):
            origin.serve(f"/live/v{stream}/{number}.m4s", b"video", CACHED)
    assert max([await view_all(http, nodes, number) for number in range(4)]) < 3.0
    before = sum(origin.counts.values())  # by now all nodes know it
    times = [await view_all(http, nodes, number) for number in range(4, 12)]
    assert sorted(times)[4] < 1.0
    assert sum(origin.counts.values()) - before <= 1.3 * 8 * STREAMS


async def test_a_viewer_does_not_get_the_failure_of_another_nodes_request(running, origin, http):
    """If `b` fails a request of `a`, it may still get the object from `a` for its own viewers."""
    nodes = [await running.start("a", node__zone="west")]
    nodes.append(await running.start("b", node__zone="west", cache__origin="http://127.0.0.1:1"))
    await until(lambda: all(len(node.gossip.view().alive) == 2 for node in nodes), 20)
    for stream in range(STREAMS):
        origin.serve(f"/live/v{stream}/0.m4s", b"video", CACHED)
        for node in nodes:
            assert (await fetch(http, f"{node.member.public}/live/v{stream}/0.m4s")).status == 200


@pytest.mark.sim
async def test_a_node_whose_fills_fail_gets_no_new_viewers(running, http):
    """Without `cache.peer_fill` no other node can help it."""
    own_origin = PretendOrigin()
    await own_origin.start()
    asked = await running.start("a", node__zone="west")
    failing = await running.start(
        "b", node__zone="west", cache__peer_fill="false", cache__origin=own_origin.url
    )
    await own_origin.stop()
    numbers = itertools.count()

    async def new_viewer():
        """The name of the node that a new viewer would be sent to. HEAD does not add one to its load."""
        query = f"path=/live/{next(numbers)}.m3u8&zone=west"
        async with http.head(f"{asked.member.public}/v1/route?{query}", allow_redirects=False) as answer:
            return answer.headers["Edge-Route"].partition(";")[0]

    async def is_chosen():
        """Whether `b` gets some of 40 new viewers. A viewer that it has requests another segment."""
        await (await http.get(f"{failing.member.public}/live/{next(numbers)}.m4s")).read()
        return "b" in [await new_viewer() for _ in range(40)]

    async def is_passed_over():
        return not await is_chosen()

    await until(is_chosen, 10, every_s=0.25)
    await until(is_passed_over, 10, every_s=0.25)
    await own_origin.start()
    try:
        await until(is_chosen, 15, every_s=0.25)
    finally:
        await own_origin.stop()


async def test_an_invalid_url_of_a_node_does_not_break_others(running, origin, http, monkeypatch):
    """A member's record can have any text as its URL."""
    nodes = [await running.start(name, node__zone="west") for name in "ab"]
    monkeypatch.setattr("edge.config.checks._check_urls", lambda _: None)
    await running.start("c", node__zone="west", public__advertise="http://[2001:db8::1:8080")
    await until(lambda: all(len(node.gossip.view().alive) == 3 for node in nodes), 20)
    for stream in range(STREAMS):
        origin.serve(f"/live/v{stream}/0.m4s", b"video", CACHED)
    await view_all(http, nodes, 0)
    assert sum(origin.counts.values()) == STREAMS
    assert [node.gossip.bad_addresses for node in nodes] == [1, 1]


async def test_response_of_a_server_that_is_no_member_is_not_used(running, origin, http):
    """Another server has taken the address of `b`."""
    stranger = PretendOrigin()
    await stranger.start()
    for stream in range(STREAMS):
        origin.serve(f"/live/v{stream}/0.m4s", b"video", CACHED)
        stranger.serve(f"/live/v{stream}/0.m4s", b"other", CACHED)
    node = await running.start("a", node__zone="west")
    await joined(node, await running.start("b", node__zone="west", public__advertise=stranger.url))
    await asyncio.sleep(1)  # until loads are known
    await view_all(http, [node], 0)
    await stranger.stop()
    assert node.cache.counters.peer_errors.keys() == {"stranger"}
