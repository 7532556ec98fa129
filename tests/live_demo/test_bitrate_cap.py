"""hls.js in Chromium switches down when a node caps the bitrate, and plays on."""

import pytest

from live_demo.browser import play
from needs import CHROMIUM, needs
from players.control import stalls_at_most
from wait import until

pytestmark = [pytest.mark.speed, needs(CHROMIUM)]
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


async def test_player_switches_down_without_a_stall(cluster, page, player, requested):
    errors = []
    page.on("pageerror", lambda error: errors.append(str(error)))
    await page.goto(player)
    await play(page, 1)
    await until(lambda: set(video_tracks(requested)[-1:]) - ALLOWED)
    async with stalls_at_most(1, page):
        await cap_bitrate(cluster)
        requested.clear()
        await until(lambda: sum(track in ALLOWED for track in video_tracks(requested)[-SETTLED:]) == SETTLED)
        requested.clear()
        await play(page, 4)
    assert set() < set(video_tracks(requested)) <= ALLOWED
    assert "; mumbai allows 400 kbit/s" in await page.inner_text("#player-state")
    assert await cluster.metric("mumbai", "edge_admission_refused_total", reason="capped") == 0
    assert errors == []


@pytest.mark.nightly
async def test_new_session_is_offered_only_allowed_bitrates(cluster, page, player, requested):
    await cap_bitrate(cluster)
    await page.goto(player)
    await play(page, 3)
    assert set() < set(video_tracks(requested)) <= ALLOWED
    assert await cluster.metric("mumbai", "edge_admission_refused_total", reason="capped") == 0
