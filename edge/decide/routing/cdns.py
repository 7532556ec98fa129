"""Other CDNs: which one a new session gets, and how many viewers this node may send to each.

Nodes decide alone. Each uses an equal part of a CDN's bound, so all together stay within it. Members that cannot be
reached keep their part: on the other side of a network partition they may still send viewers there. A node that joins
or restarts gets its part little by little, while the viewers stop counting who were sent there before.

A CDN's bound is its setting `max_mbps`. Nodes do not see viewers leave a CDN, so each viewer counts for `session_s`.
Steered players are those that follow content steering, which moves them in groups called shards.
"""

import math
from collections import Counter
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from enum import Enum
from functools import partial
from typing import NamedTuple

from edge.config.cdns import Cdn
from edge.decide.routing.shards import hash_fraction
from edge.model import Status, generation_of
from edge.state.view import ClusterView
from edge.state.viewers.throughput_reports import ThroughputReports

HYSTERESIS = 0.02  # viewers return to nodes once one has this much of its capacity free
SESSIONS_MAX = 500_000  # viewers that a node counts at one CDN
UNHEALTHY_AFTER = 2  # failed checks in a row
RESERVED_S = 3.0  # a lease has ended after this time, and its followers are reported
_STARTED_TOGETHER_S = 600  # nodes whose starts differ by less began with the cluster


class Need(Enum):
    """Why a new session gets another CDN. The value is the name in metrics."""

    SHARE = "share"  # a fixed part of all viewers
    OVERFLOW = "overflow"  # no node has room
    FAILOVER = "failover"  # no node is available


# The roles that meet each need, in the order of preference.
_ROLES = {
    Need.SHARE: ("share",),
    Need.OVERFLOW: ("overflow",),
    Need.FAILOVER: ("failover", "overflow"),
}


class CdnQuery(NamedTuple):
    """A new session."""

    viewer: str
    service: str = ""  # empty: no service has its path
    may_use: Callable[[Cdn], bool] = lambda _: True  # whether the viewer's token allows a CDN
    # Gets each counter that the choice adds to, and calls it with the number of viewers.
    on_count: Callable[[Callable[[int], None]], None] = lambda counter: counter(1)


@dataclass(slots=True)
class Reservation:
    """Room at a CDN that is kept for the followers of a lease."""

    viewers: float
    until: float

    def use(self, viewers: int) -> None:
        """Some followers have been reported, and count by their names now."""
        self.viewers -= viewers


class Membership(NamedTuple):
    """What the part of a node depends on."""

    members: int = 1  # each may use an equal part of a CDN's bound
    joined_s: float = math.inf  # since this node joined the running cluster; infinite if it began with it

    @classmethod
    def of(cls, view: ClusterView, age_s: float) -> Membership:
        """The membership of the node whose view this is; `age_s` is the time since that node started.

        It has joined a running cluster if it has started clearly later than the oldest member.
        """
        members = [node.member for node in view.nodes if node.member.status is not Status.LEFT]
        # A member's generation is the time of its start, in seconds.
        starts = {member.name: generation_of(member.incarnation) for member in members}
        has_joined = starts.get(view.self_name, 0) - min(starts.values(), default=0) > _STARTED_TOGETHER_S
        return cls(max(1, len(members)), age_s if has_joined else math.inf)


def viewers_max(cdn: Cdn, node: Membership) -> float:
    """How many viewers a node may have at a CDN at a time.

    It is the node's equal part of those who fit into `max_mbps`. After the node has joined, that part grows evenly
    from 0 within `session_s`.
    """
    if not cdn.max_mbps:
        return math.inf
    return cdn.max_mbps * 1000 / cdn.viewer_kbps / node.members * min(1.0, node.joined_s / cdn.session_s)


