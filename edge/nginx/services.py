"""Services in nginx's configuration: a file with maps that select the same service as `ServiceTable.resolve`.

This process writes the file when the services change, and nginx reads it when it reloads. Until then, nginx selects the
former services. It names their version in each cache fill, and stores nothing until it is the current one: the same
key could stand for another object.

If a variable has several maps, nginx uses the last one. So these replace those of its main configuration.
"""

import hashlib
import re
from collections.abc import Callable, Iterator

from edge.config.protection import GuardedPaths, Protection, Requirement
from edge.config.services import QueryRule, ServiceTable
from edge.nginx import certificates, cors
from edge.nginx.included_file import IncludedFile, include
from edge.nginx.keys import query_map
from edge.nginx.maps import map_lines
from edge.nginx.shared_folder import SharedFolder

NO_SERVICE = "-"  # in nginx's log, for requests that belong to none of the services
_ALL = "all"  # the query rule without services
_HOST_MAX = 253


def http_directives(folder: SharedFolder) -> list[str]:
    """The directives in the `http` block: the maps without services, and the file, which may be missing."""
    variables = ("services", "service", "scope", "signed", "restricted", "may_use_credentials")
    return [
        *(f'map "" $edge_{name} {{ default ""; }}' for name in variables),
        *cors.http_directives(),
        certificates.HTTP_DIRECTIVE,
        include(folder.services),
    ]


class ServicesFile(IncludedFile):
    """The maps. Their version is empty without services."""

    def __init__(self, folder: SharedFolder) -> None:
        super().__init__(folder.services, "$edge_services", "stores nothing")
        self.update(Protection(ServiceTable()))

    def update(self, protection: Protection) -> None:
        """Use these services; `write` has to follow."""
        self.protection, table = protection, protection.table
        maps = (
            [*_service_maps(table), *_rule_maps(table), *_protection_maps(protection)]
            if table.services
            else []
        )
        version = hashlib.md5("\n".join(maps).encode(), usedforsecurity=False).hexdigest()
        self.set_lines(version if maps else "", maps)


def _service_maps(table: ServiceTable) -> Iterator[str]:
    """`$edge_service`: the name of the service, after an @ if the path already begins with its scope.

    Hosts with the same services share a map of paths. So a hit needs few expressions, however many services there are.
    """
    services_at: dict[str, list[str]] = {}  # names by host, as the services give it
    for one in table.services:
        for host in one.hosts:
            services_at.setdefault(host, []).append(one.name)
    numbers = {frozenset[str](): 0}  # of the maps of paths, by the names of services
    paths = [table.of_host("")]
    by_host = {}
    for host in sorted(services_at):
        names = frozenset(name for pattern in _patterns(host) for name in services_at.get(pattern, ()))
        if names not in numbers:
            numbers[names] = len(paths)
            paths.append(table.of_host(host))
        if len(host) <= _HOST_MAX:
            by_host[host] = f"$edge_service_{numbers[names]}"
    # $host has no port, but can differ from the Host field, by which this process selects the service.
    yield from map_lines("$http_host", "$edge_service", "$edge_service_of_name", by_host, "hostnames;")
    yield from map_lines("$edge_host_name", "$edge_service_of_name", "$edge_service_0", by_host, "hostnames;")
    yield from map_lines(
        "$http_host",
        "$edge_host_name",
        "",
        # HTTP/3 has no Host field.
        {"": "$host", r"~^(?<edge_host_without_port>.*):\d+$": "$edge_host_without_port"},
    )
    scoped = "|".join(one.name for one in table.services if one.hosts)
    inside = {"~^/v1/": ""}
    if scoped:
        inside = {f"~^/(?:v1/|@(?<edge_scoped>{scoped})(?:/|$))": "@$edge_scoped"}
    for number, candidates in enumerate(paths):
        by_path = dict[str, str]()
        for path, service in candidates:
            by_path.setdefault(f"~^{re.escape(path)}", service.name)
        everything = by_path.pop("~^/", NO_SERVICE)
        yield from map_lines("$uri", f"$edge_service_{number}", everything, inside | by_path)


def _patterns(host: str) -> Iterator[str]:
    """All hosts of services that match a host, which may begin with `*.` itself."""
    yield host
    rest = host.removeprefix("*.")
    while rest := rest.partition(".")[2]:
        yield f"*.{rest}"


def _rule_maps(table: ServiceTable) -> Iterator[str]:
    """What follows from `$edge_service`."""
    services = table.services
    scopes = {one.name: one.scope for one in services if one.hosts}
    yield from map_lines("$edge_service", "$edge_scope", "", scopes)
    by_value = {value: one for one in services for value in (one.name, f"@{one.name}")}
    with_origin = [
        value
        for value, one in by_value.items()
        if one.cors_sites or "Origin" in map(str.title, one.forward_headers)
    ]
    yield from map_lines("$edge_service", "$edge_may_use_credentials", "", dict.fromkeys(with_origin, "1"))
    yield from cors.service_maps(table)
    yield from certificates.service_maps(table)
    rules = [_ALL, *sorted({one.query for one in services} - {_ALL})]
    for number, rule in enumerate(rules):
        yield from query_map(f"edge_query_{number}", QueryRule.parse(rule))
    queries = {
        value: f"$edge_query_{rules.index(one.query)}" for value, one in by_value.items() if one.query != _ALL
    }
    yield from map_lines("$edge_service", "$edge_query", "$edge_query_0", queries)


def _protection_maps(protection: Protection) -> Iterator[str]:
    """`$edge_signed`: whether a request needs a token. `$edge_restricted`: whose countries and networks apply."""
    yield from _guard_maps("$edge_signed", protection, lambda _: "1")
    if lists := [(one.name, one.allow, one.deny) for one in protection.table.services if one.is_restricted]:
        # With other lists the version changes, and with it the names of `edge.nginx.addresses`.
        yield f"# {hashlib.sha256(repr(lists).encode()).hexdigest()}"
        yield from _guard_maps("$edge_restricted", protection.restricted, lambda one: one.service.name)


def _guard_maps(
    variable: str, guarded: GuardedPaths, value_of: Callable[[Requirement], str]
) -> Iterator[str]:
    """A variable that is empty unless a path is guarded. In most services it is the same for all paths."""
    by_service: dict[str, str] = {}
    for number, (name, rules) in enumerate(guarded.rules.items()):
        values = {prefix: value_of(one) if one else "" for prefix, one in rules.items()}
        if not (value := max(values.values())):
            continue
        if min(values.values()) != value:
            paths = {f"~^(?:/@{name})?{_literal(prefix)}": one for prefix, one in values.items()}
            yield from map_lines("$uri", f"{variable}_{number}", value, paths)
            value = f"{variable}_{number}"
        by_service |= dict.fromkeys((name, f"@{name}") if name else (NO_SERVICE,), value)
    yield from map_lines("$edge_service", variable, "", by_service)


def _literal(path: str) -> str:
    """A regular expression for a decoded path, without characters that are special to nginx."""
    return re.sub("[^A-Za-z0-9/_-]", lambda match: rf"\x{ord(match[0]):02x}", path)
