"""Where `replay.py` finds things once each subject has its folder."""

from edge.decide.origins.outages import Outages, Stream
from edge.decide.overload.caps import CapReason
from edge.decide.overload.judge import Strain
from edge.decide.routing.reroutes import Reroute
from edge.node.orders.schedule import Schedule
from edge.public.overload.ladders import Ladder
from edge.public.playlists.session_start import SessionStart
from edge.state.overload.traffic import Traffic

__all__ = ["MOVED", "Outages", "Parts", "Reroute", "Schedule", "Stream", "Traffic"]
MOVED = {"Ladder": Ladder, "SessionStart": SessionStart}


class Parts:
    def __init__(self, node):
        self.node, self.serving, self.server, self.health = node, node.serving, node._server, node.serving.health
        self.overload = node.serving.overload
        self.rng = node.serving.routes._rng
        self.parser = node._server.parser
        self.admit = node.serving.sessions.admit

    def cap_kbps(self, request):
        return self.overload.caps.kbps_at(self.serving.enforcer.place_of(request))

    def set_caps(self, agreed, _zone_kbps, others_kbps):
        self.overload.caps.set_for_places({place: cap[0] for place, cap in agreed.items()})
        self.overload.caps.set_for_node(CapReason.SHARED, others_kbps)

    def on_strain(self, step):
        queue, rate = self.overload.session_queue, self.overload.judge.session_rate
        queue._begun, queue._turned_away = step["arrivals"]
        self.overload.on_strain(Strain(*step["strain"]), step["viewers"], step["renditions"])
        return rate.per_s, rate.is_behind

    def publish(self, draining):
        publisher = self.node._publisher
        publisher.draining, publisher.has_started, publisher.pump = draining, lambda: True, lambda: None
        publisher.publish()

    def room(self):
        return self.serving.sessions.status()

    def withdrawn(self):
        return self.overload.caps.withdrawn

    def zone_cap_kbps(self):
        return self.overload.caps.zone_kbps

    def counters(self):
        routes, sessions, cdns = self.serving.routes, self.serving.sessions, self.serving.cdns.selector
        return repr((
            {name: list(sent) for name, sent in sorted(routes.router._pending._sent.items())},
            routes.redirects, routes.last_paths, routes.unroutable, sessions.refusals(), sessions.redirected,
            self.overload.shed, sorted(cdns.overflowing),
            [(list(state.sent.values()), state.full, state.denied, len(state._sessions)) for state in cdns.states],
        ))  # fmt: skip
