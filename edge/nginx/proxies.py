"""Trusted proxies in nginx's configuration.

nginx reports who has sent a request, and this process reads the headers of proxies as it does without nginx.
"""

from edge.config import Config
from edge.decide.networks import parse_network


def sender(config: Config) -> str:
    """The variable with the address that a request comes from, or that a trusted proxy names by the PROXY protocol."""
    return "$edge_sender" if config.public.proxy_protocol_bind else "$remote_addr"


def forwarded(config: Config) -> str:
    """The variable with the header in which proxies name the viewer; empty if none is trusted."""
    routing = config.routing
    return f"$http_{routing.address_header.lower().replace('-', '_')}" if routing.trusted_proxies else ""


def http_directives(config: Config) -> list[str]:
    """The directives in the `http` block."""
    if not config.public.proxy_protocol_bind:
        return []
    networks = {parse_network(one, "routing.trusted_proxies"): None for one in config.routing.trusted_proxies}
    return [
        "geo $edge_is_proxy {",
        "    default 0;",
        *(f"    {network} 1;" for network in networks),
        "}",
        "map $edge_is_proxy$proxy_protocol_addr $edge_sender {",
        "    default $remote_addr;",
        '    "~^1." $proxy_protocol_addr;',
        "}",
    ]
