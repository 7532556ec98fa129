"""A stream leaves an origin at which it stands still, and returns. Durations are exact, as time is virtual."""

import asyncio
import json
import time

import pytest

from edge.decide.origins.moves import MOVE_TTL_S
from edge.decide.origins.playlist_watch import GIVE_UP_TARGETS, RETURN_S
from edge.decide.rendezvous import rank_nodes
from encoders.conftest import origins_of, with_workers
from encoders.moves import FAULTS, WAIT_MAX_S, announced, moves_of
from encoders.packager import RENDITIONS, SEGMENT_S, iso
from http_client import fetch
from programs import run_edge
from wait import PATIENCE_S, until

GIVE_UP_S = GIVE_UP_TARGETS * SEGMENT_S
MOVED_S = GIVE_UP_S + 1.5 * SEGMENT_S  # to a backup that is not aligned
FORMATS = ("hls", "ll", "dash")


@pytest.mark.nightly(but=["hls", "frozen"])
@pytest.mark.parametrize("reason", FAULTS)
@pytest.mark.parametrize("stream", FORMATS)
async def test_viewers_go_on_from_the_backup(start_zones, packagers, watch, http, stream, reason):
    primary, backup, _ = packagers
    [node] = await start_zones(["west"], origins_of(primary, backup))
    viewer, neighbour = watch(node, stream), watch(node, f"{stream}-2")
    await asyncio.sleep(7.3)
    assert backup.requests() == 0
    FAULTS[reason](primary.encoders[stream])
    failed_at = time.time()
    await asyncio.sleep(10)
    viewer.assert_undisturbed(WAIT_MAX_S[stream])
    neighbour.assert_undisturbed(WAIT_MAX_S[stream])
    assert (viewer.sources[-1], set(neighbour.sources)) == ("b", {"a"})
    [status] = json.loads((await fetch(http, f"{node.member.admin}/v1/origins")).body)["streams"]
    assert -2 * SEGMENT_S < status.pop("since") - failed_at < SEGMENT_S
    assert status.pop("playlist").startswith(f"/{stream}/")
    assert status == {
        "stream": f"/{stream}/main.{'mpd' if stream == 'dash' else 'm3u8'}",
        "service": "",
        "origin": primary.url,
        "reason": reason,
        "stuck": False,
        "moved_to": backup.url,
        "aligned": True,
    }
    answer = json.loads((await fetch(http, f"{node.member.admin}/v1/view")).body)["viewers"]["streams"]
    assert (answer["level"], answer["runbook"]) == ("warning", "EdgeStreamMoved")
    assert answer["moved"] == [{"stream": status["stream"], "to": backup.url}]


@pytest.mark.nightly
@pytest.mark.parametrize(
    ("stream", "shield", "per_zone"), [("hls", "", 3), ("ll", "west", 2), ("dash", "west", 2)]
)
async def test_all_nodes_move_the_whole_stream_and_return_later(
    start_zones, packagers, watch, stream, shield, per_zone
):
    """Only one rendition freezes, which one viewer watches."""
    primary, backup, _ = packagers
    zones = ["west"] * per_zone + ["south"] * per_zone
    nodes = await start_zones(zones, origins_of(primary, backup), cache__shield_zone=shield)
    viewers = [watch(nodes[-1], stream, "low"), *(watch(one, stream, "high") for one in nodes[::2])]
    await asyncio.sleep(5)
    before = primary.requests()
    await asyncio.sleep(10)
    usual = primary.requests() - before

    primary.encoders[stream].freeze("low")
    before = primary.requests() + backup.requests()
    await asyncio.sleep(6)
    assert {tuple(moves_of(one).values()) for one in nodes} == {(backup.url,)}
    await asyncio.sleep(4)
    assert primary.requests() + backup.requests() - before <= 2 * usual
    await asyncio.sleep(RETURN_S + 5)
    assert {source for one in viewers for source in one.sources[-15:]} == {"b"}

    primary.encoders[stream].recover()
    await asyncio.sleep(RETURN_S - 6)
    assert {one.sources[-1] for one in viewers} == {"b"}
    await until(lambda: not any(map(moves_of, nodes)), within_s=20)
    await asyncio.sleep(3 * SEGMENT_S)
    assert {one.sources[-1] for one in viewers} == {"a"}
    assert sum(one.streams.moves["returned"] for one in nodes) == 1
    for viewer in viewers:
        viewer.assert_undisturbed(
            WAIT_MAX_S[stream] + (stream != "ll")
        )  # each node on the way adds to the age


