"""`edge init`: writes the files that a production node needs."""

import ipaddress
import json
import os
import shlex
import sys
from pathlib import Path
from string import Template

import click

from edge.cli.examples import examples
from edge.cli.keygen import new_gossip_key
from edge.config import DnsConfig, Source, load
from edge.config.cache import DEFAULT_ORIGIN
from edge.config.dns import label_of
from edge.model import Address, ConfigError
from edge.net.key_files import create_key_file

SETTINGS = "edge.toml"
UNIT = "edge.service"
KEY = "cluster.key"
NGINX_UNIT = "edge-nginx.service"
SYSCTL = "60-edge.conf"
SAMPLES = Path(__file__).with_name("samples")
_SERVICE_STATE = Path("/var/lib/edge")  # StateDirectory in the unit
_GOSSIP_PORT = 7700
_PUBLIC_PORT = 7780
_DNS_PORT = 53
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
        "edge init /etc/edge",
        "edge init /etc/edge --address 10.0.0.1 --seeds 10.0.0.1:7700,10.0.0.2:7700 --origin http://10.0.0.8:80",
    )
)
@click.argument("directory")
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
def init(
    directory: str,
    address: str,
    seeds: str,
    origin: str,
    name: str | None,
    nginx: bool,
    zone: str,
    domain: str,
    name_servers: str,
) -> None:
    """Write settings, a systemd unit and a cluster key.

    Existing files in DIRECTORY are never overwritten. For each further node, first copy cluster.key into its DIRECTORY.
    """
    folder = Path(directory).absolute()
    gossip, public = (_with_port(address, port) for port in (_GOSSIP_PORT, _PUBLIC_PORT))
    state = _state_folder(folder)
    dns = _dns_config(domain, name_servers, zone)
    settings = _fill_sample(
        SETTINGS,
        file=shlex.quote(str(folder / SETTINGS)),
        name=f"name = {_toml(name)}" if name else '# name = "edge-1"',
        zone=f"zone = {_toml(zone)}" if zone else '# zone = "mumbai"',
        dns=_dns_settings(dns, zone, address) if domain else "",
        state=_toml(str(state)),
        gossip=_toml(gossip),
        public=_toml(public),
        seeds=_toml([seed.strip() for seed in seeds.split(",") if seed.strip()]),
        origin=_toml(origin),
        key=_toml(str(folder / KEY)),
        nginx=_NGINX_SETTINGS.substitute(folder=_toml(str(state / "nginx"))) if nginx else "",
    )
    load(
        Source({"node.name": name or "edge-1"}, "--name"),
        Source({"cache.origin": origin}, "--origin"),
        Source.toml(settings, SETTINGS),
    )
    units = {unit: _unit(unit, folder, state) for unit in ((UNIT, NGINX_UNIT) if nginx else (UNIT,))}
    _write(
        folder,
        {KEY: f"{new_gossip_key()}\n", **units, SYSCTL: _fill_sample(SYSCTL), SETTINGS: settings},
        state,
    )
    defaults = {
        "gossip.bind, public.bind": address == _LOOPBACK,
        "gossip.seeds": not seeds,
        "cache.origin": origin == DEFAULT_ORIGIN,
    }
    _print_next_steps(
        folder, state, [path for path, is_default in defaults.items() if is_default], nginx=nginx
    )
    if domain:
        click.echo(f"\nWhen the name servers run, add these records to the zone above {dns.apex}:")
        click.echo("\n".join(f"  {line}" for line in dns.delegation))
        click.echo(f"Then give players http://{dns.apex}:{_PUBLIC_PORT}/v1/route/<path>.")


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
        zone_url=_toml(f"http://{label_of(zone)}.{dns.apex}:{_PUBLIC_PORT}"),
        domain=_toml(dns.apex),
        servers=_toml(list(dns.name_servers.values())),
        bind=f"{'' if is_server else '# '}bind = {_toml([_with_port(address, _DNS_PORT)])}",
    )


def _state_folder(folder: Path) -> Path:
    """A folder for the state file that both the service and the user who runs this command can write."""
    is_system_wide = folder.is_relative_to("/etc") and os.geteuid() == 0
    return _SERVICE_STATE if is_system_wide else folder / "state"


