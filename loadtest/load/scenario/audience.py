"""Where the viewers of a scenario are, and which bitrates their networks allow."""

import math

from msgspec.structs import replace

from edge.demo.cities import CITIES, City
from loadtest.load.scenario.schema import Audience, CityDetails

_BUILT_IN = {one.name: one for one in CITIES}
_CIRCLE_DEGREES = 4.5  # 500 km: radius of the circle on which cities without coordinates are; assumption


def has_own_cities(audience: Audience) -> bool:
    """Whether the scenario names a city that is not built in."""
    return any(name not in _BUILT_IN for name in audience.cities)


def cities_of(audience: Audience) -> tuple[City, ...]:
    """The cities of a scenario. By default, a city of its own is also a region and has a provider of its name."""
    details, cities = {one.name: one for one in audience.city}, []
    shares = city_shares(audience)
    located = [(one.lat, one.lon) for one in audience.city if one.lat is not None and one.lon is not None]
    located += [(one.lat, one.lon) for one in CITIES if one.name in shares]
    lat, lon = located[0] if located else (0.0, 0.0)
    for number, (name, share) in enumerate(shares.items()):
        angle = math.tau * number / len(shares)
        near = (lat + _CIRCLE_DEGREES * math.sin(angle), lon + _CIRCLE_DEGREES * math.cos(angle))
        usual = _BUILT_IN.get(name, City(name, share, *near, region=name, isp=name))
        given = details.get(name, CityDetails(name))
        cities.append(
            usual._replace(
                share=share,
                lat=usual.lat if given.lat is None else given.lat,
                lon=usual.lon if given.lon is None else given.lon,
                region=given.region or usual.region,
                isp=given.isp or usual.isp,
            )
        )
    return tuple(cities)


def city_shares(audience: Audience) -> dict[str, float]:
    """Share of the viewers in each city.

    With cities of its own, a scenario has only those that it names. Otherwise the built-in cities that it does not name
    share the rest as usual.
    """
    if has_own_cities(audience):
        return dict(audience.cities)
    given, usual = audience.cities, {one.name: one.share for one in CITIES}
    if not given:
        return usual
    others = sum(share for name, share in usual.items() if name not in given)
    factor = (1 - sum(given.values())) / others if others else 0.0
    return {name: given.get(name, share * factor) for name, share in usual.items()}


def limit_bitrates(audience: Audience) -> Audience:
    """The audience without its networks, with the shares of the bitrates that these leave.

    Who would use more than their network allows uses the highest bitrate that it does, or the lowest one of all.
    """
    if not audience.network:
        return audience
    rungs = sorted(audience.rung, key=lambda one: one.kbps)
    shares = dict.fromkeys(range(len(rungs)), 0.0)
    for network in audience.network:
        highest = max((index for index, one in enumerate(rungs) if one.kbps <= network.kbps), default=0)
        for index, one in enumerate(rungs):
            shares[min(index, highest)] += one.share * network.share
    limited = tuple(replace(one, share=min(1.0, shares[index])) for index, one in enumerate(rungs))
    return replace(audience, rung=limited, network=())
