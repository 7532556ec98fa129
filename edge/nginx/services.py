"""Services in nginx's configuration: a file with maps that select the same service as `ServiceTable.resolve`.

This process writes the file when the services change, and nginx reads it when it reloads. Until then, nginx selects the
former services. It names their version in each cache fill, and stores nothing until it is the current one: the same
key could stand for another object.

If a variable has several maps, nginx uses the last one. So these replace those of its main configuration.
"""

import hashlib
import re
from collections.abc import Iterator, Mapping

from edge.config.protection import Protection
from edge.config.services import QueryRule, ServiceTable
from edge.nginx.included_file import IncludedFile, include
from edge.nginx.keys import query_map
from edge.nginx.shared_folder import SharedFolder

NO_SERVICE = "-"  # in nginx's log, for requests that belong to none of the services
_ALL = "all"  # the query rule without services
_HOST_MAX = 253
_RESERVED = frozenset({"default", "hostnames", "include", "volatile"})  # nginx's own words in maps


def http_directives(folder: SharedFolder) -> list[str]:
    """The directives in the `http` block: the maps without services, and the file, which may be missing."""
    variables = ("edge_services", "edge_service", "edge_scope", "edge_signed", "edge_forwards_origin")
    return [*(f'map "" ${name} {{ default ""; }}' for name in variables), include(folder.services)]


class ServicesFile(IncludedFile):
    """The maps. Their version is empty without services."""

    def __init__(self, folder: SharedFolder) -> None:
        super().__init__(folder.services, "$edge_services", "stores nothing")
        self.update(Protection(ServiceTable()))

    def update(self, protection: Protection) -> None:
        """Use these services; `write` has to follow."""
        self.protection, table = protection, protection.table
        maps = (
            [*_service_maps(table), *_rule_maps(table), *_signed_maps(protection)] if table.services else []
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
    yield from _map("$http_host", "$edge_service", "$edge_service_of_name", by_host, "hostnames;")
    yield from _map("$edge_host_name", "$edge_service_of_name", "$edge_service_0", by_host, "hostnames;")
    yield from _map(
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
        yield from _map("$uri", f"$edge_service_{number}", everything, inside | by_path)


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
    yield from _map("$edge_service", "$edge_scope", "", scopes)
    by_value = {value: one for one in services for value in (one.name, f"@{one.name}")}
    with_origin = [
        value for value, one in by_value.items() if "Origin" in map(str.title, one.forward_headers)
    ]
    yield from _map("$edge_service", "$edge_forwards_origin", "", dict.fromkeys(with_origin, "1"))
    rules = [_ALL, *sorted({one.query for one in services} - {_ALL})]
    for number, rule in enumerate(rules):
        yield from query_map(f"edge_query_{number}", QueryRule.parse(rule))
    queries = {
        value: f"$edge_query_{rules.index(one.query)}" for value, one in by_value.items() if one.query != _ALL
    }
    yield from _map("$edge_service", "$edge_query", "$edge_query_0", queries)


def _signed_maps(protection: Protection) -> Iterator[str]:
    """`$edge_signed`: whether a request needs a token. Most services need one for all paths or for none."""
    signed: dict[str, str] = {}
    for number, (name, rules) in enumerate(protection.rules.items()):
        if not any(rules.values()):
            continue
        value = "1"
        if not all(rules.values()):
            value = f"$edge_signed_{number}"
            paths = {
                f"~^(?:/@{name})?{_literal(prefix)}": "1" if one else "" for prefix, one in rules.items()
            }
            yield from _map("$uri", value, "1", paths)
        signed |= dict.fromkeys((name, f"@{name}") if name else (NO_SERVICE,), value)
    yield from _map("$edge_service", "$edge_signed", "", signed)


def _literal(path: str) -> str:
    """A regular expression for a decoded path, without characters that are special to nginx."""
    return re.sub("[^A-Za-z0-9/_-]", lambda match: rf"\x{ord(match[0]):02x}", path)


def _map(
    source: str, target: str, default: str, values: Mapping[str, str], option: str = ""
) -> Iterator[str]:
    yield f"map {source} {target} {{"
    if option:
        yield f"    {option}"
    yield f'    default "{default}";'
    for value, result in values.items():
        yield f'    "{_escape(value)}" "{result}";'
    yield "}"


def _escape(value: str) -> str:
    return rf"\{value}" if value in _RESERVED else value
