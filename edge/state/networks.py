"""Longest-prefix matching of IPv4 and IPv6 addresses.

A table has one dictionary per prefix length, so the cost of a lookup depends on the number of different lengths, not
on the number of networks.
"""

import functools
import ipaddress
from bisect import bisect_right

from edge.model import ConfigError

_BITS = {4: 32, 6: 128}


@functools.lru_cache(maxsize=8192)
def parse_address(text: str) -> tuple[int, int] | None:
    """IP version and numeric value of an address, IPv4-mapped IPv6 as IPv4; None if `text` is not an address."""
    try:
        address = ipaddress.ip_address(text.partition("%")[0])  # without the scope id
    except ValueError:
        return None
    if isinstance(address, ipaddress.IPv6Address) and address.ipv4_mapped:
        address = address.ipv4_mapped
    return (address.version, int(address))


class PrefixTable[Value]:
    """Values by network, with longest-prefix lookup."""

    def __init__(self) -> None:
        self._tables: dict[int, list[tuple[int, dict[int, Value]]]] = {4: [], 6: []}  # longest prefix first
        self._count = 0
        self._edges: dict[int, list[int]] = {}  # by IP version: where networks begin and end, sorted

    def add(self, network: ipaddress.IPv4Network | ipaddress.IPv6Network, value: Value) -> bool:
        """Add a network; return False, and change nothing, if the table already has it."""
        shift = _BITS[network.version] - network.prefixlen
        tables = self._tables[network.version]
        table = next((table for its_shift, table in tables if its_shift == shift), None)
        if table is None:
            table = {}
            tables.append((shift, table))
            tables.sort(key=lambda pair: pair[0])
        key = int(network.network_address) >> shift
        if key in table:
            return False
        table[key] = value
        self._count += 1
        self._edges.clear()
        return True

    def lookup(self, address: str) -> Value | None:
        """The value of the smallest network that contains `address`; None if there is none, or it is not an address."""
        parsed = parse_address(address) if self._count else None
        if parsed is None:
            return None
        version, number = parsed
        for shift, table in self._tables[version]:
            value = table.get(number >> shift)
            if value is not None:
                return value
        return None

    def scope(self, version: int, number: int) -> int:
        """The length of the shortest prefix of an address within which no network begins or ends.

        That of the matching network would be too short if smaller networks lie inside it.
        """
        if version not in self._edges:
            tables = self._tables[version]
            self._edges[version] = sorted(
                key + end << shift for shift, table in tables for end in (0, 1) for key in table
            )
        edges = self._edges[version]
        bits = _BITS[version]
        index = bisect_right(edges, number)
        outside = [edge - 1 for edge in edges[index - 1 : index] if edge] + edges[index : index + 1]
        return max((bits + 1 - (number ^ other).bit_length() for other in outside), default=0)

    def __len__(self) -> int:
        return self._count


def parse_network(text: str, where: str) -> ipaddress.IPv4Network | ipaddress.IPv6Network:
    """Parse a network or a single address; as IPv4 if it is IPv4-mapped, as `parse_address` does.

    Raises:
        ConfigError: `text` is neither; the error names `where`.
    """
    try:
        network = ipaddress.ip_network(text)
    except ValueError as error:
        hint = "use e.g. 10.0.0.0/8 or 2001:db8::/32"
        if "host bits" in str(error):
            hint = f"use {ipaddress.ip_network(text, strict=False)} or a longer prefix"
        raise ConfigError(where, f"{text!r} is not a network", hint) from None
    if isinstance(network, ipaddress.IPv6Network) and (mapped := network.network_address.ipv4_mapped):
        return ipaddress.IPv4Network((mapped, network.prefixlen - 96))
    return network


def parse_networks(texts: tuple[str, ...], field: str) -> PrefixTable[bool]:
    """Parse a setting that is a list of networks.

    Raises:
        ConfigError: one of them is not a network.
    """
    table = PrefixTable[bool]()
    for index, text in enumerate(texts):
        table.add(parse_network(text, f"{field}[{index}]"), True)
    return table


def client_network(address: str) -> str:
    """What one client can choose its addresses from: an IPv4 address, or an IPv6 network of 64 bits."""
    if ":" not in address or (parsed := parse_address(address)) is None:
        return address
    version, number = parsed
    return str(ipaddress.IPv4Address(number)) if version == 4 else f"{number >> 64:x}/64"


def wider_network(network: str, steps: int = 1) -> str:
    """A name for the range around a `client_network`. Each step takes 8 bits off with IPv4, and 16 with IPv6."""
    if network.endswith("/64"):
        return network[: -3 - 4 * steps] + "/"
    return network.rsplit(".", steps)[0] + "."
