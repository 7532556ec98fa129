"""Which paths need a token, and which are restricted to some countries and networks.

An object can have several paths: services may share an origin, and origins accept several spellings. If it is guarded
at one of them, it is guarded at each, unless a service opens it explicitly, as with `signing = false`.
"""

from abc import ABC, abstractmethod
from bisect import bisect_right
from collections.abc import Iterable, Iterator, Mapping
from functools import lru_cache
from typing import ClassVar, NamedTuple, Self

from edge.config.cdns import Cdn
from edge.config.country_codes import COUNTRIES
from edge.config.origins import OriginServer, parse_origins
from edge.config.sections import Config
from edge.config.services import Service, ServiceTable, answers_host, service_origins
from edge.config.spellings import fold, plain_path
from edge.model import ConfigError

_CACHE = Service(name="")  # section cache, which has the paths that no service has


class Requirement(NamedTuple):
    """A setting that guards a path prefix of a service."""

    service: Service
    prefix: str


Rules = Mapping[str, Requirement | None]  # by path prefix without scope, the longest first; None: not guarded


class GuardedPaths(ABC):
    """The requirements of one kind for all paths.

    `required_prefixes` are guarded in all services. `table` is as configured, and `origins` are those of section cache.
    """

    _OPENING: ClassVar[str]  # the setting that opens a service explicitly
    _LOST: ClassVar[str]  # this and the next one: parts of messages
    _INHERITED: ClassVar[str]

    def __init__(
        self,
        table: ServiceTable,
        required_prefixes: tuple[str, ...] = (),
        origins: tuple[OriginServer, ...] = (),
    ) -> None:
        self.table = table
        self._required_prefixes = required_prefixes
        self._origins = origins
        self._services = (_CACHE, *table.services)
        self._servers = {service: self._find_servers(service) for service in self._services}
        self._requirements = {service: list(self._requirements_of(service)) for service in self._services}
        # By name of the service; "" for section cache.
        self.rules = {service.name: self._rules_of(service, self._requirements) for service in self._services}
        # The paths inside the cluster at which the requirement may change.
        self.prefixes = sorted(
            {service.scope + path for service in self._services for path in self.rules[service.name]}
        )

    @abstractmethod
    def _guards(self, service: Service) -> bool:
        """Whether a service has the requirement for all its paths."""

    @property
    @abstractmethod
    def _opened(self) -> frozenset[str]:
        """The names of the services that have `_OPENING`."""

    def requirement(self, path: str) -> Requirement | None:
        """Why a raw path inside the cluster is guarded; None if it is not."""
        service = self._service_of(path)
        rules = self.rules[service.name]
        if not any(rules.values()):
            return None
        path = path.removeprefix(service.scope)
        folded = fold(path)
        for prefix, found in rules.items():
            # Any spelling of a prefix guards a path. Only the exact one opens it: the origin may tell them apart.
            if path.startswith(prefix) or (found and folded.startswith(_fold_prefix(prefix))):
                return found
        return None

    def prefixes_below(self, folder: str) -> list[str]:
        """A folder inside the cluster, and the prefixes below it at which the requirement may change."""
        first = bisect_right(self.prefixes, folder)
        end = bisect_right(self.prefixes, folder, first, key=lambda prefix: prefix[: len(folder)])
        return [folder, *self.prefixes[first:end]]

    def prefixes_at_cdn(self, folder: str, cdn: Cdn) -> Iterator[str]:
        """As `prefixes_below`, for another CDN. It knows no scopes, so the folder counts in all its services."""
        yield from self.prefixes_below(folder)
        own_scope = self._service_of(folder).scope
        for scope in sorted({service.scope for service in self._services} - {own_scope}):
            for prefix in self.prefixes_below(scope + folder.removeprefix(own_scope)):
                is_listed = self._objects(prefix) & self._objects(own_scope + prefix.removeprefix(scope))
                if not is_listed and cdn.serves(self._service_of(prefix).name):
                    yield prefix

    def closed_since(self, former: Self) -> list[str]:
        """The prefixes inside the cluster that are guarded only now."""
        prefixes = sorted({*self.prefixes, *former.prefixes})
        return [prefix for prefix in prefixes if self.requirement(prefix) and not former.requirement(prefix)]

    def warnings(self) -> Iterator[str]:
        """A sentence for each prefix of a service that is guarded only because another service has its objects."""
        for service in self.table.services:
            for prefix in service.prefixes:
                found = self.rules[service.name][prefix]
                if found and found.service is not service:
                    yield self._INHERITED.format(
                        prefix=prefix, name=service.name, other=self._describe(found.service)
                    )

    def check_change(self, former: Self, where: str) -> None:
        """Make sure that only `_OPENING` opens paths that were guarded. A file may be empty or half written.

        Raises:
            ConfigError: the file, which is named `where`, opens others.
        """
        for address, lost in (*self._opened_urls(former), *self._opened_objects(former)):
            if lost.service.name not in self._opened | former._opened:
                problem = f"would serve {address} {self._LOST.format(other=self._describe(lost.service))}"
                raise ConfigError(
                    where, problem, f"if that is intended, give it a service with {self._OPENING}"
                )

    def _opened_urls(self, former: Self) -> Iterator[tuple[str, Requirement]]:
        """Hosts with prefixes that are no longer guarded, unless a service has only moved to other hosts."""
        hosts = {host for current in self._services for host in current.hosts}
        hosts |= {
            host
            for removed in former._services
            if not self.table.named(removed.name)
            for host in removed.hosts
        }
        for host in ("", *sorted(hosts)):
            for prefix in sorted(
                {path for protection in (self, former) for path, _ in protection.table.of_host(host)}
            ):
                service, path = self.table.resolve(host, prefix)
                is_intended = service and service.name in self._opened and prefix in service.prefixes
                lost = former.requirement(former.table.resolve(host, prefix).path)
                if lost and self._guards(lost.service) and not (is_intended or self.requirement(path)):
                    yield host + prefix, lost

    def _opened_objects(self, former: Self) -> Iterator[tuple[str, Requirement]]:
        """Prefixes inside the cluster that are not guarded, and lead to objects of an origin that were."""
        for service in self._services:
            for prefix, lost in self._rules_of(service, former._requirements).items():
                path = service.scope + prefix
                if lost and self._service_of(path) is service and not self.requirement(path):
                    yield path, lost

    def _requirements_of(self, service: Service) -> Iterator[Requirement]:
        for own in service.prefixes:
            if self._guards(service) or own.startswith(self._required_prefixes):
                yield Requirement(service, own)
            else:
                yield from (
                    Requirement(service, prefix)
                    for prefix in self._required_prefixes
                    if prefix.startswith(own)
                )

    def _rules_of(self, service: Service, requirements: Mapping[Service, list[Requirement]]) -> Rules:
        """What the paths of a service need. Later steps override earlier ones."""
        rules: dict[str, Requirement | None] = dict.fromkeys(service.prefixes)
        others = {other: theirs for other, theirs in requirements.items() if theirs and other != service}
        if not self._guards(service):
            servers = self._servers[service]
            shared = [
                requirement
                for other, theirs in others.items()
                if servers & self._find_servers(other)
                for requirement in theirs
            ]
            rules.update(self._same_objects(service, shared))
        rules.update((requirement.prefix, requirement) for requirement in self._requirements[service])
        # Its scope, or another spelling, must not lead to paths that all its hosts give to another service.
        for other, theirs in others.items():
            if self._guards(other) and all(answers_host(other, host) for host in service.hosts or ("",)):
                below = (
                    requirement for requirement in theirs if requirement.prefix.startswith(service.prefixes)
                )
                rules.update(
                    (requirement.prefix, requirement)
                    for requirement in below
                    if requirement.prefix not in service.prefixes
                )
        return dict(sorted(rules.items(), key=lambda rule: -len(rule[0])))

    def _same_objects(
        self, service: Service, others: Iterable[Requirement]
    ) -> Iterator[tuple[str, Requirement]]:
        """The prefixes of a service that lead to objects of the same origin that others guard."""
        base = plain_path(service.origin_path)
        is_opened = service.name in self._opened
        at_origin = {
            _plain_prefix(requirement.service.origin_path + requirement.prefix): requirement
            for requirement in others
        }
        for protected in sorted(at_origin, key=len):  # so that the longest one counts
            other = at_origin[protected]
            # With a longer prefix, a service without hosts takes these paths from the other one at every host.
            takes_over = not service.hosts and service.origin_path == other.service.origin_path
            theirs = _fold_prefix(protected)
            for own in service.prefixes:
                ours = _fold_prefix(base + own)
                if ours.startswith(theirs):
                    is_below = (base + own).startswith(protected) and ours != theirs
                    if not is_opened and not (takes_over and is_below):
                        yield own, other
                elif theirs.startswith(ours) and protected[len(base) :] not in service.prefixes:
                    yield protected[len(base) :], other

    def _service_of(self, path: str) -> Service:
        return self.table.of_path(path) or _CACHE

    def _objects(self, path: str) -> set[tuple[str, str, str]]:
        """Each origin that a path inside the cluster leads to, with the path there."""
        service = self._service_of(path)
        servers = self._servers[service] if self.table.publishes(path) else ()
        return {(*server, service.origin_path + path.removeprefix(service.scope)) for server in servers}

    def _find_servers(self, service: Service) -> set[tuple[str, str]]:
        """Address and Host field of each origin. The scheme and its default port make no difference."""
        names = (origin.name.partition("://")[2] for origin in service_origins(service, self._origins))
        return {(_bare_host(name), _bare_host(service.origin_host or name)) for name in names}

    def _describe(self, service: Service) -> str:
        return f"service {service.name}" if self._guards(service) else "signing.required_prefixes"


