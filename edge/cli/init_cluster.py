"""`edge init --cluster`: says what has changed for each host, and what to do next."""

import shlex
from pathlib import Path

import click

from edge.config import DnsConfig
from edge.hosts.description import KEYS_FOLDER, MONITORING_FOLDER, Cluster
from edge.hosts.folders import Change, Written, write_folders
from edge.hosts.install_script import INSTALL, NODE, UNINSTALL
from edge.hosts.keys import SIGNER
from edge.hosts.node_settings import PUBLIC_PORT
from edge.model import Address
from edge.monitoring import PROMETHEUS_FILE


def init_cluster(description: Path, out: Path) -> None:
    """Write the folders of a described cluster."""
    write_folders(description, out, lambda written: _print_changes(written, out))


def _print_changes(written: Written, out: Path) -> None:
    cluster, changes, removed = written
    lines = {name: _describe(change) for name, change in changes.items()}
    for name in removed:
        lines[name] = f"removed: first run `sudo {UNINSTALL.name}` there; then delete its folders"
    for name, line in lines.items():
        click.echo(f"{name:{max(map(len, lines))}}  {line}")
    if hosts := [
        name for name, change in changes.items() if change.has_changed and name != MONITORING_FOLDER
    ]:
        # Present balancers must have a new address before nodes announce it. Present nodes must have the join key
        # before new nodes ask them, and must trust new balancers.
        present = sorted(
            (name for name in hosts if not changes[name].is_new),
            key=lambda name: name not in cluster.balancers,
        )
        hosts = present + [name for name in hosts if changes[name].is_new]
        click.echo("\nInstall the folders in this order. Each host then works, or is as before:")
        click.echo(f"  for host in {' '.join(hosts)}; do")
        click.echo(f"    rsync -ac {shlex.quote(str(out))}/$host/ $host:edge-host/ &&")
        click.echo(f"      ssh -t $host sudo edge-host/{INSTALL} || break")
        click.echo("  done")
        _print_addresses(cluster, out)


def _describe(change: Change) -> str:
    if change.is_new:
        return "new"
    if not change.has_changed:
        return "unchanged"
    steps = [
        "restart edge and edge-nginx" if service == NODE else f"reload {service}"
        for service in change.restarts
    ]
    steps += [f"remove {service}" for service in change.stops]
    return f"changed: {', '.join(steps) or 'no restart'}"


def _print_addresses(cluster: Cluster, out: Path) -> None:
    if cluster.domain:
        click.echo("\nYour DNS needs these records:")
        click.echo("\n".join(f"  {record}" for record in _records(cluster)))
    click.echo(f"\nPlayers get {_entry_url(cluster)}/v1/route/<path>")
    if cluster.signed and (signer := out / KEYS_FOLDER / SIGNER).exists():
        click.echo(f"Your login service signs that URL with {signer}")
    click.echo(f"Prometheus runs with --config.file={out / MONITORING_FOLDER / PROMETHEUS_FILE}")
    click.echo("At the end, check the cluster on a node: sudo edge doctor")


def _records(cluster: Cluster) -> list[str]:
    if cluster.name_servers:
        return DnsConfig(domain=cluster.domain, servers=tuple(cluster.name_servers.values())).delegation
    return [
        f"{name}. IN {'AAAA' if zone.has_ipv6 else 'A'} {address}"
        for zone in cluster.zones
        for name in (cluster.domain, f"{zone.name}.{cluster.domain}")
        for address in zone.addresses
    ]


def _entry_url(cluster: Cluster) -> str:
    zone = cluster.zones[0]
    if cluster.domain:
        return f"{cluster.scheme}://{cluster.domain}"
    if zone.balancers:
        return cluster.url_of(zone)
    return f"http://{Address(next(iter(zone.nodes.values())), PUBLIC_PORT)}"
