"""Monsoon mode on running nodes."""

import asyncio
import logging
import time
from itertools import groupby
from typing import Any

import orjson
import pytest

from admin.parts import durable_events, monsoon_runner
from cache.fake_origin import PLAYLIST, SEGMENT
from edge.decide.origins import outages
from edge.decide.overload.level import Mode
from edge.kubernetes.platform import connect_kubernetes
from edge.model import ConfigError, EventKind, GossipEvent
from edge.node.overload import monsoon
from gossip.bench import Bench
from http_client import metric_lines
from kubernetes_api.conftest import settings
from kubernetes_api.fake_apiserver import FakeApiServer
from programs import run_edge
from wait import until

LIVE = b"#EXTM3U\n#EXT-X-TARGETDURATION:2\n#EXT-X-MEDIA-SEQUENCE:7\n#EXTINF:2,\n7.m4s\n#EXTINF:2,\n8.m4s\n"
QUICK = {"monsoon__dwell_s": "1", "monsoon__smoothing_s": "0.5"}


@pytest.fixture
def origin(origin):
    for number in (6, 7, 8, 9):
        origin.serve(f"/live/v240/{number}.m4s", b"media", {"Cache-Control": "max-age=60"})
    origin.serve(PLAYLIST, LIVE, {"Cache-Control": "max-age=1"})
    return origin


async def edge(node, *arguments):
    """Run `edge monsoon` against a node."""
    done = await run_edge("monsoon", *arguments, "--admin", node.member.admin)
    assert done.exit_code == 0, done.output
    return done.output


async def edge_json(node, *arguments):
    return orjson.loads(await edge(node, *arguments, "--output", "json"))


def level_of(at, name):
    """The level of a node as another one knows it."""
    load = at.gossip.load_of(name)
    return load.level if load else 0


async def get(http, url, **fields):
    async with http.get(url, headers=fields) as answer:
        return answer.status, await answer.text(errors="replace"), answer.headers


async def test_override_applies_to_all_nodes_until_it_expires(running, http):
    pune, delhi = await running.start_nodes("pune", "delhi")
    assert (await edge(pune, "on", "--for", "3s")).startswith("the cluster: level 2 until ")
    await until(lambda: pune.monsoon.level == delhi.monsoon.level == 2)
    assert pune.monsoon.mode is delhi.monsoon.mode is Mode.MONSOON
    await until(lambda: level_of(pune, "delhi") == level_of(delhi, "pune") == 2)
    await until(lambda: level_of(delhi, "delhi") == 2)
    status = await edge_json(delhi, "status")
    assert (status["mode"], status["level"]) == ("monsoon", 2)
    assert status["reason"] == "an operator's override of the cluster"
    assert status["automatic"] == {"mode": "clear", "level": 0}
    assert [one["level"] for one in status["zones"]] == [2, 2]
    assert status["measures"]["stale_s"] == 900
    await until(lambda: pune.monsoon.level == delhi.monsoon.level == 0, 6)
    status = await edge_json(delhi, "status")
    assert [(one["from"], one["to"], one["level"]) for one in status["transitions"]] == [
        ("clear", "monsoon", 2),
        ("monsoon", "clear", 0),
    ]
    assert status["overrides"] == []


async def test_most_specific_override_applies(running):
    pune, delhi = await running.start_nodes("pune", "delhi")
    await edge(pune, "on", "--cluster", "--level", "1")
    await edge(pune, "on", "--zone", "delhi", "--level", "3")
    assert "applied by 2 of 2 members" in await edge(delhi, "off", "--node", "delhi", "--for", "1h30m")
    assert (pune.monsoon.level, delhi.monsoon.level) == (1, 0)
    words = (await edge(delhi, "status")).splitlines()
    assert words[0] == "delhi is clear, level 0: an operator's override of node delhi"
    assert any(one.startswith("override of zone delhi: level 3 until ") for one in words)
    assert "without the override this node would be clear, level 0" in words
    assert "node delhi: no override" in await edge(pune, "off", "--node", "delhi")
    assert (pune.monsoon.level, delhi.monsoon.level) == (1, 3)
    await edge(pune, "off", "--zone", "delhi")
    assert delhi.monsoon.level == 1


async def test_new_node_applies_a_current_override(running):
    pune = await running.start("pune")
    await edge(pune, "on", "--level", "3", "--for", "1h")
    delhi = await running.start("delhi")
    await until(lambda: delhi.monsoon.level == 3)


