"""The policy of the router, questions to it, and its answers. Their fields appear in JSON on the admin port."""

from dataclasses import dataclass
from typing import NamedTuple

from edge.config import RoutingConfig

IDLE_LOAD = 0.1  # loads below this are never above the bound: a nearly empty cluster needs no balancing
HEADROOM = 0.2  # share of the range between mean load and bound that is left for viewers from other nodes
# Of the full load: from this mean load on, even loads matter more than few caches for a path.
BUSY_SHARE = 0.5
BUSY_MARGIN = 0.005  # load above the mean of a busy zone up to which a node keeps the viewers of its paths
BUSY_PICKS = 4  # most nodes that are compared for each further viewer; two, if one of them is below the mean
BUSY_RANKS = 4  # nodes of a path that may keep its viewers in a busy zone


@dataclass(frozen=True, slots=True, kw_only=True)
class RoutingPolicy:
    """How to spread viewers. Loads are viewers over capacity."""

    load_bound: float = 1.25  # no node gets viewers above this multiple of the mean load
    full_load: float = 1.0  # a node with this load gets viewers only if all nodes are full
    hysteresis: float = 0.1  # smaller differences between loads are ignored

    @property
    def assigned_bound(self) -> float:
        """The multiple of the mean load up to which this node itself sends viewers."""
        return 1 + (self.load_bound - 1) * (1 - HEADROOM)


def policy_from_config(config: RoutingConfig) -> RoutingPolicy:
    """The policy for the settings in section `routing`."""
    return RoutingPolicy(
        load_bound=config.load_bound, full_load=config.full_load, hysteresis=config.hysteresis
    )


class RouteQuery(NamedTuple):
    """A request to choose a node for a viewer."""

    path: str  # hashed to rank the nodes
    zone: str = ""  # zone of the viewer; empty: unknown
    new: bool = True  # whether this may be a new viewer, whom a degraded node may reject
    region: str = ""  # region of the viewer; empty: that of the zone
    isp: str = ""  # provider of the viewer: within a zone its nodes are preferred
    previous: str = ""  # the viewer's current node, which is kept unless another one is clearly better
    viewer: str = ""  # identifies the viewer, so that a crowd for one path can be spread over several nodes
    # Whether the node that answers keeps the viewer, if it is as near as any and has room.
    prefers_asked: bool = False


class RouteAnswer(NamedTuple):
    """The chosen node."""

    node: str
    url: str  # its zone address or else its public URL, without a trailing slash
    reason: str


class Candidate(NamedTuple):
    """A node in an explanation."""

    node: str
    zone: str
    isp: str
    load: float  # viewers over capacity, with the viewers who are on their way
    allowed: float | None  # load at or above which it gets no more viewers; None: it gets none at any load
    rank: int  # position by hash among equally near nodes, from 1; 0: it was not considered
    verdict: str  # why it was chosen or not


class Explanation(NamedTuple):
    """An answer, and why each other node was not chosen."""

    answer: RouteAnswer | None
    reason: str  # reason of the answer, or why there is none
    candidates: tuple[Candidate, ...]  # the chosen node, then the others by rank