@pytest.mark.nightly
@pytest.mark.parametrize(
    ("stream", "reason", "offset"),
    [
        *[("hls", "frozen", -10), ("hls", "frozen", -3), ("hls", "failing", 10), ("hls", "ended", -10)],
        *[("dash", "frozen", 10), ("dash", "failing", -10), ("ll", "gone", -10)],
    ],
)
async def test_a_backup_with_its_own_numbers_serves_new_viewers(
    start_zones, packagers, watch, stream, reason, offset
):
    """It uses the same names, so no segment of the primary may be left. The stream stays there."""
    primary, backup, _ = packagers
    backup.encoders[stream].started_at -= offset * SEGMENT_S
    backup.encoders[stream].lag_s = 0.7
    nodes = await start_zones(["west"] * 2, origins_of(primary, backup))
    for node in nodes:
        watch(node, stream)
    await asyncio.sleep(24.6)
    FAULTS[reason](primary.encoders[stream])
    is_harmless = (
        reason == "ended" or abs(offset) <= 5
    )  # for those who are watching, so the move need not wait
    await asyncio.sleep(3 * SEGMENT_S if is_harmless else MOVED_S)
    viewers = [watch(node, stream, rendition) for node, rendition in zip(nodes, RENDITIONS, strict=True)]
    await asyncio.sleep(1)
    if abs(offset) > 5:  # else nothing tells later that the numbers differ
        primary.encoders[stream].recover()
    await asyncio.sleep(RETURN_S + 12)
    for viewer in viewers:
        viewer.assert_undisturbed(WAIT_MAX_S[stream])
        assert set(viewer.sources) == {"b"}
    assert [one["aligned"] for one in nodes[0].streams.status()] == [False]


@pytest.mark.nightly
@pytest.mark.parametrize(("kind", "reload_at_s"), [("hls", 0.5), ("dash", 0.75)])
async def test_all_zones_serve_such_a_backup_once_waiting_is_worse(
    start_zones, packagers, watch, kind, reload_at_s
):
    """The primary dies just after a segment. Each stream's backup ends its segments at another moment."""
    primary, backup, _ = packagers
    streams = [f"{kind}-{number}" for number in range(10)]
    for number, stream in enumerate(streams):
        backup.encoders[stream].started_at -= (10 + number / len(streams)) * SEGMENT_S
    nodes = await start_zones(["west", "south"], origins_of(primary, backup))

    def next_segment_in_s():
        return -primary.encoders[streams[0]].position() % 1 * SEGMENT_S

    await asyncio.sleep(next_segment_in_s() + reload_at_s)
    viewers = []
    for node in nodes:
        viewers += [watch(node, stream, every_s=0.4) for stream in streams]
        await asyncio.sleep(0.3)
    await asyncio.sleep(next_segment_in_s() + 2 * SEGMENT_S + 0.02)
    for stream in streams:
        primary.encoders[stream].freeze()

    async def waited_s(viewer):
        began = time.time()
        async with asyncio.timeout(PATIENCE_S):
            while viewer.sources[-1] != "b":
                await asyncio.sleep(0.05)
        return time.time() - began

    waits_s = await asyncio.gather(*map(waited_s, viewers))
    assert GIVE_UP_S <= min(waits_s) <= max(waits_s) <= MOVED_S
    by_stream = zip(waits_s[: len(streams)], waits_s[len(streams) :], strict=True)
    assert max(abs(west - south) for west, south in by_stream) < 0.5  # one zone follows the other's move


@pytest.mark.nightly(but="dash-10-0.7")
@pytest.mark.parametrize("lag_s", [0.3, 0.7, 1.3])
@pytest.mark.parametrize("offset", [0, 10])
@pytest.mark.parametrize("stream", ["hls", "dash"])
async def test_checks_go_on_without_further_requests(start_zones, packagers, watch, stream, offset, lag_s):
    """A cache in front may keep the next request away for seconds."""
    primary, backup, _ = packagers
    backup.encoders[stream].started_at -= offset * SEGMENT_S
    backup.encoders[stream].lag_s = lag_s
    [node] = await start_zones(["west"], origins_of(primary, backup))
    viewer = watch(node, stream)
    await asyncio.sleep(7.3)
    primary.encoders[stream].freeze()
    await until(backup.requests)
    viewer.leave()
    await asyncio.sleep(GIVE_UP_S if offset else 2 * SEGMENT_S)
    assert list(moves_of(node).values()) == [backup.url]


