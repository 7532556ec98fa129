"""Low-latency HLS at the recommended address is as fast as at a node's own URL, also with the published options."""

import asyncio
import operator
from statistics import median

import pytest

from live_demo.browser import wait_for
from loadtest.load.nodes.network import PROGRAMS
from needs import CHROMIUM, needs
from players.failover.machines import ORIGIN, ROUND_TRIP_S, host, run_data_centre, zone_url
from players.failover.viewers import run_browser
from players.mediamtx import ENCODER, PLAYLIST, SETTINGS
from wait import until

pytestmark = [pytest.mark.nightly, needs("curl", "npm", "haproxy", "mediamtx", "ffmpeg", CHROMIUM, *PROGRAMS)]

NODES = tuple(host(f"pune-{number}", "pune", number) for number in (1, 2, 3))
BALANCER = host("balancer", "pune", 50)
RTMP_PORT, HLS_PORT = 1935, 8888
DIRECT, ROUTED = f"https://{NODES[0].address}{PLAYLIST}", f"{zone_url('pune')}/v1/route{PLAYLIST}"
SESSIONS, WATCH_S = 7, 8
STARTS = 32  # two starts at the same moment often differ by more than the limit for the median


async def start_stream(centre):
    """Start MediaMTX on the origin's host, with parts of 0.5 s."""
    settings = SETTINGS.format(RTMP_PORT, HLS_PORT, "true").replace("PartDuration: 1s", "PartDuration: 500ms")
    file, log = centre.folder / "mediamtx.yml", centre.folder / "origin.mediamtx.log"
    file.write_text(settings.replace(f"127.0.0.1:{HLS_PORT}", f"{ORIGIN.address}:{HLS_PORT}"))
    centre.start(ORIGIN, "mediamtx", "mediamtx", file)
    await until(lambda: "[HLS] listener opened" in log.read_text())
    centre.start(ORIGIN, "encoder", *ENCODER.split(), f"rtmp://127.0.0.1:{RTMP_PORT}/live")
    await until(lambda: "is converting into HLS" in log.read_text())
    await asyncio.sleep(8)  # players begin with three segments


async def watch(viewer, url, *, with_options=False):
    """The player's state after some seconds, in which it must use blocking reloads without a failure."""
    await viewer.play(url, with_options=with_options)
    await asyncio.sleep(WATCH_S)
    state, requests = await viewer.state(), viewer.requests
    reloads = [one for one in requests if "_HLS_part=" in one.url and one.outcome]
    assert len(reloads) > WATCH_S, (str(viewer), state)
    assert {(one.outcome, one.status) for one in reloads} == {("complete", 200)}, str(viewer)
    assert not any(one.redirects for one in requests)
    return state


async def start(viewer, url):
    """The player's state at its first picture."""
    await viewer.play(url)
    await wait_for(viewer.page, "totals.first_picture_s")
    return await viewer.state()


async def in_pairs(open_viewer, session, count):
    """The results of `session` by URL. Both URLs play at once, since figures depend on the moment of the start."""
    states = {DIRECT: [], ROUTED: []}
    for number in range(count):
        urls = list(states)[:: (-1) ** number]
        viewers = [await open_viewer("hls.js", "live") for _ in urls]
        for url, state in zip(
            urls, await asyncio.gather(*map(session, viewers, urls, strict=False)), strict=True
        ):
            states[url].append(state)
        for viewer in viewers:
            await viewer.page.context.close()
    return states


@pytest.mark.timeout(500)
async def test_recommended_address_adds_no_latency(tmp_path):
    async with run_data_centre(tmp_path, (*NODES, BALANCER)) as centre:
        origin = f"http://{ORIGIN.address}:{HLS_PORT}"
        centre.start_nodes(NODES, cache_origin=origin, routing_trusted_proxies=BALANCER.address)
        await centre.start_haproxy(BALANCER)
        await start_stream(centre)
        await centre.wait_for_nodes()
        async with run_browser(centre, {"pune.cdn.test": BALANCER.address}) as open_viewer:
            watched = await in_pairs(open_viewer, watch, SESSIONS)
            started = await in_pairs(open_viewer, start, STARTS)
            for player in ("hls.js", "Shaka Player"):
                viewer = await open_viewer(player, "live")
                state = await watch(viewer, ROUTED, with_options=True)
                await viewer.page.context.close()
                assert not state["fatal"]
    failed = []
    for name, states, limit_s in (
        ("latency_s", watched, 0.3),
        ("first_picture_s", started, ROUND_TRIP_S),
        ("stalled_s", watched, 0),
    ):
        direct, routed = ([round(state[name], 2) for state in states[url]] for url in (DIRECT, ROUTED))
        more_s = median(map(operator.sub, routed, direct, strict=False))
        print(f"\n{name}: routed {more_s:+.2f} in the median; direct {direct}, routed {routed}")  # noqa: T201
        failed += [name] * (more_s > limit_s)
    assert not failed
    assert not any(state["stalled_s"] for state in watched[ROUTED])
