"""Three zones of two nodes. `west` is the shield, so the origin gets one request per segment for all of them."""

import asyncio
import time
from collections import Counter
from contextlib import AsyncExitStack, suppress
from itertools import pairwise
from statistics import mean

import pytest
from aiohttp import web

from cache.large_files import FILM, MIB, LargeFile
from cluster import reserve_address
from edge.cache.purge import Purge
from edge.config import Source, load
from edge.decide.rendezvous import score
from edge.model import ConfigError
from http_client import fetch, metric_lines
from running_node import joined
from wait import until

SHIELD, ZONES = "west", ("west", "north", "south")
PLAYLIST, SEGMENT = "/live/v360/playlist.m3u8", "/vod/7.m4s"
SEGMENT_S, MEDIA = 2, b"video" * 20_000
CACHED = {"Cache-Control": "max-age=300", "Surrogate-Key": "match-7"}


class Link:
    """A TCP relay in front of a node, which delays its responses as a test wants."""

    def __init__(self):
        self.target, self.url = reserve_address(), ""
        self.delay_s = 0.0  # of each piece
        self.piece_bytes = 1 << 20
        self.is_cut = False  # nothing passes, not even the end of a connection
        self._server, self._relays = None, set()

    async def start(self):
        self._server = await asyncio.start_server(self._accept, "127.0.0.1", 0)
        self.url = f"http://127.0.0.1:{self._server.sockets[0].getsockname()[1]}"

    async def close(self):
        """End all connections at once, as the death of a process does."""
        self._server.close()
        for relay in self._relays:
            relay.cancel()
        await asyncio.gather(*self._relays, return_exceptions=True)

    def _accept(self, reader, writer):
        self._relays.add(relay := asyncio.create_task(self._relay(reader, writer)))
        relay.add_done_callback(lambda _: writer.transport.abort())

    async def _relay(self, reader, writer):
        await self._hang_if_cut()
        from_node, to_node = await asyncio.open_connection(self.target.host, self.target.port)
        try:
            await asyncio.gather(self._copy(reader, to_node), self._copy(from_node, writer, is_delayed=True))
        finally:
            to_node.transport.abort()

    async def _copy(self, reader, writer, *, is_delayed=False):
        with suppress(ConnectionError):
            while piece := await reader.read(self.piece_bytes):
                await asyncio.sleep(self.delay_s if is_delayed else 0)
                await self._hang_if_cut()
                writer.write(piece)
        await self._hang_if_cut()
        writer.close()

    async def _hang_if_cut(self):
        await until(lambda: not self.is_cut, 3600, every_s=1)


class Zones:
    """The nodes, and the links to those of the shield."""

    def __init__(self, running):
        self.running, self.links = running, {f"{SHIELD}-{number}": Link() for number in range(2)}
        self.shield, self.others = [], []

    @property
    def all(self):
        return self.others + self.shield

    async def start(self, in_shield=None, **settings):
        for zone in ZONES:
            for name in (f"{zone}-0", f"{zone}-1"):
                own = {"node__zone": zone, "cache__shield_zone": SHIELD, **settings}
                if link := self.links.get(name):
                    own |= {
                        "public__bind": str(link.target),
                        "public__advertise": link.url,
                        **(in_shield or {}),
                    }
                (self.shield if link else self.others).append(await self.running.start(name, **own))
        await joined(*self.all)
        await asyncio.sleep(2)  # until all know each other's load

    def set_links(self, **values):
        for link in self.links.values():
            vars(link).update(values)

    async def kill_shield(self):
        await asyncio.gather(
            *(link.close() for link in self.links.values()), *map(self.running.crash, self.links)
        )

    def total(self, counter):
        return sum(getattr(node.cache.counters, counter) for node in self.others)


@pytest.fixture
async def zones(running):
    made = Zones(running)
    async with AsyncExitStack() as stack:
        for link in made.links.values():
            await link.start()
            stack.push_async_callback(link.close)
        yield made


