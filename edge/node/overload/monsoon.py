"""Runs monsoon mode on one node: finds out what is short, applies the remedies, and sums them up as a level.

The level is sent to the cluster with the node's load. Each transition is reported as an event of the node, in metrics,
and on Kubernetes as an Event of the pod.

Monsoon mode is the set of remedies, such as bitrate caps, with which a node keeps viewers watching when something is
short. Its level runs from 0 (normal) to 4. An override is a level that an operator sets for some time. A thin link is a
connection to the origins that is too slow for the live segments.
"""

import asyncio
import time
from collections import deque
from collections.abc import Callable
from dataclasses import KW_ONLY, asdict, dataclass
from typing import Any

from edge.cache.base import NodeCache
from edge.config import MonsoonConfig
from edge.config.load import suggestion
from edge.decide.orders.table import OVERRIDES
from edge.decide.overload.caps import CapReason
from edge.decide.overload.level import Mode, Monsoon, Transition, zone_levels
from edge.decide.overload.override import Override, active_override, create_override
from edge.decide.overload.policy import DegradationPolicy, policy_for, policy_for_level, with_remedies
from edge.decide.overload.shortages import Shortage, Signals, ThinLink
from edge.decide.overload.thresholds import Cause
from edge.gossip import GossipNode
from edge.kubernetes.events import EventType
from edge.kubernetes.platform import Kubernetes
from edge.model import ConfigError, Durable, GossipEvent
from edge.net.lag import LagMeter
from edge.net.text import printable
from edge.node.orders.events import DurableEvents, warn_unreadable
from edge.public.overload.protection import Overload

UPDATE_EVERY_S = 0.5
HISTORY_MAX = 256  # transitions
OVERRIDE_DEFAULT_S = 600
_WITHDRAWAL_S = 60  # long enough to reach all nodes
_OUTAGE_LEVEL = 2  # whose remedies apply to a stream whose origin fails
# Shortages that do not change the level each time that their remedies change.
_LOGGED = (Cause.OUTAGE, Cause.LINK, Cause.BANDWIDTH)
_KUBERNETES_EVENTS: dict[Mode, tuple[str, EventType]] = {
    Mode.CLEAR: ("MonsoonClear", "Normal"),
    Mode.WATCH: ("MonsoonWatch", "Normal"),
    Mode.MONSOON: ("Monsoon", "Warning"),
    Mode.RECOVERING: ("MonsoonRecovering", "Normal"),
}


