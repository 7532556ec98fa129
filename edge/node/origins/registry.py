"""Origins that operators add, drain or remove while the cluster runs."""

from collections.abc import Callable
from dataclasses import KW_ONLY, dataclass
from typing import Any

from edge.config.origins import OriginServer, parse_origins
from edge.decide.orders.origin_changes import ACTIONS, ORIGINS_MAX, OriginChange, change_origins, parse_url
from edge.decide.orders.table import ORIGIN_CHANGES
from edge.model import ConfigError
from edge.node.orders.events import DurableEvents
from edge.node.origins.streams import StreamMonitor
from edge.node.services import Services


@dataclass(eq=False, repr=False)
class OriginRegistry:
    """Creates, applies and lists the changes of origins."""

    events: DurableEvents  # has the changes
    services: Services  # the services whose origins change
    default: tuple[OriginServer, ...]  # the origins of section `cache`
    states: Callable[[], list[dict[str, Any]]]  # describes all origins, as `OriginMonitor.status`
    _: KW_ONLY
    streams: StreamMonitor  # knows which are stuck, moved or have a chosen origin

    def __post_init__(self) -> None:
        self.events.subscribe(ORIGIN_CHANGES, lambda _: self.services.refresh())

    def change(self, fields: dict[str, Any]) -> dict[str, Any]:
        """Validate an operator's request, and store it as a change that all nodes apply.

        `fields` has exactly one of the keys `add`, `drain`, `remove` and `reset`, whose value is the origin's URL.
        It may also have `service`, `priority` and `weight`.

        Raises:
            ConfigError: there is no such service or origin, the last origin in use would go, or there are too many.
            EventRejectedError: the event log is full.
        """
        [action] = [name for name in ACTIONS if name in fields]
        url = parse_url(fields[action])
        service = fields.get("service", "")
        configured = self._configured(service)
        changes = [change for change in self.events.orders(ORIGIN_CHANGES) if change.service == service]
        current = {origin.name: origin for origin in change_origins(configured, changes)}
        # Unlike `current`, this also has the configured origins that were removed, and the weights of drained ones.
        known = {origin.name: origin for origin in configured}
        known |= {change.server.url: change.server for change in changes if change.action in ("add", "drain")}
        owner = f"service {service}" if service else "section cache"
        if action != "add" and url not in known:
            raise ConfigError(
                action, f"{url} is not among them", f"the origins of {owner} are: {', '.join(known)}"
            )
        if action == "add" and url not in current and len(current) >= ORIGINS_MAX:
            raise ConfigError("add", f"{owner} has {len(current)} origins", "remove one first")
        in_use = [name for name, origin in current.items() if origin.weight]
        if action in ("drain", "remove") and in_use == [url]:
            raise ConfigError(action, f"{url} is the only origin of {owner}", "add another one first")
        before = known.get(url, OriginServer(url))
        priority = fields.get("priority", before.priority)
        server = OriginServer(url, priority, fields.get("weight", max(1, before.weight)))
        return self.events.create_change(ORIGIN_CHANGES, OriginChange(service, server, action))

    def status(self) -> dict[str, Any]:
        """All origins, the best of each service first: by health, priority, failed requests and latency."""
        changes = {
            (stored.service, stored.server.url): stored
            for stored in self.events.orders(ORIGIN_CHANGES)
            if stored.action != "reset"
        }
        listed = []
        for state in self.states():
            change = changes.get((state["service"], state["url"]))
            # `changed_at` names the node that has accepted the change. It is not a time.
            listed.append(state | {"changed_at": change.accepted_by if change else ""})
        return {
            "self": self.events.node_name,
            "origins": sorted(listed, key=_best_first),
            "streams": self.streams.status(),
            "chosen": self.streams.chosen(),
        }

    def has_effect(self, change: OriginChange) -> bool:
        """Whether a change still has an effect.

        A reset has none of its own, and a removal has one only while the origin is in the configuration.
        """
        try:
            configured = [server.name for server in self._configured(change.service)]
        except ConfigError:  # its service does not exist any more
            return False
        return change.server.url in configured if change.action == "remove" else change.action != "reset"

    def _configured(self, service: str) -> tuple[OriginServer, ...]:
        """The origins of a service without its changes.

        Raises:
            ConfigError: there is no such service.
        """
        table = self.services.configured
        if not service:
            return self.default
        if (found := table.named(service)) is None:
            known = ", ".join(service.name for service in table.services) or "none"
            raise ConfigError("service", f"no service is called {service!r}", f"known are: {known}")
        if found.origins:
            return parse_origins("", found.origins)
        # A service without origins of its own uses those of section `cache`, as operators have changed them.
        default_changes = [change for change in self.events.orders(ORIGIN_CHANGES) if not change.service]
        return change_origins(self.default, default_changes)


def _best_first(state: dict[str, Any]) -> tuple[Any, ...]:
    return (
        state["service"],
        state["weight"] == 0,
        not state["up"],
        state["priority"],
        round(state["error_ratio"], 1),
        state["latency_ms"] or 0.0,
        state["url"],
    )
