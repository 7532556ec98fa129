"""The settings of the nodes, as the documentation tells an operator to write them."""

import base64
import ipaddress
import math
import secrets
from pathlib import Path

from loadtest.checks.comparison.scenarios import Trouble
from loadtest.checks.comparison.topology import (
    ADMIN_PORT,
    AGENT_PORT,
    PUBLIC_PORT,
    ZONES,
    Ladder,
    Zone,
    url_of,
    zone_kbps,
    zone_url,
)
from loadtest.load.nodes.network import Host, Hosts

_GOSSIP_PORT = 7700
_CAPACITY = 300  # for a third of a core at the lowest bitrate, by docs/sizing.md
_SMALL_CROWD = {"prewarm.rate_min": "0.2"}  # it has the effect that one of 25 times its size has by default


def write_cluster_files(folder: Path, viewers: Hosts) -> str:
    """Write the files that all nodes share; returns the token of their admin ports."""
    token = secrets.token_urlsafe(24)
    files = {
        "cluster.key": base64.b64encode(secrets.token_bytes(32)).decode(),
        "admin.token": token,
        "places": "\n".join(
            f"{ipaddress.ip_network(host.address)} {host.zone} {host.isp or '-'} {host.region}"
            for host in viewers
        ),
    }
    for name, text in files.items():
        (folder / name).write_text(text + "\n")
        (folder / name).chmod(0o600)
    return token


def node_settings(host: Host, zone: Zone, ladder: Ladder, folder: Path, trouble: Trouble) -> dict[str, str]:
    """The settings of one node; `folder` has the files of the cluster."""
    origins = trouble.origins
    ranked = ",".join(f"{url_of(one)};priority={rank}" for rank, one in enumerate(origins, 1))
    return {
        "node.name": host.name,
        "node.zone": host.zone,
        "node.region": host.region,
        "node.capacity": str(_CAPACITY),
        "admission.kbps": str(round(zone_kbps(ladder, trouble.zone_capacity) / len(zone.caches))),
        "quality.ladder_kbps": ",".join(str(math.ceil(kbps)) for kbps in ladder.variants_kbps),
        "gossip.bind": f"{host.address}:{_GOSSIP_PORT}",
        "gossip.seeds": ",".join(f"{one.caches[0].address}:{_GOSSIP_PORT}" for one in ZONES),
        "gossip.keys_file": str(folder / "cluster.key"),
        "public.bind": f"{host.address}:{PUBLIC_PORT}",
        "public.zone_advertise": zone_url(zone),
        "public.agent_bind": f"{host.address}:{AGENT_PORT}",
        "steering.enabled": "true",
        "admin.bind": f"{host.address}:{ADMIN_PORT}",
        "admin.token_file": str(folder / "admin.token"),
        "routing.trusted_proxies": ",".join(
            one.address for each in ZONES for one in (each.balancer, *each.balancer_pair)
        ),
        "routing.places_file": str(folder / "places"),
        **({"cache.origins": ranked} if origins[1:] else {"cache.origin": url_of(origins[0])}),
        **(_SMALL_CROWD if trouble.has_cold_zone else {}),
        **({"steering.ttl_s": "10"} if trouble.path else {}),  # by docs/routing.md
        "cache.backend": "nginx",
        "nginx.folder": str(folder / host.name),
        "nginx.user": "root",
        "nginx.disk_high": "0.99",  # the volume is not the node's own, and may be nearly full
    }
