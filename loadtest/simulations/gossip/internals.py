"""Private tables of a node that measurements and invariants must see."""

from edge.gossip import GossipNode
from edge.gossip.core import Core
from edge.model import RegionSum
from edge.state.orders.events import EventLog
from edge.state.reports import ReportTable


def core_of(node: GossipNode) -> Core:
    """Members, loads and queues."""
    return node._core


def sums_of(node: GossipNode) -> ReportTable[RegionSum]:
    """Sums of regions, by the node that published them."""
    return node._region_sums._reports


def log_of(node: GossipNode) -> EventLog:
    """Durable events."""
    return node._events._log
