"""One deadline for all attempts of a fill. Durations are exact, because these tests run in virtual time."""

import asyncio
import socket
import time
from contextlib import asynccontextmanager

import pytest
from aiohttp import web

from cache.fake_origin import (
    MEDIA_PLAYLIST,
    PLAYLIST,
    SEGMENT,
    PretendOrigin,
    ask,
    body_of,
    cluster_of,
    create_cache,
    read,
)
from edge.cache.settings import CacheSettings
from edge.config.origins import OriginServer
from edge.decide.origins.placement import ORIGIN, FillSource
from edge.http.body import BrokenBodyError
from edge.wire.peer_auth import HEADER

NEVER = 1000


@pytest.fixture
async def servers():
    """Three servers, as origins or as other nodes."""
    made = [PretendOrigin("127.0.0.1") for _ in range(3)]
    for one in made:
        await one.start()
    yield made
    for one in made:
        await one.stop()


@asynccontextmanager
async def cache_for(origins, nodes=(), **limits):
    servers = tuple(OriginServer(one.url, priority) for priority, one in enumerate(origins, 1))
    cluster = cluster_of(*(FillSource(one.url, one.url) for one in nodes), ORIGIN) if nodes else None
    cache = create_cache(CacheSettings(origin="", origins=servers, **limits), cluster=cluster)
    await cache.start()
    try:
        yield cache
    finally:
        await cache.close()


def answers_after(server, delay_s, status=200, headers=None):
    async def answer(_):
        await asyncio.sleep(delay_s)
        return web.Response(status=status, body=server.url.encode(), headers={HEADER: "0", **(headers or {})})

    server.otherwise = answer


async def timed(cache, *target):
    began = time.monotonic()
    return await ask(cache, *target), round(time.monotonic() - began, 1)


@pytest.mark.parametrize(
    ("delays_s", "nodes", "winner", "took_s"),
    [
        ([7], 0, 0, 7),
        ([20], 0, 0, 20),  # a transcoder that starts
        ([NEVER], 0, None, 60),
        ([NEVER, 2], 0, 1, 3.5),  # failover after 1.5 s
        ([NEVER, NEVER, 4], 0, 2, 7),
        ([NEVER, NEVER, 58], 0, None, 60),
        ([0.5, 0], 1, 0, 0.5),
        ([NEVER, 2], 1, 1, 3),  # a hedged request after 1 s
        ([1.5, 2], 1, 0, 1.5),  # the first source may still win
        ([NEVER, NEVER, 1], 2, 2, 4),
        ([NEVER, NEVER, NEVER], 2, None, 60),
    ],
)
async def test_sources_are_asked_in_turn_until_the_deadline(servers, delays_s, nodes, winner, took_s):
    servers = servers[: len(delays_s)]
    for server, delay_s in zip(servers, delays_s, strict=True):
        answers_after(server, delay_s)
    async with cache_for(servers[nodes:], servers[:nodes]) as cache:
        response, seconds = await timed(cache)
    assert seconds == took_s
    assert response.status == 504 if winner is None else body_of(response) == servers[winner].url.encode()


@pytest.mark.parametrize(("limits", "took_s"), [({}, 8), ({"fill_timeout_s": 30}, 30)])
async def test_a_live_segment_fails_before_its_player_gives_up(servers, limits, took_s):
    servers[0].serve(PLAYLIST, MEDIA_PLAYLIST)
    answers_after(servers[0], NEVER)
    async with cache_for(servers[:1], **limits) as cache:
        await ask(cache, PLAYLIST)
        response, seconds = await timed(cache)
    assert (response.status, seconds) == (504, took_s)


async def test_a_request_without_an_answer_does_not_keep_later_ones_waiting(servers):
    answers_after(servers[0], NEVER)
    async with cache_for(servers[:1]) as cache:
        first = asyncio.create_task(ask(cache))
        await asyncio.sleep(9)
        answers_after(servers[0], 0)
        response, seconds = await timed(cache)
        assert (response.status, seconds, first.done()) == (200, 0, False)
    await first


async def test_the_only_origin_is_not_down_while_its_queue_of_connections_is_full(servers):
    with socket.socket() as full, socket.socket() as first, socket.socket() as second:
        full.bind(("127.0.0.1", 0))
        full.listen(0)
        for one in (first, second):
            one.setblocking(False)
            one.connect_ex(full.getsockname())
        servers[0].url = f"http://127.0.0.1:{full.getsockname()[1]}"
        async with cache_for(servers[:1]) as cache:
            burst = asyncio.gather(*(timed(cache, f"/vod/{number}.m4s") for number in range(5)))
            await asyncio.sleep(30)
            assert not cache.origins.pools[""].is_down
            assert {(response.status, seconds) for response, seconds in await burst} == {(504, 60)}
            assert cache.counters.fill_errors == {"connect_timeout": 5}


