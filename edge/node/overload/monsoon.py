"""Runs monsoon mode on one node: finds out what is short, applies the remedies, and sums them up as a level.

The level is sent to the cluster with the node's load. Each transition is reported as an event of the node, in metrics,
and on Kubernetes as an Event of the pod.
"""

import asyncio
import difflib
import logging
import time
from collections import deque
from collections.abc import Callable
from dataclasses import asdict
from typing import Any

from edge.cache.base import NodeCache
from edge.config import MonsoonConfig
from edge.decide.overload.level import Mode, Monsoon, Transition
from edge.decide.overload.override import (
    KEY_PREFIX,
    Override,
    active_override,
    create_override,
    parse_override,
)
from edge.decide.overload.policy import policy_for_level
from edge.decide.overload.shortages import (
    Kind,
    Shortage,
    Shortages,
    ThinLink,
    automatic_policy,
    describe,
    describe_override,
)
from edge.decide.overload.signals import LocalSignals, Signals, collect_signals, zone_levels
from edge.gossip import GossipNode
from edge.kubernetes.events import EventType
from edge.kubernetes.platform import Kubernetes
from edge.model import ConfigError, Durable, EventKind, GossipEvent
from edge.net.lag import LagMeter
from edge.net.text import printable
from edge.node.orders.events import DurableEvents
from edge.public.shedding import LoadShedder

log = logging.getLogger(__name__)

UPDATE_EVERY_S = 0.5
HISTORY_MAX = 256  # transitions
OVERRIDE_DEFAULT_S = 600
_WITHDRAWAL_S = 60  # long enough to reach all nodes
_OUTAGE_LEVEL = 2  # whose remedies apply to a stream whose origin fails
# Shortages that do not change the level each time that their remedies change.
_LOGGED = (Kind.ORIGIN, Kind.LINK, Kind.BANDWIDTH)
_KUBERNETES_EVENTS: dict[Mode, tuple[str, EventType]] = {
    Mode.CLEAR: ("MonsoonClear", "Normal"),
    Mode.WATCH: ("MonsoonWatch", "Normal"),
    Mode.MONSOON: ("Monsoon", "Warning"),
    Mode.RECOVERING: ("MonsoonRecovering", "Normal"),
}


