"""`edge init`: writes the files that a production node or a whole cluster needs.

The flags give files that the operator then edits: the settings have comments, and nothing is ever replaced. The files
of a described cluster (`edge.hosts.folders`) are written anew by each run. Both use `edge.hosts.rendering`.
"""

import ipaddress
import os
import shlex
import sys
from pathlib import Path
from string import Template
from typing import Any

import click
from click.core import ParameterSource

from edge.cli.examples import examples
from edge.cli.init_cluster import init_cluster
from edge.config import DnsConfig, Source, load
from edge.config.cache import DEFAULT_ORIGIN
from edge.config.dns import label_of
from edge.hosts.node_settings import DNS_PORT, GOSSIP_PORT, PUBLIC_PORT
from edge.hosts.rendering import (
    NGINX_UNIT,
    SERVICE_STATE,
    SETTINGS,
    SYSCTL,
    fill_sample,
    toml_value,
    unit_path,
    unit_texts,
)
from edge.model import Address, ConfigError, is_ip_address
from edge.net.key_files import create_key_file, lock_folder, new_gossip_key
from edge.node.orders.key_handover import CLUSTER_KEY

_LOOPBACK = "127.0.0.1"
_NGINX_SETTINGS = Template("""\
# nginx has the port for viewers, and serves cache hits. `edge nginx` runs it.
backend = "nginx"

[nginx]
# Folder for nginx's cache and for the files that it shares with the node.
folder = $folder
# Size of that cache.
max_bytes = "10GiB"
""")
_DNS_SETTINGS = Template("""\
# URL where viewers reach this zone.
zone_advertise = $zone_url

[dns]
# The domain that is delegated to the cluster, and the public addresses of its name servers.
domain = $domain
servers = $servers
# Where this node answers queries, if it is one of them.
$bind
# Public addresses of the load balancer or NAT in front of this node, if there is one.
# zone_addresses = ["203.0.113.10"]

[routing]
# Where viewers are: lines such as `203.0.113.0/24 pune`. Without this or geoip_files, they get any zone with room.
# places_file = "/etc/edge/places.txt"
""")


@click.command(
    epilog=examples(
        "edge init hosts --cluster cluster.toml",
        "edge init /etc/edge",
        "edge init /etc/edge --address 10.0.0.1 --seeds 10.0.0.1:7700,10.0.0.2:7700 --origin http://10.0.0.8:80",
    )
)
@click.argument("directory")
@click.option(
    "--cluster", metavar="FILE", help="Description of a whole cluster, in place of all other options."
)
@click.option("--address", default=_LOOPBACK, show_default=True, help="IP address of this machine.")
@click.option("--seeds", default="", help="Some nodes of the cluster, comma-separated: host:port.")
@click.option("--origin", default=DEFAULT_ORIGIN, show_default=True, help="Your origin: http(s)://host:port.")
@click.option("--name", help="Name of this node [default: the host name].")
@click.option("--nginx", is_flag=True, help="Put nginx in front of the node, with a systemd unit of its own.")
@click.option("--zone", default="", help="Zone of this node, e.g. its city.")
@click.option("--domain", default="", help="Route viewers by DNS in this domain, e.g. cdn.example.com.")
@click.option(
    "--name-servers",
    default="",
    help="With --domain: the --address of each node that answers queries, comma-separated.",
)
def init(directory: str, cluster: str | None, **options: Any) -> None:
    """Write settings, keys and systemd units.

    With --cluster, DIRECTORY gets a folder for each host. Run it again after a change: it keeps the keys, and says
    what must be restarted.

    Without it, DIRECTORY gets the files of one node, and existing ones are never overwritten. For each further node,
    first copy cluster.key into its DIRECTORY.
    """
    if cluster is None:
        _init_node(directory, **options)
        return
    for name in options:
        if click.get_current_context().get_parameter_source(name) is ParameterSource.COMMANDLINE:
            raise ConfigError(
                f"--{name.replace('_', '-')}", "cannot be combined with --cluster", f"set it in {cluster}"
            )
    init_cluster(Path(cluster), Path(directory))


