"""Searches the number of viewers that a server carries.

Viewers arrive until a limit is met. Arrivals cost more than watching, and trouble shows late, so a second run must then
hold a little less than that number. If it meets a limit too, further runs try fewer.
"""

import asyncio
import math
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field, replace
from typing import Any

from loadtest.load.drive.limits import WINDOW_S, Limit, find_limit
from loadtest.load.drive.node_metrics import read_limits
from loadtest.load.drive.run import OnSecond, Setting
from loadtest.load.drive.series import Second
from loadtest.load.scenario.load import steady, through

_ARRIVALS_MIN = 5.0  # a second
_GROWTH = 0.015  # a second, as a share of the viewers
_FIRST_SHARE, _NEXT_SHARE = 0.95, 0.85  # of the viewers at which a limit was met
_RUNS_MAX = 6
_PAUSE_S = 20.0  # in which a node stops counting the viewers of the last run
_RAMP_SHARE = 1 / 3  # of the time that the first run took to as many viewers

Run = Callable[[Setting, OnSecond], Awaitable[dict[str, Any]]]


def rising_viewers(most: int) -> list[tuple[float, float]]:
    """Seconds and viewers of the first run."""
    points = [(0.0, 0.0)]
    while (viewers := points[-1][1]) < most:
        points.append((float(len(points)), min(most, viewers + max(_ARRIVALS_MIN, _GROWTH * viewers))))
    return points


@dataclass(slots=True)
class CapacitySearch:
    """Searches up to the viewers of `setting`, whose speed shortens ramps and pauses; a number must hold `hold_s`."""

    setting: Setting
    hold_s: float
    run: Run
    recover: Callable[[], Awaitable[None]]  # waits until the server has ended its bitrate caps
    say: Callable[[str], None]
    _runs: list[dict[str, Any]] = field(default_factory=list)
    _limit: Limit | None = None  # the last that was met
    _node_limits: list[tuple[str, float]] = field(default_factory=list)

    async def search(self) -> dict[str, Any]:
        """The report of the last run, with the result as `capacity`."""
        most, speed = self.setting.viewers, self.setting.speed
        points = [(at_s / speed, viewers) for at_s, viewers in rising_viewers(most)]
        points.append((points[-1][0] + self.hold_s, most))
        rising = replace(
            self.setting, scenario=through(tuple(points), "capacity", "Rising viewers"), speed=1.0
        )
        report, limit, viewers = await self._try(rising)
        share = _FIRST_SHARE
        while limit and len(self._runs) < _RUNS_MAX and (fewer := math.floor(share * viewers)):
            await asyncio.sleep(_PAUSE_S / speed)
            await self.recover()
            ramp_s = max(WINDOW_S, _RAMP_SHARE * len(rising_viewers(fewer)) / speed)
            scenario = steady(fewer, ramp_s + self.hold_s, ramp_s)
            report, limit, _ = await self._try(replace(rising, scenario=scenario, viewers=fewer))
            viewers, share = fewer, _NEXT_SHARE
        capacity = {
            "viewers": None if limit else viewers,
            "hold_s": self.hold_s,
            "limit": self._limit and self._limit._asdict(),
            "node_limits": [{"binding": name, "viewers": count} for name, count in self._node_limits],
            "runs": self._runs,
        }
        return report | {"title": "Search for the capacity", "capacity": capacity}

    async def _try(self, setting: Setting) -> tuple[dict[str, Any], Limit | None, int]:
        """Run until a limit is met. The report, that limit, and the viewers before it began to show."""
        seconds: list[Second] = []
        limit: Limit | None = None
        reading: asyncio.Task[list[tuple[str, float]]] | None = None

        def on_second(_done_s: int, last: Second) -> bool:
            nonlocal limit, reading
            if limit is None:
                seconds.append(last)
                if limit := find_limit(seconds):
                    reading = asyncio.create_task(read_limits(setting.admin_urls))
            return limit is not None

        report = await self.run(setting, on_second)
        viewers = setting.viewers
        if limit and reading:
            self._limit, self._node_limits = limit, await reading
            viewers = round(seconds[-min(len(seconds), WINDOW_S - 2)].sums["viewers"])
        self._runs.append({"viewers": viewers, "limit": limit and limit.name})
        self.say(f"{viewers:,} viewers: {limit.reason if limit else 'no limit was met'}")
        return report, limit, viewers
