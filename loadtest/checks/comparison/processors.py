"""How busy the machine's processors are."""

import os
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

_WINDOW = 5  # samples; the processors are saturated if they are busy for so long


class Ticks(NamedTuple):
    """Time of the processors since the machine started, in clock ticks."""

    idle: int
    total: int
    stolen: int = 0  # the part of the total that a hypervisor gave to others


def read_ticks() -> Ticks:
    """The sums of the processors that this process may use."""
    names = [f"cpu{number}" for number in sorted(os.sched_getaffinity(0))]
    lines = (line.split() for line in Path("/proc/stat").read_text().splitlines())
    rows = [[int(one) for one in fields[1:9]] for fields in lines if fields[0] in names]
    return Ticks(sum(row[3] + row[4] for row in rows), sum(map(sum, rows)), sum(row[7] for row in rows))


def busiest_share(samples: Sequence[Ticks]) -> float:
    """The share of the time that the processors were busy, in the busiest five intervals in a row."""
    pairs = zip(samples, samples[min(_WINDOW, len(samples) - 1) :], strict=False)
    return max(1 - (last.idle - first.idle) / max(1, last.total - first.total) for first, last in pairs)
