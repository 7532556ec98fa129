"""Keeps the choice of zones current, for the name server and for sessions that DNS has led to this node."""

import math
import time
from collections.abc import Callable, Iterable
from dataclasses import dataclass

from edge.config import Config
from edge.decide.orders.event_capacity import expected_viewers
from edge.decide.orders.schedule import ScheduledEvent
from edge.decide.routing.zone_choice import ZoneChoice, sum_zones
from edge.state.view import VIEW_AGE_S, ClusterView

_VIEW_AGES = 4  # for so many a choice is used: 0.2 s, and longer in large clusters


@dataclass(eq=False, repr=False)
class CurrentZones:
    """The zones as this node knows them; none without `dns.domain`."""

    config: Config
    view: Callable[[], ClusterView]  # the current state of the cluster
    near_events: Callable[[], Iterable[ScheduledEvent]]  # those that are running or about to begin

    def __post_init__(self) -> None:
        self._is_enabled = bool(self.config.dns.domain)
        self._choice = ZoneChoice(())
        self._refreshed_at = -math.inf
        self.max_age_s = _VIEW_AGES * VIEW_AGE_S

    def choice(self) -> ZoneChoice:
        """A choice that is at most `max_age_s` old."""
        is_due = self._is_enabled and time.monotonic() >= self._refreshed_at + self.max_age_s
        return self.refresh() if is_due else self._choice

    def refresh(self) -> ZoneChoice:
        """The choice for the current view. If all nodes for viewers are forgotten, the last one stays."""
        view = self.view()
        self._refreshed_at = time.monotonic()
        self.max_age_s = _VIEW_AGES * view.max_age_s
        if zones := sum_zones(view, self.config.full_load, expected_viewers(self.near_events(), view)):
            self._choice = ZoneChoice(zones)
        return self._choice
