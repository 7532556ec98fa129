"""Parses the operator's table that maps networks to places and countries. A place is a zone, region and provider."""

import re
from collections.abc import Iterator
from ipaddress import IPv4Network, IPv6Network
from itertools import islice

from edge.config.columns import (
    check_comment,
    cut_comment,
    find_separator,
    has_single_tabs,
    is_tab_separated,
    split_columns,
)
from edge.config.country_codes import COUNTRIES
from edge.decide.viewers.sites import Sites
from edge.model import NAME_MAX_BYTES, ConfigError
from edge.state.networks import PrefixTable, parse_network
from edge.state.places import Place

NETWORKS_MAX = 250_000
WARNINGS_MAX = 10
_COLUMNS: tuple[str, ...] = ("prefix", "zone", "isp", "region", "country")
_PREFIX_NAMES = ("prefix", "network", "cidr")
_SIMILAR_NAMES = {  # of columns that are ignored, but were probably meant as these
    "zone": re.compile(r"(?<![a-z])(zone|city|town|location|(site|pop)(?![a-z]))"),
    "isp": re.compile(r"\bisps?(\b|_)|provider|carrier|operator"),
    "region": re.compile("region"),
    "country": re.compile("countr"),
}
_UNKNOWN = frozenset(("", "-", "--", "–", "—", "?", "n/a", "null", "\\n"))
_CONTROL = re.compile(r"[\x00-\x08\x0a-\x1f\x7f\ufffd]")
_NETWORK_LINE = re.compile(r"^(?![ \t]*#).*?(?:\d\.\d+\.\d+\.\d|::|(?::\w{1,4}){7})", re.MULTILINE)
_HINT = "use prefix zone isp region country, e.g. 103.21.0.0/16 mumbai jio west IN, and - for unknown values"
_BLANKS_HINT = 'put a name with blanks in quotes, e.g. "new delhi"'


class PlacesTable:
    """Places and countries by network. They are separate, so that a line with only one does not hide the other."""

    def __init__(self) -> None:
        self.places = PrefixTable[Place]()
        self.countries = PrefixTable[str]()
        self.positions: dict[Place, str] = {}  # file and line where each place first occurs
        self.warnings: list[ConfigError] = []  # about lines that may have been meant differently
        self._count = 0

    def add(self, network: IPv4Network | IPv6Network, place: Place, country: str) -> bool:
        """Add a line; return False if an earlier line has already given this network a place, or a country."""
        self._count += 1
        if country and not self.countries.add(network, country):
            return False
        has_only_country = bool(country and not any(place))
        return has_only_country or self.places.add(network, place)

    def warn(self, warning: ConfigError | None) -> None:
        """Keep a warning, if there is one and it is among the first."""
        if warning and len(self.warnings) < WARNINGS_MAX:
            self.warnings.append(warning)

    def lookup(self, address: str) -> Place | None:
        """The place of the smallest network that contains `address` and has one."""
        return self.places.lookup(address)

    def shifted_lines(self, sites: Sites) -> Iterator[ConfigError]:
        """Warnings about lines whose names seem to be in the wrong columns. `sites` has the names that nodes use.

        For example, `new delhi jio` without quotes is read as zone "new", provider "delhi" and region "jio". The signs
        are that the provider's column has a zone or the rest of one, or that the region's column has a provider.
        """
        providers = {place.isp for place in self.positions}.union(sites.providers) - {""}
        for place, position in self.positions.items():
            zone, region, isp = sites.respell(place)
            if zone in sites.zones or region in sites.regions:
                continue
            joined = sites.respell(Place(f"{zone} {isp}")).zone
            is_zone_later = joined in sites.zones or isp in sites.zones
            if zone and (is_zone_later or (region in providers and region != isp)):
                problem = f"is read as zone {zone!r}, provider {isp!r} and region {region!r}"
                yield ConfigError(position, problem, f"{_BLANKS_HINT}, and keep the order zone isp region")

    def lines_without_nodes(self, sites: Sites) -> Iterator[ConfigError]:
        """The lines whose zone and region have no nodes, so that their viewers go anywhere."""
        for place, position in self.positions.items():
            zone, region, _ = sites.respell(place)
            if (zone or region) and zone not in sites.zones and region not in sites.regions:
                problem = f"no node is in zone {zone!r} or region {region!r}, so its viewers go to any zone"
                yield ConfigError(position, problem, f"use the names in `edge members`, and {_BLANKS_HINT}")

    def __len__(self) -> int:
        return self._count


