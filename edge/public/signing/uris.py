"""The URIs that a token may be for, in the normal form of RFC 3986 §6.2.2 and §6.2.3 (RFC 9246 §2.1.15)."""

import re
from collections.abc import Callable, Collection, Iterator
from functools import lru_cache

from edge.cache.keys import BadTargetError, normal_path
from edge.config import SigningConfig
from edge.config.services import Service, ServiceTable, answers_host, matches_host
from edge.public.signing.container import Container
from edge.state.view import ClusterView

_DEFAULT_PORTS = {"http": ":80", "https": ":443"}
_HOST = re.compile(r"(?:[\w.-]+|\[[0-9A-Fa-f:.]+\])(?::\d{1,5})?", re.ASCII)


class NodeUrls:
    """Scheme and host of all nodes, in normal form.

    Args:
        view: the current state of the cluster.
        others: URLs that lead to any node.
    """

    def __init__(self, view: Callable[[], ClusterView], *others: str) -> None:
        self._view = view
        self._others = others
        self._seen: ClusterView | None = None
        self._urls: frozenset[str] = frozenset()

    def __call__(self) -> frozenset[str]:
        """The URLs for the current view."""
        if (view := self._view()) is not self._seen:
            urls = (*self._others, *(node.member.public for node in view.nodes))
            self._urls = frozenset(normal_authority(url.rstrip("/")) for url in urls if url)
            self._seen = view
        return self._urls


class SignedUris:
    """Finds out for which URIs a viewer's token may have been signed.

    Args:
        config: may name the scheme and host in signed URLs.
        scheme: of this node's public port.
        node_urls: returns scheme and host of all nodes, in normal form. A token for one of them is valid at all.
    """

    def __init__(self, config: SigningConfig, scheme: str, node_urls: Callable[[], Collection[str]]) -> None:
        self._authority = normal_authority(config.authority)
        self._scheme = scheme
        self._node_urls = node_urls
        self.services = ServiceTable()

    def find(self, container: Container, host: str, path: str, service: Service | None) -> Iterator[str]:
        """The URIs of an object, without query, by which a signer may know it. The most likely one comes first.

        Args:
            container: of the token.
            host: the Host field of the request.
            path: raw path inside the cluster.
            service: that the path belongs to.
        """
        if not _HOST.fullmatch(host):  # with a folder in it, a token for this folder would allow every path
            host = ""
        own = self._authority or normal_authority(f"{self._scheme}://{host}")
        if service and service.hosts:
            outside = path.removeprefix(service.scope)
            for authority in self._of_service(container, host, service):
                yield authority + outside
            if container.allows(own + outside) and self._is_of_other_service(own, service):
                return  # a token for all paths of that host must not open /@NAME/ of another service
        yield own + path
        if "%" in path:
            try:
                path = normal_path(path)
            except BadTargetError:  # the cache will refuse the request
                return
            yield own + path
        if (signed := normal_authority(container.authority)) != own and signed in self._node_urls():
            yield signed + path

    def _is_of_other_service(self, authority: str, service: Service) -> bool:
        """Whether scheme and host are named by other services only."""
        name = authority.partition("://")[2].partition(":")[0]
        return not answers_host(service, name) and any(one.hosts for _, one in self.services.of_host(name))

    def _of_service(self, container: Container, host: str, service: Service) -> Iterator[str]:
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
            for scheme in _DEFAULT_PORTS:
                yield normal_authority(f"{scheme}://{name}")


@lru_cache(maxsize=1024)
def normal_authority(url: str) -> str:
    """Scheme and host in lower case, without the scheme's default port."""
    url = url.lower()
    return url.removesuffix(_DEFAULT_PORTS.get(url.partition(":")[0], "-"))
