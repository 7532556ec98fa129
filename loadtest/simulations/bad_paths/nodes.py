"""The production code of the nodes: reports of paths, a planner for each zone, and the TTLs of steering."""

from collections import deque
from dataclasses import replace

import numpy as np

from edge.config import QualityConfig
from edge.decide.routing.reroute_planner import ReroutePlanner
from edge.decide.routing.reroutes import GROUPS_MAX, REROUTE_TTL_S, Phase, Reroute
from edge.decide.routing.shards import Shard
from edge.decide.routing.steering import SteeringPolicy, SteeringTable
from edge.decide.viewers.path_quality import NetworkPath, PathStats, cluster_paths, path_reports
from edge.model import Load, ViewerHealth
from edge.state.places import ZoneIsp
from edge.state.reports import Report
from edge.state.view import ClusterView, Link, NodeView
from loadtest.simulations.bad_paths.players import STEP_S, WEIGHT, Players
from loadtest.simulations.gossip.cities import one_way_delay_s, places
from loadtest.simulations.match.fleet import Fleet, Floats, Ints

_SESSIONS = 192  # that a node follows, as if it had one process
_REPORT_EVERY = 2  # steps
_LATE_S = 4  # until a planner knows the step of another zone
_SESSIONS_MIN = QualityConfig().sessions_min


class Nodes:
    """All nodes. Zone addresses spread the viewers of a zone evenly."""

    def __init__(self, fleet: Fleet, players: Players) -> None:
        self.reroutes = dict[ZoneIsp, Reroute]()
        self._fleet = fleet
        self._players = players
        self._nodes = [NodeView(member) for member in fleet.members]
        self._by_name = sorted(range(fleet.size), key=lambda node: fleet.members[node].name)
        self._first = [
            next(node for node in self._by_name if fleet.members[node].zone == zone) for zone in fleet.zones
        ]
        self._planners = [ReroutePlanner(zone, GROUPS_MAX, 1.0) for zone in fleet.zones]
        self._earlier = deque[dict[ZoneIsp, Reroute]](maxlen=_LATE_S // STEP_S)
        where = places(fleet.size)
        self.rtts_s = [
            [2 * one_way_delay_s(where[node], where[other]) for other in self._first] for node in self._first
        ]

    def report(self, counted: Ints, zones: Ints, now: int) -> None:
        """Let the nodes whose turn it is publish their loads and paths. See `Players.counted`."""
        fleet = self._fleet
        for zone in range(len(fleet.zones)):
            nodes = fleet.nodes_in(zone).tolist()
            capacity = int(fleet.capacity[nodes[0]])
            served = counted[zones == zone]
            share = min(1.0, _SESSIONS * len(nodes) / len(served))
            sums = self._sums(served[served < share * self._players.count], len(nodes), now)
            streams = len(served) * WEIGHT // len(nodes)
            own_load = Report(now, Load(streams, 0, 0, capacity, 100, 0, 0), now)
            for index in range(now // STEP_S % _REPORT_EVERY, len(nodes), _REPORT_EVERY):
                health = self._health(sums[index], streams)
                member = fleet.members[nodes[index]]
                self._nodes[nodes[index]] = NodeView(
                    member, own_load, quality=Report(now, (), now, health=health)
                )

    def plan(self, now: int) -> list[Reroute]:
        """Let the first node of each zone take its steps, and return them."""
        self.reroutes = {
            place: reroute
            for place, reroute in self.reroutes.items()
            if reroute.phase is not Phase.ENDED or now < reroute.changed_at + REROUTE_TTL_S
        }
        self._earlier.append(dict(self.reroutes))
        paths = cluster_paths(self._view(0), now)
        steps = []
        for zone, name in enumerate(self._fleet.zones):
            own = {place: reroute for place, reroute in self.reroutes.items() if reroute.bad_zone == name}
            steps += self._planners[zone].plan(self._view(zone), paths, self._earlier[0] | own, (), now)
        self.reroutes |= {step.place: step for step in steps}
        return steps

    def steering(self) -> tuple[Ints, Ints]:
        """The zones and TTLs for `Players.poll`."""
        names = self._fleet.zones
        all_places = self._players.places
        zones = np.array([[names.index(city)] * GROUPS_MAX for city, _ in all_places])
        usual_s = [self._usual_ttls_s(self._nodes[node]) for node in self._first]
        ttls_s = np.repeat(np.array(usual_s)[:, None], len(all_places), axis=1)
        for place, reroute in self.reroutes.items():
            number = all_places.index(place)
            distinct_s, positions = np.unique(usual_s, return_inverse=True)
            ttls_s[:, number] = np.array([reroute.ttl_s(ttl_s) for ttl_s in distinct_s])[positions]
            for target in reroute.used:
                zones[number, list(target.groups)] = names.index(target.source)
        return zones, ttls_s

    @staticmethod
    def _usual_ttls_s(node: NodeView) -> list[int]:
        table = SteeringTable(ClusterView(0, node.name, (node,)), SteeringPolicy())
        return [table.ttl_s(Shard(node.member.zone, group)) for group in range(GROUPS_MAX)]

    def _sums(self, followed: Ints, nodes: int, now: int) -> Floats:
        """By node of a zone and by place: the sessions, the measured and the poor ones, and `PathStats.log_kbps`."""
        players = self._players
        size = len(players.places)
        cells = followed % nodes * size + players.place[followed]
        measured = players.is_measured(followed, now)
        columns = (
            None,
            measured,
            measured & players.is_poor(followed, now),
            measured * np.log(players.kbps[followed]),
        )
        sums = np.array([np.bincount(cells, column, nodes * size) for column in columns], dtype=np.float64)
        return sums.T.reshape(nodes, size, -1)

    def _health(self, sums: Floats, streams: int) -> ViewerHealth:
        scale = streams / float(sums[:, 0].sum())
        paths = {
            NetworkPath(place, ""): PathStats(scale * sessions, int(measured), int(poor), 0, log_kbps)
            for place, (sessions, measured, poor, log_kbps) in zip(
                self._players.places, sums.tolist(), strict=True
            )
            if sessions
        }
        return ViewerHealth(paths=path_reports(paths, self.reroutes, _SESSIONS_MIN))

    def _view(self, zone: int) -> ClusterView:
        nodes = list(self._nodes)
        for node, rtt_s in zip(self._first, self.rtts_s[zone], strict=True):
            nodes[node] = replace(nodes[node], link=Link(rtt_s, 0.0))
        return ClusterView(0, nodes[self._first[zone]].name, tuple(nodes[node] for node in self._by_name))
