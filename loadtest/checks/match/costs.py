"""How much processor time each part of a match takes."""

import os
import time
from collections import defaultdict
from contextlib import suppress

import psutil

from loadtest.checks.comparison.processors import read_ticks

_REST = "commands, kernel and the rest"
# A word in the command line of a process, and its part. The first that matches counts.
_PARTS = (
    ("match.viewers", "simulated viewers"),
    ("haproxy", "HAProxy"),
    ("nginx: ", "nginx"),
    ("/opt/edge/bin/", "nodes"),
    ("chromium", "Chromium"),
    ("delay_line", "delay lines"),
    ("edge origin", "origins"),
)


class Costs:
    """Counts from its creation on. A process that has ended loses the time since the last `sample`."""

    def __init__(self) -> None:
        self._began = time.monotonic()
        self._ticks = read_ticks()
        self._before = _processor_times()
        self._seconds = defaultdict[str, float](float)

    def sample(self) -> None:
        """Add the time since the last call."""
        now = _processor_times()
        for (pid, part), seconds in now.items():
            self._seconds[part] += seconds - self._before.get((pid, part), 0.0)
        self._before = now

    def cores(self) -> dict[str, float]:
        """The cores that each part has used on average."""
        ticks = read_ticks()
        busy = 1 - (ticks.idle - self._ticks.idle) / max(1, ticks.total - self._ticks.total)
        passed_s = time.monotonic() - self._began
        parts = {part: seconds / passed_s for part, seconds in self._seconds.items()}
        return parts | {_REST: max(0.0, busy * len(os.sched_getaffinity(0)) - sum(parts.values()))}


def _processor_times() -> dict[tuple[int, str], float]:
    times = {}
    for process in psutil.Process().children(recursive=True):
        with suppress(psutil.Error):
            command = " ".join(process.cmdline())
            if part := next((part for word, part in _PARTS if word in command), None):
                used = process.cpu_times()
                times[process.pid, part] = used.user + used.system
    return times
