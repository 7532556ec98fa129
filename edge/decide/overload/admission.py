"""Whether a node has room for a new session. `edge.decide.routing.sessions` says what follows from that."""

import random
from enum import Enum

from edge.decide.overload import thresholds
from edge.decide.overload.thresholds import RESTRICTED_LEVEL, RESTRICTED_LOAD
from edge.state.view import NodeView


class Priority(Enum):
    """What a new viewer watches. The value is the share of `admission.safe_load` up to which they are admitted."""

    LIVE = 1.0
    DVR = thresholds.DVR_SHARE
    VOD = thresholds.VOD_SHARE


def load_limit(priority: Priority, safe_load: float, level: int = 0) -> float:
    """The load (viewers over capacity) up to which a node at a level of monsoon mode admits new sessions."""
    return _at_level(safe_load * priority.value, level)


def has_room(viewers: int, capacity: int, limit: float) -> bool:
    """Whether the load stays within the limit with one more viewer."""
    return viewers + 1 <= limit * capacity


def node_has_room(node: NodeView, pending: int, limit: float) -> bool:
    """Whether a node can take one more viewer, given its last report and `pending` viewers sent there since."""
    if node.load is None:
        return True  # it has not reported its load yet
    load = node.load.value
    return has_room(node.viewers + pending, load.capacity, _at_level(limit, load.level))


def followers_max(viewers: int, capacity: int, limit: float) -> int:
    """How many more viewers may reuse one decision to admit a viewer, at a node with `viewers` of `capacity`.

    Many such decisions can hold at once, for different streams and places and in different processes. So each gets only
    a sixteenth of the room that is left, and at most 1% of the capacity.
    """
    return max(0, int(min(capacity / 100, (limit * capacity - viewers) / 16)))


def retry_after_s(min_s: int, rng: random.Random) -> int:
    """Random `Retry-After` from `min_s` to twice that, so that refused viewers do not all return at once."""
    return rng.randint(min_s, 2 * min_s)


def _at_level(limit: float, level: int) -> float:
    """A load limit, lowered for a node whose level of monsoon mode restricts new viewers."""
    return min(limit, RESTRICTED_LOAD) if level >= RESTRICTED_LEVEL else limit
