"""Where `replay.py` finds things at commit 16b57d9a."""

from edge.decide.outages import Outages, Stream
from edge.decide.quality import Cap
from edge.decide.reroutes import Reroute
from edge.decide.safe_load import Strain
from edge.node.schedule import Schedule
from edge.state.traffic import Traffic

__all__ = ["MOVED", "Outages", "Parts", "Reroute", "Schedule", "Stream", "Traffic"]
MOVED = {}


class Parts:
    def __init__(self, node):
        self.node, self.serving, self.server, self.health = node, node.serving, node._server, node.serving.health
        self.audience = node.serving.audience
        self.rng = node.serving.sessions._rng
        self.parser = node._server._parser
        self.admit = node.serving.sessions.admit
        self.cap_kbps = self.audience.cap_kbps

    def set_caps(self, agreed, zone_kbps, others_kbps):
        quality = self.audience.quality
        quality.caps.agreed = {place: Cap(*cap) for place, cap in agreed.items()}
        quality.zone_kbps = zone_kbps
        quality.has_caps = any(cap[0] for cap in agreed.values())
        self.audience.others_cap_kbps = others_kbps

    def on_strain(self, step):
        queue = self.audience.session_queue
        queue._begun, queue._turned_away = step["arrivals"]
        self.audience.on_strain(Strain(*step["strain"]), step["viewers"], step["renditions"])
        return self.audience.session_rate.per_s, self.audience.session_rate.is_behind

    def publish(self, draining):
        publisher = self.node._publisher
        publisher.draining, publisher._has_started, publisher._pump = draining, lambda: True, lambda: None
        publisher.publish()

    def room(self):
        return self.serving.sessions.status()["room"]

    def withdrawn(self):
        return self.audience.withdrawn

    def zone_cap_kbps(self):
        return self.audience.zone_cap_kbps

    def counters(self):
        routes, sessions, cdns = self.serving.routes, self.serving.sessions, self.serving.cdns.selector
        return repr((
            {name: list(sent) for name, sent in sorted(routes.router._pending._sent.items())},
            routes.redirects, routes.last_paths, routes.unroutable, sessions.refusals(), sessions.redirected,
            self.audience.shed, sorted(cdns._overflowing),
            [(list(state.sent.values()), state.full, state.denied, len(state._sessions)) for state in cdns.states],
        ))  # fmt: skip
