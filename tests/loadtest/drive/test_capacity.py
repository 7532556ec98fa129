"""The search for the capacity: which limit the seconds of a run show, and what is tried next."""

import asyncio
import json
from collections import Counter
from functools import partial

import pytest
from click.testing import CliRunner

from edge.cli import main
from loadtest.load.drive.arrivals import create_demand
from loadtest.load.drive.capacity import CapacitySearch
from loadtest.load.drive.limits import find_limit
from loadtest.load.drive.run import Setting
from loadtest.load.drive.series import Second
from loadtest.load.nodes.client import wait_until_served
from loadtest.load.nodes.cluster import run_nodes, run_origin
from loadtest.load.scenario.load import steady


def second(errors=(), lateness_ms=0.0, processor=0.1, **sums):
    created = Second(errors=Counter(errors), lateness_ms=lateness_ms, processor=processor)
    created.sums.update({"viewers": 1000} | sums)
    return created


@pytest.mark.parametrize(
    ("signs", "name"),
    [
        ({"errors": ["playlist status 503"]}, "refused"),
        ({"errors": ["segment timeout"]}, "errors"),
        ({"stalled": 11}, "stalls"),
        ({"not_started": 11}, "starts"),
        ({"lowered": 51}, "bandwidth"),
        ({"lowered": 51, "capped": 1}, "capped"),
        ({"stalled": 500, "processor": 0.99}, "generator-processor"),
        ({"stalled": 500, "lateness_ms": 300}, "generator-processor"),
        ({"stalled": 500, "held_back": 1}, "generator-rate"),
        ({"errors": ["playlist no sockets left"]}, "generator-sockets"),
    ],
)
def test_a_sign_that_lasts_names_a_limit(signs, name):
    limit = find_limit([second()] * 5 + [second(**signs)] * 3)
    assert (limit.name, limit.is_generator) == (name, name.startswith("generator"))


def test_short_or_small_signs_are_no_limit():
    assert find_limit([second(stalled=10, lowered=50)] * 9) is None
    assert find_limit([second()] * 5 + [second(["segment timeout"], 500, stalled=900)] * 2) is None


async def search(most, rising_max, steady_max):
    """The result with a mock server that stalls above some number of viewers."""

    async def run(setting, on_second):
        demand = create_demand(setting.scenario, setting.viewers, setting.speed)
        limit = steady_max if setting.scenario.name == "steady" else rising_max
        for done_s in range(1, int(demand.seconds)):
            viewers = demand.at(done_s)
            if on_second(done_s, second(viewers=viewers, stalled=viewers * (viewers > limit))):
                break
        return {}

    setting = Setting(scenario=steady(most, 30, 0), viewers=most)
    return (await CapacitySearch(setting, 30, run, partial(asyncio.sleep, 0), lambda _: None).search())[
        "capacity"
    ]


@pytest.mark.parametrize(("steady_max", "runs"), [(3000, 2), (2300, 4)])
async def test_the_result_is_a_number_that_has_held(steady_max, runs):
    found = await search(100_000, 3000, steady_max)
    assert 0.85 * steady_max < found["viewers"] <= steady_max
    assert (found["limit"]["name"], len(found["runs"]), found["runs"][-1]["limit"]) == ("stalls", runs, None)


async def test_a_search_may_meet_no_limit_or_find_no_number():
    assert [(await search(500, 3000, 3000))[name] for name in ("viewers", "limit")] == [500, None]
    assert (await search(5000, 3000, 10))["viewers"] is None


@pytest.mark.speed
@pytest.mark.nightly
@pytest.mark.integration
def test_the_search_finds_the_capacity_that_a_node_is_set_to(tmp_path):
    settings = {"node.name": "a", "node.capacity": "20", "monsoon.enabled": "false"}
    with run_origin() as origin, run_nodes(origin.url, [settings]) as (node,):
        url = wait_until_served(f"{node.public_url}/live/main.m3u8")
        options = f"--find-capacity --viewers 60 --duration 3s --workers 1 --no-page --admin {node.admin_url}"
        result = CliRunner().invoke(main, ["loadtest", url, *options.split(), "--out", str(tmp_path)])
    found = json.loads((tmp_path / "report.json").read_text())["capacity"]
    assert 0 < found["viewers"] <= 30, result.output
    assert found["node_limits"]
    assert f"{found['viewers']} viewers" in result.output
