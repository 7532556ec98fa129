"""The timetable: scheduled events and announced paths, as one node knows them.

Before a scheduled event starts, all nodes fetch its paths and gossip faster. Its expected viewers are compared with
the capacity early enough that nodes can be added. An announced path is only fetched, once.

All times are those of the cluster's clock, so that nodes act together even if some of their clocks are wrong.

An event's paths are fetched in several prefetch rounds up to its start, because its stream may not exist yet at the
first one. An announcement has one round, at its time.
"""

import asyncio
import logging
import math
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from datetime import datetime
from functools import partial
from typing import Any

from edge.config import ScheduleConfig
from edge.config.load import suggestion
from edge.decide.orders import event_capacity
from edge.decide.orders.event_capacity import CapacityCheck, ClusterCapacity, cluster_capacity
from edge.decide.orders.schedule import (
    DELAY_MAX_S,
    EventPhase,
    ScheduledEvent,
    cluster_clock_offset_s,
    create_announcement,
)
from edge.decide.orders.table import ANNOUNCEMENTS, SCHEDULED_EVENTS, TTL_MAX_S, OrderType
from edge.http.copied_urls import without_secrets
from edge.http.keys import BadTargetError, normal_target
from edge.model import ConfigError, Durable, GossipEvent
from edge.net.tasks import wait_at_most
from edge.node.orders.events import DurableEvents, warn_unreadable
from edge.state.view import ClusterView

log = logging.getLogger(__name__)

SCHEDULED_MAX = 64  # events at a time
ANNOUNCED_MAX = 1024
UPDATE_EVERY_S = 0.5  # gossip stays fast for a second after each `speed_up_gossip`
_AHEAD_MAX_S = TTL_MAX_S - DELAY_MAX_S  # of an announcement, which nobody renews
_EXAMPLE = "use e.g. /live/main.m3u8;at=2026-11-21T14:00:00Z"


@dataclass(slots=True)
class _Entry:
    """An event or an announcement, and how far this node has come with it."""

    event: ScheduledEvent
    phase: EventPhase = EventPhase.WAITING
    prefetch_round: int = -1  # the last one that was due


