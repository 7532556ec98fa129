"""Several workers fill, each for its folders, and act as one cache."""

import asyncio
import http.client
import itertools
import os
import pickle
import signal
import subprocess
import sys
import time
from contextlib import asynccontextmanager, closing
from urllib.parse import unquote

import pytest

from cache.fake_origin import SEGMENT
from cache.tap import Tap
from conformance.zone import started_zone
from edge.cache.purge import Purge
from edge.config import TOKEN_FIELD
from edge.http.response import text_response
from edge.nginx.folders import worker_of
from edge.nginx.workers import pool
from edge.nginx.workers.channel import Channel
from edge.public.shedding import LoadShedder
from loadtest.load.nodes.program import flags_of
from needs import needs
from nginx.conftest import MEDIA
from nginx.site import (
    MPD,
    Site,
    cached_files,
    caches_of,
    flags_seen,
    nodes_for_viewers,
    only_file,
    reported,
    signing,
    total,
    workers_of,
)
from public.signing.signer import Signer
from public.stream import HLS, MAIN, MULTIVARIANT
from tracing.conftest import collector  # noqa: F401
from wait import PATIENCE_S, until

pytestmark = [pytest.mark.integration, needs("nginx")]

WORKERS = 3
SETTINGS = {"node__workers": str(WORKERS), "routing__trusted_proxies": "127.0.0.1"}


def folder_of(worker, below="/live"):
    folders = (f"{below}/{number}" for number in itertools.count())
    return next(one for one in folders if worker_of(f"{one}/", WORKERS) == worker)


SEGMENTS = [f"{folder_of(worker)}/7.m4s" for worker in range(WORKERS)]
# A playlist whose segments have another worker.
INDEX, BELOW = f"{folder_of(0)}/index.m3u8", folder_of(1, folder_of(0))


@pytest.fixture
async def site(origin, http, tmp_path):
    site = Site(tmp_path / "shared", origin.url, http, **SETTINGS)
    for path in SEGMENTS:
        origin.serve(path, b"old", MEDIA)
    await site.start_nginx()
    yield site
    await site.stop_nginx()


def publish(origin, number, end=""):
    text = f"#EXTM3U\n#EXT-X-TARGETDURATION:20\n#EXT-X-MEDIA-SEQUENCE:{number}\n#EXTINF:20,\n{BELOW}/{number}.m4s\n"
    origin.serve(INDEX, (text + end).encode(), HLS | {"Cache-Control": "no-cache"})


async def many_viewers(site, path, count=12):
    return await asyncio.gather(*(site.get(path, X_Forwarded_For=f"10.0.0.{one}") for one in range(count)))


async def purged(node, purge):
    node.backend.purge(purge)
    await until(lambda: node.backend.recorded)


async def test_nginx_sends_each_miss_to_the_worker_of_its_folder_and_none_to_the_main_process(
    site, running, origin
):
    node = await site.start_node(running)
    node._server.answer = node._server.ask = None
    paths = [f"/{name}/{number}/7.m4s" for name in ("vod", "caf%C3%A9", "a%20b") for number in range(8)]
    for path in paths:
        origin.serve(unquote(path), b"media", MEDIA)
        assert (await site.get(f"/v1/route/edge-node=pune{path}")).body == b"media"
    assert total(await reported(node), "worker_relayed") == 0
    held = [len(cache.store.memory) for cache in caches_of(node)]
    assert (sum(held), all(held), node.cache.counters.fills) == (len(paths), True, len(paths))
    assert node.cache.figures().tiers[0].objects == len(paths)