@pytest.mark.parametrize("status", [404, 503])
@pytest.mark.parametrize("offset", [-40, 40])
async def test_one_failed_request_does_not_change_the_numbers(start_zones, packagers, watch, offset, status):
    primary, backup, _ = packagers
    backup.encoders["hls"].started_at -= offset
    [node] = await start_zones(["west"], origins_of(primary, backup))
    viewer = watch(node, "hls")
    await asyncio.sleep(5)
    seen = len(viewer.sources)
    await until(lambda: len(viewer.sources) > seen)
    primary.encoders["hls"].status = status
    await until(backup.requests)
    primary.encoders["hls"].recover()
    await asyncio.sleep(10)
    assert (set(viewer.sources), viewer.went_back, node.streams.moves) == ({"a"}, 0, {})


@pytest.mark.parametrize("status", [404, 503])
@pytest.mark.parametrize("offset", [0, 40])
async def test_only_an_aligned_backup_stands_in_for_a_segment(start_zones, packagers, http, offset, status):
    primary, backup, _ = packagers
    backup.encoders["hls"].started_at -= offset
    [node] = await start_zones(["west"], origins_of(primary, backup))
    folder = f"{node.member.public}/hls/low/"
    playlist = await fetch(http, folder + "index.m3u8")
    primary.encoders["hls"].status = status
    segment = await fetch(http, folder + playlist.body.decode().split()[-1])
    assert backup.requests()
    assert (segment.status == 200) == (offset == 0)


@pytest.mark.nightly
@pytest.mark.parametrize(("stream", "offset"), [("hls", 0), ("hls", 40), ("dash", -40)])
@pytest.mark.parametrize("reason", ["frozen", "gone", "failing", "ended"])
async def test_a_stream_that_stops_everywhere_stays(start_zones, packagers, watch, stream, reason, offset):
    primary, backup, _ = packagers
    backup.encoders[stream].started_at -= offset
    [node] = await start_zones(["west"], origins_of(primary, backup))
    viewer, neighbour = watch(node, stream), watch(node, "other")
    await asyncio.sleep(20)
    usual = primary.requests(stream)
    for one in (primary, backup):
        FAULTS[reason](one.encoders[stream])
    await asyncio.sleep(20)
    assert primary.requests(stream) + backup.requests(stream) - usual <= (2 + (reason == "failing")) * usual
    assert viewer.has_ended == (reason == "ended")
    stuck = [(one["reason"], one["origin"], one["stuck"]) for one in node.streams.status()]
    assert stuck == ([] if reason == "ended" else [(reason, primary.url, True)])
    for one in (primary, backup):
        one.encoders[stream].recover()
    await asyncio.sleep(8)
    assert (node.streams.status(), node.streams.moves, set(viewer.sources)) == ([], {}, {"a"})
    neighbour.assert_undisturbed(WAIT_MAX_S["hls"])


async def test_no_stream_moves_because_the_pause_of_its_origin_lasts_longer(start_zones, packagers, watch):
    """The node loses its link to both origins."""
    primary, backup, _ = packagers
    backup.encoders["hls"].prefix = "other-"
    [node] = await start_zones(["west"], origins_of(primary, backup))
    viewer = watch(node, "hls")
    for outage_s in (7, 12, 19):
        await asyncio.sleep(10)
        await asyncio.gather(primary.stop(), backup.stop())
        await asyncio.sleep(outage_s)
        await asyncio.gather(primary.start(), backup.start())
    await asyncio.sleep(10)
    assert (set(viewer.sources), node.streams.moves) == ({"a"}, {})
    assert time.time() - viewer.advanced_at < 2 * SEGMENT_S


async def test_a_paused_origin_is_asked_before_its_stream_leaves(start_zones, packagers, watch):
    """A short failure shows that the backup is not aligned. Then both fail, and the backup's pause ends first."""
    primary, backup, _ = packagers
    backup.encoders["hls"].prefix = "other-"
    [node] = await start_zones(["west"], origins_of(primary, backup))
    viewer = watch(node, "hls")
    for failing, outage_s in (([primary], 3), ([primary, backup], 12)):
        await asyncio.sleep(10)
        await asyncio.gather(*(one.stop() for one in failing))
        await asyncio.sleep(outage_s)
        await asyncio.gather(*(one.start() for one in failing))
    pool = node.cache.origins.pools[""]
    pool.named(primary.url).paused_until += 10
    pool.named(backup.url).resume()
    await asyncio.sleep(10)
    assert (set(viewer.sources), node.streams.moves) == ({"a"}, {})
    assert time.time() - viewer.advanced_at < 2 * SEGMENT_S


