"""The eight cities of the demo."""

import math
from typing import NamedTuple

_USUAL_LOAD = 0.77
_SPARE = 8  # streams: for the live page, and for sessions that have ended, which a node notices only after some seconds


class City(NamedTuple):
    """One city and its share of the viewers."""

    name: str
    share: float  # of all viewers
    lat: float
    lon: float
    region: str
    isp: str  # assumption: one provider each, so that provider failures can be shown

    def capacity(self, viewers: int) -> int:
        """Capacity of its node, in streams, so that it is never nearly full with `viewers` in all cities."""
        return math.ceil(viewers * self.share / _USUAL_LOAD) + _SPARE


CITIES = (
    City("mumbai", 0.28, 19.07, 72.88, "west", "jio"),
    City("delhi", 0.20, 28.61, 77.21, "north", "airtel"),
    City("bangalore", 0.14, 12.97, 77.59, "south", "airtel"),
    City("hyderabad", 0.10, 17.39, 78.49, "south", "jio"),
    City("chennai", 0.10, 13.08, 80.27, "south", "bsnl"),
    City("kolkata", 0.08, 22.57, 88.36, "east", "bsnl"),
    City("pune", 0.06, 18.52, 73.86, "west", "jio"),
    City("ahmedabad", 0.04, 23.02, 72.57, "west", "airtel"),
)
# Where the origin stands: the primary site, then the backup. Each has a process, and their encoders are aligned.
ORIGIN_SITES = tuple(city for city in CITIES if city.name in ("mumbai", "hyderabad"))
