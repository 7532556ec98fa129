"""Sums of the loads of a region, and what they say about its single nodes."""

from collections.abc import Iterable

from msgspec.structs import replace

from edge.model import HotSegment, Load, RegionSum

_FACTOR_MAX = 4  # by which sums correct the viewers of a node; bounds what a false sum can do


def sum_loads(loads: Iterable[Load], lost: int = 0, top: tuple[HotSegment, ...] = ()) -> RegionSum:
    """Add up the loads of nodes that take viewers. `lost` and `top` are as in `RegionSum`."""
    nodes = 0
    streams = 0
    kbps = 0
    capacity = 0
    for load in loads:
        if load.health and load.capacity:
            nodes += 1
            streams += load.streams
            kbps += load.kbps
            capacity += load.capacity
    return RegionSum(nodes, streams, kbps, capacity, lost, top)


def corrected(load: Load, known: RegionSum, reported: RegionSum) -> Load:
    """Correct an old load of a node by the change of its region since.

    Args:
        load: the latest known load.
        known: the sum of the latest known loads of the region.
        reported: the newer sum that the region itself has published.
    """
    if not (known.streams and reported.capacity):
        return load
    factor = min(_FACTOR_MAX, max(1 / _FACTOR_MAX, reported.streams / known.streams))
    return replace(load, streams=round(load.streams * factor))
