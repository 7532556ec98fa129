"""Other CDNs that operators add, drain or remove while the cluster runs."""

import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from edge.config.cdns import CDNS_MAX
from edge.config.protection import Protection
from edge.decide.orders.cdn_changes import SETTINGS, CdnChange, is_drained
from edge.decide.orders.origin_changes import ACTIONS
from edge.decide.orders.table import CDN_CHANGES
from edge.decide.routing.cdns import CdnState
from edge.model import ConfigError
from edge.node.cdns import Cdns
from edge.node.orders.events import DurableEvents


@dataclass(eq=False, repr=False)
class CdnRegistry:
    """Creates, applies and lists the changes of other CDNs."""

    events: DurableEvents  # has the changes
    cdns: Cdns
    protection: Callable[[], Protection]  # says which services need tokens

    def __post_init__(self) -> None:
        self.events.subscribe(CDN_CHANGES, lambda _: self.cdns.refresh())

    def change(self, fields: dict[str, Any]) -> dict[str, Any]:
        """Tell all nodes to add, drain, remove or reset a CDN, and return the description of that event.

        `fields` has one of these four actions as a key, with the CDN's name as its value, and perhaps settings.

        Raises:
            ConfigError: there is no such CDN, or a setting is invalid.
            EventRejectedError: the event log is full.
        """
        [action] = [name for name in ACTIONS if name in fields]
        name = fields[action]
        configured = {cdn.name: cdn for cdn in self.cdns.configured}
        earlier = {
            stored.name: stored
            for stored in self.events.orders(CDN_CHANGES)
            if stored.action in ("add", "drain")
        }
        known = configured | earlier
        if action != "add" and name not in known:
            names = ", ".join(known) or "none"
            raise ConfigError(action, f"no CDN is called {name!r}", f"known are: {names}")
        if action == "add" and name not in known and len(known) >= CDNS_MAX:
            raise ConfigError("add", f"there are {CDNS_MAX} CDNs", "remove one first")
        # The new change replaces the earlier one, so it has to repeat those settings.
        settings = dict(earlier[name].settings) if name in earlier and action in ("add", "drain") else {}
        settings |= {key: fields[key] for key in SETTINGS if key in fields}
        change = CdnChange(name, action, settings)
        change.apply(configured.get(name))  # only to check the settings
        return self.events.create_change(CDN_CHANGES, change)

    def status(self) -> dict[str, Any]:
        """All CDNs as this node sees them, those that get viewers first.

        The field `changed_at` is not a time. It names the node that has accepted the CDN's last change.
        """
        changed_by = {
            change.name: change.accepted_by
            for change in self.events.orders(CDN_CHANGES)
            if change.action != "reset"
        }
        states = sorted(
            self.cdns.selector.states, key=lambda state: (is_drained(state.cdn), not state.healthy)
        )
        listed = []
        for state in states:
            warning = self.protection().cdn_warning(state.cdn)
            accepted_by = changed_by.get(state.cdn.name, "")
            listed.append(_state_json(state) | {"changed_at": accepted_by, "warning": warning})
        return {"self": self.events.node_name, "cdns": listed}

    def has_effect(self, change: CdnChange) -> bool:
        """Whether a change still has an effect."""
        configured = [cdn.name for cdn in self.cdns.configured]
        return change.name in configured if change.action == "remove" else change.action != "reset"


def _state_json(state: CdnState) -> dict[str, Any]:
    cdn = state.cdn
    return {
        "name": cdn.name,
        "url": cdn.url,
        "role": cdn.role,
        "percent": cdn.percent,
        "max_mbps": cdn.max_mbps,
        "services": list(cdn.services),
        "drained": is_drained(cdn),
        "up": state.healthy,
        "player_kbps": state.reports.median_kbps(time.monotonic()),
        "viewers": state.viewers(time.monotonic()),
        "sent": sum(state.sent.values()),
        "refused": state.missed["full"],
        "checks": state.checks,
        "checks_failed": state.checks_failed,
    }
