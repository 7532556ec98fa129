"""The entries of the timetable: scheduled events and announced paths.

A scheduled event, such as a match, says when it starts, how many viewers to expect, and which paths they will request.
An announcement is an event without an audience: it has one path, which nodes fetch at its start.
"""

import math
import re
from dataclasses import dataclass, field
from enum import Enum
from statistics import median

from edge.model import ConfigError
from edge.state.view import ClusterView

PATHS_MAX = 8
ZONES_MAX = 32
PEAK_MAX = 10**10
# New viewers per minute over the peak: the steepest published growth (India–New Zealand 2019, 1.1 of 25.3 million).
GROWTH_SHARE_DEFAULT = 0.044
DURATION_DEFAULT_S = 4 * 3600
DURATION_MAX_S = 2 * 86_400
DELAY_MAX_S = 600  # a node that learns of an announcement later than this after its time ignores it
_ZONE_MAX_BYTES = 63
_PREFETCH_INTERVAL_MS = 30_000
_NAME = re.compile(r"[A-Za-z0-9]([A-Za-z0-9._-]{0,61}[A-Za-z0-9])?")


class EventPhase(Enum):
    """Phase of a scheduled event. The values appear in answers of the admin port."""

    WAITING = "waits"
    PREPARING = "near"  # the cluster prepares for it
    RUNNING = "on"
    OVER = "over"


@dataclass(frozen=True, slots=True)
class ScheduledEvent:
    """An event with its expected audience."""

    name: str
    at_ms: int | None  # start, milliseconds since 1970; None: withdrawn
    peak: int = 0  # expected maximum of concurrent viewers
    growth_per_minute: int = 0  # new viewers in the steepest minute
    duration_s: int = DURATION_DEFAULT_S
    paths: tuple[str, ...] = ()  # to prefetch, not percent-decoded
    zones: dict[str, float] = field(default_factory=dict)  # share of the viewers; other zones share the rest
    accepted_by: str = ""  # name of the node that accepted it; empty: it is from this node's settings
    is_announcement: bool = False
    only_zone: str = ""  # whose nodes fetch an announced path; empty: all nodes

    @property
    def ends_ms(self) -> int:
        """End, milliseconds since 1970."""
        return (self.at_ms or 0) + 1000 * self.duration_s

    def seconds_until(self, wall_ms: int) -> float:
        """Seconds until the start, by the cluster's clock `wall_ms`; negative after it."""
        return ((self.at_ms or 0) - wall_ms) / 1000

    def phase(self, wall_ms: int, lead_s: float) -> EventPhase:
        """Phase at `wall_ms` of the cluster's clock, if preparations begin `lead_s` seconds before the start."""
        if self.at_ms is None or wall_ms >= self.ends_ms:
            return EventPhase.OVER
        if wall_ms >= self.at_ms:
            return EventPhase.RUNNING
        return EventPhase.PREPARING if wall_ms >= self.at_ms - 1000 * lead_s else EventPhase.WAITING

    def prefetch_round(self, wall_ms: int, lead_s: float) -> int:
        """Number of the prefetch round that is due at `wall_ms`; -1 before the first one, `lead_s` before the start.

        Rounds follow every 30 s and the last is at the start: a stream that does not exist yet is found by a later
        one.
        """
        first_ms = self.prefetch_round_ms(0, lead_s)
        at_ms = self.at_ms or 0
        if wall_ms < first_ms:
            return -1
        if wall_ms >= at_ms:
            return math.ceil((at_ms - first_ms) / _PREFETCH_INTERVAL_MS)
        return (wall_ms - first_ms) // _PREFETCH_INTERVAL_MS

    def prefetch_round_ms(self, number: int, lead_s: float) -> int:
        """When a prefetch round is due, milliseconds since 1970. An announcement has only the one at its start."""
        at_ms = self.at_ms or 0
        if self.is_announcement:
            return at_ms
        return min(at_ms, at_ms - int(1000 * lead_s) + number * _PREFETCH_INTERVAL_MS)


def create_announcement(path: str, zone: str, at_ms: int | None) -> ScheduledEvent:
    """Return a validated announcement.

    Raises:
        ConfigError: `path` is not absolute, or `zone` is not a valid zone name.
    """
    if not path.startswith("/") or path.startswith("//"):
        raise ConfigError("path", f"{path!r} is not an absolute path", "use a path such as /live/main.m3u8")
    if ":" in zone or len(zone.encode()) > _ZONE_MAX_BYTES:
        hint = f"use at most {_ZONE_MAX_BYTES} bytes and no colon"
        raise ConfigError("zone", f"{zone!r} is not a valid zone name", hint)
    name = f"{zone}:{path}"  # no scheduled event has such a name
    return ScheduledEvent(
        name, at_ms, duration_s=DELAY_MAX_S, paths=(path,), is_announcement=True, only_zone=zone
    )


def validate_event(event: ScheduledEvent) -> ScheduledEvent:
    """Return the event if it is valid.

    Raises:
        ConfigError: a field is out of its bounds.
    """
    if not _NAME.fullmatch(event.name):
        hint = "use up to 63 letters, digits, '.', '_' and '-', e.g. final"
        raise ConfigError("name", f"{event.name!r} is not a valid event name", hint)
    if not 0 <= event.peak <= PEAK_MAX or not 0 <= event.growth_per_minute <= PEAK_MAX:
        raise ConfigError("expected_peak", "is not a number of viewers", "use a number such as 25000000")
    if not 1 <= event.duration_s <= DURATION_MAX_S:
        hint = f"use whole seconds from 1 to {DURATION_MAX_S}"
        raise ConfigError("duration_s", f"{event.duration_s!r} is out of range", hint)
    if len(event.paths) > PATHS_MAX:
        raise ConfigError("paths", f"there are {len(event.paths)} paths", f"give at most {PATHS_MAX}")
    if any(not path.startswith("/") or path.startswith("//") for path in event.paths):
        raise ConfigError("paths", "one of the paths is not absolute", "use paths such as /live/main.m3u8")
    _check_zones(event.zones)
    return event


def _check_zones(zones: dict[str, float]) -> None:
    if len(zones) > ZONES_MAX:
        raise ConfigError("zones", f"there are {len(zones)} zones", f"give at most {ZONES_MAX}")
    for zone, share in zones.items():
        if not 0 < share <= 1:
            hint = "use a share of the viewers above 0 and up to 1, e.g. mumbai=0.28"
            raise ConfigError("zones", f"{zone}={share} is out of range", hint)
    if (total := sum(zones.values())) > 1.001:
        raise ConfigError("zones", f"the shares add up to {total:.3g}", "they must add up to 1 or less")


def cluster_clock_offset_s(view: ClusterView) -> float:
    """How far the cluster's clock is ahead of this node's clock, in seconds.

    The cluster's clock is the median of the clocks of all live nodes. It includes this node's own clock, so that every
    node computes the same median and all start at the same time.
    """
    offsets = [node.link.clock_ahead_s for node in view.alive if node.link and node.name != view.self_name]
    return median([0.0, *offsets])
