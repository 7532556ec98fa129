"""Decides when the viewers of a place leave a bad path, where they go, and when they return.

    a path is bad → a few try the nearest zone with room → better: the rest follow in steps → they return in steps
                                                         → no better: the next zone, then a CDN; at last they stay

A place is the viewers of one provider in one zone. A path is their network route to a source, which is a zone or a CDN.
A reroute divides them into groups, and moves groups from the bad zone to targets, which are other sources. A trial
sends a few groups to a new target to measure it. A relapse is a return after which the path is bad again.

A thin link looks well once most viewers have left it. So a return stops at the step after which viewers get less there
than elsewhere, and that step is undone only if the path is bad again.

Each node plans for the paths to its own zone, and waits for its turn before it publishes a step. Usually the first one
has done so by then. Times are Unix seconds.
"""

import dataclasses
import math
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from msgspec.structs import replace

from edge.decide.overload.fair_share import zones_lacking_bandwidth
from edge.decide.routing.reroutes import GROUPS_MAX, Phase, Reroute, Reroutes, Target
from edge.decide.routing.tiers import zone_distances
from edge.decide.routing.zone_address import fitness
from edge.decide.viewers.path_quality import (
    ADDRESSES_MIN,
    CDN_PREFIX,
    REPORTED,
    NetworkPath,
    PathStats,
    bad_paths,
)
from edge.model import Status
from edge.state.places import ZoneIsp
from edge.state.view import ClusterView, NodeView

REROUTES_MAX = 32
TURN_S = 2.0
_TURNS = 8

# Loads are viewers over the number at which a zone is full.
_FILL_LOAD = 0.8  # a zone takes groups up to this load
_KEEP_LOAD = 0.95  # and gives some back above this one

_TRIAL_VIEWERS = 12  # so that some of them ask for a steering manifest within seconds
_TRIAL_S = 40.0  # twice as long while fewer have come
_TARGETS_MAX = 6
_FAILED_ZONES_MAX = 2
_MOVE_EVERY_S = 4.0
_SETTLE_S = 25.0  # until players have followed a step, and the figures show it
_RETURN_AFTER_S = 60.0  # doubles with each relapse
_DOUBLINGS_MAX = 4
_RETURN_FACTOR = 1.5  # by which each step raises the viewers on the old path
_RETURN_GROUPS_MAX = 3
_RETRY_AFTER_S = 600.0  # if no other path was better

# For how long a step must have been due. Reports of other zones are up to 2 s old, and may show that all do badly.
_CONFIRM_S = {
    Phase.TRYING: 4.0,
    Phase.MOVED: 0.0,
    Phase.STAYING: 20.0,
    Phase.RETURNING: 8.0,
    Phase.ENDED: 8.0,
}


@dataclass(slots=True)
class ZoneLoad:
    """The sums of the nodes of a zone that serve normally."""

    viewers: float = 0.0
    capacity: float = 0.0


