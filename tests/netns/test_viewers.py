"""While a city is disconnected or the origin is down, nodes serve what they have, and players learn of the failure."""

import asyncio
import logging
import time
from itertools import groupby

import pytest

from loadtest.load.nodes.network import PROGRAMS
from needs import needs
from netns.hosts import HOSTS, MUMBAI, ORIGIN, OUTSIDE_MUMBAI, VIEWER_HOSTS
from netns.viewers import (
    BUFFERED_S,
    FAULT_S,
    VIEWERS,
    avoidable_failures,
    longest_pause_s,
    wait_for_new_segments,
    wrong_headers,
)
from wait import until

STALE_MAX_S = 4.0  # age of a live playlist: a target duration, and a wait for the origin
MEASURE_S = 4.0
PAUSE_MAX_S = 12.0  # of one viewer: a wait for the origin, and some seconds until the node is tried again

INSIDE = (*MUMBAI, VIEWER_HOSTS[0])
OUTSIDE = (*OUTSIDE_MUMBAI, *VIEWER_HOSTS[1:], ORIGIN)

log = logging.getLogger(__name__)  # -o log_cli=true --log-level=INFO shows the figures
pytestmark = [pytest.mark.nightly, needs(*PROGRAMS), pytest.mark.timeout(420 + FAULT_S)]


def check_responses(group, since, until_, nodes):
    """The viewers got everything that the nodes had, with correct headers; returns their requests in this time."""
    requests = group.requests()
    assert avoidable_failures(group.requests(until=until_), since, {host.name for host in nodes}) == []
    assert wrong_headers(requests) == []
    log.info("%s: failures %s", group.zone, group.failures(since, until_))
    return group.requests(since, until_)


def check_live_playlists_fail(requests):
    playlists = [request for request in requests if request.is_live_playlist]
    assert any(request.status >= 500 for request in playlists)
    assert all(request.age_s <= STALE_MAX_S for request in playlists)


async def check_segments_are_kept(cluster, group, before):
    """The nodes still serve the segments that viewers have got from them before a time."""
    hosts = {host.name: host for host in HOSTS}
    earlier = group.requests(before - BUFFERED_S, before - 1)
    kept = {
        (one.node, one.path) for one in earlier if one.succeeded and one.segment >= 0 and not one.is_early
    }
    assert kept
    await asyncio.gather(*(cluster.age_s(hosts[node], path) for node, path in kept))


async def test_viewers_of_a_disconnected_city_get_what_its_nodes_have_cached(cluster, viewers):
    async def bytes_per_s(seconds):
        """Bytes that mumbai sends to other cities, and gets from them."""
        cluster.network.count_bytes((INSIDE, OUTSIDE), (OUTSIDE, INSIDE))
        await asyncio.sleep(seconds)
        return [count / seconds for count in cluster.network.counted_bytes()]

    before = await bytes_per_s(MEASURE_S)
    cluster.network.disconnect(INSIDE, OUTSIDE)
    disconnected_at = time.time()
    during = await bytes_per_s(FAULT_S)
    for side in (MUMBAI, OUTSIDE_MUMBAI):
        await cluster.wait_until_alive(observers=side, alive=side)
        assert not cluster.losses(side, side)
    for host in HOSTS:
        assert len(await cluster.members(host)) == len(HOSTS)  # lost members are remembered
    await check_segments_are_kept(cluster, viewers[0], disconnected_at)
    cluster.network.repair()
    connected_at = time.time()
    recovered_s = await wait_for_new_segments(viewers[:1])
    log.info("viewers have new segments %.1f s after the repair", recovered_s)
    await cluster.wait_until_alive()
    for host in (MUMBAI[0], OUTSIDE_MUMBAI[0]):
        await until(lambda host=host: events_tell_the_partition(cluster, host), every_s=0.5)
    inside, *outside = viewers
    check_live_playlists_fail(check_responses(inside, disconnected_at, connected_at, MUMBAI))
    for group in outside:
        requests = check_responses(group, disconnected_at, connected_at, OUTSIDE_MUMBAI)
        assert all(request.succeeded for request in requests)
        assert longest_pause_s(requests, VIEWERS, disconnected_at, connected_at) < PAUSE_MAX_S
        assert not group.failures(disconnected_at, connected_at)
    assert all(now < then / 2 for now, then in zip(during, before, strict=True))


async def events_tell_the_partition(cluster, host):
    """Whether `edge events` lists the latest partition from its beginning to its end."""
    lines = [line.split() for line in (await cluster.edge(host, "events", "--last=2000")).splitlines()]
    kinds = [line[1] for line in lines if line[2:3] == [host.name]]
    latest = kinds[len(kinds) - 1 - kinds[::-1].index("partition") :]
    reported = [kind for kind in latest if kind in ("partition", "island", "healed")]
    # "island" may repeat: it reports each change of the side.
    return [kind for kind, _ in groupby(reported)] == ["partition", "island", "healed"]


async def test_viewers_get_cached_content_while_the_origin_is_down(cluster, viewers):
    cluster.kill(ORIGIN)
    stopped_at = time.time()
    await asyncio.sleep(FAULT_S)
    for group in viewers:
        await check_segments_are_kept(cluster, group, stopped_at)
    restarted_at = time.time()
    await cluster.start_origin()
    log.info("viewers have new segments after %.1f s", await wait_for_new_segments(viewers))
    for group in viewers:
        check_live_playlists_fail(check_responses(group, stopped_at, restarted_at, HOSTS))
