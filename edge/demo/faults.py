"""The demo's active faults as a value: disconnected cities and regions, packet loss, lost power, failed origins."""

from collections.abc import Iterable
from dataclasses import dataclass, replace
from typing import Any

from edge.demo.cities import CITIES, City
from edge.model import ConfigError

PACKET_LOSS = 0.3  # of the datagrams of a degraded ISP: half of the probes to its nodes then fail
_POWER = "power"
_CITY = "city"
_REGION = "region"
_ISP = "isp"
_ORIGIN = "origin"
_ALL = "all"
_ENCODER = "encoder"
_FIELDS = {"kind", "name", "on"}


def _shared_names(names: Iterable[str]) -> tuple[str, ...]:
    """Names that several cities share: a region with one city would be the same as that city."""
    all_names = list(names)
    return tuple(name for name in dict.fromkeys(all_names) if all_names.count(name) > 1)


NAMES: dict[str, tuple[str, ...]] = {
    _POWER: tuple(city.name for city in CITIES),
    _CITY: tuple(city.name for city in CITIES),
    _REGION: _shared_names(city.region for city in CITIES),
    _ISP: tuple(dict.fromkeys(city.isp for city in CITIES)),
    _ORIGIN: (_ORIGIN,),
    _ENCODER: (_ENCODER,),
}


@dataclass(frozen=True, slots=True)
class Faults:
    """The active faults; immutable, so that a datagram sees one consistent state."""

    cities: tuple[str, ...] = ()  # disconnected from all other cities
    regions: tuple[str, ...] = ()  # disconnected from all other regions
    # Providers that drop `PACKET_LOSS` of their nodes' datagrams, and have a thin path (`edge.demo.providers`).
    isps: tuple[str, ...] = ()
    origin_away: bool = False  # the primary and the backup
    encoder_frozen: bool = False  # of the primary origin, whose web server still answers
    without_power: tuple[str, ...] = ()  # cities whose node is silent

    def reaches(self, sender: City, receiver: City) -> bool:
        """Whether two cities are connected."""
        if sender is receiver:
            return True
        if sender.name in self.cities or receiver.name in self.cities:
            return False
        return all((sender.region == region) == (receiver.region == region) for region in self.regions)

    def loss(self, sender: City, receiver: City) -> float:
        """Share of datagrams dropped between two cities."""
        return PACKET_LOSS if sender.isp in self.isps or receiver.isp in self.isps else 0.0

    def apply_request(self, request: dict[str, Any]) -> Faults:
        """The faults after a request with `kind`, `name` and `on`. `{"kind": "all", "on": false}` removes all faults.

        Raises:
            ConfigError: no such fault.
        """
        kind = request.get("kind")
        name = request.get("name")
        on = request.get("on")
        if not request.keys() <= _FIELDS or not isinstance(on, bool):
            raise ConfigError(
                "fault", "is invalid", 'use for example {"kind": "city", "name": "mumbai", "on": true}'
            )
        if kind == _ALL and not on:
            return Faults()
        if not isinstance(kind, str) or not isinstance(name, str) or name not in NAMES.get(kind, ()):
            known = "; ".join(f"{kind}: {', '.join(names)}" for kind, names in NAMES.items())
            raise ConfigError("fault", f"unknown {kind} {name}", f"known are {known}")
        if kind == _ORIGIN:
            return replace(self, origin_away=on)
        if kind == _ENCODER:
            return replace(self, encoder_frozen=on)
        if kind == _POWER:
            return replace(self, without_power=_with_name(self.without_power, name, on=on))
        if kind == _CITY:
            return replace(self, cities=_with_name(self.cities, name, on=on))
        if kind == _REGION:
            return replace(self, regions=_with_name(self.regions, name, on=on))
        return replace(self, isps=_with_name(self.isps, name, on=on))

    def to_json(self) -> list[dict[str, Any]]:
        """All possible faults and whether they are active, for the buttons of the live page."""
        on = {_POWER: self.without_power, _CITY: self.cities, _REGION: self.regions, _ISP: self.isps}
        on[_ORIGIN] = (_ORIGIN,) if self.origin_away else ()
        on[_ENCODER] = (_ENCODER,) if self.encoder_frozen else ()
        return [
            {"kind": kind, "name": name, "on": name in on[kind]}
            for kind, names in NAMES.items()
            for name in names
        ]


def _with_name(names: tuple[str, ...], name: str, *, on: bool) -> tuple[str, ...]:
    others = tuple(other for other in names if other != name)
    return (*others, name) if on else others
