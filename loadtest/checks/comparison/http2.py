"""Gives each viewer one HTTP/2 connection to each zone that they use, as a browser has.

The viewers' HTTP client has only HTTP/1.1. So an HAProxy on their own host, which they reach without delay, makes
their connections. Unlike a browser, it waits for the server's SETTINGS, so a new connection takes one more round trip.
"""

from collections.abc import Sequence
from pathlib import Path

from edge.player.access import VIEWER_HEADER
from loadtest.checks.comparison.topology import BALANCERS, PUBLIC_PORT

_PROXY = """\
global
    nbthread 1
    maxconn 4000
    tune.h2.initial-window-size 6291456  # as Chromium

defaults
    mode http
    # Only the player's timeouts and retries apply, and a connection that fails gives no status.
    timeout connect 1h
    timeout client 1h
    timeout server 1h
    retries 0
    errorfile 502 /dev/null
    errorfile 503 /dev/null
    option abortonclose
    http-reuse always

frontend viewers
    bind unix@{socket}
    http-request set-var(txn.viewer) req.hdr({header})
    http-request set-src req.hdr_ip({header})
    http-request del-header {header}
    use_backend %[req.hdr(host)]
"""
_ZONE = """
backend {host}
    source 0.0.0.0 usesrc clientip
    # Only requests with the same server name share a connection. The certificate cannot have these names.
    default-server ssl sni var(txn.viewer) verify none no-ssl-reuse
    default-server pool-purge-delay 1h pool-low-conn 4000  # idle connections stay open
    balance hash var(txn.viewer)
"""
_SERVER = "    server zone-{number} {host}{options} alpn h2 proto h2\n"
_BY_NAME = ":443 resolvers default resolve-prefer ipv4 resolve-opts allow-dup-ip resolve-net {address}"


def proxy_config(socket: Path, names: Sequence[str] = (), preferred: Sequence[str] = ()) -> str:
    """The configuration of that HAProxy, which listens at a Unix socket. Each viewer has their own address.

    With `names`, it connects to these hosts in place of the comparison's zones, and follows their changes in DNS.
    Viewers are then spread over the `preferred` addresses, as far as DNS has them.
    """
    addresses = [f"{host.address}:{PUBLIC_PORT}" for host in BALANCERS]
    options = [_BY_NAME.format(address=address) for address in preferred] if names else [""]
    text = _PROXY.format(socket=socket, header=VIEWER_HEADER)
    for host in names or addresses:
        servers = (
            _SERVER.format(number=number, host=host, options=one) for number, one in enumerate(options)
        )
        text += _ZONE.format(host=host) + "".join(servers)
    return text