class Live:
    """A live stream with blocking reloads, as the origin's handler."""

    def __init__(self, origin):
        self._started_at, self._origin = time.monotonic() - 3 * SEGMENT_S, origin
        origin.otherwise = self._segment
        origin.on(PLAYLIST, self._playlist)

    @property
    def newest(self):
        return int((time.monotonic() - self._started_at) // SEGMENT_S)

    def published_at(self, number):
        return self._started_at + number * SEGMENT_S

    def requests(self, numbers):
        """How many requests the origin got for each of these segments."""
        return [self._origin.counts[f"/live/v360/{number}.m4s"] for number in numbers]

    async def _playlist(self, request):
        await asyncio.sleep(
            max(0, self.published_at(int(request.query.get("_HLS_msn", 0))) + 0.001 - time.monotonic())
        )
        first = self.newest - 2
        head = f"#EXTM3U\n#EXT-X-TARGETDURATION:{SEGMENT_S}\n#EXT-X-MEDIA-SEQUENCE:{first}\n"
        return web.Response(
            text=head + "".join(f"#EXTINF:2,\n{first + one}.m4s\n" for one in range(3)), headers=CACHED
        )

    async def _segment(self, _):
        return web.Response(body=MEDIA, headers=CACHED)

    async def play(self, http, node, numbers, *, is_blocking=False):
        """Play some segments; returns the seconds from the publication of each until it had arrived."""
        delays_s = []
        for number in numbers:
            playlist = PLAYLIST + (f"?_HLS_msn={number}" if is_blocking else "")
            while int((await get(http, node, playlist)).body.split()[-1].removesuffix(b".m4s")) < number:
                await asyncio.sleep(0.25)
            assert (await get(http, node, f"/live/v360/{number}.m4s")).body == MEDIA
            delays_s.append(time.monotonic() - self.published_at(number))
        return delays_s

    async def play_at(self, http, nodes, count, **how):
        """Play the next segments at each node; returns their numbers, and the longest delay of each."""
        numbers = range(self.newest + 1, self.newest + 1 + count)
        delays_s = await asyncio.gather(*(self.play(http, node, numbers, **how) for node in nodes))
        return numbers, list(map(max, zip(*delays_s, strict=True)))


async def get(http, node, path, **fields):
    answer = await fetch(http, node.member.public + path, headers=fields)
    assert answer.status in (200, 206), answer.body
    return answer


def owner_of(nodes, path):
    return max(nodes, key=lambda node: score(path, node.member.name))


@pytest.mark.nightly(but="west")
@pytest.mark.parametrize(("shield_zone", "requests"), [(SHIELD, 1), ("", 3), ("unknown", 3)])
async def test_origin_gets_one_request_per_segment(zones, origin, http, shield_zone, requests):
    await zones.start(cache__shield_zone=shield_zone)
    zones.set_links(delay_s=0.03)
    live = Live(origin)
    numbers, delays_s = await live.play_at(http, zones.all * 2, 6)
    assert live.requests(numbers) == [requests] * 6
    assert max(delays_s) < SEGMENT_S / 2 + 0.5  # a playlist gets no older by passing through more nodes
    assert bool(zones.total("shield_bypasses")) is (shield_zone == "unknown")
    assert bool(zones.total("shield_fills")) is (shield_zone == SHIELD)


@pytest.mark.nightly
async def test_blocking_reloads_share_one_request(zones, origin, http):
    await zones.start()
    _, delays_s = await Live(origin).play_at(http, zones.all, 5, is_blocking=True)
    assert origin.counts[PLAYLIST] == 5
    assert max(delays_s) < 0.1


async def test_shield_needs_no_capacity_for_viewers(zones, origin, http):
    await zones.start(in_shield={"node__capacity": "0"})
    origin.serve(SEGMENT, MEDIA, CACHED)
    for node in zones.all:
        await get(http, node, SEGMENT)
    assert origin.counts[SEGMENT] == 1
    assert "edge_cache_shield_fills_total 1.0" in await metric_lines(
        http, owner_of(zones.others[:2], SEGMENT)
    )


@pytest.mark.sim
@pytest.mark.nightly(but="killed-False")
@pytest.mark.parametrize("is_blocking", [False, True])
@pytest.mark.parametrize("fault", ["killed", "cut off", "hangs", "slow", "thin link"])
async def test_viewers_do_not_stall_when_the_shield_fails(zones, origin, http, fault, is_blocking):
    """Players begin three segments from the end, so they need a segment two durations after its publication."""
    await zones.start()
    live = Live(origin)
    await live.play_at(http, zones.others, 3, is_blocking=is_blocking)
    playing = asyncio.create_task(live.play_at(http, zones.others, 12, is_blocking=is_blocking))
    await asyncio.sleep(SEGMENT_S + 0.5)
    zones.set_links(is_cut=fault in ("cut off", "hangs"))
    if fault == "killed":
        await zones.kill_shield()
    elif fault == "cut off":
        await asyncio.gather(*map(zones.running.crash, zones.links))
    elif fault == "slow":
        zones.set_links(delay_s=3)
    elif fault == "thin link":  # a segment would take 5 s
        zones.set_links(delay_s=0.1, piece_bytes=2000)
    numbers, delays_s = await playing
    assert max(delays_s) < (SEGMENT_S if fault == "killed" else 2 * SEGMENT_S)
    assert mean(live.requests(numbers)) <= (2 if fault in ("killed", "cut off") else 3)  # one per zone
    assert zones.total("shield_bypasses")


@pytest.mark.nightly
@pytest.mark.sim
async def test_other_node_of_the_shield_takes_over_and_zones_return(zones, origin, http):
    await zones.start(origin__pause_max_s="2")
    live = Live(origin)
    await zones.running.crash("west-0")
    await live.play_at(http, zones.others, 3)
    assert live.requests((await live.play_at(http, zones.others, 5))[0]) == [1] * 5
    zones.set_links(is_cut=True)
    assert min(live.requests((await live.play_at(http, zones.others, 5))[0])) >= 2
    zones.set_links(is_cut=False)
    await asyncio.sleep(12)  # until any request may try the shield
    await live.play_at(http, zones.others, 5)
    assert live.requests((await live.play_at(http, zones.others, 5))[0]) == [1] * 5


@pytest.mark.nightly
async def test_zones_go_directly_if_the_shield_cannot_reach_the_origin(zones, origin, http):
    await zones.start(in_shield={"cache__origin": "http://127.0.0.1:1"})
    live = Live(origin)
    numbers, delays_s = await live.play_at(http, zones.all, 5)
    assert max(delays_s) < SEGMENT_S
    assert max(live.requests(numbers)) <= 2


@pytest.mark.nightly(but="True-url")
@pytest.mark.parametrize("soft", [False, True], ids=["hard", "soft"])
@pytest.mark.parametrize(("what", "value"), [("url", SEGMENT), ("prefix", "/vod/"), ("tag", "match-7")])
@pytest.mark.parametrize("shield_is_late", [False, True])
async def test_purged_object_does_not_return_from_the_shield(
    zones, origin, http, *, what, value, soft, shield_is_late
):
    await zones.start()
    origin.serve(SEGMENT, b"wrong", CACHED | {"ETag": '"1"'})
    for node in zones.all:
        await get(http, node, SEGMENT)
    origin.serve(SEGMENT, b"corrected", CACHED | {"ETag": '"2"'})
    if not shield_is_late:
        await zones.others[0].events.create_purge({what: value, "soft": soft})
        await until(lambda: all(node.cache.counters.purges for node in zones.all))
        await asyncio.sleep(0.1)
    for node in zones.others:
        if shield_is_late:
            node.cache.purge(Purge(what, value, soft))
        assert (await get(http, node, SEGMENT)).body == b"corrected"
    if not shield_is_late:
        assert origin.counts[SEGMENT] == 2
    shield = owner_of(zones.shield, SEGMENT).cache
    assert (shield.counters.purges == 0) is shield_is_late
    assert shield.store.peek(SEGMENT).body == b"corrected"


async def test_copy_from_just_before_a_purge_does_not_seem_newer_after_a_long_way(zones, origin, http):
    await zones.start()
    origin.serve(SEGMENT, b"wrong", CACHED)
    await get(http, zones.shield[0], SEGMENT)
    origin.serve(SEGMENT, b"corrected", CACHED)
    await asyncio.sleep(0.05)
    zones.set_links(delay_s=0.2)
    node = owner_of(zones.others[:2], SEGMENT)
    node.cache.purge(Purge("url", SEGMENT))
    assert (await get(http, node, SEGMENT)).body == b"corrected"


async def test_origin_sends_each_slice_of_a_large_file_once(zones, origin, http):
    await zones.start()
    origin.on(FILM, film := LargeFile(40 * MIB))
    for node in zones.all:
        answer = await get(http, node, FILM, Range=f"bytes={5 * MIB}-{7 * MIB}")
        assert answer.body == film.body[5 * MIB : 7 * MIB + 1]
    assert set(Counter(film.ranges).values()) == {1}
    assert film.sent_bytes <= 4 * MIB + 1


async def test_prefetches_and_monsoon_mode_use_the_shield(zones, origin, http):
    await zones.start()
    for path in (SEGMENT, "/vod/8.m4s"):
        origin.serve(path, MEDIA, CACHED)
    await asyncio.gather(*(node.cache.prewarm(SEGMENT) for node in zones.all))
    zones.others[0].monsoon.order_override({"scope": "zone", "name": "north", "level": 2})
    await until(lambda: all(node.monsoon.level == 2 for node in zones.others[:2]))
    await asyncio.gather(*(get(http, node, "/vod/8.m4s") for node in zones.all))
    assert origin.counts == {SEGMENT: 1, "/vod/8.m4s": 1}


@pytest.mark.parametrize(
    ("fields", "requests"), [({"Cache-Control": "private"}, 12), ({"Vary": "X-Viewer"}, 2)]
)
async def test_viewers_get_their_own_responses(zones, origin, http, tmp_path, fields, requests):
    async def answer(request):
        await asyncio.sleep(0.01)
        return web.Response(text=request.headers["X-Viewer"], headers=CACHED | fields)

    (tmp_path / "services.toml").write_text('[[services]]\nname = "all"\nforward_headers = ["X-Viewer"]')
    await zones.start(cache__services_file=str(tmp_path / "services.toml"))
    origin.on(SEGMENT, answer)
    asked = [(node, viewer) for node in zones.all for viewer in ("asha", "ravi")]
    answers = await asyncio.gather(*(get(http, node, SEGMENT, **{"X-Viewer": name}) for node, name in asked))
    assert [one.body.decode() for one in answers] == [name for _, name in asked]
    assert origin.counts[SEGMENT] == requests


async def test_zones_that_take_each_other_for_the_shield_do_not_wait_for_each_other(running, origin, http):
    nodes = [
        await running.start(zone, cache__shield_zone=other) for zone, other in pairwise((*ZONES, ZONES[0]))
    ]
    await joined(*nodes)
    _, delays_s = await Live(origin).play_at(http, nodes, 5, is_blocking=True)
    assert max(delays_s) < SEGMENT_S


def test_shield_needs_fills_from_other_nodes():
    with pytest.raises(ConfigError, match=r"cache\.shield_zone.*cache\.peer_fill"):
        load(Source.flags({"node.name": "a", "cache.shield_zone": SHIELD, "cache.peer_fill": "false"}))


async def test_new_copy_from_a_slow_origin_is_accepted_right_after_a_purge(running, origin, http):
    """Otherwise all nodes would ask the origin for a popular object at once."""
    nodes = await running.start_nodes("a", "b", "c", node__zone="west")
    await until(lambda: all(one.load for node in nodes for one in node.gossip.view().nodes))
    await asyncio.sleep(1)
    release = origin.hold(SEGMENT)
    for node in nodes:
        node.cache.purge(Purge("url", SEGMENT))
    await asyncio.sleep(0.01)
    viewers = asyncio.gather(*(fetch(http, node.member.public + SEGMENT) for node in nodes))
    await asyncio.sleep(0.1)
    release.set()
    assert [one.status for one in await viewers] == [200] * 3
    assert sum(node.cache.counters.peer_fills for node in nodes) == 2