@pytest.mark.nightly
@pytest.mark.parametrize(
    ("fault", "prefix", "source"), [("silent", "other-", "a"), ("503", "", "b"), ("503", "other-", "b")]
)
async def test_a_zones_link_to_the_primary_moves_no_other_zone(
    start_zones, packagers, watch, fault, prefix, source
):
    """If the link is silent, the zone fills through the other one."""
    primary, backup, _ = packagers
    backup.encoders["hls"].prefix = prefix
    nodes = await start_zones(["west", "west", "south"], origins_of(primary, backup))
    viewers = [watch(node, "hls") for node in nodes]
    await asyncio.sleep(5)
    primary.links["west"] = fault
    await asyncio.sleep(MOVED_S + 2 if fault == "503" and prefix else 12)
    moved_to = [backup.url] if source == "b" else []
    assert [list(moves_of(one).values()) for one in nodes] == [moved_to, moved_to, []]
    assert [one.sources[-1] for one in viewers] == [source, source, "a"]
    viewers[-1].assert_undisturbed(WAIT_MAX_S["hls"])
    assert set(viewers[-1].sources) == {"a"}


async def test_the_backup_ends_a_stream_whose_primary_has_died_just_before(start_zones, packagers, watch):
    primary, backup, _ = packagers
    [node] = await start_zones(["west"], origins_of(primary, backup))
    viewer = watch(node, "hls")
    await asyncio.sleep(5)
    primary.encoders["hls"].freeze()
    backup.encoders["hls"].end()
    await until(lambda: viewer.has_ended, within_s=4 * SEGMENT_S)


@pytest.mark.nightly
async def test_renditions_that_freeze_at_different_origins_do_not_flap(start_zones, packagers, watch):
    primary, backup, _ = packagers
    nodes = await start_zones(["west", "south"], origins_of(primary, backup))
    viewers = [watch(node, "hls", rendition) for node in nodes for rendition in RENDITIONS]
    await asyncio.sleep(5)
    primary.encoders["hls"].freeze("low")
    backup.encoders["hls"].freeze("high")
    await asyncio.sleep(20)
    moves = sum(one.streams.moves.total() for one in nodes)
    await asyncio.sleep(MOVE_TTL_S / 2)
    assert sum(one.streams.moves.total() for one in nodes) == moves <= 4
    assert [one.sources[-1] for one in viewers] == ["b", "a", "b", "a"]
    for viewer in viewers:
        viewer.assert_undisturbed(3 * SEGMENT_S)


@pytest.mark.nightly
async def test_a_move_outlives_the_node_that_made_it(start_zones, packagers, watch, running):
    """The primary works again, but with other numbers."""
    primary, backup, _ = packagers
    nodes = await start_zones(["west"] * 2, origins_of(primary, backup))
    viewers = [watch(one, "hls") for one in nodes]
    await asyncio.sleep(5)
    primary.encoders["hls"].restart()
    [move] = await until(lambda: announced(nodes[0]), within_s=10)
    [(survivor, viewer)] = [
        pair for pair in zip(nodes, viewers, strict=True) if pair[0].member.name != move.origin
    ]
    viewers[1 - viewers.index(viewer)].leave()
    await asyncio.sleep(2)
    await running.stop(move.origin)
    await asyncio.sleep(2.5 * MOVE_TTL_S)
    viewer.assert_undisturbed(3 * SEGMENT_S)
    assert (set(viewer.sources[-100:]), list(moves_of(survivor).values())) == ({"b"}, [backup.url])


async def move_to_unaligned_backup(primary, viewers):
    await asyncio.sleep(5)
    primary.encoders["hls"].freeze()
    await until(lambda: {one.sources[-1] for one in viewers} == {"b"}, within_s=MOVED_S)
    primary.encoders["hls"].recover()


async def edge_origins(node, *arguments, status=0):
    done = await run_edge("origins", *arguments, "--admin", node.member.admin)
    assert done.exit_code == status, done.output
    return done.output


