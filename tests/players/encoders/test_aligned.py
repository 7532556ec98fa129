"""With aligned encoders, players with their default options do not notice that the primary freezes or loses a stream.

`-s` shows the figures.
"""

import asyncio
import time
from contextlib import asynccontextmanager, suppress

import pytest

from needs import CHROMIUM, needs
from players.encoders.aligned import run_origin
from players.encoders.new_viewer import StartError, load, newest_media
from players.encoders.nodes import ZONES, moved_streams, run_browser, run_two_zones
from players.failover.origin import SEGMENT_S
from players.failover.watching import PLAYLISTS, Report, wait_until_steady
from wait import until

pytestmark = needs("npm", CHROMIUM)

PLAYERS = [("hls.js", "hls"), ("dash.js", "dash"), ("Shaka Player", "hls"), ("Shaka Player", "dash")]
FREEZES, GONE = "freezes", "answers 404"
NGINX, SHIELD = {"cache_backend": "nginx"}, {"cache_shield_zone": ZONES[0]}
# Settings, faults, how long after the end of a segment they begin, and whether every node has viewers of each stream.
CASES = [
    pytest.param({}, (FREEZES,), 1.0, True, id="embedded, crowd"),
    pytest.param({}, (GONE,), 0.25, False, id="embedded, alone"),
    pytest.param(NGINX, (FREEZES, GONE), 1.75, True, id="nginx, crowd", marks=needs("nginx")),
    pytest.param(NGINX, (FREEZES, GONE), 0.75, False, id="nginx, alone", marks=needs("nginx")),
    pytest.param(SHIELD, (GONE,), 1.25, True, id="shield, crowd"),
    pytest.param(SHIELD, (FREEZES, GONE), 0.25, False, id="shield, alone"),
]
RATE_S = 3 * SEGMENT_S  # over which requests are counted
MOVE_MAX_S = 5 * SEGMENT_S  # nodes look at a playlist only when a viewer asks for it


class Scene:
    """Origins, nodes, and a player for each of several streams."""

    def __init__(self, origins, cluster, open_viewer):
        self.origins, self.cluster, self.open_viewer = origins, cluster, open_viewer
        self.report, self.viewers = Report(), []
        self.move_times_s, self.load_factors = [], []

    @asynccontextmanager
    async def watching(self, *, with_crowd):
        """Play the streams. With a crowd, each stream is also requested at every node."""
        urls = [node.public for node in self.cluster.nodes.values()]
        async with asyncio.TaskGroup() as group:
            crowd = []
            for number, (player, protocol) in enumerate(PLAYERS):
                viewer = await self.open_viewer(player, f"{protocol}-{number}")
                path = f"/{viewer.stream}/{PLAYLISTS[protocol]}"
                await viewer.play(urls[number % len(urls)] + path)
                self.viewers.append(viewer)
                crowd += [group.create_task(self._follow(url + path)) for url in urls if with_crowd]
            await wait_until_steady(self.viewers)
            yield
            for task in crowd:
                task.cancel()

    async def measure_rate(self):
        """The requests per second that both origins get from now on."""
        before = sum(len(one.requests) for one in self.origins)
        await asyncio.sleep(RATE_S)
        return (sum(len(one.requests) for one in self.origins) - before) / RATE_S

    async def fail(self, fault, moment_s, usual_rate):
        """Let the primary's streams fail, so long after the end of a segment, and watch what happens."""
        await asyncio.sleep((moment_s - time.time()) % SEGMENT_S)
        for viewer in self.viewers:
            if fault == FREEZES:
                self.origins[0].frozen_at[viewer.stream] = time.time()
            else:
                self.origins[0].gone.add(viewer.stream)
        rate, moved_s, _ = await asyncio.gather(
            self.measure_rate(),
            self._time_until_moved(),
            self.report.watch(f"The primary {fault}, {moment_s:.2f} s into a segment", self.viewers),
        )
        print(f"  all nodes report the move after {moved_s:.1f} s")  # noqa: T201
        print(f"  the origins get {rate:.1f} requests a second, usually {usual_rate:.1f}")  # noqa: T201
        self.move_times_s.append(moved_s)
        self.load_factors.append(rate / usual_rate)

    async def _time_until_moved(self):
        began, streams = time.monotonic(), {viewer.stream for viewer in self.viewers}
        for name in self.cluster.nodes:

            async def has_moved_all(name=name):
                moved = await moved_streams(self.cluster, name)
                return streams <= {stream for stream, one in moved.items() if one["aligned"]}

            await until(has_moved_all, every_s=0.2)
        return time.monotonic() - began

    async def _follow(self, url):
        while True:
            with suppress(StartError):
                await load(self.cluster.http, (await newest_media(self.cluster.http, url))[-1])
            await asyncio.sleep(SEGMENT_S / 2)


@pytest.mark.nightly(but="embedded, crowd")
@pytest.mark.parametrize(("settings", "faults", "moment_s", "with_crowd"), CASES)
async def test_players_go_on_with_the_backup_without_a_stall(
    tmp_path, http, speed_limit, *, settings, faults, moment_s, with_crowd
):
    async with (
        run_origin() as primary,
        run_origin() as backup,
        run_two_zones(tmp_path, http, (primary.url, backup.url), 3, **settings) as cluster,
        run_browser() as open_viewer,
    ):
        scene = Scene((primary, backup), cluster, open_viewer)
        async with scene.watching(with_crowd=with_crowd):
            usual_rate = await scene.measure_rate()
            for fault in faults:
                await scene.fail(fault, moment_s, usual_rate)
    scene.report.assert_no_stall()
    assert max(scene.load_factors) <= 2
    speed_limit(max(scene.move_times_s), MOVE_MAX_S)
