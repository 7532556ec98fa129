"""The demo's match with a real node."""

from types import SimpleNamespace

import pytest

from clusters.conftest import cluster
from edge.demo.match.controller import MatchController
from edge.demo.match.moments import MatchAudience
from wait import until

__all__ = ["cluster"]  # a fixture


@pytest.mark.parametrize(
    ("moment", "scheduled"), [("toss", {"play"}), ("last-over", {"crowd"}), ("rain", set())]
)
async def test_crowds_are_announced_to_the_cluster(cluster, moment, scheduled):
    await cluster.start_origin()
    node = await cluster.start_node("mumbai")
    stopped = SimpleNamespace(admin="http://127.0.0.1:1")
    match = MatchController([stopped, node], MatchAudience(300, 0), lambda: {"watching": 300})
    match.start()
    try:
        match.apply_request({"moment": moment})

        async def names():
            return {event["name"] for event in (await cluster.get("mumbai", "/v1/schedule"))["events"]}

        if scheduled:
            await until(lambda: match.to_json()["story"].count("prefetched"))
        assert await names() == scheduled
        assert match.to_json()["latest"] == moment
    finally:
        await match.close()
