import random

import pytest

from edge.wire.errors import DecodeError, Drop
from edge.wire.messages import decode, encode_record, join
from loadtest.checks.swarm.command import Run
from loadtest.checks.swarm.misfits import malformed_record
from loadtest.checks.swarm.scenario import CopyName, Scenario, SendMalformed
from loadtest.simulations.gossip.measure import joined_cluster

pytestmark = pytest.mark.nightly


def test_no_damaged_record_can_be_decoded():
    world = joined_cluster(2)
    record = encode_record(world.member(world.hosts["edge-1"]))
    assert decode(join([record]))
    rng = random.Random(1)
    for payload in {malformed_record(record, rng) for _ in range(300)}:
        with pytest.raises(DecodeError):
            decode(payload)


def test_malformed_records_are_counted_and_change_nothing():
    run = Run(Scenario(seed=1, nodes=4, duration_s=6.0, faults=(SendMalformed(4.0, 3, 20),)))
    assert not run.play().violations
    nodes = [host.node for host in run.runner.world.hosts.values()]
    assert sum(node.counters.dropped[Drop.DECODE] for node in nodes) == 20


def test_second_process_with_a_name_ends_again_and_again():
    run = Run(Scenario(seed=1, nodes=5, duration_s=20.0, faults=(CopyName(4.0, 15.0, 4, 999),)))
    outcome = run.play()
    assert not outcome.violations
    assert outcome.conflicts == 0  # of first processes
    assert run.runner._copies[0].host.start_count > 2
