"""Services in nginx's configuration: a file with maps that select the same service as `ServiceTable.resolve`.

This process writes the file when the services change, and nginx reads it when it reloads. Until then, nginx selects the
former services. It names their version in each cache fill, and stores nothing until it is the current one: the same
key could stand for another object.
"""

import hashlib
import re
from collections.abc import Callable, Iterator
from typing import NamedTuple

from edge.config.protection import GuardedPaths, Protection, Requirement
from edge.config.services import DEFAULT_CERTIFICATE, QueryRule, Service, ServiceTable
from edge.http.cors import site_pattern
from edge.nginx.included_file import IncludedFile
from edge.nginx.keys import query_patterns
from edge.nginx.rendering import render_template
from edge.nginx.shared_folder import SharedFolder

NO_SERVICE = "-"  # in nginx's log, for requests that belong to none of the services
_ALL = "all"  # the query rule without services
_HOST_MAX = 253
_COUNTS_FOR_VERSION = re.compile(r"^(?: *[^#\s].*|# [0-9a-f]{64})$", re.MULTILINE)  # directives, and a digest


class _GuardMaps(NamedTuple):
    """A variable that is empty unless a path is guarded. In most services it is the same for all paths."""

    by_service: dict[str, str]
    of_paths: list[tuple[str, str, dict[str, str]]]  # for the others: variable, default, and values by path


class ServicesFile(IncludedFile):
    """The maps. Their version is empty without services."""

    def __init__(self, folder: SharedFolder) -> None:
        super().__init__(folder.services, "$edge_services", "stores nothing")
        self.update(Protection(ServiceTable()))

    def update(self, protection: Protection) -> None:
        """Use these services; `write` has to follow."""
        self.protection = protection
        table = protection.table
        if not table.services:
            self.set_text("", "")
            return
        lists = [
            (service.name, service.allow, service.deny) for service in table.services if service.is_restricted
        ]
        text = render_template(
            "services.conf",
            **_selection(table),
            **_rules(table),
            signed=_guard_maps("$edge_signed", protection, lambda _: "1"),
            restricted=_guard_maps("$edge_restricted", protection.restricted, lambda rule: rule.service.name),
            lists_digest=hashlib.sha256(repr(lists).encode()).hexdigest() if lists else "",
            NO_SERVICE=NO_SERVICE,
            DEFAULT_CERTIFICATE=DEFAULT_CERTIFICATE,
        )
        directives = "\n".join(_COUNTS_FOR_VERSION.findall(text))
        self.set_text(hashlib.md5(directives.encode(), usedforsecurity=False).hexdigest(), text)


def prefix_pattern(prefix: str, before: str = "") -> str:
    """The key of a map for the decoded paths that begin with a prefix, without characters that are special to nginx."""
    return f"~^{before}" + re.sub("[^A-Za-z0-9/_-]", lambda match: rf"\x{ord(match[0]):02x}", prefix)


def _selection(table: ServiceTable) -> dict[str, object]:
    """The values for `$edge_service`. A hit needs few expressions, however many services there are."""
    services_at: dict[str, list[str]] = {}  # names by host, as the services give it
    for service in table.services:
        for host in service.hosts:
            services_at.setdefault(host, []).append(service.name)
    numbers = {frozenset[str](): 0}  # of the maps of paths, by the names of services
    candidates = [table.of_host("")]
    by_host = {}
    for host in sorted(services_at):
        names = frozenset(name for pattern in _patterns(host) for name in services_at.get(pattern, ()))
        if names not in numbers:
            numbers[names] = len(candidates)
            candidates.append(table.of_host(host))
        if len(host) <= _HOST_MAX:
            by_host[host] = f"$edge_service_{numbers[names]}"
    scoped = "|".join(service.name for service in table.services if service.hosts)
    inside = {f"~^/(?:v1/|@(?<edge_scoped>{scoped})(?:/|$))": "@$edge_scoped"} if scoped else {"~^/v1/": ""}
    paths = []
    for of_host in candidates:
        by_path = dict[str, str]()
        for path, service in of_host:
            by_path.setdefault(f"~^{re.escape(path)}", service.name)
        paths.append((by_path.pop("~^/", NO_SERVICE), inside | by_path))
    return {"by_host": by_host, "paths": paths}


def _patterns(host: str) -> Iterator[str]:
    """All hosts of services that match a host, which may begin with `*.` itself."""
    yield host
    rest = host.removeprefix("*.")
    while rest := rest.partition(".")[2]:
        yield f"*.{rest}"


def _rules(table: ServiceTable) -> dict[str, object]:
    """The values for what follows from `$edge_service`."""
    services = table.services
    by_value = {value: service for service in services for value in (service.name, f"@{service.name}")}
    with_sites = {service.name: service.cors_sites for service in services if service.cors_sites}
    sites = {name: f"$edge_sites_{number}" for number, name in enumerate(with_sites)}
    rules = [_ALL, *sorted({service.query_rule for service in services} - {_ALL})]
    names = sorted({service.token_names for service in services if service.token_names.fields})
    return {
        "scopes": {service.name: service.scope for service in services if service.hosts},
        "with_credentials": [value for value, service in by_value.items() if _allows_credentials(service)],
        "sites": [[f"~^{site_pattern(site)}$" for site in listed] for listed in with_sites.values()],
        "sites_by_service": {
            value: sites[service.name] for value, service in by_value.items() if service.cors_sites
        },
        "certificates": {
            host: service for host, service in table.certificate_owners.items() if len(host) <= _HOST_MAX
        },
        "token_names": names,
        "signatures": {
            variable: {
                value: f"{variable}_{names.index(service.token_names)}"
                for value, service in by_value.items()
                if service.token_names.fields
            }
            for variable in ("$edge_query_signature", "$edge_header_signature")
        },
        "queries": [query_patterns(QueryRule.parse(rule)) for rule in rules],
        "queries_by_service": {
            value: f"$edge_query_{rules.index(service.query_rule)}"
            for value, service in by_value.items()
            if service.query_rule != _ALL
        },
    }


def _allows_credentials(service: Service) -> bool:
    return bool(service.cors_sites) or "Origin" in map(str.title, service.forward_headers)


def _guard_maps(variable: str, guarded: GuardedPaths, value_of: Callable[[Requirement], str]) -> _GuardMaps:
    maps = _GuardMaps({}, [])
    for number, (name, rules) in enumerate(guarded.rules.items()):
        values = {prefix: value_of(rule) if rule else "" for prefix, rule in rules.items()}
        if not (value := max(values.values())):
            continue
        if min(values.values()) != value:
            by_path = {prefix_pattern(prefix, f"(?:/@{name})?"): guard for prefix, guard in values.items()}
            maps.of_paths.append((f"{variable}_{number}", value, by_path))
            value = f"{variable}_{number}"
        maps.by_service.update(dict.fromkeys((name, f"@{name}") if name else (NO_SERVICE,), value))
    return maps
