"""The files of each host of a described cluster, with the script that installs them."""

import shlex
from pathlib import Path
from typing import Literal, NamedTuple

from edge import monitoring
from edge.failover.haproxy import haproxy_config
from edge.failover.keepalived import keepalived_config
from edge.hosts.description import MONITORING_FOLDER, Cluster, Setting, Settings, Zone, as_setting, errors_at
from edge.hosts.keys import ADMIN_TOKEN, SIGNER, read_certificate
from edge.hosts.node_settings import (
    ADMIN_PORT,
    FOLDER,
    PLACES,
    PUBLIC_PORT,
    load_config,
    node_settings,
    settings_text,
)
from edge.hosts.rendering import SAMPLES, SERVICE_STATE, SETTINGS, SYSCTL, fill_sample, unit_texts
from edge.model import Address, ConfigError

INSTALL = "install"
NODE = "edge"  # the service, with its nginx
HAPROXY = "haproxy"
KEEPALIVED = "keepalived"
_UNITS = Path("/etc/systemd/system")
_CERTIFICATE = Path("/etc/haproxy/edge.pem")
MAIN_FILES = {
    NODE: FOLDER / SETTINGS,
    HAPROXY: Path("/etc/haproxy/haproxy.cfg"),
    KEEPALIVED: Path("/etc/keepalived/keepalived.conf"),
}
_PROGRAMS = {NODE: ("nginx", "curl"), HAPROXY: ("haproxy",), KEEPALIVED: ("keepalived", "curl", "ss")}
_NAMED_FILES = FOLDER / "files"
_STATS_BIND = "127.0.0.1:8404"


class File(NamedTuple):
    """A file of a host."""

    content: bytes
    service: str = ""  # that must be restarted or reloaded when it changes
    kind: Literal["public", "secret", "node", "key"] = "public"  # `install.sh` has a function for each


Files = dict[Path, File]  # by their path on the host


def cluster_files(cluster: Cluster, keys: dict[str, bytes], folder: Path) -> dict[str, Files]:
    """The files of each host, nodes first, and those for monitoring. `folder` is that of the description.

    Raises:
        ConfigError: the description has a mistake.
    """
    hosts: dict[str, Files] = {name: {} for name in cluster.nodes}
    for zone in cluster.zones:
        for name in zone.hosts:
            files = {Path("/etc/sysctl.d", SYSCTL): File(fill_sample(SYSCTL).encode())}
            if name in zone.nodes:
                files |= _node_files(cluster, node_settings(cluster, zone, name), keys, folder)
            if name in zone.balancers:
                files |= _haproxy_files(cluster, zone, folder)
                if len(zone.balancers) > 1:
                    files[MAIN_FILES[KEEPALIVED]] = File(
                        _keepalived(cluster, zone, name).encode(), KEEPALIVED
                    )
            hosts[name] = files | {Path("/", INSTALL): File(_install_script(zone, name, files).encode())}
    return hosts | {MONITORING_FOLDER: _monitoring_files(cluster, keys[ADMIN_TOKEN].decode().strip())}


def _node_files(cluster: Cluster, settings: Settings, keys: dict[str, bytes], folder: Path) -> Files:
    settings, files = _with_named_files(settings, folder)
    config = load_config(settings)
    files |= {FOLDER / name: File(key, kind="key") for name, key in keys.items() if name != SIGNER}
    rows = [(network, zone.name, isp) for zone in cluster.zones for network, isp in zone.networks.items()]
    if places := "".join(f"{' '.join(row).strip()}\n" for row in rows):
        files[FOLDER / PLACES] = File(places.encode(), kind="node")
    files[MAIN_FILES[NODE]] = File(settings_text(settings).encode(), NODE, "node")
    units = unit_texts("edge", FOLDER, SERVICE_STATE, nginx=True, drain_s=config.node.drain_s)
    return files | {_UNITS / name: File(text.encode(), NODE) for name, text in units.items()}


