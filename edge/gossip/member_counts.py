"""Numbers of members, kept up to date with every change, so that large clusters need not be counted."""

from collections import Counter

from edge.model import Member, Status


class MemberCounts:
    """Members by status, and live ones by zone, region and ISP."""

    __slots__ = ("by_isp", "by_region", "by_status", "by_zone")

    def __init__(self) -> None:
        self.by_status = dict.fromkeys(Status, 0)
        self.by_zone: Counter[str] = Counter()
        self.by_region: Counter[str] = Counter()
        self.by_isp: Counter[str] = Counter()

    def add(self, member: Member, status: Status, number: int = 1) -> None:
        """Count a member with this status `number` times; -1 removes it."""
        self.by_status[status] += number
        if status is Status.ALIVE:
            for counts, label in (
                (self.by_zone, member.zone),
                (self.by_region, member.region),
                (self.by_isp, member.isp),
            ):
                counts[label] += number
                if not counts[label]:
                    del counts[label]  # labels of former members would add up

    def copy(self) -> MemberCounts:
        """Return independent counts that are equal now."""
        copied = MemberCounts()
        copied.by_status.update(self.by_status)
        copied.by_zone.update(self.by_zone)
        copied.by_region.update(self.by_region)
        copied.by_isp.update(self.by_isp)
        return copied
