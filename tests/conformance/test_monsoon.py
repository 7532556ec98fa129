"""Each remedy of monsoon mode reaches the viewers whom its shortage touches, and no others."""

import asyncio
import itertools
from contextlib import asynccontextmanager, suppress
from dataclasses import replace

import pytest
from aiohttp import ClientError, web

from cache.fake_origin import ENDED_PLAYLIST
from edge.decide.origins import link as origin_link
from edge.decide.origins import outages
from edge.decide.overload.shortages import Side, Signals
from http_client import metric_lines
from nginx.site import caches_of, fills_of
from running_node import joined
from wait import until

QUICK = {"monsoon__dwell_s": "1", "monsoon__smoothing_s": "0.5"}
LADDER = b"""#EXTM3U
#EXT-X-STREAM-INF:BANDWIDTH=400000
low/index.m3u8
#EXT-X-STREAM-INF:BANDWIDTH=5000000
hd/index.m3u8
"""
BODY = bytes(range(256)) * 1000
KEPT = {"Cache-Control": "max-age=600"}


def publish(origin, folder, media):
    origin.serve(f"{folder}/main.m3u8", LADDER, KEPT)
    for name in ("low", "hd"):
        origin.serve(f"{folder}/{name}/index.m3u8", media, KEPT)


def live_playlist(target_s, first=0):
    segments = "".join(f"#EXTINF:{target_s},\n{number}.m4s\n" for number in range(first, first + 8))
    return f"#EXTM3U\n#EXT-X-TARGETDURATION:{target_s}\n{segments}".encode()


async def has_hd(subject, folder):
    """Whether new and running sessions can play the highest rendition, and are not asked to leave it."""
    main, media = [await subject.get(f"{folder}/{name}.m3u8") for name in ("main", "hd/index")]
    cap_kbps = int(media.headers.get("CMSD-Dynamic", "").partition("mb=")[2] or 5000)
    return b"hd/" in main.body and media.status == 200 and cap_kbps >= 5000


def shortages(subject):
    return {one["kind"]: one for one in subject.node.monsoon.status()["shortages"]}


class ThinLink:
    """Segments trickle from the origin to one node for as long as `is_thin`; others get them at once."""

    def __init__(self, origin, node):
        self.is_thin, self._node = True, node
        origin.otherwise = self._answer

    async def _answer(self, request):
        response = web.StreamResponse(headers={"Content-Length": str(len(BODY)), **KEPT})
        await response.prepare(request)
        sent, is_behind = 0, request.headers["Via"].endswith(self._node)
        try:
            while self.is_thin and is_behind and "/hd/" in request.path:
                await response.write(BODY[sent : sent + 1])
                sent += 1
                await asyncio.sleep(0.02)
            await response.write(BODY[sent:])
        except ConnectionError:
            pass  # the node has given up
        return response


@asynccontextmanager
async def repeating(work):
    """Call `work` with 0, 1, 2, … until the end of the context, without waiting for its responses."""

    async def repeat():
        async with asyncio.TaskGroup() as group:
            for number in itertools.count():
                group.create_task(send(number))
                await asyncio.sleep(0.15)

    async def send(number):
        with suppress(ClientError):  # the node may abort a segment
            await work(number)

    task = asyncio.create_task(repeat())
    try:
        yield
    finally:
        task.cancel()
        await asyncio.wait([task])


@pytest.mark.nightly(but="embedded")
@pytest.mark.parametrize("settings", [QUICK])
async def test_failing_origin_changes_nothing_for_what_is_cached_or_works(subject, origin, monkeypatch):
    monkeypatch.setattr(outages, "WINDOW_S", 3.0)
    publish(origin, "/film", ENDED_PLAYLIST)
    assert await has_hd(subject, "/film")
    origin.serve("/off/main.m3u8", ENDED_PLAYLIST, {"Cache-Control": "no-cache"})
    await subject.get("/off/main.m3u8")  # a URL that has never worked may be one viewer's mistake
    origin.serve("/off/main.m3u8", status=503)
    remedies, key_of = subject.node.cache.remedies, subject.node.cache.services.key_of
    async with repeating(lambda _: subject.get("/off/main.m3u8")):
        await until(lambda: subject.node.monsoon.level == 2)  # no other stream needs fills
        assert await has_hd(subject, "/film")
        async with repeating(lambda number: subject.get(f"/on/{number}.m4s")):
            await until(lambda: subject.node.monsoon.level < 2)
            assert shortages(subject)["origin"]["whom"] == "viewers of /off/main.m3u8"
            assert [remedies.stale_policy(key_of(one)).stale_s for one in ("/off/main.m3u8", "/on/1.ts")] == [
                900,
                0,
            ]
            assert 'edge_monsoon_shortage{kind="origin",service_name=""} 1.0' in await metric_lines(
                subject.http, subject.node
            )


