"""Monsoon mode: a state machine that sums up the shortages of a node as a mode and a level, without flapping.

    clear → watch → monsoon → recovering → clear

From watch it may also return to clear, and from recovering to monsoon or watch. The level is the highest that a
shortage calls for, but changes are delayed:

- It rises at the earliest `RISE_DELAY_S` after the last change, and a rise from clear goes through watch.
- It falls once a lower level has been enough without a break: for `dwell_s` within monsoon and after recovering, for
  half of that from monsoon to recovering, and for twice that from watch to clear.

An operator's override takes effect immediately. Meanwhile the state machine runs on in the background.

Levels run from 0 (normal) to 4 (the node gets viewers only if no other can take them). A severity is a level on a finer
scale, which tells clear from watch at level 0.
"""

import math
from dataclasses import dataclass
from enum import Enum
from statistics import median_low
from typing import NamedTuple

from edge.config import MonsoonConfig
from edge.decide.overload.shortages import Shortage, ShortageFinder, Signals
from edge.decide.overload.thresholds import LAST_RESORT_LEVEL, Cause
from edge.state.view import ClusterView

RISE_DELAY_S = 2.0
_WATCH_DWELLS = 2.0  # stay in watch longer: it costs viewers nothing
_MONSOON_DWELLS = 0.5  # leave monsoon sooner: from level 3 on it turns new viewers away


class Mode(Enum):
    """Mode of a node. The values appear in answers of the admin port and in metrics."""

    CLEAR = "clear"  # level 0
    WATCH = "watch"  # a fault that may pass: level 0 or 1
    MONSOON = "monsoon"  # a fault that lasts: levels 2 to 4
    RECOVERING = "recovering"  # the fault seems to be over: level 1


class MonsoonState(NamedTuple):
    """Mode and degradation level."""

    mode: Mode
    level: int

    @property
    def severity(self) -> int:
        """Orders states: 0 is clear, 1 is watch at level 0, and n + 1 is level n."""
        return 0 if self.mode is Mode.CLEAR else self.level + 1


class RequiredLevel(NamedTuple):
    """The level that the shortages call for at one moment."""

    severity: int  # as `MonsoonState.severity`
    reason: str

    @property
    def level(self) -> int:
        """0 to 4."""
        return max(0, self.severity - 1)


@dataclass(frozen=True, slots=True)
class Transition:
    """A change of mode or level."""

    at: float  # the `now` of the update that caused it
    before: MonsoonState
    after: MonsoonState
    reason: str

    @property
    def text(self) -> str:
        """One line for logs and events."""
        old = self.before.mode.value
        new = self.after.mode.value
        modes = f"remains in {new} mode" if old == new else f"{old} to {new}"
        return f"monsoon mode: {modes}, level {self.after.level}: {self.reason}"