class Situation(NamedTuple):
    """All that a decision depends on."""

    paths: Mapping[NetworkPath, PathStats]
    bad: Collection[NetworkPath]  # the paths on which viewers do badly
    loads: Mapping[str, ZoneLoad]  # by zone
    choices: Sequence[str]  # the other zones, the nearest first, and then CDNs
    reroutes: Reroutes
    now: float

    def stats(self, reroute: Reroute, source: str) -> PathStats:
        """Those of a reroute's place at a source."""
        return self.paths.get(NetworkPath(reroute.place, source)) or PathStats()

    def compared(self, reroute: Reroute, target: Target) -> tuple[PathStats, PathStats]:
        """The figures at a target, and those of the same kind at the bad zone."""
        here = REPORTED if target.cdn else reroute.bad_zone
        return self.stats(reroute, target.source), self.stats(reroute, here)

    def is_better(self, reroute: Reroute, target: Target, standard_errors: float = 1.0) -> bool:
        """Whether viewers get more at a target than at the bad zone."""
        there, here = self.compared(reroute, target)
        return there.is_better(here, standard_errors)

    def is_bad(self, reroute: Reroute) -> bool:
        """Whether those who stay do badly, or cannot reach their zone at all.

        Viewers who cannot reach the zone send no samples, so that shows only by comparison. If 8 of 16 groups have
        moved and give 40 samples, the other 8 should give about 40 too. If they give none, they are cut off.
        """
        here = self.stats(reroute, reroute.bad_zone)
        staying = len(reroute.staying)
        elsewhere = sum(self.stats(reroute, target.source).addresses for target in reroute.used)
        expected = elsewhere * staying / max(1, reroute.groups - staying)
        is_cut = not here.viewers and expected >= _TRIAL_VIEWERS
        return is_cut or (reroute.place, reroute.bad_zone) in self.bad

    def needs_move(self, reroute: Reroute, standard_errors: float = 1.0) -> bool:
        """Whether those who stay do badly, or get less than those who have moved."""
        return self.is_bad(reroute) or any(
            self.is_better(reroute, target, standard_errors) for target in reroute.used
        )

    def group_size(self, reroute: Reroute) -> float:
        """The viewers in one group. No node sees those at CDNs, so their groups are left out."""
        sources = (reroute.bad_zone, *(target.source for target in reroute.targets))
        at_cdns = sum(len(target.groups) for target in reroute.targets if target.cdn)
        viewers = sum(self.stats(reroute, source).viewers for source in sources)
        return max(1.0, viewers) / max(1, reroute.groups - at_cdns)

    def room(self, reroute: Reroute, source: str, load: float) -> int:
        """How many more groups fit into a zone up to a load, with all who are on their way; negative above it.

        With a capacity of 1,000, 500 viewers and 100 on their way, four groups of 50 fit up to a load of 0.8.
        """
        if source.startswith(CDN_PREFIX):
            return GROUPS_MAX  # steering keeps within its bound
        zone = self.loads.get(source, ZoneLoad())
        # A target keeps room for the next step of its own viewers who return there from another reroute.
        ahead = 0 if source == reroute.bad_zone else _RETURN_GROUPS_MAX
        coming = sum(self._coming(other, source, ahead) for other in self.reroutes.values())
        return math.floor((load * zone.capacity - zone.viewers - coming) / self.group_size(reroute))

    def share_of_room(self, reroute: Reroute, source: str, load: float) -> int:
        """One place's part of `room`. The others that use a zone may take a step at the same moment."""
        room = self.room(reroute, source, load)
        if source.startswith(CDN_PREFIX):
            return room
        places = {reroute.place} | {
            other.place
            for other in self.reroutes.values()
            for target in other.used
            if target.source == source
        }
        # Both room and excess are rounded away from 0, so that each place can move at least one group.
        return math.ceil(room / len(places)) if room > 0 else room // len(places)

    def _coming(self, reroute: Reroute, zone: str, ahead: int) -> float:
        """The viewers who are assigned to a zone but have not arrived. In a return, `ahead` more groups count."""
        if zone == reroute.bad_zone:
            groups = len(reroute.staying)
            if reroute.phase is Phase.RETURNING:
                groups = min(reroute.groups, groups + ahead)
        elif target := reroute.target_at(zone):
            groups = len(target.groups)
        else:
            return 0.0
        return max(0.0, groups * self.group_size(reroute) - self.stats(reroute, zone).viewers)


def next_step(reroute: Reroute, seen: Situation) -> Reroute | None:
    """The state after the next step; None if none is due."""
    return (
        _leave_target(reroute, seen)
        or _end_trial(reroute, seen)
        or _move_more(reroute, seen)
        or _return(reroute, seen)
    )


def _leave_target(reroute: Reroute, seen: Situation) -> Reroute | None:
    """Take groups away from a target that is lost, has become bad as well, or is too full.

    A lost target loses its groups at once. The other two cases wait until the figures show the last step.
    """
    has_settled = seen.now >= reroute.changed_at + _SETTLE_S
    for target in reroute.used:
        if target.source not in seen.choices:
            return _with_target(reroute, replace(target, groups=()), Phase.MOVED)
        if not has_settled:
            continue
        is_bad = (reroute.place, target.source) in seen.bad
        if target.has_helped and is_bad and not seen.is_better(reroute, target):
            return _with_verdict(reroute, target, seen, has_helped=False)
        excess = -seen.share_of_room(reroute, target.source, _KEEP_LOAD)
        if excess > 0 and (step := _give_up_groups(reroute, seen, target, min(excess, len(target.groups)))):
            return step
    return None


