"""Publishes this node's steps of reroutes, applies those of all nodes, and tells operators.

A reroute moves the viewers of a place (one provider in one zone) away from a zone to which their network path is bad.
It does so in steps. The nodes of that bad zone decide each step, and publish it as a durable event.
"""

import asyncio
import time
from collections import Counter
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any

from edge.config import Config
from edge.decide.orders.table import REROUTES
from edge.decide.routing.reroute_planner import ReroutePlanner, turn_s
from edge.decide.routing.reroutes import REROUTE_TTL_S, Phase, Reroute, describe_fault, name_viewers
from edge.decide.viewers.path_quality import NetworkPath, PathStats, bad_paths, cluster_paths
from edge.gossip import GossipNode
from edge.model import Durable, GossipEvent, UrgentEvent
from edge.node.build import Serving
from edge.node.orders.events import DurableEvents
from edge.state.places import ZoneIsp

PLAN_EVERY_S = 1.0
_REPORT_AFTER = 4  # plans in a row with a bad path, or a good one; single reports of nodes may mislead


@dataclass(eq=False, repr=False)
class Rerouter:
    """Keeps `Serving.reroutes` current."""

    config: Config  # all settings
    gossip: GossipNode  # has the reports of all nodes
    serving: Serving  # follows the reroutes
    events: DurableEvents  # distributes them
    # Called for each step, and when a path to this zone gets bad or good.
    on_event: Callable[[GossipEvent], None]

    def __post_init__(self) -> None:
        self._zone = self.config.node.zone
        self._is_enabled = self.config.quality.reroute
        self._planner = ReroutePlanner(self._zone, self.config.steering.shards, self.config.full_load)
        self._reroutes = self.serving.reroutes  # by place; the same dict that requests read
        self._expiries = dict[ZoneIsp, float]()  # place → when the event of its reroute expires; Unix seconds
        self._bad_places: set[ZoneIsp] = set()  # as reported
        self._changing = Counter[ZoneIsp]()  # plans in a row in which a place was not as reported
        self.steps = Counter[Phase]()  # that this node has published
        self.not_announced = 0  # steps and renewals for which no event could be created
        self.events.subscribe(REROUTES, self._apply)

    async def run(self) -> None:
        """Update every `PLAN_EVERY_S` until cancelled."""
        while True:
            self.update()
            await asyncio.sleep(PLAN_EVERY_S)

    def update(self) -> None:
        """Forget what has expired, take the steps that are due, and renew the rest."""
        wall_s = self.events.wall_s()
        for place in [place for place, at in self._expiries.items() if at <= wall_s]:
            del self._expiries[place]
            if (expired := self._reroutes.pop(place)).phase is not Phase.ENDED:
                self._on_change(expired.ended())
        view = self.gossip.view()
        paths = cluster_paths(view, time.monotonic())
        self._report_paths(paths)
        if not self._is_enabled:
            return
        for step in self._planner.plan(view, paths, self._reroutes, self.serving.steering.cdns(), wall_s):
            if self._publish(step):
                self.steps[step.phase] += 1
        for reroute in self.running():
            # The nodes of the bad zone renew it at half of its lifetime. They take turns, so that one is enough.
            renew_at = self._expiries[reroute.place] - REROUTE_TTL_S / 2 + turn_s(view, self._zone)
            if reroute.bad_zone == self._zone and wall_s >= renew_at:
                self._publish(reroute)

    def running(self) -> list[Reroute]:
        """Those that have not ended, by place."""
        return [reroute for _, reroute in sorted(self._reroutes.items()) if reroute.phase is not Phase.ENDED]

    def status(self) -> list[dict[str, Any]]:
        """The running reroutes, for the admin port."""
        return [_reroute_json(reroute) for reroute in self.running()]

    def paths_status(self) -> list[dict[str, Any]]:
        """The quality of all paths, for the admin port."""
        paths = cluster_paths(self.gossip.view(), time.monotonic())
        return [_path_json(path, paths[path]) for path in sorted(paths)]

    def _report_paths(self, paths: Mapping[NetworkPath, PathStats]) -> None:
        """Tell operators of a provider's fault, whether or not a reroute follows."""
        bad = {path.place: paths[path] for path in bad_paths(paths) if path.source == self._zone}
        changed = sorted(bad.keys() ^ self._bad_places)
        self._changing = Counter({place: self._changing[place] + 1 for place in changed})
        for place in changed:
            if self._changing[place] == _REPORT_AFTER:
                del self._changing[place]
                self._bad_places ^= {place}
                text = f"{name_viewers(place)} play well again at {self._zone}"
                if place in bad:
                    text = describe_fault(place, self._zone, round(100 * bad[place].poor_share))
                kind = UrgentEvent if place in bad else GossipEvent
                self.on_event(kind("path", self._zone, text, time.monotonic()))

    def _publish(self, reroute: Reroute) -> bool:
        is_published = self.events.try_to_create(REROUTES, reroute)
        if not is_published:
            self.not_announced += 1
        return is_published

    def _apply(self, event: Durable) -> None:
        """Follow a reroute that any node has published. A mere renewal only moves its expiry."""
        if (reroute := REROUTES.read(event)) is None:
            return
        before = self._reroutes.get(reroute.place)
        self._reroutes[reroute.place] = reroute
        self._expiries[reroute.place] = event.expires_ms / 1000
        if reroute != before:
            self._on_change(reroute)

    def _on_change(self, reroute: Reroute) -> None:
        if self.serving.front:
            self.serving.front.drop_routes()
        kind = UrgentEvent if reroute.phase in (Phase.TRYING, Phase.STAYING) else GossipEvent
        self.on_event(kind("reroute", reroute.bad_zone, reroute.describe(), time.monotonic()))


def _reroute_json(reroute: Reroute) -> dict[str, Any]:
    targets = [
        {"to": target.source, "share": len(target.groups) / reroute.groups, "helped": target.has_helped}
        for target in reroute.targets
    ]
    return {
        "zone": reroute.place[0],
        "isp": reroute.place[1],
        "from": reroute.bad_zone,
        "phase": reroute.phase.value,
        "since": reroute.since,
        "targets": targets,
        "text": reroute.describe(),
    }


def _path_json(path: NetworkPath, stats: PathStats) -> dict[str, Any]:
    return {
        "zone": path.place[0],
        "isp": path.place[1],
        "at": path.source,
        "viewers": round(stats.viewers),
        "measured": stats.addresses,
        "kbps": stats.kbps,
        "poor": round(stats.poor_share, 4),
    }
