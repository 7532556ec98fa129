"""Failover for streams whose playlists do not show a dead encoder in the usual way; see `packager` for their names."""

import asyncio

import pytest

from edge.decide.origins.moves import MOVE_TTL_S
from edge.decide.origins.playlist_watch import RETURN_S
from encoders.conftest import origins_of, with_workers
from encoders.moves import moves_of
from encoders.packager import SEGMENT_S
from http_client import fetch

KINDS = ("hls-day", "hls-gaps", "hls-demand", "ll-demand", "dash-template", "dash-periods")


def is_stuck(node):
    return any(one["stuck"] for one in node.streams.status())


@pytest.mark.nightly(but="gaps")
@pytest.mark.parametrize("stream", KINDS)
async def test_viewers_go_on_from_an_aligned_backup_and_return(start_zones, packagers, watch, stream):
    primary, backup, _ = packagers
    [node] = await start_zones(["west"], origins_of(primary, backup))
    viewer = watch(node, stream)
    await asyncio.sleep(5)
    assert backup.requests() == 0
    primary.encoders[stream].freeze()
    await asyncio.sleep(7 * SEGMENT_S)
    assert [(one["moved_to"], one["aligned"]) for one in node.streams.status()] == [(backup.url, True)]
    assert viewer.sources[-1] == "b"
    primary.encoders[stream].recover()
    await asyncio.sleep(RETURN_S + 12)
    viewer.assert_undisturbed(3 * SEGMENT_S)
    assert (viewer.sources[-1], moves_of(node)) == ("a", {})


@pytest.mark.nightly
@pytest.mark.parametrize("workers", [0, 2])
@pytest.mark.parametrize("stream", ["hls-gaps", "hls-demand", "dash-template"])
async def test_a_stream_stays_at_a_backup_with_its_own_numbers(start_zones, packagers, watch, stream):
    primary, backup, _ = packagers
    backup.encoders[stream].started_at += 10 * SEGMENT_S
    nodes = await start_zones(["west"] * 3, origins_of(primary, backup))
    early = watch(nodes[0], stream)
    await asyncio.sleep(20)
    primary.encoders[stream].freeze()
    await asyncio.sleep(8 * SEGMENT_S)
    early.leave()
    viewer = watch(nodes[1], stream)
    await asyncio.sleep(MOVE_TTL_S + 20)
    viewer.assert_undisturbed(2.5 * SEGMENT_S)
    assert set(viewer.sources) == {"b"}


@pytest.mark.nightly(but="template-2")
@pytest.mark.parametrize("count", [1, 2])
@pytest.mark.parametrize("stream", ["hls-gaps", "dash-template"])
async def test_a_stream_without_media_at_any_origin_is_stuck_and_stays(
    start_zones, packagers, watch, stream, count
):
    packagers[1].encoders[stream].started_at -= 40
    [node] = await start_zones(["west"], origins_of(*packagers[:count]))
    watch(node, stream)
    await asyncio.sleep(5)
    for one in packagers:
        one.encoders[stream].freeze()
    await asyncio.sleep(8 * SEGMENT_S)
    for _ in range(20):
        assert is_stuck(node)
        await asyncio.sleep(1)
    for one in packagers:
        one.encoders[stream].recover()
    await asyncio.sleep(3 * SEGMENT_S)
    assert (node.streams.status(), node.streams.moves) == ([], {})


@pytest.mark.nightly(but="9")
@pytest.mark.parametrize("lag_s", [0.5, 3, 9])
async def test_an_encoder_that_lags_behind_its_mpd_is_not_dead(start_zones, packagers, watch, lag_s):
    """Players stay further behind than this viewer does."""
    primary, backup, _ = packagers
    primary.encoders["dash-template"].lag_s = lag_s
    backup.encoders["dash-template"].started_at -= 40
    [node] = await start_zones(["west"], origins_of(primary, backup))
    watch(node, "dash-template")
    await asyncio.sleep(40)
    assert (node.streams.status(), node.streams.moves) == ([], {})


async def test_a_commentary_with_gaps_leaves_its_stream_alone(start_zones, packagers, watch):
    commentary = '#EXT-X-MEDIA:TYPE=AUDIO,GROUP-ID="a",NAME="Tamil",URI="low/index.m3u8"'
    variant = '#EXT-X-STREAM-INF:BANDWIDTH=1,AUDIO="a"\nhigh/index.m3u8'
    packagers[0].serve("/gaps/main.m3u8", f"#EXTM3U\n{commentary}\n{variant}\n".encode())
    packagers[1].encoders["gaps"].started_at -= 10 * SEGMENT_S
    [node] = await start_zones(["west"], origins_of(*packagers[:2]))
    watch(node, "gaps")
    packagers[0].encoders["gaps"].freeze("low")
    await asyncio.sleep(40)
    assert node.streams.status() == []


@pytest.mark.parametrize("stream", ["hls-demand", "ll-demand"])
async def test_a_node_opens_a_stream_again_that_its_origin_has_closed(start_zones, packagers, watch, stream):
    nodes = await start_zones(["west"] * 3, origins_of(packagers[0]))
    viewers = [watch(nodes[0], stream, "low"), watch(nodes[1], stream, "high")]
    await asyncio.sleep(5)
    packagers[0].encoders[stream].is_open = False
    await asyncio.sleep(5)
    for viewer in viewers:
        viewer.assert_undisturbed(2 * SEGMENT_S)


@pytest.mark.parametrize("workers", [0, 2])
@pytest.mark.parametrize(
    ("asked", "listed"), [("low/index.m3u8", "high"), ("low/index.m3u8?session=old", "low")]
)
async def test_only_a_listed_rendition_that_is_gone_revalidates_its_multivariant_playlist(
    start_zones, packagers, http, asked, listed
):
    def publish(rendition):
        body = f"#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=1\n{rendition}/index.m3u8\n".encode()
        packagers[0].serve("/hls/main.m3u8", body, {"Cache-Control": "max-age=600"})

    publish("low")
    # A node that keeps the stream ready would request the listed URL itself.
    nodes = await start_zones(["west"] * 3, origins_of(packagers[0]), prewarm__enabled="false")
    for node in nodes:
        await fetch(http, f"{node.member.public}/hls/main.m3u8")
    await asyncio.sleep(1)
    publish("high")
    packagers[0].encoders["hls"].missing_renditions = ("low",)
    for node in nodes:
        assert (await fetch(http, f"{node.member.public}/hls/{asked}")).status == 404
        await asyncio.sleep(1)
        assert listed.encode() in (await fetch(http, f"{node.member.public}/hls/main.m3u8")).body


async def test_a_listed_segment_comes_from_a_backup_that_nobody_has_opened(start_zones, packagers, http):
    [node] = await start_zones(["west"], origins_of(*packagers[:2]))
    folder = f"{node.member.public}/hls-demand"
    await fetch(http, f"{folder}/main.m3u8")
    newest = (await fetch(http, f"{folder}/low/index.m3u8")).body.split()[-1].decode()
    packagers[0].encoders["hls-demand"].status = 404
    assert (await fetch(http, f"{folder}/low/{newest}")).body == b"b"


@with_workers
async def test_a_stream_stays_away_if_another_worker_has_missed_its_segments(start_zones, packagers, watch):
    await test_viewers_go_on_from_an_aligned_backup_and_return(start_zones, packagers, watch, "dash-template")
