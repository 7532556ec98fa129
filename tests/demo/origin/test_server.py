"""The origin's HTTP server: headers, ranges, conditions, request counts and faults."""

import asyncio
import socket
from email.utils import parsedate_to_datetime

import m3u8
import pytest
from aiohttp.test_utils import TestClient, TestServer

from edge.demo.origin import server
from edge.demo.origin.server import Origin, OriginSettings, serve
from edge.model import Address, ConfigError

NOW_S = 1_795_235_001.5
NEWEST = int(NOW_S) // 2 - 1
SEGMENT = f"/live/v240/{NEWEST}.m4s"


class Clock:
    now_s = NOW_S

    def __call__(self):
        return self.now_s


@pytest.fixture
def clock():
    return Clock()


@pytest.fixture
async def client(library, clock):
    async with TestClient(TestServer(Origin(library, clock=clock).app())) as client:
        yield client


@pytest.mark.parametrize(
    ("path", "content_type", "cache_control"),
    [
        ("/live/main.m3u8", "application/vnd.apple.mpegurl", "public, max-age=60"),
        ("/live/v360/playlist.m3u8", "application/vnd.apple.mpegurl", "public, max-age=1"),
        ("/live/a-hi/init.mp4", "audio/mp4", "public, max-age=3600, immutable"),
        (SEGMENT, "video/mp4", "public, max-age=3600, immutable"),
    ],
)
async def test_headers(client, path, content_type, cache_control):
    response = await client.get(path)
    assert response.status == 200
    assert response.headers["Content-Type"] == content_type
    assert response.headers["Cache-Control"] == cache_control
    assert response.headers["Access-Control-Allow-Origin"] == "*"
    assert response.headers["Accept-Ranges"] == "bytes"
    assert response.headers["ETag"].startswith('"')  # strong, as ranges require
    assert parsedate_to_datetime(response.headers["Last-Modified"])
    head = await client.head(path)
    assert await head.read() == b""
    for name in ("Content-Length", "Content-Type", "Cache-Control", "ETag", "Last-Modified"):
        assert head.headers[name] == response.headers[name]


async def test_all_urls_in_the_playlists_are_served(client):
    main = m3u8.loads(await (await client.get("/live/main.m3u8")).text())
    for uri in [item.uri for item in (*main.playlists, *main.media)]:
        playlist = m3u8.loads(await (await client.get(f"/live/{uri}")).text())
        for name in ("init.mp4", *(segment.uri for segment in playlist.segments)):
            response = await client.get(f"/live/{uri.split('/')[0]}/{name}")
            assert response.status == 200, name
            assert len(await response.read()) == response.content_length


async def test_segment_is_available_from_its_end_for_ten_minutes(client, clock):
    published_s = 2 * (NEWEST + 1)
    response = await client.head(SEGMENT)
    assert parsedate_to_datetime(response.headers["Last-Modified"]).timestamp() == published_s
    kept_s = 20 + 600  # in the playlist and afterwards
    for now_s, status in (
        (published_s - 0.1, 404),
        (published_s, 200),
        (published_s + kept_s - 0.1, 200),
        (published_s + kept_s, 404),
    ):
        clock.now_s = now_s
        assert (await client.get(SEGMENT)).status == status, now_s - published_s


async def test_404_for_a_future_segment_is_cached_briefly(client):
    response = await client.get(f"/live/v240/{NEWEST + 1}.m4s")
    assert (response.status, response.headers["Cache-Control"]) == (404, "max-age=1")
    assert response.headers["Access-Control-Allow-Origin"] == "*"


@pytest.mark.parametrize("path", ["/live/v999/playlist.m3u8", f"/live/v999/{NEWEST}.m4s", "/live/x", "/"])
async def test_unknown_path_is_404(client, path):
    assert (await client.get(path)).status == 404


async def test_all_origins_send_the_same(library, client):
    async with TestClient(TestServer(Origin(library, clock=Clock()).app())) as other:
        for path in ("/live/v360/playlist.m3u8", SEGMENT, "/live/main.m3u8"):
            first, second = await client.get(path), await other.get(path)
            for name in ("ETag", "Last-Modified"):
                assert first.headers[name] == second.headers[name]
            assert await first.read() == await second.read()


@pytest.mark.parametrize(
    ("range_", "part"),
    [("bytes=0-99", slice(0, 100)), ("bytes=100-", slice(100, None)), ("bytes=-50", slice(-50, None))],
)
async def test_range(client, range_, part):
    body = await (await client.get(SEGMENT)).read()
    response = await client.get(SEGMENT, headers={"Range": range_})
    first, end, _ = part.indices(len(body))
    assert response.status == 206
    assert await response.read() == body[part]
    assert response.headers["Content-Range"] == f"bytes {first}-{end - 1}/{len(body)}"


async def test_range_after_the_end_is_416(client):
    response = await client.get(SEGMENT, headers={"Range": "bytes=9999999-"})
    size = (await client.head(SEGMENT)).headers["Content-Length"]
    assert (response.status, response.headers["Content-Range"]) == (416, f"bytes */{size}")


@pytest.mark.parametrize(
    "headers",
    [{"Range": range_} for range_ in ("bytes=5-2", "bytes=-", "lines=1-2", "bytes=0-1,4-5")]
    + [{"Range": "bytes=0-9", "If-Range": '"another"'}],
)
async def test_unusable_range_gets_the_whole_body(client, headers):
    response = await client.get(SEGMENT, headers=headers)
    assert response.status == 200
    assert len(await response.read()) == response.content_length


async def test_if_range_with_the_current_etag_gets_the_range(client):
    etag = (await client.head(SEGMENT)).headers["ETag"]
    assert (await client.get(SEGMENT, headers={"Range": "bytes=0-9", "If-Range": etag})).status == 206


