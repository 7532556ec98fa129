"""Prewarming on running nodes."""

import asyncio
import time
from functools import partial

import click
import orjson
import pytest

from edge.cli import main
from edge.cli.prewarm import parse_time
from edge.node.origins import prewarm
from edge.node.origins.prefetch import RETRY_S, UNUSED_S
from http_client import fetch, metric_lines
from programs import run_edge
from wait import until

HOT = "/live/v240/7.m4s"
MAIN, RENDITION = "/live/main.m3u8", "/live/v240/playlist.m3u8"
MASTER = b"#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=300000\nv240/playlist.m3u8\n"
LIVE = b"#EXTM3U\n#EXT-X-TARGETDURATION:2\n#EXT-X-MEDIA-SEQUENCE:4\n" + b"".join(
    b"#EXTINF:2,\n%d.m4s\n" % number for number in range(4, 9)
)
LONG = {"Cache-Control": "max-age=300"}


@pytest.fixture(autouse=True)
def short_intervals(monkeypatch):
    monkeypatch.setattr(prewarm, "UPDATE_EVERY_S", 0.1)


@pytest.fixture
def origin(origin):
    for number in range(4, 12):
        origin.serve(f"/live/v240/{number}.m4s", b"video" * 2000, LONG)
    origin.serve(MAIN, MASTER, {"Cache-Control": "max-age=60"})
    origin.serve(RENDITION, LIVE, {"Cache-Control": "max-age=1"})
    return origin


async def pair(running, **settings):
    """Start two nodes in two zones of one region."""
    return await running.start_nodes("pune", "delhi", node__region="india", **settings)


async def watch(http, node, path=HOT, times=60, clients=3):
    """Send requests to a node; 60 are an average of 20 per second over the last three seconds."""
    for number in range(times):
        headers = {"User-Agent": f"player {number % clients}"}
        assert (await fetch(http, node.member.public + path, headers=headers)).status == 200


async def set_level(node, level, nodes=2):
    """Set the degradation level of all nodes."""
    node.monsoon.order_override({"level": level})
    await until(lambda: level_of(node) == level)
    await until(lambda: [one.level for one in node.gossip.view().nodes].count(level) == nodes, 5)


def level_of(node):
    return node.monsoon.level


def holds_all(node, *paths):
    return all(node.backend.holds(path) for path in paths)


async def edge(node, *arguments, status=0):
    """Run a command against a node."""
    done = await run_edge(*arguments, "--admin", node.member.admin)
    assert done.exit_code == status, done.output
    return done.output


async def test_popular_segment_is_fetched_before_the_first_request(running, origin, http):
    pune, delhi = await pair(running)
    await watch(http, pune)
    await until(lambda: delhi.backend.holds(HOT) and delhi.prewarm.counters.fetched == 1)
    assert delhi.prewarm.counters.fetched_bytes == 10_000
    assert (delhi.traffic.requests_total, delhi.traffic.top(time.monotonic())) == (0, ())
    assert origin.counts[HOT] == 2  # one request per zone
    assert (await fetch(http, delhi.member.public + HOT)).cache.startswith("hit")
    await until(lambda: delhi.prewarm.counters.used == 1)
    assert delhi.prewarm.unused_bytes == 0


@pytest.mark.parametrize(
    ("enabled", "requests", "clients"), [("true", 6, 1), ("true", 60, 2), ("false", 60, 3)]
)
async def test_unpopular_segment_is_not_fetched(running, origin, http, enabled, requests, clients):
    pune, delhi = await pair(running, prewarm__enabled=enabled)
    await watch(http, pune, times=requests, clients=clients)
    await until(lambda: delhi.prewarm.status()["trending"])
    await asyncio.sleep(0.3)
    assert not delhi.backend.holds(HOT)
    assert origin.counts[HOT] == 1


@pytest.mark.parametrize("prewarmed", [True, False])
async def test_services_choose_whether_their_segments_are_fetched(running, http, tmp_path, prewarmed):
    file = tmp_path / "services.toml"
    file.write_text(f'[[services]]\nname = "live"\npaths = ["/live/"]\nprewarm = {str(prewarmed).lower()}\n')
    pune, delhi = await pair(running, cache__services_file=str(file))
    await watch(http, pune)
    await until(lambda: delhi.prewarm.status()["trending"])
    if prewarmed:
        await until(lambda: delhi.backend.holds(HOT))
    else:
        await asyncio.sleep(0.5)
        assert not delhi.backend.holds(HOT)


