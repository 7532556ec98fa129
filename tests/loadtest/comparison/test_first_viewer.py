"""The plan, the origin, the figures and the aims of `cold-zone` and `highlight`."""

import io
import time

import msgspec
import pytest
from aiohttp.test_utils import TestClient, TestServer
from msgspec.structs import replace

from edge.demo.origin import media
from edge.player.hls_playlists import parse_media
from loadtest.checks.comparison.command import PAGE
from loadtest.checks.comparison.first_viewer.figures import measure
from loadtest.checks.comparison.first_viewer.logs import Fetch, Sent, Visit
from loadtest.checks.comparison.first_viewer.origin import create_app
from loadtest.checks.comparison.first_viewer.plan import (
    CASES,
    COLD_ZONE,
    CROWD_ZONE,
    EMPTY_ZONE,
    LIVE,
    REWIND,
    RUNS,
    Trial,
    plan_trials,
)
from loadtest.checks.comparison.first_viewer.table import format_outcomes
from loadtest.checks.comparison.systems import EDGE, TUNED
from loadtest.checks.comparison.table import with_results


def outcome(*fetches):
    """Of a run whose viewers request segment 1 after 11 s and 13 s. A fetch has time, zone, path and size."""
    visits = [
        Visit(f"/{stream}/live/main.m3u8", 0, start_ms, True, [Sent(at_s, f"/{stream}/live/v240/1.m4s")])
        for stream, start_ms, at_s in (("live-10", 900, 1), ("live-1", 1800, 11), ("live-1", 1500, 13))
    ]
    log = [
        Fetch(at_s, zone.caches[0].address, f"/live-1/live/{path}", size)
        for at_s, zone, path, size in fetches
    ]
    return measure(Trial(LIVE, EDGE, 1, 0), visits, log, media.load(), was_busy=False)


def test_systems_take_turns_with_a_new_stream_for_each_run():
    trials = list(plan_trials(CASES, (TUNED, EDGE), RUNS, 0))
    assert [trial.system for trial in sorted(trials, key=lambda trial: trial.begin_s)] == [TUNED, EDGE] * 21
    assert len({trial.folder for trial in trials}) == 21
    assert trials[-1].end_s < 360
    for trial in trials[1::2]:
        viewers = [len(trial.sessions(zone)) for zone in (COLD_ZONE, CROWD_ZONE, EMPTY_ZONE)]
        assert viewers == [15, 16, 0]


def test_wait_is_the_first_start_less_the_fastest_of_the_same_run():
    assert outcome().wait_ms == 300


@pytest.mark.parametrize(("at_s", "expected"), [(5, (1100, 100)), (11.1, (1100, 100)), (11.3, (1000, 0))])
def test_prefetch_is_a_fetch_that_no_request_can_have_caused(at_s, expected):
    seen = outcome(
        (at_s, COLD_ZONE, "v240/1.m4s", 100),
        (5, COLD_ZONE, "v720/1.m4s", 1000),
        (5, CROWD_ZONE, "v720/1.m4s", 1000),
        (30, COLD_ZONE, "v240/9.m4s", 100),
    )
    assert (seen.prefetched_bytes, seen.used_bytes) == expected


def test_empty_zone_may_fetch_the_lowest_video_and_each_language():
    def cost(*names):
        library = media.load()
        sizes = {name: len(library.segment(library.track(name), 1)) for name in names}
        seen = outcome(*((5, EMPTY_ZONE, f"{name}/1.m4s", size) for name, size in sizes.items()))
        return seen.empty_zone_bytes / seen.lowest_bytes

    assert cost("v240", "a-en", "a-hi") == 1
    assert cost("v360") > 1


@pytest.mark.parametrize(
    ("change", "words"),
    [
        ({}, "met"),
        ({"first_ms": 1901}, "missed in wait"),
        ({"used_bytes": 49, "empty_zone_bytes": 9}, "missed in requested, empty zone"),
        ({"failed_starts": 1}, "missed in failed starts"),
        ({"is_too_slow": True}, "not judged, since the machine was too slow"),
        ({"system": "edge-no-prewarm", "first_ms": 2400}, "the gain is gone"),
    ],
)
def test_median_is_judged_against_the_tuned_baseline(change, words):
    usual = outcome((5, COLD_ZONE, "v240/1.m4s", 100))
    edge = replace(usual, **change)
    baselines = (
        replace(usual, system="baseline", first_ms=9000),
        replace(usual, system=TUNED.name, first_ms=2500),
    )
    table = format_outcomes([*baselines, edge, edge, replace(edge, first_ms=9000, is_too_slow=True)])
    assert table.split("|")[-2].strip() == words
    assert table in with_results(PAGE.read_text("utf-8"), table, "first viewers")


async def test_origin_has_a_recording_and_the_start_of_a_rewind_and_logs_sizes():
    log = io.BytesIO()
    async with TestClient(TestServer(create_app(log))) as client:

        async def get(path):
            async with client.get(path, raise_for_status=True) as response:
                return await response.read()

        clip = parse_media(await get("/clip-1/live/v240/playlist.m3u8"))
        rewind = parse_media(await get("/rewind-2/live/v240/playlist.m3u8"))
        segment = await get(f"/clip-1/live/v240/{clip.first}.m4s")
    assert (clip.has_ended, rewind.has_ended) == (True, False)
    position = Trial(REWIND, EDGE, 2, time.time() - 20).sessions(COLD_ZONE)[0].position
    assert rewind.first < position < rewind.start() - 20
    assert msgspec.json.Decoder(Fetch).decode_lines(log.getvalue())[-1].size == len(segment)
