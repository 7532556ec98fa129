"""`edge failover-config`: prints the configuration of HAProxy or keepalived for a zone's address."""

import time
from pathlib import Path
from typing import Any

import click

from edge.cli.examples import examples
from edge.failover.haproxy import AGENT_PORT, haproxy_config
from edge.failover.keepalived import FIRST_ROUTER_ID, keepalived_config
from edge.failover.tickets import update_ticket_keys
from edge.net.congestion import MAKE_BBR_DEFAULT
from edge.net.key_files import write_output

_PORT = click.IntRange(1, 65535)
_to_option = click.option("--to", metavar="FILE", help="Write it to this file [default: standard output].")

_HAPROXY_STEPS = """
Next steps:
1. Give each node these settings, and restart it:
     [public]
     zone_advertise = "{scheme}://ZONE-NAME{port}"
     agent_bind = "NODE-ADDRESS:{agent_port}"
     [routing]
     trusted_proxies = ["HAPROXY-ADDRESS"]   # with those of zones that have this one as --backup
2. Point ZONE-NAME in DNS to this machine, and reload HAProxy: sudo systemctl reload haproxy
   An Ingress in front of a --backup must accept ZONE-NAME too, unless you use --rewrite-host.
3. Turn on BBR, which keeps viewers' bitrate under packet loss:
     {bbr}
   For faster starts, run `sudo edge tune-tcp`, now and after each boot (docs/tls.md).
4. So that HAProxy is no single point of failure, run it on two machines: edge failover-config keepalived --help"""

_KEEPALIVED_STEPS = """
Next steps:
1. Run this command on each other host, with its own --address.
2. If the hosts are nodes, give each these settings, and restart it:
     [public]
     bind = "{everywhere}:{port}"
     advertise = "{scheme}://NODE-NAME:{port}"   # leads to the node's fixed address
     zone_advertise = "{scheme}://ZONE-NAME:{port}"
     [cache]
     backend = "nginx"   # with TLS it has HTTP/2, by which players notice at once that an address has moved
   If they run HAProxy, it must listen on {everywhere}:{port}.
3. Point ZONE-NAME in DNS to {floating}.
4. Allow VRRP (IP protocol 112) between the hosts, install curl, and run: sudo systemctl restart keepalived
5. Turn on BBR on each host, which keeps viewers' bitrate under packet loss:
     {bbr}"""


@click.group(
    "failover-config",
    epilog=examples(
        "edge failover-config haproxy --node http://10.0.0.1:7780 --node http://10.0.0.2:7780",
        "edge failover-config keepalived --help",
    ),
)
def failover_config() -> None:
    """Print a configuration that keeps a zone's address alive."""


@failover_config.command(
    epilog=examples(
        "edge failover-config haproxy --node http://10.0.0.1:7780 --node http://10.0.0.2:7780 \\",
        "  --cert-file /etc/haproxy/pune.pem --to /etc/haproxy/haproxy.cfg",
    )
)
@click.option(
    "--node", "nodes", metavar="URL", multiple=True, required=True, help="Public port of a node; repeat it."
)
@click.option("--bind", metavar="HOST:PORT", help="For viewers [default: 0.0.0.0:443, or :80 without TLS].")
@click.option(
    "--cert-file", metavar="FILE", default="", help="Certificate and key for viewers, which turn on TLS."
)
@click.option("--ticket-keys", metavar="FILE", default="", help="File that the command ticket-keys writes.")
@click.option(
    "--ca-file", metavar="FILE", default="", help="Authorities of nodes and backups [default: the system's]."
)
@click.option(
    "--tls-name", metavar="NAME", default="", help="Name in the nodes' certificates [default: their host]."
)
@click.option(
    "--backup", "backups", metavar="URL", multiple=True, help="Another zone, used if no node is ready."
)
@click.option(
    "--rewrite-host", is_flag=True, help="Send a backup its own name as Host, if its Ingress knows no other."
)
@click.option(
    "--agent-port", type=_PORT, default=AGENT_PORT, show_default=True, help="Port of public.agent_bind."
)
@click.option(
    "--stats-bind", metavar="HOST:PORT", default="", help="Serve /stats and /metrics, without a password."
)
@click.option(
    "--user", default="haproxy", show_default=True, help="User that HAProxy runs as; '' for no change."
)
@_to_option
def haproxy(bind: str | None, to: str | None, **options: Any) -> None:
    """Print haproxy.cfg, for a proxy in front of a zone's nodes.

    HAProxy checks the nodes, and sends a request that fails to another one. Nodes tell it how full they are, and when
    they drain.
    """
    scheme, default_port = ("https", ":443") if options["cert_file"] else ("http", ":80")
    bind = bind or f"0.0.0.0{default_port}"  # noqa: S104
    for name in ("cert_file", "ticket_keys", "ca_file"):
        options[name] = options[name] and str(Path(options[name]).absolute())
    _output(haproxy_config(bind=bind, **options), to)
    port = "" if bind.endswith(default_port) else bind[bind.rindex(":") :]
    steps = _HAPROXY_STEPS.format(
        bbr=MAKE_BBR_DEFAULT, scheme=scheme, port=port, agent_port=options["agent_port"]
    )
    click.echo(steps, err=True)