def _with_named_files(settings: Settings, folder: Path) -> tuple[Settings, Files]:
    """The files that settings name by relative paths, and the settings with their paths on the host."""
    files: Files = {}

    def on_host(name: str, key: str) -> str:
        if not name or Path(name).is_absolute():
            return name
        try:
            file = File((folder / name).read_bytes(), kind="node")
        except OSError as error:
            hint = "put it beside the description, or give its absolute path on the hosts"
            raise ConfigError(key, f"{name} cannot be read: {error.strerror}", hint) from None
        target = _NAMED_FILES / Path(name).name
        if files.setdefault(target, file) != file:
            raise ConfigError(key, f"another file has the name {target.name} too", "rename one of them")
        return str(target)

    changed = dict(settings)
    for path, (value, key) in settings.items():
        if path.endswith("_file"):
            changed[path] = Setting(on_host(as_setting(path, value, key), key), key)
        elif path.endswith("_files"):
            changed[path] = Setting([on_host(name, key) for name in as_setting(path, value, key)], key)
    return changed, files


def _haproxy_files(cluster: Cluster, zone: Zone, folder: Path) -> Files:
    urls = {name: f"http://{Address(address, PUBLIC_PORT)}" for name, address in cluster.nodes.items()}
    text = haproxy_config(
        [urls[name] for name in zone.nodes],
        bind=str(Address("::" if ":" in zone.address else "0.0.0.0", cluster.port)),  # noqa: S104
        cert_file=str(_CERTIFICATE) if cluster.certificate else "",
        # With the names of other zones, HAProxy could not start before the name servers.
        backups=[url for name, url in urls.items() if name not in zone.nodes],
        stats_bind=_STATS_BIND,
        user="haproxy",
    )
    files = {
        MAIN_FILES[HAPROXY]: File(text.encode(), HAPROXY),
        _UNITS / "haproxy.service.d/edge.conf": File(fill_sample("haproxy.conf").encode()),
    }
    if cluster.certificate:
        files[_CERTIFICATE] = File(read_certificate(cluster, folder), HAPROXY, "secret")
    return files


def _keepalived(cluster: Cluster, zone: Zone, name: str) -> str:
    fields = {"--host": "balancers", "--floating": "address", "--interface": "interface"}
    with errors_at({flag: f"zones.{zone.name}.{field}" for flag, field in fields.items()}):
        return keepalived_config(
            list(zone.balancers.values()),
            [zone.address],
            address=zone.balancers[name],
            interface=zone.interface,
            port=cluster.port,
            tls=bool(cluster.certificate),
            user="nobody",
        )


def _install_script(zone: Zone, name: str, files: Files) -> str:
    services = [service for service, path in MAIN_FILES.items() if path in files]
    address = zone.hosts[name]
    steps = [
        [
            "need_programs",
            "edge",
            "ip",
            *sorted({program for service in services for program in _PROGRAMS[service]}),
        ]
    ]
    steps.append(["need_address", address, *([zone.interface] if KEEPALIVED in services else [])])
    if NODE in services:
        steps.append(["create_user"])
    steps += [[f"copy_{file.kind}", str(path)] for path, file in files.items()]
    steps.append(["prepare_system"])
    for service in services:
        steps.append(
            [f"apply_{service}", *(str(path) for path, file in files.items() if file.service == service)]
        )
    if NODE in services:
        steps.append(["edge", "wait"])
    steps.append(["echo", f"{name} is up to date"])
    return "\n".join([(SAMPLES / "install.sh").read_text("utf-8"), *map(shlex.join, steps), ""])


def _monitoring_files(cluster: Cluster, token: str) -> Files:
    urls = {name: f"http://{Address(address, ADMIN_PORT)}" for name, address in cluster.nodes.items()}
    runbook_url = next(iter(urls.values())) + monitoring.RUNBOOK_PATH
    texts = {
        monitoring.PROMETHEUS_FILE: monitoring.prometheus_config(urls, token=token),
        monitoring.ALERTS_FILE: monitoring.alert_rules(runbook_url=runbook_url),
    }
    files = {Path("/", name): File(text.encode(), "prometheus") for name, text in texts.items()}
    for name, text in monitoring.dashboards(runbook_url).items():
        files[Path("/", monitoring.DASHBOARDS_FOLDER, name)] = File(text.encode())
    return files