async def test_conditional_requests(client):
    full = await client.get(SEGMENT)
    etag, date = full.headers["ETag"], full.headers["Last-Modified"]
    for condition in ({"If-None-Match": etag}, {"If-None-Match": "*"}, {"If-Modified-Since": date}):
        response = await client.get(SEGMENT, headers=condition)
        assert (response.status, await response.read()) == (304, b""), condition
        assert response.headers["ETag"] == etag
        assert response.headers["Cache-Control"] == full.headers["Cache-Control"]
    for condition in (
        {"If-None-Match": '"another"', "If-Modified-Since": date},  # the date is ignored
        {"If-Modified-Since": "Fri, 01 Jan 2021 00:00:00 GMT"},
    ):
        assert (await client.get(SEGMENT, headers=condition)).status == 200


async def test_media_requests_are_counted_by_path_and_cache(client):
    for path in (SEGMENT, "/live/main.m3u8", "/live/none.mp4"):
        await client.get(path)
    await client.get(SEGMENT, headers={"Via": "2 proxy, 1.1 pune"})
    paths = {SEGMENT: 2, "/live/main.m3u8": 1, "/live/none.mp4": 1}
    assert await (await client.get("/_origin/requests")).json() == {
        "total": 4,
        "paths": paths,
        "caches": {"": dict.fromkeys(paths, 1), "pune": {SEGMENT: 1}},
        "uncounted": 0,
    }


async def test_number_of_counted_paths_is_bounded(client, monkeypatch):
    monkeypatch.setattr(server, "PATHS_MAX", 2)
    for path in ("/live/a", "/live/b", "/live/c", "/live/a"):
        await client.get(path)
    counts = await (await client.get("/_origin/requests")).json()
    assert counts["paths"] == {"/live/a": 2, "/live/b": 1}
    assert (counts["total"], counts["uncounted"]) == (4, 1)


async def test_fault_ends_after_its_time_or_on_request(client, clock):
    async def set_fault(mode):
        assert (await client.post("/_origin/fault", json={"mode": mode, "for_s": 30})).status == 200

    await set_fault("down")
    response = await client.get(SEGMENT)
    assert (response.status, response.headers["Cache-Control"]) == (503, "no-store")
    assert (await client.get("/_origin/requests")).status == 200
    clock.now_s += 31
    assert (await client.get(SEGMENT)).status == 200
    await set_fault("down")
    await set_fault("ok")
    assert (await client.get(SEGMENT)).status == 200


async def test_frozen_encoder_repeats_its_last_playlist_and_has_no_later_segment(client, clock):
    async def read_playlist():
        response = await client.get("/live/v240/playlist.m3u8")
        assert response.status == 200
        return await response.text(), response.headers["ETag"], response.headers["Last-Modified"]

    last = await read_playlist()
    newest = int(last[0].split()[-1].removesuffix(".m4s"))
    for _ in range(3):  # a repeated request extends the fault
        await client.post("/_origin/fault", json={"mode": "frozen", "for_s": 30})
        clock.now_s += 20
        assert await read_playlist() == last
    assert (await client.get(f"/live/v240/{newest}.m4s")).status == 200
    assert (await client.get(f"/live/v240/{newest + 1}.m4s")).status == 404
    clock.now_s += 20
    assert (await read_playlist())[0].endswith(f"\n{newest + 40}.m4s\n")
    assert (await client.get(f"/live/v240/{newest + 1}.m4s")).status == 200


async def test_stream_that_is_gone_has_no_file(client):
    await client.post("/_origin/fault", json={"mode": "gone", "for_s": 30})
    for path in ("/live/main.m3u8", "/live/v240/playlist.m3u8", "/live/v240/init.mp4", SEGMENT):
        assert (await client.get(path)).status == 404


async def test_slow_origin_responds_late(client, monkeypatch):
    monkeypatch.setattr(server, "SLOW_S", 0.1)
    await client.post("/_origin/fault", json={"mode": "slow", "for_s": 30})
    begin = asyncio.get_running_loop().time()
    assert (await client.get(SEGMENT)).status == 200
    assert asyncio.get_running_loop().time() - begin >= 0.1


@pytest.mark.parametrize(
    "fault",
    [{}, [], {"mode": "up", "for_s": 1}, {"mode": "down", "for_s": -1}, {"mode": "down", "for_s": 1e9}],
)
async def test_invalid_fault_is_refused(client, fault):
    assert (await client.post("/_origin/fault", json=fault)).status == 400
    assert (await client.get(SEGMENT)).status == 200


async def test_other_sites_cannot_set_faults(client):
    """Browsers send text/plain to other sites without asking, but JSON only after a preflight, which is not allowed."""
    text = '{"mode": "down", "for_s": 30}'
    response = await client.post("/_origin/fault", data=text, headers={"Content-Type": "text/plain"})
    assert response.status == 415
    assert "Access-Control-Allow-Origin" not in (await client.options("/_origin/fault")).headers


async def test_serve_reports_its_port_and_stops(http):
    stop, ready = asyncio.Event(), asyncio.get_running_loop().create_future()
    task = asyncio.create_task(serve(OriginSettings(Address("127.0.0.1", 0)), stop, ready.set_result))
    address = await asyncio.wait_for(ready, 5)
    async with http.get(f"http://{address}/live/main.m3u8") as response:
        assert response.status == 200
    stop.set()
    await asyncio.wait_for(task, 5)


async def test_port_in_use_is_reported():
    with socket.create_server(("127.0.0.1", 0)) as used:
        address = Address(*used.getsockname())
        with pytest.raises(ConfigError, match=str(address)):
            await serve(OriginSettings(address), asyncio.Event(), lambda _: None)