async def test_workers_edit_the_playlists_of_new_sessions_without_showing_them_to_the_main_process(
    site, running, origin, monkeypatch
):
    sent = []

    def record(channel, message, send=Channel.send):
        if channel.takes_turns:  # it is not one between workers
            sent.append(pickle.dumps(message))
        send(channel, message)

    monkeypatch.setattr(Channel, "send", record)
    site.settings |= {"steering__enabled": "true", "steering__shards": "1", "monsoon__ladder_kbps": "800"}
    origin.serve(MAIN, MULTIVARIANT, HLS)
    origin.serve("/live/main.mpd", MPD, {"Cache-Control": "max-age=1"})
    node = await site.start_node(running)
    node.monsoon.order_override({"level": 1})
    await until(lambda: node.serving.overload.caps.zone_kbps)
    for hls in await many_viewers(site, MAIN):
        assert (b"CONTENT-STEERING" in hls.body, b"v240/" in hls.body, b"v720/" in hls.body) == (
            True,
            True,
            False,
        )
    assert all(b"<ContentSteering" in one.body for one in await many_viewers(site, "/live/main.mpd"))
    assert (await reported(node)).serving.editor.counts == {"capped": 12, "hls": 12, "dash": 12}
    assert any(b"BeginSession" in one for one in sent)
    assert not [one for one in sent if b"#EXTM3U" in one or b"<MPD" in one]


async def test_a_relayed_request_has_the_very_service_of_the_cache(site, running, origin, monkeypatch):
    """The cache compares services by identity, as before it refreshes the MPD of a patch."""
    is_own = []

    def lookup(cache, request):
        is_own.append(request.key.service is cache.services.key_of(request.key.target).service)

    monkeypatch.setattr("edge.cache.cache.EdgeCache.lookup", lookup)
    node = await site.start_node(running)
    for worker in range(WORKERS):
        origin.serve(path := f"{folder_of(worker)}/main.mpd", MPD)
        await site.get(path)
    assert (is_own, total(await reported(node), "worker_relayed")) == ([True] * WORKERS, WORKERS - 1)


async def test_a_zone_asks_the_origin_once_for_each_segment(origin, running, http, tmp_path):
    paths = [f"/live/{number}/7.m4s" for number in range(12)]
    for path in paths:
        origin.serve(path, bytes(300_000), MEDIA)
    hosts = ["127.0.0.1"] * 3
    async with started_zone(
        "nginx", running, http, tmp_path, hosts, cache__origin=origin.url, **SETTINGS
    ) as zone:
        for path in paths:
            answers = await asyncio.gather(*(many_viewers(one, path, 3) for one in zone))
            assert {len(one.body) for one in itertools.chain(*answers)} == {300_000}
    assert origin.counts == dict.fromkeys(paths, 1)


@pytest.mark.parametrize("size", [600_000, None])
async def test_a_crowd_waits_at_all_workers_for_one_fill(site, running, origin, monkeypatch, size):
    monkeypatch.setattr("edge.nginx.workers.totals.CROWD_RATE", 1.0)
    node, tap, body = await site.start_node(running), Tap(size, MEDIA), os.urandom(600_000)
    release, first = origin.hold(SEGMENT, b"part", MEDIA), asyncio.create_task(many_viewers(site, SEGMENT))
    await until(lambda: node.cache.counters.collapsed == 11)
    release.set()
    await first
    await until((site.folder / "flags" / "crowded").exists)
    await flags_seen()
    origin.on(SEGMENTS[0], tap)
    if size is None:  # or it might be endless
        origin.serve(INDEX, f"#EXTM3U\n#EXT-X-TARGETDURATION:2\n#EXTINF:2,\n{SEGMENTS[0]}\n".encode(), HLS)
        await site.get(INDEX)
    await reported(node)
    before = total(node, "worker_relayed")
    answers = asyncio.create_task(many_viewers(site, SEGMENTS[0]))
    await until(lambda: total(node, "worker_relayed") == before + WORKERS - 1)
    tap.let(body)
    tap.end()
    assert ({one.body == body for one in await answers}, origin.counts[SEGMENTS[0]]) == ({True}, 1)