async def test_transition_is_logged_and_shown_in_view_and_metrics(running, http, caplog):
    caplog.set_level(logging.INFO)
    pune = await running.start("pune")
    await edge(pune, "on", "--level", "4", "--node", "pune")
    line = "monsoon mode: clear to monsoon, level 4: an operator's override of node pune"
    assert [one.getMessage() for one in caplog.records].count(line) == 1
    view = orjson.loads((await get(http, pune.member.admin + "/v1/view"))[1])
    assert [(one["kind"], one["node"], one["text"]) for one in view["events"]] == [("monsoon", "pune", line)]
    await until(lambda: level_of(pune, "pune") == 4)
    view = orjson.loads((await get(http, pune.member.admin + "/v1/view"))[1])
    assert view["members"][0]["load"]["level"] == 4
    assert {
        "edge_monsoon_level 4.0",
        'edge_monsoon_mode{mode="monsoon"} 1.0',
        'edge_monsoon_mode{mode="clear"} 0.0',
        'edge_monsoon_transitions_total{mode="monsoon"} 1.0',
    } <= await metric_lines(http, pune)


async def test_failed_origin_starts_the_mode_and_its_return_ends_it(running, http, origin, monkeypatch):
    monkeypatch.setattr(monsoon, "UPDATE_EVERY_S", 0.05)
    monkeypatch.setattr(outages, "WINDOW_S", 1.0)
    pune = await running.start("pune", **QUICK)
    key = pune.cache.services.key_of(PLAYLIST)
    url, answers = pune.member.public + PLAYLIST, list[tuple[int, str, Any]]()

    async def watch():
        """A viewer requests the playlist and new segments."""
        for number in range(10_000):
            answers.append(await get(http, url))
            await get(http, f"{pune.member.public}/live/v240/{number}0.m4s")
            await asyncio.sleep(0.1)

    viewer = asyncio.create_task(watch())
    await until(lambda: len(answers) > 3)
    assert pune.monsoon.mode is Mode.CLEAR
    await origin.stop()
    await until(lambda: pune.monsoon.mode is Mode.MONSOON, 15)
    assert pune.monsoon.level == 2
    seen = len(answers)
    await until(lambda: len(answers) > seen + 5)
    assert {status for status, _, _ in answers[seen:]} == {502}
    assert "fwd=stale; detail=" in answers[-1][2]["Cache-Status"]
    assert pune.cache.remedies.stale_policy(key).stale_s == 900
    assert "of fills fail" in (await edge_json(pune, "status"))["reason"]
    await origin.start()
    await until(lambda: pune.monsoon.mode is Mode.CLEAR, 25)
    await until(lambda: answers[-1][2].get("Age") == "0")
    viewer.cancel()
    assert [status for status, _ in groupby(status for status, _, _ in answers)] == [200, 502, 200]
    await until(lambda: pune.cache.remedies.stale_policy(key).stale_s == 0)
    modes = [one["to"] for one in pune.monsoon.status()["transitions"]]
    assert modes[:1] == ["watch"]
    assert modes[-2:] == ["recovering", "clear"]


async def test_failed_nodes_are_no_partition(running):
    """tests/netns tests real partitions."""
    pune = await running.start("pune", **QUICK)
    for name in ("delhi", "agra"):
        await running.start(name)
    await until(lambda: len(pune.gossip.view().alive) == 3)
    for name in ("delhi", "agra"):
        await running.crash(name)
    await until(lambda: len(pune.gossip.view().alive) == 1, 20)
    assert pune.gossip.view().partition is None
    assert pune.monsoon.status()["signals"]["side"] == "whole"


async def test_level_3_refuses_recordings_and_new_sessions(running, http):
    pune = await running.start("pune", node__capacity="1")
    media = pune.member.public + "/live/v240/"
    known, new = {"CMCD-Session": 'sid="a"'}, {"CMCD-Session": 'sid="b"'}
    assert (await get(http, media + "playlist.m3u8", **known))[0] == 200
    await edge(pune, "on", "--level", "3")
    await until(lambda: level_of(pune, "pune") == 3)
    assert (await get(http, media + "playlist.m3u8", **known))[0] == 200
    assert (await get(http, media + "7.m4s", **known))[0] == 200
    status, text, headers = await get(http, media + "6.m4s", **known)
    assert (status, text) == (503, "this node serves only live streams at the moment\n")
    assert 5 <= int(headers["Retry-After"]) <= 10
    assert headers["Cache-Status"] == '"pune"; detail=degraded_recorded'
    assert headers["Cache-Control"] == "no-store"
    assert headers["Access-Control-Allow-Origin"] == "*"
    assert (await get(http, media + "playlist.m3u8", **new))[0] == 503
    assert (await get(http, media + "playlist.m3u8", **new))[0] == 503  # a refused viewer is not counted
    status, text, _ = await get(http, pune.member.public + "/v1/route?path=/live/v240/playlist.m3u8")
    assert (status, text) == (503, "no node has capacity for another viewer; please try again later\n")
    assert pune.monsoon.overload.shed == {"recorded": 1, "session": 2, "uncached": 0}
    assert 'edge_monsoon_refused_total{reason="session"} 2.0' in await metric_lines(http, pune)


