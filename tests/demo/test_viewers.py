"""Simulated viewers, with servers in place of nodes."""

import asyncio
import json
import random
import re
from collections import Counter
from types import SimpleNamespace

import pytest
from aiohttp import web
from aiohttp.test_utils import TestServer
from hypothesis import given
from hypothesis import strategies as st

from demo.stream_server import StreamServer
from edge.demo.audience import assign_zones, run_viewers
from edge.demo.cluster import status_line
from edge.demo.viewers import DemoViewer, ViewerContext, ViewerSettings, ViewerTotals
from edge.model import ConfigError
from edge.player.stream import PlaybackError
from wait import until


async def test_viewers_stay_at_the_node_they_were_redirected_to():
    async with StreamServer() as leaving, StreamServer() as other:
        stop = asyncio.Event()
        settings = ViewerSettings(
            nodes=(("pune", str(leaving.make_url("")).rstrip("/")),), viewers=3, arrive_s=0
        )
        viewers = asyncio.create_task(run_viewers(settings, stop, lambda _: None))
        await until(lambda: leaving.count(".m4s"), 10)
        leaving.redirect_to = other
        await until(lambda: [len(paths) >= 2 for paths in other.playlists.values()] == [True] * 3)
        await leaving.close()
        other.requested.clear()
        await until(lambda: other.count(".m4s") >= 6, 10)
        stop.set()
        counts = await asyncio.wait_for(viewers, 5)
    assert not counts.failures
    assert (counts.rerouted, counts.sessions) == (0, 3)


@pytest.mark.nightly
@pytest.mark.parametrize(
    "limit",
    [{"refused": ("v540", "v720")}, {"headers": {"CMSD-Dynamic": '"pune";mb=600'}}],
    ids=["404", "CMSD"],
)
async def test_viewers_report_their_playback_and_use_lower_bitrates_while_a_node_limits_theirs(limit):
    async with StreamServer() as server:
        stop = asyncio.Event()
        node = str(server.make_url("")).rstrip("/")
        settings = ViewerSettings(nodes=(("pune", node),), viewers=30, arrive_s=0)
        viewers = asyncio.create_task(run_viewers(settings, stop, lambda _: None))
        await until(lambda: server.count("v720/playlist.m3u8") and server.count("v540/playlist.m3u8"), 10)
        await until(lambda: any(re.match(r"bl=\d+,br=\d+,mtp=\d+,ot=v,", one) for one in server.reports), 10)
        vars(server).update(limit)

        def recent_tracks():
            segments = [path for path in server.requested if path.endswith(".m4s")]
            return {path.split("/")[2] for path in segments[-60:]}  # of 30 viewers, with sound

        await until(lambda: recent_tracks() == {"v240", "v360", "a-hi", "a-en"}, 15)
        server.refused, server.headers = (), {}
        await until(lambda: "v540" in recent_tracks(), 40)
        stop.set()
        counts = await asyncio.wait_for(viewers, 5)
    assert counts.capped
    assert not counts.failures


async def test_terminal_counts_stalls_while_they_last():
    async with StreamServer() as server, TestServer(node_with_totals()) as admin:
        stop, reports = asyncio.Event(), []
        settings = ViewerSettings(
            nodes=(("pune", str(server.make_url("")).rstrip("/")),), viewers=3, arrive_s=0
        )
        viewers = asyncio.create_task(
            run_viewers(settings, stop, lambda line: reports.append(json.loads(line)))
        )
        await until(lambda: reports and reports[-1]["segments"] >= 30, 10)
        nodes = [SimpleNamespace(admin=str(admin.make_url("")).rstrip("/"))]
        assert (await status_line(nodes, reports[-1])).endswith("stalled 0")
        server.frozen = {}
        await until(lambda: reports[-1]["stalls"] == 3, 12)
        assert (await status_line(nodes, reports[-1])).endswith("stalled 3")
        await until(lambda: reports[-1]["failures"] == {"stream stalled": 3}, 8)
        assert len(server.playlists) == reports[-1]["sessions"]  # a new start keeps the session id
        server.frozen = None
        await asyncio.sleep(20)
        stalls = reports[-1]["stalls"]
        await asyncio.sleep(20)
        stop.set()
        assert (await asyncio.wait_for(viewers, 5)).stalls == stalls


