"""Origins that operators add, drain or remove while the cluster runs.

A change overrides the configuration until it is reset. Only the configuration can declare an origin to be a bucket of
an object store, so an added origin never gets signed requests.
"""

from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import Literal, NamedTuple, get_args

from edge.config.origins import OriginServer, parse_origins
from edge.config.services import ServiceTable
from edge.model import ConfigError

ORIGINS_MAX = 16  # of one service
Action = Literal["add", "drain", "remove", "reset"]
ACTIONS: tuple[Action, ...] = get_args(Action)


class OriginChange(NamedTuple):
    """The latest change of one origin."""

    service: str  # empty: section `cache`
    server: OriginServer  # without user and password
    action: Action  # "drain": weight 0, so it gets no requests, but is still checked; "reset": as configured
    accepted_by: str = ""  # name of the node that accepted it

    @property
    def used_server(self) -> OriginServer:
        """The origin as it is used."""
        return self.server if self.action == "add" else self.server._replace(weight=0)


def parse_url(url: str) -> str:
    """The valid URL of an origin, without a trailing slash.

    Raises:
        ConfigError: it is not valid, or has a password, which every node and `edge events` would show.
    """
    hint = "use http(s)://host:port"
    if "@" in url:
        raise ConfigError("url", "contains a user or a password, which all nodes would show", hint)
    if ";" in url:
        raise ConfigError("url", f"{url!r} contains options", hint)
    try:
        return parse_origins("", (url,))[0].url
    except ConfigError as error:
        raise ConfigError("url", error.problem, hint) from None


def change_origins(
    configured: Sequence[OriginServer], changes: Iterable[OriginChange]
) -> tuple[OriginServer, ...]:
    """The origins in use: the configured ones with the changes applied, and then the added ones.

    Origins beyond the first `ORIGINS_MAX` are silently left out. If the changes would leave no origin that takes
    requests (weight above 0), all of them are ignored.
    """
    by_url = {change.server.url: change for change in changes}
    changed = []
    for server in configured:
        change = by_url.pop(server.name, None)
        if change is None or change.action == "reset":
            changed.append(server)
        elif change.action != "remove":
            # A change has neither credentials nor a bucket, so those stay as configured.
            changed.append(change.used_server._replace(url=server.url, bucket=server.bucket))
    # The changes that are left are about origins that are not configured.
    added = [change for _, change in sorted(by_url.items()) if change.action in ("add", "drain")]
    changed += [change.used_server for change in added]
    changed = changed[:ORIGINS_MAX]
    return tuple(changed if any(server.weight for server in changed) else configured)


def change_table(
    table: ServiceTable, default: tuple[OriginServer, ...], changes: Iterable[OriginChange]
) -> ServiceTable:
    """The services with the origins in use. `table` and `default` (the origins of section `cache`) are as configured.

    A service that has no origins of its own uses those of section `cache`, with their changes. If it has changes of its
    own as well, they are applied on top, and the result becomes its own list.
    """
    by_service: dict[str, list[OriginChange]] = {}
    for change in changes:
        by_service.setdefault(change.service, []).append(change)
    if not by_service:
        return table
    default_used = change_origins(default, by_service.get("", ()))
    services = []
    for service in table.services:
        if service_changes := by_service.get(service.name):
            configured = parse_origins("", service.origins) if service.origins else default_used
            used = change_origins(configured, service_changes)
            if used != configured:
                service = replace(service, origins=tuple(map(_format, used)))  # noqa: PLW2901
        services.append(service)
    return ServiceTable(tuple(services), default_used if default_used != default else (), table.unsigned)


def _format(server: OriginServer) -> str:
    bucket = f";bucket={server.bucket}" if server.bucket else ""
    return f"{server.url};priority={server.priority};weight={server.weight}{bucket}"
