"""A reroute: viewers of one place use other zones or CDNs, because their path to a zone is bad.

A place is the viewers of one provider in one zone. They are divided into groups, which move one by one. Group 0 always
stays, and shows when the path is well again. Content steering addresses viewers by shard, a zone and a number; that
number modulo `groups` is the group. A durable event tells all nodes of a reroute, and the newest of a place counts.
`reroute_planner` decides.
"""

from collections.abc import Mapping
from enum import StrEnum
from typing import Annotated

from msgspec import Meta, Struct, structs

from edge.decide.rendezvous import hash64
from edge.decide.routing.shards import Shard
from edge.decide.viewers.path_quality import CDN_PREFIX
from edge.state.places import ZoneIsp

REROUTE_TTL_S = 120  # the nodes of the bad zone renew it while it is needed
GROUPS_MAX = 16


class Phase(StrEnum):
    """The latest step. The values are labels of metrics."""

    TRYING = "trying"
    MOVED = "moved"
    STAYING = "staying"  # no better path has room for the rest
    RETURNING = "returning"
    ENDED = "ended"


class Target(Struct, frozen=True, array_like=True):
    """A zone or CDN that is or was used."""

    source: str  # see `NetworkPath`
    groups: tuple[Annotated[int, Meta(ge=1, lt=GROUPS_MAX)], ...]
    has_helped: bool | None = None  # None: it is on trial
    kbps: int = 0  # what viewers got there when that was decided; 0: too few had come
    bad_kbps: int = 0  # and at the bad zone

    @property
    def cdn(self) -> str:
        """The name of the CDN; empty for a zone."""
        return self.source.removeprefix(CDN_PREFIX) if self.source.startswith(CDN_PREFIX) else ""

    @property
    def name(self) -> str:
        """For operators."""
        return f"CDN {self.cdn}" if self.cdn else self.source


def name_viewers(place: ZoneIsp) -> str:
    """The viewers of a place, in words."""
    zone, isp = place
    return f"viewers of {isp} in {zone}" if isp else f"viewers in {zone}"


def describe_fault(place: ZoneIsp, bad_zone: str, poor_percent: int) -> str:
    """A bad path, in words."""
    return f"{poor_percent}% of the {name_viewers(place)} stalled or slowed down at {bad_zone}"


class Reroute(Struct, frozen=True, array_like=True):
    """The state of one place. Times are Unix seconds."""

    place: ZoneIsp
    bad_zone: str
    groups: Annotated[int, Meta(ge=1, le=GROUPS_MAX)]
    since: int
    changed_at: int
    poor_percent: int  # of its viewers, when it began
    phase: Phase = Phase.TRYING
    targets: tuple[Target, ...] = ()
    relapses: Annotated[int, Meta(ge=0)] = 0  # returns that have made the path bad again
    left_at: int = 0  # when groups last left the bad zone

    @property
    def used(self) -> list[Target]:
        """The targets that have viewers."""
        return [target for target in self.targets if target.groups]

    @property
    def staying(self) -> list[int]:
        """The groups at the bad zone."""
        return [group for group in range(self.groups) if self.target_of(group) is None]

    def ttl_s(self, usual_s: int) -> int:
        """The TTL of steering manifests: short, so that players follow the next step soon."""
        is_moving = self.phase in (Phase.TRYING, Phase.MOVED) and len(self.staying) > 1
        short_s = max(4, usual_s // 8) if is_moving else max(10, usual_s // 3)
        return min(usual_s, short_s) if self.used else usual_s

    def ended(self) -> Reroute:
        """The last state. It is kept for a while, until all players have learned of it."""
        return structs.replace(self, phase=Phase.ENDED)

    def target_at(self, source: str) -> Target | None:
        """The target for a zone or CDN, also if it is no longer used."""
        return next((target for target in self.targets if target.source == source), None)

    def target_of(self, number: int) -> Target | None:
        """Where the group or shard with a number goes; None if it stays."""
        return next((target for target in self.targets if number % self.groups in target.groups), None)

    def group_of(self, client: str) -> int:
        """The group of a new viewer, by its address or subnet."""
        return hash64(client) % self.groups if client.isascii() else 0

    def zone_for(self, client: str, zone: str) -> str:
        """Where a new viewer goes who would else go to a zone. Only steering leads to CDNs."""
        target = self.target_of(self.group_of(client)) if zone == self.bad_zone else None
        return target.source if target and not target.cdn else zone

    def shard_for(self, shard: Shard, address: str | None) -> Shard:
        """The shard that a viewer of this place gets in place of `shard`. `address` is None for a running session.

        A viewer who begins at a target gets a shard of the bad zone, and so returns with the others. The number of
        a shard gives its group (see `target_of`).
        """
        target = self.target_at(shard.zone)
        if address is None:  # a running session keeps its number, and so its group
            return Shard(self.bad_zone, shard.number) if target else shard
        group = self.group_of(address)
        if target and target.groups:
            if group not in target.groups:  # it needs a group that stays at the target where it has begun
                group = target.groups[group % len(target.groups)]
        elif shard.zone != self.bad_zone or not self.used:
            return shard
        # There may be more shards than groups. It gets the next lower number in its group, or else the first one.
        next_lower = shard.number - (shard.number - group) % self.groups
        return Shard(self.bad_zone, max(group, next_lower))

    def describe(self) -> str:
        """One sentence for operators, with the place, the cause, the targets and their results."""
        if self.phase is Phase.ENDED:
            return f"{name_viewers(self.place)} are no longer rerouted from {self.bad_zone}"
        parts = [describe_fault(self.place, self.bad_zone, self.poor_percent)]
        parts += filter(None, map(self._describe_target, self.targets))
        if self.phase is Phase.STAYING:
            has_helped = any(target.has_helped for target in self.targets)
            why = "no other path is better" if self.targets and not has_helped else "no other zone has room"
            parts.append(f"{len(self.staying) / self.groups:.0%} stay, because {why}")
        elif self.phase is Phase.RETURNING:
            parts.append(f"they return in steps while {self.bad_zone} is as good")
        return "; ".join(parts)

    def _describe_target(self, target: Target) -> str:
        """The result of a target in words; empty if it is unused and has not failed."""
        figures = f"{target.kbps} against {target.bad_kbps} kbit/s" if target.kbps else "too few went there"
        if target.has_helped is False:
            return f"{target.name} did not help ({figures})"
        if not target.groups:
            return ""
        share = f"{len(target.groups) / self.groups:.0%}"
        if target.has_helped:
            return f"{share} moved to {target.name}, which helped ({figures})"
        return f"{share} try {target.name}"


Reroutes = Mapping[ZoneIsp, Reroute]


def moved_places(reroutes: Reroutes) -> set[ZoneIsp]:
    """The places of which some viewers are rerouted. The figures of a zone include those of its providers."""
    return {(zone, name) for (zone, isp), reroute in reroutes.items() if reroute.used for name in (isp, "")}