@pytest.mark.parametrize("fault", ["frozen", "gone", "failing"])
@pytest.mark.parametrize("stream", ["hls", pytest.param("dash", marks=pytest.mark.nightly)])
async def test_a_hiccup_moves_nobody_to_a_backup_with_other_numbers(
    start_zones, packagers, watch, stream, fault
):
    primary, backup, _ = packagers
    backup.encoders[stream].started_at += 100
    [node] = await start_zones(["west"], origins_of(primary, backup))
    viewer = watch(node, stream)
    await asyncio.sleep(7.3)
    FAULTS[fault](primary.encoders[stream])
    await asyncio.sleep(3.5 * SEGMENT_S)
    primary.encoders[stream].recover()
    await asyncio.sleep(10)
    assert (set(viewer.sources), viewer.went_back, node.streams.moves) == ({"a"}, 0, {})
    assert time.time() - viewer.advanced_at < 2 * SEGMENT_S


@pytest.mark.parametrize("fault", ["gone", "failing"])
async def test_a_new_rendition_does_not_move_its_stream_during_a_hiccup(start_zones, packagers, watch, fault):
    primary, backup, _ = packagers
    backup.encoders["hls"].started_at += 100
    [node] = await start_zones(["west"], origins_of(primary, backup))
    viewer = watch(node, "hls", "low")
    await asyncio.sleep(7.3)
    FAULTS[fault](primary.encoders["hls"])
    watch(node, "hls", "high")
    await asyncio.sleep(3.5 * SEGMENT_S)
    primary.encoders["hls"].recover()
    await asyncio.sleep(10)
    assert (set(viewer.sources), viewer.went_back, node.streams.moves) == ({"a"}, 0, {})


async def test_the_wait_for_other_numbers_does_not_begin_anew_when_a_frozen_playlist_disappears(
    start_zones, packagers, watch
):
    primary, backup, _ = packagers
    backup.encoders["hls"].started_at += 100
    [node] = await start_zones(["west"], origins_of(primary, backup))
    viewer = watch(node, "hls")
    await asyncio.sleep(7.3)
    FAULTS["frozen"](primary.encoders["hls"])
    await asyncio.sleep(3.5 * SEGMENT_S)
    FAULTS["gone"](primary.encoders["hls"])
    await until(lambda: viewer.sources[-1] == "b", within_s=MOVED_S - 3.5 * SEGMENT_S)


async def test_a_zone_without_viewers_passes_on_no_other_numbers_during_a_hiccup(
    start_zones, packagers, watch
):
    """The node asks the other zone when its own requests fail. That zone cannot know which numbers viewers have."""
    primary, backup, _ = packagers
    backup.encoders["dash"].started_at += 100
    nodes = await start_zones(["west", "south"], origins_of(primary, backup))
    viewer = watch(nodes[0], "dash")
    await asyncio.sleep(7.3)
    FAULTS["failing"](primary.encoders["dash"])
    await asyncio.sleep(2.5 * SEGMENT_S)
    primary.encoders["dash"].recover()
    await asyncio.sleep(10)
    assert (set(viewer.sources), viewer.went_back) == ({"a"}, 0)


async def test_a_stream_stays_at_the_primary_when_the_drain_of_its_backup_ends(start_zones, packagers, watch):
    primary, backup, _ = packagers
    backup.encoders["hls"].prefix = "other-"
    [node] = await start_zones(["west"], origins_of(primary, backup))
    viewer = watch(node, "hls")
    await move_to_unaligned_backup(primary, [viewer])
    await edge_origins(node, "drain", backup.url)
    await until(lambda: viewer.sources[-1] == "a", within_s=3 * SEGMENT_S)
    seen = len(viewer.sources)
    await edge_origins(node, "reset", backup.url)
    await asyncio.sleep(RETURN_S)
    assert (set(viewer.sources[seen:]), node.streams.status(), viewer.errors) == ({"a"}, [], [])


