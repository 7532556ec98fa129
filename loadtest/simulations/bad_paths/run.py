"""Plays a part of the final with bad paths, and keeps its figures."""

import math
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field
from itertools import groupby, pairwise

import numpy as np

from edge.decide.routing.reroutes import GROUPS_MAX, Reroute
from edge.state.places import ZoneIsp
from loadtest.load.scenario.curve import ViewerCurve
from loadtest.load.scenario.load import load
from loadtest.simulations.bad_paths.failures import Failure
from loadtest.simulations.bad_paths.nodes import Nodes
from loadtest.simulations.bad_paths.players import STEP_S, WEIGHT, Players
from loadtest.simulations.match.capacity import node_capacity, node_count
from loadtest.simulations.match.fleet import Floats, Ints, create_fleet

_BEFORE_S = 40  # the first failure
_AFTER_S = 400  # the last repair


@dataclass(slots=True)
class Figures:
    """The results of a run."""

    highest_loads: dict[str, float] = field(default_factory=dict)  # by zone, as its nodes count viewers
    displaced: int = 0  # new viewers whom a full zone has passed on
    stalled_s: float = 0.0  # of all viewers
    most_moves: int = 0  # in a session
    back_s: dict[ZoneIsp, float] = field(default_factory=dict)  # from the repair, for all steered players
    steps: list[Reroute] = field(default_factory=list)

    def reversals(self, place: ZoneIsp) -> int:
        """How often a zone was given groups of a place again, after it had lost some."""
        held = [
            Counter({target.source: len(target.groups) for target in step.used})
            for step in self.steps
            if step.place == place
        ]
        reversals = 0
        for zone in self.highest_loads:
            counts = [0, *(groups[zone] for groups in held)]
            rises = [after > before for before, after in pairwise(counts) if after != before]
            reversals += max(0, sum(is_rise for is_rise, _ in groupby(rises)) - 1)
        return reversals

    def moved_share(self, place: ZoneIsp) -> float:
        """The largest share of its groups that was away."""
        return max(
            (1 - len(step.staying) / GROUPS_MAX for step in self.steps if step.place == place), default=0
        )


def play(failures: Sequence[Failure], seed: int = 1, *, has_reroutes: bool = True) -> Figures:
    """Play the final from the first failure until well after the last repair."""
    scenario = load("world-cup-final")
    curve = ViewerCurve(scenario)
    fleet = create_fleet(node_count(scenario), node_capacity(scenario))
    players = Players(scenario.audience, fleet, np.random.default_rng(seed))
    nodes = Nodes(fleet, players)
    capacities = np.bincount(fleet.zone, fleet.capacity)
    loads = np.zeros(len(fleet.zones))
    figures = Figures(dict.fromkeys(fleet.zones, 0.0), back_s={failure.place: 0.0 for failure in failures})
    begin_s = min(failure.at_s for failure in failures) - _BEFORE_S
    end_s = max(failure.repaired_at_s for failure in failures) + _AFTER_S
    for now in range(begin_s, end_s + 1, STEP_S):
        zones, ttls_s = nodes.steering()
        new = players.arrivals(curve.viewers(now))
        wanted = zones[players.place[new], players.group[new]]
        given = _nearest_with_room(nodes.rtts_s, loads)[wanted]
        players.start(new, given, given != wanted, now)
        players.poll(zones, ttls_s, now)
        current = [failure for failure in failures if failure.at_s <= now < failure.repaired_at_s]
        figures.stalled_s += players.play(current, now)
        counted, serving = players.counted(now)
        loads = WEIGHT * np.bincount(serving) / capacities
        if has_reroutes:
            figures.steps += nodes.plan(now)  # with the reports of earlier steps
            nodes.report(counted, serving, now)
        figures.displaced += WEIGHT * int((given != wanted).sum())
        figures.most_moves = max(figures.most_moves, int(players.moves.max()))
        for zone, zone_load in zip(fleet.zones, loads.tolist(), strict=True):
            figures.highest_loads[zone] = max(figures.highest_loads[zone], zone_load)
        for failure in failures:
            if now >= failure.repaired_at_s and not players.are_back(failure):
                back_s = now + STEP_S - failure.repaired_at_s
                figures.back_s[failure.place] = back_s if now + STEP_S <= end_s else math.inf
    return figures


def _nearest_with_room(rtts_s: list[list[float]], loads: Floats) -> Ints:
    """For each zone, where routing sends its new viewers. The fleet as a whole is never full."""
    nearest: Ints = np.where(loads < 1, rtts_s, math.inf).argmin(axis=1)
    return nearest
