"""hls.js in headless Chromium follows HLS content steering without a stall."""

import asyncio
import itertools
from contextlib import asynccontextmanager
from pathlib import Path

import pytest
from aiohttp import web
from aiohttp.test_utils import TestServer

from cluster import reserve_address
from live_demo.browser import wait_for
from loadtest.load.nodes.client import http_clients
from needs import CHROMIUM, needs
from players.control import control_beside

pytestmark = [pytest.mark.speed, pytest.mark.nightly, needs(CHROMIUM)]

LIBRARY = Path(__file__).resolve().parents[2] / "edge/admin/page/vendor/hls.min.js"
ZONES = {"mumbai": "west", "pune": "west", "delhi": "north"}
CAPACITY = 100
SETTINGS = {"node_drain_s": 6, "node_capacity": CAPACITY, "steering_enabled": "true", "steering_ttl_s": 2}
PLAYER = """<!doctype html><video muted></video><script>LIBRARY</script><script>
const video = document.querySelector("video");
const seen = { hosts: [], priorities: [], stalls: 0, errors: [] };
function play(url) {
  const hls = new Hls({ liveSyncDurationCount: 3, startLevel: 0 });
  hls.on(Hls.Events.MANIFEST_PARSED, () => (hls.autoLevelCapping = 0)); // decoding takes much of a small machine
  hls.on(Hls.Events.STEERING_MANIFEST_LOADED, (_, data) =>
    seen.priorities.push(data.steeringManifest["PATHWAY-PRIORITY"]));
  hls.on(Hls.Events.FRAG_LOADED, (_, data) => seen.hosts.push(new URL(data.frag.url).host));
  hls.on(Hls.Events.ERROR, (_, data) => { if (data.fatal) seen.errors.push(data.details); });
  hls.loadSource(url);
  hls.attachMedia(video);
  video.addEventListener("playing", () => {
    // The video also waits if a busy machine decodes too slowly. Only an empty buffer is the fault of nodes.
    video.addEventListener("waiting", () => {
      const { buffered, currentTime } = video;
      const hasMore = (_, n) => buffered.start(n) <= currentTime && currentTime + 0.5 < buffered.end(n);
      if (!Array.from(buffered).some(hasMore)) seen.stalls += 1;
    });
  }, { once: true });
  video.play();
}
</script>"""


@pytest.fixture
def next_address():
    """Returns addresses for public ports: as for pods, each has its own host and all have the same port."""
    port, hosts = reserve_address().port, itertools.count(2)
    return lambda: f"127.0.0.{next(hosts)}:{port}"


@pytest.fixture
async def nodes(cluster, next_address):
    """Two nodes in one zone and one in another."""
    await cluster.start_origin()
    for name, zone in ZONES.items():
        await cluster.start_node(name, node_zone=zone, public_bind=next_address(), **SETTINGS)
    await cluster.wait_until_joined(*ZONES)
    return cluster.nodes


@pytest.fixture
async def page(nodes, page):
    """A page with a player, beside a control."""

    async def respond(_request):
        return web.Response(text=PLAYER.replace("LIBRARY", LIBRARY.read_text()), content_type="text/html")

    app = web.Application()
    app.router.add_get("/", respond)
    async with TestServer(app) as server, control_beside(page):
        await page.goto(str(server.make_url("/")))
        yield page


async def start_player(page, node):
    """Play from a node until the player has been steered; returns what it has recorded."""
    await page.evaluate(f"play('{node.public}/live/main.m3u8')")
    await wait_for(page, "seen.priorities.length > 1 && seen.hosts.length > 3 && video.currentTime > 2")
    return await page.evaluate("seen")


async def check_playback(page, before, seconds):
    """Playback continues for `seconds` without a stall; returns what the player has recorded."""
    position = await page.evaluate("video.currentTime")
    await wait_for(page, f"video.currentTime > {position + seconds}")
    after = await page.evaluate("seen")
    assert after["stalls"] == before["stalls"]
    assert after["errors"] == []
    return after


@asynccontextmanager
async def overloaded(node):
    """Send requests of more viewers than the node has capacity for."""

    async def send_requests(clients):
        while True:
            for number in range(CAPACITY + 20):
                url = f"{node.public}/live/v240/playlist.m3u8?CMCD=sid%3D%22{number}%22"
                async with clients[number % len(clients)].get(url) as response:
                    assert response.status == 200
            await asyncio.sleep(2)

    async with http_clients() as clients:
        task = asyncio.create_task(send_requests(clients))
        try:
            yield
            assert not task.done(), task
        finally:
            task.cancel()


def host_of(node):
    return node.public.removeprefix("http://")


async def test_player_leaves_a_full_node(nodes, page):
    before = await start_player(page, nodes["mumbai"])
    first = before["priorities"][-1][0]
    assert ZONES[first] == "west"
    assert set(before["hosts"]) == {host_of(nodes[first])}
    second = {"mumbai": "pune", "pune": "mumbai"}[first]
    async with overloaded(nodes[first]):
        await wait_for(page, f"seen.hosts.includes('{host_of(nodes[second])}')")
        moved = await page.evaluate("seen")
        assert moved["priorities"][-1][0] == second
        after = await check_playback(page, before, 8)
    later = after["hosts"][len(moved["hosts"]) + 2 :]  # two requests may have been sent before
    assert set(later) == {host_of(nodes[second])}


async def test_player_moves_to_a_node_that_its_playlist_does_not_list(cluster, nodes, next_address, page):
    """The steering manifest describes the new node as a clone of a pathway that the player knows."""
    before = await start_player(page, nodes["delhi"])
    assert before["priorities"][-1][0] == "delhi"
    agra = await cluster.start_node("agra", node_zone="north", public_bind=next_address(), **SETTINGS)
    await cluster.wait_until_joined(*ZONES, "agra")
    async with overloaded(nodes["delhi"]):
        await wait_for(page, f"seen.hosts.includes('{host_of(agra)}')")
        after = await check_playback(page, before, 5)
    assert after["priorities"][-1][0] == "agra"


async def test_playback_continues_when_the_steering_node_leaves(nodes, page):
    before = await start_player(page, nodes["mumbai"])
    await nodes["mumbai"].stop()
    await check_playback(page, before, 8)
    steering = "performance.getEntriesByType('resource').filter(({ name }) => name.includes('/v1/steering/'))"
    await wait_for(page, f"new URL({steering}.at(-1).name).host === '{host_of(nodes['pune'])}'")
    await wait_for(page, "seen.priorities.at(-1)[0] === 'pune'")
