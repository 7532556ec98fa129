"""What origins in the field do: they start slowly, lag, refuse what is not written yet, and hold requests."""

import asyncio
from email.utils import formatdate

import pytest
from aiohttp import web

from cache.fake_origin import ENDED_PLAYLIST, MEDIA_PLAYLIST, PLAYLIST, SEGMENT, PretendOrigin
from edge.config.cache import DEFAULT_ORIGIN
from nginx.site import reported
from wait import until

KEPT = {"Cache-Control": "max-age=60"}
MPD = b'<MPD type="dynamic" maxSegmentDuration="PT6S"><SegmentTemplate media="$Number$.m4s"/></MPD>'
LOW_LATENCY = MEDIA_PLAYLIST.replace(b"DURATION:2", b"DURATION:10\n#EXT-X-MEDIA-SEQUENCE:7") + (
    b'#EXT-X-PART:DURATION=0.2,URI="8.0.m4s"\n#EXT-X-PRELOAD-HINT:TYPE=PART,URI="8.1.m4s"\n'
)


@pytest.mark.nightly(but="embedded")
@pytest.mark.parametrize("settings", [{"cache__fill_timeout_s": "50"}])
async def test_the_first_byte_may_take_longer_than_a_pause(subject, origin):
    release = origin.hold(SEGMENT, b"media")
    viewer = asyncio.create_task(subject.get(SEGMENT))
    await origin.arrivals(SEGMENT)
    await asyncio.sleep(subject.node.cache.origins.settings.read_timeout_s + 0.2)
    release.set()
    assert ((await viewer).body, origin.counts[SEGMENT]) == (b"media", 1)


async def test_a_change_within_the_second_of_last_modified_is_noticed(subject, origin):
    date, bodies = formatdate(usegmt=True), [ENDED_PLAYLIST, MEDIA_PLAYLIST]

    async def file(request):
        fields = {"Last-Modified": date, "Date": date}
        if "If-Modified-Since" in request.headers:
            return web.Response(status=304, headers=fields)
        return web.Response(body=bodies.pop() if len(bodies) > 1 else bodies[0], headers=fields)

    async def has_ended():
        return (await subject.get(PLAYLIST, If_Modified_Since=date)).body == ENDED_PLAYLIST

    origin.on(PLAYLIST, file)
    assert (await subject.get(PLAYLIST)).body == MEDIA_PLAYLIST
    await until(has_ended, every_s=0.2)


@pytest.mark.nightly(but="embedded")
@pytest.mark.parametrize("status", [403, 404])
@pytest.mark.parametrize(
    ("playlist", "body"), [(PLAYLIST, LOW_LATENCY), ("/live/main.mpd", MPD)], ids=["HLS", "DASH"]
)
async def test_an_early_request_waits_for_its_segment(subject, origin, status, playlist, body):
    answers = iter([status, 200])

    async def segment(_):
        return web.Response(status=next(answers), body=b"media", headers=KEPT)

    origin.serve(playlist, body)
    origin.on("/live/v240/8.m4s", segment)
    await subject.get(playlist)
    answers_to_viewers = await asyncio.gather(*(subject.get("/live/v240/8.m4s") for _ in range(10)))
    assert {one.status for one in answers_to_viewers} == {200}


async def test_a_429_keeps_the_stale_copy(subject, origin):
    origin.serve("/a.png", b"picture", {"Cache-Control": "max-age=0"})
    await subject.get("/a.png")
    for status in (429, 503):
        origin.serve("/a.png", status=status)
        assert (await subject.get("/a.png")).body == b"picture"
    origin.serve("/b.png", status=429)
    assert (await subject.get("/b.png")).status == 429


@pytest.mark.parametrize("settings", [{"cache__object_max_bytes": "512KiB"}])
@pytest.mark.parametrize("fields", [{}, {"Range": "bytes=0-"}], ids=["whole", "as a range"])
async def test_a_chunked_body_above_the_size_limit_arrives(subject, origin, fields):
    piece, joined = bytes(range(256)) * 256, asyncio.Event()

    async def chunked(request):
        await joined.wait()
        response = web.StreamResponse(headers=KEPT)
        await response.prepare(request)
        for _ in range(64):
            await response.write(piece)
        return response

    origin.on("/film.mp4", chunked)
    viewers = asyncio.gather(*(subject.get("/film.mp4", **fields) for _ in range(3)))
    await until(lambda: subject.node.cache.counters.collapsed == 2)
    joined.set()
    assert [one.body == piece * 64 for one in await viewers] == [True] * 3
    assert origin.counts["/film.mp4"] == 1


