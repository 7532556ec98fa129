"""Says what a name server answers for an address, and why. The admin port returns this as JSON."""

from msgspec import Struct

from edge.config import DnsConfig
from edge.decide.routing.reroutes import Reroutes
from edge.decide.routing.zone_choice import ZoneChoice
from edge.dns.clients import locate, packed, reroute_of
from edge.model import ConfigError, is_ip_address
from edge.public.viewers.geo import Locator
from edge.state.places import UNKNOWN_PLACE


class DnsZone(Struct, frozen=True):
    """One zone, for the viewers of one place."""

    zone: str
    addresses: tuple[str, ...]
    load: float  # viewers over the number from which on it is full
    intake: float  # share that it takes of the viewers who are offered to it
    share: float  # of the answers for this place
    reason: str  # for the intake


class DnsAnswer(Struct, frozen=True):
    """The answer for one address."""

    zone: str
    addresses: tuple[str, ...]
    ttl_s: int
    reason: str


class DnsExplanation(Struct, frozen=True):
    """Routing by DNS as one node sees it."""

    domain: str  # empty: it is off
    servers: dict[str, str]  # addresses by name
    zones: tuple[DnsZone, ...] = ()  # the nearest first
    answer: DnsAnswer | None = None  # None: no address was given, or no zone is known


def explain(
    config: DnsConfig, choice: ZoneChoice, locator: Locator, reroutes: Reroutes, address: str
) -> DnsExplanation:
    """Explain the answer for the address of a viewer or resolver; without one, only the zones.

    Raises:
        ConfigError: it is no IP address.
    """
    if address and not is_ip_address(address):
        raise ConfigError(
            "address", f"{address!r} is not an IP address", "use e.g. 203.0.113.7 or 2001:db8::7"
        )
    if not choice.zones:
        return DnsExplanation(config.apex, config.name_servers)
    client = locate(locator, packed(address)) if address else None
    place = client.place if client else UNKNOWN_PLACE
    split = choice.split(place)
    home = choice.zones.get(place.zone) if place.zone else None
    shares = dict(split.shares)
    ordered = dict.fromkeys(
        (*(candidate for tier in choice.tiers(place) for candidate in tier), *choice.zones.values())
    )
    zones = tuple(
        DnsZone(
            candidate.name,
            candidate.addresses,
            candidate.load,
            candidate.intake,
            shares.get(candidate, 0.0),
            candidate.reason,
        )
        for candidate in ordered
    )
    if client is None:
        return DnsExplanation(config.apex, config.name_servers, zones)
    zone = split.zone_for(client.group)
    where = (
        f"the address is in {place.zone or place.region}" if any(place) else "the address has no known place"
    )
    reason = f"{where}{f', which {home.reason}' if home else ''}; {shares[zone]:.0%} of such answers name this zone"
    if reroute := reroute_of(locator, reroutes, packed(address)):
        zone = choice.rerouted(zone, reroute, client.group)
        reason = f"{where}; {reroute.describe()}"
    answer = DnsAnswer(zone.name, zone.addresses, split.ttl_s(config.ttl_s), reason)
    return DnsExplanation(config.apex, config.name_servers, zones, answer)
