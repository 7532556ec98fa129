"""Finds the service and the cache key of a request, and has the counters of each service."""

import math
from contextlib import suppress
from dataclasses import dataclass
from functools import lru_cache
from typing import NamedTuple

from edge.config.services import SCOPE, QueryRule, Service, ServiceTable
from edge.http.keys import BadTargetError, CacheKey, kind_of, normal_path, normal_target, path_of

# Section `cache` is the service of all that belongs to no other one.
DEFAULT_SERVICE = Service(name="", ttl_max_s=math.inf)
_CACHED_MAX = 4096  # most requests are for few objects
_CACHED_LENGTH_MAX = 512


@dataclass(slots=True)
class ServiceCounters:
    """Totals of one service since it exists."""

    requests: int = 0  # of viewers
    hits: int = 0  # of these: answered without a fill
    served_bytes: int = 0  # bodies sent to viewers
    fills: int = 0
    fill_errors: int = 0  # failed fills
    # Of these: the origin or the way to it failed. Also stale answers of other nodes for that reason.
    origin_errors: int = 0
    redirects: int = 0  # of the origin, which were followed


class Located(NamedTuple):
    """The object that a viewer asks for."""

    path: str  # raw, inside the cluster
    key: CacheKey
    is_published: bool  # False: a scope leads to a path that its service does not have


class ServiceIndex:
    """The current services."""

    def __init__(self) -> None:
        self.table = ServiceTable()
        self.counters: dict[str, ServiceCounters] = {}  # by name
        self.others = ServiceCounters()  # of the default service
        self._rules: dict[str, QueryRule] = {}
        self._locate_cached = lru_cache(_CACHED_MAX)(self._locate)
        self._inside_cached = lru_cache(_CACHED_MAX)(self._inside)
        self._key_of_cached = lru_cache(_CACHED_MAX)(self._key_of)

    def update(self, table: ServiceTable) -> list[str]:
        """Use these services from now on; return the prefixes of paths that belong to another service than before."""
        changed = _prefixes(self.table) ^ _prefixes(table)
        self.table = table
        self.counters = {
            service.name: self.counters.get(service.name, ServiceCounters()) for service in table.services
        }
        self._rules = {service.name: QueryRule.parse(service.query_rule) for service in table.services}
        self.clear_caches()
        return sorted({prefix for _, prefix in changed})

    def clear_caches(self) -> None:
        """Forget the results for earlier targets. Those of past segments are never needed again."""
        self._locate_cached.cache_clear()
        self._inside_cached.cache_clear()
        self._key_of_cached.cache_clear()

    def locate(self, host: str, path: str, query: str) -> Located:
        """The object at a Host, raw path and raw query.

        Raises:
            BadTargetError: no object can have this target.
        """
        is_short = len(host) + len(path) + len(query) <= _CACHED_LENGTH_MAX
        return (self._locate_cached if is_short else self._locate)(host, path, query)

    def inside(self, host: str, path: str) -> str:
        """The raw path inside the cluster for a Host and a raw path, valid or not."""
        if not self.table.services:
            return path
        is_short = len(host) + len(path) <= _CACHED_LENGTH_MAX
        return (self._inside_cached if is_short else self._inside)(host, path)

    def key_of(self, target: str) -> CacheKey:
        """The key of a raw path inside the cluster, with a query.

        Raises:
            BadTargetError: no object can have this target.
        """
        return (self._key_of_cached if len(target) <= _CACHED_LENGTH_MAX else self._key_of)(target)

    def _key_of(self, target: str) -> CacheKey:
        path, _, query = target.partition("?")
        path = normal_path(path)
        service = self.table.of_path(path) or DEFAULT_SERVICE
        rule = self._rules.get(service.name)
        target = normal_target(f"{path}?{rule.apply(query) if rule else query}")
        return CacheKey(service, path_of(target), target, kind_of(path), target, "_HLS_msn=" in target)

    def text_of(self, target: str) -> str:
        """The text of `key_of`; "" if the target is invalid."""
        try:
            return self.key_of(target).text
        except BadTargetError:
            return ""

    def counters_of(self, service: Service) -> ServiceCounters:
        """The counters of a service."""
        return self.counters.get(service.name, self.others)

    def _locate(self, host: str, path: str, query: str) -> Located:
        path = self._inside(host, path)
        key = self._key_of(f"{path}?{query}")
        return Located(path, key, not key.path.startswith(SCOPE) or self.table.publishes(key.path))

    def _inside(self, host: str, path: str) -> str:
        if "%" in path and self.table.services:
            # A path must reach the same service as its normal form.
            with suppress(BadTargetError):
                path = normal_path(path)
        return self.table.resolve(host, path).path


def _prefixes(table: ServiceTable) -> set[tuple[str, str]]:
    """The name of each service with the prefixes of its paths inside the cluster."""
    return {(service.name, service.scope + path) for service in table.services for path in service.prefixes}
