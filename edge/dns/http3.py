"""Where viewers can use HTTP/3, and the HTTPS records (RFC 9460) that tell them before they connect."""

from collections.abc import Iterator
from contextlib import suppress
from urllib.parse import urlsplit

from edge.config import Config
from edge.dns import wire
from edge.model import Member
from edge.state.view import ClusterView

HTTP3_TAG = "edge/http3"
_DEFAULT_PORT = 443
_PRIORITY = b"\x00\x01"
_ALPN = b"\x00\x01\x00\x06\x02h3\x02h2"  # key, length, protocols

Endpoint = tuple[str, int]  # IP address and port


def announces_http3(config: Config) -> bool:
    """Whether name servers should learn that this node has HTTP/3. A proxy in front of it would not pass that on."""
    has_proxy = config.routing.trusted_proxies or config.public.agent_bind
    return (
        bool(config.dns.domain) and config.cache.backend == "nginx" and config.nginx.http3 and not has_proxy
    )


def http3_endpoints(view: ClusterView) -> frozenset[Endpoint]:
    """The endpoints behind which every node has HTTP/3."""
    members = [node.member for node in view.nodes]
    offered = {endpoint for member in members if HTTP3_TAG in member.tags for endpoint in _endpoints(member)}
    for member in members:
        if offered and HTTP3_TAG not in member.tags:
            offered.difference_update(_endpoints(member))
    return frozenset(offered)


def _endpoints(member: Member) -> Iterator[Endpoint]:
    for url, addresses in (
        (member.zone_url or member.public, member.zone_ips),
        (member.public, member.node_ips),
    ):
        with suppress(ValueError):  # the URL is from another node
            parts = urlsplit(url)
            if parts.scheme == "https":
                yield from ((address, parts.port or _DEFAULT_PORT) for address in addresses)


def host_and_port(name: wire.Name) -> tuple[wire.Name, int]:
    """What a query is about: `_8443._https.host` names another port than 443, and `_https.host` none (0)."""
    match name:
        case (b"_https", *host):
            return tuple(host), 0
        case (port, b"_https", *host) if port.startswith(b"_") and port[1:].isdigit():
            return tuple(host), int(port[1:])
    return name, _DEFAULT_PORT


def https_record(target: wire.Name, ttl_s: int) -> bytes:
    """A record that offers HTTP/3 and HTTP/2 at `target`, or at the name of the query if that is empty."""
    labels = b"".join(b"%c%b" % (len(label), label) for label in (*target, b""))
    return wire.record(wire.HTTPS, ttl_s, _PRIORITY + labels + _ALPN)
