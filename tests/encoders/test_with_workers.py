"""Streams move between origins although several workers fill them. `ENCODER_WORKERS=3` runs the whole folder so."""

import asyncio

import pytest

from encoders import test_kinds_of_streams, test_moves, test_silent_origins
from encoders.conftest import origins_of
from encoders.test_random_faults import scene, test_no_request_fails_while_one_origin_has_no_fault  # noqa: F401
from wait import until


@pytest.fixture
def workers():
    return 3


@pytest.mark.nightly(but="hls")
@pytest.mark.parametrize("stream", test_moves.FORMATS)
async def test_viewers_go_on_from_the_backup(start_zones, packagers, watch, http, stream):
    await test_moves.test_viewers_go_on_from_the_backup(start_zones, packagers, watch, http, stream, "frozen")


@pytest.mark.nightly
async def test_one_failing_stream_does_not_pause_the_origin_in_its_worker(start_zones, packagers, watch):
    await test_moves.test_a_stream_that_stops_everywhere_stays(
        start_zones, packagers, watch, "hls", "failing", 0
    )


async def test_a_stream_stays_away_if_another_worker_has_missed_its_segments(start_zones, packagers, watch):
    await test_kinds_of_streams.test_viewers_go_on_from_an_aligned_backup_and_return(
        start_zones, packagers, watch, "dash-template"
    )


async def test_reloads_wait_only_once_for_a_silent_origin(start_zones, packagers, watch):
    await test_silent_origins.test_reloads_take_less_than_a_second(
        start_zones, packagers, watch, ["west"], "hls", 0.3
    )


async def test_new_workers_know_where_a_stream_has_moved(start_zones, packagers, watch):
    """The primary works again, but with other numbers."""
    primary, backup, _ = packagers
    [node] = await start_zones(["west"], origins_of(primary, backup))
    viewers = [watch(node, "hls", rendition) for rendition in ("low", "high")]
    await asyncio.sleep(5)
    primary.encoders["hls"].restart()
    await until(lambda: all(one.sources[-1] == "b" for one in viewers), within_s=10)
    await until(lambda: test_moves.announced(node), within_s=10)  # until then the backup only stands in
    seen = [len(one.sources) for one in viewers]
    for channel in node.backend.workers._channels.values():
        channel.close()
    await asyncio.sleep(10)
    assert node.backend.workers.restarts == 3
    for viewer, before in zip(viewers, seen, strict=True):
        assert (set(viewer.sources[before:]), viewer.went_back) == ({"b"}, 0)
