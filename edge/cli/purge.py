"""`edge purge`: removes objects from the caches of all nodes."""

import sys
import time
from collections.abc import Callable
from typing import Any

import click

from edge.cache.purge import Purge, join_prefix
from edge.cli.client import in_batches, majority_option, node_options, post_all, request
from edge.cli.events import WAIT_S, is_confirmed, print_event, wait_option, wait_until_applied
from edge.cli.examples import examples
from edge.config.service_prefixes import service_prefixes
from edge.config.services import Service, ServiceTable
from edge.model import PURGE_MAX_BYTES, ConfigError
from edge.net.text_files import read_text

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
@click.option("--url", metavar="PATH", help="One object, e.g. /live/v240/7.m4s.")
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
@majority_option
@node_options
def purge(
    wait_s: float, service: str | None, admin: str, token_file: str | None, output: str, **options: Any
) -> None:
    """Purge objects from the cache of every node. Nodes that are away purge them when they return.

    The exit status is 1 if a node or another CDN has not confirmed the purge in time.
    """
    what = {name: value for name in ("url", "urls", "prefix", "tag") if (value := options.pop(name))}
    if len(what) > 1 or not (what or service):
        raise ConfigError("purge", "needs one of --url, --urls, --prefix or --tag", f"got {len(what)}")
    purges: list[dict[str, Any]] = (
        [{"url": url} for url in _read_urls(what["urls"])] if "urls" in what else [what]
    )
    if service:
        table = _service_table(request(admin, "/v1/services", token_file))
        purges = [purge for one in purges for purge in _purges_of_service(table, service, one)]
    if "urls" in what:
        purges = [{"urls": batch} for batch in in_batches(one["url"] for one in purges)]
    events = post_all(admin, "/v1/purge", token_file, [one | options for one in purges])
    deadline = time.monotonic() + wait_s

    def wait(event: Event) -> Event:
        left_s = max(deadline - time.monotonic(), min(wait_s, _LOOK_S))
        return wait_until_applied(event, left_s, admin, token_file)

    events = [_wait_for_batches(events, wait)] if "urls" in what else [wait(one) for one in events]
    for one in events:
        print_event(one, output)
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
            if cdns.setdefault(name, state)["outcome"] == "done":
                cdns[name] = state
    return last | {"count": sum(event["count"] for event in events), "cdns": cdns}


def _read_urls(file: str) -> list[str]:
    """The paths in a file. Empty lines and those that begin with # are passed over.

    Raises:
        ConfigError: it cannot be read, has no path, or a line is no valid one.
    """
    urls = []
    for number, line in enumerate(read_text(file, "--urls").split("\n"), 1):
        if (url := line.strip()) and not url.startswith("#"):
            try:
                urls.append(Purge("url", url).value)
            except ConfigError as error:
                raise ConfigError(f"{file}, line {number}", error.problem, error.hint) from None
    if not urls:
        raise ConfigError("--urls", f"{file} has no path", "write one on each line, e.g. /live/v240/7.m4s")
    return urls


def _service_table(data: dict[str, Any]) -> ServiceTable:
    """The services in a node's response to /v1/services."""
    return ServiceTable(
        tuple(
            Service(name=one["name"], hosts=tuple(one["hosts"]), paths=tuple(one["paths"]))
            for one in data["services"]
        )
    )


def _purges_of_service(table: ServiceTable, name: str, what: dict[str, str]) -> list[dict[str, str]]:
    """The requests that purge objects of one service only.

    Args:
        table: all services.
        name: of the service.
        what: `url` or `prefix` with a path as viewers use it; empty: all objects.

    Raises:
        ConfigError: there is no such service, or it does not have the path.
    """
    if (service := table.named(name)) is None:
        known = ", ".join(one.name for one in table.services) or "none"
        raise ConfigError("--service", f"no service is called {name}", f"known are: {known}")
    if "tag" in what:
        raise ConfigError("--tag", "purges the objects of all services", "leave out --service")
    url = what.get("url", "")
    if url and table.of_path(service.scope + url) is service:
        return [{"url": service.scope + url}]
    prefixes = {} if url else service_prefixes(table, service, what.get("prefix", "/"))
    if not prefixes:
        paths = ", ".join(service.paths) or "those that no other service has"
        flag, path = ("--url", url) if url else ("--prefix", what["prefix"])
        raise ConfigError(flag, f"{path} is no path of {name}", f"its paths are: {paths}")
    values = [join_prefix(prefix, left_out) for prefix, left_out in prefixes.items()]
    if max(map(len, values)) > _VALUE_MAX:
        problem = f"too many other services have paths among those of {name}"
        raise ConfigError("--service", problem, "purge parts of it with --prefix, or give it hosts")
    return [{"prefix": value} for value in values]
