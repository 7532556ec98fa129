"""Where a viewer is: from the request, headers of a trusted proxy, a table of networks, or MaxMind DB files.

A place is a zone, a region and a provider (ISP). The sites are those that have nodes.
"""

import hashlib
import re
import zlib
from functools import lru_cache, partial
from ipaddress import IPv4Address, IPv6Address
from itertools import chain, islice

from edge.config import RoutingConfig
from edge.decide.viewers.places import WARNINGS_MAX, PlacesTable, parse_places
from edge.decide.viewers.sites import Location, Sites
from edge.http.request import Request
from edge.model import ConfigError
from edge.net.file_watcher import FileWatcher
from edge.net.text_files import FILE_MAX_BYTES, decode_text, read_bytes
from edge.public.viewers.geoip import Databases
from edge.state.places import UNKNOWN_PLACE, Place

_CACHED_PLACES = 16_384
_FIELD = "routing.places_file"
_NAME = re.compile(r"[^\x00-\x1f\x7f\ud800-\udfff]{1,63}")  # surrogates stand for bytes that are not UTF-8


class PlacesFile:
    """The table of networks and their places, read again when its file changes. Without a `name`, it is empty.

    Raises:
        ConfigError: the file cannot be used. Without `must_exist`, the table stays empty instead until it can.
    """

    def __init__(self, name: str, *, must_exist: bool = True) -> None:
        self.table = PlacesTable()
        self.digest = b""
        self.files = FileWatcher()
        self._path = name
        self.files.add((name,), self._read, must_exist=must_exist)

    def _read(self) -> None:
        """Read and parse the file. If that raises `ConfigError`, the former table stays in use."""
        path = self._path
        try:
            text = decode_text(raw := read_bytes(path, _FIELD, FILE_MAX_BYTES))
        except UnicodeDecodeError as error:
            line = error.object.count(b"\n", 0, error.start) + 1
            hint = "save it as UTF-8; a MaxMind DB file belongs in routing.geoip_files"
            raise ConfigError(_FIELD, f"{path}:{line} is not UTF-8 text", hint) from None
        if self.table and not text.strip():  # probably caught while it is being overwritten
            hint = "write a new file and rename it; to remove all networks, leave a comment in it"
            raise ConfigError(_FIELD, f"{path} is empty", hint)
        self.table = parse_places(text, path)
        self.digest = hashlib.sha256(raw).digest()


class Locator:
    """Finds the place and the country of a viewer, from headers of trusted proxies, a table, and databases.

    Raises:
        ConfigError: a file cannot be used. Without `must_exist`, it is left out instead until it changes.
    """

    def __init__(self, config: RoutingConfig, *, must_exist: bool = True) -> None:
        self.places = PlacesFile(config.places_file, must_exist=must_exist)
        self._place_headers = (config.zone_header, config.region_header, config.isp_header)
        self.databases = Databases(config.geoip_files, self.places.files, must_exist=must_exist)
        self.has_files = bool(config.places_file or config.geoip_files)
        self._providers = config.providers
        self.set_sites(Sites())

    def set_sites(self, sites: Sites) -> None:
        """Set where the nodes are, and begin new caches of places.

        A viewer from a database is mapped to the nearest of their zones, and to one of their providers or of
        `routing.providers`.
        """
        self.sites = sites
        sites = sites._replace(providers=(*sites.providers, *self._providers))
        self._respell = lru_cache(maxsize=_CACHED_PLACES)(sites.respell)
        self._places_at = lru_cache(maxsize=_CACHED_PLACES)(partial(_places_at, sites))

    def warnings(self, sites: Sites, *, is_whole_cluster: bool) -> list[str]:
        """The first lines of the places file that may not do what was meant, if the nodes are at `sites`."""
        table = self.places.table
        by_nodes = table.lines_without_nodes(sites) if is_whole_cluster else table.shifted_lines(sites)
        found = chain(table.warnings, by_nodes)
        return [str(warning) for warning in islice(found, WARNINGS_MAX)]

    @property
    def version(self) -> str:
        """A digest of the files in use: the same in all processes that have read the same contents."""
        return _version(self.places.digest, self.databases.digest)

    @property
    def knows_countries(self) -> bool:
        """Whether a file in use has countries."""
        return self.databases.has_countries or bool(self.places.table.countries)

    def country_of(self, address: str) -> str:
        """The country in which an address is used, as in ISO 3166-1 alpha-2, e.g. IN; empty if it is unknown."""
        return self.places.table.countries.lookup(address) or self.databases.lookup(address).country

    @property
    def knows_places(self) -> bool:
        """Whether viewers can have different places, although their requests do not say so themselves."""
        return any(self._place_headers) or bool(self.places.table.places) or self.databases.has_places

    def place(self, request: Request, given: Place = UNKNOWN_PLACE) -> Place:
        """The place of the viewer who sent a request. `given` is what the request itself says, the first source.

        Zone and region come from the first source that knows one of them; the ISP from the first that knows it.
        """
        place = given
        if place.zone and place.isp:
            return place
        if request.is_proxied and any(self._place_headers):
            place = _merge(place, Place(*(_name(request, header) for header in self._place_headers)))
        return self.place_of_address(request.address, place) if self.has_files else place

    def place_of_address(self, address: str, given: Place = UNKNOWN_PLACE) -> Place:
        """`given`, completed with the place of an address in the table, and then in the databases."""
        listed = self.places.table.places.lookup(address)
        place = _merge(given, self._respell(listed)) if listed else given
        if not self.databases.has_places or (place.isp and (place.zone or place.region)):
            return place
        places = self._places_at(self.databases.lookup(address))  # of equally near ones, a hash picks one
        return _merge(place, places[zlib.crc32(address.encode(errors="replace")) % len(places)])

    def scope(self, address: IPv4Address | IPv6Address) -> int:
        """The length of the prefix around an address within which the files say the same about zone and region."""
        table = self.places.table.places
        scope = table.scope(address.version, int(address))
        listed = table.lookup(str(address))
        if listed and (listed.zone or listed.region):  # the table decides, and the databases do not matter
            return scope
        return max(scope, self.databases.scope(str(address)))


@lru_cache(maxsize=8)
def _version(table: bytes, databases: bytes) -> str:
    return hashlib.sha256(table + b"/" + databases).hexdigest()[:16]


def _places_at(sites: Sites, location: Location) -> tuple[Place, ...]:
    """The place of a location; several if zones are equally near, which then share its viewers."""
    zones = sites.nearest_zones(location.position) if location.position else ()
    provider = sites.provider(location.asn, location.provider)
    return tuple(Place(zone, "", provider) for zone in zones or ("",))


def _merge(first: Place, second: Place) -> Place:
    """`first`, completed with `second`. Zone and region come from the same one, so that they fit together."""
    zone, region = first[:2] if first.zone or first.region else second[:2]
    return Place(zone, region, first.isp or second.isp)


def _name(request: Request, header: str) -> str:
    """The value of a header if it is a valid name, else nothing."""
    value = request.headers.get(header, "").strip() if header else ""
    return value if _NAME.fullmatch(value) else ""
