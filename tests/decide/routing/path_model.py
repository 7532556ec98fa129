"""A model of viewers on shared links, who follow the steps of real planners. Time passes in seconds.

Each viewer is simulated, and takes a new bitrate at once, so that tests can check the planners' exact steps and times.
`loadtest.simulations.bad_paths` answers another question: how full the zones get in a match of millions.
"""

import math
import random
from collections import Counter
from dataclasses import dataclass

from decide.views import node, view
from edge.decide.routing.reroute_planner import ReroutePlanner
from edge.decide.routing.reroutes import REROUTE_TTL_S, Phase
from edge.decide.viewers.path_quality import CDN_PREFIX, REPORTED, NetworkPath, PathStats, sum_paths

JIO, AIRTEL, PUNE = ("mumbai", "jio"), ("mumbai", "airtel"), ("pune", "jio")
REGIONS = {"mumbai": "west", "pune": "west", "delhi": "north", "kolkata": "east"}
_REPORT_EVERY_S = 4
LADDER = (300, 700, 1500, 3000)


@dataclass
class Viewer:
    place: tuple[str, str]
    shard: int
    wanted_kbps: int
    poll_at: int
    source: str
    arrived_at: int = -60
    kbps: float = 0
    usual_kbps: float = 0
    moves: int = 0


class World:
    """`links` and `last_miles` have kbit/s: for all viewers of a place at a source, and for each viewer of a place."""

    def __init__(self, viewers=320, seed=1, ladder=LADDER):
        self._rng, self._ladder = random.Random(seed), ladder
        self.capacities = dict.fromkeys(REGIONS, 3 * viewers)
        self.links, self.last_miles, self.cdns, self.reroutes, self.steps = {}, {}, [], {}, []
        self.viewers, self.now, self.highest_loads = [], 0, Counter()
        self.planners = {
            name: ReroutePlanner(name[:-2], 16, 1.0) for name in ("mumbai-1", "mumbai-2", "pune-1")
        }
        for place, count in {JIO: viewers, AIRTEL: viewers // 2, PUNE: viewers // 2}.items():
            self.add(place, count)
        self.run(1)

    def add(self, place, count):
        rng, screens = self._rng, self._ladder[-3:]
        self.viewers += [
            Viewer(place, rng.randrange(16), rng.choice(screens), self.now + rng.randrange(30), place[0])
            for _ in range(count)
        ]

    def of(self, place):
        return [viewer for viewer in self.viewers if viewer.place == place]

    def share(self, place, condition):
        return sum(map(condition, self.of(place))) / len(self.of(place))

    def share_at(self, source, place=JIO):
        return self.share(place, lambda viewer: viewer.source == source)

    def load(self, zone):
        return sum(viewer.source == zone for viewer in self.viewers) / self.capacities[zone]

    def run(self, seconds):
        for second in range(seconds):
            self.now += 1
            self._steer()
            if second % _REPORT_EVERY_S == 0:
                paths, views = sum_paths(self.play()), self._views()
            self._plan(paths, views)

    def _steer(self):
        for place, reroute in list(self.reroutes.items()):
            if reroute.phase is Phase.ENDED and self.now > reroute.changed_at + REROUTE_TTL_S:
                del self.reroutes[place]
        for viewer in self.viewers:
            if viewer.poll_at <= self.now:
                reroute = self.reroutes.get(viewer.place)
                target = reroute and reroute.target_of(viewer.shard)
                viewer.poll_at = self.now + (reroute.ttl_s(30) if reroute else 30)
                if (source := target.source if target else viewer.place[0]) != viewer.source:
                    viewer.source, viewer.arrived_at, viewer.usual_kbps = source, self.now, 0
                    viewer.moves += 1

    def play(self):
        crowds = Counter(NetworkPath(viewer.place, viewer.source) for viewer in self.viewers)
        yield from ((path, PathStats(count)) for path, count in crowds.items() if path.source in REGIONS)
        for viewer in self.viewers:
            path = NetworkPath(viewer.place, viewer.source)
            room = min(self.links.get(path, math.inf) / crowds[path], self.last_miles.get(viewer.place, 6000))
            fitting = (kbps for kbps in self._ladder if kbps <= min(room, viewer.wanted_kbps))
            kbps = viewer.kbps = max(fitting, default=room)
            if self.now < viewer.arrived_at + 8:
                continue
            viewer.usual_kbps = max(kbps, viewer.usual_kbps * 0.993)
            if viewer.source.startswith(CDN_PREFIX):
                yield path, PathStats.of_address(room)
                continue
            if self.cdns and viewer.source == viewer.place[0]:
                yield NetworkPath(viewer.place, REPORTED), PathStats.of_address(room)
            is_slow = kbps < 0.4 * viewer.usual_kbps
            yield path, PathStats.of_address(kbps, has_stalled=kbps < self._ladder[0], is_slow=is_slow)

    def _views(self):
        counts = Counter(viewer.source for viewer in self.viewers)
        nodes = [
            node(f"{zone}-{number}", counts[zone] // 2, capacity=size // 2, zone=zone, region=REGIONS[zone])
            for zone, size in self.capacities.items()
            for number in (1, 2)
        ]
        self.highest_loads |= Counter({zone: counts[zone] / size for zone, size in self.capacities.items()})
        return {name: view(*nodes, me=name) for name in self.planners}

    def _plan(self, paths, views):
        known = dict(self.reroutes)  # the steps of others arrive a second later
        for name, planner in self.planners.items():
            for step in planner.plan(views[name], paths, known, self.cdns, self.now):
                self.reroutes[step.place] = step
                self.steps.append((name, step))
