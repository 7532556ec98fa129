"""The button of a provider makes the path from its viewers to one city thin, and they are rerouted."""

import pytest
from prometheus_client.parser import text_string_to_metric_families

from live_demo.demo import Demo
from wait import until

pytestmark = [pytest.mark.speed, pytest.mark.nightly]


@pytest.fixture
async def demo(tmp_path):
    """With 14 viewers of jio in Mumbai."""
    demo = Demo(tmp_path, viewers=100)
    try:
        await demo.wait_until_running()
        yield demo
    finally:
        demo.stop()


async def test_the_viewers_of_one_place_stall_and_are_moved(demo, http):
    async def get(path):
        async with http.get(demo.url + path) as response:
            return await response.json()

    async def all_watch():
        return (await get("/v1/view"))["totals"]["streams"] >= 95

    async def troubled_places():
        """Those with at least three viewers in trouble at the node in Mumbai."""
        async with http.get(f"{demo.url}/metrics") as response:
            families = text_string_to_metric_families(await response.text())
        samples = next(family.samples for family in families if family.name == "edge_viewers_troubled")
        return [(sample.labels["zone"], sample.labels["isp"]) for sample in samples if sample.value >= 3]

    async def helped_places():
        reroutes = (await get("/v1/view"))["reroutes"]
        return [
            (reroute["zone"], reroute["isp"]) for reroute in reroutes if "which helped" in reroute["text"]
        ]

    await until(all_watch, every_s=0.5)
    assert not await troubled_places()
    control = (await get("/v1/members"))["members"][0]["tags"]["faults"]
    async with http.post(f"{control}/v1/faults", json={"kind": "isp", "name": "jio", "on": True}) as response:
        assert response.status == 200
    assert await until(troubled_places, 60, every_s=0.5) == [("mumbai", "jio")]
    assert await until(helped_places, 90, every_s=0.5) == [("mumbai", "jio")]
