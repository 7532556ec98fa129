"""Without load balancers, a player with default options outlasts the host of the URL that `edge init` prints."""

import asyncio
import re
import sys
import time
from urllib.parse import urlsplit

import pytest

from edge.demo.processes import edge_command
from edge.hosts.rendering import SETTINGS
from loadtest.checks.comparison.edge_settings import OF_THIS_MACHINE, install_nodes
from loadtest.load.nodes.network import PROGRAMS
from loadtest.load.nodes.program import flags_of
from needs import CHROMIUM, needs
from players.failover import watching
from players.failover.machines import VIEWERS, host, run_data_centre
from players.failover.viewers import run_browser
from programs import run_edge
from wait import until

pytestmark = needs("curl", "nginx", "npm", CHROMIUM, *PROGRAMS)

HOSTS = tuple(host(f"pune-{number}", "pune", number) for number in (1, 2, 3))
BACK_MAX_S = 15


async def start_cluster(centre):
    """Start the nodes of the smallest cluster file; returns the URL that `edge init` prints, without the path."""
    lines = [f'zones.pune.nodes.{machine.name} = "{machine.address}"' for machine in HOSTS]
    description = "\n".join([f'origins = "{centre.origin.url}"', *lines])
    (file := centre.folder / "cluster.toml").write_text(description)
    printed = await run_edge("init", str(centre.folder / "hosts"), "--cluster", str(file))
    (centre.folder / "secret").write_text(install_nodes(description, centre.folder))
    for machine in HOSTS:
        flags = [f"--config={centre.folder / machine.name / SETTINGS}", *flags_of(OF_THIS_MACHINE)]
        centre.start(machine, "nginx", sys.executable, "-m", "edge", "nginx", *flags)
        centre.start(machine, "edge", *edge_command("run", *flags))

    async def are_ready():
        for machine in HOSTS:
            if (await centre.admin(machine, "/v1/members")).count('"status":"alive"') < len(HOSTS):
                return False
            if await centre.fetch(VIEWERS, f"http://{machine.address}:7780/v1/ready") != "ready\n":
                return False
        return True

    await until(are_ready, every_s=0.5)
    return re.search(r"Players get (\S+)/<path>", printed.output)[1]


async def shard_of(centre, url, machine):
    """A shard whose viewers play at a machine."""
    for shard in range(16):
        if f'PATHWAY-ID="{machine.name}"\n#' in await centre.fetch(VIEWERS, f"{url}?edge-shard={shard}"):
            return shard
    raise AssertionError(f"no playlist prefers {machine.name}")


async def seconds_until_it_plays(viewer, cut_at):
    """Until the player shows media that it did not have when the power was cut."""
    state = await viewer.state()
    had_s = state["position_s"] + state["buffer_s"]

    async def plays_on():
        """The player may also seek, and then wait there."""
        nonlocal state
        before, state = state, await viewer.state()
        return had_s < before["position_s"] < state["position_s"] and before["buffer_s"] > 0.5

    await until(plays_on, every_s=0.1)
    return time.monotonic() - cut_at


@pytest.mark.parametrize("playlist", ["main.m3u8", pytest.param("video.m3u8", marks=pytest.mark.nightly)])
async def test_hls_js_plays_again_after_the_host_of_the_printed_url_is_lost(tmp_path, playlist):
    async with run_data_centre(tmp_path, HOSTS) as centre, run_browser(centre, {}, "http") as open_viewer:
        url = f"{await start_cluster(centre)}/hls/{playlist}"
        lost = next(machine for machine in HOSTS if machine.address == urlsplit(url).hostname)
        viewer = await open_viewer("hls.js", "hls")
        await viewer.play(f"{url}?edge-shard={await shard_of(centre, url, lost)}")
        await watching.wait_until_steady([viewer])
        assert viewer.latest_node == lost.name

        def manifests():
            return sum(
                "/v1/steering/" in request.url and request.status == 200 for request in viewer.requests
            )

        def has_just_got_a_segment():
            latest = next(request for request in reversed(viewer.requests) if request.is_video)
            return (
                all(request.outcome for request in viewer.requests)
                and time.monotonic() < latest.ended_at + 0.3
            )

        # The player has just been told to stay. No segment is on its way: hls.js would wait 20 s for the rest of that,
        # whatever it is told.
        before = manifests()
        await until(lambda: manifests() > before)
        await until(has_just_got_a_segment)
        cut_at = time.monotonic()
        await centre.cut_power(lost)
        await asyncio.sleep(0.1)  # what is on its way still arrives
        back_s = await seconds_until_it_plays(viewer, cut_at)
        requests = [request.describe(cut_at) for request in viewer.requests if request.began_at > cut_at - 1]
        await watching.wait_for_buffers([viewer])
        state = await viewer.state()
        print(f"\nplays again after {back_s:.1f} s, stalled {state['stalled_s']:.1f} s", *requests, sep="\n")  # noqa: T201
    assert not state["fatal"]
    assert viewer.latest_node != lost.name
    assert back_s <= BACK_MAX_S
