"""The nodes of a simulated match: their cities, capacities and member records."""

from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np
import numpy.typing as npt

from edge.demo.cities import CITIES, City
from edge.model import ZONE_IPS_TAG, Member, Status, incarnation_of
from loadtest.simulations.gossip.cities import places
from loadtest.simulations.gossip.world import EPOCH_S

Floats = npt.NDArray[np.float64]
Ints = npt.NDArray[np.int64]
Bools = npt.NDArray[np.bool_]


@dataclass(frozen=True, slots=True)
class Fleet:
    """All nodes, by number; arrays are in that order."""

    members: tuple[Member, ...]
    zones: tuple[str, ...]  # names of the cities, also of those without a node
    zone: Ints  # number of each node's zone
    capacity: Ints  # streams

    @property
    def size(self) -> int:
        """Number of nodes."""
        return len(self.members)

    def nodes_in(self, zone: int) -> Ints:
        """Numbers of a zone's nodes."""
        return np.flatnonzero(self.zone == zone)


def create_fleet(nodes: int, capacity: int, cities: Sequence[City] = CITIES, *, equal: bool = False) -> Fleet:
    """Nodes in the cities in proportion to their shares of the viewers.

    `capacity` is that of a node on average: unless all are `equal`, the nodes of a city have its share of the whole.
    """
    chosen, zones = places(nodes, cities), tuple(one.name for one in cities)
    zone = np.array([zones.index(one.city) for one in chosen], dtype=np.int64)
    counts = np.bincount(zone, minlength=len(zones))
    served = sum(one.share for one, count in zip(cities, counts, strict=True) if count)
    sizes = [
        1.0 if equal else cities[index].share / served * nodes / counts[index] for index in zone.tolist()
    ]
    capacities = [max(1, round(capacity * size)) for size in sizes]
    tags = {
        one.name: {"lat": str(one.lat), "lon": str(one.lon), ZONE_IPS_TAG: f"203.0.113.{number}"}
        for number, one in enumerate(cities, 1)
    }
    members = tuple(
        Member(
            name=f"edge-{number}",
            incarnation=incarnation_of(EPOCH_S),
            status=Status.ALIVE,
            host=f"10.{number >> 16 & 255}.{number >> 8 & 255}.{number & 255}",
            port=7700,
            public=f"http://edge-{number}:7780",
            region=place.region,
            zone=place.city,
            isp=place.isp,
            tags=tags[place.city],
        )
        for number, place in enumerate(chosen)
    )
    return Fleet(members, zones, zone, np.array(capacities, dtype=np.int64))
