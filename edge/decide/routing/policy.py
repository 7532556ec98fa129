"""The settings of routing decisions."""

from dataclasses import dataclass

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
