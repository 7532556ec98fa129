"""`edge init --cluster`: says what has changed for each host, and what to do next."""

import shlex
from pathlib import Path

import click

from edge.config import DnsConfig
from edge.hosts.description import KEYS_FOLDER, MONITORING_FOLDER, Cluster
from edge.hosts.files import INSTALL, NODE
from edge.hosts.folders import Change, Written, write_folders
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
    for name, services in removed.items():
        forget = f", then `edge members forget {name}`" if NODE in services else ""
        lines[name] = f"removed: after the others, {_stop(services)}{forget}, and delete its folder"
    for name, line in lines.items():
        click.echo(f"{name:{max(map(len, lines))}}  {line}")
    if hosts := [
        name for name, change in changes.items() if change.has_changed and name != MONITORING_FOLDER
    ]:
        click.echo("\nInstall the folders in this order. The script restarts and reloads what needs it:")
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
    if change.stops:
        steps.append(_stop(change.stops))
    return f"changed: {', '.join(steps) or 'no restart'}"


def _stop(services: list[str]) -> str:
    units = ["edge edge-nginx" if service == NODE else service for service in reversed(services)]
    return f"run `systemctl disable --now {' '.join(units)}` there"


def _print_addresses(cluster: Cluster, out: Path) -> None:
    if cluster.domain:
        click.echo("\nYour DNS needs these records:")
        click.echo("\n".join(f"  {record}" for record in _records(cluster)))
    click.echo(f"\nPlayers get {_entry_url(cluster)}/v1/route/<path>")
    if cluster.signed and (signer := out / KEYS_FOLDER / SIGNER).exists():
        click.echo(f"Your login service signs that URL with {signer}")
    click.echo(f"Prometheus runs with --config.file={out / MONITORING_FOLDER / PROMETHEUS_FILE}")


def _records(cluster: Cluster) -> list[str]:
    if cluster.name_servers:
        return DnsConfig(domain=cluster.domain, servers=tuple(cluster.name_servers.values())).delegation
    return [
        f"{name}. IN {'AAAA' if ':' in zone.address else 'A'} {zone.address}"
        for zone in cluster.zones
        for name in (cluster.domain, f"{zone.name}.{cluster.domain}")
    ]


def _entry_url(cluster: Cluster) -> str:
    zone = cluster.zones[0]
    if cluster.domain:
        return f"{cluster.scheme}://{cluster.domain}"
    if zone.balancers:
        return cluster.url_of(zone)
    return f"http://{Address(next(iter(zone.nodes.values())), PUBLIC_PORT)}"
