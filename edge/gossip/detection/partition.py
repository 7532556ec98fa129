"""Tells a network partition from node failures: many members that go silent together are a partition.

A partition is detected when a large share of the members, or nearly all of one zone, region or ISP, becomes suspect
or unreachable within a short time, or when no peer is left. While it lasts, lost members stay in the member table and
get no gossip; `PartitionReconnector` pings them (PROTOCOL.md, Partition).
"""

import math
from collections import Counter
from collections.abc import Callable

from edge.gossip.core import Core
from edge.gossip.detection.isolation import RegionIsolation
from edge.gossip.member_counts import MemberCounts
from edge.gossip.members import Change, Peer
from edge.gossip.timers import Timer
from edge.model import MISSING, PRESENT, Address, Member, Status, shorten_names
from edge.state.view import Partition

_CHECK_DELAY_S = 0.02  # so that changes that arrive together are evaluated together,
_CHECK_DELAY_PER_MEMBER_S = 20e-6  # or later in a large cluster, where a check takes longer
_CHECK_EVERY_S = 1.0
_PROBE_EVERY_S = 0.1
_PROBE_FOR_S = 2.0  # after the latest loss
_WINDOW_S = 10.0  # losses further apart belong to different events
_LABEL_SHARE = 0.8  # of one zone, region or ISP
_LOST_MIN = 2  # a single lost member is a node failure, unless it was the only peer
_NEAR = 0.5  # score from which losses count as correlated; below it a partition is over
_NEAR_LOST_MIN = 3
_GRACE_S = 5.0  # for suspects when a partition may be starting or has just ended
_NAMES_MAX = 12  # in the text of an event


class PartitionDetector:
    """Watches the member table of one node for partitions.

    Args:
        on_return: called when a lost member is alive again.
        probe_now: probes an address before its turn.
    """

    def __init__(
        self,
        core: Core,
        on_return: Callable[[Member, float], None],
        probe_now: Callable[[Address, float], None],
        now: float,
    ) -> None:
        self._core = core
        self._on_return = on_return
        self._probe_now = probe_now
        self._isolation = RegionIsolation(core, self._check_at, now)
        self._missing: dict[str, float] = {}  # suspect or unreachable members, and since when
        self._due = math.inf  # time of the next check
        self._timer: Timer | None = None
        self._next_probe_at = -math.inf
        self._grace_until = -math.inf  # after a partition, for lost members that have not answered yet
        self._lost_count = 0  # at the latest check
        self._score = 0.0  # at the latest check, see `partition_score`
        self.partition: Partition | None = None
        self.version = 0  # rises with each change of `partition`
        self._count = 0

    def on_change(self, change: Change, now: float) -> None:
        """Note a new member record. A member that was already missing when we first heard of it is not a loss."""
        before = change.before
        member = change.after
        if member.status not in MISSING:
            self._missing.pop(member.name, None)
            if member.status is Status.ALIVE and self._core.members.is_partitioned(member.name):
                self._on_return(member, now)
        elif before is not None and before.status in PRESENT:
            self._missing.setdefault(member.name, now)
        else:
            return
        self._check_at(now + max(_CHECK_DELAY_S, _CHECK_DELAY_PER_MEMBER_S * len(self._core.members)))

    def defers_unreachable(self, name: str, now: float) -> bool:
        """Whether a suspect must stay suspect for now, because others were lost at the same time."""
        since = self._missing.get(name)
        peer = self._core.members.get(name)
        if since is None or peer is None or peer.port_closed:
            return False
        near = self._score >= _NEAR
        defer_s = self._core.config.partition_hold_s
        if not (self.partition or (near and self._lost_count >= _NEAR_LOST_MIN)):
            # Two lost members of one zone may well have failed, and after a partition the last ones return late.
            defer_s = min(defer_s, _GRACE_S if near or now < self._grace_until else 0.0)
        return now - since < defer_s

    def lost_members(self) -> list[Member]:
        """Members on the other side of the partition."""
        return [peer.member for peer in self._core.members.peers() if peer.partitioned]

    def _check_at(self, due: float) -> None:
        if due < self._due:
            if self._timer:
                self._timer.cancel()
            self._due = due
            self._timer = self._core.timers.at(due, self._check)

    def _check(self, now: float) -> None:
        """Detect a partition, or update or end the current one."""
        self._due = math.inf
        self._timer = None
        core = self._core
        lost = self._find_lost(now)
        self._mark(lost)  # members that are back count again
        alone = not core.members.count_others(core.name, Status.ALIVE)
        self._lost_count = len(lost)
        self._score = partition_score(
            core.members.counts, lost, core.config.partition_share, alone=alone or self._isolation.is_cut_off
        )
        if self.partition is None and self._score >= 1:
            self._open(lost, now)
        elif self.partition and (not lost or self._score < _NEAR):
            self._close(lost, now)
        elif self.partition:
            self._update(self.partition, lost, now)
        self._mark(lost)
        if self._probe_doubtful(lost, now):
            self._check_at(now + _PROBE_EVERY_S)
        elif lost or self.partition:  # a single member that stays missing is left to the member table
            self._check_at(now + _CHECK_EVERY_S)

    def _mark(self, lost: list[Member]) -> None:
        self._core.members.set_partitioned([member.name for member in lost] if self.partition else [])

    def _probe_doubtful(self, lost: list[Member], now: float) -> bool:
        """Have a member probed before its turn if it may be lost, too. Return whether to continue.

        Candidates are the other members of the zones that lost some. In a partition, or near one, all members are:
        those on the other side look alive until their turn comes.
        """
        if len(lost) < _LOST_MIN or self._isolation.is_cut_off or self._is_settled(now):
            return False
        zones = dict.fromkeys(member.zone for member in lost)
        others = self._core.others(Status.ALIVE)
        doubtful = [member for member in others if member.zone in zones]
        if not doubtful and self._score >= _NEAR:
            doubtful = others
        if doubtful and now >= self._next_probe_at:
            self._next_probe_at = now + self._core.jitter(_PROBE_EVERY_S)
            self._probe_now(self._core.rng.choice(doubtful).address, now)
        return bool(doubtful)

    def _find_lost(self, now: float) -> list[Member]:
        """Members that went missing during the current event or shortly before it.

        Members whose host answered with a refusal are not lost: there the process has stopped, not the network.
        """
        since = (self.partition.since if self.partition else now) - _WINDOW_S
        missing = list[tuple[float, Peer]]()
        for name, at in list(self._missing.items()):
            peer = self._core.members.get(name)
            if peer is None or peer.hidden:
                del self._missing[name]
            elif not peer.port_closed:
                missing.append((at, peer))
        lost = [peer.member for at, peer in missing if at >= since or peer.member.status is Status.SUSPECT]
        return lost + self._find_cut_off() if self._isolation.is_cut_off else lost

    def _find_cut_off(self) -> list[Member]:
        """The members of other regions that no probe has found missing."""
        region = self._core.me.region
        others = self._core.others(*PRESENT)
        return [member for member in others if member.region != region and member.name not in self._missing]

    def _is_settled(self, now: float) -> bool:
        """Whether no further member was lost for some time."""
        return now - max([self._isolation.changed_at, *self._missing.values()]) > _PROBE_FOR_S

    def _reachable(self, lost: list[Member]) -> list[Member]:
        """All live members, including this node."""
        names = {member.name for member in lost}
        return [
            member for member in (self._core.me, *self._core.others(Status.ALIVE)) if member.name not in names
        ]

    def _open(self, lost: list[Member], now: float) -> None:
        core = self._core
        self._count += 1
        core.interval.partitioned = True
        core.interval.speed_up(now)
        core.awareness.reset()  # the missing answers were not this node's fault
        ident = f"{core.name}-{self._count}"
        self.partition = _build_partition(ident, now, self._reachable(lost), lost, settled=False)
        self.version += 1
        text = (
            f"partition {ident}: {_count_lost(self.partition)} lost so far: "
            f"{shorten_names(self.partition.lost, _NAMES_MAX)}"
        )
        core.emit("partition", core.name, text, now)

    def _update(self, before: Partition, lost: list[Member], now: float) -> None:
        settled = before.settled or self._is_settled(now)
        after = _build_partition(before.ident, before.since, self._reachable(lost), lost, settled=settled)
        if after == before:
            return
        self.partition = after
        self.version += 1
        if settled and (not before.settled or after.majority != before.majority):
            side = "majority" if after.majority else "minority"
            island = shorten_names(after.island, _NAMES_MAX)
            text = f"partition {after.ident}: this node is on the {side} side with {island}"
            text = f"{text}; {_count_lost(after)} lost: {shorten_names(after.lost, _NAMES_MAX)}"
            self._core.emit("island", self._core.name, text, now)

    def _close(self, lost: list[Member], now: float) -> None:
        before = self.partition
        assert before
        self.partition = None
        self.version += 1
        core = self._core
        core.interval.partitioned = False
        core.interval.speed_up(now)
        self._grace_until = now + _PROBE_FOR_S
        missing = f"; {len(lost)} still missing" if lost else ""
        names = shorten_names(before.lost, _NAMES_MAX)
        text = f"partition {before.ident} is over after {now - before.since:.1f} s; lost were {names}"
        core.emit("healed", core.name, text + missing, now)


