"""Measures how late the event loop runs."""

import asyncio
import time

_EVERY_S = 0.05
_GAIN = 1 / 8
_FIRST_MAX_S = 1.0  # one long pause, as of a virtual machine, is no overload; each further one counts more


class LagMeter:
    """Event-loop lag: the time by which a short sleep ends too late."""

    def __init__(self) -> None:
        self.lag_s = 0.0  # exponentially smoothed

    async def run(self) -> None:
        """Measure until cancelled."""
        while True:
            started_at = time.monotonic()
            await asyncio.sleep(_EVERY_S)
            lag_s = max(0.0, time.monotonic() - started_at - _EVERY_S)
            lag_s = min(lag_s, _FIRST_MAX_S + self.lag_s / _GAIN)
            self.lag_s += (lag_s - self.lag_s) * _GAIN