async def test_degraded_node_prefetches_nothing(running, origin, http):
    pune, delhi = await pair(running)
    await set_level(pune, 2)
    await watch(http, pune)
    await asyncio.sleep(5)
    assert not delhi.backend.holds(HOT)
    assert origin.counts[HOT] == 1
    await watch(http, delhi, times=1)  # viewers are still served


async def test_level_4_stops_prewarming(running, origin, http):
    pune, delhi = await pair(running)
    await watch(http, pune, times=1)
    await set_level(pune, 4)
    await watch(http, pune)
    await until(lambda: delhi.prewarm.status()["trending"])
    await asyncio.sleep(0.3)
    assert not delhi.backend.holds(HOT)


async def test_fetched_bytes_per_second_are_limited(running, origin, http):
    """With 8 kB per second and a burst of 16 kB, two of five objects of 10 kB are fetched at once."""
    pune, delhi = await pair(running, prewarm__kbps="64", prewarm__concurrency="1")
    await asyncio.gather(*(watch(http, pune, f"/live/v240/{number}.m4s") for number in range(4, 9)))
    await until(lambda: delhi.prewarm.counters.refused["budget"] > 0)
    assert delhi.prewarm.counters.fetched == 2


async def test_stored_bytes_without_a_request_are_limited(running, origin, http):
    """The limit is 10 kB, 1 % of the memory; the second object of 10 kB exceeds it."""
    room = {"cache__memory_bytes": str(1 << 20), "prewarm__store_share": "0.01", "prewarm__concurrency": "1"}
    pune, delhi = await pair(running, **room)
    await asyncio.gather(*(watch(http, pune, f"/live/v240/{number}.m4s") for number in range(4, 9)))
    await until(lambda: delhi.prewarm.counters.refused["store"] > 0)
    assert delhi.prewarm.counters.fetched == 2
    assert delhi.prewarm.unused_bytes == 20_000


async def test_announced_playlist_is_fetched_with_its_segments_on_all_nodes(running, origin, http):
    pune, delhi = await pair(running, prewarm__enabled="false")
    event = pune.schedule.announce({"path": MAIN})
    assert (event["kind"], event["key"]) == ("schedule", f"prewarm::{MAIN}")
    for node in (pune, delhi):
        await until(partial(holds_all, node, "/live/v240/6.m4s", HOT, "/live/v240/8.m4s"))
        assert not node.backend.holds("/live/v240/5.m4s")
        assert node.prewarm.status()["announced"][0]["begun"]
    assert origin.counts[HOT] == 2  # one request per zone
    assert delhi.traffic.requests_total == 0


async def test_announcement_for_a_time_and_a_zone(running, origin):
    pune, delhi = await pair(running)
    at = time.time() + 1.0
    pune.schedule.announce({"path": HOT, "at": at, "zone": "delhi"})
    await until(lambda: delhi.prewarm.status()["announced"])
    assert not delhi.prewarm.status()["announced"][0]["begun"]
    await origin.arrivals(HOT)
    assert at <= time.time() < at + 3
    await until(lambda: delhi.backend.holds(HOT))
    assert origin.counts[HOT] == 1
    assert not pune.backend.holds(HOT)


async def test_withdrawn_path_is_not_fetched(running, origin):
    pune, delhi = await pair(running)
    pune.schedule.announce({"path": HOT, "at": time.time() + 0.8})
    await until(lambda: delhi.prewarm.status()["announced"])
    pune.schedule.announce({"path": HOT, "cancel": True})
    await until(lambda: not delhi.prewarm.status()["announced"])
    await asyncio.sleep(1.0)
    assert origin.counts[HOT] == 0


async def test_announced_path_waits_while_service_is_degraded(running, origin):
    pune, _ = await pair(running)
    await set_level(pune, 2)
    pune.schedule.announce({"path": HOT, "zone": "pune"})
    await until(lambda: pune.prewarm.status()["announced"][0]["begun"])
    await asyncio.sleep(0.3)
    assert origin.counts[HOT] == 0
    pune.monsoon.order_override({"level": None})
    await until(lambda: pune.backend.holds(HOT))


