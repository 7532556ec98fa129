"""How soon a real hls.js has its first picture: a round trip of 200 ms, 5 Mb/s, TLS and a warm cache.

The baseline is nginx as installed, with HTTP/2 and CUBIC. `-s` shows the figures.
"""

import asyncio
import sys
import time
from contextlib import asynccontextmanager
from functools import partial
from statistics import median

import pytest

from loadtest.load.nodes.network import PROGRAMS
from needs import CHROMIUM, needs
from players.failover.machines import VIEWERS, host, run_data_centre, zone_url
from players.failover.origin import SEGMENT_S
from players.failover.viewers import run_browser
from players.failover.watching import PLAYLISTS
from wait import until

pytestmark = [
    pytest.mark.nightly,
    needs("curl", "npm", "nginx", CHROMIUM, *PROGRAMS),
    pytest.mark.timeout(360),
]

RUNS = 7
# Each zone has one machine, whose address is that of the zone. Routing wants the viewers in Pune.
PUNE, MUMBAI = NODES = (host("pune-1", "pune", 1), host("mumbai-1", "mumbai", 2))
PLAIN = host("plain", "plain", 3)
MACHINES = (*NODES, PLAIN)
URLS = {
    "plain nginx": f"{zone_url('plain')}/live/",
    "edge": f"{zone_url('pune')}/v1/route/live/",
    "edge, other zone": f"{zone_url('mumbai')}/v1/route/live/",
}
PLAIN_NGINX = """
user root;
daemon off;
master_process off;
pid plain.pid;
events {{}}
http {{
    sendfile on;
    tcp_nopush on;
    access_log off;
    proxy_cache_path plain-cache keys_zone=plain:1m use_temp_path=off;
    {temp_paths}
    server {{
        listen 443 ssl http2;
        ssl_protocols TLSv1.2 TLSv1.3;
        ssl_certificate cdn.crt;
        ssl_certificate_key cdn.key;
        location / {{ proxy_pass {origin}; proxy_cache plain; }}
    }}
}}
"""


@asynccontextmanager
async def run_systems(folder):
    """Start the baseline and two zones. Yields a function that opens a viewer."""
    async with run_data_centre(folder, MACHINES, round_trip_s=0.2) as centre:
        centre.network.limit(MACHINES, (VIEWERS,), 5000)
        for node in NODES:  # the route names CUBIC, which `edge tune-tcp` would keep
            route = await centre.run(node, "ip", "route", "show", "default")
            await centre.run(node, "ip", "route", "change", *route.replace("congctl cubic", "").split())
            await centre.run(node, sys.executable, "-m", "edge", "tune-tcp")
        (folder / "places").write_text(f"{VIEWERS.address}/32 pune\n")
        centre.start_nodes(
            NODES,
            cache_backend="nginx",
            steering_enabled="true",
            prewarm_enabled="true",
            routing_places_file=folder / "places",
        )
        kinds = ("client_body", "proxy", "fastcgi", "uwsgi", "scgi")
        temp_paths = "".join(f"{kind}_temp_path plain-temp;" for kind in kinds)
        (folder / "plain.conf").write_text(
            PLAIN_NGINX.format(origin=centre.origin.url, temp_paths=temp_paths)
        )
        centre.start(PLAIN, "nginx", "nginx", "-e", "stderr", "-p", folder, "-c", "plain.conf")
        await centre.wait_for_nodes()
        names = {f"{machine.zone}.cdn.test": machine.address for machine in MACHINES}
        async with run_browser(centre, names) as open_viewer:
            yield partial(open_viewer, stream="live")


async def first_picture_ms(viewer, url):
    await viewer.play(url)

    async def first_picture_s():
        state = await viewer.state()
        assert not state["fatal"], viewer.requests
        return state["first_picture_s"]

    return round(1000 * await until(first_picture_s, every_s=0.25))


async def wait_for_moment(fraction):
    """Wait until `fraction` of every fourth segment has passed. Then all systems start with the same kind of segment.

    Audio segments begin 0, 5, 11 and 16 ms after those of video, in turn. At 11 and 16 ms, hls.js often loads the
    previous audio segment too, from any server. A player that starts now gets a segment with 0 or 5 ms.
    """
    await asyncio.sleep(((3 + fraction) * SEGMENT_S - time.time()) % (4 * SEGMENT_S))


async def test_first_picture_comes_sooner_than_with_plain_nginx(tmp_path):
    times_ms = {name: [] for name in URLS}
    async with run_systems(tmp_path) as open_viewer:
        # The first round warms the caches. The origin has no delay, so newer segments cost no round trip either.
        for run in range(1 + RUNS):
            for name, url in URLS.items():
                viewer = await open_viewer("hls.js")
                await wait_for_moment(run / RUNS)
                times_ms[name].append(await first_picture_ms(viewer, url + "main.m3u8"))
                assert {request.protocol for request in viewer.requests if request.status} == {"h2"}
                await viewer.page.context.close()
    medians_ms = {name: median(times[1:]) for name, times in times_ms.items()}
    ratios = {name: time_ms / medians_ms["plain nginx"] for name, time_ms in medians_ms.items()}
    for name, times in times_ms.items():
        print(f"\n{name}: {medians_ms[name]} ms, {ratios[name]:.3f} times; runs: {times[1:]}")  # noqa: T201
    assert ratios["edge"] <= 0.9
    assert ratios["edge, other zone"] <= 1.05


@pytest.mark.parametrize(
    ("player", "protocol"), [("hls.js", "hls"), ("Shaka Player", "hls"), ("dash.js", "dash")]
)
async def test_viewer_starts_where_they_asked_and_moves_without_a_stall(tmp_path, player, protocol):
    async with run_systems(tmp_path) as open_viewer:
        viewer = await open_viewer(player)
        began = time.monotonic()
        await first_picture_ms(viewer, URLS["edge, other zone"] + PLAYLISTS[protocol])
        assert viewer.latest_node == MUMBAI.name
        await until(lambda: viewer.latest_node == PUNE.name, 40, every_s=0.2)
        moved_s = time.monotonic() - began
        before = await viewer.state()
        await asyncio.sleep(before["buffer_s"] + 2 * SEGMENT_S)
        after = await viewer.state()
        print(f"\n{player} moved after {moved_s:.1f} s: {after}")  # noqa: T201
        requests = "\n".join(request.describe(began) for request in viewer.requests)
        assert (after["stalled_s"], after["fatal"], viewer.latest_node) == (0, [], PUNE.name), requests
        assert after["position_s"] > before["position_s"] + before["buffer_s"], requests
