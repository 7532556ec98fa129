"""The description of a cluster: its zones, hosts, origins and names.

Errors name their field by its dotted key, such as `zones.pune.nodes`, by which the caller finds the line.
"""

import ipaddress
import re
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from typing import Any, NamedTuple

from edge.config import field_types
from edge.config.load import suggestion
from edge.config.values import convert
from edge.failover.keepalived import parse_host_address
from edge.model import Address, ConfigError
from edge.monitoring import check_alertmanager

KEYS_FOLDER = "keys"
MONITORING_FOLDER = "monitoring"
_FIELDS = [
    "origins",
    "domain",
    "name_servers",
    "certificate",
    "certificate_key",
    "signed",
    "alertmanagers",
    "zones",
    "settings",
    "overrides",
]
_ZONE_FIELDS = ["nodes", "balancers", "address", "interface", "networks"]
_NAME = re.compile(r"[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?")  # also of a folder, and in DNS
_RESERVED_NAME = re.compile(rf"{KEYS_FOLDER}|{MONITORING_FOLDER}|ns[0-9]")
_NETWORK = re.compile(r"(\S+)(?: +([A-Za-z][A-Za-z0-9_-]{0,62}))?")
_ACTIVE_MAX = 4  # as in `dns.zone_addresses`
_HOSTS_EXAMPLE = '{ pune-1 = "10.0.0.1", pune-2 = "10.0.0.2" }'


class Setting(NamedTuple):
    """A setting of nodes."""

    value: Any
    key: str  # in the description


Settings = dict[str, Setting]  # by `section.field`


@dataclass(frozen=True, slots=True, kw_only=True)
class Zone:
    """One site. A host may be both a node and a load balancer."""

    name: str
    nodes: dict[str, str]  # addresses by name
    balancers: dict[str, str]
    addresses: tuple[str, ...]  # for viewers; none without load balancers
    interface: str  # of the load balancers, for these addresses
    networks: dict[str, str]  # of its viewers, each with its provider or ""

    @property
    def hosts(self) -> dict[str, str]:
        """The address of each host, nodes first."""
        return self.nodes | self.balancers

    @property
    def has_ipv6(self) -> bool:
        """Whether its addresses are of that version."""
        return any(":" in address for address in self.addresses)


@dataclass(frozen=True, slots=True, kw_only=True)
class Cluster:
    """What the file says."""

    zones: tuple[Zone, ...]
    origins: tuple[str, ...]  # the primary first
    domain: str
    name_servers: dict[str, str]  # public addresses, by node
    certificate: str
    certificate_key: str
    signed: tuple[str, ...]  # path prefixes
    alertmanagers: tuple[str, ...]  # URLs
    settings: Settings
    overrides: dict[str, Settings]  # by zone or node

    @property
    def nodes(self) -> dict[str, str]:
        """The address of each node."""
        return {name: address for zone in self.zones for name, address in zone.nodes.items()}

    @property
    def balancers(self) -> dict[str, str]:
        """The address of each load balancer."""
        return {name: address for zone in self.zones for name, address in zone.balancers.items()}

    @property
    def scheme(self) -> str:
        """That of viewers' URLs."""
        return "https" if self.certificate else "http"

    @property
    def port(self) -> int:
        """At which load balancers serve viewers."""
        return 443 if self.certificate else 80

    def url_of(self, zone: Zone) -> str:
        """The zone address of a zone with load balancers."""
        host = f"{zone.name}.{self.domain}" if self.domain else zone.addresses[0]
        return f"{self.scheme}://{Address(host, self.port)}".removesuffix(f":{self.port}")