async def test_paths_from_the_settings_are_fetched(running, origin):
    pune = await running.start("pune", prewarm__events=f"{HOT},/live/v240/9.m4s;at=2100-01-01T00:00:00Z")
    await until(lambda: pune.backend.holds(HOT))
    assert [one["begun"] for one in pune.prewarm.status()["announced"]] == [True, False]
    assert origin.counts["/live/v240/9.m4s"] == 0


async def test_prewarm_metrics(running, origin, http):
    pune = await running.start("pune", prewarm__events=HOT)
    await until(lambda: pune.prewarm.counters.fetched)
    assert {
        "edge_prewarm_fetched_total 1.0",
        "edge_prewarm_fetched_bytes_total 10000.0",
        "edge_prewarm_unused_bytes 10000.0",
        'edge_prewarm_refused_total{reason="budget"} 0.0',
    } <= await metric_lines(http, pune)


async def test_prewarm_and_popular_commands(running, origin, http):
    pune, delhi = await pair(running)
    began = time.time()
    told = await edge(pune, "prewarm", f"https://cdn.example{HOT}", "/live/v240/9.m4s", "--at", "+1h")
    assert told.count(", all zones: at ") == 2
    assert told.count("; applied by 2 of 2 members") == 2
    withdrawn = await edge(delhi, "prewarm", HOT, "--cancel")
    assert withdrawn.startswith(f"{HOT}, all zones: cancelled; applied by 2 of 2")
    await watch(http, pune)
    await until(lambda: delhi.prewarm.counters.fetched)
    shown = await edge(delhi, "popular")
    assert "REQUESTS/S" in shown
    [line] = [line for line in shown.splitlines() if line.startswith(HOT)]
    assert line.split()[3:5] == ["1", "yes"]
    planned = shown.partition("/live/v240/9.m4s, all zones: at ")[2].partition(",")[0]
    in_an_hour = range(int(began) + 3600, int(time.time()) + 3602)
    assert planned in {time.strftime("%F %T", time.localtime(at)) for at in in_an_hour}
    assert "planned; by pune" in shown
    assert "delhi has prefetched 1 objects (0.0 MB); viewers requested 0 of them later" in shown
    found = orjson.loads(await edge(delhi, "popular", "--output", "json"))
    assert found["trending"][0]["zones"].keys() == {"pune"}


async def test_command_suggests_a_similar_zone(running, origin):
    pune = await running.start("pune")
    assert "zone pune: at " in await edge(pune, "prewarm", HOT, "--zone", "pune")
    done = await run_edge("prewarm", HOT, "--zone", "pone", "--admin", pune.member.admin)
    assert done.exit_code == 2
    assert "no member is in pone; did you mean pune?" in done.output


@pytest.mark.parametrize("text", ["19.30", "tomorrow", "2026-13-01T00:00", "+soon", "-5m"])
async def test_invalid_time_is_reported(text):
    done = await run_edge("prewarm", HOT, f"--at={text}", "--admin", "http://127.0.0.1:1")
    assert done.exit_code == 2
    assert "Invalid value for '--at'" in done.output


@pytest.mark.parametrize(
    ("text", "seconds"), [("2026-11-21T14:00:00Z", 1795269600), ("2026-11-21T19:30:00+05:30", 1795269600)]
)
def test_formats_of_times(text, seconds):
    ctx, param = click.Context(main), click.Option(["--at"])
    assert parse_time(ctx, param, text) == seconds
    later = parse_time(ctx, param, "+10m")
    assert later == pytest.approx(time.time() + 600, abs=2)
    of_day = parse_time(ctx, param, "23:59")
    assert of_day
    assert 0 <= of_day - time.time() + 60 <= 86_460


async def test_only_segments_count_as_stored_without_a_request(running, origin):
    pune = await running.start("pune")
    pune.schedule.announce({"path": MAIN})
    await until(lambda: pune.prewarm.counters.fetched == 5)
    assert pune.prewarm.unused_bytes == 30_000


async def test_no_fetch_starts_after_the_end(running, origin):
    origin.hold(HOT)
    pune = await running.start("pune", prewarm__events=HOT, prewarm__concurrency="1")
    await origin.arrivals(HOT)
    pune.schedule.announce({"path": "/live/v240/9.m4s"})
    await running.stop("pune")
    assert not pune.prewarm._tasks
    assert origin.counts["/live/v240/9.m4s"] == 0


