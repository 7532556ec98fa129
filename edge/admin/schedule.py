"""`/v1/schedule`: planned events, and whether the cluster has the capacity for them."""

from collections.abc import Callable
from dataclasses import asdict, dataclass
from typing import Any

from edge.config.load import suggestion
from edge.decide.orders import event_capacity as capacity
from edge.decide.orders.event_capacity import CapacityCheck
from edge.decide.orders.schedule import (
    DELAY_MAX_S,
    DURATION_DEFAULT_S,
    GROWTH_SHARE_DEFAULT,
    ScheduledEvent,
    cluster_clock_offset_s,
    validate_event,
)
from edge.decide.orders.table import SCHEDULED_EVENTS, TTL_MAX_S
from edge.decide.overload.summary import summarize_bandwidth
from edge.http.keys import BadTargetError, normal_target
from edge.model import BODY_MAX_BYTES, ConfigError
from edge.node.orders.events import DurableEvents
from edge.node.orders.schedule import SCHEDULED_MAX, Schedule
from edge.state.view import ClusterView

AHEAD_MAX_DAYS = 366


@dataclass(eq=False, repr=False)
class ScheduleApi:
    """Shows and changes the schedule."""

    schedule: Schedule  # of this node
    events: DurableEvents  # sends changes to the other nodes
    view: Callable[[], ClusterView]  # the current state of the cluster

    def add(self, fields: dict[str, Any]) -> dict[str, Any]:
        """Schedule or change an event by the validated fields of a `ScheduleRequest`.

        Raises:
            ConfigError: the event cannot be scheduled.
            EventRejectedError: the event log is full.
        """
        event = _event_of(fields)
        _, body = SCHEDULED_EVENTS.write(event)
        if len(body) > BODY_MAX_BYTES:
            hint = "name fewer paths or zones; a multivariant playlist is enough for all its renditions"
            raise ConfigError("event", f"has {len(body)} bytes of at most {BODY_MAX_BYTES}", hint)
        self._check_zones(event)
        now_s = self.schedule.wall_ms() / 1000
        ends_s = event.ends_ms / 1000
        if ends_s <= now_s:
            raise ConfigError("at", "the event is already over", "use a time in the future")
        if ends_s - now_s > AHEAD_MAX_DAYS * 86_400:
            raise ConfigError("at", "is too far ahead", f"an event must end within {AHEAD_MAX_DAYS} days")
        ttl_s = min(TTL_MAX_S, int(ends_s - now_s) + DELAY_MAX_S)  # renewed if that is too short
        names = [planned.name for planned in self.schedule.events]
        if event.name not in names and not self.schedule.has_room_for(event):
            raise ConfigError("name", f"there are {SCHEDULED_MAX} events already", "remove one first")
        created = self.events.create(SCHEDULED_EVENTS, event, ttl_s)
        return created | self._event_json(event) | self._capacity_json(event)

    def remove(self, fields: dict[str, Any]) -> dict[str, Any]:
        """Remove the event with the name in `fields`.

        Raises:
            ConfigError: there is no such event.
            EventRejectedError: the event log is full.
        """
        name = fields["name"]
        names = [event.name for event in self.schedule.events]
        if name not in names:
            hint = suggestion(name, names, "`edge schedule list` lists them")
            raise ConfigError("name", f"no event is called {name!r}", hint)
        created = self.events.create(SCHEDULED_EVENTS, ScheduledEvent(name, None), DELAY_MAX_S)
        return created | {"name": name, "at": None}

    def status(self) -> dict[str, Any]:
        """All events, and the capacity for them."""
        view = self.view()
        available = self.schedule.capacity()
        reached = {event["key"]: event["reached"] for event in self.events.events_json()}
        return {
            "self": view.self_name,
            "clock_ahead_s": round(cluster_clock_offset_s(view), 4),
            "nodes": available.nodes,
            "capacity": available.total,
            "safe_capacity": available.safe,
            "bandwidth": summarize_bandwidth(view)._asdict(),
            "safe_load": self.schedule.config.safe_load,
            "scale_up_minutes": self.schedule.config.scale_up_minutes,
            "events": [
                self._event_json(event)
                | self._capacity_json(event)
                | {"reached": reached.get(SCHEDULED_EVENTS.key_of(event), [])}
                for event in self.schedule.events
            ],
        }

    def _event_json(self, event: ScheduledEvent) -> dict[str, Any]:
        wall_ms = self.schedule.wall_ms()
        return {
            "name": event.name,
            "at": (event.at_ms or 0) / 1000,
            "in_s": round(event.seconds_until(wall_ms), 3),
            "phase": event.phase(wall_ms, self.schedule.lead_s).value,
            "expected_peak": event.peak,
            "growth_per_minute": event.growth_per_minute,
            "duration_s": event.duration_s,
            "paths": list(event.paths),
            "by": event.accepted_by or self.view().self_name,
        }

    def _capacity_json(self, event: ScheduledEvent) -> dict[str, Any]:
        """Whether there is capacity for an event together with all that overlap it."""
        available = self.schedule.capacity()
        config = self.schedule.config
        overlapping = [
            other
            for other in self.schedule.events
            if other.name != event.name
            and (other.at_ms or 0) < event.ends_ms
            and (event.at_ms or 0) < other.ends_ms
        ]
        together = [event, *overlapping]
        needed = sum(self.schedule.needed_viewers(concurrent) for concurrent in together)
        peak = sum(concurrent.peak for concurrent in together)
        zones = capacity.check_zones(together, available, config.scale_up_minutes, config.safe_load)
        shares = capacity.zone_shares(event, available)
        return {
            "needed": self.schedule.needed_viewers(event),
            "beside": [other.name for other in overlapping],
            "verdict": _check_json(capacity.check_capacity(needed, available, config.safe_load)),
            "bitrate": asdict(capacity.check_bitrate(peak, self.view())),
            "balancers": capacity.describe_balancers(event, self.view(), available),
            "zones": {
                zone: _check_json(check) | {"share": round(shares.get(zone, 0.0), 4)}
                for zone, check in zones.items()
                if event.zones
            },
        }

    def _check_zones(self, event: ScheduledEvent) -> None:
        known = sorted({node.member.zone for node in self.view().nodes if node.member.zone})
        for zone in event.zones:
            if zone not in known:
                hint = suggestion(zone, known, "`edge members` lists them")
                raise ConfigError("zones", f"no member is in {zone}", hint)


def _event_of(fields: dict[str, Any]) -> ScheduledEvent:
    peak = fields["expected_peak"]
    at_s = min(fields["at"], 2**40)  # a larger number cannot be encoded; this one is refused as too far ahead
    event = ScheduledEvent(
        name=fields["name"],
        at_ms=int(1000 * at_s),
        peak=int(peak),
        growth_per_minute=int(fields.get("growth_per_minute", GROWTH_SHARE_DEFAULT * peak)),
        duration_s=int(fields.get("duration_s", DURATION_DEFAULT_S)),
        paths=tuple(_normal_path(path) for path in fields.get("paths", ())),
        zones=fields.get("zones", {}),
    )
    return validate_event(event)


def _normal_path(path: str) -> str:
    try:
        return normal_target(path)
    except BadTargetError as error:
        raise ConfigError("paths", f"{path!r}: {error}", "use a path such as /live/main.m3u8") from None


def _check_json(check: CapacityCheck) -> dict[str, Any]:
    return {
        "needed": check.needed,
        "safe": check.available,
        "short": check.missing,
        "add_nodes": check.nodes_to_add,
        "text": check.text,
    }
