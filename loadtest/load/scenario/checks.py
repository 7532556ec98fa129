"""Rules between the fields of a scenario."""

import difflib
import re
from collections.abc import Iterable

from edge.demo.cities import CITIES
from edge.model import ConfigError
from loadtest.load.scenario.audience import cities_of, has_own_cities
from loadtest.load.scenario.faults import Fault, IspLoss, Partition
from loadtest.load.scenario.figures import FIGURES, VIEWER_FIGURES
from loadtest.load.scenario.schema import CITIES_MAX, Audience, Scenario

_ROUNDING = 0.001
_BUILT_IN = tuple(one.name for one in CITIES)
_TYPO_SIMILARITY = 0.75  # puna is taken for pune, but dubai is not taken for mumbai
_CITY_NAME = re.compile(r"[a-z0-9]([a-z0-9-]{0,30}[a-z0-9])?")
_RESERVED = ("max", "mean")  # reports have the series load_CITY beside load_max and load_mean


def check(scenario: Scenario, where: str) -> None:
    """Raise ConfigError if fields of the file `where` contradict each other."""
    _check_audience(scenario.audience, f"{where}: audience")
    for index, one in enumerate(scenario.event):
        if one.at_s >= scenario.for_s:
            raise ConfigError(
                f"{where}: event[{index}].at_s", f"{one.at_s:g} is after the end", _end(scenario)
            )
        if index and one.at_s < scenario.event[index - 1].at_s:
            raise ConfigError(
                f"{where}: event[{index}].at_s", "is before the event above", "write them in order of time"
            )
    for index, fault in enumerate(scenario.fault):
        if fault.at_s >= scenario.for_s:
            raise ConfigError(
                f"{where}: fault[{index}].at_s", f"{fault.at_s:g} is after the end", _end(scenario)
            )
        _check_places(fault, scenario.audience, f"{where}: fault[{index}]")
    for index, expected in enumerate(scenario.expect):
        if expected.figure not in FIGURES | VIEWER_FIGURES:
            raise ConfigError(
                f"{where}: expect[{index}].figure",
                f"no {expected.figure!r}",
                closest(expected.figure, FIGURES | VIEWER_FIGURES),
            )
    _check_sources(scenario, where)


def _check_audience(audience: Audience, where: str) -> None:
    for name, parts in (("rung", audience.rung), ("network", audience.network)):
        total = sum(one.share for one in parts)
        if parts and abs(total - 1) > _ROUNDING:
            raise ConfigError(f"{where}.{name}", f"the shares add up to {total:g}", "make them add up to 1")
    _check_city_names(audience, where)
    total = sum(audience.cities.values())
    if has_own_cities(audience) and abs(total - 1) > _ROUNDING:
        hint = "with cities of your own, name all cities and make their shares add up to 1"
        raise ConfigError(f"{where}.cities", f"the shares add up to {total:g}", hint)
    if total > 1 + _ROUNDING or (len(audience.cities) == len(_BUILT_IN) and total < 1 - _ROUNDING):
        raise ConfigError(
            f"{where}.cities",
            f"the shares add up to {total:g}",
            "make them add up to 1, or less without some cities",
        )


def _check_city_names(audience: Audience, where: str) -> None:
    if len(audience.cities) > CITIES_MAX:
        raise ConfigError(
            f"{where}.cities", f"has {len(audience.cities)} cities", f"name at most {CITIES_MAX}"
        )
    described = [one.name for one in audience.city]
    for name in audience.cities:
        near = difflib.get_close_matches(name.lower(), _BUILT_IN, n=1, cutoff=_TYPO_SIMILARITY)
        if near and name not in (*_BUILT_IN, *described):
            hint = (
                f'did you mean {near[0]}? If it is another city, add [[audience.city]] with name = "{name}"'
            )
            raise ConfigError(f"{where}.cities", f"no {name!r}", hint)
        if not _CITY_NAME.fullmatch(name) or name in _RESERVED:
            hint = "write up to 32 small letters, digits and hyphens, such as new-york"
            raise ConfigError(f"{where}.cities", f"{name!r} cannot be the name of a zone", hint)
    known = audience.cities if has_own_cities(audience) else _BUILT_IN
    for index, city in enumerate(audience.city):
        place = f"{where}.city[{index}]"
        if city.name not in known:
            hint = f"give it a share in audience.cities; {closest(city.name, known)}"
            raise ConfigError(place, f"{city.name!r} has no viewers", hint)
        if city.name in described[:index]:
            raise ConfigError(place, f"{city.name!r} is described twice", "remove one of them")
        if (city.lat is None) != (city.lon is None):
            raise ConfigError(place, "has only one coordinate", "give both lat and lon, or neither")


def _check_places(fault: Fault, audience: Audience, where: str) -> None:
    """Check the names of zones and providers."""
    cities = cities_of(audience)
    names, isps = [one.name for one in cities], dict.fromkeys(one.isp for one in cities)
    if isinstance(fault, Partition):
        zones: tuple[str, ...] = fault.zones
    elif isinstance(fault, IspLoss):
        zones = tuple(fault.zones)
        if not (fault.losses or zones):
            raise ConfigError(where, "loses nothing", "give losses by provider, or zones with their losses")
        for isp in fault.losses:
            if isp not in isps:
                raise ConfigError(f"{where}.losses", f"no provider {isp!r}", closest(isp, isps))
    else:
        zones = (fault.zone,) if hasattr(fault, "zone") else ()
    for zone in zones:
        if zone not in names:
            raise ConfigError(f"{where}: zone", f"no {zone!r}", closest(zone, names))


def _check_sources(scenario: Scenario, where: str) -> None:
    known = [one.where for one in scenario.source]
    for index, point in enumerate(scenario.published):
        if point.source not in known:
            raise ConfigError(
                f"{where}: published[{index}].source",
                f"{point.source!r} is not a source",
                closest(point.source, known),
            )
        if point.at_s > scenario.for_s:
            raise ConfigError(
                f"{where}: published[{index}].at_s", f"{point.at_s:g} is after the end", _end(scenario)
            )


def _end(scenario: Scenario) -> str:
    return f"the scenario ends at for_s = {scenario.for_s:g}"


def closest(name: str, known: Iterable[str]) -> str:
    """A hint with the known name that is most like `name`, or with all."""
    every = sorted(known)
    if not every:
        return "there are none"
    near = difflib.get_close_matches(name, every, n=1)
    return f"did you mean {near[0]}?" if near else f"known are {', '.join(every)}"
