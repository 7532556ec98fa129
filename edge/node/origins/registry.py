"""Origins that operators add, drain or remove while the cluster runs."""

from collections.abc import Callable
from typing import Any

from edge.config.origins import OriginServer, parse_origins
from edge.decide.orders.origin_changes import (
    KEY_PREFIX,
    ORIGINS_MAX,
    OriginChange,
    change_origins,
    parse_change,
    parse_url,
)
from edge.gossip import GossipNode
from edge.model import ConfigError, EventKind
from edge.node.orders.events import DurableEvents
from edge.node.orders.operator_changes import ACTIONS, OperatorChanges
from edge.node.origins.streams import StreamMonitor
from edge.node.services import Services


class OriginRegistry:
    """Creates, applies and lists the changes of origins.

    Args:
        node: stores and distributes the events.
        events: creates them, and reports new ones.
        services: the services whose origins change.
        default: the origins of section `cache`.
        states: describes all origins, as `OriginMonitor.status`.
        streams: knows which are stuck, moved or have a chosen origin.
    """

    def __init__(
        self,
        node: GossipNode,
        events: DurableEvents,
        services: Services,
        default: tuple[OriginServer, ...],
        states: Callable[[], list[dict[str, Any]]],
        *,
        streams: StreamMonitor,
    ) -> None:
        self.changes = OperatorChanges(node, events, parse_change, self._lasts)
        self._name = node.member.name
        self._services = services
        self._default = default
        self._states = states
        self.streams = streams
        events.subscribe(EventKind.OVERRIDE, KEY_PREFIX, lambda _: services.refresh())

    def change(self, fields: dict[str, Any]) -> dict[str, Any]:
        """Create a change from one of `add`, `drain`, `remove` and `reset`, which is a URL, and from other fields.

        Raises:
            ConfigError: there is no such service or origin, or it is the only one.
            EventRejectedError: the event log is full.
        """
        [action] = [name for name in ACTIONS if name in fields]
        url = parse_url(fields[action])
        service = fields.get("service", "")
        configured = self._configured(service)
        changes = [change for change in self.changes.all() if change.service == service]
        listed = {origin.name: origin for origin in change_origins(configured, changes)}
        stored = [change for change in changes if change.action in ("add", "drain")]
        known = {origin.name: origin for origin in configured} | {
            change.server.url: change.server for change in stored
        }
        if action != "add" and url not in known:
            hint = f"the origins of {_describe(service)} are: {', '.join(known)}"
            raise ConfigError(action, f"{url} is not among them", hint)
        if action == "add" and url not in listed and len(listed) >= ORIGINS_MAX:
            raise ConfigError("add", f"{_describe(service)} has {len(listed)} origins", "remove one first")
        if action in ("drain", "remove") and [name for name, origin in listed.items() if origin.weight] == [
            url
        ]:
            raise ConfigError(
                action, f"{url} is the only origin of {_describe(service)}", "add another one first"
            )
        _, priority, weight, _ = known.get(url, OriginServer(url))
        server = OriginServer(url, fields.get("priority", priority), fields.get("weight", max(1, weight)))
        return self.changes.add(OriginChange(service, server, action))

    def status(self) -> dict[str, Any]:
        """All origins, the best of each service first: by health, priority, failed requests and latency."""
        changes = {
            (stored.service, stored.server.url): stored
            for stored in self.changes.all()
            if stored.action != "reset"
        }
        listed = []
        for state in self._states():
            change = changes.get((state["service"], state["url"]))
            listed.append(state | {"changed_at": change.accepted_by if change else ""})
        return {
            "self": self._name,
            "origins": sorted(listed, key=_order),
            "streams": self.streams.status(),
            "chosen": self.streams.chosen(),
        }

    def _configured(self, service: str) -> tuple[OriginServer, ...]:
        """The origins of a service without its changes.

        Raises:
            ConfigError: there is no such service.
        """
        table = self._services.configured
        if not service:
            return self._default
        if (found := table.named(service)) is None:
            known = ", ".join(service.name for service in table.services) or "none"
            raise ConfigError("service", f"no service is called {service!r}", f"known are: {known}")
        if found.origins:
            return parse_origins("", found.origins)
        return change_origins(self._default, [change for change in self.changes.all() if not change.service])

    def _lasts(self, change: OriginChange) -> bool:
        """Whether a change still has an effect."""
        try:
            configured = [server.name for server in self._configured(change.service)]
        except ConfigError:  # its service does not exist any more
            return False
        return change.action in ("add", "drain") or (
            change.action == "remove" and change.server.url in configured
        )


def _order(state: dict[str, Any]) -> tuple[Any, ...]:
    latency_ms = state["latency_ms"]
    return (
        state["service"],
        state["weight"] == 0,
        not state["up"],
        state["priority"],
        round(state["error_ratio"], 1),
        latency_ms if latency_ms is not None else 0.0,
        state["url"],
    )


def _describe(service: str) -> str:
    return f"service {service}" if service else "section cache"