class RestrictedPaths(GuardedPaths):
    """The paths to which the countries and networks of a service apply."""

    _OPENING = "allow = []"
    _LOST = "in the countries and networks that {other} excludes"
    _INHERITED = (
        "{prefix} of service {name} has the countries and networks of {other}, which has the same objects; "
        "set allow or deny in {name}"
    )

    def _guards(self, service: Service) -> bool:
        return service.is_restricted

    @property
    def _opened(self) -> frozenset[str]:
        return self.table.unrestricted


class Protection(GuardedPaths):
    """The paths that need a token; and as `restricted`, those for some countries and networks only."""

    _OPENING = "signing = false"
    _LOST = "without the token that {other} requires"
    _INHERITED = (
        "{prefix} of service {name} needs a token, because {other} requires one for the same objects; "
        "set signing to true or false in {name}"
    )

    def __init__(
        self,
        table: ServiceTable,
        required_prefixes: tuple[str, ...] = (),
        origins: tuple[OriginServer, ...] = (),
    ) -> None:
        super().__init__(table, required_prefixes, origins)
        self.restricted = RestrictedPaths(table, (), origins)

    @classmethod
    def of(cls, config: Config, table: ServiceTable) -> Protection:
        """That of a node with these settings and services.

        Raises:
            ConfigError: a service lists countries, and the node has no file to find them in.
        """
        for service in () if config.routing.geoip_files or config.routing.places_file else table.services:
            if any(entry.upper() in COUNTRIES for entry in (*service.allow, *service.deny)):
                problem = f"is not set, but service {service.name} lists countries"
                raise ConfigError("routing.geoip_files", problem, "name a Country or City database")
        return cls(
            table, config.signing.required_prefixes, parse_origins(config.cache.origin, config.cache.origins)
        )

    def withholds(self, path: str, cdn: Cdn) -> bool:
        """Whether a CDN would give to anyone what is guarded at a path inside the cluster, or in its folder."""
        folder = path[: path.rfind("/") + 1]
        return not cdn.protects and any(
            guarded.requirement(prefix)
            for guarded in (self, self.restricted)
            for prefix in (path, *guarded.prefixes_at_cdn(folder, cdn))
        )

    def cdn_warning(self, cdn: Cdn) -> str:
        """A sentence if a CDN is meant for guarded paths that it does not get; else empty."""
        paths = (*self.prefixes, *self.restricted.prefixes)
        served = (path for path in paths if cdn.serves(self._service_of(path).name))
        if not any(self.withholds(path, cdn) for path in served):
            return ""
        return (
            f"CDN {cdn.name} gets no viewers of streams that need a token or are restricted; "
            "set its signing, or checks_access if it refuses the same viewers as the nodes"
        )

    def closed_since(self, former: Self) -> list[str]:
        """The prefixes inside the cluster that need a token, or are restricted, only now."""
        return sorted({*super().closed_since(former), *self.restricted.closed_since(former.restricted)})

    def warnings(self) -> Iterator[str]:
        """Those of both kinds."""
        yield from super().warnings()
        yield from self.restricted.warnings()

    def check_change(self, former: Self, where: str) -> None:
        """For both kinds."""
        super().check_change(former, where)
        self.restricted.check_change(former.restricted, where)

    def _guards(self, service: Service) -> bool:
        return service.signing

    @property
    def _opened(self) -> frozenset[str]:
        return self.table.unsigned


def _plain_prefix(prefix: str) -> str:
    """The last name of a prefix goes on in a path, so a dot at its end counts."""
    return plain_path(f"{prefix}x")[:-1]


@lru_cache(maxsize=4096)
def _fold_prefix(prefix: str) -> str:
    return _plain_prefix(prefix).lower()


def _bare_host(name: str) -> str:
    return name.lower().removesuffix(":80").removesuffix(":443")
