"""What each viewer saw in each second, and the figures that follow from it."""

from collections.abc import Callable, Sequence
from itertools import pairwise

from msgspec import Struct, field

from loadtest.checks.comparison.figures import ALL_AFFECTED, UNAFFECTED, PathGroup
from loadtest.checks.comparison.paths.plan import BADLY_PEERED, PathFault, Session

STEADY_S = 10  # for which a viewer must play on to count as well
_WELL_SHARE = 0.9
_RAMP_S = 10  # in which a new viewer may have any bitrate, since players begin with the lowest


class Second(Struct, kw_only=True):
    """One second of one viewer."""

    zone: str  # from which the newest video segment came; empty before the first
    kbps: float  # of its rendition
    stalled_s: float  # with the wait for an overdue first picture
    media_s: float  # received
    media_bytes: float
    buffer_s: float = 0.0


class Timeline(Struct):
    """One viewer."""

    session: Session
    seconds: dict[int, Second] = field(default_factory=dict)  # by the second of the run
    zones: list[str] = field(default_factory=list)  # of each video segment

    @property
    def moves(self) -> int:
        """Changes of the zone. A start in another zone than their own is one too."""
        return sum(old != new for old, new in pairwise([self.session.home, *self.zones]))

    def during(self, seconds: range) -> dict[int, Second]:
        """Those of these seconds in which the viewer was there."""
        return {at_s: self.seconds[at_s] for at_s in seconds if at_s in self.seconds}

    def is_well(self, from_s: int, poor_kbps: float) -> bool:
        """Whether the viewer plays on for `STEADY_S` without a stall, and above that bitrate."""
        return all(
            not second.stalled_s and (second.kbps > poor_kbps or at_s < self.session.begin_s + _RAMP_S)
            for at_s, second in self.during(range(from_s, from_s + STEADY_S)).items()
        )


def measure_groups(
    timelines: Sequence[Timeline], fault: PathFault, end_s: int, lowest_kbps: float
) -> dict[str, PathGroup]:
    """The figures of the affected viewers, of those with each player, and of the others, in a run of `end_s`."""
    affected = [viewer for viewer in timelines if fault.affects(viewer.session.place)]
    groups = {ALL_AFFECTED: affected}
    for player in sorted({viewer.session.player for viewer in affected}, key=str.lower):
        groups[player] = [viewer for viewer in affected if viewer.session.player == player]
    groups[UNAFFECTED] = [viewer for viewer in timelines if not fault.affects(viewer.session.place)]
    return {name: _measure(group, fault, end_s, lowest_kbps) for name, group in groups.items() if group}


def are_back(viewers: Sequence[Timeline], at_s: int, lowest_kbps: float) -> bool:
    """Whether all get their video from their own zone for `STEADY_S`, and 90% are well."""
    return _are_well(viewers, at_s, lowest_kbps) and all(
        second.zone in ("", viewer.session.home)
        for viewer in viewers
        for second in viewer.during(range(at_s, at_s + STEADY_S)).values()
    )


def _are_well(viewers: Sequence[Timeline], at_s: int, poor_kbps: float) -> bool:
    are_well = [viewer.is_well(at_s, poor_kbps) for viewer in viewers if at_s in viewer.seconds]
    return sum(are_well) >= _WELL_SHARE * len(are_well)


def _measure(viewers: Sequence[Timeline], fault: PathFault, end_s: int, lowest_kbps: float) -> PathGroup:
    in_fault = range(fault.at_s, fault.repair_at_s)
    afterwards = range(fault.repair_at_s, end_s)
    seconds = [second for viewer in viewers for second in viewer.during(in_fault).values()]
    poor_kbps = max(lowest_kbps, fault.link_kbps / BADLY_PEERED.seats)
    return PathGroup(
        sessions=len(viewers),
        present_s=len(seconds),
        stalled_s=sum(second.stalled_s for second in seconds),
        media_s=sum(second.media_s for second in seconds),
        media_bytes=sum(second.media_bytes for second in seconds),
        stalled_later_s=sum(
            second.stalled_s for viewer in viewers for second in viewer.during(afterwards).values()
        ),
        well_s=_holds_after_s(in_fault, lambda at_s: _are_well(viewers, at_s, poor_kbps)),
        back_s=_holds_after_s(afterwards, lambda at_s: are_back(viewers, at_s, lowest_kbps)),
        moved=sum(viewer.moves > 0 for viewer in viewers),
        moves_max=max(viewer.moves for viewer in viewers),
    )


def _holds_after_s(period: range, condition: Callable[[int], bool]) -> int | None:
    """After how many seconds of a period a condition holds for the rest of it. It looks `STEADY_S` ahead."""
    after_s = None
    for at_s in range(period.stop - STEADY_S, period.start - 1, -1):
        if not condition(at_s):
            break
        after_s = at_s - period.start
    return after_s
