"""The files of each host of a described cluster."""

from pathlib import Path

from edge import monitoring
from edge.admin.tokens import metrics_token
from edge.config import Config
from edge.failover.haproxy import haproxy_config
from edge.failover.keepalived import keepalived_config
from edge.hosts.description import MONITORING_FOLDER, Cluster, Setting, Settings, Zone, as_setting, errors_at
from edge.hosts.install_script import (
    HAPROXY,
    INSTALL,
    KEEPALIVED,
    MAIN_FILES,
    NODE,
    STATS_PORT,
    UNINSTALL,
    File,
    Files,
    install_script,
)
from edge.hosts.keys import SIGNER, read_certificate
from edge.hosts.node_settings import (
    ADMIN_PORT,
    FOLDER,
    PLACES,
    PUBLIC_PORT,
    load_config,
    node_settings,
    settings_text,
)
from edge.hosts.rendering import SAMPLES, SERVICE_STATE, SYSCTL, fill_sample, unit_texts
from edge.model import Address, ConfigError
from edge.node.orders.key_handover import ADMIN_TOKEN, JOIN_KEY

_UNITS = Path("/etc/systemd/system")
_CERTIFICATE = Path("/etc/haproxy/edge.pem")
_NAMED_FILES = FOLDER / "files"


def cluster_files(cluster: Cluster, keys: dict[str, bytes], folder: Path) -> dict[str, Files]:
    """The files of each host, nodes first, and those for monitoring. `folder` is that of the description.

    Raises:
        ConfigError: the description has a mistake.
    """
    token = keys[ADMIN_TOKEN].decode().strip()
    hosts: dict[str, Files] = {name: {} for name in cluster.nodes}
    for zone in cluster.zones:
        for name in zone.hosts:
            files = {
                Path("/etc/sysctl.d", SYSCTL): File(fill_sample(SYSCTL).encode()),
                UNINSTALL: File((SAMPLES / "uninstall.sh").read_bytes(), kind="program"),
            }
            config = None
            if name in zone.nodes:
                settings, named = _with_named_files(node_settings(cluster, zone, name), folder)
                config = load_config(settings)
                files |= named | _node_files(cluster, settings, config, keys)
            if name in zone.balancers:
                files |= _haproxy_files(cluster, zone, name, folder, token)
                if len(zone.balancers) > 1:
                    files |= _keepalived_files(cluster, zone, name)
            script = install_script(cluster, zone, name, files, config)
            hosts[name] = files | {Path("/", INSTALL): File(script.encode(), kind="program")}
    return hosts | {MONITORING_FOLDER: _monitoring_files(cluster, token)}


def _node_files(cluster: Cluster, settings: Settings, config: Config, keys: dict[str, bytes]) -> Files:
    # No command changes the join key, so that of the folder is always the right one.
    files = {
        FOLDER / name: File(key, kind="node" if name == JOIN_KEY else "key")
        for name, key in keys.items()
        if name != SIGNER
    }
    rows = [(network, zone.name, isp) for zone in cluster.zones for network, isp in zone.networks.items()]
    if places := "".join(f"{' '.join(row).strip()}\n" for row in rows):
        files[FOLDER / PLACES] = File(places.encode(), kind="node")
    files[MAIN_FILES[NODE]] = File(settings_text(settings).encode(), NODE, "node")
    folders = (
        Path(config.cache.disk_path),
        Path(config.log.access_path).parent,
        Path(config.identity.file).parent,
    )
    writable = [path for path in folders if path.is_absolute()]
    units = unit_texts(
        "edge", FOLDER, SERVICE_STATE, nginx=True, drain_s=config.node.drain_s, writable=writable
    )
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


def _haproxy_files(cluster: Cluster, zone: Zone, host: str, folder: Path, token: str) -> Files:
    urls = {name: f"http://{Address(address, PUBLIC_PORT)}" for name, address in cluster.nodes.items()}
    text = haproxy_config(
        [urls[name] for name in zone.nodes],
        bind=str(Address("::" if zone.has_ipv6 else "0.0.0.0", cluster.port)),  # noqa: S104
        cert_file=str(_CERTIFICATE) if cluster.certificate else "",
        # With the names of other zones, HAProxy could not start before the name servers.
        backups=[url for name, url in urls.items() if name not in zone.nodes],
        stats_bind=f"127.0.0.1:{STATS_PORT}",
        metrics=(Address(zone.balancers[host], STATS_PORT), metrics_token(token)),
        user="haproxy",
    )
    files = {
        MAIN_FILES[HAPROXY]: File(text.encode(), HAPROXY),
        _UNITS / "haproxy.service.d/edge.conf": File(fill_sample("haproxy.conf").encode()),
    }
    if cluster.certificate:
        files[_CERTIFICATE] = File(read_certificate(cluster, folder), HAPROXY, "secret")
    return files


def _keepalived_files(cluster: Cluster, zone: Zone, name: str) -> Files:
    fields = {"--host": "balancers", "--floating": "address", "--interface": "interface"}
    with errors_at({flag: f"zones.{zone.name}.{field}" for flag, field in fields.items()}):
        text = keepalived_config(
            list(zone.balancers.values()),
            zone.addresses,
            address=zone.balancers[name],
            interface=zone.interface,
            port=cluster.port,
            tls=bool(cluster.certificate),
            user="nobody",
            keeps_order=True,
        )
    return {
        MAIN_FILES[KEEPALIVED]: File(text.encode(), KEEPALIVED),
        _UNITS / "keepalived.service.d/edge.conf": File(fill_sample("keepalived.conf").encode()),
    }


def _monitoring_files(cluster: Cluster, token: str) -> Files:
    urls = {name: f"http://{Address(address, ADMIN_PORT)}" for name, address in cluster.nodes.items()}
    runbook_url = next(iter(urls.values())) + monitoring.RUNBOOK_PATH
    balancers = {
        name: f"http://{Address(address, STATS_PORT)}" for name, address in cluster.balancers.items()
    }
    texts = {
        monitoring.PROMETHEUS_FILE: monitoring.prometheus_config(
            urls, token=token, balancers=balancers, alertmanagers=cluster.alertmanagers
        ),
        monitoring.ALERTS_FILE: monitoring.alert_rules(runbook_url=runbook_url),
    }
    files = {Path("/", name): File(text.encode(), "prometheus") for name, text in texts.items()}
    for name, text in monitoring.dashboards(runbook_url).items():
        files[Path("/", monitoring.DASHBOARDS_FOLDER, name)] = File(text.encode())
    return files
