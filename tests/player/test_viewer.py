"""One viewer and mock origins, in virtual time."""

import asyncio
import ssl
import time
from datetime import UTC, datetime

import pytest
from aiohttp import web

from certificates import Authority
from edge.model import Address, ConfigError
from edge.player.access import Access
from loadtest.load.drive.run import Setting
from loadtest.load.drive.trial import Trial, try_streams, wait_for_recovery
from loadtest.load.scenario.load import steady
from player.live_origin import MAIN, LiveOrigin
from player.viewers import watching
from wait import until

MPD = """<MPD type="dynamic" availabilityStartTime="{}" minimumUpdatePeriod="PT4S" timeShiftBufferDepth="PT20S">
<Period start="PT0S">{}</Period><Period start="PT110S"><BaseURL>break/</BaseURL>{}</Period></MPD>"""
VIDEO = """<AdaptationSet contentType="video"><SegmentTemplate media="$Number$.m4s" duration="2"/>
<Representation id="a" bandwidth="8000"/></AdaptationSet>"""


@pytest.fixture
async def origin():
    origin = LiveOrigin()
    await origin.start()
    yield origin
    await origin.stop()


async def try_out(*urls, **access):
    said = []
    setting = Setting(scenario=steady(1, 1, 0), urls=urls, path="", route=False, access=Access(**access))
    await try_streams(setting, said.append)
    return said


async def test_a_viewer_fetches_each_segment_once_and_rises_to_the_highest_bitrate(origin):
    async with watching(f"{origin.url}/main.m3u8") as (_, counters):
        await asyncio.sleep(21)
    assert [int(one.split("/")[2][:-3]) for one in origin.segments] == list(range(47, 60))
    assert origin.segments[0].startswith("/low/")
    assert all(one.startswith("/high/") for one in origin.segments[3:])
    assert (counters.counts["stalls"], counters.counts["failed_starts"]) == (0, 0)


async def test_a_stale_playlist_is_a_stall_and_is_not_played_again(origin):
    async with watching(f"{origin.url}/main.m3u8") as (_, counters):
        await asyncio.sleep(10.5)
        origin.frozen_at = time.monotonic() - 40
        await asyncio.sleep(30)
        origin.frozen_at = None
        await asyncio.sleep(10)
    assert (counters.counts["stalls"], counters.counts["skipped"]) == (1, 1)
    assert counters.counts["stalled_s"] == pytest.approx(25, abs=1.6)


async def test_a_viewer_follows_an_encoder_that_numbers_anew(origin):
    async with watching(f"{origin.url}/main.m3u8") as (_, counters):
        await asyncio.sleep(10.5)
        origin.began += 80
        await asyncio.sleep(20)
    assert counters.counts["stalled_s"] < 2
    assert origin.segments[-1] in ("/high/23.ts", "/high/24.ts")


async def test_a_slow_segment_is_given_up_for_the_lowest_bitrate(origin):
    async with watching(f"{origin.url}/main.m3u8") as (viewer, counters):
        await asyncio.sleep(10.5)
        origin.delay_s = {"high": 6, "low": 1.5}
        await until(lambda: "lowered" in viewer.states(time.monotonic()), 6)
        await asyncio.sleep(30)
    assert counters.counts["abandoned"] >= 1
    assert (counters.counts["stalls"], counters.failures) == (0, {})


async def test_a_capped_bitrate_is_no_failure_and_is_tried_again(origin):
    origin.refuse = lambda request: 404 * request.path.startswith("/high/")
    async with watching(f"{origin.url}/main.m3u8") as (_, counters):
        await asyncio.sleep(20)
        origin.refuse = lambda _request: None
        await asyncio.sleep(20)
    assert (counters.counts["capped"], counters.counts["stalls"], counters.failures) == (1, 0, {})
    assert origin.segments[-1].startswith("/high/")


async def test_a_viewer_follows_an_announced_cap_until_it_ends(origin):
    async with watching(f"{origin.url}/main.m3u8") as (_, counters):
        for hint, folder in (('"a"', "/high/"), ('"a";mb=20', "/low/"), ('"a";mb=1000000', "/high/")):
            origin.headers = {"CMSD-Dynamic": hint}
            await asyncio.sleep(10)
            assert origin.segments[-1].startswith(folder)
    assert (counters.counts["capped"], counters.counts["stalls"], counters.failures) == (1, 0, {})