def _init_node(
    directory: str,
    *,
    address: str,
    seeds: str,
    origin: str,
    name: str | None,
    nginx: bool,
    zone: str,
    domain: str,
    name_servers: str,
) -> None:
    folder = Path(directory).absolute()
    gossip, public = (_with_port(address, port) for port in (GOSSIP_PORT, PUBLIC_PORT))
    state = _state_folder(folder)
    dns = _dns_config(domain, name_servers, zone)
    settings = fill_sample(
        SETTINGS,
        file=shlex.quote(str(folder / SETTINGS)),
        name=f"name = {toml_value(name)}" if name else '# name = "edge-1"',
        zone=f"zone = {toml_value(zone)}" if zone else '# zone = "mumbai"',
        dns=_dns_settings(dns, zone, address) if domain else "",
        state=toml_value(str(state)),
        gossip=toml_value(gossip),
        public=toml_value(public),
        seeds=toml_value([seed.strip() for seed in seeds.split(",") if seed.strip()]),
        origin=toml_value(origin),
        key=toml_value(str(folder / CLUSTER_KEY)),
        nginx=_NGINX_SETTINGS.substitute(folder=toml_value(str(state / "nginx"))) if nginx else "",
    )
    load(
        Source({"node.name": name or "edge-1"}, "--name"),
        Source({"cache.origin": origin}, "--origin"),
        Source.toml(settings, SETTINGS),
    )
    units = unit_texts(_program(), folder, state, nginx=nginx)
    _write(
        folder,
        {CLUSTER_KEY: f"{new_gossip_key()}\n", **units, SYSCTL: fill_sample(SYSCTL), SETTINGS: settings},
        state,
    )
    defaults = {
        "gossip.bind, public.bind": address == _LOOPBACK,
        "gossip.seeds": not seeds,
        "cache.origin": origin == DEFAULT_ORIGIN,
    }
    _print_next_steps(
        folder, state, list(units), [path for path, is_default in defaults.items() if is_default]
    )
    if domain:
        click.echo(f"\nWhen the name servers run, add these records to the zone above {dns.apex}:")
        click.echo("\n".join(f"  {line}" for line in dns.delegation))
        click.echo(f"Then give players http://{dns.apex}:{PUBLIC_PORT}/v1/route/<path>.")


def _dns_config(domain: str, name_servers: str, zone: str) -> DnsConfig:
    if (domain or name_servers) and not (domain and name_servers and label_of(zone)):
        hint = "use e.g. --domain cdn.example.com --zone pune --name-servers 203.0.113.1,198.51.100.1"
        raise ConfigError("--domain", "routing by DNS needs a domain, a zone and name servers", hint)
    return load(
        Source({"node.name": "edge-1", "dns.domain": domain}, "--domain"),
        Source({"dns.servers": name_servers}, "--name-servers"),
    ).dns


def _dns_settings(dns: DnsConfig, zone: str, address: str) -> str:
    is_server = str(ipaddress.ip_address(address)) in dns.name_servers.values()
    return _DNS_SETTINGS.substitute(
        zone_url=toml_value(f"http://{label_of(zone)}.{dns.apex}:{PUBLIC_PORT}"),
        domain=toml_value(dns.apex),
        servers=toml_value(list(dns.name_servers.values())),
        bind=f"{'' if is_server else '# '}bind = {toml_value([_with_port(address, DNS_PORT)])}",
    )


def _state_folder(folder: Path) -> Path:
    """A folder for the state file that both the service and the user who runs this command can write."""
    is_system_wide = folder.is_relative_to("/etc") and os.geteuid() == 0
    return SERVICE_STATE if is_system_wide else folder / "state"


