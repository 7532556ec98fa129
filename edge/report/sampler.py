"""Reads from a node's parts what reports need besides usage: trouble, origins, other CDNs, members, the schedule."""

import time
from collections import Counter
from collections.abc import Iterator

from edge.gossip import GossipNode
from edge.model import Status, generation_of
from edge.node.build import Serving
from edge.node.orders.schedule import Schedule
from edge.report.records import (
    ALIVE,
    CDN_BYTES,
    CDN_SESSIONS,
    FROM_ORIGINS,
    LEFT,
    PARTITIONED,
    REFUSED,
    SAMPLE_GAP_S,
    SILENT,
    STRANDED,
    TOTAL,
    TROUBLE,
    Scheduled,
    Sighting,
)
from edge.report.store import Sample


class NodeSampler:
    """Takes samples of one node, about once a second."""

    def __init__(self, gossip: GossipNode, serving: Serving, schedule: Schedule) -> None:
        self._gossip = gossip
        self._serving = serving
        self._schedule = schedule
        self._taken_at = time.monotonic()
        self._origin_bytes = 0
        self._cdn_sessions = Counter[str]()
        self._last_alive: dict[str, tuple[int, float]] = {}  # by member: its generation, and when

    def take(self) -> Sample:
        """What has happened since the last call."""
        now = time.monotonic()
        wall_s = self._gossip.wall_s(now)
        length_s = min(SAMPLE_GAP_S, now - self._taken_at)
        self._taken_at = now
        health = self._serving.health
        troubled = sum((Counter(place.troubled) for place in health.own.places), Counter[str]())
        amounts = {
            TOTAL: {REFUSED: length_s * sum(health.refused.values()), FROM_ORIGINS: self._new_origin_bytes()},
            TROUBLE: {reason: length_s * viewers for reason, viewers in troubled.items()},
            STRANDED: {node: length_s * viewers for node, viewers in health.unreachable.items()},
            **self._new_at_cdns(),
        }
        scheduled = {
            event.name: Scheduled((event.at_ms or 0) / 1000, event.ends_ms / 1000, wall_s)
            for event in self._schedule.near(0)
        }
        return Sample(wall_s - length_s, wall_s, amounts, list(self._sightings(wall_s)), scheduled)

    def departure(self, node: str) -> Sample:
        """A member leaves. It may be back before the next sample."""
        wall_s = self._gossip.wall_s(time.monotonic())
        known = self._last_alive.get(node)
        return Sample(wall_s, wall_s, {}, [Sighting(node, known[0], LEFT, wall_s, wall_s)] if known else [])

    def _new_origin_bytes(self) -> float:
        before = self._origin_bytes
        self._origin_bytes = self._serving.cache.counters.origin_bytes
        return self._origin_bytes - before

    def _new_at_cdns(self) -> dict[str, dict[str, float]]:
        states = self._serving.cdns.selector.states
        sessions = Counter({state.cdn.name: sum(state.sent.values()) for state in states})
        new = sessions - self._cdn_sessions
        self._cdn_sessions = sessions
        cdns = [state.cdn for state in states]
        return {
            CDN_SESSIONS: {cdn.name: new[cdn.name] for cdn in cdns},
            CDN_BYTES: {cdn.name: new[cdn.name] * cdn.session_s * cdn.viewer_kbps * 1000 / 8 for cdn in cdns},
        }

    def _sightings(self, wall_s: float) -> Iterator[Sighting]:
        """The states of all members. A silence is dated back to when the member was last alive."""
        view = self._gossip.view()
        partitioned = frozenset(view.partition.lost if view.partition else ())
        before, self._last_alive = self._last_alive, {}
        for node in sorted(view.nodes, key=lambda node: node.name != view.self_name):
            generation = generation_of(node.member.incarnation)
            if node.member.status is Status.LEFT:
                if node.name in before:
                    yield Sighting(node.name, generation, LEFT, wall_s, wall_s)
            elif node.alive:
                self._last_alive[node.name] = (generation, wall_s)
                yield Sighting(node.name, generation, ALIVE, wall_s, wall_s)
            elif known := before.get(node.name):
                self._last_alive[node.name] = known
                if node.name in partitioned:
                    yield Sighting(node.name, generation, PARTITIONED, known[1], wall_s)
                elif node.member.status is Status.UNREACHABLE:
                    yield Sighting(node.name, generation, SILENT, known[1], wall_s)
