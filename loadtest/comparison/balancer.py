"""The configuration of HAProxy, which is the entry point of a zone in all systems."""

from loadtest.comparison.topology import ADMIN_PORT, PUBLIC_PORT, Zone, other_zones

_CONFIG = """
global
    maxconn 4000
    nbthread 1

defaults
    mode http
    option forwardfor
    http-reuse always
    timeout connect 300ms
    timeout check 500ms
    timeout http-request 10s
    timeout client 30s
    timeout server 5s
    retries 3
    retry-on all-retryable-errors
    option redispatch 1

frontend statistics
    bind {address}:{admin_port}
    stats enable
    stats uri /stats

frontend viewers
    bind {address}:{public_port}
    default_backend caches

backend caches
    balance uri
    hash-type consistent
    hash-balance-factor 150
    option allbackups
    option httpchk GET /readyz
    default-server check port {admin_port} inter 500ms fastinter 200ms fall 2 rise 2 on-marked-down shutdown-sessions
{servers}
"""


def balancer_config(zone: Zone) -> str:
    """Uses the caches of the zone, and those of the other zones if none of them is healthy."""
    backups = [host for other in other_zones(zone) for host in other.caches]
    servers = "\n".join(
        f"    server {host.name} {host.address}:{PUBLIC_PORT}{' backup' if host in backups else ''}"
        for host in (*zone.caches, *backups)
    )
    address = zone.balancer.address
    return _CONFIG.format(address=address, public_port=PUBLIC_PORT, admin_port=ADMIN_PORT, servers=servers)
