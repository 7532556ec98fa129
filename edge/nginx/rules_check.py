"""Finds out whether nginx runs, and whether it was configured by this version, and from the settings of this node."""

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
    """Compares nginx's `status` with `config`. Calls `on_event` for a lasting difference, an outage, and their ends."""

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
        self._requests: int | None = None  # nginx's count at its last answer; None before the first
        self._is_down = False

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
        self._check_outage(now)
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

    def _check_outage(self, now: float) -> None:
        """A restart between two questions shows only in a lower count of requests."""
        status = self._status
        if (
            self._requests is not None
            and not self._is_down
            and (not status.is_up or status.requests < self._requests)
        ):
            self._is_down = True
            text = f"nginx of {self._name} has stopped answering; the node takes no viewers meanwhile"
            self._on_event(UrgentEvent("nginx-status", self._name, text, now))
        if status.is_up:
            if self._is_down:
                self._on_event(GossipEvent("nginx-status", self._name, f"nginx of {self._name} is back", now))
            self._is_down = False
            self._requests = status.requests
