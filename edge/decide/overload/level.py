"""Monsoon mode: a state machine that turns measured signals into a mode and a degradation level without flapping.

    clear → watch → monsoon → recovering → clear

From watch it may also return to clear, and from recovering to monsoon or watch.

Three things prevent flapping:
- Signals are smoothed, so a fault that lasts one second in three never looks like a permanent one.
- Each condition has hysteresis: it ends at a better value than the one at which it began.
- Changes are delayed. The level rises at the earliest `RISE_DELAY_S` after the last change, and a rise from clear goes
  through watch. It falls once a lower level has been enough without a break: for `dwell_s` within monsoon and after
  recovering, for half of it from monsoon to recovering, for twice that from watch to clear.

An operator's override takes effect immediately. Meanwhile the state machine runs on in the background.
"""

import math
from dataclasses import dataclass
from enum import Enum
from typing import NamedTuple

from edge.config import MonsoonConfig
from edge.decide.overload.signals import Side, Signals

RISE_DELAY_S = 2.0
_STEP_MAX_S = 1.0  # after a pause of the process, the next reading has no more weight than this time gives it
_WATCH_DWELLS = 2.0  # stay in watch longer: it costs viewers nothing
_MONSOON_DWELLS = 0.5  # leave monsoon sooner: from level 3 on it turns new viewers away
# Hysteresis: a condition ends at this ratio of the value that began it.
_LEAVE_RATIO = 0.5
_LEAVE_RATIO_LOAD = 0.9
# Loss is measured from some thirty probes. At low rates, chance alone halves and doubles it.
_LEAVE_RATIO_LOW_LOSS = 0.25


class Mode(Enum):
    """Mode of a node. The values appear in answers of the admin port and in metrics."""

    CLEAR = "clear"  # level 0
    WATCH = "watch"  # a fault that may pass: level 0 or 1
    MONSOON = "monsoon"  # a fault that lasts: levels 2 to 4
    RECOVERING = "recovering"  # the fault seems to be over: level 1


class State(NamedTuple):
    """Mode and degradation level."""

    mode: Mode
    level: int

    @property
    def severity(self) -> int:
        """Orders states: 0 is clear, 1 is watch at level 0, and n + 1 is level n."""
        return 0 if self.mode is Mode.CLEAR else self.level + 1


class RequiredLevel(NamedTuple):
    """The level that the signals call for at one moment."""

    severity: int  # as `State.severity`
    reason: str

    @property
    def level(self) -> int:
        """0 to 4."""
        return max(0, self.severity - 1)


class Condition(NamedTuple):
    """The highest level that one signal calls for, and why."""

    level: int
    text: str


@dataclass(frozen=True, slots=True)
class Transition:
    """A change of mode or level."""

    at: float  # the `now` of the update that caused it
    before: State
    after: State
    reason: str

    @property
    def text(self) -> str:
        """One line for logs and events."""
        old = self.before
        new = self.after
        modes = (
            f"{old.mode.value} to {new.mode.value}"
            if old.mode is not new.mode
            else f"remains in {new.mode.value} mode"
        )
        return f"monsoon mode: {modes}, level {new.level}: {self.reason}"


@dataclass(frozen=True, slots=True)
class Rule:
    """A condition that requires `level`. It begins when the smoothed signal reaches `enter`, and ends below `leave`."""

    signal: str
    level: int  # 0: watch only
    enter: float
    leave: float
    text: str


def build_rules(config: MonsoonConfig) -> tuple[Rule, ...]:
    """All conditions but one: `ConditionTracker` also raises an overloaded node without alternatives to level 4."""
    loss = 1 - config.quality_low
    failures = config.origin_failures
    lag_s = config.lag_high_s
    loss_text = "{value:.0%} of probes are not answered"
    fill_text = "{value:.0%} of fills fail at the origin"
    lag_text = "the event loop is {value:.2f} s late"

    def rule(signal: str, level: int, enter: float, text: str) -> Rule:
        ratio = _LEAVE_RATIO_LOAD if "load" in signal else _LEAVE_RATIO
        return Rule(signal, level, enter, enter * ratio, text)

    return (
        Rule("cut", 0, 0.5, 0.1, "the cluster is partitioned, {lost:.0%} of the members are lost"),
        Rule("minority", 2, 0.85, 0.2, "this node is on the minority side of the partition"),
        Rule("loss", 0, loss / 2, loss / 2 * _LEAVE_RATIO_LOW_LOSS, loss_text),
        rule("loss", 1, loss, loss_text),
        rule("origin", 0, failures / 5, fill_text),
        rule("origin", 2, failures, fill_text),
        Rule("thin_link", 2, 0.5, 0.2, "live segments arrive too slowly from the origin"),
        Rule("capped", 1, 0.5, 0.2, "bitrates are capped for lack of bandwidth"),
        rule("zone_load", 1, config.load_high, "the zone is at {value:.0%} of its capacity"),
        rule("node_load", 3, config.load_full, "this node is at {value:.0%} of its capacity"),
        rule("lag", 0, lag_s / 4, lag_text),
        rule("lag", 3, lag_s, lag_text),
        rule("lag", 4, 2 * lag_s, lag_text),
    )


def signal_values(signals: Signals) -> dict[str, float]:
    """The signals by the names that rules use; higher values are worse."""
    return {
        "cut": float(signals.side is not Side.WHOLE),
        "minority": float(signals.side is Side.MINORITY),
        "loss": 1 - signals.quality,
        "origin": signals.origin_failures,
        "thin_link": float(signals.thin_link),
        "capped": float(signals.capped),
        "zone_load": signals.zone_load,
        "node_load": signals.node_load,
        "lag": signals.lag_s,
    }


