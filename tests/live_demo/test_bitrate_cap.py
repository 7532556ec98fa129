"""hls.js in Chromium switches down when a node caps the bitrate, and plays on."""

import pytest

from live_demo.browser import longest_stall_s, play, record_stalls
from needs import CHROMIUM, needs
from wait import until

pytestmark = needs(CHROMIUM)
LEVEL, ALLOWED = 3, {"v240", "v360"}  # at this level, 400 kbit/s are allowed
SETTLED = 5  # segments in a row; after its first step down, hls.js may try a higher rendition again


@pytest.fixture
async def player(cluster, page):
    """The address of a player."""
    await cluster.start_origin()
    node = await cluster.start_node("mumbai")
    return f"{node.admin}/?player=hlsjs"


@pytest.fixture
def requested(page):
    """URLs that the page requests."""
    urls = []
    page.on("request", lambda request: urls.append(request.url))
    return urls


def video_tracks(urls):
    """The track of each video segment among these URLs."""
    tracks = [url.split("/")[-2] for url in urls if url.endswith(".m4s")]
    return [track for track in tracks if track.startswith("v")]


async def cap_bitrate(cluster):
    status, _ = await cluster.post("mumbai", "/v1/monsoon", level=LEVEL)
    assert status == 202


async def test_player_switches_down_without_a_stall(cluster, page, player, requested, speed_limit):
    errors = []
    page.on("pageerror", lambda error: errors.append(str(error)))
    await page.goto(player)
    await play(page, 1)
    await until(lambda: set(video_tracks(requested)[-1:]) - ALLOWED)
    await record_stalls(page)
    await cap_bitrate(cluster)
    requested.clear()
    await until(lambda: sum(track in ALLOWED for track in video_tracks(requested)[-SETTLED:]) == SETTLED)
    await play(page, 1)
    assert "; mumbai allows 400 kbit/s" in await page.inner_text("#player-state")
    speed_limit(await longest_stall_s(page), 1)
    assert await cluster.metric("mumbai", "edge_admission_refused_total", reason="capped") == 0
    assert errors == []


async def test_new_session_is_offered_only_allowed_bitrates(cluster, page, player, requested):
    await cap_bitrate(cluster)
    await page.goto(player)
    await play(page, 3)
    assert set() < set(video_tracks(requested)) <= ALLOWED
    assert await cluster.metric("mumbai", "edge_admission_refused_total", reason="capped") == 0
