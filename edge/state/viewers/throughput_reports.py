"""The throughput that players report for one source of video. One address counts for a few players at most."""

from collections import Counter
from typing import NamedTuple

REPORT_S = 120.0  # a report counts for this long; players send one about every 30 s
PLAYERS_MIN = 10  # fewer say nothing about the source
PLAYERS_PER_ADDRESS = 4  # of more behind one address, the first ones count
PLAYERS_MAX = 1024


class _Report(NamedTuple):
    kbps: int
    at: float


class ThroughputReports:
    """The latest report of each player. Times are monotonic seconds."""

    def __init__(self) -> None:
        self._reports: dict[tuple[str, str], _Report] = {}  # by address and player, the oldest first
        self._per_address = Counter[str]()

    def add(self, player: str, address: str, kbps: int, now: float) -> None:
        """Count a report, unless there are enough players behind its address or in all."""
        self._remove_old(now)
        key = (address, player)
        if self._reports.pop(key, None) is None:
            if len(self._reports) >= PLAYERS_MAX or self._per_address[address] >= PLAYERS_PER_ADDRESS:
                return
            self._per_address[address] += 1
        self._reports[key] = _Report(kbps, now)

    def median_kbps(self, now: float) -> int | None:
        """The throughput that half of the players reach; None if too few have reported."""
        self._remove_old(now)
        if len(self._reports) < PLAYERS_MIN:
            return None
        return sorted(report.kbps for report in self._reports.values())[len(self._reports) // 2]

    def _remove_old(self, now: float) -> None:
        while self._reports:
            key, report = next(iter(self._reports.items()))
            if now - report.at < REPORT_S:
                return
            del self._reports[key]
            self._per_address -= Counter({key[0]: 1})  # without addresses that have none left
