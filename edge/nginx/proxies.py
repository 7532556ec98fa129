"""Trusted proxies in nginx's configuration.

nginx reports who has sent a request, and this process reads the headers of proxies as it does without nginx.
"""

from edge.config import Config
from edge.decide.networks import parse_network

VIEWER_ADDRESS = "$edge_viewer_address"  # the same in all requests of a viewer, but not to be trusted
_ADDRESS = r"\d+\.\d+\.\d+\.\d+|[0-9A-Fa-f]*:[0-9A-Fa-f]*:[0-9A-Fa-f:]*"


def sender(config: Config) -> str:
    """The variable with the address that a request comes from, or that a trusted proxy names by the PROXY protocol."""
    return "$edge_sender" if config.public.proxy_protocol_bind else "$remote_addr"


def forwarded(config: Config) -> str:
    """The variable with the header in which proxies name the viewer; empty if none is trusted."""
    routing = config.routing
    return f"$http_{routing.address_header.lower().replace('-', '_')}" if routing.trusted_proxies else ""


def http_directives(config: Config) -> list[str]:
    """The directives in the `http` block."""
    routing = config.routing
    networks = {parse_network(one, "routing.trusted_proxies"): None for one in routing.trusted_proxies}
    lines = ["geo $edge_is_proxy {", "    default 0;", *(f"    {network} 1;" for network in networks), "}"]
    if config.public.proxy_protocol_bind:
        lines += [
            "map $edge_is_proxy$proxy_protocol_addr $edge_sender {",
            "    default $remote_addr;",
            '    "~^1." $proxy_protocol_addr;',
            "}",
        ]
    before = ".*?for=" if routing.address_header == "Forwarded" else ""
    return [
        *lines,
        f'map "$edge_is_proxy {forwarded(config)}" {VIEWER_ADDRESS} {{',
        f"    default {sender(config)};",
        f'    "~*^1 {before}.{{0,2}}?(?<edge_first_address>{_ADDRESS})" $edge_first_address;',
        "}",
    ]