def parse_cluster(document: dict[str, Any]) -> Cluster:
    """Read and check the tables of a description.

    Raises:
        ConfigError: a field is unknown, missing or wrong.
    """
    _check_fields(document, "", _FIELDS)
    zones = _table(document.get("zones", {}), "zones", "begin each zone with a line such as [zones.pune]")
    overrides = _table(document.get("overrides", {}), "overrides", "write e.g. [overrides.pune-1]")
    cluster = Cluster(
        zones=tuple(_zone(name, table) for name, table in zones.items()),
        origins=_texts(document.get("origins", []), "origins"),
        domain=as_setting("dns.domain", document.get("domain", ""), "domain").lower().rstrip("."),
        name_servers=_hosts(document.get("name_servers", {}), "name_servers"),
        certificate=_text(document.get("certificate", ""), "certificate"),
        certificate_key=_text(document.get("certificate_key", ""), "certificate_key"),
        signed=_texts(document.get("signed", []), "signed"),
        alertmanagers=tuple(
            check_alertmanager(url, "alertmanagers")
            for url in _texts(document.get("alertmanagers", []), "alertmanagers")
        ),
        settings=_settings(document.get("settings", {}), "settings"),
        overrides={name: _settings(table, f"overrides.{name}") for name, table in overrides.items()},
    )
    _check_needs(cluster)
    _check_unique(cluster)
    _check_fields(cluster.name_servers, "name_servers.", list(cluster.nodes), "node")
    _check_fields(overrides, "overrides.", [*zones, *cluster.nodes], "zone or node")
    return cluster


def as_setting(path: str, value: object, key: str) -> Any:
    """A value of the description as the setting `path` reads it."""
    return convert(next(field for field in field_types() if field.path == path), value, key)


@contextmanager
def errors_at(keys: dict[str, str]) -> Iterator[None]:
    """Let errors about these settings or flags name the key that gave them their value."""
    try:
        yield
    except ConfigError as error:
        field = error.field.partition("[")[0]  # without the index in a list
        raise ConfigError(keys.get(field, error.field), error.problem, error.hint) from None


def _zone(name: str, value: object) -> Zone:
    key = f"zones.{name}"
    _check_name(name, key)
    table = _table(value, key, f"begin the zone with the line [{key}]")
    _check_fields(table, f"{key}.", _ZONE_FIELDS)
    nodes = _hosts(table.get("nodes", {}), f"{key}.nodes")
    if not nodes:
        raise ConfigError(f"{key}.nodes", "is missing", f"write e.g. nodes = {_HOSTS_EXAMPLE}")
    balancers = _hosts(table.get("balancers", {}), f"{key}.balancers")
    addresses = tuple(
        _address(text, f"{key}.address") for text in _texts(table.get("address", []), f"{key}.address")
    )
    addresses = addresses or tuple(balancers.values())[:1]
    if len(addresses) > max(1, min(len(balancers), _ACTIVE_MAX)):
        hint = f"name one for each balancer that is to be active, and at most {_ACTIVE_MAX}"
        raise ConfigError(f"{key}.address", f"has {len(addresses)} addresses", hint)
    if len(balancers) > 1 and not set(addresses).isdisjoint(balancers.values()):
        problem = "several load balancers need an address that can move between them"
        raise ConfigError(f"{key}.address", problem, "name one that no machine has")
    networks = _texts(table.get("networks", []), f"{key}.networks")
    return Zone(
        name=name,
        nodes=nodes,
        balancers=balancers,
        addresses=addresses,
        interface=_text(table.get("interface", "eth0"), f"{key}.interface"),
        networks=dict(_network(network, f"{key}.networks") for network in networks),
    )


def _settings(value: object, key: str) -> Settings:
    hint = 'write lines such as log.level = "debug"'
    tables = _table(value, key, hint)
    _check_fields(tables, f"{key}.", sorted({field.section for field in field_types()}), "section")
    found = {
        f"{section}.{name}": Setting(item, f"{key}.{section}.{name}")
        for section, table in tables.items()
        for name, item in _table(table, f"{key}.{section}", hint).items()
    }
    _check_fields(found, f"{key}.", [field.path for field in field_types()], "setting")
    return found


