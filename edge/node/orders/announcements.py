"""Announced paths: operators say when viewers will request a path, and all nodes fetch it at that time.

Announcements come from the setting `prewarm.events` and from durable events. All nodes use the cluster's clock.
"""

import difflib
import logging
from collections.abc import Callable
from datetime import datetime
from typing import Any

from edge.decide.orders.announced import (
    DELAY_MAX_S,
    KEY_PREFIX,
    PrewarmAnnouncement,
    cluster_clock_offset_s,
    create_announcement,
    parse_announcement,
)
from edge.http.copied_urls import without_secrets
from edge.http.keys import BadTargetError, normal_target
from edge.model import ConfigError, Durable, EventKind
from edge.node.orders.events import TTL_MAX_S, DurableEvents
from edge.state.view import ClusterView

log = logging.getLogger(__name__)

ANNOUNCED_MAX = 1024
_AHEAD_MAX_S = TTL_MAX_S - DELAY_MAX_S
_EXAMPLE = "use e.g. /live/main.m3u8;at=2026-11-21T14:00:00Z"


class Announcements:
    """The announcements that one node knows.

    Args:
        view: the current state of the cluster.
        events: durable events.
        entries: of the setting `prewarm.events`.
        wall: this node's clock, seconds since 1970.

    Raises:
        ConfigError: an entry is invalid.
    """

    def __init__(
        self,
        view: Callable[[], ClusterView],
        events: DurableEvents,
        entries: tuple[str, ...],
        wall: Callable[[], float],
    ) -> None:
        self._view = view
        self._events = events
        self._wall = wall
        configured = [_parse_entry(entry, f"prewarm.events[{index}]") for index, entry in enumerate(entries)]
        self._announcements = {announcement.key: announcement for announcement in configured}
        self._started: dict[str, int | None] = {}  # by key: `at_ms` of the announcement that was last due
        self.dropped = 0  # because there were `ANNOUNCED_MAX`
        events.subscribe(EventKind.SCHEDULE, KEY_PREFIX, self._on_event)

    def announce(self, fields: dict[str, Any]) -> dict[str, Any]:
        """Announce `path`, perhaps with `at` (seconds since 1970) and `zone`; `cancel` withdraws the announcement.

        Raises:
            ConfigError: the path is invalid, the time is too far away, no member is in the zone, or a
                cancellation is for another zone than the announcement.
            EventRejectedError: the event log is full.
        """
        now = self._cluster_ms() / 1000
        zone = fields.get("zone", "")
        at = fields.get("at", now)
        if not -DELAY_MAX_S <= at - now <= _AHEAD_MAX_S:
            hint = f"use seconds since 1970, at most {_AHEAD_MAX_S // 86_400} days ahead"
            raise ConfigError("at", f"{at!r} is out of range", hint)
        path = self._events.target_of(fields["path"], "path")
        at_ms = None if fields.get("cancel", False) else int(1000 * at)
        announcement = create_announcement(path, zone, at_ms)
        self._check_zone(zone)
        zones = {known.zone for known in self._announcements.values() if known.path == path}
        if at_ms is None and zones and zone not in zones:
            problem = f"{path} is announced for {f'zone {min(zones)}' if min(zones) else 'all zones'}"
            raise ConfigError("zone", problem, "cancel it for the same")
        ttl_s = int(max(0, at - now)) + DELAY_MAX_S
        event = self._events.create_schedule(announcement.key, announcement.body, ttl_s)
        return event | {"path": path, "zone": zone, "at": None if at_ms is None else at}

    def due(self) -> list[str]:
        """Paths that this node should fetch now; each is returned once."""
        cluster_ms = self._cluster_ms()
        paths = []
        for key, announcement in list(self._announcements.items()):
            if announcement.is_expired(cluster_ms):
                self._remove(key)
            elif self._is_pending(announcement) and (announcement.at_ms or 0) <= cluster_ms:
                self._started[key] = announcement.at_ms
                if self._is_for_this_node(announcement):
                    log.info(
                        "prewarming %s, announced by %s",
                        without_secrets(announcement.path),
                        announcement.accepted_by or "the settings",
                    )
                    paths.append(announcement.path)
        return paths

    def paths(self) -> set[str]:
        """All paths that are announced for this node."""
        return {known.path for known in self._announcements.values() if self._is_for_this_node(known)}

    def next_s(self) -> float | None:
        """Seconds until the next path is due; None without an announcement."""
        cluster_ms = self._cluster_ms()
        waits = [
            (announcement.at_ms or 0) - cluster_ms
            for announcement in self._announcements.values()
            if self._is_pending(announcement)
        ]
        return max(0, min(waits)) / 1000 if waits else None

    def to_json(self) -> list[dict[str, Any]]:
        """All announcements, the earliest first."""
        return [
            {
                "path": announcement.path,
                "zone": announcement.zone,
                "at": (announcement.at_ms or 0) / 1000,
                "by": announcement.accepted_by,
                "begun": not self._is_pending(announcement),
            }
            for announcement in sorted(
                self._announcements.values(),
                key=lambda announcement: (announcement.at_ms or 0, announcement.key),
            )
        ]

    def _is_for_this_node(self, announcement: PrewarmAnnouncement) -> bool:
        view = self._view()
        node = view.node(view.self_name)
        return announcement.zone in ("", node and node.member.zone)

    def _is_pending(self, announcement: PrewarmAnnouncement) -> bool:
        return self._started.get(announcement.key) != announcement.at_ms

    def _cluster_ms(self) -> int:
        """The cluster's clock: all nodes start at the same time, even if this node's clock is wrong."""
        return int(1000 * (self._wall() + cluster_clock_offset_s(self._view())))

    def _remove(self, key: str) -> None:
        self._announcements.pop(key, None)
        self._started.pop(key, None)

    def _on_event(self, event: Durable) -> None:
        """Store an announcement; it replaces an earlier one for the same path and zone."""
        announcement = parse_announcement(event)
        if announcement is None:
            log.warning(
                "announcement %s by %s is ignored; it may need a newer version: %s",
                *(without_secrets(event.key), event.origin, event.body),
            )
        elif announcement.at_ms is None:
            self._remove(announcement.key)
        elif announcement.key in self._announcements or len(self._announcements) < ANNOUNCED_MAX:
            self._announcements[announcement.key] = announcement
        else:
            self.dropped += 1

    def _check_zone(self, zone: str) -> None:
        """Refuse a zone without members, which is probably a typing error."""
        zones = sorted({node.member.zone for node in self._view().nodes})
        if zone and zone not in zones:
            similar = difflib.get_close_matches(zone, zones, n=1)
            hint = f"did you mean {similar[0]}?" if similar else "`edge members` lists the zones"
            raise ConfigError("zone", f"no member is in {zone}", hint)


def _parse_entry(entry: str, field: str) -> PrewarmAnnouncement:
    """Parse an entry of the settings: a path, perhaps followed by `;at=` and an ISO 8601 time."""
    path, _, option = (part.strip() for part in entry.partition(";"))
    name, _, text = option.partition("=")
    try:
        at = datetime.fromisoformat(text) if option else datetime.now().astimezone()
    except ValueError:
        raise ConfigError(field, f"{text!r} is not a time", _EXAMPLE) from None
    if (option and name != "at") or at.tzinfo is None:
        raise ConfigError(field, f"{option!r} is not a time with a time zone", _EXAMPLE)
    return create_announcement(_normal_path(path, field), "", int(1000 * at.timestamp()))


def _normal_path(path: str, field: str) -> str:
    try:
        return normal_target(path)
    except BadTargetError as error:
        raise ConfigError(field, f"{path!r}: {error}", _EXAMPLE) from None
