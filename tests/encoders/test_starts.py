"""The first viewer of a zone finds the start of a stream in the cache. The origin is 200 ms away; time is virtual."""

import asyncio
import itertools
import re
import time

import pytest

from edge.decide.origins.prewarm import READY_S
from edge.state.overload.traffic import STARTS_END_S
from encoders.conftest import origins_of
from encoders.packager import SEGMENT_S
from http_client import fetch

RTT_S = 0.2
_SESSIONS = itertools.count()


@pytest.fixture(params=[0, pytest.param(2, marks=pytest.mark.nightly)], ids=["embedded", "workers"])
def workers(request):
    return request.param


@pytest.fixture
def origin(packagers):
    packagers[0].round_trip_s = RTT_S
    packagers[0].encoders["clip"].end()
    return packagers[0]


@pytest.fixture
def start(http):
    """Requests what a player needs for its first picture; returns how long it has waited for the node."""

    async def start(node, stream, pause_s=0.0):
        waits_s = []
        headers = {"CMCD-Session": f'sid="{next(_SESSIONS)}"'}

        async def get(name):
            await asyncio.sleep(pause_s)
            began = time.monotonic()
            answer = await fetch(http, f"{node.member.public}/{stream}/{name}", headers=headers)
            assert answer.status == 200
            waits_s.append(time.monotonic() - began)
            return answer.body.decode()

        if stream == "dash":
            first, repeats = re.search(r'(?s)startNumber="(\d+)".* r="(\d+)"', await get("main.mpd")).groups()
            await get(f"low/{int(first) + int(repeats) - 2}.m4s")
        else:
            await get("main.m3u8")
            names = re.findall(r"\d+\.m4s", await get("low/index.m3u8"))
            await get(f"low/{names[0 if stream == 'clip' else -3]}")
        return sum(waits_s)

    return start


async def crowd(start, node, stream, viewers=30):
    await asyncio.gather(*(start(node, stream) for _ in range(viewers)))


@pytest.mark.parametrize("stream", ["hls", "dash", "clip"])
async def test_a_stream_that_rises_elsewhere_is_fresh_at_any_moment(start_zones, origin, start, stream):
    busy, *cold = await start_zones(["west", "north", "north"], origins_of(origin))
    await crowd(start, busy, stream)
    await asyncio.sleep(6)
    assert not [path for path in origin.counts if "/high/" in path]
    assert [(entry["ready"], list(entry["zones"])) for entry in cold[0].prewarm.status()["streams"]] == [
        (True, ["west"])
    ]
    for node in cold * 8:
        assert await start(node, stream) < RTT_S / 4
        await asyncio.sleep(0.37)
    assert (
        max(count for path, count in origin.counts.items() if path.endswith(".m4s")) == 2
    )  # one for each zone


@pytest.mark.parametrize("stream", ["hls", "dash", "clip"])
async def test_the_origin_gets_only_the_requests_of_a_single_viewer(start_zones, origin, start, stream):
    node, _ = await start_zones(["west", "north"], origins_of(origin))
    await start(node, stream, pause_s=RTT_S)
    await asyncio.sleep(10)
    assert origin.requests() == (2 if stream == "dash" else 3)


async def test_prefetching_ends_soon_after_the_last_viewer(start_zones, origin, start):
    busy, cold = await start_zones(["west", "north"], origins_of(origin))
    await crowd(start, busy, "hls", 200)
    await asyncio.sleep(STARTS_END_S + 3)
    requests = origin.requests()
    await asyncio.sleep(60)
    assert cold.prewarm.counters.fetched
    assert origin.requests() == requests


@pytest.mark.nightly
async def test_a_zone_stops_if_nobody_comes_and_begins_again_with_the_next_rise(
    start_zones, origin, start, watch
):
    busy, cold = await start_zones(["west", "north"], origins_of(origin))
    for _ in range(10):
        watch(busy, "hls", "high", every_s=SEGMENT_S)
    await crowd(start, busy, "hls")
    for _ in range(int(READY_S) + 8):  # a steady audience
        await asyncio.gather(start(busy, "hls"), asyncio.sleep(1))
    fills = cold.cache.counters.fills
    await asyncio.sleep(5)
    assert cold.cache.counters.fills == fills > 0
    assert busy.prewarm.status()["streams"][0]["ready"]
    assert {count for path, count in origin.counts.items() if re.search(r"high/\d", path)} == {1}
    await crowd(start, busy, "hls", 60)
    await asyncio.sleep(6)
    assert await start(cold, "hls") < RTT_S / 4


async def test_an_origin_that_needs_the_fields_of_viewers_is_not_asked(start_zones, origin, start, tmp_path):
    file = tmp_path / "services.toml"
    file.write_text('[[services]]\nname = "tv"\nforward_headers = ["X-Session"]\n')
    nodes = await start_zones(["west", "north"], origins_of(origin), cache__services_file=str(file))
    await crowd(start, nodes[0], "hls")
    await asyncio.sleep(6)
    assert [node.prewarm.counters.fetched for node in nodes] == [0, 0]


@pytest.mark.parametrize("target", ["/hls/main.m3u8?secret=1", "/hls/main.m3u8"])
async def test_a_url_of_one_client_is_not_told_to_others(start_zones, origin, http, target):
    busy, cold = await start_zones(["west", "north"], origins_of(origin))
    for _ in range(30):
        await fetch(http, busy.member.public + target)
    await asyncio.sleep(6)
    assert (cold.prewarm.status()["streams"], cold.cache.counters.fills) == ([], 0)


@pytest.mark.parametrize("workers", [0])  # only nginx counts the requests for segments
@pytest.mark.parametrize("stream", ["hls", "dash"])
async def test_of_popular_segments_only_rewinds_of_the_lowest_rendition_are_fetched(
    start_zones, origin, start, http, stream
):
    busy, cold = await start_zones(["west", "north"], origins_of(origin), prewarm__rate_min="1")
    await crowd(start, busy, stream)
    await fetch(http, f"{busy.member.public}/hls/high/index.m3u8")
    end = int(origin.encoders[stream].position())
    paths = [f"/{stream}/{name}.m4s" for name in (f"low/{end - 15}", f"high/{end - 15}", f"high/{end - 1}")]
    for _ in range(6):
        await asyncio.gather(
            *(
                fetch(http, busy.member.public + path, headers={"User-Agent": str(number)})
                for number, path in enumerate(paths * 10)
            ),
            asyncio.sleep(1),
        )
    assert [cold.backend.holds(path) for path in paths] == [True, False, False]
    assert {hot.path for hot in busy.traffic.demand(time.monotonic()).rewinds} == set(paths[:2])


@pytest.mark.nightly
@pytest.mark.timeout(900)
@pytest.mark.parametrize("workers", [0])
async def test_announced_content_is_fetched_after_an_hour_of_traffic(start_zones, origin, start):
    origin.name = "a" * 20_000  # the body of each segment
    busy, cold = await start_zones(["west", "north"], origins_of(origin), cache__memory_bytes=str(2 << 20))
    for minute in range(60):
        fetched = cold.prewarm.counters.fetched
        await asyncio.gather(crowd(start, busy, f"hls-{minute}"), asyncio.sleep(60))
    assert cold.prewarm.counters.fetched > fetched
    assert cold.prewarm.counters.refused["store"]
    busy.schedule.announce({"path": "/final/main.m3u8"})
    await asyncio.sleep(3)
    [announced] = cold.prewarm.status()["announced"]
    assert (announced["stored"], announced["waiting"], announced["failed"]) == (9, 0, {})
