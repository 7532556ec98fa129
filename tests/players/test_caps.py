"""Players with their default options follow a bitrate cap, and return to the highest rendition after it.

`make speed ARGS='tests/players/test_caps.py -rP'` shows the figures of docs/overload.md.
"""

import asyncio
import time
from dataclasses import dataclass, field

import pytest

from conformance.conftest import started
from live_demo.browser import longest_stall_s
from needs import CHROMIUM, needs
from nginx.site import Site
from players.browser import start_player
from players.control import control_beside, stalls_at_most
from players.encoder import SEGMENT_S
from players.ladder import DASH, HLS, KBPS_BY_HEIGHT, live_ladder

pytestmark = [pytest.mark.nightly, needs("ffmpeg", "nginx", "npm", CHROMIUM)]

PLAYERS = (("hls.js", HLS), ("Shaka Player", HLS), ("Shaka Player", DASH), ("dash.js", DASH))
STAYING = (
    ("hls.js", HLS, {"minAutoBitrate": 3_000_000}),
    ("dash.js", DASH, {"streaming": {"abr": {"minBitrate": {"video": 2900}}}}),
)
QUICKER = (
    ("hls.js", HLS, {"abrEwmaFastLive": 1, "abrEwmaSlowLive": 3}),
    ("dash.js", DASH, {"streaming": {"cmsd": {"enabled": True, "abr": {"applyMb": True}}}}),
)
_TOP_DOWNLOADS_S = """performance.getEntriesByType("resource")
  .filter(({ name }) => name.includes("chunk-stream3")).map(({ duration }) => duration / 1000)"""
RATES = list(KBPS_BY_HEIGHT.values())
CAP_KBPS, SHORT_S, LONG_S = 800, 18, 50
RETURN_MAX_S = 60


@dataclass
class Watcher:
    """A player in a page of its own."""

    name: str
    page: object
    fetched: list = field(default_factory=list)  # time and bitrate of its requests for video segments
    back_s: float = float("inf")

    def on_request(self, request):
        number = request.url.partition("chunk-stream")[2][:1]
        if number and int(number) < len(RATES):
            self.fetched.append((time.monotonic(), RATES[int(number)]))

    async def is_at_top(self):
        """Whether it shows the highest rendition, and also fetches it."""
        height = await self.page.evaluate("video.videoHeight")
        return KBPS_BY_HEIGHT.get(height) == RATES[-1] == self.fetched[-1][1]

    def seconds_until(self, kbps, since):
        """How long after a time it first requested a rendition up to a bitrate."""
        return next((at - since for at, one in self.fetched if at > since and one <= kbps), float("inf"))


@pytest.fixture
def settings():
    """The browsers may make the node late, which is not to cap it."""
    return {"monsoon__enabled": "false", "admission__enabled": "false"}


@pytest.fixture
def has_late_rendition():
    return False


@pytest.fixture(params=["embedded", "nginx"])
async def subject(request, origin, files, running, http, tmp_path, settings, has_late_rendition):
    """A node with each backend, in front of the stream."""
    site = Site(tmp_path / "shared", origin.url, http, **settings)
    async with (
        live_ladder(origin, files / "live", has_late_rendition=has_late_rendition),
        started(request.param, site, running, http, **settings) as subject,
    ):
        yield subject


@pytest.fixture
def players():
    return PLAYERS


@pytest.fixture
def link_mbps():
    """Of each viewer, with a delay of 20 ms."""
    return 20


@pytest.fixture
async def watchers(subject, origin, page, players, link_mbps):
    """All players, once they show the highest rendition."""
    watchers = []
    for player, path, *options in players:
        watcher = Watcher(
            f"{player}, {'HLS' if path == HLS else 'DASH'}{options or ''}",
            await page.context.browser.new_page(),
        )
        watcher.page.on("request", watcher.on_request)
        devtools = await watcher.page.context.new_cdp_session(watcher.page)
        link = {"latency": 20, "downloadThroughput": link_mbps * 125_000, "uploadThroughput": -1}
        await devtools.send("Network.enable")
        await devtools.send("Network.emulateNetworkConditions", {"offline": False, **link})
        await start_player(watcher.page, origin, player, subject.url + path, *options)
        watchers.append(watcher)
    await time_return(watchers, RETURN_MAX_S)
    assert [
        (one.name, [kbps for _, kbps in one.fetched]) for one in watchers if one.back_s > RETURN_MAX_S
    ] == []
    await asyncio.sleep(10)  # their estimates of the throughput settle
    return watchers


async def time_return(watchers, limit_s):
    """Note after how many seconds from now each player has come to the highest rendition for good."""
    begin = time.monotonic()
    for one in watchers:
        one.back_s = float("inf")
    # A player may show its buffer for some time, so each has to stay there for ten seconds.
    while (now_s := time.monotonic() - begin) < min(limit_s, max(one.back_s for one in watchers)) + 10:
        for one in watchers:
            one.back_s = min(one.back_s, now_s) if await one.is_at_top() else float("inf")
        await asyncio.sleep(0.5)


