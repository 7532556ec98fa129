"""The demo's active faults as a value: disconnected cities and regions, packet loss, lost power, failed origins."""

from typing import Any

from edge.demo.cities import CITIES, City
from edge.model import ConfigError

PACKET_LOSS = 0.3  # of the datagrams of a degraded ISP: half of the probes to its nodes then fail
_REGIONS = [city.region for city in CITIES]
NAMES: dict[str, tuple[str, ...]] = {  # by the kind of fault
    "power": tuple(city.name for city in CITIES),  # its node is silent
    "city": tuple(city.name for city in CITIES),  # it is disconnected from all other cities
    # It is disconnected from all other regions. One with a single city would be the same as that city.
    "region": tuple(region for region in dict.fromkeys(_REGIONS) if _REGIONS.count(region) > 1),
    # It drops `PACKET_LOSS` of its nodes' datagrams, and has a thin path (`edge.demo.providers`).
    "isp": tuple(dict.fromkeys(city.isp for city in CITIES)),
    "origin": ("origin",),  # the primary and the backup are stopped
    "encoder": ("encoder",),  # that of the primary origin is frozen, while its web server still answers
}


class Faults(frozenset[tuple[str, str]]):
    """The kind and name of each active fault; immutable, so that a datagram sees one consistent state."""

    def reaches(self, sender: City, receiver: City) -> bool:
        """Whether two cities are connected."""
        if sender is receiver:
            return True
        if ("city", sender.name) in self or ("city", receiver.name) in self:
            return False
        regions = {("region", sender.region), ("region", receiver.region)}
        return len(regions) == 1 or self.isdisjoint(regions)

    def loss(self, sender: City, receiver: City) -> float:
        """Share of datagrams dropped between two cities."""
        return PACKET_LOSS if ("isp", sender.isp) in self or ("isp", receiver.isp) in self else 0.0

    def apply_request(self, request: dict[str, Any]) -> Faults:
        """The faults after a request with `kind`, `name` and `on`. `{"kind": "all", "on": false}` removes all faults.

        Raises:
            ConfigError: no such fault.
        """
        kind = request.get("kind")
        name = request.get("name")
        on = request.get("on")
        if not request.keys() <= {"kind", "name", "on"} or not isinstance(on, bool):
            raise ConfigError(
                "fault", "is invalid", 'use for example {"kind": "city", "name": "mumbai", "on": true}'
            )
        if kind == "all" and not on:
            return Faults()
        if not isinstance(kind, str) or not isinstance(name, str) or name not in NAMES.get(kind, ()):
            known = "; ".join(f"{kind}: {', '.join(names)}" for kind, names in NAMES.items())
            raise ConfigError("fault", f"unknown {kind} {name}", f"known are {known}")
        return Faults(self | {(kind, name)} if on else self - {(kind, name)})

    def to_json(self) -> list[dict[str, Any]]:
        """All possible faults and whether they are active, for the buttons of the live page."""
        return [
            {"kind": kind, "name": name, "on": (kind, name) in self}
            for kind, names in NAMES.items()
            for name in names
        ]
