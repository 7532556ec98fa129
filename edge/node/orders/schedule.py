"""Scheduled events: before one starts, all nodes fetch its paths and gossip faster, at the same time.

Operators schedule events as durable events. The expected viewers are compared with the capacity of the live nodes early
enough that nodes can be added.
"""

import asyncio
import logging
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass

from edge.config import ScheduleConfig
from edge.decide.orders import event_capacity as capacities
from edge.decide.orders.announced import cluster_clock_offset_s
from edge.decide.orders.event_capacity import Capacity, CapacityCheck, cluster_capacity
from edge.decide.orders.schedule import KEY_PREFIX, Phase, ScheduledEvent, parse_event
from edge.model import Durable, EventKind, GossipEvent
from edge.node.orders.events import TTL_MAX_S, DurableEvents
from edge.state.view import ClusterView

log = logging.getLogger(__name__)

SCHEDULED_MAX = 64  # events at a time
UPDATE_EVERY_S = 0.5  # gossip stays fast for a second after each `speed_up_gossip`


@dataclass(slots=True)
class _Entry:
    """An event, and how far this node has come with it."""

    event: ScheduledEvent
    phase: Phase = Phase.WAITING
    prefetch_round: int = -1  # the last one that was due


class Schedule:
    """The scheduled events that one node knows.

    Args:
        config: when preparations begin, and how capacity is calculated.
    """

    def __init__(
        self,
        config: ScheduleConfig,
        *,
        view: Callable[[], ClusterView],
        events: DurableEvents,
        wall: Callable[[], float],  # this node's clock, seconds since 1970
        speed_up_gossip: Callable[[], None],
        on_event: Callable[[GossipEvent], None],
    ) -> None:
        self._view = view
        self._wall = wall
        self._speed_up_gossip = speed_up_gossip
        self._on_event = on_event
        self.config = config
        self.lead_s = max(config.prewarm_lead_s, config.tempo_lead_s)
        self._entries: dict[str, _Entry] = {}  # by name of the event
        self._capacity: tuple[ClusterView, Capacity] | None = None  # for the last view
        self._changed = asyncio.Event()
        self.dropped = 0  # because there were `SCHEDULED_MAX`
        events.subscribe(EventKind.SCHEDULE, KEY_PREFIX, self._on_durable_event)

    @property
    def is_full(self) -> bool:
        """Whether no further event can be scheduled."""
        return len(self._entries) >= SCHEDULED_MAX

    @property
    def events(self) -> list[ScheduledEvent]:
        """All events that are not over, the earliest first."""
        events = (entry.event for entry in self._entries.values())
        return sorted(events, key=lambda event: (event.at_ms or 0, event.name))

    def wall_ms(self) -> int:
        """The cluster's clock, milliseconds since 1970."""
        return int(1000 * (self._wall() + cluster_clock_offset_s(self._view())))

    def is_far(self, event: ScheduledEvent) -> bool:
        """Whether an event ends so late that its durable event may expire before, and has to be renewed."""
        return event.at_ms is not None and event.ends_ms - self.wall_ms() > 1000 * TTL_MAX_S / 2

    def capacity(self) -> Capacity:
        """Viewers that the live nodes can serve."""
        view = self._view()
        if self._capacity is None or self._capacity[0] is not view:
            self._capacity = (view, cluster_capacity(view, self.config.safe_load))
        return self._capacity[1]

    def needed_streams(self, event: ScheduledEvent) -> int:
        """Viewers for whom an event needs capacity."""
        return capacities.needed_streams(event, self.config.scale_up_minutes)

    def near(self, lead_s: float) -> list[ScheduledEvent]:
        """The events that are running, or begin within `lead_s`."""
        wall_ms = self.wall_ms()
        return [
            event for event in self.events if event.phase(wall_ms, lead_s) in (Phase.PREPARING, Phase.RUNNING)
        ]

    def demand(self) -> tuple[int, dict[str, CapacityCheck]]:
        """Viewers for whom current and upcoming events need capacity: in total, and checked by zone."""
        near = self.near(self.config.capacity_lead_s)
        zones = capacities.check_zones(
            near, self.capacity(), self.config.scale_up_minutes, self.config.safe_load
        )
        return sum(self.needed_streams(event) for event in near), zones

    def growth_per_s(self) -> float:
        """The viewers that running events expect to gain each second; 0 once the cluster has their peaks."""
        if not (running := self.near(0)):
            return 0.0
        viewers = sum(node.load.value.streams for node in self._view().alive if node.load)
        is_below_peak = viewers < sum(event.peak for event in running)
        return sum(event.growth_per_minute for event in running) / 60 if is_below_peak else 0.0

    def due(self) -> list[str]:
        """Paths that this node should fetch now; those of an event are returned once in each prefetch round."""
        wall_ms = self.wall_ms()
        capacity = self.capacity()
        paths = dict[str, None]()
        for entry in self._entries.values():
            event = entry.event
            number = event.prefetch_round(wall_ms, self.config.prewarm_lead_s)
            if event.phase(wall_ms, 0) is Phase.OVER or number <= entry.prefetch_round:
                continue
            entry.prefetch_round = number
            if capacities.zone_shares(event, capacity).get(self._zone(), 1.0) > 0:
                paths |= dict.fromkeys(event.paths)
        return list(paths)

    def next_s(self) -> float | None:
        """Seconds until the next prefetch round of any event; None if there is none."""
        wall_ms = self.wall_ms()
        lead_s = self.config.prewarm_lead_s
        waits = []
        for entry in self._entries.values():
            last_round = entry.event.prefetch_round(entry.event.at_ms or 0, lead_s)
            if entry.event.paths and entry.prefetch_round < last_round:
                next_ms = entry.event.prefetch_round_ms(entry.prefetch_round + 1, lead_s)
                waits.append(max(0, next_ms - wall_ms) / 1000)
        return min(waits, default=None)

    def budget_factor(self) -> float:
        """Factor for this node's prewarm budget, by the viewers that upcoming events expect in its zone."""
        wall_ms = self.wall_ms()
        lead_s = self.config.prewarm_lead_s
        upcoming = [event for event in self.events if event.phase(wall_ms, lead_s) is Phase.PREPARING]
        return capacities.budget_factor(upcoming, self.capacity(), self._zone()) if upcoming else 1.0

    async def run(self) -> None:
        """Call `update` in time for each phase of each event, until cancelled."""
        while True:
            pause_s = self.update()
            with suppress(TimeoutError):
                async with asyncio.timeout(pause_s):
                    await self._changed.wait()
                    self._changed.clear()

    def update(self) -> float:
        """Report new phases of events and speed up gossip near them; returns seconds until the next call."""
        wall_ms = self.wall_ms()
        pause_s = UPDATE_EVERY_S
        is_near = False
        for name, entry in list(self._entries.items()):
            event = entry.event
            phase = entry.event.phase(wall_ms, self.lead_s)
            if phase is not entry.phase:
                entry.phase = phase
                self._report_phase(event, phase, wall_ms)
            if phase is Phase.OVER:
                del self._entries[name]
                continue
            is_near |= event.phase(wall_ms, self.config.tempo_lead_s) in (Phase.PREPARING, Phase.RUNNING)
            for at_ms in ((event.at_ms or 0) - int(1000 * self.lead_s), event.at_ms or 0, event.ends_ms):
                if at_ms > wall_ms:
                    pause_s = min(pause_s, (at_ms - wall_ms) / 1000)
        if is_near:
            self._speed_up_gossip()
        return pause_s

    def _on_durable_event(self, durable: Durable) -> None:
        """Store a scheduled event; it replaces an earlier one of the same name."""
        event = parse_event(durable)
        if event is None:
            log.warning(
                "scheduled event %s by %s is ignored; it may need a newer version: %s",
                *(durable.key, durable.origin, durable.body),
            )
        elif event.at_ms is None:
            if self._entries.pop(event.name, None):
                self._report(f"{event.name} was withdrawn by {event.accepted_by}")
        elif event.name in self._entries or not self.is_full:
            entry = self._entries.get(event.name)
            if entry and (entry.event.at_ms, entry.event.paths) == (event.at_ms, event.paths):
                entry.event = event
            else:
                self._entries[event.name] = _Entry(event)
        else:
            self.dropped += 1
        self._changed.set()

    def _report_phase(self, event: ScheduledEvent, phase: Phase, wall_ms: int) -> None:
        text = {
            Phase.WAITING: "waits",
            Phase.PREPARING: f"begins in {event.seconds_until(wall_ms):.0f} s: the cluster prepares",
            Phase.RUNNING: "begins",
            Phase.OVER: "is over",
        }[phase]
        self._report(f"{event.name} {text}")

    def _report(self, text: str) -> None:
        self._on_event(GossipEvent("schedule", self._view().self_name, text, time.monotonic()))

    def _zone(self) -> str:
        view = self._view()
        node = view.node(view.self_name)
        return node.member.zone if node else ""