@pytest.mark.parametrize("workers", [0, pytest.param(2, marks=pytest.mark.nightly)])
async def test_an_operator_brings_a_stream_back_and_it_stays_protected(start_zones, packagers, watch):
    primary, backup, _ = packagers
    backup.encoders["hls"].started_at += 100
    nodes = await start_zones(["west", "south"], origins_of(primary, backup))
    viewers = [watch(node, "hls") for node in nodes]
    for _ in range(2):
        await move_to_unaligned_backup(primary, viewers)
        await edge_origins(nodes[0], "choose", "/hls/main.m3u8", primary.url)
        await until(lambda: {one.sources[-1] for one in viewers} == {"a"}, within_s=2 * SEGMENT_S)
        seen = [len(one.sources) for one in viewers]
        await asyncio.sleep(RETURN_S)
        assert {name for one, count in zip(viewers, seen, strict=True) for name in one.sources[count:]} == {
            "a"
        }
        assert [node.streams.status() for node in nodes] == [[], []]


@pytest.mark.nightly(but="0-0")
@pytest.mark.parametrize("workers", [0, 2])
@pytest.mark.parametrize("offset_s", [0, 100])
async def test_a_chosen_backup_keeps_its_stream_until_the_operator_lets_go(
    start_zones, packagers, watch, offset_s
):
    """The primary looks healthy, as one does that sends black pictures."""
    primary, backup, _ = packagers
    backup.encoders["hls"].started_at += offset_s
    [node] = await start_zones(["west"], origins_of(primary, backup))
    viewer, neighbour = watch(node, "hls"), watch(node, "hls-2")
    await asyncio.sleep(5)
    await edge_origins(node, "choose", "/hls/main.m3u8", backup.url)
    await until(lambda: viewer.sources[-1] == "b", within_s=2 * SEGMENT_S)
    seen = len(viewer.sources)
    await asyncio.sleep(MOVE_TTL_S + RETURN_S)
    assert (set(viewer.sources[seen:]), set(neighbour.sources), node.streams.status()) == ({"b"}, {"a"}, [])
    assert f"/hls/main.m3u8: an operator has chosen {backup.url}" in await edge_origins(node)
    await edge_origins(node, "choose", "/hls/main.m3u8")
    await until(lambda: viewer.sources[-1] == "a", within_s=2 * SEGMENT_S)
    assert "chosen" not in await edge_origins(node)


async def test_a_stream_returns_to_its_chosen_origin_after_a_fault(start_zones, packagers, watch):
    primary, backup, _ = packagers
    [node] = await start_zones(["west"], origins_of(primary, backup))
    await edge_origins(node, "choose", "/hls/main.m3u8", backup.url)
    viewer = watch(node, "hls")
    await asyncio.sleep(5)
    backup.encoders["hls"].freeze()
    await asyncio.sleep(10)
    assert (viewer.sources[0], viewer.sources[-1]) == ("b", "a")
    backup.encoders["hls"].recover()
    await asyncio.sleep(RETURN_S + 15)
    assert viewer.sources[-1] == "b"
    viewer.assert_undisturbed(WAIT_MAX_S["hls"])


async def test_only_an_origin_of_the_stream_can_be_chosen(start_zones, packagers):
    primary, backup, other = packagers
    [node] = await start_zones(["west"], origins_of(primary, backup))
    output = await edge_origins(node, "choose", "/hls/main.m3u8", other.url, status=2)
    assert f"{primary.url}, {backup.url}" in output
    assert not node.streams.chosen()


@pytest.mark.nightly
async def test_a_stream_does_not_return_to_a_primary_that_lags(start_zones, packagers, watch):
    primary, backup, _ = packagers
    [node] = await start_zones(["west"], origins_of(primary, backup))
    viewer = watch(node, "hls")
    await asyncio.sleep(5)
    primary.encoders["hls"].lag_s = 7
    await asyncio.sleep(1.5 * MOVE_TTL_S)
    viewer.assert_undisturbed(WAIT_MAX_S["hls"])
    assert node.streams.moves == {"frozen": 1}


@pytest.mark.nightly(but="recovers")
@pytest.mark.parametrize("encoder", ["recovers", "stays frozen"])
async def test_rare_requests_renew_a_move_only_while_it_is_needed(start_zones, packagers, http, encoder):
    """Players ask for the lowest rendition only when they start."""
    primary, backup, _ = packagers
    [node] = await start_zones(["west"], origins_of(primary, backup))

    async def request(times, every_s):
        for _ in range(times):
            assert (await fetch(http, f"{node.member.public}/hls/low/index.m3u8")).status == 200
            await asyncio.sleep(every_s)

    await fetch(http, f"{node.member.public}/hls/main.m3u8")
    await request(5, 1)
    primary.encoders["hls"].freeze()
    await request(10, 1)
    assert moves_of(node)
    if encoder == "recovers":
        primary.encoders["hls"].recover()
    await request(7, MOVE_TTL_S / 6)
    assert bool(moves_of(node)) == (encoder != "recovers")
    assert node.streams.moves["frozen"] == 1


