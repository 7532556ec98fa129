"""A node with a bad local health score measures its own link with extra pings."""

import pytest

from edge.wire.messages import Ack, Announce, Ping
from gossip.bench import PEER, Bench
from virtual_network import member


def node_with_health_score(score):
    """A node with one live peer, and its link checker."""
    bench = Bench()
    bench.receive(Announce(member("2")))
    bench.node._core.awareness.add(score)
    bench.sent()
    return bench, bench.node._prober._link_checker


def pings(bench):
    return [message.seq for address, message in bench.sent() if isinstance(message, Ping) and address == PEER]


def test_healthy_node_sends_no_extra_pings():
    bench, checker = node_with_health_score(1)
    checker._check(2.0)
    assert pings(bench) == []


def test_answered_and_lost_pings_change_the_success_rate():
    bench, checker = node_with_health_score(8)
    before = bench.node.answered(2.0)
    checker._check(2.0)
    [seq] = pings(bench)
    checker._on_timeout(seq, 3.0)
    after_loss = bench.node.answered(3.0)
    assert after_loss < before
    checker._check(3.0)
    [seq] = pings(bench)
    bench.receive(Ack(seq, "2"), now=3.1)
    after_ack = bench.node.answered(3.1)
    assert after_ack > after_loss
    checker._on_timeout(seq, 3.1)  # the ack came in time
    assert bench.node.answered(3.1) == after_ack


def test_lost_pings_neither_suspect_a_member_nor_change_local_health():
    bench, checker = node_with_health_score(8)
    for now in range(2, 12):
        checker._check(now)
        for seq in pings(bench):
            checker._on_timeout(seq, now + 1)
    assert bench.node.awareness == 8
    assert bench.node.counters.probes_failed == 0


@pytest.mark.parametrize("event", ["ack of another member", "pause of this process"])
def test_ping_is_not_counted_after(event):
    bench, checker = node_with_health_score(8)
    checker._check(2.0)
    [seq] = pings(bench)
    before = bench.node.answered(9.0)
    if event == "ack of another member":
        bench.receive(Ack(seq, "3"), now=9.0)
    else:
        bench.node._prober.restart_probes(9.0)
        checker._on_timeout(seq, 9.0)
    assert bench.node.answered(9.0) == before
