"""Limits the processor time of processes with a control group of version 1 or 2, as a container's limit does."""

import time
import uuid
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import psutil

from loadtest.checks.bench.rows import NotMeasuredError
from loadtest.checks.bench.viewers.costs import used_us

_TOP = Path("/sys/fs/cgroup")
_PERIOD_US = 100_000  # the default of control groups


class CpuLimit:
    """The limit of a control group, which is empty and unlimited at first."""

    def __init__(self, quota_file: Path) -> None:
        self._quota_file = quota_file

    def apply(self, processes: Iterable[psutil.Process], cores: float) -> None:
        """Let some processes, and those that they start later, share so many cores."""
        self._quota_file.write_text(str(round(cores * _PERIOD_US)))
        for process in processes:
            self._quota_file.with_name("cgroup.procs").write_text(str(process.pid))


@contextmanager
def cpu_limit(top: Path = _TOP) -> Iterator[CpuLimit]:
    """Create a control group, and remove it at the end. Raises NotMeasuredError if that is not allowed."""
    is_unified = (top / "cgroup.controllers").exists()
    group = (top if is_unified else top / "cpu") / f"edge-bench-{uuid.uuid4().hex[:8]}"
    quota_file = group / ("cpu.max" if is_unified else "cpu.cfs_quota_us")
    try:
        group.mkdir()
    except OSError as error:
        raise NotMeasuredError(f"cannot create {group}: {error.strerror}; run it as root") from None
    if not quota_file.exists():
        group.rmdir()
        raise NotMeasuredError(
            f"groups in {group.parent} have no {quota_file.name}; enable the controller cpu"
        )
    try:
        yield CpuLimit(quota_file)
    finally:
        # A process that is exiting cannot be moved, and keeps the group busy for a moment.
        deadline = time.monotonic() + 5
        while (pids := (group / "cgroup.procs").read_text().split()) and time.monotonic() < deadline:
            for pid in pids:
                with suppress(ProcessLookupError):
                    (group.parent / "cgroup.procs").write_text(pid)
            time.sleep(0.05)
        group.rmdir()


class Usage:
    """Measures processor time from its creation on."""

    def __init__(self, processes: list[psutil.Process]) -> None:
        self._processes = processes
        self._began = time.monotonic()
        self._before_us = used_us(processes)

    def cores(self) -> float:
        """What the processes have used on average."""
        return (used_us(self._processes) - self._before_us) / 1e6 / (time.monotonic() - self._began)
