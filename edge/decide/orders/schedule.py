"""Scheduled events, e.g. a match: when it starts, how many viewers to expect, and which paths they will request.

A scheduled event is stored as a durable event of kind SCHEDULE with the key `event:NAME`; any node accepts it. Nodes
time their preparations by the cluster's clock, so that they start together even if some clocks are wrong.
"""

import re
from dataclasses import dataclass, field, replace
from enum import Enum
from typing import Annotated

import msgspec
from msgspec import Meta, Struct

from edge.model import BODY_MAX_BYTES, ConfigError, Count, Durable, EventKind

KEY_PREFIX = "event:"
PATHS_MAX = 8
ZONES_MAX = 32
PEAK_MAX = 10**10
# New viewers per minute over the peak: the steepest published growth (India–New Zealand 2019, 1.1 of 25.3 million).
GROWTH_SHARE_DEFAULT = 0.044
DURATION_DEFAULT_S = 4 * 3600
DURATION_MAX_S = 2 * 86_400
_PREFETCH_INTERVAL_MS = 30_000
_NAME = re.compile(r"[A-Za-z0-9]([A-Za-z0-9._-]{0,61}[A-Za-z0-9])?")

Share = Annotated[float, Meta(gt=0, le=1)]


class _Body(Struct, frozen=True, omit_defaults=True):
    at_ms: Count | None  # since 1970; None: withdrawn
    peak: Count = 0
    growth: Count = 0
    for_s: Annotated[int, Meta(ge=1, le=DURATION_MAX_S)] = DURATION_DEFAULT_S
    paths: Annotated[list[str], Meta(max_length=PATHS_MAX)] = []
    zones: Annotated[dict[str, Share], Meta(max_length=ZONES_MAX)] = {}


class Phase(Enum):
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
    accepted_by: str = ""  # name of the node that accepted it

    @property
    def key(self) -> str:
        """Key of its durable event."""
        return KEY_PREFIX + self.name

    @property
    def body(self) -> str:
        """Body of its durable event."""
        body = _Body(
            self.at_ms, self.peak, self.growth_per_minute, self.duration_s, list(self.paths), self.zones
        )
        return msgspec.json.encode(body).decode()

    @property
    def ends_ms(self) -> int:
        """End, milliseconds since 1970."""
        return (self.at_ms or 0) + 1000 * self.duration_s

    def seconds_until(self, wall_ms: int) -> float:
        """Seconds until the start, by the cluster's clock `wall_ms`; negative after it."""
        return ((self.at_ms or 0) - wall_ms) / 1000

    def phase(self, wall_ms: int, lead_s: float) -> Phase:
        """Phase at `wall_ms` of the cluster's clock, if preparations begin `lead_s` seconds before the start."""
        if self.at_ms is None or wall_ms >= self.ends_ms:
            return Phase.OVER
        if wall_ms >= self.at_ms:
            return Phase.RUNNING
        return Phase.PREPARING if wall_ms >= self.at_ms - 1000 * lead_s else Phase.WAITING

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
            return -((first_ms - at_ms) // _PREFETCH_INTERVAL_MS)
        return (wall_ms - first_ms) // _PREFETCH_INTERVAL_MS

    def prefetch_round_ms(self, number: int, lead_s: float) -> int:
        """When a prefetch round is due, milliseconds since 1970."""
        at_ms = self.at_ms or 0
        return min(at_ms, at_ms - int(1000 * lead_s) + number * _PREFETCH_INTERVAL_MS)


def validate_event(event: ScheduledEvent) -> ScheduledEvent:
    """Return the event if it is valid.

    Raises:
        ConfigError: a field is out of its bounds, or the event is too large for one durable event.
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
    if len(event.body) > BODY_MAX_BYTES:
        hint = "name fewer paths or zones; a multivariant playlist is enough for all its renditions"
        raise ConfigError("event", f"has {len(event.body)} bytes of at most {BODY_MAX_BYTES}", hint)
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


def parse_event(event: Durable) -> ScheduledEvent | None:
    """The scheduled event in a durable event; None if it holds none, or one that this version cannot read."""
    if event.kind is not EventKind.SCHEDULE or not event.key.startswith(KEY_PREFIX):
        return None
    try:
        body = msgspec.json.decode(event.body, type=_Body)
        scheduled = ScheduledEvent(
            event.key.removeprefix(KEY_PREFIX),
            body.at_ms,
            body.peak,
            body.growth,
            body.for_s,
            tuple(body.paths),
            body.zones,
        )
        return replace(validate_event(scheduled), accepted_by=event.origin)
    except msgspec.DecodeError, ConfigError:
        return None
