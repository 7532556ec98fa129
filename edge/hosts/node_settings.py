"""The settings of each node of a described cluster."""

import itertools
from collections.abc import Mapping
from pathlib import Path

from edge.config import Config, Source, load
from edge.failover.haproxy import AGENT_PORT
from edge.hosts.description import Cluster, Setting, Settings, Zone, errors_at
from edge.hosts.rendering import SERVICE_STATE, toml_value
from edge.model import Address, ConfigError
from edge.node.orders.key_handover import ADMIN_TOKEN, CLUSTER_KEY, PUBLIC_KEYS

FOLDER = Path("/etc/edge")
PLACES = "places.txt"
GOSSIP_PORT = 7700
ADMIN_PORT = 7701
PUBLIC_PORT = 7780
DNS_PORT = 53
_SEEDS_PER_ZONE = 2
_SEEDS_MAX = 64
_RECOMMENDED = {"node.drain_s": 5}
_HEAD = "# Written by `edge init`. Change the cluster's description, and not this file."


def node_settings(cluster: Cluster, zone: Zone, name: str) -> Settings:
    """Those that follow from the description, those that it sets, and the recommended ones.

    Raises:
        ConfigError: it sets one that follows from it.
    """
    own = cluster.settings | cluster.overrides.get(zone.name, {}) | cluster.overrides.get(name, {})
    derived = _of_host(cluster, zone, name) | _of_streams(cluster) | _of_routing(cluster, zone)
    for path, setting in own.items():
        if source := derived.get("cache.origins" if path == "cache.origin" else path):
            raise ConfigError(setting.key, f"follows from {source.key}", "remove this line")
        if path == "admin.tls_cert_file" or (path == "public.tls_cert_file" and cluster.balancers):
            problem = "HAProxy and Prometheus reach the nodes of a described cluster without TLS"
            raise ConfigError(setting.key, problem, "for viewers, set certificate")
    defaults = _from("settings", _RECOMMENDED)
    if name in cluster.name_servers:
        defaults |= _from("name_servers", {"dns.bind": [str(Address(zone.nodes[name], DNS_PORT))]})
    return derived | defaults | own


def load_config(settings: Settings) -> Config:
    """Check settings as a node does; raises ConfigError with the key in the description."""
    with errors_at({path: setting.key for path, setting in settings.items()}):
        return load(Source({path: setting.value for path, setting in settings.items()}, "{path}"))


def settings_text(settings: Settings) -> str:
    """The node's TOML file."""
    lines = [_HEAD]
    for section, paths in itertools.groupby(sorted(settings), lambda path: path.partition(".")[0]):
        lines += ["", f"[{section}]"]
        lines += [f"{path.partition('.')[2]} = {toml_value(settings[path].value)}" for path in paths]
    return "\n".join(lines) + "\n"


def _of_host(cluster: Cluster, zone: Zone, name: str) -> Settings:
    address = zone.nodes[name]
    seeds = [seed for site in cluster.zones for seed in list(site.nodes.values())[:_SEEDS_PER_ZONE]]
    values: dict[str, object] = {
        "node.name": name,
        "node.zone": zone.name,
        "node.state_path": str(SERVICE_STATE),
        "gossip.bind": str(Address(address, GOSSIP_PORT)),
        "gossip.seeds": sorted(str(Address(seed, GOSSIP_PORT)) for seed in seeds[:_SEEDS_MAX]),
        "gossip.keys_file": str(FOLDER / CLUSTER_KEY),
        "public.bind": str(Address(address, PUBLIC_PORT)),
        "admin.bind": str(Address(address, ADMIN_PORT)),
        "admin.token_file": str(FOLDER / ADMIN_TOKEN),
        "cache.backend": "nginx",
        "nginx.folder": str(SERVICE_STATE / "nginx"),  # the units may write nowhere else
    }
    if zone.balancers:
        values["public.zone_advertise"] = cluster.url_of(zone)
        values["public.agent_bind"] = str(Address(address, AGENT_PORT))
    return _from(f"zones.{zone.name}", values)


def _of_streams(cluster: Cluster) -> Settings:
    ranked = [
        origin if "priority=" in origin else f"{origin};priority={rank}"
        for rank, origin in enumerate(cluster.origins, 1)
    ]
    settings = _from("origins", {"cache.origins": ranked})
    if cluster.signed:
        signing = {
            "signing.keys_file": str(FOLDER / PUBLIC_KEYS),
            "signing.required_prefixes": list(cluster.signed),
        }
        settings |= _from("signed", signing)
        if cluster.domain and not cluster.name_servers:
            settings |= _from("domain", {"signing.authority": f"{cluster.scheme}://{cluster.domain}"})
    return settings


def _of_routing(cluster: Cluster, zone: Zone) -> Settings:
    settings: Settings = {}
    if proxies := sorted(cluster.balancers.values()):
        settings |= _from("the zones' balancers", {"routing.trusted_proxies": proxies})
    if any(site.networks for site in cluster.zones):
        settings |= _from("the zones' networks", {"routing.places_file": str(FOLDER / PLACES)})
    if cluster.name_servers:
        dns = {
            "dns.domain": cluster.domain,
            "dns.servers": list(cluster.name_servers.values()),
            "dns.zone_addresses": list(zone.addresses),
        }
        settings |= _from("name_servers", dns)
    return settings


def _from(key: str, values: Mapping[str, object]) -> Settings:
    return {path: Setting(value, key) for path, value in values.items()}
