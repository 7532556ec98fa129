"""What keeps a zone's address alive in all systems: HAProxy and keepalived, as `edge failover-config` writes them."""

import re
from pathlib import Path

from edge.failover.haproxy import haproxy_config
from edge.failover.keepalived import keepalived_config
from loadtest.checks.comparison.topology import (
    ADMIN_PORT,
    AGENT_PORT,
    PUBLIC_PORT,
    STREAM_PATH,
    ZONES,
    Zone,
    other_zones,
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
_PEERS_PORT = 7785
_OVERFLOW_AT = 0.9  # of the viewers who fill the link at the highest bitrate; headers need the rest
_FIRST_ROUTE = "    use_backend nodes if has_nodes\n"
# Each zone counts the addresses that it has served in the last seconds, and all zones have a copy of each count.
_PEERS = """
global
    localpeer {zone}

peers zones
"""
_PEER = """\
    peer {zone} {address}
    table {zone} type ip size 100k expire 5s store http_req_cnt
"""
_IS_NEW = """\
    acl is_new path {path}
    acl was_moved url_param(overflow) -m found
    http-request set-var(txn.fewest) table_cnt(zones/{zone}) if is_new !was_moved
    acl is_full var(txn.fewest) -m int ge {limit}
    http-request set-var(txn.may_move) bool(true) if is_full
    http-request set-var(txn.fewest) var(txn.fewest),sub(1) if is_full  # a move must make the zones more even
"""
_CHOOSE = """\
    acl {zone}_has_fewer table_cnt(zones/{zone}),sub(txn.fewest) lt 0
    acl {zone}_is_up srv_is_up(other_zones/{address})
    http-request set-var(txn.zone) str({zone}) if {{ var(txn.may_move) -m found }} {zone}_is_up {zone}_has_fewer
    http-request set-var(txn.fewest) table_cnt(zones/{zone}) if {{ var(txn.zone) -m str {zone} }}
"""
_REDIRECT = """\
    http-request track-sc0 src table zones/{zone} if {{ var(txn.zone) -m str {zone} }}
    http-request return status 302 hdr Location "{url}%[path]?overflow=1&%[query]" \
hdr Cache-Control no-store hdr Access-Control-Allow-Origin * if {{ var(txn.zone) -m str {zone} }}
"""


def with_overflow(config: str, zone: Zone, capacity: int) -> str:
    """A `balancer_config` that redirects new sessions to the emptiest zone, while its own has too many viewers.

    `capacity` viewers fill the link of a zone. A redirected request has a mark, and is never redirected again.
    """
    peers = _PEERS.format(zone=zone.name)
    peers += "".join(
        _PEER.format(zone=each.name, address=f"{each.balancer.address}:{_PEERS_PORT}") for each in ZONES
    )
    rules = _IS_NEW.format(path=STREAM_PATH, zone=zone.name, limit=int(_OVERFLOW_AT * capacity))
    for template in (_CHOOSE, _REDIRECT):
        for other in other_zones(zone):
            address = f"{other.balancer.address}:{PUBLIC_PORT}"
            rules += template.format(zone=other.name, address=address, url=zone_url(other))
    rules += f"    http-request track-sc0 src table zones/{zone.name}\n"
    assert _FIRST_ROUTE in config
    return config.replace(_FIRST_ROUTE, rules + _FIRST_ROUTE) + peers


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