async def test_a_low_latency_viewer_leaves_a_capped_bitrate_within_a_segment(origin):
    async def respond(request):
        if origin.refuse(request):
            return web.Response(status=404)
        parts = range(int(2 * (time.monotonic() - origin.began)) - 196)
        lines = [
            f'#EXT-X-PART:DURATION=0.5,URI="{one}.ts"\n' + "#EXTINF:2,\nall.ts\n" * (one % 4 == 3)
            for one in parts
        ]
        return web.Response(
            text="#EXTM3U\n#EXT-X-TARGETDURATION:2\n#EXT-X-PART-INF:PART-TARGET=0.5\n" + "".join(lines)
        )

    for folder in ("low", "high"):
        origin.on(f"/{folder}/a.m3u8", respond)
    async with watching(f"{origin.url}/main.m3u8") as (_, counters):
        await until(lambda: "/high/13.ts" in origin.segments, every_s=0.1)
        origin.refuse = lambda request: request.path == "/high/a.m3u8"
        await asyncio.sleep(5)
    assert (counters.counts["capped"], counters.counts["stalls"], counters.failures) == (1, 0, {})
    assert origin.segments[-1].startswith("/low/")


@pytest.mark.parametrize(("refused_s", "failed", "waited_s"), [(0.5, 0, 1), (3, 1, 20)])
async def test_a_refused_start_is_repeated_once(origin, refused_s, failed, waited_s):
    until = time.monotonic() + refused_s
    origin.refuse = lambda _request: 503 * (time.monotonic() < until)
    async with watching(f"{origin.url}/main.m3u8") as (_, counters):
        await asyncio.sleep(20)
    assert (counters.counts["failed_starts"], counters.counts["refused_sessions"]) == (failed, 1)
    assert counters.counts["waited_s"] == pytest.approx(waited_s, abs=0.2)


@pytest.mark.parametrize(("delay_s", "failed"), [(9, 0), (11, 1)])
async def test_a_start_fails_after_ten_seconds(origin, delay_s, failed):
    async def slow(_request):
        await asyncio.sleep(delay_s)
        return web.Response(body=MAIN)

    origin.on("/main.m3u8", slow)
    async with watching(f"{origin.url}/main.m3u8") as (_, counters):
        await asyncio.sleep(20)
    assert counters.counts["failed_starts"] == failed
    assert counters.counts["watched_s"] == pytest.approx(20 - delay_s, abs=0.2)


async def test_a_viewer_changes_to_the_next_url_if_theirs_is_unreachable(origin):
    async with watching("http://127.0.0.1:9/main.m3u8", f"{origin.url}/main.m3u8") as (_, counters):
        await asyncio.sleep(5)
    assert [one.reason for one in counters.failures] == ["playlist unreachable"]
    assert counters.counts["watched_s"] > 4


async def test_each_viewer_has_their_own_token_and_cookies(origin):
    access = {"tokens": ("a", "b"), "headers": (("X-Token", "{token}"),), "cookies": (("given", "{token}"),)}
    url = f"{origin.url}/main.m3u8?t={{token}}"
    async with watching(url, place=0, **access), watching(url, place=1, **access):
        await asyncio.sleep(3)
    media = [one for one in origin.seen if one.path.endswith(".ts")]
    assert {(one.headers["X-Token"], one.cookies["given"], one.cookies["seen"]) for one in media} == {
        ("a", "a", "a"),
        ("b", "b", "b"),
    }


async def test_dash_segments_are_requested_when_the_clock_says_so_across_periods(origin):
    began = time.time() - 100
    origin.serve("/a.mpd", MPD.format(datetime.fromtimestamp(began, UTC).isoformat(), VIDEO, VIDEO).encode())
    late = {"/52.m4s": began + 104.7}  # the encoder is late with one
    origin.refuse = lambda request: 404 * (time.time() < late.get(request.path, 0))
    async with watching(f"{origin.url}/a.mpd") as (_, counters):
        await asyncio.sleep(15)
    expected = [*(f"/{one}.m4s" for one in range(48, 56)), "/break/1.m4s", "/break/2.m4s"]
    assert list(dict.fromkeys(origin.segments)) == expected
    assert (counters.counts["stalls"], counters.failures) == (0, {})


