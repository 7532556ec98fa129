"""Finds out whether nginx was configured by this version, and from the settings of this node."""

import math
from collections.abc import Callable
from dataclasses import replace

from edge.config import Config
from edge.model import GossipEvent, UrgentEvent
from edge.nginx.config import digest_of_rules
from edge.nginx.rule_files import RuleFiles
from edge.nginx.status import StubStatus

WARN_AFTER_S = 30.0  # an operator restarts the node and reloads nginx one after the other
_OUTDATED = (
    "nginx has the rules of another version or of other settings than the node: run "
    "`systemctl reload edge-nginx` or `edge nginx --reload`; if the node has the older ones, restart it"
)


class RulesCheck:
    """Compares nginx's `status` with `config`, and calls `on_event` if a difference lasts, and when it ends."""

    def __init__(
        self, config: Config, status: StubStatus, files: RuleFiles, on_event: Callable[[GossipEvent], None]
    ) -> None:
        self._name = config.node.name
        self._status = status
        self._files = files
        self._on_event = on_event
        self._digest = digest_of_rules(config)
        # A node takes its settings file for a services file in any case; `edge nginx` only if it has services.
        self._digest_without_services = digest_of_rules(
            replace(config, cache=replace(config.cache, services_file=""))
        )
        self._warn_at = math.inf
        self._has_warned = False

    @property
    def problem(self) -> str:
        """Which rules of nginx are outdated, and what to do; empty if none are, or nginx does not answer."""
        status = self._status
        services = self._files.services
        if not status.is_up:
            return ""
        needs_no_services = not services.protection.table.services
        if status.rules != self._digest and not (
            needs_no_services and status.rules == self._digest_without_services
        ):
            return _OUTDATED
        if (status.services, status.secrets) != (services.version, self._files.secrets.version):
            return "nginx has not read the current services or keys: reload it if this lasts"
        return ""

    def update(self, now: float) -> None:
        """Report a change; `now` is monotonic, in seconds."""
        if problem := self.problem:
            self._warn_at = min(self._warn_at, now + WARN_AFTER_S)
            if now >= self._warn_at and not self._has_warned:
                self._has_warned = True
                self._on_event(UrgentEvent("nginx", self._name, f"{self._name}: {problem}", now))
        elif self._status.is_up:
            if self._has_warned:
                self._on_event(
                    GossipEvent("nginx", self._name, f"{self._name}: nginx has current rules", now)
                )
            self._warn_at = math.inf
            self._has_warned = False