class ConditionTracker:
    """Smooths the signals and tracks which conditions they meet.

    Args:
        config: thresholds and smoothing.
    """

    def __init__(self, config: MonsoonConfig) -> None:
        self._config = config
        self._rules = build_rules(config)
        self._values = dict.fromkeys(signal_values(Signals()), 0.0)
        self._met: dict[Rule, None] = {}
        self._lost_share = 0.0
        self._updated_at: float | None = None

    def update(self, signals: Signals, now: float) -> RequiredLevel:
        """Add the signals measured at `now`, and return the level that they call for."""
        step_s = 0.0 if self._updated_at is None else min(_STEP_MAX_S, max(0.0, now - self._updated_at))
        self._updated_at = now if self._updated_at is None else max(self._updated_at, now)
        weight = 1 - math.exp(-step_s / self._config.smoothing_s)
        for name, value in signal_values(signals).items():
            self._values[name] += (value - self._values[name]) * weight
        if signals.side is not Side.WHOLE:
            self._lost_share = signals.lost_share
        self._met = {rule: None for rule in self._rules if self._is_met(rule)}
        return self._required_level()

    @property
    def conditions(self) -> dict[str, Condition]:
        """Those that are met, by signal; none if monsoon mode is off."""
        values = self._values
        lost = self._lost_share
        return {
            rule.signal: Condition(rule.level, rule.text.format(value=values[rule.signal], lost=lost))
            for rule in self._met  # the rules of a signal are in order of level
            if self._config.enabled
        }

    def _summary(self) -> str:
        """The main values, as the reason while no condition is met."""
        values = self._values
        return (
            f"{values['loss']:.0%} of probes are not answered, {values['origin']:.0%} of fills fail, "
            f"the zone is at {values['zone_load']:.0%} of its capacity"
        )

    def _is_met(self, rule: Rule) -> bool:
        value = self._values[rule.signal]
        return value >= (rule.leave if rule in self._met else rule.enter)

    def _required_level(self) -> RequiredLevel:
        if not (worst := self.conditions):
            return RequiredLevel(0, self._summary())
        met = sorted(worst.values(), key=lambda condition: -condition.level)
        level = met[0].level
        overloaded = "node_load" in worst
        if overloaded and ("minority" in worst or ("origin" in worst and worst["origin"].level >= 2)):
            level = 4  # rejected viewers have no other node, or missing objects cannot be fetched
        return RequiredLevel(
            min(level, self._config.level_max) + 1, "; ".join(condition.text for condition in met)
        )


class Monsoon:
    """The state machine of one node. Equal inputs give equal outputs.

    Args:
        config: thresholds, smoothing and dwell.
    """

    def __init__(self, config: MonsoonConfig) -> None:
        self._dwell_s = config.dwell_s
        self.tracker = ConditionTracker(config)
        self.automatic = State(Mode.CLEAR, 0)  # the state without an override
        self._changed_at = -math.inf  # last change of `automatic`
        self._lower_since: float | None = None  # since when a lower level has been enough
        self.state = self.automatic  # the state in effect
        self.reason = "no fault since the start"

    def update(self, signals: Signals, now: float) -> Transition | None:
        """Process the signals measured at `now` (monotonic seconds), and return the transition that they cause."""
        required = self.tracker.update(signals, now)
        reason = self._advance(required, now)
        override = signals.override
        if override is None or override.level is None:
            state = self.automatic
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

    def _advance(self, required: RequiredLevel, now: float) -> str:
        """Update `automatic`; the reason if it changed, else an empty string."""
        severity = self.automatic.severity
        if required.severity >= severity:
            self._lower_since = None
        elif self._lower_since is None:
            self._lower_since = now
        after = self._next_state(required, now)
        if after is None:
            return ""
        better_s = now - (self._changed_at if self._lower_since is None else self._lower_since)
        self.automatic = after
        self._changed_at = now
        self._lower_since = None
        return (
            required.reason
            if after.severity > severity
            else f"conditions have been better for {better_s:.0f} s; {required.reason}"
        )

    def _next_state(self, required: RequiredLevel, now: float) -> State | None:
        """The state to change to, or None to stay."""
        mode, level = self.automatic
        unchanged_s = now - self._changed_at
        lower_s = 0.0 if self._lower_since is None else now - self._lower_since
        if required.severity > self.automatic.severity:
            if unchanged_s < RISE_DELAY_S:
                return None
            lasts = mode is not Mode.CLEAR and required.level >= 2
            return State(Mode.MONSOON, required.level) if lasts else _watch_or_clear(required)
        if mode is Mode.RECOVERING:
            return _watch_or_clear(required) if unchanged_s >= self._dwell_s else None
        if mode is Mode.WATCH and lower_s >= _WATCH_DWELLS * self._dwell_s:
            return _watch_or_clear(required)
        if mode is Mode.MONSOON and required.level < 2:
            return State(Mode.RECOVERING, 1) if lower_s >= _MONSOON_DWELLS * self._dwell_s else None
        if mode is Mode.MONSOON and required.level < level and lower_s >= self._dwell_s:
            return State(Mode.MONSOON, required.level)
        return None


def state_for_level(level: int) -> State:
    """The state that an override to `level` forces."""
    return State(Mode.CLEAR if level == 0 else Mode.WATCH if level == 1 else Mode.MONSOON, level)


def _watch_or_clear(required: RequiredLevel) -> State:
    return State(Mode.WATCH, min(required.level, 1)) if required.severity else State(Mode.CLEAR, 0)
