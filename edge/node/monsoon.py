"""Runs monsoon mode on one node: collects its signals, determines the degradation level, and applies its policy.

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

from edge.cache.cache import EdgeCache
from edge.cache.settings import StalePolicy
from edge.config import MonsoonConfig
from edge.decide.degradation import policy_for_level
from edge.decide.monsoon import Mode, Monsoon, Transition
from edge.decide.override import KEY_PREFIX, Override, active_override, create_override, parse_override
from edge.decide.signals import LocalSignals, Signals, collect_signals, zone_levels
from edge.gossip import GossipNode
from edge.kubernetes.events import EventType
from edge.kubernetes.platform import Kubernetes
from edge.model import ConfigError, Durable, EventKind, GossipEvent
from edge.net.lag import LagMeter
from edge.node.events import DurableEvents
from edge.node.origin_health import OriginHealth
from edge.public.load_shedding import LoadShedder
from edge.public.peers import FillSources

log = logging.getLogger(__name__)

UPDATE_EVERY_S = 0.5
HISTORY_MAX = 256  # transitions
OVERRIDE_DEFAULT_S = 600
_WITHDRAWAL_S = 60  # long enough to reach all nodes
_ORIGIN_TIMEOUT_S = 0.3  # if a stale object can be served instead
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
        cache: EdgeCache,
        load_shedder: LoadShedder,
        fill_sources: FillSources,
        lag: LagMeter,
        events: DurableEvents,
        on_event: Callable[[GossipEvent], None],
        kubernetes: Kubernetes | None = None,
    ) -> None:
        self._node = node
        self._cache = cache
        self._fill_sources = fill_sources
        self._lag = lag
        self._events = events
        self._on_event = on_event
        self._kubernetes = kubernetes
        self._config = config
        self._machine = Monsoon(config)
        self.load_shedder = load_shedder
        self.origin_health = OriginHealth(cache)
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
        """Collect the signals, and apply a new policy if they change the level."""
        now, wall_ms = time.monotonic(), int(1000 * self._events.wall_s())
        for key in [one.key for one in self._overrides.values() if not one.is_active(wall_ms)]:
            del self._overrides[key]
        member = self._node.member
        self._override = active_override(self._overrides.values(), member.name, member.zone, wall_ms)
        failing = self.origin_health.failed_share(now)
        local = LocalSignals(failing, self._lag.lag_s, self._override, self._node.answered(now))
        self._signals = collect_signals(self._node.view(), local)
        if transition := self._machine.update(self._signals, now):
            self._apply(transition)

    def order_override(self, fields: dict[str, Any]) -> dict[str, Any]:
        """Create an override from `level` (None withdraws it), and perhaps `scope`, `name` and `for_s`.

        Raises:
            ConfigError: no member has this name or zone.
            EventRejectedError: the event log is full.
        """
        level, for_s = fields["level"], fields.get("for_s", OVERRIDE_DEFAULT_S)
        scope, name = fields.get("scope", "cluster"), fields.get("name", "")
        override = create_override(scope, name, level, int(1000 * self._events.wall_s()) + 1000 * for_s)
        self._check_name(override)
        ttl_s = _WITHDRAWAL_S if level is None else for_s
        event = self._events.create_override(override.key, override.body, ttl_s)
        return event | {"about": override.target, "level": level, "until": override.until_ms / 1000}

    def status(self) -> dict[str, Any]:
        """Mode, signals, policy, overrides and past transitions, for `/v1/monsoon`."""
        machine, view = self._machine, self._node.view()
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
            "measures": asdict(self.load_shedder.audience.policy),
            "zones": [asdict(one) for one in zone_levels(view)],
            "overrides": [_override_json(self._overrides[key]) for key in sorted(self._overrides)],
            "transitions": list(self._history),
        }

    def _apply(self, transition: Transition) -> None:
        """Apply the policy of the new level, and report the transition."""
        mode, level = transition.after
        policy = self.load_shedder.audience.policy = policy_for_level(level, self._config)
        self._node.backup.wide = policy.backup_channel
        self._fill_sources.cross_zone = policy.cross_zone_fills
        self._cache.stale_policy = StalePolicy(
            ttl_factor=policy.ttl_factor,
            popular_factor=policy.popular_factor,
            stale_s=policy.stale_s,
            patience_s=_ORIGIN_TIMEOUT_S if policy.level >= 2 else StalePolicy().patience_s,
        )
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
