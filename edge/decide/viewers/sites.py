"""The zones, regions and providers that have nodes, and which of them fit what is known about a viewer."""

import math
import re
import unicodedata
from collections import Counter
from collections.abc import Iterable
from functools import lru_cache
from typing import NamedTuple

from edge.model import Member, Status
from edge.state.places import Place

Position = tuple[float, float]  # latitude and longitude, degrees
_EARTH_DIAMETER_KM = 12_742
_WORD = re.compile(r"[^\W_]+")


class Location(NamedTuple):
    """What databases say about an address; unknown parts are empty."""

    country: str = ""
    position: Position | None = None
    asn: int = 0  # number of the autonomous system
    provider: str = ""  # e.g. Reliance Jio Infocomm Limited


class Sites(NamedTuple):
    """Where the nodes of a cluster are. All parts are sorted, so that nodes with equal views agree."""

    zones: tuple[str, ...] = ()
    regions: tuple[str, ...] = ()
    providers: tuple[str, ...] = ()
    positions: tuple[tuple[str, Position], ...] = ()  # of the zones whose nodes have the tags lat and lon

    @classmethod
    def of(cls, members: Iterable[Member]) -> Sites:
        """The sites of the members that may serve viewers."""
        serving = [
            member for member in members if member.public and member.status in (Status.ALIVE, Status.SUSPECT)
        ]
        return cls(
            _names(member.zone for member in serving),
            _names(member.region for member in serving),
            _names(member.isp for member in serving),
            tuple(sorted(zone_positions(serving).items())),
        )

    def nearest_zones(self, position: Position) -> tuple[str, ...]:
        """The zone that is nearest on the globe; several if they have the same position."""
        nearest = min(
            (at for _, at in self.positions), key=lambda at: distance_km(at, position), default=None
        )
        return tuple(zone for zone, at in self.positions if at == nearest)

    def provider(self, asn: int, name: str) -> str:
        """Which of `providers` runs the network with this AS number and name; empty if none does.

        A provider that is named after the number, such as AS55836, comes first. Else it is the longest one that occurs
        in `name` as whole words: "jio" in "Reliance Jio Infocomm".
        """
        for provider in self.providers:
            if asn and provider.lower() == f"as{asn}":
                return provider
        words = f" {_words(name)} "
        by_name = [known for known in self.providers if _words(known) and f" {_words(known)} " in words]
        return max(by_name, key=len, default="")

    def respell(self, place: Place) -> Place:
        """`place` with its names as the nodes have them, where they differ only in case, blanks and punctuation."""
        return Place(*map(_respell, place, (self.zones, self.regions, self.providers), strict=True))


def zone_positions(members: Iterable[Member]) -> dict[str, Position]:
    """The positions of the zones whose nodes have the tags lat and lon. A zone is where most of its nodes are."""
    counts = Counter(
        (member.zone, position)
        for member in members
        if member.zone and (position := parse_position(member.tags.get("lat"), member.tags.get("lon")))
    )
    rarest_first = sorted(counts, key=lambda pair: (counts[pair], pair))
    return dict(rarest_first)  # the last position of a zone replaces the others


def parse_position(latitude: object, longitude: object) -> Position | None:
    """A position from numbers or their text; None if they are missing or not on the globe."""
    if not (isinstance(latitude, str | float | int) and isinstance(longitude, str | float | int)):
        return None
    try:
        lat = float(latitude)
        lon = float(longitude)
    except ValueError:
        return None
    return (lat, lon) if abs(lat) <= 90 and abs(lon) <= 180 else None


def distance_km(position: Position, other: Position) -> float:
    """The distance on the globe, by the haversine formula."""
    lat1, lon1, lat2, lon2 = map(math.radians, (*position, *other))
    across = math.cos(lat1) * math.cos(lat2) * math.sin((lon2 - lon1) / 2) ** 2
    return _EARTH_DIAMETER_KM * math.asin(min(1.0, math.sqrt(math.sin((lat2 - lat1) / 2) ** 2 + across)))


def _names(names: Iterable[str]) -> tuple[str, ...]:
    return tuple(sorted(set(names) - {""}))


@lru_cache(maxsize=4096)
def _words(name: str) -> str:
    return " ".join(_WORD.findall(unicodedata.normalize("NFKC", name).casefold()))


def _respell(name: str, known: tuple[str, ...]) -> str:
    """The `known` name that has the same letters and digits as `name`; else `name` itself."""
    letters = _words(name).replace(" ", "")
    if not letters or name in known:
        return name
    return next((candidate for candidate in known if _words(candidate).replace(" ", "") == letters), name)
