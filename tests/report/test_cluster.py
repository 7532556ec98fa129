"""Reports of real nodes, which are told what their viewers watch."""

import asyncio
import time

import pytest

from edge.model import PlaceHealth, ViewerHealth
from edge.node.viewers.health import HealthMonitor
from edge.state.viewers.usage import OTHER, Usage
from report.recording import MAIN, VIEWER_BYTES, divided, kill, missing, next_step, post, watch
from running_node import joined

HINDI = "/live/hindi.m3u8"


@pytest.mark.sim
async def test_match_with_a_power_loss_and_a_rolling_restart(running, start, report):
    zones = {"edge-1": "pune", "edge-2": "pune", "edge-3": "agra", "edge-4": "agra"}
    nodes = {name: await start(name, node__zone=zone) for name, zone in zones.items()}
    await joined(*nodes.values())
    since = await next_step()
    audience = {MAIN: 36, HINDI: 12}
    await watch(nodes.values(), 31, audience)
    expected = [("lost", "edge-2", time.time())]
    await kill(running, nodes.pop("edge-2").member.name)
    await watch(nodes.values(), 20, audience)
    expected.append(("returned", "edge-2", time.time()))
    nodes["edge-2"] = await start("edge-2", node__zone="pune")
    for name, zone in zones.items():
        await watch(nodes.values(), 10, audience)
        await running.stop(name)
        expected.append(("restarted", name, time.time()))
        nodes[name] = await start(name, node__zone=zone)
    await watch(nodes.values(), 9, audience)

    found = await report(nodes["edge-4"], since=since)
    assert (found.missing, found.notes) == ([], [])
    assert found.total.peak_viewers == 48
    assert found.total.sent_bytes == pytest.approx(48 * 100 * VIEWER_BYTES, rel=0.01)
    assert found.total.viewer_minutes == pytest.approx(80, rel=0.01)
    assert {stream.name: stream.peak_viewers for stream in found.streams} == audience
    assert [(zone.name, zone.peak_viewers) for zone in found.zones] == [("agra", 32), ("pune", 24)]
    assert [part.kbps for part in found.streams + found.zones] == pytest.approx(4 * [2000], rel=0.01)
    assert [(entry.kind, entry.text.split()[0], entry.at_s) for entry in found.timeline] == [
        (kind, name, pytest.approx(at_s, abs=2)) for kind, name, at_s in expected
    ]


@pytest.mark.parametrize("tenths", [52, 55, 58])
async def test_a_power_loss_takes_at_most_a_second_of_figures(running, start, report, tenths):
    node = await start("edge-1")
    since = await next_step()
    for _ in range(tenths):
        node.serving.traffic.sent.add(MAIN, 1000)
        await asyncio.sleep(0.1)
    await kill(running, "edge-1")
    found = await report(await start("edge-1"), since=since)
    assert 1000 * (tenths - 10) <= found.total.sent_bytes <= 1000 * tenths


