"""Workers ask the main process once for all viewers who get the same response."""

import asyncio
import os
import signal
import time
from urllib.parse import urljoin

import pytest

from cache.fake_origin import ENDED_PLAYLIST, MEDIA_PLAYLIST, PLAYLIST, SEGMENT
from edge.cache.purge import Purge
from edge.config.sizing import Machine
from edge.nginx.config import render
from needs import needs
from nginx.conftest import MEDIA
from nginx.site import Site, backend, nodes_for_viewers, reported, total, workers_of
from public.stream import HLS, MAIN, MULTIVARIANT
from wait import until

pytestmark = [pytest.mark.integration, needs("nginx")]


def forwarded(node):
    return backend(node).totals.reasons["worker_requests"]["forwarded"]


def session(number):
    return f"CMCD=sid%3D%22viewer-{number}%22"


@pytest.fixture
def for_long(monkeypatch):
    """However slow the machine is, what the main process allows for a second holds for the whole test."""
    monkeypatch.setattr("edge.nginx.workers.leases.LEASE_MAX_S", 60)
    monkeypatch.setattr("edge.nginx.workers.leases.MOMENT_S", 60)


async def test_held_requests_reach_the_main_process_once(site, running, origin):
    node, reload = await site.start_node(running), f"{PLAYLIST}?_HLS_msn=7"
    release = origin.hold(PLAYLIST, ENDED_PLAYLIST, HLS)
    answers = asyncio.gather(*(site.get(f"{reload}&{session(number)}") for number in range(50)))
    await until(lambda: node.cache.counters.collapsed == 49)
    release.set()
    assert {one.body for one in await answers} == {ENDED_PLAYLIST}
    await until(lambda: node.cache.counters.requests == 50)
    assert (forwarded(node), total(await reported(node), "nginx_answers_stored")) == (1, 1)


async def test_nginx_has_the_hinted_part_before_a_viewer_asks(site, running, origin):
    playlist = (
        b"#EXTM3U\n#EXT-X-TARGETDURATION:2\n#EXT-X-SERVER-CONTROL:CAN-BLOCK-RELOAD=YES\n"
        b"#EXT-X-PART-INF:PART-TARGET=0.5\n#EXT-X-MEDIA-SEQUENCE:7\n#EXTINF:2,\n7.m4s\n"
        b'#EXT-X-PART:DURATION=0.5,URI="8.0.m4s"\n#EXT-X-PRELOAD-HINT:TYPE=PART,URI="8.1.m4s"\n'
    )
    origin.serve(PLAYLIST, playlist, HLS | {"Cache-Control": "max-age=60"})
    parts = [urljoin(PLAYLIST, name) for name in ("8.0.m4s", "8.1.m4s")]
    for path in (SEGMENT, *parts):
        origin.serve(path, b"part", MEDIA)
    node = await site.start_node(running)
    for _ in range(100):  # what several viewers of parts send in a few seconds
        await site.get(SEGMENT)
    demands = [worker._responder._demand for worker in workers_of(node)]
    await until(lambda: any(one.is_high(SEGMENT, time.monotonic(), every_s=0.5) for one in demands))
    await site.get(f"{PLAYLIST}?_HLS_msn=8&_HLS_part=0")
    await until(lambda: total(node, "nginx_warmed") == 2)
    await running.crash("pune")
    assert [(await site.get(path)).cache for path in parts] == ["hit", "hit"]


async def test_a_request_after_a_purge_joins_none_from_before(site, running, origin):
    node = await site.start_node(running)
    release = origin.hold(SEGMENT, b"old", MEDIA)
    before = asyncio.create_task(site.get(SEGMENT))
    await origin.arrivals(SEGMENT)
    origin.serve(SEGMENT, b"new", MEDIA)
    node.backend.purge(Purge("url", SEGMENT))
    assert (await site.get(SEGMENT)).body == b"new"
    release.set()
    await before


