"""The degradation level of each node, by the production's state machine.

A machine that sees no signal near a threshold stays at level 0, so we run it only when one is. It starts well before
the threshold, when its smoothed values are still those of normal operation.
"""

from collections.abc import Callable
from dataclasses import dataclass, replace

import numpy as np

from edge.config import MonsoonConfig
from edge.decide.overload.level import Mode, Monsoon
from edge.decide.overload.override import Override, create_override
from edge.decide.overload.shortages import Signals
from edge.state.view import ClusterView
from loadtest.simulations.match.faults import Faults, FaultState
from loadtest.simulations.match.fleet import Bools, Fleet, Floats, Ints

_NEAR = 0.85  # of a threshold
_QUIET_S = 20  # after which a machine at level 0 stops: its smoothed values are normal again
_FAILURE_WINDOW_S = 6.0  # over which a node measures failed fills (`edge.decide.origins.outages`)
_CHANGES_MAX = 500


@dataclass(frozen=True, slots=True)
class LevelChange:
    """The level that more than half of a zone's nodes have reached; the names are those in reports."""

    at_s: int
    zone: str
    before: int
    after: int
    reason: str


class Degradation:
    """The levels of all nodes, and the changes of the zones' levels."""

    def __init__(self, fleet: Fleet, faults: Faults) -> None:
        self._fleet = fleet
        self._faults = faults
        self._config = MonsoonConfig()
        self._machines: dict[int, Monsoon] = {}  # of nodes with a signal near a threshold
        self._quiet_since: dict[int, int] = {}
        self._failing = np.zeros(len(fleet.zones))  # share of failed fills in each zone
        self.levels = np.zeros(fleet.size, dtype=np.int64)
        self._zone_levels = np.zeros(len(fleet.zones), dtype=np.int64)
        self.changes: list[LevelChange] = []
        self.changes_dropped = 0  # beyond the maximum

    def update(
        self, at_s: int, state: FaultState, streams: Floats, view_of: Callable[[int], ClusterView]
    ) -> None:
        """Let all nodes observe this second; `view_of` gives the view of a node by its number."""
        step = np.where(state.origin_up, -1.0, 1.0) / _FAILURE_WINDOW_S
        self._failing = np.clip(self._failing + step, 0.0, 1.0)
        answered = self._faults.answered(at_s)
        load = streams / self._fleet.capacity
        trouble = self._near_threshold(at_s, state, load, answered) & state.up
        for node in [one for one in self._machines if not state.up[one]]:  # a restarted node has no memory
            del self._machines[node]
            self._quiet_since.pop(node, None)
        self.levels[~state.up] = 0
        for zone in range(len(self._fleet.zones)):
            self._update_zone(at_s, zone, (trouble, load, answered), view_of)
        self._note_changes(at_s)

    def forced_levels(self, at_s: int) -> Ints:
        """The level of each node as far as an override has set it, else 0. Only these levels cap bitrates."""
        overrides = (self._faults.override(at_s, zone) for zone in range(len(self._fleet.zones)))
        return np.array([one.level if one else 0 for one in overrides], dtype=np.int64)[self._fleet.zone]

    def _near_threshold(self, at_s: int, state: FaultState, load: Floats, answered: Floats) -> Bools:
        """Which nodes have a signal near a threshold."""
        zone, config = self._fleet.zone, self._config
        streams = np.bincount(zone, weights=load * self._fleet.capacity, minlength=len(self._fleet.zones))
        capacity = np.bincount(zone, weights=self._fleet.capacity, minlength=len(self._fleet.zones))
        full = streams >= _NEAR * config.load_high * np.maximum(capacity, 1)
        forced = np.array(
            [self._faults.override(at_s, one) is not None for one in range(len(self._fleet.zones))]
        )
        zones = full | forced | (self._failing > 0) | state.partition_known
        nodes = load >= _NEAR * config.load_full
        trouble: Bools = nodes | (1 - answered >= _NEAR * (1 - config.quality_low) / 2) | zones[zone]
        return trouble

    def _update_zone(
        self,
        at_s: int,
        zone: int,
        signals: tuple[Bools, Floats, Floats],
        view_of: Callable[[int], ClusterView],
    ) -> None:
        """Update the machines of one zone; signals that its nodes share are observed once."""
        trouble, load, answered = signals
        observing = trouble.copy()
        observing[list(self._machines)] = True
        nodes = np.flatnonzero(observing & (self._fleet.zone == zone)).tolist()
        if not nodes:
            return
        local = Signals(origin_failures=float(self._failing[zone]), override=self._override(at_s, zone))
        common = local.with_cluster(view_of(nodes[0]))
        for node in nodes:
            own = replace(common, node_load=float(load[node]), quality=float(answered[node]))
            self._update_node(at_s, node, own, quiet=not trouble[node])

    def _update_node(self, at_s: int, node: int, signals: Signals, *, quiet: bool) -> None:
        machine = self._machines.get(node)
        if machine is None:
            machine = self._machines[node] = Monsoon(self._config)
        machine.update(signals, float(at_s))
        self.levels[node] = machine.state.level
        if not quiet or machine.state.mode is not Mode.CLEAR or machine.automatic.mode is not Mode.CLEAR:
            self._quiet_since.pop(node, None)
        elif at_s - self._quiet_since.setdefault(node, at_s) >= _QUIET_S:
            del self._machines[node], self._quiet_since[node]

    def _override(self, at_s: int, zone: int) -> Override | None:
        one = self._faults.override(at_s, zone)
        if one is None:
            return None
        return create_override("cluster", "", one.level, int(1000 * (one.at_s + one.for_s)))

    def _note_changes(self, at_s: int) -> None:
        for zone, name in enumerate(self._fleet.zones):
            nodes = self._fleet.nodes_in(zone)
            if not len(nodes):
                continue
            level = int(np.sort(self.levels[nodes])[(len(nodes) - 1) // 2])
            before = int(self._zone_levels[zone])
            if level == before:
                continue
            self._zone_levels[zone] = level
            if len(self.changes) >= _CHANGES_MAX:
                self.changes_dropped += 1
                continue
            reasons = [self._machines[node].reason for node in map(int, nodes) if node in self._machines]
            self.changes.append(
                LevelChange(at_s, name, before, level, reasons[0] if reasons else "normal again")
            )
