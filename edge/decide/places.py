"""The table that maps networks to places."""

import csv
import re
from ipaddress import IPv4Network, IPv6Network

from edge.decide.networks import PrefixTable, parse_network
from edge.decide.routing.query import Place
from edge.model import NAME_MAX_BYTES, ConfigError

NETWORKS_MAX = 250_000
FILE_MAX_BYTES = 32 * 1024 * 1024
_COLUMNS: tuple[str, ...] = ("prefix", "zone", "isp", "region", "country")
_PREFIX_NAMES = ("prefix", "network", "cidr")
_UNKNOWN = "-"
_HINT = "use prefix zone isp region, e.g. 103.21.0.0/16 mumbai jio west, and - for unknown values"
_SINGLE_TABS = re.compile(r"\S+(\t\S+)+")  # columns that are aligned by hand have several


class PlacesTable:
    """Places and countries by network. They are separate, so that a line with only one does not hide the other."""

    def __init__(self) -> None:
        self.places = PrefixTable[Place]()
        self.countries = PrefixTable[str]()
        self._count = 0

    def add(self, network: IPv4Network | IPv6Network, place: Place, country: str) -> bool:
        """Add a line; return False if the network already has a place or a country that it gives."""
        self._count += 1
        if country and not self.countries.add(network, country):
            return False
        return bool(country and not any(place)) or self.places.add(network, place)

    def lookup(self, address: str) -> Place | None:
        """The place of the smallest network that contains `address` and has one."""
        return self.places.lookup(address)

    def __len__(self) -> int:
        return self._count


def parse_places(text: str, where: str) -> PlacesTable:
    """Parse a table of places.

    Each line is `prefix zone isp region country`, separated by blanks, commas or semicolons. Unknown values are
    `-`, or left out at the end of the line; in CSV they may be empty. `#` starts a comment. If the first line names the
    columns, they may have another order, and other columns are ignored.

    Args:
        text: contents of the file.
        where: name of the file, for errors.

    Raises:
        ConfigError: a line is invalid, or there are too many.
    """
    table, known = PlacesTable(), dict[tuple[str, ...], Place]()
    names, has_tabs, is_first = _COLUMNS, False, True
    for number, line in enumerate(text.splitlines(), 1):
        position, content = f"{where}:{number}", line.partition("#")[0].strip()
        columns = _split(content, position, has_tabs=has_tabs)
        if not any(columns) or columns[0] == "sep=":  # the latter is for Excel
            continue
        if is_first and (header := _header(columns)):
            names, has_tabs, is_first = header, bool(_SINGLE_TABS.fullmatch(content)), False
            continue
        is_first = False
        if len(columns) < 2 or any(columns[len(names) :]):
            raise ConfigError(position, f"has {len(columns)} columns", _HINT)
        values = dict(zip(names, columns, strict=False))
        network = parse_network(values.get("prefix", ""), position)
        key = tuple(values.get(name, "") for name in _COLUMNS[1:4])
        if not (place := known.get(key)):  # share equal places to save memory
            place = known[key] = _place(key, position)
        if not table.add(network, place, _country(values.get("country", ""), position)):
            raise ConfigError(position, f"{network} is listed twice", "remove one of them")
        if len(table) > NETWORKS_MAX:
            raise ConfigError(
                position, f"more than {NETWORKS_MAX:,} networks", "merge networks of the same place"
            )
    return table


def _split(line: str, position: str, *, has_tabs: bool) -> list[str]:
    """The columns of a line."""
    mark = "\t" if has_tabs else next((mark for mark in ";," if mark in line), "")
    if not mark:
        return line.split()
    if '"' not in line:
        return [column.strip() for column in line.split(mark)]
    try:
        [columns] = csv.reader([line], delimiter=mark, skipinitialspace=True)
    except csv.Error as error:
        raise ConfigError(position, f"is not CSV: {error}", _HINT) from None
    return [column.strip() for column in columns]


def _header(columns: list[str]) -> tuple[str, ...]:
    """The names of the columns, if a line has them."""
    names = tuple("prefix" if name.lower() in _PREFIX_NAMES else name.lower() for name in columns)
    return names if "prefix" in names and set(_COLUMNS[1:]) & set(names) else ()


def _place(names: tuple[str, ...], position: str) -> Place:
    """The place with these names: zone, provider and region."""
    if any(len(name.encode()) > NAME_MAX_BYTES for name in names):
        raise ConfigError(position, "has a name that is too long", f"use at most {NAME_MAX_BYTES} bytes")
    zone, isp, region = ("" if name == _UNKNOWN else name for name in names)
    return Place(zone, region, isp)


def _country(code: str, position: str) -> str:
    if code in ("", _UNKNOWN):
        return ""
    if not re.fullmatch("[A-Za-z]{2}", code):
        raise ConfigError(position, f"{code!r} is not a country", "use two letters of ISO 3166-1, e.g. IN")
    return code.upper()
