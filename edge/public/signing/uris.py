"""The URIs that a token may be for, in the normal form of RFC 3986 §6.2.2 and §6.2.3 (RFC 9246 §2.1.15)."""

import re
from collections.abc import Callable, Collection, Iterator, Mapping
from dataclasses import dataclass

from edge.config import SigningConfig
from edge.config.services import Service, answers_host, matches_host
from edge.config.signing import RFC_9246
from edge.http.keys import BadTargetError, normal_path
from edge.http.node_urls import is_host_of, split_url
from edge.http.request import Request
from edge.http.services import ServiceIndex
from edge.playlists.uris import normal_authority
from edge.public.signing.conditions import Conditions
from edge.public.signing.token import Scope

_HOST = re.compile(r"(?:[\w.-]+|\[[0-9A-Fa-f:.]+\])(?::\d{1,5})?", re.ASCII)


@dataclass(eq=False, repr=False)
class SignedUris:
    """Finds out for which URIs a viewer's token may have been signed."""

    config: SigningConfig  # may name the scheme and host in signed URLs
    scheme: str  # of this node's public port
    public_url: str  # where viewers reach this node
    # See `NodeUrls`. A token for one of them is valid at all.
    node_urls: Callable[[], Mapping[str, Collection[str]]]
    services: ServiceIndex  # the current ones

    def __post_init__(self) -> None:
        self._authority = normal_authority(self.config.authority)
        self._prefix = split_url(self.public_url)[1]

    def prefix_at(self, host: str) -> str:
        """The path prefix that a proxy has removed from a request with this Host field."""
        return self._prefix if self._prefix and is_host_of(self.public_url, host) else ""

    def find(self, container: Scope, request: Request, path: str, service: Service | None) -> Iterator[str]:
        """The URIs of an object, without query, by which a signer may know it. The most likely one comes first.

        `container` is that of the token, and `path` the raw path inside the cluster.
        """
        # With a folder in the Host field, a token for this folder would allow every path.
        host = request.host if _HOST.fullmatch(request.host) else ""
        schemes = dict.fromkeys((request.scheme, self.scheme))  # they differ behind a proxy that ends TLS
        own = (
            [self._authority]
            if self._authority
            else [normal_authority(f"{scheme}://{host}") for scheme in schemes]
        )
        if service and service.hosts:
            outside = path.removeprefix(service.scope)
            for authority in self._of_service(container, host, service):
                yield authority + outside
                prefixes = {
                    prefix
                    for node_prefixes in self.node_urls().values()
                    for prefix in node_prefixes
                    if prefix
                }
                yield from (authority + prefix + outside for prefix in sorted(prefixes))
            if service.signing_format != RFC_9246:
                return  # its signer knows no /@NAME/, so no wildcard may match that
            if any(
                container.allows(base + outside) and self._is_of_other_service(base, service) for base in own
            ):
                return  # a token for all paths of that host must not open /@NAME/ of another service
        yield from (base + path for base in own)
        if "%" in path:
            try:
                path = normal_path(path)
            except BadTargetError:
                return
            yield from (base + path for base in own)
        nodes = self.node_urls()
        is_open = isinstance(container, Conditions) and not container.authority
        for authority in nodes if is_open else dict.fromkeys((normal_authority(container.authority), *own)):
            yield from (authority + prefix + path for prefix in nodes.get(authority, ()))

    def _is_of_other_service(self, authority: str, service: Service) -> bool:
        """Whether scheme and host are named by other services only."""
        name = authority.partition("://")[2].partition(":")[0]
        return not answers_host(service, name) and any(
            other.hosts for _, other in self.services.table.of_host(name)
        )

    def _of_service(self, container: Scope, host: str, service: Service) -> Iterator[str]:
        """Scheme and host that a signer may use for a service. A viewer that was sent to a node uses another host."""

        def is_named(name: str) -> bool:
            name = name.lower().partition(":")[0]
            return any(matches_host(pattern, name) for pattern in service.hosts)

        if signed := container.authority:
            if is_named(signed.partition("://")[2]):
                yield signed
            return
        names = [host] if is_named(host) else []
        names += [name for name in service.hosts if not name.startswith("*")]
        for name in dict.fromkeys(names):
            for scheme in ("http", "https"):
                yield normal_authority(f"{scheme}://{name}")
