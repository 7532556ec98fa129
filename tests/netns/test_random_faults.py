"""Nodes lose the origin, get ICMP errors of routers, or pause, all at random; viewers of other nodes notice nothing.

TEST_SEED selects other faults, and NETNS_FAULT_S more of them.
"""

import asyncio
import itertools
import logging
import random
import statistics
import time
from typing import NamedTuple

import pytest

from loadtest.load.nodes.network import PROGRAMS, Host
from needs import needs
from netns.hosts import DELHI, HOSTS, MUMBAI, ORIGIN, PUNE
from netns.viewers import FAULT_S

QUIET_S = FAULT_S / 4
AFFECTED_MAX = len(HOSTS) // 3  # nodes at the same time
ICMP_ERRORS = ("host-unreachable", "net-unreachable", "admin-prohibited")  # of routers
PAUSE, HANG = "pause", "hang"  # kinds of faults, besides the ICMP errors
LINKS = {PAUSE: ((),), HANG: ((ORIGIN,),)}  # that a fault may affect, by kind
LINKS |= dict.fromkeys(ICMP_ERRORS, ((ORIGIN,), MUMBAI, PUNE, DELHI, HOSTS))
FAULT_MIN_S, FAULT_MAX_S, BETWEEN_MAX_S = 3.0, 8.0, 2.0
RECOVERED_WITHIN_S = 5.0  # after its fault, a node is healthy
REPORTED_WITHIN_S = FAULT_MAX_S + RECOVERED_WITHIN_S  # after a pause, a node logs earlier losses
NEW_SEGMENT_MAX_S = 1.5  # p99, on a quiet machine
BUSY_MACHINE_FACTOR = 5.0  # or that many times the p99 before the faults

log = logging.getLogger(__name__)  # -o log_cli=true --log-level=INFO shows the figures

pytestmark = [
    pytest.mark.speed,
    pytest.mark.nightly,
    needs(*PROGRAMS),
    pytest.mark.timeout(420 + QUIET_S + FAULT_S),
]


class Fault(NamedTuple):
    """A node pauses, or all packets between it and `others` are dropped or rejected."""

    since: float  # seconds; first from the beginning, then since 1970
    until: float
    host: Host
    kind: str
    others: tuple[Host, ...]

    @property
    def isolates(self):
        """Whether no other node can reach this one."""
        return self.kind == PAUSE or len(self.others) == len(HOSTS) - 1

    def overlaps(self, since, until):
        return self.since < until and since < self.until


def random_faults(rng, for_s):
    """Faults of different nodes, at most AFFECTED_MAX at the same time."""
    faults, free_from = [], [0.0] * AFFECTED_MAX
    kinds = itertools.cycle(rng.sample(sorted(LINKS), len(LINKS)))  # so that a short run has all
    while True:
        number = free_from.index(min(free_from))
        since = free_from[number] + rng.uniform(0, BETWEEN_MAX_S)
        until = free_from[number] = since + rng.uniform(FAULT_MIN_S, FAULT_MAX_S)
        if until > for_s:
            return faults
        affected = {fault.host for fault in faults if fault.overlaps(since, until)}
        host = rng.choice([host for host in HOSTS if host not in affected])
        kind = next(kinds)
        others = tuple(other for other in rng.choice(LINKS[kind]) if other != host)
        faults.append(Fault(since, until, host, kind, others))


async def inflict(cluster, fault):
    """Let a fault happen; returns it with the times at which it began and ended."""
    await asyncio.sleep(fault.since)
    begin = time.time()
    if fault.kind == PAUSE:
        process = cluster.running[fault.host].popen
        process.suspend()
        try:
            await asyncio.sleep(fault.until - fault.since)
        finally:
            process.resume()
    else:
        groups = (fault.host,), fault.others
        network = cluster.network
        loss = network.disconnect(*groups) if fault.kind == HANG else network.reject(fault.kind, *groups)
        await asyncio.sleep(fault.until - fault.since)
        network.end(loss)
    return fault._replace(since=begin, until=time.time())


def first_of_segments(requests):
    """The first request of each segment at each node."""
    first = {}
    for request in requests:
        if request.segment >= 0:
            first.setdefault((request.node, request.path), request)
    return list(first.values())


def p99_s(requests):
    return statistics.quantiles([request.took_s for request in requests], n=100)[98]


async def test_viewers_of_healthy_nodes_notice_no_faults(cluster, viewers, speed_limit):
    async def refusals():
        return [await cluster.metric(host, "edge_gossip_refusals_total") for host in HOSTS]

    refusals_before = await refusals()
    quiet_from = time.time()
    await asyncio.sleep(QUIET_S)
    faults_from = time.time()
    faults = await asyncio.gather(
        *(inflict(cluster, fault) for fault in random_faults(random.Random(), FAULT_S))
    )
    ended_at = time.time()
    alive_s = await cluster.wait_until_alive()

    def faults_at(request):
        """Faults of the node that may affect a request."""
        times = request.at - RECOVERED_WITHIN_S, request.at + request.took_s
        return [fault for fault in faults if fault.host.name == request.node and fault.overlaps(*times)]

    requests = sorted(request for group in viewers for request in group.requests(until=ended_at))
    new = [request for request in first_of_segments(requests) if not faults_at(request)]
    quiet_s = p99_s([request for request in new if quiet_from <= request.at < faults_from])
    faulty_s = p99_s([request for request in new if request.at >= faults_from])
    log.info("%d faults; all alive %.1f s after them", len(faults), alive_s)
    log.info("p99 of new segments: %.2f s before the faults, %.2f s during them", quiet_s, faulty_s)
    failed = [request for request in requests if request.at >= quiet_from and not request.succeeded]
    # A node without the origin, or without some of the others, gets everything from those that remain.
    assert [one for one in failed if all(fault.kind != PAUSE for fault in faults_at(one))] == []
    speed_limit(faulty_s, max(NEW_SEGMENT_MAX_S, BUSY_MACHINE_FACTOR * quiet_s))
    assert await refusals() == refusals_before  # errors of routers do not mean that a process has ended
    for loss in cluster.losses(HOSTS, HOSTS):
        assert any(
            fault.host.name == loss.node
            and fault.isolates
            and fault.overlaps(loss.at - REPORTED_WITHIN_S, loss.at)
            for fault in faults
        ), loss
