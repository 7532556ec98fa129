"""Which seconds of a match are simulated, and with which ages of loads.

A complete run simulates every second. A short one simulates those around each event and fault; between them the
number of viewers jumps to that of the curve.
"""

import math
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from typing import Literal

from edge.demo.match.events import PushNotice, StarWalksIn
from loadtest.load.report.files import Spans, merge_spans
from loadtest.load.scenario.curve import ViewerCurve, dated
from loadtest.load.scenario.schema import Scenario
from loadtest.simulations.match.packet_windows import BEFORE_S, LENGTH_S, Window

_BEFORE_S, _AFTER_S = 5, 25  # of an event, in a short run
_CROWD_S = 65  # after an event that brings many viewers, because growth is measured over a minute
_AFTER_FAULT_S = 90
_FAULT_MAX_S = 240


@dataclass(frozen=True, slots=True)
class Period:
    """Consecutive seconds that are simulated alike."""

    begin_s: int
    end_s: int  # not included
    view_age_s: float  # 95% of all known loads are younger, unless a packet simulation measures it
    window: Window | None = None

    @property
    def fidelity(self) -> Literal["steps", "packets"]:
        """Whether a packet simulation measures the age of known loads."""
        return "packets" if self.window else "steps"


def complete(scenario: Scenario, view_age_s: float) -> list[Period]:
    """Every second."""
    return [Period(0, math.ceil(scenario.for_s), view_age_s)]


def short(scenario: Scenario, fault_spans: Spans, view_age_s: float) -> list[Period]:
    """Seconds around events and faults, and around the peak."""
    curve, end_s = ViewerCurve(scenario), math.ceil(scenario.for_s)
    knots = [at_s for at_s in curve.knots() if at_s < end_s]
    peak_s = max([*knots, end_s - 1], key=lambda at_s: (curve.viewers(at_s), -at_s))
    spans = [(at_s - _BEFORE_S, at_s + _AFTER_S) for at_s in [*(at_s for at_s, _ in dated(scenario)), peak_s]]
    crowds = [one.at_s for one in scenario.event if isinstance(one, StarWalksIn | PushNotice)]
    if scenario.points:  # the minute in which most viewers arrive
        crowds.append(max(range(end_s), key=lambda at_s: curve.growth_per_min(at_s + 60)))
    spans += [(at_s, at_s + _CROWD_S) for at_s in crowds]
    for fault_s, over_s in fault_spans:
        spans.append((fault_s - _BEFORE_S, min(over_s, fault_s + _FAULT_MAX_S)))
        spans.append((over_s - _BEFORE_S, over_s + _AFTER_FAULT_S))
    within = [(max(0, int(start)), min(end_s, int(end))) for start, end in spans]
    merged = merge_spans((start, end) for start, end in within if start < end)
    return [Period(int(start), int(end), view_age_s) for start, end in merged]


def with_windows(periods: Iterable[Period], windows: Sequence[Window]) -> list[Period]:
    """The same seconds, of which those of packet simulations are periods of their own.

    Both are in order of time, and windows do not overlap.
    """
    divided = []
    for period in periods:
        at_s = period.begin_s
        for window in windows:
            begin_s = max(at_s, int(window.at_s) - BEFORE_S)
            end_s = min(period.end_s, int(window.at_s) - BEFORE_S + LENGTH_S)
            if begin_s < end_s:
                if at_s < begin_s:
                    divided.append(replace(period, begin_s=at_s, end_s=begin_s))
                divided.append(replace(period, begin_s=begin_s, end_s=end_s, window=window))
                at_s = end_s
        if at_s < period.end_s:
            divided.append(replace(period, begin_s=at_s))
    return divided
