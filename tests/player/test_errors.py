"""Timeouts, retries and fatal errors of a viewer, with mock origins in virtual time."""

import asyncio
import base64
import time
from urllib.parse import quote

import pytest
from aiohttp import web

from player.live_origin import MAIN, serve_copies
from player.viewers import watching


@pytest.fixture
def origin(origins):
    return origins[0]


@pytest.mark.parametrize(("status", "gaps_s"), [(None, [20, 20]), (502, [1]), (403, [])])
async def test_the_first_request_has_few_retries(origin, status, gaps_s):
    origin.refuse, origin.is_silent = lambda _: status, lambda _: status is None
    async with watching(f"{origin.url}/main.m3u8") as (_, counters):
        await asyncio.sleep(100)
    assert origin.gaps_s("") == gaps_s
    assert (counters.counts["failed_starts"], counters.counts["gave_up"]) == (1, 1)


@pytest.mark.parametrize(
    ("status", "gaps_s"), [(None, [10, 10, 10, 10, 10]), (502, [1, 2, 0, 1, 2]), (403, [0, 1, 2])]
)
async def test_playlists_fail_at_each_bitrate_and_the_rest_of_the_session_is_a_stall(origin, status, gaps_s):
    async with watching(f"{origin.url}/main.m3u8") as (_, counters):
        await asyncio.sleep(9)
        origin.refuse, origin.is_silent, since = lambda _: status, lambda _: status is None, time.monotonic()
        await asyncio.sleep(70)
        origin.refuse = origin.is_silent = lambda _: None
        await asyncio.sleep(30)
    assert origin.gaps_s("", since) == gaps_s
    assert origin.times[-1][1] == "/low/a.m3u8"
    assert (counters.counts["gave_up"], counters.counts["failed_starts"]) == (1, 0)
    assert counters.counts["stalled_s"] == pytest.approx(95, abs=1)


async def test_a_bitrate_whose_segment_has_failed_is_not_chosen_again(origin):
    origin.refuse = lambda request: 403 * (request.path == "/high/53.ts")
    async with watching(f"{origin.url}/main.m3u8") as (_, counters):
        await asyncio.sleep(41)
    after = origin.segments[origin.segments.index("/high/53.ts") + 1 :]
    assert after == [f"/low/{number}.ts" for number in range(53, 70)]
    assert (counters.counts["stalls"], counters.counts["failed"]) == (0, 1)


async def test_a_live_segment_is_skipped_after_six_retries(origin):
    origin.refuse = lambda request: 502 * request.path.endswith("/47.ts")
    origin.began -= 0.5
    frozen = origin.frozen_at = time.monotonic()  # so that the segment stays in the playlist
    async with watching(f"{origin.url}/low/a.m3u8") as (_, counters):
        await asyncio.sleep(33)
    assert origin.gaps_s("/47.ts", frozen) == [1, 2, 4, 8, 8, 8]
    assert origin.segments[7:] == ["/low/48.ts", "/low/49.ts"]
    assert (counters.counts["skipped"], counters.counts["gave_up"]) == (1, 0)


async def test_a_response_that_has_begun_may_pause_for_longer_than_its_first_byte(origin):
    async def pausing(request):
        response = web.StreamResponse()
        await response.prepare(request)
        await asyncio.sleep(15)
        await response.write(bytes(2000))
        return response

    origin.on("/low/48.ts", pausing)
    async with watching(f"{origin.url}/low/a.m3u8") as (_, counters):
        await asyncio.sleep(20)
    assert not counters.failures
    assert counters.counts["stalled_s"] == pytest.approx(13, abs=0.2)


@pytest.mark.parametrize(("spared", "stalled_s"), [("nothing", 6), (".m3u8", 8)])
async def test_a_silent_server_is_left_for_a_redundant_variant_after_one_timeout(origins, spared, stalled_s):
    """If segments hang first, the playlists that are reloaded meanwhile reveal the loss."""
    first, second = origins
    async with watching(serve_copies(origins)) as (_, counters):
        await asyncio.sleep(9)
        assert not second.seen
        first.is_silent = lambda request: not request.path.endswith(spared)
        await asyncio.sleep(2)
        first.is_silent = lambda _request: True
        await asyncio.sleep(30)
    assert {path.split("/")[1] for path in second.segments} == {"low", "audio"}
    assert (counters.counts["rerouted"], counters.counts["gave_up"], counters.counts["stalls"]) == (1, 0, 1)
    assert stalled_s - 0.2 < counters.counts["stalled_s"] < stalled_s + 2.2