def _with_port(address: str, port: int) -> str:
    try:
        ip = ipaddress.ip_address(address)
    except ValueError:
        ip = None
    if ip is None or ip.is_unspecified:
        problem = f"{address!r} is not the IP address of a machine"
        raise ConfigError("--address", problem, "use e.g. 10.0.0.1 or 2001:db8::1")
    return str(Address(address, port))


def _toml(value: str | list[str]) -> str:
    return json.dumps(value, ensure_ascii=False)  # the same in both formats


def _fill_sample(sample: str, **values: str) -> str:
    return Template((SAMPLES / sample).read_text("utf-8")).substitute(values)


def _unit(sample: str, folder: Path, state: Path) -> str:
    return _fill_sample(
        sample,
        edge=_program(),
        config=_quoted(folder / SETTINGS),
        directory=_quoted(folder),
        state=_quoted(state),
        sandbox=_fill_sample("sandbox.conf").rstrip(),
    )


def _program() -> str:
    """The command of this installation, for a systemd unit."""
    program = Path(sys.executable).with_name("edge")
    return _quoted(program) if program.exists() else f"{_quoted(Path(sys.executable))} -m edge"


def _quoted(path: Path) -> str:
    """A path in a systemd unit, where % begins a specifier."""
    return shlex.quote(str(path)).replace("%", "%%")


def _write(folder: Path, files: dict[str, str], state: Path) -> None:
    """Write the files that do not exist yet, and create the folder `state` unless systemd does that.

    Raises:
        ConfigError: there are settings already, or a file cannot be written.
    """
    try:
        folder.mkdir(parents=True, exist_ok=True)
        if (folder / SETTINGS).exists():
            hint = "edit them, or name another directory"
            raise ConfigError("DIRECTORY", f"{folder} has settings already ({SETTINGS})", hint)
        if state != _SERVICE_STATE:
            state.mkdir(mode=0o700, exist_ok=True)
        for name, text in files.items():
            path = folder / name
            if path.exists():
                click.echo(f"kept  {path}")
                continue
            if name == KEY:
                create_key_file(str(path), text.encode(), "DIRECTORY")
            else:
                with path.open("x", encoding="utf-8") as file:
                    file.write(text)
            click.echo(f"wrote {path}")
    except OSError as error:
        problem = f"{error.filename} cannot be created: {error.strerror}"
        raise ConfigError("DIRECTORY", problem, "use sudo, or name another directory") from None


def _print_next_steps(folder: Path, state: Path, defaults: list[str], *, nginx: bool) -> None:
    """Say what to do, e.g. to set the settings that still have their defaults."""
    directory, settings, unit, key = (shlex.quote(str(folder / name)) for name in ("", SETTINGS, UNIT, KEY))
    # With its content, which a trial in a terminal has left there.
    chown_state = "" if state == _SERVICE_STATE else f"\n     sudo chown -R edge: {shlex.quote(str(state))}"
    terminal = f"edge run --config {settings}"
    if nginx:
        unit += f" {shlex.quote(str(folder / NGINX_UNIT))}"
        terminal = f"edge nginx --config {settings} &\n     {terminal}"
    steps = [
        "Before a large event, set admission.kbps and node.capacity: by default, a node admits 1,000 viewers.",
        f"Copy {KEY} to the same directory on every other node, then run `edge init` there.",
        f"""Turn on BBR, which keeps viewers' bitrate under packet loss:
     sudo cp {shlex.quote(str(folder / SYSCTL))} /etc/sysctl.d/
     sudo sysctl -p /etc/sysctl.d/{SYSCTL}""",
        f"""Start the node as a service, which also tunes this machine's TCP (edge tune-tcp --help):
     sudo useradd --system edge
     sudo chown edge: {directory} {key}{chown_state}
     sudo systemctl enable --now {unit}
   or, to try it in a terminal:
     {terminal}""",
        "Check that every node is alive: edge members",
    ]
    if nginx:
        steps.insert(0, "Install nginx 1.22 or later. Its own service, nginx.service, is not needed.")
    if defaults:
        steps.insert(0, f"Set {', '.join(defaults)} in {settings}.")
    click.echo("\nNext steps:")
    for number, step in enumerate(steps, 1):
        click.echo(f"{number}. {step}")