def partition_score(counts: MemberCounts, lost: list[Member], share: float, *, alone: bool) -> float:
    """Return how much the losses look like a partition: from 1 on they are one.

    Args:
        counts: numbers of members; the live ones include this node.
        lost: all members that are suspect or unreachable because of the same event.
        share: share of all members that makes a partition.
        alone: whether this node reaches no peer, or none in another region.
    """
    if not lost:
        return 0.0
    if alone:
        return 1.0
    score = len(lost) / (counts.by_status[Status.ALIVE] + len(lost)) / share
    if len(lost) < _LOST_MIN:
        return min(score, _NEAR) / 2
    for labels, reachable_by_label in (
        ([member.zone for member in lost], counts.by_zone),
        ([member.region for member in lost], counts.by_region),
        ([member.isp for member in lost], counts.by_isp),
    ):
        for name, count in Counter(labels).items():
            if name and count >= _LOST_MIN:
                score = max(score, count / (count + reachable_by_label[name]) / _LABEL_SHARE)
    return score


def _build_partition(
    ident: str, since: float, reachable: list[Member], lost: list[Member], *, settled: bool
) -> Partition:
    zones = tuple(sorted(Counter(member.zone for member in lost).items()))
    majority = settled and len(reachable) > len(lost)
    return Partition(ident, since, _names(reachable), _names(lost), zones, settled, majority)


def _names(members: list[Member]) -> tuple[str, ...]:
    return tuple(sorted(member.name for member in members))


def _count_lost(partition: Partition) -> str:
    """For example "8 members (delhi 3, pune 5)"."""
    zones = ", ".join(f"{zone or 'no zone'} {count}" for zone, count in partition.lost_zones)
    return f"{len(partition.lost)} members ({zones})"
