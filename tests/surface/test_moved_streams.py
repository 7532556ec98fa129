"""A stream moves while nodes of a release are in the cluster, which do not know such events."""

import asyncio
from contextlib import ExitStack

import pytest

from encoders.conftest import origins_of, packagers, watch  # noqa: F401
from surface.processes import ask, node, until_joined
from wait import until

pytestmark = pytest.mark.integration


async def test_old_nodes_keep_and_acknowledge_a_move(released, packagers, watch):  # noqa: F811
    primary, backup, _ = packagers
    flags = ("--cache-origins", origins_of(primary, backup))

    async def has_reached_both():
        answers = [await asyncio.to_thread(ask, one.admin, "/v1/events") for one in (old, new)]
        moves = [
            one for answer in answers for one in answer.json["events"] if one["key"] == "stream/hls/main.m3u8"
        ]
        return [len(one["reached"]) for one in moves] == [2, 2]

    with ExitStack() as stack:
        old = stack.enter_context(node("old", *flags, "--node-zone", "west", code=released))
        new = stack.enter_context(node("new", *flags, "--node-zone", "south", seeds=old.gossip))
        until_joined(old, new)
        viewer = watch(f"http://127.0.0.1:{new.public}", "hls")
        await until(lambda: viewer.sources)
        primary.encoders["hls"].freeze()
        await until(has_reached_both)
        await until(lambda: viewer.sources[-1] == "b")
        viewer.assert_undisturbed()
        viewer.leave()
        await asyncio.sleep(2 * viewer.every_s)
