"""Capacity and number of the nodes, from measured costs where a scenario does not give them."""

import math
from collections.abc import Mapping

from loadtest.load.scenario.curve import kbps_per_viewer
from loadtest.load.scenario.schema import NODES_MAX, Scenario
from loadtest.simulations.match.measured import measured

_USABLE_SHARE = 0.8  # of a core, as in docs/sizing.md
_HIT_KBIT = 800  # of each request of `serve.nginx`, which one process of nginx answers
_PEAK_LOAD = 0.7  # of a fleet whose size the scenario does not give
_NODES_MIN = 3


def extrapolate_viewers(costs: Mapping[str, float], cores: int, kbps: float) -> int:
    """Viewers of a node with nginx, extrapolated from the processor time for a viewer's requests and for its bytes."""
    requests_s = costs["serve.viewers.live.cmcd.time"] / 1e6
    bytes_s = kbps / (costs["serve.nginx.rate"] * _HIT_KBIT)
    viewers = _USABLE_SHARE * cores / (requests_s + bytes_s)
    return max(1, round(float(f"{viewers:.2g}")))


def measured_capacity(scenario: Scenario) -> int:
    """Viewers of a node of the scenario by the last measured costs."""
    return extrapolate_viewers(measured(), scenario.fleet.cores, kbps_per_viewer(scenario.audience))


def node_capacity(scenario: Scenario) -> int:
    """Viewers of a node, on average."""
    return scenario.fleet.capacity or measured_capacity(scenario)


def node_count(scenario: Scenario) -> int:
    """The nodes of a scenario, by default so many that the peak loads them to 70%."""
    needed = math.ceil(scenario.audience.peak / (_PEAK_LOAD * node_capacity(scenario)))
    return scenario.fleet.nodes or min(NODES_MAX, max(_NODES_MIN, needed))


def capacity_note(scenario: Scenario) -> str:
    """Where the capacity is from, or that it exceeds the measured one; empty if the scenario's own is plausible."""
    given, possible, cores = scenario.fleet.capacity, measured_capacity(scenario), scenario.fleet.cores
    kbps = kbps_per_viewer(scenario.audience)
    node = f"a node with {cores} cores and nginx serves about {possible:,} viewers at {kbps:,.0f} kb/s"
    if not given:
        network = f"{possible * kbps / 1e6:,.1f} Gb/s"
        return f"Capacity is extrapolated from measured costs: {node} without TLS, if its network carries {network}."
    if given <= possible:
        return ""
    return (
        f"The scenario assumes {given:,} viewers for each node, but by measured costs {node}. "
        f"It takes {given / possible:.1f} times as many nodes or cores."
    )