async def test_the_worker_of_a_segment_knows_the_playlist_of_another_worker(site, running, origin):
    node, upcoming = await site.start_node(running), f"{BELOW}/8.m4s"
    publish(origin, 7)
    await site.get(INDEX)
    origin.serve(upcoming, b"half", MEDIA)
    assert (await site.get(upcoming)).headers["Cache-Control"] == "no-cache"
    origin.serve(upcoming, b"whole", MEDIA)
    publish(origin, 8)
    await purged(node, Purge("url", INDEX))
    assert b"8.m4s" in (await site.get(INDEX)).body
    listed = await site.get(upcoming)
    assert (listed.body, origin.counts[upcoming]) == (b"whole", 2)
    assert listed.headers["Cache-Control"] == MEDIA["Cache-Control"]
    assert total(await reported(node), "worker_playlist_errors") == 0


@pytest.mark.nightly
async def test_a_node_with_a_late_worker_refuses_recordings_only_on_an_order(site, running, origin):
    site.settings |= {"monsoon__dwell_s": "1", "monsoon__smoothing_s": "0.5"}
    node, recording = await site.start_node(running), f"{BELOW}/7.m4s"
    origin.serve(recording, b"film", MEDIA)
    publish(origin, 7, "#EXT-X-ENDLIST\n")
    await site.get(INDEX)
    workers_of(node)[0]._lag = type("Late", (), {"lag_s": 0.75})
    await until(lambda: node.serving.overload.policy.level == 3)
    assert (await site.get(recording)).status == 200
    await purged(node, Purge("url", recording))
    node.monsoon.order_override({"level": 3})
    await until(lambda: all(one._local.snapshot.gate.refuses_media for one in workers_of(node)))
    assert [(await site.get(path)).status for path in (recording, SEGMENT)] == [503, 200]
    assert (origin.counts[recording], node.serving.overload.shed["recorded"]) == (1, 1)


async def test_a_node_that_refuses_new_viewers_asks_its_main_process_only_about_them(
    site, running, origin, monkeypatch
):
    """Or each miss would cost most when the node is overloaded."""
    node, asked = await site.start_node(running), []
    publish(origin, 7)
    await site.get(INDEX, X_Forwarded_For="10.0.0.1")
    await until(lambda: node.traffic.requests_total == 1)
    node.monsoon.order_override({"level": 3})
    await until(lambda: all(one._local.snapshot.gate.is_degraded for one in workers_of(node)))
    monkeypatch.setattr(LoadShedder, "shed", lambda _, request: asked.append(request.address))
    for viewer in ("10.0.0.1", "10.0.0.2"):
        assert (await site.get(INDEX, X_Forwarded_For=viewer)).status == 200
    assert asked == ["10.0.0.2"]


async def test_workers_ask_a_main_process_that_has_been_silent(site, running, monkeypatch):
    node = await site.start_node(running)
    monkeypatch.setattr("edge.nginx.workers.main_process.SILENCE_MAX_S", 0.0)
    node._server.ask = lambda *_: asyncio.sleep(0, text_response(451, "asked"))
    assert (await site.get(SEGMENT)).status == 451


async def test_workers_trace_their_fills(site, running, collector):  # noqa: F811
    site.settings |= {
        "tracing__enabled": "true",
        "tracing__endpoint": collector.url,
        "tracing__sample_ratio": "1",
    }
    node = await site.start_node(running)
    await site.get(SEGMENT)
    await collector.wait_for("GET /{path}", "cache lookup", "fill", "GET")
    await until(lambda: node._tracing._sender.of_workers["sent"] == 4)


@pytest.mark.worker_processes
async def test_a_purge_finds_the_file_of_a_worker_that_hangs_before_its_report(site, running, origin, caplog):
    node, path = await site.start_node(running), SEGMENTS[1]
    await site.get(path)
    os.kill(node.backend.workers.pids[1], signal.SIGSTOP)
    await only_file(site.folder)
    origin.serve(path, b"new", MEDIA)
    await purged(node, Purge("tag", "final"))
    assert not cached_files(site.folder)
    assert (await site.get(SEGMENTS[2])).body == b"old"  # the others go on
    await until(lambda: node.backend.workers.restarts == 1)
    assert "worker process 1 has not run" in caplog.text
    assert (await site.get(path)).body == b"new"