async def test_unused_prefetches_expire_and_never_block_an_announcement(running, origin, http):
    origin.serve("/other/1.m4s", b"video", LONG)
    pune, delhi = await pair(running, cache__memory_bytes=str(1 << 20), prewarm__store_share="0.001")
    await watch(http, pune, "/live/v240/10.m4s")
    await until(lambda: delhi.prewarm.unused_bytes)
    await watch(http, pune, "/other/1.m4s")
    await until(lambda: delhi.prewarm.counters.refused["store"])
    assert "delhi: 5 of 5 objects stored\n" in await edge(delhi, "prewarm", MAIN)
    assert not delhi.backend.holds("/other/1.m4s")
    await asyncio.sleep(UNUSED_S + 1)
    assert (delhi.prewarm.counters.unused, delhi.prewarm.unused_bytes) == (4, 0)
    await watch(http, pune, "/other/1.m4s")
    await until(lambda: delhi.backend.holds("/other/1.m4s"))


async def test_command_says_what_has_failed_and_the_node_tries_again(running, origin):
    pune = await running.start("pune")
    origin.serve(HOT, b"", status=503)
    assert "pune: 4 of 5 objects stored, 1 failed (status_503)" in await edge(pune, "prewarm", MAIN, status=1)
    origin.serve(HOT, b"video", LONG)
    await asyncio.sleep(RETRY_S + 1)
    assert "5 of 5 objects stored" in await edge(pune, "popular")


async def test_command_waits_for_each_node_of_the_zone(running, origin):
    pune, delhi = await pair(running)
    await edge(pune, "prewarm", HOT, "--zone=pune")
    origin.serve(HOT, b"", status=404)
    output = await edge(pune, "prewarm", HOT, status=1)
    assert "pune: 1 of 1 objects stored\n" in output
    assert "delhi: 0 of 1 objects stored, 1 failed (status_404)\n" in output
    output = await edge(pune, "prewarm", MAIN, "--zone=delhi", "--output=json", status=1)
    assert '"delhi": {' in output
    assert '"pune": {' not in output
    await edge(pune, "prewarm", "/live/v240/11.m4s", "--zone=delhi")
    assert delhi.backend.holds("/live/v240/11.m4s")


async def test_command_fails_if_the_origin_is_too_slow_unless_it_does_not_wait(running, origin):
    pune = await running.start("pune")
    origin.hold(HOT)
    assert "1 waiting" in await edge(pune, "prewarm", HOT, "--wait=0.3", status=1)
    await edge(pune, "prewarm", HOT, "--wait=0")


async def test_command_fails_if_a_member_does_not_say_what_it_has(running):
    pune, delhi = await pair(running)
    del delhi.serving.queries.handlers["prewarm"]
    assert "delhi: no answer" in await edge(pune, "prewarm", HOT, status=1)


@pytest.mark.parametrize(
    ("announce", "withdraw"),
    [
        (f"prewarm {HOT} --wait=0", f"prewarm {HOT} --cancel"),
        (f"schedule add final --at=+1s --expected-peak=1 --path={HOT}", "schedule remove final"),
    ],
    ids=["prewarm", "schedule"],
)
async def test_withdrawal_ends_retries(running, origin, announce, withdraw):
    pune = await running.start("pune")
    origin.serve(HOT, b"", status=503)
    await edge(pune, *announce.split())
    await asyncio.sleep(5)
    await edge(pune, *withdraw.split())
    origin.serve(HOT, b"video", LONG)
    requests = origin.counts[HOT]
    await asyncio.sleep(2 * RETRY_S)
    assert origin.counts[HOT] == requests > 0


async def test_cancellation_for_another_zone_is_refused(running):
    pune = await running.start("pune")
    await edge(pune, "prewarm", HOT, "--zone=pune", "--at=+1h")
    assert "is announced for zone pune" in await edge(pune, "prewarm", HOT, "--cancel", status=2)
    for _ in range(2):
        await edge(pune, "prewarm", HOT, "--zone=pune", "--cancel")


async def test_popular_command_lists_streams(running, origin, http):
    pune, delhi = await pair(running)
    for viewer in range(60):
        await fetch(http, pune.member.public + MAIN, headers={"User-Agent": f"player {viewer}"})
    await until(lambda: delhi.backend.holds(HOT))
    header, row = (await edge(delhi, "popular")).splitlines()[:2]
    assert header.split() == ["STREAM", "STARTS/S", "SCORE", "NODES", "READY", "ZONES"]
    assert (row.split()[0], row.split()[3:6]) == (MAIN, ["1", "yes", "pune"])