def _check_needs(cluster: Cluster) -> None:
    if not cluster.origins:
        raise ConfigError("origins", "is missing", 'begin the file with e.g. origins = ["http://10.0.0.9"]')
    if not cluster.zones:
        raise ConfigError("zones", "is missing", f"add e.g. [zones.pune], with nodes = {_HOSTS_EXAMPLE}")
    for key, needed in (
        ("name_servers", "domain"),
        ("certificate", "domain"),
        ("certificate_key", "certificate"),
    ):
        if getattr(cluster, key) and not getattr(cluster, needed):
            raise ConfigError(key, f"needs a {needed}", f'add {needed} = "..." beside it')
    for zone in cluster.zones:
        if len(zone.addresses) > 1 and not cluster.domain:
            hint = 'add domain = "..." at the top, so that one name leads to all of them'
            raise ConfigError(f"zones.{zone.name}.address", "several addresses need a domain", hint)
        if (cluster.domain or zone.addresses) and not zone.balancers:
            problem = f"is needed with {'a domain' if cluster.domain else 'an address'}"
            hint = f"name hosts for HAProxy, which may be nodes: balancers = {_HOSTS_EXAMPLE}"
            raise ConfigError(f"zones.{zone.name}.balancers", problem, hint)


def _check_unique(cluster: Cluster) -> None:
    """Each name, address and network may stand for one thing only."""
    uses: list[tuple[str, str]] = []
    for zone in cluster.zones:
        key = f"zones.{zone.name}"
        uses.append((zone.name, key))
        for name, address in zone.nodes.items():
            uses += [(text, f"{key}.nodes.{name}") for text in (name, address)]
        for name, address in zone.balancers.items():
            if zone.nodes.get(name) != address:
                uses += [(text, f"{key}.balancers.{name}") for text in (name, address)]
        uses += [
            (address, f"{key}.address")
            for address in zone.addresses
            if address not in zone.balancers.values()
        ]
        uses += [(network, f"{key}.networks") for network in zone.networks]
    first: dict[str, str] = {}
    for text, key in uses:
        if first.setdefault(text, key) != key:
            raise ConfigError(key, f"{text} is used by {first[text]} already", "change one of them")


def _check_fields(table: dict[str, Any], prefix: str, known: list[str], kind: str = "field") -> None:
    for name in table:
        if name in ("services", "cdns") and name not in known:
            hint = 'put it into a file beside this one, and set cache.services_file = "services.toml" in [settings]'
            raise ConfigError(prefix + name, "does not belong into this file", hint)
        if name not in known:
            hint = (
                "move it above the first line in [brackets]" if name in _FIELDS else suggestion(name, known)
            )
            raise ConfigError(prefix + name, f"no such {kind}", hint)


def _check_name(name: str, key: str) -> None:
    if not _NAME.fullmatch(name):
        raise ConfigError(key, f"{name!r} is not a name", "use lower-case letters, digits and '-'")
    if _RESERVED_NAME.fullmatch(name):
        raise ConfigError(key, f"the name {name} is reserved", "choose another one")


def _hosts(value: object, key: str) -> dict[str, str]:
    table = _table(value, key, f"give each host a name: {_HOSTS_EXAMPLE}")
    for name, address in table.items():
        if isinstance(address, dict):
            raise ConfigError(
                f"{key}.{name}", "needs a name without dots, and an address", f"write {_HOSTS_EXAMPLE}"
            )
        _check_name(name, f"{key}.{name}")
    return {name: _address(address, f"{key}.{name}") for name, address in table.items()}


def _address(value: object, key: str) -> str:
    return str(parse_host_address(_text(value, key), key))


def _network(text: str, key: str) -> tuple[str, str]:
    """A network, and the provider that may follow it."""
    with suppress(ValueError):
        if match := _NETWORK.fullmatch(text):
            return str(ipaddress.ip_network(match[1])), match[2] or ""
    hint = 'use e.g. "192.0.2.0/24", or with one word for its provider "192.0.2.0/24 jio"'
    raise ConfigError(key, f"{text!r} is not a network", hint)


def _table(value: object, key: str, hint: str) -> dict[str, Any]:
    if not isinstance(value, dict):
        raise ConfigError(key, "is not a table", hint)
    return value


def _text(value: object, key: str) -> str:
    if not isinstance(value, str) or not value.strip().isprintable():
        raise ConfigError(key, "is not a line of text", 'write it between quotes: "..."')
    return value.strip()


def _texts(value: object, key: str) -> tuple[str, ...]:
    items = value if isinstance(value, list) else [value]
    return tuple(part.strip() for item in items for part in _text(item, key).split(","))
