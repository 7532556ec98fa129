"""Measures how busy processes are, from the statistics of Linux's scheduler."""

import time
from collections.abc import Iterable, Mapping
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple


class Times(NamedTuple):
    """How a process has spent its time so far, seconds."""

    running_s: float
    waiting_s: float  # for a core, because others had them all or its quota was used up

    @classmethod
    def parse(cls, schedstat: str) -> Times:
        """From the contents of /proc/PID/schedstat.

        Raises:
            ValueError: they are incomplete.
        """
        running_ns, waiting_ns, _ = schedstat.split()
        return cls(int(running_ns) / 1e9, int(waiting_ns) / 1e9)


class Reading(NamedTuple):
    """The times of some processes at one moment."""

    at: float  # seconds since the machine started
    times: Mapping[int, Times]  # by process id


def read_processes(pids: Iterable[int]) -> Reading:
    """The times of those processes that exist."""
    times = {}
    for pid in pids:
        with suppress(OSError, ValueError):
            times[pid] = Times.parse(Path(f"/proc/{pid}/schedstat").read_text())
    return Reading(time.clock_gettime(time.CLOCK_BOOTTIME), times)


def waits_for_disk(pid: int) -> bool:
    """Whether a process is in uninterruptible sleep."""
    with suppress(OSError):
        return Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2].startswith("D")
    return False


class ProcessorUsage(NamedTuple):
    """Of some processes between two readings."""

    cores: float = 0.0  # that they have used together
    busy: Mapping[int, float] = {}  # by process id: share of the time in which it had work, 0 to 1


class ProcessorMeter:
    """Compares each reading with the one before."""

    def __init__(self) -> None:
        self._last = Reading(0.0, {})
        self._usage = ProcessorUsage()

    def update(self, reading: Reading) -> ProcessorUsage:
        """The usage since the last reading; the same as before if this one is not newer."""
        before = self._last.times
        seconds = reading.at - self._last.at
        if seconds > 0:
            both = {pid: (before[pid], now) for pid, now in reading.times.items() if pid in before}
            running_s = sum(now.running_s - then.running_s for then, now in both.values())
            busy = {pid: min(1.0, (sum(now) - sum(then)) / seconds) for pid, (then, now) in both.items()}
            self._last = reading
            self._usage = ProcessorUsage(running_s / seconds, busy)
        return self._usage