@pytest.mark.nightly
async def test_an_expired_playlist_is_served_for_a_second_while_one_request_fetches_it(site, running, origin):
    """After that second, viewers wait."""
    node = await site.start_node(running)
    await site.get(PLAYLIST)
    newer = MEDIA_PLAYLIST + b"#EXTINF:2,\n99.m4s\n"
    release, requests, last_old_at = origin.hold(PLAYLIST, newer, HLS), [], time.time()
    expired_at = int(last_old_at) + 2  # at the latest, as the playlist lives for a second
    while node.cache.counters.collapsed < 2:
        requests.append((time.time(), asyncio.create_task(site.get(PLAYLIST))))
        await asyncio.sleep(0.05)
    release.set()
    old = [at for at, request in requests if (await request).body != newer]
    assert max(old, default=0) < expired_at + 1
    assert origin.counts[PLAYLIST] == 2


@pytest.mark.usefixtures("for_long")
async def test_new_sessions_follow_one_decision_as_far_as_there_is_room(site, running, origin):
    origin.serve(MAIN, MULTIVARIANT, HLS | {"Cache-Control": "max-age=600"})
    site.settings |= {
        "node__capacity": "300",
        "routing__trusted_proxies": "127.0.0.1",
        "monsoon__enabled": "false",
    }
    await site.stop_nginx()
    await site.start_nginx()  # it has to log the header of proxies
    node = await site.start_node(running)
    statuses = []

    def all_are_counted():
        return node.traffic.viewer_count(time.monotonic()) == statuses.count(200)

    for first in range(0, 340, 20):
        addresses = {number: f"10.0.{number // 200}.{number % 200}" for number in range(first, first + 20)}
        answers = await asyncio.gather(*(site.get(MAIN, X_Forwarded_For=one) for one in addresses.values()))
        statuses += [one.status for one in answers]
        await until(all_are_counted)
    assert 300 <= statuses.count(200) <= 303
    assert len({one.headers["Retry-After"] for one in answers}) > 1
    await until(lambda: node.serving.routes.refused == statuses.count(503))
    assert forwarded(node) < 250
    assert (await site.get(MAIN, X_Forwarded_For="10.0.1.99")).status == 200  # is watching


@pytest.mark.usefixtures("for_long")
async def test_each_viewer_is_redirected_with_its_own_query(site, running):
    site.settings["node__capacity"] = "10000"
    node = await site.start_node(running)
    for number in range(5):
        answer = await site.get(f"/v1/route?path={MAIN}&token={number}")
        assert answer.headers["Location"] == f"{site.url}{MAIN}?token={number}"
    await until(lambda: node.serving.routes.redirects == {"pune": 5})
    assert forwarded(node) < 5


@pytest.mark.worker_processes
async def test_several_processes_count_each_viewer_once_and_are_replaced(
    origin, http, running, tmp_path, monkeypatch
):
    monkeypatch.setattr("nginx.site.render", lambda config: render(config, Machine(6, 1 << 34, 4096)))
    folder = tmp_path / ("long" * 30)  # longer than the path of a socket may be
    site = Site(
        folder, origin.url, http, node__capacity="4000", routing__trusted_proxies="127.0.0.1,10.9.0.0/16"
    )
    await site.start_nginx()
    try:
        node = await site.start_node(running)
        workers = backend(node).workers
        await until(lambda: len(workers.reports) == 2)
        for proxy in range(3):
            for number in range(20):
                assert (
                    await site.get(SEGMENT, X_Forwarded_For=f"10.0.0.{number}, 10.9.0.{proxy}")
                ).status == 200
        await until(lambda: node.traffic.requests_total == 60)
        counts = [report.viewers for report in workers.reports.values()]
        assert (sum(counts), all(counts)) == (20, True)
        pids = list(workers.pids.values())
        for pid in pids:
            os.kill(pid, signal.SIGKILL)
        await until(lambda: workers.restarts == 2)
        assert (await site.get(PLAYLIST)).status == 200  # has waited for the new one
        await until(lambda: workers.is_ready and nodes_for_viewers(node))
        pids += workers.pids.values()
        await running.stop("pune")
        assert not [pid for pid in pids if os.path.exists(f"/proc/{pid}")]  # noqa: PTH110, ASYNC240
    finally:
        await site.stop_nginx()
