"""Capacity and number of the nodes, from measured costs where a scenario does not give them."""

import math
from collections.abc import Mapping

from loadtest.load.scenario.curve import kbps_per_viewer
from loadtest.load.scenario.schema import NODES_MAX, Scenario
from loadtest.simulations.match.measured import measured

USABLE_SHARE = 0.8  # of a core
_HIT_KBIT = 800  # of each request of `serve.nginx`, which one process of nginx answers
_PEAK_LOAD = 0.7  # of a fleet whose size the scenario does not give
_NODES_MIN = 3


def two_digits(value: float) -> int:
    """An extrapolated figure, without digits that were not measured."""
    return max(1, round(float(f"{value:.2g}")))


def plain_kbps(values: Mapping[str, float]) -> float:
    """What a core of nginx sends without TLS, from the values of benchmarks by id."""
    return values["serve.nginx.rate"] * _HIT_KBIT


def viewers_of_node(cores: int, requests_us: float, sending_s: float, share: float = USABLE_SHARE) -> int:
    """Viewers of a node, from the processor time in each second for one viewer's requests and for sending its bytes."""
    return two_digits(share * cores / (requests_us / 1e6 + sending_s))


def measured_capacity(scenario: Scenario) -> int:
    """Viewers of a node of the scenario by the last measured costs."""
    sending_s = kbps_per_viewer(scenario.audience) / plain_kbps(measured())
    return viewers_of_node(scenario.fleet.cores, measured()["serve.viewers.live.cmcd.time"], sending_s)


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
