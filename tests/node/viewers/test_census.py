"""Running nodes count the viewers of each stream once, wherever their requests arrive."""

import asyncio
import random
import time
import uuid
from collections import Counter
from contextlib import suppress
from urllib.parse import urljoin

import aiohttp
import pytest
from aiohttp import web

from http_client import metric_value
from public.signing.signer import Signer

SEGMENT_S = 2
AUDIENCE = {"/final/main.m3u8": 7, "/news/main.m3u8": 3, "/studio/main.m3u8": 1}
MAIN = """#EXTM3U
#EXT-X-MEDIA:TYPE=AUDIO,GROUP-ID="a",NAME="en",URI="audio/list.m3u8"
#EXT-X-STREAM-INF:BANDWIDTH=200000,AUDIO="a"
low/list.m3u8
#EXT-X-STREAM-INF:BANDWIDTH=400000,AUDIO="a"
high/list.m3u8
"""


@pytest.fixture
def origin(origin):
    async def answer(request):
        if request.path.endswith("main.m3u8"):
            return web.Response(text=MAIN)
        if request.path.endswith(".ts"):
            return web.Response(body=bytes(20_000))
        first = int(time.time() / SEGMENT_S) - 5
        head = f"#EXTM3U\n#EXT-X-TARGETDURATION:{SEGMENT_S}\n#EXT-X-MEDIA-SEQUENCE:{first}\n"
        return web.Response(text=head + "".join(f"#EXTINF:{SEGMENT_S},\n{first + n}.ts\n" for n in range(6)))

    origin.otherwise = answer
    return origin


class Scene:
    """Nodes and simple players, behind a mock of a proxy that sends each request to any node."""

    def __init__(self, running, http):
        self.running, self.http = running, http
        self.players, self.usages, self.received = [], [], Counter()
        self.upstreams = {}
        self.choose = lambda _path: random.choice(list(self.upstreams))

    async def start(self, *names, **settings):
        for name in names:
            node = await self.running.start(name, node__zone="pune", **settings)
            node.serving.census.on_usage = self.usages.append
            self.upstreams[name] = node.member.public
        await asyncio.sleep(1)

    async def get(self, path, headers):
        while True:
            with suppress(aiohttp.ClientError):
                async with self.http.get(
                    self.upstreams[self.choose(path)] + path, headers=headers
                ) as response:
                    return await response.read()

    async def watch(self, headers_of):
        for number, stream in enumerate(Counter(AUDIENCE).elements()):
            tracks = ("audio", "low" if number % 2 else "high")
            self.players.append(asyncio.create_task(self._play(stream, tracks, headers_of(number))))
        await asyncio.sleep(7 * SEGMENT_S)

    async def leave(self):
        for player in self.players:
            player.cancel()
        await asyncio.gather(*self.players, return_exceptions=True)

    async def viewers(self, name):
        async with self.http.get(self.running.nodes[name].member.admin + "/v1/view") as response:
            return (await response.json())["viewers"]

    async def metrics(self, name):
        async with self.http.get(self.running.nodes[name].member.admin + "/metrics") as response:
            return await response.text()

    async def assert_steady(self, name, for_s):
        for _ in range(for_s):
            viewers = await self.viewers(name)
            assert {row["stream"]: row["viewers"] for row in viewers["by_stream"]} == AUDIENCE
            assert viewers["watching"] == sum(AUDIENCE.values())
            await asyncio.sleep(1)

    async def _play(self, stream, tracks, headers):
        paths = [stream]
        number = int(time.time() / SEGMENT_S) - 2
        while True:
            paths += [f"{track}/{name}" for track in tracks for name in ("list.m3u8", f"{number}.ts")]
            for path in paths:
                body = await self.get(urljoin(stream, path), headers)
                self.received[stream] += len(body)
            paths = []
            number += 1
            await asyncio.sleep((number + 0.5) * SEGMENT_S - time.time())


@pytest.fixture
async def scene(running, http):
    scene = Scene(running, http)
    yield scene
    await scene.leave()


def with_session(number):
    return {"CMCD-Session": f'sid="viewer-{number}"'}


