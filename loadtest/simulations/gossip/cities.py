"""The latency model: nodes in cities, by default Indian ones, connected by fibre with detours."""

import math
from collections.abc import Sequence
from dataclasses import dataclass

from edge.demo.cities import CITIES, City

_BASE_S = 0.0005
_DETOUR = 1.6  # over the great circle
_FIBRE_KM_S = 200_000
_EARTH_KM = 6371


@dataclass(frozen=True, slots=True)
class Place:
    """Where a simulated node is."""

    city: str
    lat: float
    lon: float
    isp: str
    region: str


def places(count: int, cities: Sequence[City] = CITIES) -> list[Place]:
    """Cities for `count` nodes, in proportion to their shares of the viewers (largest remainder)."""
    known = [Place(one.name, one.lat, one.lon, one.isp, one.region) for one in cities]
    nodes = [0] * len(cities)
    chosen = []
    for number in range(1, count + 1):
        missing = [one.share * number - nodes[index] for index, one in enumerate(cities)]
        index = missing.index(max(missing))
        nodes[index] += 1
        chosen.append(known[index])
    return chosen


def one_way_delay_s(a: Place, b: Place) -> float:
    """Delay without jitter, seconds."""
    lat_a, lon_a, lat_b, lon_b = map(math.radians, (a.lat, a.lon, b.lat, b.lon))
    half = math.sin((lat_b - lat_a) / 2) ** 2
    half += math.cos(lat_a) * math.cos(lat_b) * math.sin((lon_b - lon_a) / 2) ** 2
    kilometres = 2 * _EARTH_KM * math.asin(math.sqrt(half))
    return _BASE_S + _DETOUR * kilometres / _FIBRE_KM_S
