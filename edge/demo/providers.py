"""The providers of the demo's viewers: their addresses, and the path that a provider's fault makes thin.

All viewers connect from loopback, so each names their address in X-Forwarded-For, as a proxy would.
"""

import asyncio
import itertools
from collections.abc import Iterable
from typing import NamedTuple

import aiohttp
from yarl import URL

from edge.demo.cities import CITIES
from edge.demo.cluster import fetch

THIN_KBPS = 80  # for each segment; the lowest video rendition has 140
_POLL_S = 0.5
_OWN_ISPS = {city.name: city.isp for city in CITIES}
_ISPS = tuple(dict.fromkeys(_OWN_ISPS.values()))
_NETWORKS = {place: f"10.{index}" for index, place in enumerate(itertools.product(_OWN_ISPS, _ISPS))}


class Subscriber(NamedTuple):
    """A viewer at their provider."""

    isp: str
    address: str


def places_table() -> str:
    """The text of the nodes' `routing.places_file`."""
    return "".join(f"{network}.0.0/16 {zone} {isp}\n" for (zone, isp), network in _NETWORKS.items())


def largest_city(isp: str) -> str:
    """The name of the largest city whose node has this provider."""
    return max((city for city in CITIES if city.isp == isp), key=lambda city: city.share).name


def subscriber_of(zone: str, number: int) -> Subscriber:
    """A city's viewer with this number. Every second one has the provider of the city's node."""
    others = [isp for isp in _ISPS if isp != _OWN_ISPS[zone]]
    isp = others[number // 2 % len(others)] if number % 2 else _OWN_ISPS[zone]
    host, subnet = divmod(number, 256)
    return Subscriber(isp, f"{_NETWORKS[zone, isp]}.{subnet}.{host + 1}")


class ProviderPaths:
    """The paths from viewers to nodes; `nodes` has the zone and public URL of each."""

    def __init__(self, nodes: Iterable[tuple[str, str]]) -> None:
        self._zones = {URL(url).host_port_subcomponent: zone for zone, url in nodes}
        self._thin: set[tuple[str, str]] = set()  # provider and zone

    async def follow_faults(self, url: str, session: aiohttp.ClientSession) -> None:
        """Read the demo's faults until cancelled. The paths stay as they are while it does not answer."""
        while True:
            if faults := (await fetch(session, url)).json().get("faults"):
                isps = [fault["name"] for fault in faults if fault["kind"] == "isp" and fault["on"]]
                self._thin = {(isp, largest_city(isp)) for isp in isps}
            await asyncio.sleep(_POLL_S)

    def delay_s(self, isp: str, host: str, size: int) -> float:
        """How much longer a segment from a node takes on a thin path."""
        return 8 * size / (1000 * THIN_KBPS) if (isp, self._zones.get(host)) in self._thin else 0.0