def node_with_totals():
    async def view(_request):
        return web.json_response({"totals": dict.fromkeys(("alive", "members", "streams", "mbps", "rps"), 1)})

    app = web.Application()
    app.router.add_get("/v1/view", view)
    return app


async def test_viewers_arrive_and_leave_with_the_match():
    wanted = {"viewers": 2}

    async def match(_request):
        return web.json_response(wanted)

    app = web.Application()
    app.router.add_get("/v1/match", match)
    reports, stop = [], asyncio.Event()
    async with StreamServer() as server, TestServer(app) as control:
        settings = ViewerSettings(
            nodes=(("pune", str(server.make_url("")).rstrip("/")),),
            viewers=5,
            match_url=str(control.make_url("/v1/match")),
        )
        viewers = asyncio.create_task(
            run_viewers(settings, stop, lambda line: reports.append(json.loads(line)))
        )
        for number in (2, 5, 1):
            wanted["viewers"] = number
            await until(lambda number=number: reports and reports[-1]["watching"] == number, 10)
        await control.close()
        reports.clear()
        await until(lambda: reports, 10)
        assert reports[-1]["watching"] == 1
        stop.set()
        assert (await asyncio.wait_for(viewers, 5)).watching == 0


async def test_viewers_in_other_zones_are_counted():
    async with StreamServer() as server:
        stop = asyncio.Event()
        nodes = (("pune", "http://127.0.0.1:1"), ("delhi", str(server.make_url("")).rstrip("/")))
        settings = ViewerSettings(nodes=nodes, viewers=4, arrive_s=0)
        reports = []
        viewers = asyncio.create_task(
            run_viewers(settings, stop, lambda line: reports.append(json.loads(line)))
        )
        await until(lambda: reports and reports[-1]["elsewhere"] == {"pune delhi": 2}, 10)
        stop.set()
        counts = await asyncio.wait_for(viewers, 5)
    assert counts.elsewhere.total() == 0


@given(st.dictionaries(st.text(min_size=1, max_size=3), st.floats(0.01, 10), min_size=1), st.integers(0, 500))
def test_viewers_are_assigned_to_zones_in_proportion_to_shares(shares, viewers):
    counts = Counter(assign_zones(shares, viewers))
    assert counts.total() == viewers
    total = sum(shares.values())
    assert all(abs(counts[zone] - viewers * share / total) < 1 for zone, share in shares.items())


def test_shares_also_hold_for_the_viewers_who_arrive_first():
    zones = assign_zones({"mumbai": 0.5, "delhi": 0.3, "pune": 0.2}, 400)
    for viewers in (10, 50, 200):
        assert Counter(zones[:viewers]) == {
            "mumbai": pytest.approx(0.5 * viewers, abs=1),
            "delhi": pytest.approx(0.3 * viewers, abs=1),
            "pune": pytest.approx(0.2 * viewers, abs=1),
        }


def test_shares_of_zero_are_refused():
    with pytest.raises(ConfigError, match="--share: no zone"):
        assign_zones({"pune": 0.0}, 10)


async def test_a_viewer_leaves_although_its_player_fails_at_that_moment(monkeypatch, http):
    starts = []

    async def fail_when_cancelled(*_):
        """A mock of the player, which loses the first cancellation."""
        starts.append(None)
        assert len(starts) == 1
        try:
            await asyncio.Future()
        except asyncio.CancelledError:
            raise PlaybackError("unreachable") from None

    monkeypatch.setattr("edge.demo.viewers.player.Viewer.play", fail_when_cancelled)
    context = ViewerContext(
        ViewerSettings(nodes=(("pune", "http://127.0.0.1:1"),), viewers=1), http, ViewerTotals()
    )
    watching = asyncio.create_task(DemoViewer("pune", context, random.Random(1)).run())
    await until(lambda: starts)
    watching.cancel()
    with pytest.raises(asyncio.CancelledError):
        await watching
