"""Who watches which stream, where and when. Each run has a stream of its own, so a system is started only once."""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from loadtest.checks.comparison.systems import NO_PREWARM, System
from loadtest.checks.comparison.topology import SEGMENT_S, STREAM_PATH, ZONES, Zone
from loadtest.load.drive.arrivals import address_in

COLD_ZONE, CROWD_ZONE, EMPTY_ZONE = ZONES
RUNS = 7
VIEWERS = 15  # in the cold zone
REWIND_SEGMENTS = 30
_LEAD_S = 10  # from the crowd's first viewer to that of the cold zone
_ARRIVALS_S = 6
_RUN_S = 20
_STAYERS = 2  # the first viewers of a zone, who watch until the end
_SHORT_S = 4  # the sessions of the others, so that two cores can play them
_TURN_S = 3  # until the next system begins, for each core that a system needs
_CASE_MIN_S = 12  # between two runs of a system


class Case(NamedTuple):
    """A situation; `aim` is the longest wait with `edge`, as a multiple of the baseline's."""

    scenario: str
    name: str
    aim: float


LIVE = Case("cold-zone", "live", 0.4)
CLIP = Case("highlight", "clip", 0.4)
REWIND = Case("highlight", "rewind", 0.4)
CASES = (LIVE, CLIP, REWIND)  # in this order, no other crowd competes for the rewind's prefetches
NAMES = tuple(dict.fromkeys(case.scenario for case in CASES))


class Session(NamedTuple):
    """One viewer; times are Unix seconds."""

    path: str
    begin_s: float
    end_s: float
    language: int
    position: int | None  # number of the first segment; None: where a player begins by itself
    address: str = ""


class Trial(NamedTuple):
    """One run of a case with a system; times are Unix seconds."""

    case: Case
    system: System
    number: int
    begin_s: float

    @property
    def folder(self) -> str:
        """With which all paths of its stream begin."""
        return f"/{self.case.name}-{self.number}/"

    @property
    def arrived_s(self) -> float:
        """When all viewers have come."""
        return self.begin_s + _LEAD_S + _ARRIVALS_S

    @property
    def end_s(self) -> float:
        """When all have left."""
        return self.begin_s + _RUN_S

    def sessions(self, zone: Zone) -> list[Session]:
        """The viewers of a zone. Plain caches learn nothing from other zones, so their crowd is left out."""
        arrivals_s: Sequence[float] = ()
        if zone == COLD_ZONE:
            arrivals_s = [_LEAD_S + _ARRIVALS_S * index / VIEWERS for index in range(VIEWERS)]
        elif zone == CROWD_ZONE and self.system.edge_settings is not None:
            arrivals_s = range(_LEAD_S + _ARRIVALS_S)
        path = self.folder + STREAM_PATH.lstrip("/")
        position = int(self.begin_s // SEGMENT_S) - REWIND_SEGMENTS if self.case == REWIND else None
        first = (self.number * len(CASES) + CASES.index(self.case)) * len(arrivals_s)
        return [
            Session(
                path,
                self.begin_s + at_s,
                self.end_s if index < _STAYERS else self.begin_s + at_s + _SHORT_S,
                index % 2,
                position,
                address_in(zone.network.address, first + index),
            )
            for index, at_s in enumerate(arrivals_s)
        ]


def plan_trials(
    cases: Sequence[Case], systems: Sequence[System], runs: int, begin_s: float
) -> Iterator[Trial]:
    """The systems take turns. The runs of a case begin at evenly spread points of a segment."""
    for number in range(1, runs + 1):
        for case in cases:
            turns_s = 0.0
            for system in systems:
                if system != NO_PREWARM or case == cases[0]:
                    yield Trial(case, system, number, begin_s + turns_s)
                    turns_s += _TURN_S * system.cores
            begin_s += max(_CASE_MIN_S, turns_s)
        begin_s += SEGMENT_S / runs
