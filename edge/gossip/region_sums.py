"""Publishes the sums of this node's region while it is the reporter, and keeps those of all regions."""

import zlib

from edge.gossip.core import Core
from edge.gossip.outbox import MESSAGE_MAX_BYTES
from edge.gossip.version_clock import VersionClock
from edge.model import HotSegment, RegionSum, Status
from edge.state.regions import sum_loads
from edge.state.reports import Report, ReportTable
from edge.wire.messages import REGIONS_FRAME, RegionRow, encode

EVERY_S = 1.0
_TOP = 1  # most requested segments in a sum
_ROW_MAX_BYTES = MESSAGE_MAX_BYTES - len(b"".join(REGIONS_FRAME))
_EXPIRES_S = 60.0  # sums of a former reporter


class RegionSums:
    """The latest sums of each region. `versions` are those of this node's reports."""

    def __init__(self, core: Core, versions: VersionClock, now: float) -> None:
        self._core = core
        self._versions = versions
        self._version = 0
        self._reports: ReportTable[RegionSum] = ReportTable(
            core.config.members_max, core.members.lowest_report
        )
        first_s = EVERY_S * zlib.crc32(core.name.encode()) / 2**32  # not all regions at once
        core.timers.at(now + first_s, self._update)

    def on_rows(self, rows: list[RegionRow], now: float) -> int:
        """Merge sums that other nodes have published. Return how many were newer."""
        core = self._core
        count = 0
        for row in self._reports.newer(rows):
            if row.node != core.name and self._reports.put(row.node, Report(row.version, row.sums, now)):
                self._forward(row)
                count += 1
        return count

    def by_region(self) -> dict[str, RegionSum]:
        """Return the newest sums of each region; empty unless the cluster is large."""
        core = self._core
        if not core.regions.are_summed:
            return {}
        newest: dict[str, Report[RegionSum]] = {}
        for node in self._reports.nodes():
            report = self._reports.get(node)
            peer = core.members.get(node)
            if (
                not (report and peer)
                or peer.status is not Status.ALIVE
                or core.reputation.is_quarantined(node)
            ):
                continue
            known = newest.get(peer.member.region)
            if known is None or known.at < report.at:
                newest[peer.member.region] = report
        return {region: report.value for region, report in newest.items()}

    def _update(self, now: float) -> None:
        core = self._core
        core.timers.at(now + EVERY_S, self._update)
        core.regions.update()
        for node in self._reports.nodes():
            report = self._reports.get(node)
            if report and now - report.at > _EXPIRES_S:
                self._reports.forget(node)
        if not core.regions.are_summed:
            return
        for node in core.popularity.nodes():  # known from before the cluster became large
            if core.regions.is_other(node):
                core.popularity.forget(node)
                core.qualities.forget(node)
        if core.regions.is_reporter(core.name):
            self._publish(now)

    def _publish(self, now: float) -> None:
        core = self._core
        names = [name for name in core.regions.own if core.members.is_alive(name)]
        reports = [report for name in names if (report := core.loads.get(name))]
        lost = sum(peer.partitioned for peer in core.members.peers()) if core.interval.partitioned else 0
        sums = sum_loads([report.value for report in reports], lost, self._top(names))
        self._version = self._versions.next(self._version, now)
        self._reports.put(core.name, Report(self._version, sums, now))
        self._forward(RegionRow(core.name, self._version, sums))

    def _top(self, names: list[str]) -> tuple[HotSegment, ...]:
        rates: dict[str, float] = {}
        for name in names:
            if report := self._core.popularity.get(name):
                for segment in report.value:
                    rates[segment.path] = rates.get(segment.path, 0.0) + segment.rate
        hottest = sorted(rates, key=lambda path: (-rates[path], path))[:_TOP]
        return tuple(HotSegment(path, round(rates[path], 1)) for path in hottest)

    def _forward(self, row: RegionRow) -> None:
        core = self._core
        encoded = encode(row)
        if len(encoded) > _ROW_MAX_BYTES:
            core.counters.oversize += 1
        elif not core.suppress_rebroadcast:
            core.broadcasts.regions.put(row.node, encoded, core.config.retransmit)