def _give_up_groups(reroute: Reroute, seen: Situation, target: Target, count: int) -> Reroute | None:
    """Take `count` groups from a target that is too full; None if none of them has anywhere to go.

    A group that no target has counts as `staying` at the bad zone.
    """
    # Best is a step of the return that is due anyway, if it takes enough groups from this target.
    back = _step_back(reroute, seen)
    if back and sum(group in back.staying for group in target.groups) >= count:
        return back
    # Else they go to another target that has helped, or try a new one.
    kept = target.groups[:-count]
    given_up = target.groups[-count:]
    fewer = _with_target(reroute, replace(target, groups=kept), Phase.MOVED)
    moved = _add_groups(fewer, seen, given_up)
    if not (moved or _on_trial(reroute)):
        moved = _begin_trial(fewer, seen, given_up)
    step = moved or fewer
    # The rest go back to the bad zone as far as they fit there, and otherwise stay where they are.
    unplaced = [group for group in target.groups if group in step.staying]
    returning = unplaced[: max(0, seen.room(reroute, reroute.bad_zone, 1.0))]
    if not (moved or returning):
        return None
    # A return goes on, or those who are back would be moved again.
    phase = Phase.RETURNING if reroute.phase is Phase.RETURNING else step.phase
    return _with_target(step, replace(target, groups=(*kept, *unplaced[len(returning) :])), phase)


def _end_trial(reroute: Reroute, seen: Situation) -> Reroute | None:
    """Judge the target on trial. If it is better, more groups follow. If its time is up, the next one is tried."""
    if (target := _on_trial(reroute)) is None:
        return None
    if seen.is_better(reroute, target):
        judged = _with_verdict(reroute, target, seen, has_helped=True)
        if reroute.phase is Phase.RETURNING:
            return replace(judged, phase=Phase.RETURNING)
        return _move_more(judged, seen) or judged
    has_samples = seen.stats(reroute, target.source).addresses >= _TRIAL_VIEWERS
    trial_s = _TRIAL_S if has_samples else 2 * _TRIAL_S
    if seen.now < reroute.changed_at + trial_s or not seen.needs_move(reroute):
        return None
    reroute = _with_verdict(reroute, target, seen, has_helped=False)
    return _begin_trial(reroute, seen, _movable(reroute)) or replace(reroute, phase=Phase.STAYING)


def _move_more(reroute: Reroute, seen: Situation) -> Reroute | None:
    """Move more groups away from the bad zone, if those who stay still need that.

    Each step doubles the groups that have moved: 1, 2, 4, 8. After a relapse, a step only undoes one step of the
    return. If no target has room and no trial can begin, the phase becomes `STAYING`.
    """
    staying = len(reroute.staying)
    if reroute.phase is Phase.RETURNING:  # a move during a return is a relapse
        reroute = replace(reroute, relapses=reroute.relapses + 1)
    if reroute.relapses:
        is_needed = seen.is_bad(reroute)
        pause_s = _SETTLE_S
        count = staying - math.floor(staying / _RETURN_FACTOR)
    else:
        is_needed = seen.needs_move(reroute)
        pause_s = _MOVE_EVERY_S
        count = max(1, reroute.groups - staying)
    if not is_needed or _on_trial(reroute):
        return None
    if reroute.used and (staying == 1 or seen.now < reroute.changed_at + pause_s):  # one group always stays
        return None
    groups = _movable(reroute)
    if step := _add_groups(reroute, seen, groups[:count]) or _begin_trial(reroute, seen, groups):
        return step
    return replace(reroute, phase=Phase.STAYING) if reroute.phase is not Phase.STAYING else None


def _return(reroute: Reroute, seen: Situation) -> Reroute | None:
    """Let groups return. If none is away, end the reroute; but wait if no path was better, to delay new trials."""
    waited_s = seen.now - reroute.changed_at
    if not reroute.used:
        pause_s = _RETRY_AFTER_S if reroute.phase is Phase.STAYING else 0.0
        return reroute.ended() if waited_s >= pause_s else None
    return _step_back(reroute, seen) if waited_s >= _SETTLE_S else None


