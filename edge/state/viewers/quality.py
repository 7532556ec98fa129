"""Playback quality reported by the viewers of this node, by zone and provider. Session ids stay in this module.

Players report with CMCD (CTA-5004). A place is a zone and a provider in it; the provider "" stands for the whole zone.
"""

import bisect
import math
from collections import Counter
from itertools import accumulate
from typing import NamedTuple

from edge.model import PLACES_TOLD, PlaceQuality, Quality
from edge.state.reports import round_to_two_digits

# Time constant of the averages: some segments long, but shorter than the evaluation of a bitrate cap.
TAU_S = 6.0
PLACES_MAX = 64  # places with averages of their own; viewers of further ones only count in their zone
SESSIONS_MAX = 256  # counted at one place in `SESSION_S`
SESSION_S = 15.0  # a session counts for this long after its last request, and at most twice as long
STALLED_ADDRESSES_MIN = 3
INTERVAL_S = 2.0  # about one segment: a healthy player reports once in it
PLAYERS_PER_ADDRESS = 16  # in each interval; of more viewers behind one address, the first ones count
QUARTILE = 0.25
# Throughput is counted in bins, each 20% wider than the one before, so that a quantile needs only a fixed table. The
# first and the last bin (1.1 Gb/s) also count what is beyond.
_BINS_FROM_KBPS = 50
_BIN_WIDTH = 1.2
_BINS = 56
_EDGES = tuple(round(_BINS_FROM_KBPS * _BIN_WIDTH**number) for number in range(_BINS))
_STALL_STEP = 5  # per mille; rounds off noise, which would cause gossip


class Sample(NamedTuple):
    """The CMCD data of one request."""

    session: str  # CMCD session id
    br: int | None  # encoded bitrate, kb/s
    mtp: int | None  # measured throughput, kb/s
    stalled: bool  # whether the player's buffer was empty
    address: str = ""  # of the player; empty in simulations, where each stall counts


class PlaceMeter:
    """Decaying averages of one place."""

    def __init__(self) -> None:
        # Sums that fade with each `decay`
        self._requests = 0.0
        self._stalls = 0.0  # requests of players with an empty buffer
        self._kbps_sum = 0.0  # of the reported bitrates
        self._kbps_count = 0.0  # requests that reported a bitrate
        self._bins = [0.0] * _BINS  # requests by reported throughput; see `_EDGES`
        # Sets for the current and the previous window of `SESSION_S`
        self._sessions: dict[str, None] = {}
        self._previous_sessions: dict[str, None] = {}
        self._stalled: dict[str, None] = {}  # addresses whose players stalled
        self._previous_stalled: dict[str, None] = {}
        self._window_start = -math.inf
        self.last = -math.inf  # time of the latest request

    def add(self, sample: Sample, now: float) -> None:
        """Count one request."""
        self.last = now
        self._start_window(now)
        self._requests += 1
        self._stalls += sample.stalled
        if sample.br:
            self._kbps_sum += sample.br
            self._kbps_count += 1
        if sample.mtp:
            self._bins[max(0, bisect.bisect_right(_EDGES, sample.mtp) - 1)] += 1
        if sample.session and len(self._sessions) < SESSIONS_MAX:
            self._sessions[sample.session] = None
        if sample.stalled and len(self._stalled) < STALLED_ADDRESSES_MIN:
            self._stalled[sample.address] = None

    def decay(self, factor: float) -> None:
        """Multiply all sums by `factor`."""
        self._requests *= factor
        self._stalls *= factor
        self._kbps_sum *= factor
        self._kbps_count *= factor
        self._bins = [count * factor for count in self._bins]

    def sessions(self, now: float) -> int:
        """Return the number of recent sessions, at most twice `SESSIONS_MAX`."""
        self._start_window(now)
        return len(self._sessions | self._previous_sessions)

    def summary(self, zone: str, isp: str, now: float) -> PlaceQuality:
        """Return the averages, rounded."""
        stalls = 0  # per mille of the requests
        if self._requests and self._are_stalls_confirmed():
            stalls = _STALL_STEP * round(1000 * self._stalls / self._requests / _STALL_STEP)
        return PlaceQuality(
            zone=zone,
            isp=isp,
            sessions=round_to_two_digits(self.sessions(now)),
            kbps=round_to_two_digits(self._kbps_sum / self._kbps_count) if self._kbps_count else 0,
            reach_kbps=self._lower_quartile_kbps(),
            stalls=min(1000, stalls),
        )

    def _are_stalls_confirmed(self) -> bool:
        """Whether players at several addresses stalled. One may be the only one that reports, among many viewers."""
        stalled = self._stalled | self._previous_stalled
        return len(stalled) >= STALLED_ADDRESSES_MIN or "" in stalled

    def _lower_quartile_kbps(self) -> int:
        total = sum(self._bins)
        if total < 1:
            return 0
        sums = list(accumulate(self._bins))
        return _EDGES[min(_BINS - 1, bisect.bisect_left(sums, QUARTILE * total))]

    def _start_window(self, now: float) -> None:
        """Begin a new window of sessions every `SESSION_S`, and keep the previous one."""
        if now - self._window_start >= SESSION_S:
            recent = now - self._window_start < 2 * SESSION_S
            self._previous_sessions = self._sessions if recent else {}
            self._previous_stalled = self._stalled if recent else {}
            self._sessions = {}
            self._stalled = {}
            self._window_start = now


