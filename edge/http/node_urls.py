"""The URLs at which viewers reach the nodes of the cluster."""

from collections.abc import Callable, Iterator, Mapping
from urllib.parse import urlsplit

from edge.playlists.uris import normal_authority
from edge.state.view import ClusterView


class NodeUrls:
    """Scheme and host of all nodes and zone addresses in normal form, each with its path prefixes; "" for one without.

    `others` are URLs that lead to any node.
    """

    def __init__(self, view: Callable[[], ClusterView], *others: str) -> None:
        self._view = view
        self.others = others
        self._seen: ClusterView | None = None
        self._urls: dict[str, set[str]] = {}

    @property
    def prefixes(self) -> Iterator[str]:
        """The path prefixes of all URLs."""
        for prefixes in self().values():
            yield from prefixes

    def __call__(self) -> Mapping[str, set[str]]:
        """The URLs for the current view."""
        if (view := self._view()) is not self._seen:
            self._seen = view
            self._urls = {}
            of_nodes = {url for node in view.nodes for url in (node.member.public, node.member.zone_url)}
            for url in filter(None, (*self.others, *of_nodes)):
                authority, prefix = split_url(url)
                self._urls.setdefault(authority, set()).add(prefix)
        return self._urls


def split_url(url: str) -> tuple[str, str]:
    """Scheme and host of a node's URL in normal form, and its path prefix without a slash at the end."""
    scheme, _, rest = url.partition("://")
    host, slash, path = rest.partition("/")
    return normal_authority(f"{scheme}://{host}"), (slash + path).rstrip("/")


def is_host_of(url: str, host: str) -> bool:
    """Whether a Host field names the host and port of a URL."""
    return split_url(url)[0] == normal_authority(f"{url.partition(':')[0]}://{host}")


def with_host(url: str, host: str) -> str:
    """A node's URL with another host, and the same scheme, port and path prefix."""
    parts = urlsplit(url)
    return parts._replace(netloc=f"{host}:{parts.port}" if parts.port else host).geturl()
