"""Whether a viewer can use the URLs that content steering would give them. Their first request is the evidence."""

import functools
import ipaddress
from collections.abc import Sequence
from urllib.parse import urlsplit

from edge.config.checks import is_loopback
from edge.http.node_urls import is_host_of
from edge.http.request import Request, has_credentials
from edge.http.tokens import tokens_of
from edge.model import Member, is_ip_address


def can_reach(request: Request, me: Member, urls: Sequence[str]) -> bool:
    """Whether the viewer has come to this node by one of these URLs or by its own, and all are of one kind."""
    url = me.viewer_url
    host = urlsplit(url).hostname or ""
    has_cdn, has_proxy, has_tls = request.way_here
    if has_cdn or is_local(url) or (has_tls and url.startswith("http:")) or _is_bound_to_host(request):
        return False
    if has_proxy and not me.zone_url and is_ip_address(host):
        return False  # the proxy may have put that address into the Host field
    is_parent_domain = host.endswith(f".{request.host.lower().partition(':')[0]}")
    is_named = is_parent_domain or any(is_host_of(other, request.host) for other in (url, *urls))
    return is_named and all(_kind(other) == _kind(url) for other in urls)


def is_local(url: str) -> bool:
    """Whether a URL leads to the machine that uses it."""
    return _kind(url)[1] == "loopback"


@functools.lru_cache(maxsize=4096)
def _kind(url: str) -> tuple[str, str]:
    """The scheme of a URL, and from where its host can be reached."""
    parts = urlsplit(url)
    host = parts.hostname or ""
    is_private = is_ip_address(host) and not ipaddress.ip_address(host).is_global
    return parts.scheme, "loopback" if is_loopback(host) else "private" if is_private else "public"


def _is_bound_to_host(request: Request) -> bool:
    """Whether the viewer needs a cookie or a header, which their player may not send to another host."""
    *in_url, last = tokens_of(request, request.key.service)
    return has_credentials(request.forwarded) or bool(in_url and last and not any(in_url))
