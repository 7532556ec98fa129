"""Questions to the router, and its answers. The fields appear in JSON on the admin port."""

from typing import NamedTuple


class RouteQuery(NamedTuple):
    """A request to choose a node for a viewer."""

    path: str  # hashed to rank the nodes
    zone: str = ""  # zone of the viewer; empty: unknown
    new: bool = True  # whether this may be a new viewer, whom a degraded node may reject
    region: str = ""  # region of the viewer; empty: that of the zone
    isp: str = ""  # provider of the viewer: within a zone its nodes are preferred
    previous: str = ""  # the viewer's current node, which is kept unless another one is clearly better
    viewer: str = ""  # identifies the viewer, so that a crowd for one path can be spread over several nodes
    prefers_asked: bool = (
        False  # whether the node that answers keeps the viewer, if it is as near as any and has room
    )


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
    allowed: float | None  # load from which on it gets no more viewers; None: it gets none at any load
    rank: int  # position by hash among equally near nodes, from 1; 0: it was not considered
    verdict: str  # why it was chosen or not


class Explanation(NamedTuple):
    """An answer, and why each other node was not chosen."""

    answer: RouteAnswer | None
    reason: str  # reason of the answer, or why there is none
    candidates: tuple[Candidate, ...]  # the chosen node, then the others by rank