@pytest.mark.nightly
async def test_equal_origins_share_the_streams_but_none_is_split(start_zones, packagers, watch):
    """Their encoders have different names for their segments."""
    streams = [f"hls-{number}" for number in range(16)]
    for stream in streams:
        packagers[1].encoders[stream].prefix = "other-"
    nodes = await start_zones(["west"] * 3, origins_of(*packagers[:2], ranked=False))
    viewers = {
        stream: [watch(node, stream, rendition) for node, rendition in zip(nodes, RENDITIONS, strict=False)]
        for stream in streams
    }
    await asyncio.sleep(6)
    sources = {"".join({name for one in pair for name in one.sources}) for pair in viewers.values()}
    assert sources == {"a", "b"}
    assert not [one.errors for pair in viewers.values() for one in pair if one.errors]


async def test_players_that_only_load_patches_keep_their_stream_watched(start_zones, packagers, http):
    primary, backup, _ = packagers
    [node] = await start_zones(["west"], origins_of(primary, backup))
    await fetch(http, f"{node.member.public}/dash/main.mpd")
    primary.encoders["dash"].freeze()
    for _ in range(5):
        await asyncio.sleep(SEGMENT_S)
        patch = await fetch(http, f"{node.member.public}/dash/main.mpp?publishTime={iso(time.time())}")
        assert patch.headers["Cache-Control"] == "max-age=1"
    assert moves_of(node) == {"/dash/main.mpd": backup.url}
    assert backup.counts["/dash/main.mpp"]


async def test_segments_of_an_mpd_without_a_timeline_come_from_the_backup(start_zones, packagers, http):
    primary, backup, _ = packagers
    nodes = await start_zones(["west"] * 2, origins_of(primary, backup))
    for one in (primary, backup):
        one.serve("/dash/main.mpd", b'<MPD type="dynamic" maxSegmentDuration="PT2S"><Period/></MPD>')
    await fetch(http, f"{nodes[0].member.public}/dash/main.mpd")
    primary.encoders["dash"].freeze()
    for _ in range(10):
        await asyncio.sleep(SEGMENT_S)
        newest = f"/dash/low/{int(backup.encoders['dash'].position()) - 1}.m4s"
        segment = await fetch(http, nodes[0].member.public + newest)
        assert (segment.body, segment.headers["Cache-Control"]) == (b"b", "max-age=600")
        assert (primary.counts[newest], backup.counts[newest]) == (1, 1)


@pytest.mark.nightly(but="hls-frozen")
@pytest.mark.parametrize("needs_token", [False, True])
@pytest.mark.parametrize("reason", FAULTS)
@pytest.mark.parametrize("stream", FORMATS)
async def test_viewers_with_queries_of_their_own_go_on_from_the_backup(
    start_zones, packagers, watch, stream, reason, needs_token
):
    """The node confirms their trouble, also if the origin refuses requests without a query."""
    primary, backup, _ = packagers
    primary.needs_token = needs_token
    [node] = await start_zones(["west"], origins_of(primary, backup))
    viewers = [watch(node, stream, query=f"token={number}") for number in range(3)]
    await asyncio.sleep(7.3)
    assert backup.requests() == 0
    FAULTS[reason](primary.encoders[stream])
    await asyncio.sleep(10)
    assert list(moves_of(node).values()) == [backup.url]
    for viewer in viewers:
        viewer.assert_undisturbed(WAIT_MAX_S[stream])
        assert viewer.sources[-1] == "b"


@pytest.mark.nightly
@pytest.mark.parametrize("link", ["silent", "503"])
async def test_playlists_with_a_new_query_each_time_come_from_the_backup(start_zones, packagers, http, link):
    primary, backup, _ = packagers
    [node] = await start_zones(["west"], origins_of(primary, backup))
    for number in range(12):
        assert (await fetch(http, f"{node.member.public}/hls/low/index.m3u8?_={number}")).status == 200
        primary.links["west"] = link
        await asyncio.sleep(1)


