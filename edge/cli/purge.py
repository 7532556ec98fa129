"""`edge purge`: removes objects from the caches of all nodes."""

import sys
import time
from collections.abc import Callable
from contextlib import suppress
from typing import Any

import click

from edge.cache.purge import join_prefix
from edge.cli.client import order_options, post_all, post_list, request
from edge.cli.events import WAIT_S, is_confirmed, print_event, wait_option, wait_until_applied
from edge.cli.examples import examples
from edge.cli.lists import AFTER_URL, read_list
from edge.config.service_prefixes import service_prefixes
from edge.config.services import Service, ServiceTable
from edge.http.copied_urls import has_host, target_inside, without_secrets
from edge.http.services import ServiceIndex
from edge.model import PURGE_MAX_BYTES, ConfigError
from edge.net.text import printable
from edge.node.orders.cdn_requests import worse

_VALUE_MAX = PURGE_MAX_BYTES - len("prefix:")
_LOOK_S = 0.01  # enough to ask for the state of a purge once

Event = dict[str, Any]  # as the admin port describes it


@click.command(
    epilog=examples(
        "edge purge --url /live/v240/7.m4s",
        "edge purge --prefix /live/ --wait 10",
        "edge purge --tag match-42 --soft",
        "edge purge --service cricket",
        "edge purge --urls changed.txt",
    )
)
@click.option(
    "--url", metavar="PATH", help="One object, e.g. /live/v240/7.m4s, or its URL as a player has it."
)
@click.option(
    "--urls", metavar="FILE", help="The objects in a file, one path on each line; /dev/stdin reads a pipe."
)
@click.option("--prefix", metavar="PATH", help="All objects whose path starts with this.")
@click.option(
    "--tag", metavar="TAG", help="All objects with this tag from the origin (Surrogate-Key, Cache-Tag)."
)
@click.option(
    "--service",
    metavar="NAME",
    help="Only objects of this service: all, or those of --url, --urls or --prefix.",
)
@click.option("--soft", is_flag=True, help="Mark objects stale instead of deleting them.")
@wait_option(WAIT_S)
@order_options
def purge(wait_s: float, service: str | None, admin: str, output: str, **options: Any) -> None:
    """Purge objects from the cache of every node. Nodes that are away purge them when they return.

    The exit status is 1 if a node or another CDN has not confirmed the purge in time.
    """
    what = {name: value for name in ("url", "urls", "prefix", "tag") if (value := options.pop(name))}
    if len(what) > 1 or not (what or service):
        raise ConfigError("purge", "needs one of --url, --urls, --prefix or --tag", f"got {len(what)}")
    kind, value = next(iter(what.items()), ("prefix", "/"))
    named = _read_urls(value) if kind == "urls" else [(f"--{kind}", value)]
    kind = kind.removesuffix("s")
    if service:
        table = _service_table(request(admin, "/v1/services"))
        named = [
            (where, scoped_value)
            for where, value in named
            for scoped_value in _values_in_service(table, service, kind, value)
        ]
    if "urls" in what:
        events = post_list(admin, "/v1/purge", named, lambda batch: {"urls": batch} | options)
    else:
        parts = {
            f"{at} of {len(named)} prefixes were accepted": {kind: scoped_value} | options
            for at, (_, scoped_value) in enumerate(named)
        }
        events = post_all(admin, "/v1/purge", parts)
    deadline = time.monotonic() + wait_s

    def wait(event: Event) -> Event:
        left_s = max(deadline - time.monotonic(), min(wait_s, _LOOK_S))
        return wait_until_applied(event, left_s, admin)

    events = [_wait_for_batches(events, wait)] if "urls" in what else [wait(event) for event in events]
    for purge_event in events:
        print_event(purge_event, output)
    if kind != "tag" and not service and output != "json":
        with suppress(ConfigError):  # the purge itself is accepted
            _print_other_services(_service_table(request(admin, "/v1/services")), named)
    if wait_s and not all(map(is_confirmed, events)):
        sys.exit(1)


def _wait_for_batches(events: list[Event], wait: Callable[[Event], Event]) -> Event:
    """Wait for the batches that one node has accepted, and describe them as one.

    Nodes apply them in order, so the last one stands for all. At a CDN, each has an outcome of its own.
    """
    last = wait(events[-1])
    progress = {name: last[name] for name in ("reached", "members")}
    cdns = dict(last["cdns"])
    for event in events[:-1]:
        for name, state in wait(event | progress)["cdns"].items() if event["cdns"] else ():
            cdns[name] = worse(cdns.get(name), state)
    return last | {"count": sum(event["count"] for event in events), "cdns": cdns}


def _read_urls(file: str) -> list[tuple[str, str]]:
    """The URLs in a file, each after its place. Empty lines and those that begin with # are passed over.

    Raises:
        ConfigError: it cannot be read, has no URL, or a line is no valid one.
    """
    named = [(where, url) for where, url in read_list(file, "--urls", AFTER_URL) if not url.startswith("#")]
    services = ServiceIndex()
    for where, url in named:
        target_inside(services, url, where)
    if not named:
        raise ConfigError("--urls", f"{file} has no path", "write one on each line, e.g. /live/v240/7.m4s")
    return named


def _print_other_services(table: ServiceTable, named: list[tuple[str, str]]) -> None:
    """Name the services that have the same paths at hosts of their own, and so keep their objects."""
    services = ServiceIndex()
    services.update(table)
    hosted = [service for service in table.services if service.hosts]
    paths = {target_inside(services, url, where) for where, url in named if hosted and url != "/"}
    paths = {path for path in paths if table.of_path(path) is None}
    if names := [
        service.name for service in hosted if any(path.startswith(service.prefixes) for path in paths)
    ]:
        text = f"not purged in the services {', '.join(names)}; for these, use --service, or a URL with their host"
        click.echo(printable(text))


def _service_table(data: dict[str, Any]) -> ServiceTable:
    """The services in a node's response to /v1/services."""
    return ServiceTable(
        tuple(
            Service(name=service["name"], hosts=tuple(service["hosts"]), paths=tuple(service["paths"]))
            for service in data["services"]
        )
    )


def _values_in_service(table: ServiceTable, name: str, kind: str, value: str) -> list[str]:
    """The URLs or prefixes that purge objects of the service `name` only. `value` is a path as viewers use it.

    Raises:
        ConfigError: there is no such service, or it does not have the path.
    """
    if (service := table.named(name)) is None:
        known = ", ".join(other.name for other in table.services) or "none"
        raise ConfigError("--service", f"no service is called {name}", f"known are: {known}")
    if kind == "tag":
        raise ConfigError("--tag", "purges the objects of all services", "leave out --service")
    if has_host(value):
        raise ConfigError("--service", "is only for paths", "leave it out: a whole URL selects its service")
    path = target_inside(ServiceIndex(), value, f"--{kind}")
    path = path.removeprefix(service.scope) if path.startswith(f"{service.scope}/") else path
    if kind == "url" and table.of_path(inside := service.scope + path) is service and table.publishes(inside):
        return [inside]
    prefixes = {} if kind == "url" else service_prefixes(table, service, path)
    if not prefixes:
        paths = ", ".join(service.paths) or "those that no other service has"
        raise ConfigError(
            f"--{kind}", f"{without_secrets(path)} is no path of {name}", f"its paths are: {paths}"
        )
    values = [join_prefix(prefix, left_out) for prefix, left_out in prefixes.items()]
    if max(map(len, values)) > _VALUE_MAX:
        problem = f"too many other services have paths among those of {name}"
        raise ConfigError("--service", problem, "purge parts of it with --prefix, or give it hosts")
    return values