def parse_places(text: str, where: str) -> PlacesTable:
    """Parse a table of places.

    Each line is `prefix zone isp region country`, separated by blanks, or by commas or semicolons as in CSV. Unknown
    values are `-`, or left out at the end of the line; in CSV they may be empty. `#` starts a comment, except in
    quotes. If the first line names the columns, they may have another order, and other columns are ignored.

    Args:
        text: contents of the file.
        where: name of the file, for errors.

    Raises:
        ConfigError: a line is invalid, or there are too many.
    """
    # Counting is far quicker than parsing.
    if excess := next(islice(_NETWORK_LINE.finditer(text), NETWORKS_MAX, None), None):
        position = f"{where}:{text.count('\n', 0, excess.start()) + 1}"
        raise ConfigError(
            position, f"more than {NETWORKS_MAX:,} networks", "merge networks of the same place"
        )
    table = PlacesTable()
    known = dict[tuple[str, ...], Place]()
    not_a_code: ConfigError | None = None
    for position, values in _rows(text, where, table):
        network = parse_network(values.get("prefix", ""), position)
        key = tuple(values.get(name, "") for name in ("zone", "isp", "region"))
        if not (place := known.get(key)):  # share equal places to save memory
            place = known[key] = _place(key, position)
            table.positions.setdefault(place, position)
        country = _value(values.get("country", ""))
        if country and country.upper() not in COUNTRIES:
            hint = "use the two letters of ISO 3166-1, e.g. IN or GB"
            not_a_code = not_a_code or ConfigError(position, f"{country!r} is not a country's code", hint)
            # A longer value, such as "India", is ignored if the line has other columns to use.
            if len(country) <= 2 or not values.keys() & {"zone", "isp", "region"}:
                raise not_a_code
            country = ""
        if not table.add(network, place, country.upper()):
            raise ConfigError(position, f"{network} is listed twice", "remove one of them")
    if not_a_code and table.countries:  # other lines have codes, so the column is meant for them
        raise not_a_code
    table.warn(not_a_code)  # a column with only names of countries is taken for a note
    if not table:
        table.warn(ConfigError(where, "has no networks", "check that it was written completely"))
    return table


def _rows(text: str, where: str, table: PlacesTable) -> Iterator[tuple[str, dict[str, str]]]:
    """Yield "file:line" and the values by column for each line with a network. `table` gets the warnings.

    The first line with content may be a header. It then sets the order of the columns and the preferred separator.
    """
    lines = text.splitlines()
    is_tabbed = "\t" in text and is_tab_separated([line for line in lines if cut_comment(line)[0].strip()])
    names = _COLUMNS
    preferred_separator = "\t" if is_tabbed else ""
    is_first = True
    # About a header that is commented out. It is reported only if no real header follows.
    other_order: ConfigError | None = None
    for number, line in enumerate(lines, 1):
        position = f"{where}:{number}"
        content, comment = cut_comment(line)
        # A leading tab stands for an empty first cell, unless that is the prefix, which is never empty.
        row = content if is_tabbed and names[0] != "prefix" else content.strip()
        separator = find_separator(row, preferred_separator)
        columns = split_columns(row, separator, position)
        if not any(columns) or content.strip().strip('"').startswith("sep="):  # the latter is for Excel
            other_order = other_order or (_other_order(comment, position) if is_first else None)
            continue
        if comment:
            table.warn(check_comment(content, comment, separator, position))
        if is_first:
            is_first = False
            if header := _header(columns):
                names = header
                preferred_separator = "\t" if has_single_tabs(content) else separator
                _check_header(names, position, table)
                continue
            table.warn(other_order)
        _check_columns(columns, names, position)
        yield position, dict(zip(names, columns, strict=False))


