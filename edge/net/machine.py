"""What a process may use of its machine: cores, memory, open files and network, within the limits of its container."""

import os
import resource
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

from edge.config.sizing import Machine

_ROOT = Path("/")
_OPEN_FILES_MAX = 1 << 20  # Linux's default of fs.nr_open, which also holds without a limit


def read_machine() -> Machine:
    """The limits of this process."""
    hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    open_files = _OPEN_FILES_MAX if hard == resource.RLIM_INFINITY else min(hard, _OPEN_FILES_MAX)
    return Machine(cores_limit(), memory_limit_bytes(), open_files)


def allow_open_files() -> None:
    """Raise this process's limit of open files as far as the system allows."""
    hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    with suppress(ValueError, OSError):  # macOS refuses some values
        resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))


def cores_limit(root: Path = _ROOT, pid: int = 0) -> float:
    """The cores that a process (0: this one) may run on, or the lowest quota of its control groups if that is less."""
    cores = float(len(os.sched_getaffinity(pid)))
    for group, is_unified in _groups(root, pid, "cpu"):
        names = ("cpu.max",) if is_unified else ("cpu.cfs_quota_us", "cpu.cfs_period_us")
        cores = min(cores, quota_cores(" ".join(_read(group / name) for name in names)) or cores)
    return cores


def quota_cores(text: str) -> float:
    """The cores in a quota and its period, such as `50000 100000`; 0 if there is no quota."""
    quota, _, period = text.partition(" ")
    return int(quota) / int(period) if quota.isdecimal() and period.isdecimal() and int(period) else 0.0


def memory_limit_bytes(root: Path = _ROOT) -> int:
    """The lowest limit of the control groups that this process is in, or the memory of the machine if that is less."""
    limit = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")
    for group, is_unified in _groups(root, 0, "memory"):
        text = _read(group / ("memory.max" if is_unified else "memory.limit_in_bytes"))
        if text.isdecimal():  # not "max"
            limit = min(limit, int(text))
    return limit


def interface_kbps(root: Path = _ROOT) -> int:
    """The speed of all network cards that are up; 0 if one states none, or there is none, as in most containers."""
    cards = (device.parent for device in root.glob("sys/class/net/*/device"))
    speeds_mbps = [_read(card / "speed") for card in cards if _read(card / "operstate") != "down"]
    return 1000 * sum(map(int, speeds_mbps)) if all(map(str.isdecimal, speeds_mbps)) else 0


def _groups(root: Path, pid: int, controller: str) -> Iterator[tuple[Path, bool]]:
    """The folders of a process's control groups and of those above them, and whether each is of version 2."""
    for line in _read(root / f"proc/{pid or 'self'}/cgroup").splitlines():
        _, controllers, path = line.split(":", 2)
        if controllers and controller not in controllers.split(","):
            continue
        top = root / "sys/fs/cgroup" / (controller if controllers else "")
        group = top / path.lstrip("/")
        while group != top and top in group.parents:
            yield group, not controllers
            group = group.parent
        yield top, not controllers


def _read(file: Path) -> str:
    with suppress(OSError):  # most container runtimes show only some of the groups
        return file.read_text().strip()
    return ""