@pytest.mark.nightly(but="3-True")
@pytest.mark.worker_processes
@pytest.mark.parametrize(("workers", "is_signed"), [(1, False), (WORKERS, False), (WORKERS, True)])
async def test_requests_that_wait_at_a_dying_worker_are_answered_by_its_successor(
    origin, running, http, tmp_path, workers, is_signed
):
    signer = Signer(tmp_path)
    settings = SETTINGS | {"node__workers": str(workers)} | (signing(signer) if is_signed else {})
    site = Site(tmp_path / "shared", origin.url, http, **settings)
    query = f"?{TOKEN_FIELD}={signer.token()}" if is_signed else ""
    site.settings["cache__fill_timeout_s"] = str(PATIENCE_S)
    playlist = b"#EXTM3U\n#EXT-X-TARGETDURATION:2\n#EXTINF:2,\n7.m4s\n"
    bodies = dict.fromkeys(SEGMENTS, b"media") | {INDEX: playlist}
    releases = [origin.hold(path, body, HLS if path == INDEX else MEDIA) for path, body in bodies.items()]
    await site.start_nginx()
    try:
        node = await site.start_node(running)
        answers = asyncio.gather(*(many_viewers(site, path + query) for path in bodies))
        await asyncio.gather(*map(origin.arrivals, bodies))
        os.kill(node.backend.workers.pids[0], signal.SIGKILL)
        await until(lambda: node.backend.workers.restarts == 1)
        for release in releases:
            release.set()
        got = [{one.body.replace(query.encode(), b"") for one in each} for each in await answers]
        assert got == [{one} for one in bodies.values()]
    finally:
        await site.stop_nginx()


async def test_node_stays_ready_while_workers_restart_unless_they_stay_away(site, running, monkeypatch):
    node = await site.start_node(running)
    workers, may_start, start = node.backend.workers, asyncio.Event(), pool.child_process

    @asynccontextmanager
    async def start_later(*arguments):
        await may_start.wait()
        async with start(*arguments) as pid:
            yield pid

    async def readiness():
        return (await site.get("/v1/ready")).body

    await until(lambda: nodes_for_viewers(node))
    monkeypatch.setattr(pool, "child_process", start_later)
    for channel in workers._channels.values():
        channel.close()
    await until(lambda: workers.restarts == WORKERS)
    assert await readiness() == b"ready\n"
    node._publisher.publish()
    assert nodes_for_viewers(node)
    monkeypatch.setattr(pool, "ABSENCE_MAX_S", 0.0)
    assert await readiness() == b"a worker process is starting\n"
    await until(lambda: not nodes_for_viewers(node))
    may_start.set()
    await until(lambda: workers.is_ready)
    assert await readiness() == b"ready\n"


@pytest.mark.worker_processes
async def test_nginx_answers_a_check_in_time_while_the_main_process_hangs(site, running):
    def check(fields):
        """This blocks the event loop, in which the node runs."""
        with closing(http.client.HTTPConnection(site.url.removeprefix("http://"), timeout=2)) as connection:
            connection.request("GET", "/v1/ready", headers=fields)
            return connection.getresponse().status

    node = await site.start_node(running)
    await until(lambda: nodes_for_viewers(node))
    assert (await site.get("/v1/ready", Prefer="wait=1")).body == b"ready\n"
    assert check({"Prefer": "wait=1"}) == 503
    with pytest.raises(TimeoutError):
        check({})
    assert check({"Prefer": "wait=1"}) == 503  # the workers still run


async def test_checks_fail_in_quick_succession_once_all_processes_hang(site, running):
    node = await site.start_node(running)
    await until(lambda: nodes_for_viewers(node))
    time.sleep(1.0)  # noqa: ASYNC251  (the main process and the workers run in this event loop)
    began = time.monotonic()
    for _ in range(3):
        with closing(http.client.HTTPConnection(site.url.removeprefix("http://"), timeout=2)) as connection:
            connection.request("GET", "/v1/ready", headers={"Prefer": "wait=1"})
            with pytest.raises(ConnectionError):
                connection.getresponse()
    assert time.monotonic() - began < 2.4  # three of those that wait for the main process alone
    assert (await site.get("/v1/ready", Prefer="wait=1")).body == b"ready\n"