def pauses(server, pause_s):
    async def answer(request):
        response = web.StreamResponse(headers={HEADER: "0", "Cache-Control": "max-age=60"})
        await response.prepare(request)
        await response.write(b"first")
        await asyncio.sleep(pause_s)
        await response.write(b"last")
        return response

    server.on(SEGMENT, answer)
    server.serve(PLAYLIST, MEDIA_PLAYLIST, {HEADER: "0"})


@pytest.mark.parametrize(
    ("origins", "nodes", "pause_s", "broken_after_s"),
    [(1, 0, 55, None), (1, 0, NEVER, 60), (1, 1, 55, None), (2, 0, NEVER, 4)],
)
async def test_a_pause_ends_a_segment_early_only_for_another_origin(
    servers, origins, nodes, pause_s, broken_after_s
):
    pauses(servers[0], pause_s)
    async with cache_for(servers[nodes : nodes + origins], servers[:nodes]) as cache:
        await ask(cache, PLAYLIST)
        began = time.monotonic()
        body = (await ask(cache)).body
        if broken_after_s is None:
            assert await read(body) == b"firstlast"
        else:
            with pytest.raises(BrokenBodyError):
                await read(body)
            assert round(time.monotonic() - began) == broken_after_s


async def test_a_player_that_asks_again_does_not_join_a_body_that_has_stalled(servers):
    pauses(servers[0], NEVER)
    async with cache_for(servers[:1]) as cache:
        await ask(cache, PLAYLIST)
        await ask(cache)
        await asyncio.sleep(4.5)
        servers[0].serve(SEGMENT, b"whole")
        assert body_of(await ask(cache)) == b"whole"


async def test_a_preload_hint_is_not_given_up_while_the_origin_holds_it(servers):
    servers[0].serve(PLAYLIST, MEDIA_PLAYLIST + b'#EXT-X-PRELOAD-HINT:TYPE=PART,URI="8.0.m4s"\n')
    answers_after(servers[0], 2)
    async with cache_for(servers[:2]) as cache:
        await ask(cache, PLAYLIST)
        response, seconds = await timed(cache, "/live/v240/8.0.m4s")
    assert (body_of(response), seconds, servers[1].counts) == (servers[0].url.encode(), 2, {})


@pytest.mark.parametrize(("detail", "status"), [("not_yet", 503), ("too_many_fills", 200)])
async def test_only_the_origins_503_ends_a_blocking_reload_through_a_node(servers, detail, status):
    answers_after(servers[0], 6, 503, {"Cache-Status": f'"owner"; fwd=uri-miss; detail={detail}'})
    answers_after(servers[1], 0)
    async with cache_for(servers[1:2], servers[:1]) as cache:
        response, seconds = await timed(cache, PLAYLIST, "_HLS_msn=8")
    assert (response.status, seconds) == (status, 6)


async def test_blocking_reloads_leave_room_for_other_fills(servers):
    answers_after(servers[0], 5)
    async with cache_for(servers[:1], fills_max=4) as cache:
        reloads = [ask(cache, PLAYLIST, f"_HLS_msn={number}") for number in range(4)]
        assert [one.status for one in await asyncio.gather(*reloads, ask(cache))] == [200, 200, 503, 503, 200]


async def test_the_name_of_an_origin_that_refuses_connections_is_looked_up_again(servers, monkeypatch):
    addresses, look_up = ["127.0.0.1", "127.0.0.2"], socket.getaddrinfo  # it listens on the first one only
    monkeypatch.setattr(
        socket, "getaddrinfo", lambda _, *rest, **more: look_up(addresses.pop(), *rest, **more)
    )
    servers[0].serve(SEGMENT, b"media")
    servers[0].url = servers[0].url.replace("127.0.0.1", "packager.test")
    async with cache_for(servers[:1]) as cache:
        assert body_of(await ask(cache)) == b"media"


@pytest.mark.parametrize("first", [0, 100], ids=["event", "window"])
async def test_a_playlist_does_not_go_back_after_a_failover_to_an_origin_that_lags(servers, first):
    began = time.monotonic()

    def packager(lag):
        async def answer(_):
            end = first + 20 - lag + int((time.monotonic() - began) / 2)
            start = end - 6 if first else 0
            lines = [f"#EXTINF:2,\n{number}.m4s\n" for number in range(start, end)]
            return web.Response(
                text=f"#EXTM3U\n#EXT-X-TARGETDURATION:2\n#EXT-X-MEDIA-SEQUENCE:{start}\n{''.join(lines)}"
            )

        return answer

    servers[0].on(PLAYLIST, packager(0))
    servers[1].on(PLAYLIST, packager(4))
    newest = []
    async with cache_for(servers[:2]) as cache:
        for second in range(16):
            newest.append(int(body_of(await ask(cache, PLAYLIST)).split()[-1].removesuffix(b".m4s")))
            if second == 2:
                await servers[0].stop()
            await asyncio.sleep(1.01)
        assert newest == sorted(newest)
        assert (newest[-1] > newest[3], cache.counters.purges) == (True, 0)
