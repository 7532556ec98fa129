"""Measures how near nginx, the workers and the main process are to their limits.

Where this process sees nginx's processes, it reads their times itself. In another container, `nginx.sh` writes them:

    4711.25 50000 100000       seconds since the machine started, and the container's quota with its period
    23 1520000 340000 17       for each process, its id and /proc/PID/schedstat
"""

import os
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

from edge.decide.overload.judge import Strain
from edge.decide.overload.thresholds import PROCESSOR_FULL
from edge.net.machine import cores_limit, quota_cores
from edge.net.processor import ProcessorMeter, Reading, Times, read_processes
from edge.nginx.shared_folder import SharedFolder
from edge.nginx.status import StubStatus
from edge.nginx.workers.pool import WorkerPool

_READING_MAX_AGE_S = 5.0


class _Master(NamedTuple):
    """nginx's first process, as this one sees it."""

    cores: float
    shares_limit: bool  # with this process


@dataclass(eq=False, repr=False)
class StrainMeter:
    """Compares each measurement with the one before."""

    folder: SharedFolder  # that nginx and this process share
    status: StubStatus  # of nginx
    workers: WorkerPool  # of this node

    def __post_init__(self) -> None:
        self._own = ProcessorMeter()
        self._nginx = ProcessorMeter()
        self._master: _Master | None = None

    def measure(self) -> Strain:
        """The strain since the last call."""
        own = self._own.update(read_processes([os.getpid(), *self.workers.pids.values()]))
        reading, nginx_cores = self._read_nginx()
        nginx = self._nginx.update(reading)
        sizing = self.status.sizing
        shared_cores = nginx.cores if self._master and self._master.shares_limit else 0.0
        main = own.busy.get(os.getpid(), 0.0)
        shares = (
            (own.cores + shared_cores) / cores_limit(),  # limits can change while a container runs
            nginx.cores / nginx_cores,
            sum(nginx.busy.values()) / (sizing.nginx_workers if sizing else max(1, len(nginx.busy))),
            *(busy for pid, busy in own.busy.items() if pid != os.getpid()),
            main if main >= PROCESSOR_FULL else 0.0,  # its time does not grow with the viewers
        )
        queue_s = max([self.status.delay_s, *(report.lag_s for report in self.workers.reports.values())])
        waiting = 1 - own.cores / busy if (busy := sum(own.busy.values())) else 0.0
        return Strain(max(shares), queue_s, self.status.lacks_connections, waiting)

    def _read_nginx(self) -> tuple[Reading, float]:
        """The times of nginx's processes, as far as they are known, and the cores that they may use."""
        with suppress(OSError, ValueError):
            pid = int(self.folder.pid.read_text())
            self._master = _find_master(pid)
            if self._master:
                children = Path(f"/proc/{pid}/task/{pid}/children").read_text().split()
                return read_processes(map(int, children)), self._master.cores
        self._master = None
        nothing = read_processes(())
        with suppress(OSError, ValueError):
            first, *lines = self.folder.processor.read_text().splitlines()
            at, _, quota = first.partition(" ")
            times = {int(pid): Times.parse(rest) for pid, _, rest in (line.partition(" ") for line in lines)}
            if float(at) > nothing.at - _READING_MAX_AGE_S:
                return Reading(float(at), times), quota_cores(quota.strip()) or os.cpu_count() or 1
        return nothing, 1.0


def _find_master(pid: int) -> _Master | None:
    """nginx's first process; None if the id is that of another process, because nginx is in another container."""
    process = Path(f"/proc/{pid}")
    if not (process / "cmdline").read_bytes().startswith(b"nginx: master"):
        return None
    shares_limit = (process / "cgroup").read_text() == Path("/proc/self/cgroup").read_text()
    return _Master(cores_limit(pid=pid), shares_limit)
