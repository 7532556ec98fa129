"""What keeps a zone's address alive in all systems: HAProxy and keepalived, as `edge failover-config` writes them."""

import re
from pathlib import Path

from edge.failover.haproxy import haproxy_config
from edge.failover.keepalived import keepalived_config
from loadtest.checks.comparison.topology import (
    ADMIN_PORT,
    AGENT_PORT,
    PUBLIC_PORT,
    Zone,
    url_of,
    zone_url,
)
from loadtest.load.nodes.network import Host

_ONE_THREAD = "global\n    nbthread 1\n"  # all hosts share the processors of one machine
# Plain caches have no agent. They do not fill from each other either, so a path should stay at one of them.
_FOR_PLAIN_CACHES = {
    r" agent-check agent-port \d+ agent-inter \w+": "",
    r"(?m)^    balance .*$": "    balance uri\n    hash-balance-factor 150",
}


def balancer_config(zone: Zone, backups: list[Zone], certificate: Path, *, has_plain_caches: bool) -> str:
    """Ends TLS, and uses the caches of the zone, or the `backups` while none of them is ready."""
    config = haproxy_config(
        [url_of(host) for host in zone.caches],
        bind=f"0.0.0.0:{PUBLIC_PORT}",
        cert_file=str(certificate),
        ca_file=str(certificate),
        backups=[zone_url(backup) for backup in backups],
        agent_port=AGENT_PORT,
        stats_bind=f"0.0.0.0:{ADMIN_PORT}",
    )
    for pattern, replacement in _FOR_PLAIN_CACHES.items() if has_plain_caches else ():
        config, count = re.subn(pattern, replacement, config)
        assert count, pattern
    return _ONE_THREAD + config


def floating_config(zone: Zone, host: Host) -> str:
    """The configuration of keepalived on one of a zone's two load balancers; the first has the address."""
    return keepalived_config(
        [one.address for one in zone.balancer_pair],
        [zone.balancer.address],
        address=host.address,
        interface="eth0",
        port=PUBLIC_PORT,
        tls=True,
        user="root",
    )
