"""An overflow CDN beside a fleet that is too small for a match."""

import numpy as np
import pytest
from msgspec.structs import replace

from loadtest.load.scenario.load import load
from loadtest.simulations.match.cdn import OverflowCdn
from loadtest.simulations.match.fleet import create_fleet
from loadtest.simulations.match.gossip_delays import measured_delays
from loadtest.simulations.match.run import Run, Setting


def figures(cdn_gbps):
    """Of the World Cup final on a quarter fewer nodes, scaled down."""
    scenario = load("world-cup-final")
    scenario = replace(scenario, fleet=replace(scenario.fleet, nodes=225))
    run = Run(Setting(scenario, 18, 1, measured_delays(), short=True, cdn_gbps=cdn_gbps))
    for _ in run.play():
        pass
    return run.recorder.figures(run.heal_s())


def test_the_cdn_takes_the_viewers_for_whom_nodes_have_no_room():
    assert figures(0)["refused"] > 0
    with_cdn = figures(2000)
    assert with_cdn["refused"] == 0
    assert 0 < with_cdn["cdn-gbps"] <= 2000


def test_the_cdn_stays_within_its_bound():
    with_cdn = figures(100)
    assert with_cdn["refused"] > 0
    assert 0 < with_cdn["cdn-gbps"] <= 100


def test_viewers_count_until_their_session_is_over():
    fleet, audience = create_fleet(25, 1000), load("world-cup-final").audience
    cdn = OverflowCdn(1, fleet, audience)
    room = [cdn.take(zone, np.inf, 0) for zone in range(len(fleet.zones))]
    assert sum(room) == pytest.approx(1e6 / cdn.cdn.viewer_kbps)
    cdn.start_second(cdn.cdn.session_s - 1)
    assert cdn.take(0, 1, 1) == 0
    cdn.start_second(cdn.cdn.session_s)
    assert cdn.take(0, 1, cdn.cdn.session_s) == 1