def _step_back(reroute: Reroute, seen: Situation) -> Reroute | None:
    """Return some groups if the old path is as good again; None if not, or if it is too early or they do not fit.

    Step by step, the groups at the bad zone grow from 1 to 2, 3, 5, 8, 11, 14 and 16.
    """
    wait_s = _RETURN_AFTER_S * 2 ** min(reroute.relapses, _DOUBLINGS_MAX)
    if seen.now < reroute.left_at + wait_s:
        return None
    # The margin is wider, or a few small screens on the old path would keep all others away.
    if seen.needs_move(reroute, standard_errors=1.5):
        return None
    wanted = min(_RETURN_GROUPS_MAX, math.ceil(len(reroute.staying) * (_RETURN_FACTOR - 1)))
    count = min(wanted, seen.room(reroute, reroute.bad_zone, 1.0))
    if count <= 0:
        return None
    rooms = {target.source: seen.room(reroute, target.source, _KEEP_LOAD) for target in reroute.used}
    for _ in range(min(count, reroute.groups - len(reroute.staying))):
        # The fullest target gives a group back. All with room count as equal; then the farthest, the last one, does.
        giver = min(reversed(reroute.used), key=lambda target: min(1, rooms[target.source]))
        rooms[giver.source] += 1
        reroute = _with_target(reroute, replace(giver, groups=giver.groups[:-1]), Phase.RETURNING)
    return reroute if reroute.used else reroute.ended()


def _on_trial(reroute: Reroute) -> Target | None:
    return next((target for target in reroute.used if target.has_helped is None), None)


def _movable(reroute: Reroute) -> tuple[int, ...]:
    """The groups that may leave the bad zone, from the last one on."""
    return tuple(reversed(reroute.staying[1:]))


