"""The script that installs the folder of a host: `samples/install.sh`, and what that must know about this host."""

import hashlib
import re
import shlex
from importlib.metadata import version
from pathlib import Path
from typing import Literal, NamedTuple

from edge.config import Config
from edge.hosts.description import Cluster, Zone
from edge.hosts.node_settings import ADMIN_PORT, FOLDER
from edge.hosts.rendering import SAMPLES, SETTINGS
from edge.model import Address

INSTALL = "install"
UNINSTALL = Path("/usr/local/sbin/edge-uninstall")
NODE = "edge"  # the service, with its nginx
HAPROXY = "haproxy"
KEEPALIVED = "keepalived"
MAIN_FILES = {
    NODE: FOLDER / SETTINGS,
    HAPROXY: Path("/etc/haproxy/haproxy.cfg"),
    KEEPALIVED: Path("/etc/keepalived/keepalived.conf"),
}
STATS_PORT = 8404
_ASKED_MAX = 8  # seeds that a new node asks for the keys
_SEEDS = re.compile(rb"^seeds = .*$", re.MULTILINE)


class File(NamedTuple):
    """A file of a host."""

    content: bytes
    service: str = ""  # that must be restarted or reloaded when it changes
    kind: Literal["public", "program", "secret", "node", "key"] = "public"  # decides its owner and mode


Files = dict[Path, File]  # by their path on the host


def essence(content: bytes) -> bytes:
    """What of a file needs a restart when it changes. A running node needs no new seeds: it knows all members."""
    return _SEEDS.sub(b"", content)


def install_script(cluster: Cluster, zone: Zone, name: str, files: Files, config: Config | None) -> str:
    """The script for a host with these files. `config` is that of its node, if it has one."""
    services = [service for service, path in MAIN_FILES.items() if path in files]
    address = zone.hosts[name]
    seeds = [Address.parse(seed, "gossip.seeds").host for seed in (config.gossip.seeds if config else ())]
    zone_urls = " ".join(f"{cluster.scheme}://{Address(ip, cluster.port)}" for ip in zone.addresses)
    values = {
        "name": name,
        "version": version("edge-coordinator").partition("+")[0],
        "services": " ".join(services),
        "address": address,
        "interface": zone.interface,
        "admin": f"http://{Address(address, ADMIN_PORT)}",
        "seeds": " ".join([str(Address(seed, ADMIN_PORT)) for seed in seeds if seed != address][:_ASKED_MAX]),
        "node": f"{config.public.scheme}://{config.public.bind}" if config else "",
        "balancer": f"{cluster.scheme}://{Address('::1' if zone.has_ipv6 else '127.0.0.1', cluster.port)}",
        "zone_urls": zone_urls,
    }
    ports = _node_ports(config) if config else []
    if HAPROXY in services:
        ports += [(HAPROXY, "tcp", "*", str(port)) for port in (cluster.port, STATS_PORT)]
    checksums = {service: hashlib.sha256() for service in services}
    for file in files.values():
        if file.service:
            checksums[file.service].update(essence(file.content))
    functions = {
        "files": [f'"$1" {shlex.join((file.kind, str(path)))}' for path, file in files.items()],
        "ports": [f'"$1" {shlex.join(port)}' for port in ports],
        "apply_all": [f"apply_{service} {checksum.hexdigest()}" for service, checksum in checksums.items()],
    }
    lines = [f"{key}={shlex.quote(value)}" for key, value in values.items()]
    for function, body in functions.items():
        lines += ["", f"{function}() {{", *(f"  {line}" for line in body), "}"]
    return (SAMPLES / "install.sh").read_text("utf-8") + "\n".join([*lines, "", 'main "$@"', ""])


def _node_ports(config: Config) -> list[tuple[str, str, str, str]]:
    public = config.public
    by_protocol = {
        "tcp": (
            public.bind,
            public.agent_bind,
            public.proxy_protocol_bind,
            config.admin.bind,
            *config.dns.bind,
        ),
        "udp": (config.gossip.bind, config.gossip.backup_bind, *config.dns.bind),
    }
    return [
        (NODE, protocol, "*" if host in ("0.0.0.0", "::") else host, str(port))  # noqa: S104
        for protocol, binds in by_protocol.items()
        for host, port in (Address.parse(bind, "bind") for bind in binds if bind)
    ]