@pytest.mark.parametrize(
    ("span_s", "step_s", "expected"),
    [(50, 10, [None, 800, 0, None, 800]), (10_000, 20, [800, 800, 0, 800, 800])],
    ids=["single steps", "wider points"],
)
async def test_bitrate_is_left_out_only_where_late_counts_distort_it(
    running, report, span_s, step_s, expected
):
    pune = await running.start("pune")
    since = int(time.time() // 600 * 600 - 12_000)
    for point, (viewers, kbps) in enumerate([(2, 800), (10, 800), (10, 0), (10, 800), (2, 800)]):
        start_s = since + point * step_s
        sent_bytes = viewers * kbps * 125 * step_s
        pune.recorder.add_usage(Usage(start_s, start_s + step_s, {MAIN: viewers}, {MAIN: sent_bytes}))
    curve = (await report(pune, since=since, until=since + span_s)).curve
    assert (curve.step_s, curve.kbps[:5]) == (step_s, expected)


async def test_corrections_and_names_are_merged_across_nodes(running, report):
    pune, agra = await running.start_nodes("pune", "agra")
    since = int(time.time() // 600 * 600 - 610)  # the two steps are in two blocks
    pune.cache.streams.on_name("/live/720.m3u8", MAIN)
    pune.recorder.add_usage(Usage(since, since + 20, {MAIN: 10, OTHER: 3}, {MAIN: 500, OTHER: 70}))
    agra.recorder.add_usage(Usage(since + 10, since + 20, {"/live/720.m3u8": 2}, {"/live/720.m3u8": 100}))
    agra.recorder.add_usage(Usage(since, since + 10, {MAIN: -4}, {}))
    found = await report(pune, since=since, until=since + 20)
    assert (found.curve.viewers, found.curve.streams) == ([9, 15], {MAIN: [6, 12]})
    assert [(one.name, one.viewer_minutes, one.sent_bytes) for one in found.streams] == [
        (MAIN, 3, 600),
        (OTHER, 1, 70),
    ]
    assert (await report(pune, since=since, until=since + 10)).total.sent_bytes == 285
    week = await report(pune, since=time.time() - 7 * 86_400)
    assert (week.total, week.streams, max(week.curve.viewers)) == (found.total, found.streams, 15)
    assert found.notes == [
        "The figures of agra and pune are kept only in memory: there is no folder for them; set node.state_path."
    ]


async def test_report_says_whose_figures_are_missing(running, start, report, tmp_path, monkeypatch):
    monkeypatch.setattr("edge.report.copies.choose_keepers", lambda *_: [])
    nodes = [await start(name) for name in ("pune", "mute", "half", "gone", "wiped")]
    await joined(*nodes)
    since = await next_step()
    await watch(nodes, 20, {MAIN: 15})
    await running.stop("gone")
    await running.stop("wiped")
    (tmp_path / "wiped/report.db").write_bytes(b"no database" * 100)
    await start("wiped")
    await asyncio.sleep(2)
    del nodes[1].serving.queries.handlers["report-overview"]
    del nodes[2].serving.queries.handlers["report-curves"]
    found = await report(nodes[0], since=since, until=since + 20)
    assert dict(missing(found)) == {
        "gone": "gone",
        "half": "no_curves",
        "mute": "no_answer",
        "wiped": "not_recorded",
    }
    assert all((gap.start, gap.end) == pytest.approx((since, since + 20), abs=1) for gap in found.missing)
    assert (found.total.viewer_minutes, found.total.peak_viewers) == (2, 3)
    assert [note.split(". ")[0] for note in found.notes] == ["Records at wiped were damaged"]
    assert missing(await report(nodes[0], until=since - 60)) == [("", "not_recorded")]


@pytest.mark.sim
@pytest.mark.parametrize("side", [("c", "d"), ("d",)])
async def test_partition_is_one_line_and_no_loss(running, report, side):
    nodes = await running.start_nodes("a", "b", "c", "d")
    since = await next_step() + 10
    await asyncio.sleep(13)
    with divided(nodes, lambda name: name in side):
        await asyncio.sleep(25)
        during = await report(nodes[0], since=since)
    assert missing(during) == [(name, "gone") for name in side]
    await joined(*nodes)
    await asyncio.sleep(3)
    found = await report(nodes[0], since=since)
    [entry] = [entry for entry in found.timeline if entry.is_fault]
    assert f"could not reach {' and '.join(side)} for " in entry.text
    assert (entry.kind, found.missing) == ("partition", [])
    assert (entry.at_s, entry.end) == pytest.approx((since + 3, since + 28), abs=3)


async def test_viewers_of_a_lost_node_count_once_and_those_of_a_running_one_not_at_all(
    running, report, monkeypatch
):
    monkeypatch.setattr(HealthMonitor, "update", lambda *_, **__: None)
    monkeypatch.setattr(HealthMonitor, "refused", {"full": 5})
    nodes = await running.start_nodes("pune", "agra", "goa")
    for node in nodes:
        node.serving.health.own = ViewerHealth((PlaceHealth("pune", "", 30, late=2),))
        node.serving.health.unreachable = {"lost": 10, "goa": 30}
    since = await next_step()
    await watch(nodes, 13, {MAIN: 90})
    trouble = (await report(nodes[0], since=since, until=since + 10)).trouble
    assert trouble.viewer_minutes == {"late": 1, "unreachable": 1.67}
    assert (round(trouble.share, 2), trouble.peak_viewers, trouble.peak_refused) == (0.16, 16, 15)


async def test_origins_cdns_and_orders(running, start, report, origin, http):
    nodes = [await start(name, node__zone="pune") for name in ("pune-1", "pune-2")]
    await joined(*nodes)
    since = await next_step()
    origin.serve("/a.ts", bytes(300_000), {"Cache-Control": "max-age=60"})
    for node in nodes:
        async with http.get(f"{node.member.public}/a.ts") as response:
            await response.read()
    assert sum(node.cache.counters.filled_bytes for node in nodes) == 600_000
    await post(
        http,
        nodes[0],
        "/v1/cdns",
        add="big",
        url=origin.url,
        role="share",
        percent=100,
        viewer_kbps=800,
        session_s=60,
    )
    async with http.get(
        f"{nodes[0].member.public}/v1/route?path={MAIN}",
        headers={"CMCD-Session": 'sid="new"'},
        allow_redirects=False,
    ) as response:
        assert response.status == 302, await response.text()
    await post(http, nodes[0], "/v1/purge", prefix="/live/")
    await asyncio.sleep(2)
    await post(http, nodes[1], "/v1/monsoon", level=2, for_s=600)
    await asyncio.sleep(3)
    await running.stop("pune-1")
    await start("pune-1", node__zone="pune")
    await asyncio.sleep(3)
    found = await report(nodes[1], since=since)
    assert found.origin_bytes == 300_000
    assert [(cdn.name, cdn.sessions, cdn.estimated_bytes) for cdn in found.cdns] == [("big", 1, 6_000_000)]
    assert [entry.text for entry in found.timeline if entry.kind in ("order", "purge")] == [
        "an operator added or changed CDN big",
        "an operator purged prefix /live/",
        "an operator forced monsoon level 2 on the cluster for 10 min",
    ]
    [monsoon] = [entry.text for entry in found.timeline if entry.kind == "monsoon"]
    assert monsoon.startswith("monsoon mode is at level 2: ")


async def test_event_is_found_after_it_has_left_the_schedule(running, start, report, http, tmp_path):
    pune = await start("pune")
    at = await next_step() + 10
    await post(http, pune, "/v1/schedule", name="final", at=at, expected_peak=10, duration_s=20)
    async with http.get(f"{pune.member.admin}/v1/report?event=final") as response:
        assert "final has not begun" in await response.text()
    await watch([pune], 40, {MAIN: 6})
    await running.stop("pune")
    (tmp_path / "pune/state.db").unlink()
    pune = await start("pune")
    agra = await start("agra")
    await joined(pune, agra)
    found = await report(agra, event="final")
    assert (found.start, found.end, found.total.viewer_minutes) == (at, at + 20, 2)
    assert (found.timeline, found.missing) == ([], [])
    assert (await report(agra, event="final", until=at + 30)).total.viewer_minutes == 3


async def test_events_outlive_a_restart(running, start, http):
    await joined(await start("pune"), await start("agra"))
    await running.stop("agra")
    await running.stop("pune")
    admin = (await start("pune")).member.admin
    async with http.get(f"{admin}/v1/events") as response:
        assert [event["text"] for event in (await response.json())["seen"]][:2] == [
            "agra joined",
            "agra left",
        ]
    for headers in ({}, {"Last-Event-ID": "earlier-2"}):
        async with http.get(f"{admin}/v1/events/stream", headers=headers) as response:
            assert (b"agra left" in await response.content.readuntil(b"event: known")) == (not headers)


async def test_reports_wait_for_each_other_only_for_a_while(running, http):
    pune = await running.start("pune")
    pune.serving.queries.handlers["report-overview"] = lambda _: asyncio.sleep(8)

    async def status():
        async with http.get(f"{pune.member.admin}/v1/report") as response:
            return response.status

    assert sorted(await asyncio.gather(status(), status(), status())) == [200, 200, 503]
