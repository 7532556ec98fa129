"""Keeps a cache that is divided among processes in step: each part reports what it sees, and follows a snapshot.

Origins, outages and thin links are judged from the fills of all parts, as if there were one. Each part has its own
connections, and finds out by itself which other nodes are slow.
"""

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from edge.cache.base import NodeCache
from edge.cache.counters import CacheCounters
from edge.cache.live import LiveReport
from edge.cache.tracks import TrackLink
from edge.decide.origins.choice import Health, OriginPool, OriginState
from edge.decide.origins.link import LinkReport, LinkVerdict
from edge.decide.origins.moves import OriginChoice
from edge.decide.origins.outages import FillCounts, Stream
from edge.decide.overload.policy import DegradationPolicy
from edge.http.services import ServiceCounters

OriginName = tuple[str, str]  # its first service, and its URL


@dataclass(slots=True)
class CacheReport:
    """What has happened in one part since its last report."""

    counters: dict[str, Any]  # see `take_counts`
    services: dict[str, dict[str, Any]]  # the same by name
    origins: dict[OriginName, OriginState]  # those that were used
    fills: FillCounts
    links: dict[str, LinkReport]  # by service
    detours: int
    live: LiveReport
    names: dict[str, str]  # of streams, by path of a playlist
    decided: Counter[str]  # moves, by reason
    tracks: dict[str, TrackLink]
    unknown: list[str]  # see `Tracks.add_unknown`

    @property
    def has_news(self) -> bool:
        """Whether it has anything that the next report would not repeat."""
        counts = (self.counters, self.services, self.origins, self.fills.ended, self.detours, self.decided)
        learned = (*self.live, self.names, self.tracks, self.unknown)
        return any((*counts, *learned, *(link.late for link in self.links.values())))


@dataclass(frozen=True, slots=True)
class OriginSnapshot:
    """What the sums say of origins and links. All parts follow it."""

    policies: tuple[DegradationPolicy, DegradationPolicy]  # see `Remedies.set_policies`
    outages: list[Stream]
    links: dict[str, LinkVerdict] | None  # by service; None: they are not measured
    checks: dict[OriginName, tuple[int, int]]  # health checks so far, and failed ones in a row
    healths: dict[OriginName, Health]  # of origins that have ever failed
    choices: Sequence[OriginChoice]


def take_report(cache: NodeCache) -> CacheReport:
    """The report of a part. Its counters begin again at 0."""
    services = cache.services
    links = cache.remedies.links
    counters = services.counters | {"": services.others}
    detours, links.detours = links.detours, 0
    decided, cache.streams.decided = cache.streams.decided, Counter()
    return CacheReport(
        take_counts(cache.counters),
        {name: counts for name, counter in counters.items() if (counts := take_counts(counter))},
        {name: taken for name, (state, _) in _origins(cache).items() if (taken := state.take_report())},
        cache.remedies.outages.take_fills(),
        {name: link.take_report(cache.origins.clock()) for name, link in links.states.items()},
        detours,
        cache.live.take_report(),
        cache.streams.names.take_changes(),
        decided,
        cache.streams.tracks.take_changes(),
        cache.streams.tracks.take_unknown(),
    )


def add_report(cache: NodeCache, part: int, report: CacheReport) -> dict[str, str]:
    """Add the report of a part to the sums. Return the names of streams that some part may not know."""
    services = cache.services
    links = cache.remedies.links
    streams = cache.streams
    add_counts(cache.counters, report.counters)
    for name, counts in report.services.items():
        add_counts(services.counters.get(name, services.others), counts)
    for origin, (state, _) in _origins(cache).items() if report.origins else ():
        if reported := report.origins.get(origin):
            state.add_report(reported)
    cache.remedies.outages.add_fills(report.fills)
    for name, link in report.links.items():
        if links.is_enabled and name in cache.origins.by_service:
            links.state_of(name).add_report(part, link, cache.origins.clock())
    links.detours += report.detours
    cache.live.add_report(report.live)
    streams.decided += report.decided
    cache.add_links(report.tracks)
    streams.tracks.add_unknown(report.unknown)
    others = [path for path, name in report.names.items() if name != streams.name_of(path)]
    for path, name in report.names.items():
        streams.on_name(path, name)
    return {path: streams.name_of(path) for path in others}


def origin_snapshot(cache: NodeCache) -> OriginSnapshot:
    """What has been concluded from the sums."""
    remedies = cache.remedies
    links = cache.remedies.links
    return OriginSnapshot(
        remedies.policies,
        remedies.outages.streams,
        {name: link.verdict for name, link in links.states.items()} if links.is_enabled else None,
        {name: (state.checks, state.check_failures_in_row) for name, (state, _) in _origins(cache).items()},
        {name: state.health for name, (state, _) in _origins(cache).items() if state.failures_by_reason},
        cache.streams.choices,
    )


def follow(cache: NodeCache, snapshot: OriginSnapshot) -> None:
    """Apply a snapshot to a part."""
    remedies = cache.remedies
    remedies.set_policies(*snapshot.policies)
    remedies.outages.follow(snapshot.outages)
    cache.streams.choices = snapshot.choices
    remedies.links.set_enabled(enabled=snapshot.links is not None)
    for service, verdict in (snapshot.links or {}).items():
        remedies.links.state_of(service).follow(verdict)
    for name, (state, pool) in _origins(cache).items():
        if health := snapshot.healths.get(name):
            state.merge(health)
        checks, failures = snapshot.checks.get(name, (0, 0))
        if checks != state.checks:
            pool.on_check(state, not failures, cache.origins.clock())
            state.checks = checks
            state.check_failures_in_row = failures


def take_counts(counters: CacheCounters | ServiceCounters) -> dict[str, Any]:
    """The fields that have counted something, which then begin again at 0."""
    taken = {name: value for name in counters.__slots__ if (value := getattr(counters, name))}
    if "fill_s" in taken and not any(histogram.total for histogram in taken["fill_s"].values()):
        del taken["fill_s"]
    empty = type(counters)() if taken else None
    for name in taken:
        setattr(counters, name, getattr(empty, name))
    return taken


def add_counts(counters: CacheCounters | ServiceCounters, taken: dict[str, Any]) -> None:
    """Add the result of `take_counts`."""
    for name, value in taken.items():
        total = getattr(counters, name)
        if isinstance(total, dict):
            total |= {key: total[key] + amount if key in total else amount for key, amount in value.items()}
        else:
            setattr(counters, name, total + value)


def _origins(cache: NodeCache) -> dict[OriginName, tuple[OriginState, OriginPool]]:
    states = cache.origins.states
    return {(service, state.server.url): (state, pool) for state, (service, pool) in states.items()}