@pytest.mark.parametrize(
    ("refuse", "path", "messages"),
    [
        (lambda _: 403, "/main.m3u8?t=secret", ("main.m3u8: one viewer", "status 403 (no[2J)", "--key-file")),
        (lambda one: 403 * ("t" not in one.query), "/main.m3u8?t=secret", ("low/a.m3u8", "--keep-query")),
        (lambda one: 404 * one.path.endswith(".ts"), "/main.m3u8", ("segment http", "47.ts: status 404")),
        (lambda _: None, "/47.ts", ("neither an HLS playlist nor an MPD",)),
    ],
)
async def test_the_first_viewer_says_why_a_stream_does_not_play(origin, refuse, path, messages):
    origin.refuse = refuse
    with pytest.raises(ConfigError) as raised:
        await try_out(origin.url + path)
    assert [one for one in messages if one not in str(raised.value)] == []
    assert "secret" not in str(raised.value)


async def test_the_first_viewer_notices_a_stopped_encoder(origin):
    origin.frozen_at = time.monotonic()
    with pytest.raises(ConfigError, match="no new segment came"):
        await try_out(f"{origin.url}/main.m3u8")


async def test_a_search_waits_until_all_bitrates_are_offered_again(origin):
    ends = time.monotonic() + 30

    async def capped(_request):
        return web.Response(body=MAIN if time.monotonic() > ends else MAIN[: MAIN.rindex(b"#EXT-X-STREAM")])

    origin.on("/main.m3u8", capped)
    setting = Setting(scenario=steady(1, 1, 0), urls=(origin.url,), path="/main.m3u8", route=False)
    await wait_for_recovery(setting, Trial("", 32))
    assert ends < time.monotonic() < ends + 15
    with pytest.raises(ConfigError, match="does not offer all bitrates"):
        await wait_for_recovery(setting, Trial("", 64))


async def test_one_url_that_plays_is_enough(origin):
    origin.refuse = lambda one: 403 * ("t" not in one.query)
    warning, played = await try_out(
        "http://127.0.0.1:9/a.m3u8", f"{origin.url}/main.m3u8?t=1", keep_query=True
    )
    assert "unreachable" in warning
    assert "live HLS, segments of 2 s, 2 bitrates up to 32 kb/s" in played


async def test_a_private_authority_is_trusted_only_on_request(origin, tmp_path):
    authority, context = Authority(tmp_path), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(*authority.sign("edge", "127.0.0.1"))
    runner = web.ServerRunner(web.Server(origin.otherwise), shutdown_timeout=0.1)
    await runner.setup()
    await web.TCPSite(runner, "127.0.0.1", 0, ssl_context=context).start()
    url = f"https://127.0.0.1:{runner.addresses[0][1]}/main.m3u8"
    try:
        with pytest.raises(ConfigError, match=r"certificate .*--ca-file"):
            await try_out(url)
        assert "live HLS" in (await try_out(url, ca_file=str(authority.ca_file)))[0]
    finally:
        await runner.cleanup()


async def test_requests_that_go_to_another_address_keep_their_names(origin, tmp_path):
    authority, context, hosts = Authority(tmp_path), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), set()
    context.load_cert_chain(*authority.sign("edge", "tv.test", "pune.tv.test"))

    async def answer(request):
        hosts.add(request.host)
        if request.host == "tv.test":
            raise web.HTTPFound(f"https://pune.tv.test{request.path}")
        return await origin.otherwise(request)

    runner = web.ServerRunner(web.Server(answer), shutdown_timeout=0.1)
    await runner.setup()
    await web.TCPSite(runner, "127.0.0.1", 0, ssl_context=context).start()
    access = {"ca_file": str(authority.ca_file), "connect_to": Address(*runner.addresses[0])}
    try:
        assert "live HLS" in (await try_out("https://tv.test/main.m3u8", **access))[0]
        with pytest.raises(ConfigError, match="certificate"):
            await try_out("https://other.test/main.m3u8", **access)
    finally:
        await runner.cleanup()
    assert hosts == {"tv.test", "pune.tv.test"}