class Schedule:
    """The timetable of one node. `configured` are the announcements in the setting `prewarm.events`.

    Raises:
        ConfigError: one of these is invalid.
    """

    def __init__(
        self,
        config: ScheduleConfig,
        configured: Sequence[str] = (),
        *,
        view: Callable[[], ClusterView],
        events: DurableEvents,
        wall: Callable[[], float],  # this node's clock, seconds since 1970
        speed_up_gossip: Callable[[], None],
        on_event: Callable[[GossipEvent], None],
    ) -> None:
        self._view = view
        self._events = events
        self._wall = wall
        self._speed_up_gossip = speed_up_gossip
        self._on_event = on_event
        self.config = config
        # How long before an event the first preparation begins: prefetching, or faster gossip ("tempo").
        self.lead_s = max(config.prewarm_lead_s, config.tempo_lead_s)
        announced = [
            _parse_entry(entry, f"prewarm.events[{index}]") for index, entry in enumerate(configured)
        ]
        self._entries = {event.name: _Entry(event) for event in announced}
        self._capacity: tuple[ClusterView, ClusterCapacity] | None = None  # cached, with its view
        self._changed = asyncio.Event()  # wakes `run` when an order has arrived
        self.dropped = {SCHEDULED_EVENTS: 0, ANNOUNCEMENTS: 0}  # orders that did not fit into the timetable
        for order_type in self.dropped:
            events.subscribe(order_type, partial(self._on_order, order_type))

    @property
    def events(self) -> list[ScheduledEvent]:
        """The scheduled events that are not over, the earliest first."""
        events = (entry.event for entry in self._entries.values() if not entry.event.is_announcement)
        return sorted(events, key=_by_time)

    def announcements(self) -> list[dict[str, Any]]:
        """The announced paths, the earliest first, for `/v1/prewarm`."""
        return [
            {
                "path": event.paths[0],
                "zone": event.only_zone,
                "at": (event.at_ms or 0) / 1000,
                "by": event.accepted_by,
                "begun": self._entries[event.name].prefetch_round >= 0,
            }
            for event in sorted(self._announced(), key=_by_time)
        ]

    def announce(self, fields: dict[str, Any]) -> dict[str, Any]:
        """Announce `path`, perhaps with `at` (seconds since 1970) and `zone`; `cancel` withdraws the announcement.

        Raises:
            ConfigError: the path is invalid, the time is too far away, no member is in the zone, or a
                cancellation is for another zone than the announcement.
            EventRejectedError: the event log is full.
        """
        now = self.wall_ms() / 1000
        zone = fields.get("zone", "")
        at = fields.get("at", now)
        if not -DELAY_MAX_S <= at - now <= _AHEAD_MAX_S:
            hint = f"use seconds since 1970, at most {_AHEAD_MAX_S // 86_400} days ahead"
            raise ConfigError("at", f"{at!r} is out of range", hint)
        path = self._events.target_of(fields["path"], "path")
        is_cancelled = fields.get("cancel", False)
        announcement = create_announcement(path, zone, None if is_cancelled else int(1000 * at))
        self._check_zone(zone)
        announced_zones = {known.only_zone for known in self._announced() if path in known.paths}
        # A cancellation withdraws only the announcement for the same zone. For another zone it would have no effect.
        if is_cancelled and announced_zones and zone not in announced_zones:
            other_zone = min(announced_zones)
            where = f"zone {other_zone}" if other_zone else "all zones"
            raise ConfigError("zone", f"{path} is announced for {where}", "cancel it for the same")
        ttl_s = int(max(0, at - now)) + DELAY_MAX_S
        event = self._events.create(ANNOUNCEMENTS, announcement, ttl_s)
        return event | {"path": path, "zone": zone, "at": None if is_cancelled else at}

    def has_room_for(self, event: ScheduledEvent) -> bool:
        """Whether one more entry of its kind fits into the timetable."""
        if event.is_announcement:
            return len(self._announced()) < ANNOUNCED_MAX
        return len(self.events) < SCHEDULED_MAX

    def wall_ms(self) -> int:
        """The cluster's clock, milliseconds since 1970."""
        return int(1000 * (self._wall() + cluster_clock_offset_s(self._view())))

    def is_far(self, event: ScheduledEvent) -> bool:
        """Whether an event ends so late that its durable event may expire before, and has to be renewed."""
        return event.at_ms is not None and event.ends_ms - self.wall_ms() > 1000 * TTL_MAX_S / 2

    def capacity(self) -> ClusterCapacity:
        """Viewers that the live nodes can serve."""
        view = self._view()
        if self._capacity is None or self._capacity[0] is not view:
            self._capacity = (view, cluster_capacity(view, self.config.safe_load))
        return self._capacity[1]

    def needed_viewers(self, event: ScheduledEvent) -> int:
        """Viewers for whom an event needs capacity."""
        return event_capacity.needed_viewers(event, self.config.scale_up_minutes)

    def near(self, lead_s: float) -> list[ScheduledEvent]:
        """The events that are running, or begin within `lead_s`."""
        wall_ms = self.wall_ms()
        return [
            event
            for event in self.events
            if event.phase(wall_ms, lead_s) in (EventPhase.PREPARING, EventPhase.RUNNING)
        ]

    def demand(self) -> tuple[int, dict[str, CapacityCheck]]:
        """Viewers for whom current and upcoming events need capacity: in total, and checked by zone."""
        config = self.config
        near = self.near(config.capacity_lead_s)
        zones = event_capacity.check_zones(near, self.capacity(), config.scale_up_minutes, config.safe_load)
        return sum(self.needed_viewers(event) for event in near), zones

    def growth_per_s(self) -> float:
        """The viewers that running events expect to gain each second; 0 once the cluster has their peaks."""
        if not (running := self.near(0)):
            return 0.0
        viewers = sum(node.viewers for node in self._view().alive)
        is_below_peak = viewers < sum(event.peak for event in running)
        return sum(event.growth_per_minute for event in running) / 60 if is_below_peak else 0.0

    def paths(self) -> set[str]:
        """All paths that this node may have to fetch."""
        zones = ("", self._view().own_zone)
        events = (entry.event for entry in self._entries.values() if entry.event.only_zone in zones)
        return {path for event in events for path in event.paths}

    def due(self) -> list[str]:
        """Paths that this node should fetch now. Each is returned once in each prefetch round."""
        wall_ms = self.wall_ms()
        paths = dict[str, None]()
        for entry in self._entries.values():
            event = entry.event
            due_round = event.prefetch_round(wall_ms, self.config.prewarm_lead_s)
            if event.phase(wall_ms, 0) is EventPhase.OVER or due_round <= entry.prefetch_round:
                continue
            entry.prefetch_round = due_round
            if not event_capacity.expects_viewers(event, self.capacity(), self._view().own_zone):
                continue
            paths |= dict.fromkeys(event.paths)
            if event.is_announcement:
                by = event.accepted_by or "the settings"
                log.info("prewarming %s, announced by %s", without_secrets(event.paths[0]), by)
        return list(paths)

    def next_s(self) -> float:
        """Seconds until the next prefetch round of any entry; infinite if there is none."""
        wall_ms = self.wall_ms()
        lead_s = self.config.prewarm_lead_s
        waits = []
        for entry in self._entries.values():
            event = entry.event
            last_round = event.prefetch_round(event.at_ms or 0, lead_s)
            if event.paths and entry.prefetch_round < last_round and wall_ms < event.ends_ms:
                next_ms = event.prefetch_round_ms(entry.prefetch_round + 1, lead_s)
                waits.append(max(0, next_ms - wall_ms) / 1000)
        return min(waits, default=math.inf)

    def budget_factor(self) -> float:
        """Factor for this node's prewarm budget, by the viewers that upcoming events expect in its zone."""
        wall_ms = self.wall_ms()
        lead_s = self.config.prewarm_lead_s
        upcoming = [event for event in self.events if event.phase(wall_ms, lead_s) is EventPhase.PREPARING]
        if not upcoming:
            return 1.0
        return event_capacity.budget_factor(upcoming, self.capacity(), self._view().own_zone)

    async def run(self) -> None:
        """Call `update` in time for each phase of each event, until cancelled."""
        while True:
            pause_s = self.update()
            await wait_at_most(pause_s, self._changed.wait())
            self._changed.clear()

    def update(self) -> float:
        """Report new phases, forget what is over, and speed up gossip near events.

        Return the seconds until the next call is due: at the next change of a phase, or after `UPDATE_EVERY_S`.
        """
        wall_ms = self.wall_ms()
        pause_s = UPDATE_EVERY_S
        for event in self.events:
            entry = self._entries[event.name]
            phase = event.phase(wall_ms, self.lead_s)
            if phase is not entry.phase:
                entry.phase = phase
                self._report_phase(event, phase, wall_ms)
            start_ms = event.at_ms or 0
            phase_changes_ms = (start_ms - int(1000 * self.lead_s), start_ms, event.ends_ms)
            for at_ms in phase_changes_ms:
                if at_ms > wall_ms:
                    pause_s = min(pause_s, (at_ms - wall_ms) / 1000)
        self._entries = {
            name: entry for name, entry in self._entries.items() if wall_ms < entry.event.ends_ms
        }
        if self.near(self.config.tempo_lead_s):
            self._speed_up_gossip()
        return pause_s

    def _check_zone(self, zone: str) -> None:
        """Refuse a zone without members, which is probably a typing error."""
        zones = sorted({node.member.zone for node in self._view().nodes})
        if zone and zone not in zones:
            hint = suggestion(zone, zones, "`edge members` lists the zones")
            raise ConfigError("zone", f"no member is in {zone}", hint)

    def _announced(self) -> list[ScheduledEvent]:
        return [entry.event for entry in self._entries.values() if entry.event.is_announcement]

    def _on_order(self, order_type: OrderType[ScheduledEvent], durable: Durable) -> None:
        """Enter, change or withdraw an entry. Its prefetch rounds begin again if it has a new time or new paths.

        A new entry that does not fit into the timetable is only counted in `dropped`.
        """
        event = order_type.read(durable)
        if event is None:
            warn_unreadable("announcement" if order_type is ANNOUNCEMENTS else "scheduled event", durable)
            return
        entry = self._entries.get(event.name)
        if event.at_ms is None:  # withdrawn
            self._entries.pop(event.name, None)
            if entry and not event.is_announcement:
                self._report(f"{event.name} was withdrawn by {event.accepted_by}")
        elif entry and (entry.event.at_ms, entry.event.paths) == (event.at_ms, event.paths):
            entry.event = event
        elif entry or self.has_room_for(event):
            self._entries[event.name] = _Entry(event)
        else:
            self.dropped[order_type] += 1
        self._changed.set()

    def _report_phase(self, event: ScheduledEvent, phase: EventPhase, wall_ms: int) -> None:
        text = {
            EventPhase.WAITING: "waits",
            EventPhase.PREPARING: f"begins in {event.seconds_until(wall_ms):.0f} s: the cluster prepares",
            EventPhase.RUNNING: "begins",
            EventPhase.OVER: "is over",
        }[phase]
        self._report(f"{event.name} {text}")

    def _report(self, text: str) -> None:
        self._on_event(GossipEvent("schedule", self._view().self_name, text, time.monotonic()))


def _by_time(event: ScheduledEvent) -> tuple[int, str]:
    return event.at_ms or 0, event.name


def _parse_entry(entry: str, field: str) -> ScheduledEvent:
    """Parse an entry of `prewarm.events`: a path, perhaps followed by `;at=` and an ISO 8601 time (default: now)."""
    path, _, option = (part.strip() for part in entry.partition(";"))
    name, _, text = option.partition("=")
    try:
        at = datetime.fromisoformat(text) if option else datetime.now().astimezone()
    except ValueError:
        raise ConfigError(field, f"{text!r} is not a time", _EXAMPLE) from None
    if (option and name != "at") or at.tzinfo is None:
        raise ConfigError(field, f"{option!r} is not a time with a time zone", _EXAMPLE)
    try:
        target = normal_target(path)
    except BadTargetError as error:
        raise ConfigError(field, f"{path!r}: {error}", _EXAMPLE) from None
    return create_announcement(target, "", int(1000 * at.timestamp()))
