"""The configuration of the baseline's caches: nginx without `edge`."""

from pathlib import Path

from jinja2 import Template

from loadtest.comparison.topology import ADMIN_PORT, ORIGIN, PUBLIC_PORT, Zone, other_zones
from loadtest.nodes.network import Host

_PEER_PORT = 7783
_CONFIG = Path(__file__).with_name("plain_cache.conf.j2")


def plain_cache_config(host: Host, zone: Zone, folder: Path) -> str:
    """A cache that fills from the origin, and from the caches of the other zones while that fails."""
    backups = [one for other in other_zones(zone) for one in other.caches]
    template: Template = Template(_CONFIG.read_text("utf-8"), trim_blocks=True, lstrip_blocks=True)
    return template.render(
        folder=folder,
        address=host.address,
        origin=f"{ORIGIN.address}:{PUBLIC_PORT}",
        backups=backups,
        public_port=PUBLIC_PORT,
        peer_port=_PEER_PORT,
        admin_port=ADMIN_PORT,
    )