def _with_port(address: str, port: int) -> str:
    if not is_ip_address(address) or ipaddress.ip_address(address).is_unspecified:
        problem = f"{address!r} is not the IP address of a machine"
        raise ConfigError("--address", problem, "use e.g. 10.0.0.1 or 2001:db8::1")
    return str(Address(address, port))


def _program() -> str:
    """The command of this installation, for a systemd unit."""
    program = Path(sys.executable).with_name("edge")
    return unit_path(program) if program.exists() else f"{unit_path(Path(sys.executable))} -m edge"


def _write(folder: Path, files: dict[str, str], state: Path) -> None:
    """Write the files that do not exist yet, and create the folder `state` unless systemd does that.

    Raises:
        ConfigError: there are settings already, or a file cannot be written.
    """
    try:
        folder.mkdir(parents=True, exist_ok=True)
        with lock_folder(folder, "DIRECTORY"):
            if (folder / SETTINGS).exists():
                hint = "edit them, or name another directory"
                raise ConfigError("DIRECTORY", f"{folder} has settings already ({SETTINGS})", hint)
            if state != SERVICE_STATE:
                state.mkdir(mode=0o700, exist_ok=True)
            for name, text in files.items():
                _write_file(folder / name, text)
    except OSError as error:
        problem = f"{error.filename} cannot be created: {error.strerror}"
        raise ConfigError("DIRECTORY", problem, "use sudo, or name another directory") from None


def _write_file(path: Path, text: str) -> None:
    is_key = path.name == CLUSTER_KEY
    if not path.exists():
        create_key_file(str(path), text.encode(), "DIRECTORY", 0o600 if is_key else 0o644)
        click.echo(f"wrote {path}")
    elif is_key or path.lstat().st_uid in (0, os.geteuid()):
        click.echo(f"kept  {path}")
    else:  # root will install it, and the service may have put it there
        raise ConfigError("DIRECTORY", f"{path} belongs to another user", "delete it")


def _print_next_steps(folder: Path, state: Path, units: list[str], defaults: list[str]) -> None:
    """Say what to do, e.g. to set the settings that still have their defaults."""
    directory, settings, sysctl, key = (
        shlex.quote(str(folder / name)) for name in ("", SETTINGS, SYSCTL, CLUSTER_KEY)
    )
    unit_files = shlex.join(str(folder / unit) for unit in units)
    # With its content, which a trial in a terminal has left there.
    chown_state = "" if state == SERVICE_STATE else f"\n     sudo chown -R edge: {shlex.quote(str(state))}"
    terminal = f"edge run --config {settings}"
    if NGINX_UNIT in units:
        terminal = f"edge nginx --config {settings} &\n     {terminal}"
    # The service may write to the folder, so what root will read must leave it first.
    steps = [
        f"Copy {CLUSTER_KEY} to the same directory on every other node, then run `edge init` there.",
        f"""Turn on BBR, which keeps viewers' bitrate under packet loss:
     sudo install -m 644 {sysctl} /etc/sysctl.d/
     sudo sysctl -p /etc/sysctl.d/{SYSCTL}""",
        f"""Start the node as a service, which also tunes this machine's TCP (edge tune-tcp --help):
     sudo install -m 644 {unit_files} /etc/systemd/system/
     sudo rm {unit_files} {sysctl}
     sudo useradd --system edge
     sudo chown edge: {directory} {key}{chown_state}
     sudo systemctl enable --now {" ".join(units)}
   or, to try it in a terminal:
     {terminal}""",
        "Check that every node is alive: edge members",
    ]
    if NGINX_UNIT in units:
        steps.insert(0, "Install nginx 1.22 or later. Its own service, nginx.service, is not needed.")
    if defaults:
        steps.insert(0, f"Set {', '.join(defaults)} in {settings}.")
    click.echo("\nNext steps:")
    for number, step in enumerate(steps, 1):
        click.echo(f"{number}. {step}")
