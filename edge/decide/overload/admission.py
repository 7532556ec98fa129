"""Admission control: whether a node accepts a new session, and which other nodes could.

Running sessions are never rejected. As a node fills up it first rejects new VOD sessions, then DVR, then live.
"""

import random
from collections.abc import Mapping
from dataclasses import dataclass, replace
from enum import Enum

from edge.decide.overload.fair_share import Offer
from edge.decide.overload.policy import RESTRICTED_LEVEL, RESTRICTED_LOAD_MAX, is_last_resort
from edge.decide.routing.zone_address import sharing_address
from edge.state.view import ClusterView, NodeView

# Loads up to which a node serves the start of a session that then moves to another zone. For its own zone's overflow,
# it uses the margin before bitrates are capped. Viewers of other zones must leave room for its own.
_START_LOAD = 1.1
_GUEST_START_LOAD = 0.8


class Priority(Enum):
    """Priority of a new session. The value is the share of the safe load up to which it is accepted."""

    LIVE = 1.0
    DVR = 0.95
    VOD = 0.9


@dataclass(frozen=True, slots=True, kw_only=True)
class Session:
    """A viewer who requests a multivariant playlist or an MPD."""

    watching: bool  # whether this viewer already has a session on this node
    priority: Priority = Priority.LIVE


def load_limit(priority: Priority, safe_load: float, level: int = 0) -> float:
    """Load (viewers over capacity) from which a node at this degradation level rejects new sessions."""
    return min(safe_load * priority.value, RESTRICTED_LOAD_MAX if level >= RESTRICTED_LEVEL else safe_load)


def admits(session: Session, viewers: int, capacity: int, limit: float) -> bool:
    """Whether a node with `viewers` of `capacity` viewers accepts a session; `limit` is from `load_limit`."""
    return session.watching or has_capacity(viewers, capacity, limit)


def has_capacity(viewers: int, capacity: int, limit: float) -> bool:
    """Whether the load stays within the limit with one more viewer."""
    return viewers + 1 <= limit * capacity


def node_has_capacity(node: NodeView, pending: int, limit: float) -> bool:
    """Whether a node can take one more viewer, given its last report and `pending` viewers sent there since."""
    if node.load is None:
        return True  # it has not reported its load yet
    load = node.load.value
    restricted = load.level >= RESTRICTED_LEVEL
    return has_capacity(
        load.streams + pending, load.capacity, min(limit, RESTRICTED_LOAD_MAX) if restricted else limit
    )


def with_capacity(view: ClusterView, pending: Mapping[str, int], limit: float) -> ClusterView:
    """The view reduced to nodes that can take a viewer.

    Members lost in a network partition are not alive, so viewers stay on this side of it.
    """
    nodes = tuple(
        node
        for node in view.nodes
        if node.takes_viewers
        and not is_last_resort(node)
        and node_has_capacity(node, pending.get(node.name, 0), limit)
    )
    return replace(view, nodes=nodes)


def others_with_capacity(view: ClusterView, pending: Mapping[str, int], limit: float) -> ClusterView:
    """As `with_capacity`, without this node and its zone address: where to redirect a session that it rejects."""
    here = {view.self_name, *(node.name for node in sharing_address(view))}
    available = with_capacity(view, pending, limit)
    return replace(available, nodes=tuple(node for node in available.nodes if node.name not in here))


def start_capacity(view: ClusterView, chosen: str, fair_kbps: float, *, is_guest: bool) -> int:
    """Up to how many viewers this node serves the start of a session for which routing has `chosen` another zone."""
    me = view.node(view.self_name)
    other = view.node(chosen)
    if (
        not (me and me.load and me.takes_viewers and other)
        or is_last_resort(me)
        or me.level >= RESTRICTED_LEVEL
    ):
        return 0
    load = me.load.value
    if not is_guest:
        return min(int(_START_LOAD * Offer(fair_kbps).capacity(load)), load.viewers_max)
    # The other zone counts these viewers only when they arrive.
    return int(_GUEST_START_LOAD * load.capacity) if other.ratio < _GUEST_START_LOAD else 0


def followers_max(viewers: int, capacity: int, limit: float) -> int:
    """How many more viewers may follow a decision for one, to a node with `viewers` of `capacity`.

    Many such decisions can hold at once, for different streams and places and in different processes. So each gets
    only a small part of the room that is left.
    """
    return max(0, int(min(capacity / 100, (limit * capacity - viewers) / 16)))


def retry_after_s(min_s: int, rng: random.Random) -> int:
    """Random `Retry-After` from `min_s` to twice that, so that rejected viewers do not all return at once."""
    return rng.randint(min_s, 2 * min_s)
