"""Who watches from which address, and what happens to their path."""

import math
import random
from collections.abc import Iterator
from typing import NamedTuple

from loadtest.checks.comparison.topology import TROUBLED, ZONES, Zone
from loadtest.load.drive.arrivals import address_in
from loadtest.load.nodes.network import Host

HOST = TROUBLED.viewers  # has the addresses of all viewers, so that one process plays them
BACK_MAX_S = 300
_ARRIVAL_S = 10
_SHORT_SEATS = 1 / 6  # share of the seats in which one viewer follows another; the others stay to the end
_SESSIONS_MAX = 250  # in one seat, each with an address


class Place(NamedTuple):
    """The viewers of one provider in one city."""

    zone: Zone
    isp: str
    seats: int  # viewers at a time
    network: str  # the first two bytes of their addresses

    @property
    def name(self) -> str:
        """Such as mumbai/jio."""
        return f"{self.zone.name}/{self.isp}"

    @property
    def addresses(self) -> Host:
        """Stands for all of them in the rules of the network."""
        return self.zone.viewers._replace(isp=self.isp, address=f"{self.network}.0.0/16")


BADLY_PEERED = Place(TROUBLED, "jio", 24, "10.80")
PLACES = (
    BADLY_PEERED,
    Place(TROUBLED, "airtel", 6, "10.81"),
    Place(ZONES[1], "jio", 2, "10.82"),
    Place(ZONES[2], "airtel", 2, "10.83"),
)


class PathFault(NamedTuple):
    """Random loss to all viewers, or else a thin link from the troubled zone to `BADLY_PEERED`."""

    at_s: int
    for_s: int
    loss: float = 0.0  # share of the packets
    link_kbps: float = 0.0
    queue_ms: int = 0
    onset_s: int = 0  # in which the link narrows to `link_kbps`
    first_kbps: float = 0.0  # from this

    @property
    def repair_at_s(self) -> int:
        """When the fault ends."""
        return self.at_s + self.for_s

    def kbps_after(self, seconds: int) -> float:
        """The rate of the link, so long after the fault began. In the onset, each second takes the same share."""
        if seconds >= self.onset_s:
            return self.link_kbps
        return self.first_kbps * math.pow(self.link_kbps / self.first_kbps, seconds / self.onset_s)

    def affects(self, place: str) -> bool:
        """Whether the fault hits the viewers of the place with this name."""
        return self.loss > 0 or place == BADLY_PEERED.name


class Session(NamedTuple):
    """One viewer; times are seconds of the run."""

    address: str
    place: str
    home: str  # the zone of the place
    player: str
    begin_s: float
    end_s: float


def plan_sessions(seconds: int, session_s: int, media3: float, seed: int) -> Iterator[Session]:
    """The viewers of all places. `session_s` is the mean time of those who do not stay to the end."""
    for place in PLACES:
        for seat in range(place.seats):
            rng = random.Random(f"{seed}:{place.name}:{seat}")
            player = "Media3" if math.floor((seat + 1) * media3) > math.floor(seat * media3) else "hls.js"
            is_short = seat < round(_SHORT_SEATS * place.seats)
            begin_s = rng.uniform(0, _ARRIVAL_S)
            for number in range(_SESSIONS_MAX):
                end_s = begin_s + session_s * rng.uniform(0.5, 1.5) if is_short else seconds
                address = address_in(place.addresses.address, seat + number * place.seats)
                yield Session(address, place.name, place.zone.name, player, begin_s, end_s)
                if end_s >= seconds:
                    break
                begin_s = end_s
