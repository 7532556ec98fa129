"""The settings of the nodes: what `edge init` writes for a cluster file without `[settings]`."""

import tomllib
from pathlib import Path

from edge.hosts.description import parse_cluster
from edge.hosts.files import cluster_files
from edge.hosts.keys import keys_of
from edge.hosts.node_settings import FOLDER
from edge.hosts.rendering import SERVICE_STATE, SETTINGS, toml_value
from edge.node.orders.key_handover import ADMIN_TOKEN
from loadtest.checks.comparison.scenarios import Trouble
from loadtest.checks.comparison.systems import System
from loadtest.checks.comparison.topology import Zone, read_ladder, url_of, zone_kbps, zone_url
from loadtest.load.nodes.network import Host

OF_THIS_MACHINE = {
    "nginx.user": "root",
    "nginx.disk_high": "0.99",  # the volume is not the node's own, and may be nearly full
}


def describe_cluster(trouble: Trouble) -> str:
    """The cluster file, which has only origins, hosts and the networks of viewers."""
    lines = [f"origins = {toml_value([url_of(host) for host in trouble.origins])}"]
    for zone in trouble.zones:
        networks = [network for network in trouble.viewer_networks if network.zone == zone.name]
        fields = {
            "nodes": {host.name: host.address for host in zone.caches},
            "balancers": {host.name: host.address for host in trouble.balancers(zone)},
            "address": zone.balancer.address,
            "networks": [f"{network.address} {network.isp}".strip() for network in networks],
        }
        lines += ["", f"[zones.{zone.name}]"]
        lines += [f"{name} = {toml_value(value)}" for name, value in fields.items()]
    return "\n".join(lines) + "\n"


def install_nodes(description: str, folder: Path) -> str:
    """Write the files of each node to `folder`/NAME, which is also its state folder; returns the admin token."""
    cluster = parse_cluster(tomllib.loads(description))
    keys = keys_of(cluster, folder)
    hosts = cluster_files(cluster, keys, folder)
    for name in cluster.nodes:
        own = folder / name
        own.mkdir()
        for path, file in hosts[name].items():
            if path.parent == FOLDER:
                text = file.content.decode().replace(str(FOLDER), str(own))
                (own / path.name).write_text(text.replace(str(SERVICE_STATE), str(own)))
                (own / path.name).chmod(0o600)
    return keys[ADMIN_TOKEN].decode().strip()


def settings_file(host: Host, folder: Path) -> Path:
    """The file in which `install_nodes` has put the settings of a node."""
    return folder / host.name / SETTINGS


def changed_settings(system: System, zone: Zone, trouble: Trouble) -> dict[str, str]:
    """What the machine or the system needs in place of the settings in that file."""
    # A cluster file has TLS only with a domain, and this network has no name server.
    settings = {**OF_THIS_MACHINE, "public.zone_advertise": zone_url(zone), **(system.edge_settings or {})}
    if system.knows_link:
        link_kbps = zone_kbps(read_ladder(), trouble.zone_capacity)
        settings["admission.kbps"] = str(round(link_kbps / len(zone.caches)))
    return settings
