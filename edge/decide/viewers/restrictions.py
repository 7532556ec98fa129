"""From which countries and networks a service may be watched."""

from collections.abc import Callable

from edge.config.country_codes import COUNTRIES
from edge.config.services import Service
from edge.state.networks import PrefixTable, parse_network

NETWORK, COUNTRY, UNKNOWN = REASONS = ("network", "country", "unknown")


class Restriction:
    """The lists `allow` and `deny` of a valid service.

    The smallest listed network that has an address decides; without one, its country. All else is denied if `allow` has
    entries, and allowed otherwise.
    """

    def __init__(self, service: Service) -> None:
        self._networks = PrefixTable[bool]()  # network → whether it is allowed
        self._countries = dict[str, bool]()  # country code → whether it is allowed
        self._allows_others = not service.allow
        for entries, is_allowed in ((service.deny, False), (service.allow, True)):
            for entry in entries:
                if entry.upper() in COUNTRIES:
                    self._countries[entry.upper()] = is_allowed
                else:
                    self._networks.add(parse_network(entry, service.name), is_allowed)

    @property
    def has_countries(self) -> bool:
        """Whether it lists any."""
        return bool(self._countries)

    def refusal(self, address: str, country_of: Callable[[str], str] | None) -> str:
        """Why an address is refused, as one of `REASONS`; empty if it is allowed.

        `country_of` is None while no file has countries. A service that lists countries then refuses all addresses
        outside its allowed networks.
        """
        if (is_allowed := self._networks.lookup(address)) is not None:
            return "" if is_allowed else NETWORK
        if not self._countries:
            return "" if self._allows_others else NETWORK
        if country_of is None:
            return UNKNOWN
        country = country_of(address)
        if self._countries.get(country, self._allows_others):
            return ""
        return COUNTRY if country else UNKNOWN