class Monsoon:
    """The state machine of one node. Equal inputs give equal outputs."""

    def __init__(self, config: MonsoonConfig) -> None:
        self._dwell_s = config.dwell_s
        self._level_max = config.level_max
        self._finder = ShortageFinder(config)
        self.shortages: list[Shortage] = []  # as of the last `update`
        self.automatic = MonsoonState(Mode.CLEAR, 0)  # the state without an override
        self._changed_at = -math.inf  # last change of `automatic`
        self._lower_since: float | None = None  # since when a lower level has been enough
        self.state = self.automatic  # the state in effect
        self.reason = "no fault since the start"  # for the last change of `state`
        self.conditions = ""  # as of the last `update`; the state may outlast its reason

    def update(self, signals: Signals, now: float) -> Transition | None:
        """Process the signals measured at `now` (monotonic seconds), and return the transition that they cause."""
        self.shortages = self._finder.update(signals, now)
        required = self._required_level()
        self.conditions = required.reason
        reason = self._advance(required, now)
        override = signals.override
        if override is None or override.level is None:
            state = self.automatic
            # If the automatic state has not changed, only the end of an override can cause a transition.
            reason = reason or f"the override ended; {required.reason}"
        else:
            state = state_for_level(override.level)
            reason = f"an operator's override of {override.target}"
        if state == self.state:
            return None
        transition = Transition(now, self.state, state, reason)
        self.state = state
        self.reason = reason
        return transition

    def _required_level(self) -> RequiredLevel:
        """The highest level that a shortage calls for, but at most `level_max`.

        The reason names all shortages that call for a level, the worst first.
        """
        levels = {shortage.cause: shortage.level for shortage in self.shortages if shortage.level is not None}
        if not levels:
            return RequiredLevel(0, self._finder.summary())
        level = max(levels.values())
        # It is worse to be full if refused viewers have no other node, or missing objects cannot be fetched.
        many_fills_fail = levels.get(Cause.FAILING_FILLS, 0) > 0  # a few are only watched, at level 0
        is_cut_off = Cause.MINORITY in levels or many_fills_fail
        if Cause.NODE_LOAD in levels and is_cut_off:
            level = LAST_RESORT_LEVEL
        texts = {shortage.cause: shortage.what for shortage in self.shortages}
        worst_first = sorted(levels, key=lambda cause: -levels[cause])
        reason = "; ".join(texts[cause] for cause in worst_first)
        return RequiredLevel(severity=min(level, self._level_max) + 1, reason=reason)

    def _advance(self, required: RequiredLevel, now: float) -> str:
        """Move `automatic` to its next state if that is due. Return the reason; empty if it has not changed."""
        severity = self.automatic.severity
        if required.severity >= severity:
            self._lower_since = None
        elif self._lower_since is None:
            self._lower_since = now
        after = self._next_state(required, now)
        if after is None:
            return ""
        better_since = self._changed_at if self._lower_since is None else self._lower_since
        self.automatic = after
        self._changed_at = now
        self._lower_since = None
        if after.severity > severity:
            return required.reason
        return f"conditions have been better for {now - better_since:.0f} s; {required.reason}"

    def _next_state(self, required: RequiredLevel, now: float) -> MonsoonState | None:
        """The state to change to, or None to stay. The module's docstring has the delays; monsoon begins at level 2."""
        mode, level = self.automatic
        unchanged_s = now - self._changed_at
        lower_s = 0.0 if self._lower_since is None else now - self._lower_since
        if required.severity > self.automatic.severity:
            if unchanged_s < RISE_DELAY_S:
                return None
            if mode is Mode.CLEAR or required.level < 2:  # a rise from clear goes through watch
                return _watch_or_clear(required)
            return MonsoonState(Mode.MONSOON, required.level)
        if mode is Mode.RECOVERING:
            return _watch_or_clear(required) if unchanged_s >= self._dwell_s else None
        if mode is Mode.WATCH and lower_s >= _WATCH_DWELLS * self._dwell_s:
            return _watch_or_clear(required)
        if mode is Mode.MONSOON and required.level < 2:
            return MonsoonState(Mode.RECOVERING, 1) if lower_s >= _MONSOON_DWELLS * self._dwell_s else None
        if mode is Mode.MONSOON and required.level < level and lower_s >= self._dwell_s:
            return MonsoonState(Mode.MONSOON, required.level)
        return None


class ZoneLevel(NamedTuple):
    """The level of a zone."""

    zone: str
    level: int
    nodes: int  # live nodes that report a load


def zone_levels(view: ClusterView) -> list[ZoneLevel]:
    """The level of each zone, sorted by zone.

    It is the highest level that more than half of the zone's live nodes have reached, so that one faulty or overridden
    node does not change it.
    """
    zones: dict[str, list[int]] = {}
    for node in view.alive:
        if node.load:
            zones.setdefault(node.member.zone, []).append(node.level)
    return [ZoneLevel(zone, median_low(levels), len(levels)) for zone, levels in sorted(zones.items())]


def state_for_level(level: int) -> MonsoonState:
    """The state that an override to `level` forces."""
    return MonsoonState({0: Mode.CLEAR, 1: Mode.WATCH}.get(level, Mode.MONSOON), level)


def _watch_or_clear(required: RequiredLevel) -> MonsoonState:
    return (
        MonsoonState(Mode.WATCH, min(required.level, 1)) if required.severity else MonsoonState(Mode.CLEAR, 0)
    )