def _header(columns: list[str]) -> tuple[str, ...]:
    """The names of the columns, if a line has them."""
    names = tuple("prefix" if name.lower() in _PREFIX_NAMES else name.lower() for name in columns)
    return names if "prefix" in names else ()


def _check_header(names: tuple[str, ...], position: str, table: PlacesTable) -> None:
    """Raise `ConfigError` if a header cannot be used, and warn of columns that seem to be misnamed."""
    if twice := [name for name in _COLUMNS if names.count(name) > 1]:
        raise ConfigError(position, f"has two columns for {twice[0]}", "remove or rename one of them")
    if "geoname_id" in names and not set(_COLUMNS[1:]) & set(names):
        hint = "download its .mmdb edition, and name that in routing.geoip_files"
        raise ConfigError(position, "is the header of a MaxMind database in CSV", hint)
    for wanted, pattern in _SIMILAR_NAMES.items():
        similar = next((name for name in names if name not in _COLUMNS and pattern.search(name)), "")
        if similar and wanted not in names:
            hint = f"rename it to {wanted}, or add a column {wanted}, which may be empty"
            problem = ConfigError(position, f"column {similar!r} is not read", hint)
            if wanted == "zone" and "region" not in names:  # no line would say where its viewers are
                raise problem
            table.warn(problem)
    if not set(_COLUMNS[1:]) & set(names):
        raise ConfigError(position, "names none of the columns zone, isp, region and country", _HINT)


def _other_order(comment: str, position: str) -> ConfigError | None:
    """A warning if a comment names the columns in an order that is not the default."""
    names = _header(re.findall(r"\w+", comment))
    if not set(names) <= set(_COLUMNS) or names == _COLUMNS[: len(names)]:
        return None
    problem = f"is a comment, so the columns are read as {' '.join(_COLUMNS)}"
    return ConfigError(position, problem, "remove the # if the columns have the order that it names")


def _check_columns(columns: list[str], names: tuple[str, ...], position: str) -> None:
    """Raise `ConfigError` if a line has too few or too many columns, or seems to be in another format."""
    if len(columns) < 2 or any(columns[len(names) :]):
        raise ConfigError(position, f"has {len(columns)} columns", f"{_HINT}; {_BLANKS_HINT}")
    # The checks below are for files without a header, whose columns are only assumed.
    if names is not _COLUMNS or len(columns) < 3:
        return
    if columns[1] in COUNTRIES and columns[2].startswith(f"{columns[1]}-"):
        hint = "add the first line prefix,country,state,zone,postcode"
        raise ConfigError(position, "has the columns of a geofeed (RFC 8805)", hint)
    if len(last := _value(columns[4] if len(columns) > 4 else "")) > 2:
        raise ConfigError(position, f"{last!r} is not a country's code", f"{_HINT}; {_BLANKS_HINT}")


def _place(names: tuple[str, ...], position: str) -> Place:
    """The place with these names: zone, provider and region."""
    for name in names:
        if len(name.encode()) > NAME_MAX_BYTES:
            raise ConfigError(position, "has a name that is too long", f"use at most {NAME_MAX_BYTES} bytes")
        if _CONTROL.search(name):
            raise ConfigError(position, f"{name!r} has a damaged character", "save the file as UTF-8 text")
    zone, isp, region = map(_value, names)
    return Place(zone, region, isp)


def _value(text: str) -> str:
    return "" if text.lower() in _UNKNOWN else " ".join(text.split())