@dataclass(eq=False, repr=False)
class MonsoonRunner:
    """Monsoon mode on one node."""

    config: MonsoonConfig  # thresholds, and the policies of the levels
    _: KW_ONLY
    node: GossipNode
    cache: NodeCache
    overload: Overload
    scheduled_growth: Callable[[], float]  # viewers a second
    lag: LagMeter
    events: DurableEvents
    on_event: Callable[[GossipEvent], None]
    kubernetes: Kubernetes | None = None

    def __post_init__(self) -> None:
        self._remedies = self.cache.remedies
        self._machine = Monsoon(self.config)
        self.outages = self.cache.remedies.outages  # finds the streams whose origins fail
        self.links = self.cache.remedies.links  # finds thin links
        self.shortages: list[Shortage] = []  # those that operators see
        self._overrides: dict[str, Override] = {}  # for any node or zone, by the key of their event
        self._override: Override | None = None  # the one that applies to this node
        self._signals = Signals()  # the last measurements
        self._changed_at = time.time()  # of the last transition
        self._history: deque[dict[str, Any]] = deque(maxlen=HISTORY_MAX)
        self.transitions = dict.fromkeys(Mode, 0)  # by the new mode
        self.events.subscribe(OVERRIDES, self._on_override)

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
        """Collect the signals, and apply the remedies for the shortages that they show."""
        now = time.monotonic()
        wall_ms = int(1000 * self.events.wall_s())
        self._overrides = {
            key: override for key, override in self._overrides.items() if override.is_active(wall_ms)
        }
        member = self.node.member
        self._override = active_override(self._overrides.values(), member.name, member.zone, wall_ms)
        self._signals = self._measure(now)
        transition = self._machine.update(self._signals, now)
        policy = policy_for(self._machine.shortages, self.level, self.config)
        self._apply(policy)
        self._show(with_remedies(self._machine.shortages, policy, self.config), now)
        if transition:
            self._report(transition)

    def order_override(self, fields: dict[str, Any]) -> dict[str, Any]:
        """Send an operator's override to all nodes, and describe its event.

        `fields` has `level` (None withdraws the override), and perhaps `scope`, `name` and `for_s`.

        Raises:
            ConfigError: no member has this name or zone.
            EventRejectedError: the event log is full.
        """
        level = fields["level"]
        for_s = fields.get("for_s", OVERRIDE_DEFAULT_S)
        scope = fields.get("scope", "cluster")
        name = fields.get("name", "")
        override = create_override(scope, name, level, int(1000 * self.events.wall_s()) + 1000 * for_s)
        self._check_name(override)
        ttl_s = _WITHDRAWAL_S if level is None else for_s
        event = self.events.create(OVERRIDES, override, ttl_s)
        return event | {"about": override.target, "level": level, "until": override.until_ms / 1000}

    def status(self) -> dict[str, Any]:
        """Mode, signals, policy, overrides and past transitions, for `/v1/monsoon`."""
        machine = self._machine
        view = self.node.view()
        return {
            "self": view.self_name,
            "mode": machine.state.mode.value,
            "level": machine.state.level,
            "since": self._changed_at,
            "reason": machine.reason,
            "conditions": machine.conditions,
            "automatic": {"mode": machine.automatic.mode.value, "level": machine.automatic.level},
            "override": OVERRIDES.key_of(self._override) if self._override else None,
            "signals": _signals_json(self._signals),
            "shortages": [_shortage_json(shortage) for shortage in self.shortages],
            "measures": asdict(self.overload.policy),
            "zones": [zone._asdict() for zone in zone_levels(view)],
            "overrides": [_override_json(self._overrides[key]) for key in sorted(self._overrides)],
            "transitions": list(self._history),
        }

    def _level_max(self) -> int:
        """The highest level whose remedies may be applied to single streams and services.

        It is that of the settings. An override can raise it, or end all remedies by level 0.
        """
        automatic = self.config.level_max if self.config.enabled else 0
        if self._override is None:
            return automatic
        if not self._override.level:
            return 0
        return max(automatic, self._override.level)

    def _measure(self, now: float) -> Signals:
        """Let the judges of outages, links and bandwidth catch up, and collect their results with the other signals."""
        has_remedies = self._level_max() > 0
        view = self.node.view()
        judge = self.overload.judge
        self.outages.update(now)
        self.links.set_enabled(enabled=has_remedies)
        links = self._update_links(now)
        may_cap = has_remedies and not self._override  # an override brings the cap of its level instead
        self.overload.update_bandwidth(view, self.scheduled_growth(), now, may_cap=may_cap)
        cap_kbps = judge.bandwidth.kbps
        signals = Signals(
            quality=self.node.answered(now),
            origin_failures=self.outages.failed_share,
            outages=self.outages.streams if has_remedies else (),
            links=links,
            cap_kbps=cap_kbps if cap_kbps and self.overload.session_bitrates.exceeds(cap_kbps) else None,
            bandwidth_load=judge.bandwidth.load,
            lag_s=max(self.lag.lag_s, self.cache.lag_s),
            override=self._override,
        )
        # How many times more viewers fit at the lowest bitrate than at the one that they want.
        stretch = max(1.0, judge.capacity_max.viewers / max(1, judge.capacity.viewers))
        return signals.with_cluster(view, stretch)

    def _update_links(self, now: float) -> list[ThinLink]:
        """Withdraw or restore renditions, and return the links that are too thin."""
        thin = []
        for service, link in sorted(self.links.states.items()):
            link.update(self.overload.ladders.has_lower, now)
            is_short = link.is_short(now)
            if link.prefers_detour or is_short:
                thin.append(ThinLink(service, link.prefers_detour, is_short, sorted(link.withdrawn)))
        return thin

    def _apply(self, policy: DegradationPolicy) -> None:
        """Give the policy to the parts that carry it out."""
        self.overload.policy = policy
        caps = self.overload.caps
        caps.set_for_node(CapReason.OVERRIDE, policy.cap_kbps if self._override else None)
        caps.set_for_node(CapReason.BANDWIDTH, None if self._override else policy.cap_kbps)
        caps.withdrawn = frozenset(name for link in self._signals.links for name in link.withdrawn)
        # Whether gossip also sends urgent messages over the backup network.
        self.node.backup.wide = policy.backup_channel
        # The cache applies this second policy only to the streams whose origins fail.
        in_outage = policy_for_level(min(self._level_max(), _OUTAGE_LEVEL), self.config)
        self._remedies.set_policies(policy, in_outage)

    def _show(self, shortages: list[Shortage], now: float) -> None:
        """Replace the shortages that operators see, and log those that have begun, ended or got another remedy."""
        before = _logged(self.shortages)
        after = _logged(shortages)
        self.shortages = shortages
        for key, shortage in (before | after).items():
            if key not in after:
                self._log(f"over for {shortage.whom}: {shortage.what}", now)
            elif key not in before or before[key].remedy != shortage.remedy:
                self._log(f"{shortage.what}; for {shortage.whom}: {shortage.remedy}", now)

    def _log(self, text: str, now: float) -> None:
        self.on_event(GossipEvent("shortage", self.node.member.name, printable(text), now))

    def _report(self, transition: Transition) -> None:
        """Record a change of mode or level in the history and the metrics, and report it, also to Kubernetes."""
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
        self.on_event(GossipEvent("monsoon", self.node.member.name, transition.text, transition.at))
        if self.kubernetes:
            reason, event_type = _KUBERNETES_EVENTS[mode]
            self.kubernetes.write(reason, transition.text, event_type)

    def _on_override(self, event: Durable) -> None:
        """Store an override and apply it at once; it replaces an earlier one for the same target."""
        override = OVERRIDES.read(event)
        if override is None:
            warn_unreadable("override", event)
            return
        self._overrides[event.key] = override
        self.update()

    def _check_name(self, override: Override) -> None:
        """Refuse a node or zone that no member has, which is probably a typing error."""
        members = [node.member for node in self.node.view().nodes]
        names = {member.name if override.scope == "node" else member.zone for member in members}
        if override.scope == "cluster" or override.name in names:
            return
        hint = suggestion(override.name, sorted(names), "`edge members` lists nodes and zones")
        verb = "called" if override.scope == "node" else "in"
        raise ConfigError("name", f"no member is {verb} {override.name}", hint)


def _logged(shortages: list[Shortage]) -> dict[tuple[Cause, str], Shortage]:
    return {
        (shortage.cause, shortage.service): shortage for shortage in shortages if shortage.cause in _LOGGED
    }


def _signals_json(signals: Signals) -> dict[str, Any]:
    return {
        "side": signals.side.value,
        "lost_share": round(signals.lost_share, 4),
        "quality": round(signals.quality, 4),
        "origin_failures": round(signals.origin_failures, 4),
        "thin_link": bool(signals.links),
        "capped": signals.cap_kbps is not None,
        "node_load": round(signals.node_load, 4),
        "zone_load": round(signals.zone_load, 4),
        "lag_s": round(signals.lag_s, 4),
    }


def _shortage_json(shortage: Shortage) -> dict[str, str]:
    return {
        "kind": shortage.cause.value,
        "service": shortage.service,
        "what": shortage.what,
        "remedy": shortage.remedy,
        "whom": shortage.whom,
    }


def _override_json(override: Override) -> dict[str, Any]:
    return {
        "key": OVERRIDES.key_of(override),
        "about": override.target,
        "level": override.level,
        "until": override.until_ms / 1000,
        "by": override.accepted_by,
    }
