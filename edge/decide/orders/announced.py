"""Announced prewarming: an operator says that viewers will request a path from a given time on.

An announcement is stored as a durable event of kind SCHEDULE. The key holds zone and path, e.g.
`prewarm:pune:/live/main.m3u8`, or `prewarm::/live/main.m3u8` for all zones; the body holds the time. A newer
announcement with the same key replaces the older one.
"""

from dataclasses import dataclass
from statistics import median

import msgspec
from msgspec import Struct

from edge.model import ConfigError, Count, Durable, EventKind
from edge.state.view import ClusterView

KEY_PREFIX = "prewarm:"
DELAY_MAX_S = 600  # a node that receives an announcement later than this after its time ignores it
_ZONE_MAX_BYTES = 63


class _Body(Struct, frozen=True):
    at_ms: Count | None  # since 1970; None: withdrawn


@dataclass(frozen=True, slots=True)
class PrewarmAnnouncement:
    """A path to fetch into the caches at a given time."""

    path: str
    zone: str  # only nodes of this zone fetch the path; empty: all nodes
    at_ms: int | None  # when to fetch it, milliseconds since 1970; None: withdrawn
    accepted_by: str = ""  # name of the node that accepted it; empty: from this node's settings

    @property
    def key(self) -> str:
        """Key of its durable event."""
        return f"{KEY_PREFIX}{self.zone}:{self.path}"

    @property
    def body(self) -> str:
        """Body of its durable event."""
        return msgspec.json.encode(_Body(self.at_ms)).decode()

    def is_expired(self, wall_ms: int) -> bool:
        """Whether it was withdrawn, or its time is more than `DELAY_MAX_S` ago."""
        return self.at_ms is None or wall_ms > self.at_ms + 1000 * DELAY_MAX_S


def create_announcement(path: str, zone: str, at_ms: int | None) -> PrewarmAnnouncement:
    """Return a validated announcement.

    Raises:
        ConfigError: `path` is not absolute, or `zone` is not a valid zone name.
    """
    if not path.startswith("/") or path.startswith("//"):
        raise ConfigError("path", f"{path!r} is not an absolute path", "use a path such as /live/main.m3u8")
    if ":" in zone or len(zone.encode()) > _ZONE_MAX_BYTES:
        hint = f"use at most {_ZONE_MAX_BYTES} bytes and no colon"
        raise ConfigError("zone", f"{zone!r} is not a valid zone name", hint)
    return PrewarmAnnouncement(path, zone, at_ms)


def parse_announcement(event: Durable) -> PrewarmAnnouncement | None:
    """The announcement in a durable event; None if it holds none, or one that this version cannot read."""
    if event.kind is not EventKind.SCHEDULE or not event.key.startswith(KEY_PREFIX):
        return None
    zone, _, path = event.key.removeprefix(KEY_PREFIX).partition(":")
    try:
        valid = create_announcement(path, zone, msgspec.json.decode(event.body, type=_Body).at_ms)
    except msgspec.DecodeError, ConfigError:
        return None
    return PrewarmAnnouncement(valid.path, valid.zone, valid.at_ms, event.origin)


def cluster_clock_offset_s(view: ClusterView) -> float:
    """How far the cluster's clock is ahead of this node's clock, in seconds.

    The cluster's clock is the median of the clocks of all live nodes. It includes this node's own clock, so that every
    node computes the same median and all start at the same time.
    """
    offsets = [node.link.clock_ahead_s for node in view.alive if node.link and node.name != view.self_name]
    return median([0.0, *offsets])