async def test_many_moves_leave_room_for_the_orders_of_operators(start_zones, packagers, watch):
    primary, backup, _ = packagers
    [node] = await start_zones(["west"], origins_of(primary, backup), gossip__events_max="16")
    viewers = [watch(node, f"hls-{number}") for number in range(10)]
    await asyncio.sleep(4)
    for encoder in primary.encoders.values():
        encoder.freeze()
    await asyncio.sleep(10)
    assert (len(announced(node)), node.streams.not_announced, len(moves_of(node))) == (4, 6, 10)
    assert {one.sources[-1] for one in viewers} == {"b"}


@pytest.mark.parametrize("count", [2, 3])
async def test_viewers_do_not_get_the_404_of_a_backup_without_the_stream(
    start_zones, packagers, watch, count
):
    """The primary fails for a moment. They get the playlist of a third origin, or else that failure."""
    [node] = await start_zones(["west"], origins_of(*packagers[:count]))
    packagers[1].encoders["hls"].status = 404
    viewer = watch(node, "hls")
    await asyncio.sleep(5)
    packagers[0].encoders["hls"].status = 503
    await asyncio.sleep(SEGMENT_S)
    packagers[0].encoders["hls"].recover()
    await asyncio.sleep(2 * SEGMENT_S)
    assert set(viewer.playlist_errors) == ({502} if count == 2 else set())
    assert (viewer.errors, viewer.went_back) == ([], 0)
    assert viewer.waited_s <= 3 * SEGMENT_S


async def test_a_blocking_reload_leaves_a_second_frozen_origin_too(start_zones, packagers, watch):
    [node] = await start_zones(["west"], origins_of(*packagers))
    viewer = watch(node, "ll")
    await asyncio.sleep(5.2)
    for one in packagers[:2]:
        one.encoders["ll"].freeze()
    packagers[0].encoders["ll"].status = 404
    await asyncio.sleep(10)
    viewer.assert_undisturbed(2 * WAIT_MAX_S["ll"])
    assert viewer.sources[-1] == "c"


@pytest.mark.parametrize(("missing", "video_from"), [(("text",), "a"), (("text", "low"), "b")])
async def test_a_backup_stands_in_for_subtitles_that_disappear(
    start_zones, packagers, watch, missing, video_from
):
    primary, backup, _ = packagers
    [node] = await start_zones(["west"], origins_of(primary, backup))
    video, subtitles = watch(node, "subtitled"), watch(node, "subtitled", "text")
    await asyncio.sleep(7.3)
    primary.encoders["subtitled"].missing_renditions = missing
    await asyncio.sleep(20)
    assert (video.sources[-1], subtitles.sources[-1]) == (video_from, "b")
    assert bool(moves_of(node)) == (video_from == "b")

    primary.encoders["subtitled"].missing_renditions = ()
    await asyncio.sleep(RETURN_S + 20)
    for viewer in video, subtitles:
        viewer.assert_undisturbed(WAIT_MAX_S["hls"])
        assert viewer.sources[-1] == "a"


async def test_no_second_request_overtakes_a_node_that_checks_the_backup(start_zones, packagers, http):
    """The owner holds an overdue playlist for a moment. Any other source would send the frozen one sooner."""
    primary, backup, _ = packagers
    nodes = await start_zones(["west", "west", "north"], origins_of(primary, backup))
    path = "/hls/low/index.m3u8"
    west = [node for node in nodes[0].gossip.view().nodes if node.member.zone == "west"]
    asking = rank_nodes(path, west)[1]
    for node in nodes:
        await fetch(http, f"{node.member.public}/hls/main.m3u8")
    await asyncio.sleep((0.5 - primary.encoders["hls"].position()) % 1 * SEGMENT_S)
    for _ in range(3):
        await asyncio.sleep(SEGMENT_S)
        before = await fetch(http, asking.member.public + path)
    primary.encoders["hls"].freeze()
    await asyncio.sleep(SEGMENT_S + 0.01)
    assert (await fetch(http, asking.member.public + path)).body != before.body


@pytest.mark.nightly(but="hls")
@pytest.mark.parametrize("stream", FORMATS)
@with_workers
async def test_viewers_go_on_from_the_backup_with_workers(start_zones, packagers, watch, http, stream):
    await test_viewers_go_on_from_the_backup(start_zones, packagers, watch, http, stream, "frozen")


@pytest.mark.nightly
@with_workers
async def test_one_failing_stream_does_not_pause_the_origin_in_its_worker(start_zones, packagers, watch):
    await test_a_stream_that_stops_everywhere_stays(start_zones, packagers, watch, "hls", "failing", 0)