def _begin_trial(reroute: Reroute, seen: Situation, offered: tuple[int, ...]) -> Reroute | None:
    """Send about `_TRIAL_VIEWERS` of the offered groups to an untried zone or CDN; None if none has room."""
    judged = tuple(target for target in reroute.targets if target.has_helped is not None)
    if len(judged) >= _TARGETS_MAX:
        return None
    reroute = replace(reroute, targets=judged)
    wanted = min(math.ceil(_TRIAL_VIEWERS / seen.group_size(reroute)), len(reroute.staying) // 2)
    untried = [source for source in seen.choices if not reroute.target_at(source)]
    cdns = [source for source in untried if source.startswith(CDN_PREFIX)]
    zones = [source for source in untried if source not in cdns]
    # The nearest zone where most of the trial fits comes first. A small part may have too few viewers for a verdict.
    # Once a target has helped, the rest are likely to follow, so the zone should have room for them too.
    needed = len(offered) if any(target.has_helped for target in judged) else wanted
    zones.sort(key=lambda zone: -min(needed, seen.room(reroute, zone, _FILL_LOAD)))
    # Once `_FAILED_ZONES_MAX` targets were no better, only CDNs are tried.
    failed = sum(not target.has_helped for target in judged)
    for source in cdns if failed >= _FAILED_ZONES_MAX else zones + cdns:
        if groups := _groups_for(reroute, seen, source, offered[:wanted]):
            return replace(reroute, phase=Phase.TRYING, targets=(*judged, Target(source, groups)))
    return None


def _add_groups(reroute: Reroute, seen: Situation, offered: tuple[int, ...]) -> Reroute | None:
    """Send groups to the nearest target that has helped and has room."""
    for target in reroute.targets:
        is_usable = target.has_helped and target.source in seen.choices
        if is_usable and (groups := _groups_for(reroute, seen, target.source, offered)):
            return _with_target(reroute, replace(target, groups=target.groups + groups), Phase.MOVED)
    return None


def _groups_for(reroute: Reroute, seen: Situation, source: str, offered: tuple[int, ...]) -> tuple[int, ...]:
    """As many of some groups as have room."""
    return offered[: max(0, seen.share_of_room(reroute, source, _FILL_LOAD))]


def _with_verdict(reroute: Reroute, target: Target, seen: Situation, *, has_helped: bool) -> Reroute:
    """Record whether a target has helped, with the figures for operators. One that has not loses its groups."""
    there, here = seen.compared(reroute, target)
    kbps = there.kbps if there.addresses >= ADDRESSES_MIN else 0
    judged = Target(target.source, target.groups if has_helped else (), has_helped, kbps, here.kbps)
    return _with_target(reroute, judged, Phase.MOVED)


def _with_target(reroute: Reroute, new: Target, phase: Phase) -> Reroute:
    targets = tuple(new if target.source == new.source else target for target in reroute.targets)
    return replace(reroute, phase=phase, targets=targets)


def _serves_normally(node: NodeView) -> bool:
    """Whether a node is fit for viewers. A suspect one counts: with packet loss, healthy nodes are often suspected."""
    if node.member.status is Status.SUSPECT:
        node = dataclasses.replace(node, member=replace(node.member, status=Status.ALIVE))
    return fitness(node) == 0


def zone_loads(view: ClusterView, full_load: float) -> dict[str, ZoneLoad]:
    """The sums of each zone that takes viewers. A node's capacity counts up to the share `full_load`."""
    loads = dict[str, ZoneLoad]()
    for node in view.nodes:
        if node.load and _serves_normally(node):
            zone = loads.setdefault(node.member.zone, ZoneLoad())
            zone.viewers += node.viewers
            zone.capacity += full_load * node.load.value.capacity
    return loads


def other_zones(view: ClusterView) -> list[str]:
    """The zones to which viewers have another path than to this node's, and whose reports it gets; nearest first."""
    if (me := view.me) is None:
        return []
    own = me.member
    distances = zone_distances(view).get(own.zone, {})
    ranks = {
        member.zone: (member.region != own.region, distances.get(member.zone, math.inf), member.zone)
        for member in (node.member for node in view.nodes if node.takes_viewers or _serves_normally(node))
        if member.zone not in ("", own.zone)
        and member.viewer_url != own.viewer_url  # the same URL would be the same path
        and (member.region == own.region or not view.regions)  # with regions, reports come only from its own
    }
    return sorted(ranks, key=ranks.__getitem__)


def turn_s(view: ClusterView, zone: str) -> float:
    """For how long this node lets the other nodes of its zone act first."""
    before = sum(node.member.zone == zone and node.name < view.self_name for node in view.alive)
    return TURN_S * min(before, _TURNS)


@dataclass(eq=False, repr=False)
class ReroutePlanner:
    """The steps of one node."""

    zone: str  # of the node
    shards: int  # of content steering
    full_load: float  # share of its capacity at or above which a node gets no new viewers

    def __post_init__(self) -> None:
        # Place, its current reroute, and the phase of the next step → since when that step has been due.
        self._due_since = dict[tuple[ZoneIsp, Reroute | None, Phase], float]()

    def plan(
        self,
        view: ClusterView,
        paths: Mapping[NetworkPath, PathStats],
        reroutes: Reroutes,
        cdns: Iterable[str],
        now: float,
    ) -> list[Reroute]:
        """The new states to publish. `cdns` are those that may get rerouted players. Call it about once a second."""
        bad = bad_paths(paths)
        was_due, self._due_since = self._due_since, {}
        # Behind a full link all paths look bad. Steering already moves the excess, so no reroute begins.
        new_bad = () if bad and self.zone in zones_lacking_bandwidth(view) else bad
        if not (planned := self._planned(paths, new_bad, reroutes, now)):
            return []
        current = dict(reroutes)
        choices = [*other_zones(view), *(CDN_PREFIX + name for name in cdns)]
        seen = Situation(paths, bad, zone_loads(view, self.full_load), choices, current, now)
        steps = []
        for reroute in planned:
            place = reroute.place
            if place not in current and len(current) >= REROUTES_MAX:
                continue
            if (step := next_step(reroute, seen)) is None:
                continue
            # A step is published once it has been due without a break, and other nodes have had their turn.
            key = (place, reroutes.get(place), step.phase)
            self._due_since[key] = was_due.get(key, now)
            if now >= self._due_since[key] + _CONFIRM_S[step.phase] + turn_s(view, self.zone):
                left_at = int(now) if len(step.staying) < len(reroute.staying) else step.left_at
                current[place] = replace(step, changed_at=int(now), left_at=left_at)
                steps.append(current[place])
        return steps

    def _planned(
        self,
        paths: Mapping[NetworkPath, PathStats],
        bad: Collection[NetworkPath],
        reroutes: Reroutes,
        now: float,
    ) -> list[Reroute]:
        """The running reroutes from this zone, and a new one for each other bad path to it."""
        running = {place: reroute for place, reroute in reroutes.items() if reroute.phase is not Phase.ENDED}
        for (place, source), stats in paths.items():
            if source == self.zone and place not in running and (place, source) in bad:
                # It is a relapse if the place's previous reroute, which is kept for a while, has ended with a return.
                ended = reroutes.get(place)
                has_returned = ended and any(target.has_helped is not False for target in ended.targets)
                running[place] = Reroute(
                    place,
                    source,
                    min(self.shards, GROUPS_MAX),
                    since=int(now),
                    changed_at=int(now),
                    poor_percent=round(100 * stats.poor_share),
                    relapses=ended.relapses + 1 if ended and has_returned else 0,
                )
        return [running[place] for place in sorted(running) if running[place].bad_zone == self.zone]