class MonsoonRunner:
    """Monsoon mode on one node.

    Args:
        config: thresholds, and the policies of the levels.
    """

    def __init__(
        self,
        config: MonsoonConfig,
        *,
        node: GossipNode,
        cache: NodeCache,
        load_shedder: LoadShedder,
        has_lower: Callable[[str], bool],  # whether the players of a media playlist have a lower rendition
        scheduled_growth: Callable[[], float],  # viewers a second
        lag: LagMeter,
        events: DurableEvents,
        on_event: Callable[[GossipEvent], None],
        kubernetes: Kubernetes | None = None,
    ) -> None:
        self._node = node
        self._cache = cache
        self._remedies = cache.remedies
        self._has_lower = has_lower
        self._scheduled_growth = scheduled_growth
        self._lag = lag
        self._events = events
        self._on_event = on_event
        self._kubernetes = kubernetes
        self._config = config
        self._machine = Monsoon(config)
        self.load_shedder = load_shedder
        self.outages = cache.remedies.outages
        self.links = cache.remedies.links
        self.shortages: list[Shortage] = []
        self._overrides: dict[str, Override] = {}  # by key
        self._override: Override | None = None  # the one that applies to this node
        self._signals = Signals()
        self._changed_at = time.time()
        self._history: deque[dict[str, Any]] = deque(maxlen=HISTORY_MAX)
        self.transitions = dict.fromkeys(Mode, 0)  # by the new mode
        events.subscribe(EventKind.OVERRIDE, KEY_PREFIX, self._on_override)

    @property
    def level(self) -> int:
        """Degradation level, 0 to 4."""
        return self._machine.state.level

    @property
    def mode(self) -> Mode:
        """The current mode."""
        return self._machine.state.mode

    async def run(self) -> None:
        """Call `update` every `UPDATE_EVERY_S` until cancelled."""
        while True:
            self.update()
            await asyncio.sleep(UPDATE_EVERY_S)

    def update(self) -> None:
        """Collect the signals, and apply the remedies that they call for."""
        now = time.monotonic()
        wall_ms = int(1000 * self._events.wall_s())
        for key in [override.key for override in self._overrides.values() if not override.is_active(wall_ms)]:
            del self._overrides[key]
        member = self._node.member
        self._override = active_override(self._overrides.values(), member.name, member.zone, wall_ms)
        audience = self.load_shedder.audience
        level_max = self._level_max()
        self.outages.update(now)
        self.links.set_enabled(enabled=level_max > 0)
        links = self._update_links(now)
        view = self._node.view()
        audience.update_cap(view, self._scheduled_growth(), now, may_cap=level_max > 0 and not self._override)
        cap = audience.capacity_cap
        local = LocalSignals(
            self.outages.failed_share,
            max(self._lag.lag_s, self._cache.lag_s),
            self._override,
            self._node.answered(now),
            thin_link=bool(links),
            capped=cap.kbps is not None,
            stretch=max(1.0, audience.safe_load_max.capacity / max(1, audience.safe_load.capacity)),
        )
        self._signals = collect_signals(view, local)
        transition = self._machine.update(self._signals, now)
        shortages = Shortages(
            level=self.level,
            conditions=self._machine.tracker.conditions if level_max and not self._override else {},
            outages=self.outages.streams if level_max else (),
            links=links,
            cap_kbps=cap.kbps,
            cap_load=cap.load,
        )
        self._apply(shortages, min(level_max, _OUTAGE_LEVEL), now)
        if transition:
            self._report(transition)

    def order_override(self, fields: dict[str, Any]) -> dict[str, Any]:
        """Create an override from `level` (None withdraws it), and perhaps `scope`, `name` and `for_s`.

        Raises:
            ConfigError: no member has this name or zone.
            EventRejectedError: the event log is full.
        """
        level = fields["level"]
        for_s = fields.get("for_s", OVERRIDE_DEFAULT_S)
        scope = fields.get("scope", "cluster")
        name = fields.get("name", "")
        override = create_override(scope, name, level, int(1000 * self._events.wall_s()) + 1000 * for_s)
        self._check_name(override)
        ttl_s = _WITHDRAWAL_S if level is None else for_s
        event = self._events.create_override(override.key, override.body, ttl_s)
        return event | {"about": override.target, "level": level, "until": override.until_ms / 1000}

    def status(self) -> dict[str, Any]:
        """Mode, signals, policy, overrides and past transitions, for `/v1/monsoon`."""
        machine = self._machine
        view = self._node.view()
        signals = asdict(self._signals) | {"side": self._signals.side.value}
        del signals["override"]
        return {
            "self": view.self_name,
            "mode": machine.state.mode.value,
            "level": machine.state.level,
            "since": self._changed_at,
            "reason": machine.reason,
            "automatic": {"mode": machine.automatic.mode.value, "level": machine.automatic.level},
            "override": self._override.key if self._override else None,
            "signals": {name: _round(value) for name, value in signals.items()},
            "shortages": [shortage._asdict() for shortage in self.shortages],
            "measures": asdict(self.load_shedder.audience.policy),
            "zones": [asdict(zone) for zone in zone_levels(view)],
            "overrides": [_override_json(self._overrides[key]) for key in sorted(self._overrides)],
            "transitions": list(self._history),
        }

    def _level_max(self) -> int:
        """The highest level whose remedies may be applied to single streams and services."""
        if self._override is not None and self._override.level == 0:
            return 0
        automatic = self._config.level_max if self._config.enabled else 0
        return max(automatic, self._override.level or 0) if self._override else automatic

    def _update_links(self, now: float) -> list[ThinLink]:
        """Withdraw or restore renditions, and return the links that are too thin."""
        thin = []
        for service, link in sorted(self.links.states.items()):
            link.update(self._has_lower, now)
            if link.prefers_detour or link.is_short(now):
                thin.append(
                    ThinLink(service, link.prefers_detour, link.is_short(now), sorted(link.withdrawn))
                )
        return thin

    def _apply(self, shortages: Shortages, outage_level: int, now: float) -> None:
        """Apply the remedies, and report those that have changed."""
        config = self._config
        audience = self.load_shedder.audience
        override = self._override
        policy = policy_for_level(self.level, config) if override else automatic_policy(shortages, config)
        audience.policy = policy
        audience.withdrawn = frozenset(name for link in shortages.links for name in link.withdrawn)
        self._node.backup.wide = policy.backup_channel
        self._remedies.set_policies(policy, policy_for_level(outage_level, config))
        before = {shortage[:2]: shortage for shortage in self.shortages if shortage.kind in _LOGGED}
        self.shortages = [describe_override(policy, override.target)] if override else []
        self.shortages += describe(shortages, policy)
        after = {shortage[:2]: shortage for shortage in self.shortages if shortage.kind in _LOGGED}
        for key, shortage in (before | after).items():
            if key not in after:
                self._log(f"over for {shortage.whom}: {shortage.what}", now)
            elif key not in before or before[key].remedy != shortage.remedy:
                self._log(f"{shortage.what}; for {shortage.whom}: {shortage.remedy}", now)

    def _log(self, text: str, now: float) -> None:
        self._on_event(GossipEvent("shortage", self._node.member.name, printable(text), now))

    def _report(self, transition: Transition) -> None:
        """Report a change of the level."""
        mode, level = transition.after
        self._changed_at = time.time()
        self.transitions[mode] += 1
        self._history.append(
            {
                "id": sum(self.transitions.values()),
                "time": self._changed_at,
                "from": transition.before.mode.value,
                "to": mode.value,
                "level_before": transition.before.level,
                "level": level,
                "reason": transition.reason,
            }
        )
        self._on_event(GossipEvent("monsoon", self._node.member.name, transition.text, transition.at))
        if self._kubernetes:
            reason, event_type = _KUBERNETES_EVENTS[mode]
            self._kubernetes.write(reason, transition.text, event_type)

    def _on_override(self, event: Durable) -> None:
        """Store an override and apply it at once; it replaces an earlier one for the same target."""
        override = parse_override(event)
        if override is None:
            log.warning(
                "override %s by %s is ignored; it may need a newer version: %s",
                *(event.key, event.origin, event.body),
            )
            return
        self._overrides[override.key] = override
        self.update()

    def _check_name(self, override: Override) -> None:
        """Refuse a node or zone that no member has, which is probably a typing error."""
        members = [node.member for node in self._node.view().nodes]
        names = {member.name if override.scope == "node" else member.zone for member in members}
        if override.scope == "cluster" or override.name in names:
            return
        similar = difflib.get_close_matches(override.name, sorted(names), n=1)
        hint = f"did you mean {similar[0]}?" if similar else "`edge members` lists nodes and zones"
        verb = "called" if override.scope == "node" else "in"
        raise ConfigError("name", f"no member is {verb} {override.name}", hint)


def _override_json(override: Override) -> dict[str, Any]:
    return {
        "key": override.key,
        "about": override.target,
        "level": override.level,
        "until": override.until_ms / 1000,
        "by": override.accepted_by,
    }


def _round(value: object) -> object:
    return round(value, 4) if isinstance(value, float) else value