class CdnState:
    """One CDN as this node sees it."""

    def __init__(self, cdn: Cdn) -> None:
        self.cdn = cdn
        self.checks = 0  # health checks
        self.checks_failed = 0
        self.failed_in_row = 0
        self.sent = Counter(dict.fromkeys(Need, 0))  # viewers that this node sent there
        # Viewers who did not get it. "full": this node's part of the bound is used up. "denied": they may not have
        # its token or stream.
        self.missed = Counter[str]()
        self.reports = ThroughputReports()  # for operators; no choice depends on them
        self._sessions: dict[str, float] = {}  # viewer → time at which they were sent there; the oldest first
        self._reservations: list[Reservation] = []

    @property
    def healthy(self) -> bool:
        """Whether viewers may be sent there."""
        return self.failed_in_row < UNHEALTHY_AFTER

    @property
    def is_fallback(self) -> bool:
        """Whether steered players may use it."""
        return self.healthy and self.cdn.role != "share" and self.cdn.signing == "none"

    def on_check(self, *, healthy: bool) -> None:
        """Note the result of a health check."""
        self.checks += 1
        if healthy:
            self.failed_in_row = 0
        else:
            self.checks_failed += 1
            self.failed_in_row += 1

    def viewers(self, now: float) -> int:
        """Viewers redirected to the CDN by this node in the last `session_s`; 0 without a bound."""
        while self._sessions:
            viewer, began = next(iter(self._sessions.items()))
            if now - began < self.cdn.session_s:
                break
            del self._sessions[viewer]
        return len(self._sessions)

    def counts(self, viewer: str, now: float) -> bool:
        """Whether a viewer counts towards the bound."""
        return self.viewers(now) > 0 and viewer in self._sessions

    def add(self, viewer: str, now: float) -> None:
        """Count a viewer who was sent to this CDN. Viewers are counted only if it has `max_mbps`."""
        if self.cdn.max_mbps and self.viewers(now) < SESSIONS_MAX:
            self._sessions.setdefault(viewer, now)

    def accepts(self, viewer: str, node: Membership, now: float) -> bool:
        """Whether this node's part of the bound has room for a viewer, or counts them already."""
        if not self.cdn.max_mbps or self.counts(viewer, now):
            return True
        return self._free(node, now) - self._reserved(now) >= 1

    def reserve(self, viewers: float, node: Membership, now: float) -> Reservation:
        """Keep room for up to so many new viewers. Most of it may stay unused, so half of all room is never kept."""
        reservation = Reservation(viewers, now + RESERVED_S)
        if self.cdn.max_mbps:
            reservation.viewers = max(0, min(viewers, (self._free(node, now) / 2 - self._reserved(now)) // 8))
            self._reservations.append(reservation)
        return reservation

    def _free(self, node: Membership, now: float) -> float:
        return min(SESSIONS_MAX, viewers_max(self.cdn, node)) - self.viewers(now)

    def _reserved(self, now: float) -> float:
        self._reservations = [kept for kept in self._reservations if kept.viewers > 0 and now < kept.until]
        return sum(kept.viewers for kept in self._reservations)

    def room(self, node: Membership, now: float) -> float:
        """How many more viewers all members together may send there, if the others sent as many as this node."""
        return node.members * max(0.0, viewers_max(self.cdn, node) - self.viewers(now))


class CdnSelector:
    """The other CDNs of one node."""

    def __init__(self, cdns: Iterable[Cdn] = ()) -> None:
        self.by_name: dict[str, CdnState] = {}
        self.needs = frozenset[Need]()  # that some CDN is meant for
        # The load limits at which the last new session has found no node with room.
        self.overflowing: set[float] = set()
        self.replace(cdns)

    def replace(self, cdns: Iterable[Cdn]) -> None:
        """Use these CDNs from now on. Those with a known name keep their counts."""
        known, self.by_name = self.by_name, {}
        for cdn in cdns:
            self.by_name[cdn.name] = known.get(cdn.name) or CdnState(cdn)
            self.by_name[cdn.name].cdn = cdn
        self.states = tuple(self.by_name.values())
        roles = {state.cdn.role for state in self.states}
        self.needs = frozenset(need for need in Need if roles.intersection(_ROLES[need]))

    def choose(self, need: Need, query: CdnQuery, node: Membership, now: float) -> Cdn | None:
        """The CDN for a new session, and count it there; None if none is healthy and below its bound."""
        if need is Need.SHARE:
            candidates = self.with_share(query)
        else:
            fitting = [state for state in self.states if state.cdn.serves(query.service)]
            candidates = [state for role in _ROLES[need] for state in fitting if state.cdn.role == role]
        for state in candidates:
            if not state.healthy:
                continue
            if not query.may_use(state.cdn):
                query.on_count(partial(_add_to, state.missed, "denied"))
            elif not state.accepts(query.viewer, node, now):
                query.on_count(partial(_add_to, state.missed, "full"))
            else:
                state.add(query.viewer, now)
                query.on_count(partial(_add_to, state.sent, need))
                return state.cdn
        return None

    def with_share(self, query: CdnQuery) -> list[CdnState]:
        """The CDN whose fixed share includes a viewer, if there is one. All nodes give the same answer."""
        shared = [one for one in self.states if one.cdn.role == "share" and one.cdn.serves(query.service)]
        # The hash puts the viewer on a scale from 0 to 100, on which the shares of the CDNs follow each other.
        position = 100 * hash_fraction(f"cdn {query.viewer}") if shared else 0.0
        for state in shared:
            position -= state.cdn.percent
            if position < 0:
                return [state]
        return []

    def fallbacks(self, shard: str, viewers: int, node: Membership, now: float) -> tuple[Cdn, ...]:
        """The CDNs that steered players may use when their nodes fail.

        A CDN with room for a tenth of all `viewers` is named to a tenth of the shards, which a hash selects. So it
        stays within its bound even if all nodes fail.
        """
        return tuple(
            state.cdn
            for state in self.states
            if state.is_fallback
            and hash_fraction(f"{state.cdn.name} {shard}") * viewers < state.room(node, now)
        )

    def on_room(self, load_limit: float, *, found: bool) -> None:
        """Note whether a node had room for a new session with this load limit."""
        if found:
            self.overflowing.discard(load_limit)
        else:
            self.overflowing.add(load_limit)


def _add_to[Label](counts: Counter[Label], label: Label, viewers: int) -> None:
    counts[label] += viewers
