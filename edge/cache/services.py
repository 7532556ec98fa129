"""What the cache does differently for each service: names of objects, lifetimes, fields for the origin, counters."""

from collections.abc import Callable, Mapping
from contextvars import ContextVar
from dataclasses import dataclass, field
from functools import lru_cache

from msgspec.structs import replace

from edge.cache.fills.streaming_body import StreamingSpan
from edge.cache.objects import CacheRequest, CacheResponse, Lifetime
from edge.config.services import QueryRule, Service, ServiceTable

# Fields that the service forwards to the origin, with the viewer's values; None: the viewer did not send it. A fill has
# those of the request that caused it.
forwarded_fields = ContextVar[Mapping[str, str | None]]("forwarded_fields", default={})  # noqa: B039  # never changed
# In responses between nodes: the service of the object. Nodes may not know a new service yet.
SERVICE_HEADER = "Edge-Service"
CREDENTIALS = ("Authorization", "Cookie")
_REMEMBERED_MAX = 4096  # paths whose service is remembered, as most hits are for few paths
_REMEMBERED_LENGTH_MAX = 256
_ALL = QueryRule.parse("all")


@dataclass(slots=True)
class OriginHeaders:
    """Header fields of each request to the origins of a service. They are replaced when their file changes."""

    fields: Mapping[str, str] = field(default_factory=dict)


@dataclass(slots=True)
class ServiceCounters:
    """Totals of one service since it exists."""

    requests: int = 0  # of viewers
    hits: int = 0  # of these: answered without a fill
    served_bytes: int = 0  # bodies sent to viewers
    fills: int = 0
    fill_errors: int = 0  # failed fills
    origin_errors: int = (
        0  # of these: the origin or the way to it failed; and stale answers of nodes for that reason
    )
    redirects: int = 0  # of the origin, which were followed

    def count(self, request: CacheRequest, response: CacheResponse) -> None:
        """Count a response to a viewer."""
        self.requests += 1
        if isinstance(response.body, StreamingSpan):
            response.body.on_sent(self.add_bytes)
        elif request.method != "HEAD":
            self.served_bytes += len(response.body)

    def add_bytes(self, size_bytes: int) -> None:
        """Count a part of a body that was sent."""
        self.served_bytes += size_bytes


class CacheServices:
    """The services as the cache sees them; paths are those inside the cluster. Without services nothing is different.

    `counters` has the totals of each service by name, which are metrics.
    """

    def __init__(self) -> None:
        self.table = ServiceTable()
        self.counters: dict[str, ServiceCounters] = {}
        self.others = ServiceCounters()  # of what belongs to no service
        self.exist = False
        # By name of the service; a subscriber may ask for them.
        self.origin_headers: Callable[[str], OriginHeaders] = lambda _: OriginHeaders()
        self._find: Callable[[str], Service | None] = self.table.of_path
        self._rules: dict[str, QueryRule] = {}  # of the services that leave out fields
        self._subscribers: list[Callable[[ServiceTable], None]] = []

    def subscribe(self, subscriber: Callable[[ServiceTable], None]) -> None:
        """Call `subscriber` with the new services before they apply."""
        self._subscribers.append(subscriber)

    def update(self, table: ServiceTable) -> list[str]:
        """Use these services from now on; return the prefixes of paths that belong to another service than before."""
        for subscriber in self._subscribers:
            subscriber(table)
        prefixes = _prefixes(self.table) ^ _prefixes(table)
        self._find = lru_cache(_REMEMBERED_MAX)(table.of_path)
        self.table, self.exist = table, bool(table.services)
        self.counters = {one.name: self.counters.get(one.name, ServiceCounters()) for one in table.services}
        rules = {one.name: QueryRule.parse(one.query) for one in table.services}
        self._rules = {name: rule for name, rule in rules.items() if rule != _ALL}
        return sorted({prefix for _, prefix in prefixes})

    def of(self, path: str) -> Service | None:
        """The service of a path or cache key."""
        if not self.exist:
            return None
        return self._find(path) if len(path) <= _REMEMBERED_LENGTH_MAX else self.table.of_path(path)

    def counters_of(self, path: str) -> ServiceCounters:
        """The counters of the service of a path or cache key, or `others`."""
        service = self.of(path)
        return self.counters[service.name] if service else self.others

    def kept_query(self, path: str, query: str) -> str:
        """The fields of a raw query that name an object and that the origin gets."""
        if self._rules and query and (service := self.of(path)) and (rule := self._rules.get(service.name)):
            return rule.apply(query)
        return query

    def kept_target(self, target: str) -> str:
        """A raw path and query without the fields that do not name an object."""
        if not self._rules or "?" not in target:
            return target
        path, _, query = target.partition("?")
        query = self.kept_query(path, query)
        return f"{path}?{query}" if query else path

    def forward(self, path: str, headers: Mapping[str, str]) -> None:
        """Remember the fields of a viewer's request that the origin gets if a fill begins now."""
        service = self.of(path)
        names = service.forward_headers if service else ()
        # Without bytes that are not UTF-8, which could not be sent.
        fields = {name: headers[name].encode(errors="ignore").decode() for name in names if name in headers}
        forwarded_fields.set({name.title(): fields.get(name) for name in names})

    def bound(self, key: str, status: int, life: Lifetime, max_s: float) -> Lifetime:
        """A lifetime within the limits of the service.

        Args:
            key: cache key.
            status: of the response; only a 200 is kept for longer than the origin says.
            life: the lifetime without these limits.
            max_s: longest lifetime for other reasons, which counts more than the service's shortest one.
        """
        if (service := self.of(key)) is None:
            return life
        fresh_s = life.fresh_s if status != 200 else max(life.fresh_s, min(service.ttl_min_s, max_s))
        return replace(life, fresh_s=min(fresh_s, service.ttl_max_s))


def _prefixes(table: ServiceTable) -> set[tuple[str, str]]:
    """The name of each service with the prefixes of its paths inside the cluster."""
    return {(one.name, one.scope + path) for one in table.services for path in one.prefixes}


def fields_for_origin() -> dict[str, str]:
    """The forwarded fields that the viewer of the current request has sent."""
    return {name: value for name, value in forwarded_fields.get().items() if value is not None}


def forwards_credentials() -> bool:
    """Whether the origin got credentials of the viewer, so that its response may be only for this viewer."""
    return any(name in CREDENTIALS for name in fields_for_origin())
