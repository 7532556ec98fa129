"""Where the viewers behind a query are, and for which other addresses the same holds."""

import ipaddress
import socket
from typing import NamedTuple

from edge.decide.routing.reroutes import Reroute, Reroutes
from edge.public.viewers.geo import Locator
from edge.state.places import Place

_GROUP_BITS = {4: 24, 16: 48}  # by bytes of an address
_MAPPED = bytes(10) + b"\xff\xff"  # before an IPv4 address at a socket for both families


class DnsClient(NamedTuple):
    """A client subnet, or a resolver that names none."""

    place: Place  # without the provider
    scope: int  # length of the prefix whose addresses all have this place
    group: bytes  # the prefix whose addresses stay together if the viewers of a place are divided


def packed(address: str) -> bytes:
    """The 4 or 16 bytes of a valid IP address."""
    if ":" not in address:
        return socket.inet_aton(address)
    return socket.inet_pton(socket.AF_INET6, address.partition("%")[0]).removeprefix(_MAPPED)


def group_of(address: bytes) -> bytes:
    """See `DnsClient.group`."""
    return address[: _GROUP_BITS[len(address)] // 8]


def locate(locator: Locator, address: bytes) -> DnsClient:
    """Look an address up."""
    if address.startswith(_MAPPED):
        place, scope, group = locate(locator, address[len(_MAPPED) :])
        return DnsClient(place, 8 * len(_MAPPED) + scope, _MAPPED + group)
    ip = ipaddress.ip_address(address)
    scope = max(1, locator.scope(ip))  # resolvers give an answer with scope 0 to both families
    # Zones at one position share its viewers by a hash of the address, which must be the same in all of the scope.
    host_bits = ip.max_prefixlen - scope
    place = locator.place_of_address(str(type(ip)(int(ip) >> host_bits << host_bits)))
    return DnsClient(Place(place.zone, place.region), scope, group_of(address))


def reroute_of(locator: Locator, reroutes: Reroutes, address: bytes) -> Reroute | None:
    """The reroute for the place and provider of an address, if there is one."""
    place = locator.place_of_address(str(ipaddress.ip_address(address.removeprefix(_MAPPED))))
    return reroutes.get((place.zone, place.isp))
