"""Encoders that fail while their web servers work. All kinds run side by side, as streams of their own."""

import asyncio
import time
from contextlib import asynccontextmanager

import pytest
from aiohttp import web

from edge.config.cache import DEFAULT_ORIGIN
from edge.nginx.workers.leases import MOMENT_S
from encoders.conftest import origins_of, packagers, watch  # noqa: F401
from encoders.half_written import KEPT, PAGE, listing
from encoders.moves import FAULTS
from encoders.packager import SEGMENT_S, Encoder, mpd_of
from wait import until

pytestmark = pytest.mark.parametrize("layout", ["one", "two equal", "two ranked"])


@pytest.fixture
def settings(layout, packagers):  # noqa: F811
    origins = origins_of(*packagers[: 1 if layout == "one" else 2], ranked=layout == "two ranked")
    return {"cache__origin": DEFAULT_ORIGIN, "cache__origins": origins}


class Streams:
    """The kinds of faults, each as a coroutine."""

    def __init__(self, subject, origins, start_viewer):
        self._subject, self._origins, self._watch = subject, origins, start_viewer

    async def playing(self, stream):
        """A viewer, and the origin that it watches."""
        viewer = self._watch(self._subject.url, stream)
        await until(lambda: len(viewer.sources) >= 2)
        return viewer, next(one for one in self._origins if one.name == viewer.sources[-1])

    def status(self, stream):
        return next(
            (one for one in self._subject.node.streams.status() if f"/{stream}/" in one["stream"]), {}
        )

    async def stands_still(self, form, reason):
        stream = f"{form}-{reason}"
        viewer, used = await self.playing(stream)
        FAULTS[reason](used.encoders[stream])
        status = await until(lambda: self.status(stream))
        assert (status["reason"], status["origin"]) == (reason, used.url)
        if len(self._origins) == 1:
            assert status["stuck"]
            used.encoders[stream].recover()
            await until(lambda: not self.status(stream))
            return
        await until(lambda: used.name not in viewer.sources[-2:])
        viewer.assert_undisturbed()

    async def has_own_numbers(self, form):
        """With one origin, its encoder restarts."""
        stream = f"{form}-numbers"
        viewer, used = await self.playing(stream)
        before = viewer.end
        if len(self._origins) > 1:
            used.encoders[stream].freeze()
        for one in (one for one in self._origins if one.encoders[stream].frozen_at > time.time()):
            one.encoders[stream].restart()
        await until(lambda: viewer.end < before - 50)
        seen = len(viewer.sources)
        await until(lambda: len(viewer.sources) > seen + 1)
        assert (viewer.went_back, used.name in viewer.sources[seen:]) == (1, len(self._origins) == 1)

    @asynccontextmanager
    async def answering(self, path, bodies):
        """All origins answer with the bodies that a function gives, for the number of the request."""
        asked = []

        async def answer(_):
            asked.append(None)
            return web.Response(body=bodies(len(asked) - 1))

        for one in self._origins:
            one.on(path, answer)
        yield asked

    async def is_truncated(self):
        encoder, path = Encoder(time.time() - 100), "/torn/main.mpd"
        async with self.answering(path, lambda n: mpd_of(encoder).encode()[: {1: 300, 3: 0}.get(n)]) as asked:
            while len(asked) < 5:
                assert (await self._subject.get(path)).body.endswith(b"</MPD>\n")
                await asyncio.sleep(0.2)

    async def goes_back(self):
        started_at, path, starts = time.time() - 100, "/two/main.mpd", []
        async with self.answering(
            path, lambda n: mpd_of(Encoder(started_at, lag_s=n % 2 * 3 * SEGMENT_S)).encode()
        ) as asked:
            while len(asked) < 5:
                starts.append(
                    int((await self._subject.get(path)).body.partition(b'<S t="')[2].split(b'"')[0])
                )
                await asyncio.sleep(0.2)
        assert starts == sorted(starts)

    async def is_written(self, stream, ahead, early):
        def serve(name, body, fields=None):
            for one in self._origins:
                one.serve(f"/{stream}/{name}", body, fields)

        async def get(name):
            return (await self._subject.get(f"/{stream}/{name}")).body

        async def is_listed():
            return await get("index.m3u8") == listing(10 + ahead)

        serve("index.m3u8", listing(10))
        await get("index.m3u8")
        serve(name := f"{10 + ahead}.m4s", early, KEPT)
        assert await get(name) != PAGE
        serve(name, b"whole", KEPT)
        serve("index.m3u8", listing(10 + ahead))
        await until(is_listed)
        await until(lambda: self._subject.node.backend.recorded)
        await asyncio.sleep(MOMENT_S if early == PAGE else 0)  # for so long, workers repeat a 404
        assert await get(name) == b"whole"


@pytest.mark.nightly(but="embedded-two ranked")
async def test_viewers_get_what_advances_and_is_whole(subject, layout, packagers, watch):  # noqa: F811
    streams = Streams(subject, packagers[: 1 if layout == "one" else 2], watch)
    async with asyncio.TaskGroup() as group:
        for form in ("hls", "dash"):
            group.create_task(streams.has_own_numbers(form))
        for form in ("hls", "dash") if layout == "one" else ("hls", "ll", "dash"):
            for reason in ("frozen", "gone"):
                group.create_task(streams.stands_still(form, reason))
        group.create_task(streams.is_truncated())
        group.create_task(streams.goes_back())
        for number, (ahead, early) in enumerate([(1, b"ha"), (2, b"ha"), (1, PAGE)]):
            group.create_task(streams.is_written(f"early-{number}", ahead, early))
