"""How nodes share the limits that they have learned.

Nodes of one zone may be behind one link, and nodes of one zone address are behind one balancer. When that is full, each
learns its own part. If half of them have found a limit, it is taken to be a common one.
"""

from collections.abc import Iterable, Mapping, Sequence
from statistics import median_low

from msgspec import Struct

from edge.decide.overload.thresholds import LINK_PAYLOAD
from edge.model import Count
from edge.state.view import ClusterView, NodeView


class LearnedLimit(Struct, frozen=True):
    """The limit that a node reports to the cluster, and stores."""

    node: str
    kbps: Count  # its own part; 0: it has found that a limit is gone
    nodes: Count  # that served behind its link at that time, with itself


def neighbours(view: ClusterView) -> list[NodeView]:
    """The other members that may share this node's link: those of its zone address, or else of its zone."""
    me = view.me
    assert me
    link = me.member.zone_url or me.member.zone
    return [
        node for node in view.nodes if node is not me and (node.member.zone_url or node.member.zone) == link
    ]


def count_serving(others: Iterable[NodeView]) -> int:
    """How many nodes serve behind a link: this one, and those of its `neighbours` that take viewers."""
    return 1 + sum(node.takes_viewers for node in others)


def stored_kbps(limits: Mapping[str, LearnedLimit], name: str, others: Sequence[NodeView]) -> int:
    """The learned limit of a node, from its own report and those of its `neighbours`; 0 if there is none.

    A common limit also holds for nodes that have learned nothing themselves. While nodes are missing, the others have
    their parts. But further nodes make no part smaller, because each machine may have a limit of its own. A limit that
    is too high costs no more than none, and is soon corrected.
    """
    own = limits.get(name)
    reported = [own, *(limits.get(node.name) for node in others)]
    found = [limit for limit in reported if limit and limit.kbps]
    is_common = found and 2 * len(found) >= max(limit.nodes for limit in found)
    if not is_common:
        return own.kbps if own else 0
    serving = count_serving(others)
    sources = [own] if own else found
    return median_low(round(limit.kbps * max(1, limit.nodes / serving)) for limit in sources)


def spare_kbps(others: Iterable[NodeView]) -> float:
    """What `neighbours` leave unused of their learned limits. On a common link, this node can send that on top."""
    loads = (node.load.value for node in others if node.load and node.takes_viewers)
    learned = (load for load in loads if load.bandwidth_is == "learned")
    return sum(max(0.0, LINK_PAYLOAD * load.bandwidth_kbps - load.kbps) for load in learned)
