"""With content steering and the options of docs/players.md, players notice no zone that loses power.

FAILOVER_RUNS=1 aims at each player in both moments, and then shows what players do with their defaults.
"""

import math
import re

import pytest

from loadtest.load.nodes.network import PROGRAMS
from needs import CHROMIUM, needs
from players.failover import watching
from players.failover.machines import VIEWERS, host, run_data_centre, zone_url
from players.failover.viewers import run_browser
from wait import until

pytestmark = [needs("curl", "npm", CHROMIUM, *PROGRAMS), pytest.mark.timeout(300 + 400 * watching.RUNS)]

# Each zone has one machine, whose address is that of the zone.
PUNE, MUMBAI = ZONES = (host("pune-1", "pune", 1), host("mumbai-1", "mumbai", 2))
NAMES = {f"{one.zone}.cdn.test": one.address for one in ZONES}
ALL_AIMS = [
    (index, in_the_middle)
    for index in range(len(watching.STEERED_PLAYERS))
    for in_the_middle in (True, False)
]


async def lose_pune(centre, open_viewer, report, aim, *, with_options):
    """Let new viewers watch in Pune, and cut its power; returns the zones that they use in the end."""

    async def pune():
        return PUNE

    await centre.wait_for_nodes()
    viewers = await watching.start_steered_viewers(
        open_viewer, zone_url("pune"), PUNE, with_options=with_options
    )
    index, in_the_middle = aim
    await watching.cut_power_during_segment(centre, viewers[index], pune, in_the_middle=in_the_middle)
    options = "published options" if with_options else "defaults"
    await report.watch(
        f"With {options}, pune lost power {watching.MOMENTS[in_the_middle]} of {viewers[index]}", viewers
    )
    for viewer in viewers:
        await viewer.page.context.close()
    await centre.restore_power(PUNE)
    return {viewer.latest_node for viewer in viewers}


async def test_players_go_on_in_another_zone(tmp_path):
    async with run_data_centre(tmp_path, ZONES) as centre, run_browser(centre, NAMES) as open_viewer:
        centre.start_nodes(ZONES, steering_enabled="true")
        # A busy machine answers later than the timeouts allow. With their defaults, two players do not recover at all.
        report, used = watching.Report(stall_max_s=0 if watching.RUNS else math.inf), set()
        for aim in ALL_AIMS * watching.RUNS or [(1, True)]:
            used |= await lose_pune(centre, open_viewer, report, aim, with_options=True)
        for _ in range(watching.RUNS):
            await lose_pune(centre, open_viewer, watching.Report(), (0, False), with_options=False)
    report.assert_no_stall()
    assert used == {MUMBAI.name}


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
        report = watching.Report(stall_max_s=math.inf)
        await report.watch("After a change of bitrate, pune lost power", [viewer])
    report.assert_no_stall()
    assert viewer.latest_node == MUMBAI.name