async def test_level_4_serves_only_running_streams_and_cached_objects(running, http):
    pune = await running.start("pune")
    media = pune.member.public + "/live/v240/"
    assert (await get(http, media + "7.m4s"))[0] == 200
    await edge(pune, "on", "--level", "4")
    assert (await get(http, media + "7.m4s"))[0] == 200
    assert (await get(http, media + "playlist.m3u8"))[0] == 200
    assert (await get(http, media + "9.m4s"))[0] == 200
    other = pune.member.public + "/other/9.m4s"
    status, _, headers = await get(http, other)
    assert status == 503
    assert 10 <= int(headers["Retry-After"]) <= 20
    async with http.options(other) as preflight:
        assert preflight.status == 204
    await edge(pune, "off")
    assert (await get(http, other))[0] == 404


async def test_responses_suggest_the_bitrate_cap(running, http):
    pune = await running.start("pune", monsoon__ladder_kbps="600")
    url = pune.member.public + SEGMENT
    assert "CMSD-Dynamic" not in (await get(http, url))[2]
    await edge(pune, "on", "--level", "1")
    assert (await get(http, url))[2]["CMSD-Dynamic"] == '"pune";mb=600'


@pytest.mark.parametrize(("highest_kbps", "is_capped"), [(395, False), (1595, True)])
async def test_cap_above_all_renditions_is_neither_applied_nor_shown(
    running, http, origin, highest_kbps, is_capped
):
    variants = (f"#EXT-X-STREAM-INF:BANDWIDTH={kbps}000\nv{kbps}.m3u8\n" for kbps in (195, highest_kbps))
    origin.serve("/live/main.m3u8", f"#EXTM3U\n{''.join(variants)}".encode())
    pune = await running.start("pune", node__capacity="4", admission__enabled="false", **QUICK)
    overload = pune.serving.quality.overload

    async def is_short_of_bandwidth():
        for viewer in range(8):
            for path in ("/live/main.m3u8", PLAYLIST, SEGMENT):
                await get(http, f"{pune.member.public}{path}?CMCD=sid%3D%22{viewer}%22")
        return overload.judge.bandwidth.kbps

    assert await until(is_short_of_bandwidth, every_s=0.5) == 400
    await asyncio.sleep(1)
    status = await edge_json(pune, "status")
    assert ("bandwidth" in [shortage["kind"] for shortage in status["shortages"]]) is is_capped
    assert overload.caps.zone_kbps == (400 if is_capped else None)


@pytest.mark.parametrize(
    ("fields", "message"),
    [
        ({"scope": "node", "name": "11"}, "name: no member is called 11; did you mean 1?"),
        ({"scope": "zone", "name": "x"}, "name: no member is in x; `edge members` lists nodes and zones"),
    ],
)
def test_override_for_an_unknown_name_is_refused(fields, message):
    bench = Bench()
    with pytest.raises(ConfigError) as error:
        monsoon_runner(bench, durable_events(bench)).order_override({"level": 2, **fields})
    assert message in str(error.value)


async def test_transition_creates_a_kubernetes_event(monkeypatch, tmp_path):
    server = FakeApiServer()
    await server.start()
    monkeypatch.setenv("KUBECONFIG", str(server.kubeconfig(tmp_path)))
    bench = Bench()
    events = durable_events(bench)
    async with connect_kubernetes(settings()) as kubernetes:
        runner = monsoon_runner(bench, events, kubernetes=kubernetes)
        runner.order_override({"level": 3})
        runner.order_override({"level": None})
    await server.stop()
    assert [(one["reason"], one["type"]) for one in server.events] == [
        ("Monsoon", "Warning"),
        ("MonsoonClear", "Normal"),
    ]
    assert server.events[0]["message"].startswith("monsoon mode: clear to monsoon, level 3: an operator's")


def test_history_of_transitions_is_limited(monkeypatch):
    bench, reported = Bench(), list[GossipEvent]()
    runner = monsoon_runner(bench, durable_events(bench), reported)
    for number in range(monsoon.HISTORY_MAX + 10):
        runner.order_override({"level": number % 2})
    history = runner.status()["transitions"]
    assert len(history) == monsoon.HISTORY_MAX
    assert history[-1]["id"] == len(reported) == monsoon.HISTORY_MAX + 9
    assert sum(runner.transitions.values()) == len(reported)


def test_shorter_override_ends_in_time():
    bench = Bench()
    runner = monsoon_runner(bench, durable_events(bench))
    runner.order_override({"level": 4, "for_s": 3600})  # its successor must outlive it in the event log
    override = runner.order_override({"level": 1, "for_s": 60})
    assert override["ttl_s"] >= 3599
    assert override["until"] == pytest.approx(bench.node.wall_s(time.monotonic()) + 60, abs=5)
    assert (runner.level, runner.status()["overrides"][0]["until"]) == (1, override["until"])


def test_unknown_override_is_logged_and_acknowledged(caplog):
    bench = Bench()
    events = durable_events(bench)
    runner = monsoon_runner(bench, events)
    event = bench.node.create_event(EventKind.OVERRIDE, "monsoon/planet", "{}", 60, 1.0)
    events.process()
    assert bench.node.reached(event) == ["1"]
    assert runner.level == 0
    assert "override monsoon/planet by 1 is ignored" in caplog.text
