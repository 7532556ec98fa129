"""Cache misses and origin requests.

In the time of a segment each viewer requests a segment and a playlist. A node misses a segment once, when the first
of its viewers of that bitrate and language requests it; all others wait for the same fill. A playlist is cached for
half a segment's time, so a node misses it twice. How many nodes of a zone then request it from the origin is
found with production placement, for a sample of nodes.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass

import numpy as np

from edge.decide.origins.placement import ORIGIN, fill_sources
from edge.decide.origins.popularity import popular_segments
from edge.model import TOP_SEGMENTS, HotSegment, TopSegments
from edge.state.view import ClusterView
from loadtest.load.scenario.schema import Audience
from loadtest.simulations.match.faults import FaultState
from loadtest.simulations.match.fleet import Fleet, Floats
from loadtest.simulations.match.population import Population
from loadtest.simulations.match.views import RouterView

_PLAYLIST_MISSES = 2  # in the time of a segment
_LIVE_SEGMENTS = 3  # at a time: a purge removes them, and an empty cache lacks them
_SAMPLED_NODES = 3
_SAMPLE_EVERY = 4  # segments, while no fault lasts; in larger fleets less often, as a sample costs more there
_LARGE_FLEET = 1000


@dataclass(slots=True)
class Fills:
    """Counts in the time of one segment."""

    requests: float
    misses: float
    origin: float  # requests that reached an origin
    objects: float  # requested in a zone, summed over zones


class FillCounter:
    """Counts requests, misses and origin requests."""

    def __init__(self, fleet: Fleet, audience: Audience, rng: np.random.Generator) -> None:
        self._fleet = fleet
        self._audience = audience
        self._languages = Population(audience).languages
        self._rng = rng
        self._rung_shares = np.array([one.share for one in audience.rung])
        self._number = {one.name: number for number, one in enumerate(fleet.members)}
        self._origin_shares: dict[int, float] = {}  # origin requests for one object of each zone
        self._was_normal = False
        self._sample_every = _SAMPLE_EVERY * max(1, fleet.size // _LARGE_FLEET)
        self.hottest: tuple[tuple[str, float, int], ...] = ()  # streams: path, requests a second, nodes

    def count(
        self,
        watching: Floats,
        at_s: int,
        state: FaultState,
        view_of: Callable[[int], RouterView],
        emptied: tuple[Sequence[int], float],
    ) -> Fills:
        """Fills in the time of one segment; `emptied` are nodes with an empty cache, and the number of purges."""
        number = int(at_s / self._audience.segment_s)
        streams = watching.sum(axis=1)[:, :, None] * self._rung_shares  # by node, language and bitrate
        zone_streams = np.zeros((len(self._fleet.zones), *streams.shape[1:]))
        np.add.at(zone_streams, self._fleet.zone, streams)
        empty_nodes, purges = emptied
        refills = np.full(self._fleet.size, purges)
        refills[list(empty_nodes)] += 1
        requests = 2 * float(streams.sum())
        misses = float(_misses(streams[streams > 0]).sum())  # most nodes have viewers of few languages
        if refills.any():
            misses += _LIVE_SEGMENTS * float((refills[:, None, None] * _requested(streams)).sum())
        objects = _misses(zone_streams) + purges * _LIVE_SEGMENTS * _requested(zone_streams)
        origin, normal = 0.0, self._is_normal(state)
        for zone in range(len(self._fleet.zones)):
            if objects[zone].any():
                if not (normal and (zone + number) % self._sample_every and zone in self._origin_shares):
                    self._origin_shares[zone] = self._sample_origin_share(zone, number, state, view_of)
                origin += self._origin_shares[zone] * float(objects[zone].sum())
        return Fills(requests, min(requests, misses), origin, float(objects.sum()))

    def update_popularity(self, view: ClusterView, at_s: float) -> None:
        """Find the most requested segments, as a node with this view does."""
        trends = popular_segments(view, at_s)[:TOP_SEGMENTS]
        self.hottest = tuple((one.path, round(one.rate, 1), len(one.nodes)) for one in trends)

    def top_segments(self, watching: Floats, at_s: float) -> tuple[TopSegments, ...]:
        """The most requested segments that each node reports."""
        number = int(at_s / self._audience.segment_s)
        streams = watching.sum(axis=1)[:, :, None] * self._rung_shares
        rates = (streams / self._audience.segment_s).reshape(len(watching), -1)
        best = np.argsort(-rates, axis=1, kind="stable")[:, :TOP_SEGMENTS]
        rungs = len(self._rung_shares)
        return tuple(
            tuple(
                HotSegment(self._path(int(one) // rungs, int(one) % rungs, number), round(float(row[one]), 1))
                for one in chosen
                if row[one] >= 0.1
            )
            for row, chosen in zip(rates, best, strict=True)
        )

    def _path(self, language: int, rung: int, number: int) -> str:
        return f"/live/{self._languages[language]}/{self._audience.rung[rung].name}/{number}.m4s"

    def _is_normal(self, state: FaultState) -> bool:
        """Whether no fault lasts, and none did in the last segment's time."""
        up = bool(state.up.all() and state.known_up.all() and state.origin_up.all())
        normal = up and not (state.draining.any() or state.sides.any() or state.partition_known)
        before, self._was_normal = self._was_normal, normal
        return normal and before

    def _sample_origin_share(
        self, zone: int, number: int, state: FaultState, view_of: Callable[[int], RouterView]
    ) -> float:
        """How often the nodes of a zone request one object from an origin, found with one random path."""
        up = [int(node) for node in self._fleet.nodes_in(zone) if state.up[node]]
        if not up:
            return 0.0  # its viewers are at other nodes, and count there
        language, rung = self._rng.integers(len(self._languages)), self._rng.integers(len(self._rung_shares))
        path = self._path(int(language), int(rung), number)
        sampled = sorted(self._rng.permutation(up)[:_SAMPLED_NODES].tolist())
        fillers = [self._origin_filler(node, path, state, view_of) for node in sampled]
        # A node that fetches only for itself represents all nodes that were not sampled.
        alone = [
            filler
            for filler, node in zip(fillers, sampled, strict=True)
            if filler == node and fillers.count(filler) == 1
        ]
        shared = len(dict.fromkeys(fillers)) - len(alone)
        return shared + len(alone) * (len(up) / len(sampled) if len(alone) > 1 or not shared else 1)

    def _origin_filler(
        self, node: int, path: str, state: FaultState, view_of: Callable[[int], RouterView]
    ) -> int:
        """The node that requests a path from the origin when `node` misses it: each node uses its first live source."""
        hops: list[str] = []
        while True:
            zone = self._fleet.zone[node]
            # Without a fault the first source answers, and that is never in another zone.
            view = view_of(node).in_zone(self._fleet.zones[zone]) if self._was_normal else view_of(node).whole
            for source in fill_sources(view, path, hops):
                if source == ORIGIN:
                    if state.origin_up[zone]:
                        return node
                    continue
                number = self._number[source.node]
                if state.up[number] and state.sides[self._fleet.zone[number]] == state.sides[zone]:
                    hops.append(self._fleet.members[node].name)
                    node = number
                    break
            else:
                return node  # no source answers


def _requested(viewers: Floats) -> Floats:
    """The probability that at least one viewer sends a request, if so many do on average."""
    probability: Floats = -np.expm1(-viewers)
    return probability


def _misses(viewers: Floats) -> Floats:
    """Expected misses of one segment and its playlist."""
    misses: Floats = _requested(viewers) + _PLAYLIST_MISSES * _requested(viewers / _PLAYLIST_MISSES)
    return misses