async def report(watchers, since):
    """Print the figures of each player."""
    stalls_s = [await longest_stall_s(one.page) for one in watchers]
    for one, stall_s in zip(watchers, stalls_s, strict=True):
        print(  # noqa: T201
            f"{one.name}: lower after {one.seconds_until(RATES[-2], since):.0f} s,",
            f"within the cap after {one.seconds_until(CAP_KBPS, since):.0f} s, longest stall {stall_s:.1f} s,",
            f"back {one.back_s:.0f} s after the end; fetched",
            *(kbps for at, kbps in one.fetched if at > since),
        )


async def cap_and_time_return(subject, watchers, cap_s):
    """As `edge monsoon on --level 1 --for …`; no player may stall. Returns when the cap began."""
    async with stalls_at_most(1, *(one.page for one in watchers)):
        since = time.monotonic()
        subject.node.monsoon.order_override({"level": 1})
        await asyncio.sleep(cap_s)
        subject.node.monsoon.order_override({"level": None})
        await time_return(watchers, RETURN_MAX_S + 30)
        await report(watchers, since)
    return since


@pytest.mark.parametrize("cap_s", [SHORT_S, LONG_S])
async def test_players_step_down_and_return(subject, watchers, cap_s):
    since = await cap_and_time_return(subject, watchers, cap_s)
    for one in watchers:
        assert cap_s == SHORT_S or one.seconds_until(CAP_KBPS, since) < cap_s, one.name
        assert one.back_s <= RETURN_MAX_S, one.name
        assert set(await one.page.evaluate("errors")) <= {"aborted"}  # by hls.js itself, to step down


@pytest.mark.parametrize("has_late_rendition", [True], ids=["late"])
async def test_a_rendition_that_is_listed_late_stalls_nobody(subject, watchers):
    """How little hls.js buffers of it depends on when it has started, so no segment may be slow."""
    hls_js = watchers[0].page
    async with stalls_at_most(0.5, *(one.page for one in watchers)):
        since = time.monotonic()
        subject.node.monsoon.order_override({"level": 1})
        await hls_js.evaluate("performance.clearResourceTimings()")
        await asyncio.sleep(LONG_S)
        await report(watchers, since)
    assert max(await hls_js.evaluate(_TOP_DOWNLOADS_S)) < 0.85 * SEGMENT_S
    for one in watchers:
        assert not one.name.startswith("Shaka") or one.seconds_until(CAP_KBPS, since) < LONG_S  # by CMSD
        assert await one.page.evaluate("errors") == []


@pytest.mark.parametrize("subject", ["nginx"], indirect=True)
@pytest.mark.parametrize("settings", [{"admission__kbps": "300000"}], ids=["bandwidth"])
@pytest.mark.parametrize("players", [[("hls.js", HLS), ("dash.js", DASH)]], ids=["defaults"])
async def test_players_make_room_for_a_crowd_and_return(subject, watchers, monkeypatch):
    """The crowd is a mock in the node's load: it wants four times the bandwidth, and uses 85%."""
    served = subject.node.traffic.served
    async with stalls_at_most(1, *(one.page for one in watchers)):
        since = time.monotonic()
        with monkeypatch.context() as crowd:
            crowd.setattr(
                subject.node.traffic, "served", lambda now: served(now)._replace(viewers=350, kbps=255_000)
            )
            await asyncio.sleep(LONG_S)
        await time_return(watchers, RETURN_MAX_S + 30)
        await report(watchers, since)
    for one in watchers:
        assert one.seconds_until(CAP_KBPS, since) < LONG_S, one.name
        assert one.back_s <= RETURN_MAX_S, one.name
        assert set(await one.page.evaluate("errors")) <= {"aborted"}


@pytest.mark.parametrize("players", [STAYING + QUICKER], ids=["options"])
async def test_players_that_stay_high_do_not_stall_and_options_help(subject, watchers):
    since = await cap_and_time_return(subject, watchers, LONG_S)
    for one in watchers[len(STAYING) :]:
        assert one.seconds_until(CAP_KBPS, since) < LONG_S, one.name
        assert one.back_s <= RETURN_MAX_S, one.name


@pytest.mark.parametrize("subject", ["embedded"], indirect=True)
@pytest.mark.parametrize("link_mbps", [3.7])  # 1.2 times video and audio
@pytest.mark.parametrize("players", [[("hls.js", HLS, {"minAutoBitrate": 3_000_000})]], ids=["fixed"])
async def test_a_slow_link_makes_up_for_the_long_pauses(subject, watchers):
    since = await cap_and_time_return(subject, watchers, 3 * LONG_S)  # the buffer hides a small loss
    assert {kbps for at, kbps in watchers[0].fetched if at > since} == {RATES[-1]}


@pytest.mark.parametrize("subject", ["embedded"], indirect=True)
@pytest.mark.parametrize(
    "players", [[("hls.js", HLS), ("hls.js", HLS, {"errorPenaltyExpireMs": 10_000}), ("Shaka Player", HLS)]]
)
async def test_after_a_withdrawal_hls_js_needs_an_option(subject, watchers, monkeypatch):
    monkeypatch.setattr(subject.node.monsoon, "update", lambda: None)
    caps = subject.node.serving.overload.caps
    caps.withdrawn = frozenset({"/live/media_2.m3u8"})
    async with control_beside(watchers[0].page):
        await asyncio.sleep(SHORT_S)
        caps.withdrawn = frozenset()
        await time_return(watchers, RETURN_MAX_S)
    assert [one.back_s <= RETURN_MAX_S for one in watchers] == [False, True, True]