@pytest.mark.nightly(but="embedded")
@pytest.mark.parametrize("settings", [QUICK])
async def test_partition_caps_nobody(subject, origin, monkeypatch):
    """The signal is a mock; tests/netns has real partitions."""
    publish(origin, "/film", ENDED_PLAYLIST)
    collect = Signals.with_cluster
    monkeypatch.setattr(Signals, "with_cluster", lambda *given: replace(collect(*given), side=Side.MINORITY))
    await until(lambda: subject.node.monsoon.level == 2)
    assert list(shortages(subject)) == ["partition"]
    assert subject.node.gossip.backup.wide
    assert await has_hd(subject, "/film")


@pytest.mark.parametrize("settings", [QUICK])
@pytest.mark.parametrize(
    "signals", [{"lag_s": 5.0}, {"node_load": 2.0, "side": Side.MINORITY}], ids=["lag", "load"]
)
async def test_overloaded_node_serves_those_who_watch_a_film(subject, origin, monkeypatch, signals):
    publish(origin, "/film", ENDED_PLAYLIST)
    origin.serve("/film/hd/7.m4s", BODY)
    assert await has_hd(subject, "/film")
    collect = Signals.with_cluster
    monkeypatch.setattr(Signals, "with_cluster", lambda *given: replace(collect(*given), **signals))
    await until(lambda: subject.node.monsoon.level == 4)
    assert (await subject.get("/film/hd/7.m4s")).body == BODY
    assert await has_hd(subject, "/film")


@pytest.mark.nightly(but="embedded")
@pytest.mark.parametrize("settings", [QUICK])
async def test_slow_segment_is_completed_by_way_of_another_zone(subject, origin, running):
    node, links = subject.node, subject.node.monsoon.links
    await joined(node, await running.start("delhi"))
    await until(lambda: all(one.takes_viewers for one in node.gossip.view().nodes))
    publish(origin, "/tv", live_playlist(4))
    link = ThinLink(origin, node.member.name)
    assert await has_hd(subject, "/tv")
    assert (await subject.get("/tv/hd/0.m4s")).body == BODY
    await until(lambda: links.detours == 1)
    second = await subject.get("/tv/hd/1.m4s")
    assert (second.body, '"delhi"' in second.headers["Cache-Status"]) == (BODY, True)
    await until(lambda: "link" in shortages(subject))
    assert shortages(subject)["link"]["remedy"] == "media come by way of other zones"
    assert await has_hd(subject, "/tv")
    link.is_thin = False

    async def watch(number):
        """A new segment is listed, and a viewer requests it."""
        origin.serve(f"/tv/hd/{number}.m3u8", live_playlist(4, 10 + number))
        await subject.get(f"/tv/hd/{number}.m3u8")
        await subject.get(f"/tv/hd/{17 + number}.m4s")

    async with repeating(watch):
        await until(lambda: not links.prefers_detour(""))


@pytest.mark.parametrize("settings", [QUICK])
async def test_rendition_that_does_not_fit_is_withdrawn_and_returns(subject, origin, monkeypatch):
    for folder in ("/tv", "/news"):
        publish(origin, folder, live_playlist(1))
        origin.serve(f"{folder}/hd/index.m3u8", live_playlist(1), {"Cache-Control": "max-age=1"})
        assert await has_hd(subject, folder)
    ThinLink(origin, subject.node.member.name)
    overload, restore = subject.node.serving.overload, origin_link._Backoff.pause_s
    monkeypatch.setattr(origin_link._Backoff, "pause_s", 1000)  # until the test has seen it
    async with repeating(lambda number: subject.get(f"/tv/hd/{number % 8}.m4s")):
        await until(lambda: overload.caps.withdrawn == {"/tv/hd/index.m3u8"})
    await until(lambda: not fills_of(caches_of(subject.node)))  # its segments use the link no longer

    async def is_refused():
        return (await subject.get("/tv/hd/index.m3u8")).status == 404

    await until(is_refused)
    assert b"hd/" not in (await subject.get("/tv/main.m3u8", User_Agent="new")).body
    assert (await subject.get("/tv/low/7.m4s")).body == BODY
    assert await has_hd(subject, "/news")
    assert not (await subject.node.cache.prewarm("/tv/low/2.m4s")).status
    monkeypatch.setattr(origin_link._Backoff, "pause_s", restore)
    await until(lambda: has_hd(subject, "/tv"))
