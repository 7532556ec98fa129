"""A stream moves while nodes of the last release are in the cluster."""

import asyncio
from contextlib import ExitStack

import pytest

from encoders.conftest import origins_of, packagers, watch  # noqa: F401
from surface.processes import ask, node, until_joined
from wait import until

pytestmark = pytest.mark.integration


async def test_moves_reach_nodes_of_both_versions(released, packagers, watch):  # noqa: F811
    primary, backup, _ = packagers
    flags = ("--cache-origins", origins_of(primary, backup))

    async def listed(one, route, field):
        return (await asyncio.to_thread(ask, one.admin, route)).json[field]

    async def have_reached_both():
        events = [event for one in (old, new) for event in await listed(one, "/v1/events", "events")]
        reached = [len(one["reached"]) for one in events if one["key"].startswith("stream/")]
        return reached == [2] * 2 * len(movers)

    with ExitStack() as stack:
        old = stack.enter_context(node("old", *flags, "--node-zone", "west", code=released))
        new = stack.enter_context(node("new", *flags, "--node-zone", "south", seeds=old.gossip))
        until_joined(old, new)
        movers = (new, old)
        viewers = [watch(f"http://127.0.0.1:{one.public}", f"at-{one.name}") for one in movers]
        await until(lambda: all(one.sources for one in viewers))
        for viewer in viewers:
            primary.encoders[viewer.stream].freeze()
        await until(have_reached_both)
        await until(lambda: all(one.sources[-1] == "b" for one in viewers))
        for one in movers:  # each has no viewer of the other's stream, so it knows that move from the event
            moved = {each["stream"]: each["moved_to"] for each in await listed(one, "/v1/origins", "streams")}
            assert moved == {f"/{viewer.stream}/main.m3u8": backup.url for viewer in viewers}
        for viewer in viewers:
            viewer.assert_undisturbed()
            viewer.leave()
        await asyncio.sleep(2 * viewers[0].every_s)
