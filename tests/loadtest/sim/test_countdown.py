"""Scheduled events begin at the same moment everywhere, though the clocks of nodes differ."""

import random
from statistics import median

from edge.decide.orders.schedule import ScheduledEvent, cluster_clock_offset_s
from edge.decide.orders.table import SCHEDULED_EVENTS
from edge.model import EventKind
from loadtest.simulations.gossip.world import EPOCH_S, World

NODES = 100


def test_nodes_begin_an_event_within_a_tenth_of_a_second():
    world, rng = World(1), random.Random(1)
    world.add_hosts(NODES)
    hosts = list(world.hosts.values())
    for host in hosts:
        host.skew_s = rng.uniform(-5, 5)
    world.start_all()
    world.run(70)  # until every node has probed all others, and so knows their clocks
    event = ScheduledEvent("final", int(1000 * (EPOCH_S + world.now + 60)), 25_000_000)
    creator = hosts[17]
    creator.node.create_event(
        EventKind.SCHEDULE, *SCHEDULED_EVENTS.write(event), 3600, creator.local_time(world.now)
    )
    world.flush(creator)
    world.run(3)
    assert all(host.node.durables() for host in hosts)
    starts = [event.at_ms / 1000 - host.skew_s - cluster_clock_offset_s(host.node.view()) for host in hosts]
    assert sum(abs(start - median(starts)) <= 0.05 for start in starts) >= 0.997 * NODES