@pytest.mark.parametrize("headers_of", [with_session, lambda _: {}], ids=["sessions", "one name for all"])
async def test_count_is_steady_while_nodes_crash_return_and_restart(scene, running, headers_of):
    await scene.start("a", "b", "c")
    await scene.watch(headers_of)
    await scene.assert_steady("c", 2)
    del scene.upstreams["a"]  # the oldest, which asks the others
    await running.crash("a")
    await scene.assert_steady("c", 20)
    await scene.start("a")
    await scene.assert_steady("c", 8)
    del scene.upstreams["b"]
    await running.stop("b")
    await scene.start("b")
    await scene.assert_steady("a", 20)


async def test_usage_adds_up_to_what_viewers_have_watched_and_received(scene):
    await scene.start("a", "b")
    scene.choose = lambda path: "b" if path.endswith(".ts") else "a"
    began = time.time()
    await scene.watch(with_session)
    await asyncio.sleep(16 - time.time() % SEGMENT_S)  # no request is in flight then
    await scene.leave()
    watched_s = time.time() - began
    await asyncio.sleep(15)
    assert (await scene.viewers("b"))["by_stream"] == []
    for stream, viewers in AUDIENCE.items():
        counted_s = sum(
            (usage.end_s - usage.start_s) * usage.viewers.get(stream, 0) for usage in scene.usages
        )
        assert counted_s / viewers == pytest.approx(watched_s, abs=SEGMENT_S)
    assert sum(sum(usage.sent_bytes.values()) for usage in scene.usages) == scene.received.total()


async def test_node_that_sees_no_playlist_learns_the_streams_from_others(scene):
    await scene.start("a", "b", cache__peer_fill="false", prewarm__enabled="false")
    scene.choose = lambda path: "b" if path.endswith(".ts") else "a"
    await scene.watch(lambda _: {})
    await scene.assert_steady("b", 2)
    assert "" not in {stream for usage in scene.usages[-8:] for stream in usage.sent_bytes}


@pytest.mark.parametrize("headers_of", [with_session, lambda _: {}], ids=["sessions", "one name for all"])
async def test_bytes_count_for_a_stream_that_the_node_learns_only_later(scene, headers_of):
    await scene.start("a", "b", cache__peer_fill="false", prewarm__enabled="false")
    scene.choose = lambda path: "b" if path.endswith(".ts") else "a"
    await scene.watch(headers_of)
    await asyncio.sleep(4 - time.time() % SEGMENT_S)  # no request is in flight then
    await scene.leave()
    await asyncio.sleep(2)
    sent = Counter()
    for usage in scene.usages:
        sent.update(usage.sent_bytes)
    assert sent == scene.received


@pytest.mark.parametrize(("named", "expected"), [(50, (7, 3, 1)), (1, (7, 0, 4)), (0, (0, 0, 11))])
async def test_metrics_name_only_the_largest_streams(scene, named, expected):
    await scene.start("a", "b", admin__metrics_streams_max=str(named))
    await scene.watch(with_session)
    texts = [await scene.metrics(name) for name in "ab"]
    assert [metric_value(text, "edge_cluster_viewers") for text in texts] == [11, 11]
    assert "/studio/" not in texts[0]
    for stream, viewers in zip((*list(AUDIENCE)[:2], "other"), expected, strict=True):
        assert (f'stream="{stream}"' in texts[0]) == bool(viewers)
        if viewers:
            assert metric_value(texts[0], "edge_cluster_stream_viewers", stream=stream) == viewers
            assert sum(metric_value(text, "edge_stream_viewers", stream=stream) for text in texts) == viewers


async def test_player_that_retries_at_all_nodes_is_one_refused_viewer(scene, tmp_path):
    await scene.start(
        *"abc", signing__keys_file=str(Signer(tmp_path).file), signing__required_prefixes="/final/"
    )
    for _ in range(15):
        for player in range(5):
            await scene.get("/final/main.m3u8", {"User-Agent": str(player), **with_session(uuid.uuid4())})
        await asyncio.sleep(1)
    assert (await scene.viewers("b"))["refused"]["viewers"] == 5
    parts = [metric_value(await scene.metrics(name), "edge_viewers_refused") for name in "abc"]
    assert sum(parts) == pytest.approx(5)
