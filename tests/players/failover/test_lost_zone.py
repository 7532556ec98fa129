"""With content steering and the options of docs/players.md, players notice no zone that loses power.

Each fault is aimed at a request of one player, and hits the others wherever they are. `-s` shows the figures.
"""

import asyncio
import re
import time

import pytest

from loadtest.load.nodes.network import PROGRAMS
from needs import CHROMIUM, needs
from players.failover import watching
from players.failover.machines import VIEWERS, host, run_data_centre, zone_url
from players.failover.origin import SEGMENT_S
from players.failover.viewers import run_browser
from wait import until

pytestmark = needs("curl", "npm", CHROMIUM, *PROGRAMS)

# Each zone has one machine, whose address is that of the zone.
PUNE, MUMBAI = ZONES = (host("pune-1", "pune", 1), host("mumbai-1", "mumbai", 2))
NAMES = {f"{one.zone}.cdn.test": one.address for one in ZONES}
# The index of the player, and whether it is in the middle of a segment.
AIMS = {
    f"{player}, {protocol}, {moment}": (index, in_the_middle)
    for index, (player, protocol) in enumerate(watching.STEERED_PLAYERS)
    for in_the_middle, moment in watching.MOMENTS.items()
}


async def pune():
    return PUNE


async def lose_pune(folder, report, aim, *, with_options):
    """Let viewers watch in Pune, and cut its power; returns them and their states."""
    async with run_data_centre(folder, ZONES) as centre:
        centre.start_nodes(ZONES, steering_enabled="true")
        await centre.wait_for_nodes()
        async with run_browser(centre, NAMES) as open_viewer:
            viewers = await watching.start_steered_viewers(
                open_viewer, zone_url("pune"), PUNE, with_options=with_options
            )
            index, in_the_middle = aim
            await watching.cut_power_during_segment(centre, viewers[index], pune, in_the_middle=in_the_middle)
            fault = f"Pune lost power {watching.MOMENTS[in_the_middle]} of {viewers[index]}"
            return viewers, await report.watch(fault, viewers)


@pytest.mark.nightly(but="hls without audio, in the middle")
@pytest.mark.parametrize("aim", AIMS.values(), ids=AIMS)
async def test_players_go_on_in_another_zone_without_a_stall(tmp_path, aim):
    report = watching.Report()
    viewers, _ = await lose_pune(tmp_path, report, aim, with_options=True)
    report.assert_no_stall()
    assert {viewer.latest_node for viewer in viewers} == {MUMBAI.name}


async def publish_just_after_reloads(origin, viewer):
    """Delay the stream so that a reload finds no new segment. hls.js then gets all segments later, for good."""

    def reloads():
        return [one for one in viewer.requests if re.search(r"/video-\w+/playlist", one.url) and one.outcome]

    before = len(reloads())
    await until(lambda: len(reloads()) > before)
    now_s = time.time()
    reloaded_s = now_s - time.monotonic() + reloads()[-1].began_at
    delay_s = reloaded_s % SEGMENT_S + 0.3
    origin.stream_time = lambda _: max(now_s, time.time() - delay_s)
    await asyncio.sleep(2 * SEGMENT_S)


@pytest.mark.nightly
async def test_hls_js_goes_on_without_a_stall_also_after_a_reload_without_news(tmp_path):
    async with run_data_centre(tmp_path, ZONES) as centre, run_browser(centre, NAMES) as open_viewer:
        centre.start_nodes(ZONES, steering_enabled="true")
        await centre.wait_for_nodes()
        (viewer,) = await watching.start_viewers(
            open_viewer, zone_url("pune"), [("hls.js", "hls")], with_options=True
        )
        await publish_just_after_reloads(centre.origin, viewer)
        await watching.cut_power_during_segment(centre, viewer, pune, in_the_middle=True)
        report = watching.Report()
        await report.watch("After a reload without news, pune lost power", [viewer])
    report.assert_no_stall()
    assert viewer.latest_node == MUMBAI.name


@pytest.mark.nightly
async def test_players_stall_without_the_options(tmp_path):
    """So the manual must still ask for them."""
    _, states = await lose_pune(tmp_path, watching.Report(), (0, False), with_options=False)
    assert all(state["stalled_s"] > 0 for state in states)


@pytest.mark.nightly
async def test_shaka_player_keeps_its_second_zone_after_a_change_of_bitrate(tmp_path):
    """Without its request filter, it asks Mumbai for the init segment, and avoids it for a minute after a timeout."""
    async with run_data_centre(tmp_path, ZONES) as centre, run_browser(centre, NAMES) as open_viewer:
        centre.start_nodes(ZONES, steering_enabled="true")
        await centre.wait_for_nodes()
        viewer = await open_viewer("Shaka Player", "hls")
        by_hand = "player.configure('abr.enabled', false); window.player = player;"
        await viewer.play(f"{zone_url('pune')}/v1/route/hls/main.m3u8", with_options=True, then=by_hand)
        await watching.wait_until_steady([viewer])

        def init_requests():
            return sum(
                bool(re.search(r"/video-\w+/init", one.url) and one.outcome) for one in viewer.requests
            )

        before, fault = init_requests(), centre.network.disconnect((VIEWERS,), (MUMBAI,))
        await viewer.page.evaluate(
            "player.selectVariantTrack(player.getVariantTracks().find((one) => !one.active))"
        )
        await until(lambda: init_requests() > before)
        centre.network.end(fault)

        await centre.cut_power(PUNE)
        report = watching.Report()
        await report.watch("After a change of bitrate, pune lost power", [viewer])
    report.assert_no_stall()
    assert viewer.latest_node == MUMBAI.name


@pytest.mark.nightly
async def test_players_leave_a_draining_zone_also_on_a_page_with_a_strict_policy(tmp_path):
    players = [("hls.js", "hls"), ("Shaka Player", "hls")]
    players += [(name, "dash with an inner base") for name in ("Shaka Player", "dash.js")]
    async with run_data_centre(tmp_path, ZONES) as centre, run_browser(centre, NAMES) as open_viewer:
        centre.start_nodes(ZONES, steering_enabled="true", steering_ttl_s=2, node_drain_s=100)
        await centre.wait_for_nodes()
        centre.origin.page_headers["Content-Security-Policy"] = "connect-src 'self' https://*.cdn.test"
        viewers = await watching.start_viewers(open_viewer, zone_url("pune"), players, with_options=True)
        assert {viewer.latest_node for viewer in viewers} == {PUNE.name}
        centre.drain(PUNE)
        await until(lambda: {viewer.latest_node for viewer in viewers} == {MUMBAI.name})
        await centre.cut_power(PUNE)
        report = watching.Report()
        await report.watch("Pune has drained and stopped", viewers)
    report.assert_no_stall()