async def test_requests_for_personal_responses_do_not_wait_for_each_other(subject, origin):
    origin.serve("/1.key", b"key", {"Cache-Control": "private"})
    await subject.get("/1.key")
    release = origin.hold("/1.key", b"key", KEPT)
    viewers = asyncio.gather(*(subject.get("/1.key") for _ in range(5)))
    await origin.arrivals("/1.key", 6)
    release.set()
    await viewers
    assert (await subject.get("/1.key")).body == b"key"
    assert origin.counts["/1.key"] == 6  # a response for all is stored again


async def test_held_requests_keep_no_others_waiting(subject, origin):
    held = subject.node.cache.origins.settings.connections_max + 12
    release = origin.hold(PLAYLIST, MEDIA_PLAYLIST)
    origin.serve(SEGMENT, b"media")
    links = [await asyncio.open_connection(*subject.url[7:].split(":")) for _ in range(held)]
    for number, (_, writer) in enumerate(links):
        writer.write(f"GET {PLAYLIST}?_HLS_msn={number} HTTP/1.1\r\nHost: a\r\n\r\n".encode())
        await origin.arrivals(PLAYLIST, number + 1)
    assert (await subject.get(SEGMENT)).body == b"media"
    release.set()
    for reader, writer in links:
        assert b" 200 " in await reader.readline()
        writer.close()


async def test_one_blocking_reload_serves_all_players_of_parts(subject, origin):
    origin.serve("/live/v240/8.0.m4s", b"part", KEPT)
    origin.serve(PLAYLIST, LOW_LATENCY, {"Cache-Control": "no-cache"})
    await subject.get("/live/v240/8.0.m4s")
    for _ in range(5):
        answer = await subject.get(f"{PLAYLIST}?_HLS_msn=8&_HLS_part=0")
        assert (answer.body, answer.headers["Cache-Control"]) == (LOW_LATENCY, "no-cache")
    assert (origin.counts[PLAYLIST], origin.counts[SEGMENT]) == (1, 0)
    for _ in range(2):  # the origin has not waited for this one
        await subject.get(f"{PLAYLIST}?_HLS_msn=8&_HLS_part=1")
    assert origin.counts[PLAYLIST] == 3


async def test_the_503_of_a_blocking_reload_is_no_fault_of_the_origin(subject, origin):
    origin.serve(PLAYLIST, status=503)
    for number in range(10):
        assert (await subject.get(f"{PLAYLIST}?_HLS_msn={number}")).status == 503
    [state] = (await reported(subject.node)).cache.origins.pools[""].states
    assert (origin.counts[PLAYLIST], state.failures_by_reason) == (10, {})
    assert subject.node.cache.services.others.origin_errors == 0


async def test_a_miss_tells_the_age(subject, origin):
    origin.serve(SEGMENT, b"media", {**KEPT, "Age": "7"})
    assert int((await subject.get(SEGMENT)).headers["Age"]) >= 7


class TestTwoOrigins:
    @pytest.fixture
    async def second(self):
        made = PretendOrigin()
        await made.start()
        yield made
        await made.stop()

    @pytest.fixture
    def settings(self, origin, second):
        return {
            "cache__origin": DEFAULT_ORIGIN,
            "cache__origins": f"{origin.url};priority=1,{second.url};priority=2",
        }

    async def test_a_listed_segment_comes_from_the_origin_that_has_it(self, subject, origin, second):
        origin.serve(PLAYLIST, MEDIA_PLAYLIST)
        origin.serve(SEGMENT, status=404)
        second.serve(SEGMENT, b"media")
        await subject.get(PLAYLIST)
        assert (await subject.get(SEGMENT)).body == b"media"
        assert (await subject.get("/films/1.m4s")).status == 404
        assert set(second.counts) == {SEGMENT, PLAYLIST}  # to compare the numbers