async def test_steering_does_not_lead_back_to_a_pathway_that_has_failed(origins):
    first, second = origins
    second.serve("/steer", b'{"TTL": 2, "PATHWAY-PRIORITY": ["a", "b"]}')
    async with watching(serve_copies(origins, steering=f"{second.url}/steer")) as (_, counters):
        await asyncio.sleep(9)
        first.refuse = lambda _request: 502
        await asyncio.sleep(2)
        first.refuse, requests = lambda _request: None, len(first.seen)
        await asyncio.sleep(60)
    assert len(first.seen) == requests
    assert counters.counts["stalls"] == 0


async def test_steering_ends_the_wait_at_a_silent_server(origins):
    first, second = origins
    second.serve("/steer", b'{"TTL": 2, "PATHWAY-PRIORITY": ["a", "b"]}')
    async with watching(serve_copies(origins, steering=f"{second.url}/steer")) as (_, counters):
        await asyncio.sleep(9)
        first.is_silent = lambda _request: True
        await asyncio.sleep(2)
        second.serve("/steer", b'{"TTL": 2, "PATHWAY-PRIORITY": ["b", "a"]}')
        await asyncio.sleep(30)
    assert (counters.counts["steered"], counters.counts["stalls"], counters.failures) == (1, 0, {})


@pytest.mark.parametrize(
    "encode",
    [lambda text: "," + quote(text), lambda text: ";base64," + base64.b64encode(text.encode()).decode()],
)
async def test_a_manifest_in_a_data_uri_needs_no_request_until_its_ttl_ends(origins, encode):
    first, second = origins
    first.serve("/steer", b'{"TTL": 300, "PATHWAY-PRIORITY": ["a"]}')
    manifest = f'{{"TTL": 10, "RELOAD-URI": "{first.url}/steer", "PATHWAY-PRIORITY": ["b", "a"]}}'
    async with watching(serve_copies(origins, steering=f"data:application/json{encode(manifest)}")) as (
        _,
        counters,
    ):
        await asyncio.sleep(9)
        assert (counters.latencies["steering"].count, first.segments) == (0, [])
        assert second.segments
        await asyncio.sleep(6)
    assert (counters.latencies["steering"].count, counters.counts["steered"], counters.failures) == (1, 2, {})
    assert first.segments


async def test_after_a_fatal_error_a_viewer_goes_on_at_the_next_url(origins):
    first, second = origins
    async with watching(f"{first.url}/main.m3u8", f"{second.url}/main.m3u8") as (_, counters):
        await asyncio.sleep(9)
        first.refuse = lambda _request: 403
        await asyncio.sleep(10)
        assert (counters.counts["rerouted"], counters.counts["gave_up"]) == (1, 0)
        assert second.segments
        second.refuse = first.refuse
        await asyncio.sleep(10)
    assert (counters.counts["rerouted"], counters.counts["gave_up"]) == (2, 1)


async def test_uris_are_resolved_against_the_url_after_a_redirect(origins):
    first, second = origins

    async def redirect(_request):
        return web.Response(status=302, headers={"Location": f"{second.url}/other.m3u8"})

    first.on("/v1/route/main.m3u8", redirect)
    second.serve("/other.m3u8", MAIN)
    async with watching(f"{first.url}/v1/route/main.m3u8") as (_, counters):
        await asyncio.sleep(10)
    assert (len(first.seen), counters.counts["stalls"], counters.counts["redirects"]) == (1, 0, 1)
    assert second.segments


async def test_a_reload_that_waits_for_a_part_times_out_early_and_is_repeated_without_waiting(origin):
    queries = []

    async def respond(request):
        queries.append((time.monotonic(), "_HLS_part" in request.query))
        if "_HLS_part" in request.query:
            await asyncio.sleep(3600)
        head = "#EXTM3U\n#EXT-X-TARGETDURATION:4\n#EXT-X-SERVER-CONTROL:CAN-BLOCK-RELOAD=YES\n"
        return web.Response(text=f'{head}#EXT-X-PART-INF:PART-TARGET=1\n#EXT-X-PART:DURATION=1,URI="0.ts"\n')

    origin.on("/low/a.m3u8", respond)
    async with watching(f"{origin.url}/main.m3u8"):
        await asyncio.sleep(4)
    assert [is_blocking for _, is_blocking in queries] == [False, True, False, True]
    assert queries[2][0] - queries[1][0] == pytest.approx(0.8 * 4, abs=0.1)


async def test_the_lowest_bitrate_is_left_too_when_it_fails(origin):
    origin.refuse = lambda request: 403 * request.path.startswith("/low/")
    async with watching(f"{origin.url}/main.m3u8") as (_, counters):
        await asyncio.sleep(10)
    assert (counters.counts["failed"], counters.counts["gave_up"]) == (1, 0)
    assert origin.segments
