"""The number of viewers of a scenario over time, and what else its file says about them."""

from edge.demo.match.curve import Curve
from loadtest.load.scenario.audience import limit_bitrates
from loadtest.load.scenario.schema import Audience, Published, Scenario

_MINUTE_S = 60.0


class ViewerCurve:
    """Viewers who want to watch, by time."""

    def __init__(self, scenario: Scenario) -> None:
        self._peak = scenario.audience.peak
        points, start = scenario.points, scenario.audience.start
        self._curve = Curve.through(points) if points else Curve(start, scenario.event)

    def viewers(self, at_s: float) -> float:
        """Number of viewers at a time."""
        return self._curve.share(at_s) * self._peak

    def growth_per_min(self, at_s: float) -> float:
        """How many more viewers there are than a minute before."""
        return self.viewers(at_s) - self.viewers(max(0.0, at_s - _MINUTE_S))

    def knots(self) -> list[float]:
        """Times at which the curve changes its slope, in order."""
        return self._curve.knots()


def kbps_per_viewer(audience: Audience) -> float:
    """Mean bitrate without faults, kilobits a second."""
    return sum(one.kbps * one.share for one in limit_bitrates(audience).rung)


def value_of(scenario: Scenario, published: Published) -> float:
    """What the scenario says about a published figure."""
    curve = ViewerCurve(scenario)
    if published.figure == "viewers":
        return curve.viewers(published.at_s)
    if published.figure == "growth-per-min":
        return curve.growth_per_min(published.at_s)
    return kbps_per_viewer(scenario.audience)


def dated(scenario: Scenario) -> list[tuple[float, str]]:
    """Time and kind of every event and fault, in order of time."""
    return sorted((one.at_s, str(one.__struct_config__.tag)) for one in (*scenario.event, *scenario.fault))