class QualityMeter:
    """Averages of all places whose viewers use this node.

    A place with fewer than `sessions_min` sessions is not reported, because that could reveal a single viewer's data.
    """

    def __init__(self, sessions_min: int) -> None:
        self._sessions_min = sessions_min
        self._places: dict[tuple[str, str], PlaceMeter] = {}
        self._decayed_at = 0.0
        self.samples = 0
        self.overflowed = 0  # samples of places beyond `PLACES_MAX`

    def add(self, zone: str, isp: str, sample: Sample, now: float) -> None:
        """Count one request, for the provider in the zone and for the zone as a whole."""
        self.samples += 1
        if (whole_zone := self._place((zone, ""))) is not None:
            whole_zone.add(sample, now)
        if isp and (place := self._place((zone, isp))) is not None:
            place.add(sample, now)

    def summary(self, now: float) -> Quality:
        """The averages of the `PLACES_TOLD` places with most sessions, in order of zone and provider.

        It also lets all sums decay for the time since the last call, and forgets the places that have gone silent.
        """
        factor = math.exp(min(0.0, self._decayed_at - now) / TAU_S)
        self._decayed_at = now
        for key, meter in list(self._places.items()):
            meter.decay(factor)
            if now - meter.last > 2 * SESSION_S:
                del self._places[key]
        places = [meter.summary(*key, now) for key, meter in self._places.items()]
        places = [place for place in places if place.sessions >= self._sessions_min]
        places.sort(key=lambda place: (-place.sessions, place.zone, place.isp))
        return tuple(sorted(places[:PLACES_TOLD], key=lambda place: (place.zone, place.isp)))

    def _place(self, key: tuple[str, str]) -> PlaceMeter | None:
        """The meter of a zone and provider; None if there are too many."""
        if key not in self._places:
            if len(self._places) >= PLACES_MAX:
                self.overflowed += 1
                return None
            self._places[key] = PlaceMeter()
        return self._places[key]

    def __len__(self) -> int:
        return len(self._places)


class ReportLimiter:
    """Selects the reports that count, so that neither one player nor one address outweighs the others.

    In each `INTERVAL_S`, it accepts one report with a stall and one without from each player.
    """

    def __init__(self) -> None:
        self._interval = 0
        self._reports: dict[tuple[str, bool], None] = {}  # player, and whether it stalled
        self._per_address = Counter[tuple[str, bool]]()
        self.ignored = 0

    def accepts(self, player: str, address: str, now: float, *, stalled: bool) -> bool:
        """Whether a report counts; if so, it is recorded.

        The tables have no bound of their own, because the caller limits the number of reports in an interval.
        """
        if (interval := int(now / INTERVAL_S)) != self._interval:
            self._interval = interval
            self._reports.clear()
            self._per_address.clear()
        if (player, stalled) in self._reports or self._per_address[address, stalled] >= PLAYERS_PER_ADDRESS:
            self.ignored += 1
            return False
        self._reports[player, stalled] = None
        self._per_address[address, stalled] += 1
        return True