@failover_config.command(
    epilog=examples(
        "edge failover-config keepalived --address 10.0.0.1 --interface eth0 --port 443 --tls \\",
        "  --host 10.0.0.1 --host 10.0.0.2 --floating 203.0.113.1 --floating 203.0.113.2",
    )
)
@click.option("--address", metavar="IP", required=True, help="Fixed address of this machine.")
@click.option("--interface", metavar="NAME", required=True, help="Its network interface, e.g. eth0.")
@click.option(
    "--host", "hosts", metavar="IP", multiple=True, required=True, help="Fixed address of a host; repeat it."
)
@click.option(
    "--floating", metavar="IP", multiple=True, required=True, help="Address for viewers; repeat it."
)
@click.option("--port", type=_PORT, default=7780, show_default=True, help="Port for viewers.")
@click.option("--tls", is_flag=True, help="That port has TLS.")
@click.option(
    "--first-router-id",
    type=int,
    default=FIRST_ROUTER_ID,
    show_default=True,
    help="First of the VRRP ids, one for each floating address. Others on the network must not use them.",
)
@click.option("--user", default="nobody", show_default=True, help="User that runs the check.")
@_to_option
def keepalived(to: str | None, **options: Any) -> None:
    """Print keepalived.conf, for addresses that move between hosts.

    The hosts are the nodes of a zone, with one floating address each, or two HAProxy machines. They must be on one
    layer-2 network. If a host is lost or not ready, another one takes its addresses.
    """
    _output(keepalived_config(**options), to)
    steps = _KEEPALIVED_STEPS.format(
        bbr=MAKE_BBR_DEFAULT,
        everywhere="[::]" if ":" in options["address"] else "0.0.0.0",  # noqa: S104
        port=options["port"],
        scheme="https" if options["tls"] else "http",
        floating=", ".join(options["floating"]),
    )
    click.echo(steps, err=True)


@failover_config.command(
    "ticket-keys",
    epilog=examples(
        "edge failover-config ticket-keys --cert-file /etc/haproxy/pune.pem --to /etc/haproxy/tickets"
    ),
)
@click.option("--cert-file", metavar="FILE", required=True, help="HAProxy's certificate and key.")
@click.option("--to", metavar="FILE", required=True, help="The file that HAProxy has as --ticket-keys.")
def write_ticket_keys(cert_file: str, to: str) -> None:
    """Let two HAProxy machines resume each other's TLS sessions.

    Run it on both, every hour. It derives the day's keys from the certificate's key, so TLS 1.2 loses forward secrecy.
    A running HAProxy gets them without a reload.
    """
    is_running = update_ticket_keys(cert_file, to, time.time())
    click.echo(
        f"wrote {to}; {'HAProxy uses the keys' if is_running else 'no HAProxy runs with this file yet'}"
    )


def _output(text: str, to: str | None) -> None:
    if to is None:
        click.echo(text, nl=False)
        return
    write_output(to, text, "--to")
    click.echo(f"wrote {to}", err=True)