async def test_nginx_does_not_repeat_a_request_that_fails_in_a_worker(site, running, origin, monkeypatch):
    await site.start_node(running)
    attempts = []

    async def fail(_phases, request, _token):
        attempts.append(request)
        raise ValueError("a bug")

    monkeypatch.setattr("edge.public.objects.ObjectPhases.answer", fail)
    assert ((await site.get(f"{folder_of(0)}/8.m4s")).status, len(attempts)) == (503, 1)


@pytest.mark.nightly
async def test_nginx_does_not_repeat_a_request_for_which_it_is_to_serve_stale(site, running, origin):
    node = await site.start_node(running)
    origin.serve("/a.html", b"here", {"Cache-Control": "max-age=1"})
    await site.get("/a.html")
    await only_file(site.folder)
    node.cache.purge(Purge("prefix", "/"))  # not nginx's
    await origin.stop()
    await asyncio.sleep(2.1)
    assert (await site.get("/a.html")).cache == "hit; detail=stale"
    assert sum((await reported(node)).backend.figures().reasons["worker_requests"].values()) == 2


@pytest.mark.nightly
@pytest.mark.worker_processes
async def test_the_disk_tier_gets_the_purges_from_while_its_worker_was_dead(
    site, running, origin, tmp_path, caplog
):
    """Its objects are those of a node without nginx."""
    site.settings["cache__disk_path"] = disk = str(tmp_path / "disk")
    node = await running.start("pune", cache__origin=origin.url, cache__disk_path=disk)
    for path in SEGMENTS:
        await node.cache.prewarm(path)
    await until(lambda: node.cache.counters.disk_written == WORKERS)
    await running.stop("pune")
    node = await site.start_node(running)
    assert node.backend.has_earlier_objects
    assert "one of 3 worker processes fills everything" in caplog.text
    for path in SEGMENTS:
        assert (await site.get(path)).body == b"old"
        origin.serve(path, b"new", MEDIA)
    os.kill(node.backend.workers.pids[0], signal.SIGKILL)
    await purged(node, Purge("url", SEGMENTS[1]))
    assert node.backend.workers.restarts == 1
    await until(lambda: node.backend.workers.is_ready)
    assert [(await site.get(path)).body for path in SEGMENTS] == [b"old", b"new", b"old"]


async def test_a_disk_tier_that_cannot_be_used_stops_the_start(site, tmp_path):
    (tmp_path / "file").touch()
    site.settings["cache__disk_path"] = str(tmp_path / "file" / "disk")
    ports = {"gossip__bind": "127.0.0.1:0", "admin__bind": "127.0.0.1:0"}
    flags = flags_of(site.settings | ports)
    process = await asyncio.create_subprocess_exec(
        sys.executable, "-m", "edge", "run", *flags, stderr=subprocess.PIPE
    )
    _, errors = await process.communicate()
    assert (process.returncode, b"disk cannot be used" in errors, b"Traceback" in errors) == (2, True, False)


async def test_a_node_that_stops_ends_its_transfers_and_refuses_new_ones(site, running, origin, monkeypatch):
    monkeypatch.setattr("edge.app.CLOSE_S", PATIENCE_S)
    workers, release = workers_of(await site.start_node(running)), origin.hold(SEGMENT, b"media", MEDIA)
    waiting = asyncio.create_task(site.get(SEGMENT))
    await origin.arrivals(SEGMENT)
    stopping = asyncio.create_task(running.stop("pune"))
    await until(lambda: all(one._connections._is_closing for one in workers))
    assert [(await site.get(path)).status for path in SEGMENTS] == [503] * WORKERS
    release.set()
    assert (await waiting).body == b"media"
    await stopping
