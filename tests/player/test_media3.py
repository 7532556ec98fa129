"""A viewer with the rules of Media3, at mock origins in virtual time. Its MPDs are steered as nodes do it."""

import asyncio
import re
import time
from functools import partial

import pytest
from aiohttp import web

from edge.playlists.steered_hls import Pathway, SteeringInfo
from edge.playlists.steered_mpd import add_mpd_steering
from player import viewers
from player.live_origin import serve_copies

watching = partial(viewers.watching, player="Media3")
MPD = b"""<MPD type="dynamic" availabilityStartTime="2026-01-01T00:00:00Z" minimumUpdatePeriod="PT2S"><Period>%b
<AdaptationSet><Representation id="a" bandwidth="8000"><SegmentTemplate duration="2" media="$Number$.m4s"/>
</Representation></AdaptationSet></Period></MPD>"""
MANIFEST = '{"TTL":300,"PATHWAY-PRIORITY":["a","b"]}'


def steered_mpd(*order, inner=b""):
    pathways = tuple(Pathway(one.url.rpartition(":")[2], one.url) for one in order)
    locations = tuple(f"{one.url}/a.mpd" for one in order)
    return add_mpd_steering(MPD % inner, "/a.mpd", SteeringInfo("/steer", pathways), locations)


@pytest.mark.parametrize(("status", "gaps_s"), [(None, [8, 9, 10]), (502, [0, 1, 2]), (403, [0, 1, 2])])
async def test_the_first_request_is_repeated_three_times(origins, status, gaps_s):
    origin = origins[0]
    origin.refuse, origin.is_silent = lambda _: status, lambda _: status is None
    async with watching(f"{origin.url}/main.m3u8") as (_, counters):
        await asyncio.sleep(60)
    assert (origin.gaps_s(""), counters.counts["gave_up"]) == (gaps_s, 1)


@pytest.mark.parametrize(("pauses_s", "has_failed"), [([7, 7], False), ([9], True)])
async def test_a_response_may_pause_for_eight_seconds_at_a_time(origins, pauses_s, has_failed):
    async def pausing(request):
        response = web.StreamResponse()
        await response.prepare(request)
        for pause_s in pauses_s:
            await response.write(bytes(1000))
            await asyncio.sleep(pause_s)
        return response

    origins[0].on("/low/49.ts", pausing)
    async with watching(f"{origins[0].url}/low/a.m3u8") as (_, counters):
        await asyncio.sleep(15)
    assert counters.counts["failed"] == has_failed


@pytest.mark.parametrize(
    ("status", "steering", "goes_on"),
    [
        (503, "", True),
        (404, "/steer", True),
        (503, f"data:application/json,{MANIFEST.replace(chr(34), '%22')}", False),
        (502, "/steer", False),
        (None, "/steer", False),
    ],
)
async def test_only_some_statuses_lead_to_another_pathway(origins, status, steering, goes_on):
    first, second = origins
    first.serve("/steer", MANIFEST.encode())
    async with watching(serve_copies(origins, steering=steering)) as (_, counters):
        await asyncio.sleep(9)
        first.refuse, first.is_silent = lambda _: status, lambda _: status is None
        await asyncio.sleep(45)
    assert (bool(second.segments), counters.counts["gave_up"]) == (goes_on, not goes_on)


async def test_a_failed_bitrate_is_used_again_after_a_minute_whatever_cmsd_says(origins):
    origin = origins[0]
    origin.refuse = lambda request: 403 * (request.path == "/high/53.ts")
    origin.headers["CMSD-Dynamic"] = '"a";mb=10'
    async with watching(f"{origin.url}/main.m3u8"):
        await asyncio.sleep(80)
    after = origin.segments[origin.segments.index("/high/53.ts") + 1 :]
    assert [path.split("/")[1] for path in after].index("high") == pytest.approx(31, abs=1)


@pytest.mark.parametrize(
    ("still_s", "jump_s", "reason"),
    [(5, 0, None), (10, 0, "playlist stuck"), (0, 60, "behind the live window"), (0, -60, "playlist reset")],
)
async def test_a_stream_that_stands_still_or_jumps_is_fatal(origins, still_s, jump_s, reason):
    origin = origins[0]
    async with watching(f"{origin.url}/main.m3u8") as (_, counters):
        await asyncio.sleep(9)
        origin.frozen_at = time.monotonic()
        await asyncio.sleep(still_s)
        origin.frozen_at, origin.began = None, origin.began - jump_s
        await asyncio.sleep(20)
    assert next((one.reason for one in counters.failures), None) == reason
    assert counters.counts["gave_up"] == bool(reason)


async def test_the_next_url_does_not_hide_a_stall_by_repeating_old_segments(origins):
    async with watching(*(f"{one.url}/main.m3u8" for one in origins)) as (viewer, counters):
        await asyncio.sleep(9)
        for frozen_at, seconds in ((time.monotonic(), 40), (None, 10)):
            for one in origins:
                one.frozen_at = frozen_at
            await asyncio.sleep(seconds)
        assert not viewer.playback.is_stalled(time.monotonic())
    assert counters.counts["rerouted"] == 1
    assert counters.counts["stalled_s"] == pytest.approx(35, abs=2)


@pytest.mark.parametrize(
    ("inner", "removed", "stay"),
    [
        (b"", b"^$", True),
        (b"", rb'dvb:priority="\d+"', False),
        (b"<BaseURL>p/</BaseURL>", b"^$", True),
        (b"<BaseURL>p/</BaseURL>", rb'profiles=".*?"', False),
    ],
)
async def test_base_urls_are_chosen_at_random_without_priorities(origins, inner, removed, stay):
    first, second = origins
    first.serve("/a.mpd", re.sub(removed, b"", steered_mpd(first, second, inner=inner)))
    for place in range(20):
        async with watching(f"{first.url}/a.mpd", place=place):
            await asyncio.sleep(1)
    assert (bool(first.segments), not second.segments) == (True, stay)


async def test_the_order_of_the_newest_mpd_counts(origins):
    first, second = origins
    first.serve("/a.mpd", steered_mpd(first, second))
    async with watching(f"{first.url}/a.mpd") as (viewer, counters):
        await asyncio.sleep(9)
        for one in origins:
            one.serve("/a.mpd", steered_mpd(second, first))
        await asyncio.sleep(6)
    assert (f"http://{viewer.host}", counters.failures, counters.latencies["steering"].count) == (
        second.url,
        {},
        0,
    )
    assert second.segments


async def test_mpd_and_segments_come_from_the_next_zone_after_a_503(origins):
    first, second = origins
    first.serve("/a.mpd", steered_mpd(first, second))
    second.serve("/a.mpd", steered_mpd(second))
    async with watching(f"{first.url}/a.mpd") as (_, counters):
        await asyncio.sleep(9)
        first.refuse = lambda _: 503
        await asyncio.sleep(4)
        first.on("/a.mpd", first.otherwise)
        await asyncio.sleep(20)
    assert (counters.counts["failed"], counters.counts["stalls"]) == (2, 0)
