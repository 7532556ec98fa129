"""Which viewers of a node are under a bitrate cap. Each counts once, for the lowest cap that applies to them."""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from edge.decide.viewers.quality import Cap
from edge.model import PLACES_TOLD, CappedViewers
from edge.state.places import ZoneIsp

# The reasons of caps. They are labels of metrics.
QUALITY = "quality"  # players at a place stall
BANDWIDTH = "bandwidth"
OVERRIDE = "override"
SHARED = "shared"  # the cap of another node that serves the same viewers
LINK = "link"  # renditions of a stream are withdrawn


class Limit(NamedTuple):
    """A cap. The lowest sorts first."""

    kbps: int
    reason: str
    place: ZoneIsp  # where its viewers are shown


def capped_viewers(
    viewers: Mapping[ZoneIsp, float],
    of_places: Mapping[ZoneIsp, Cap],
    of_node: Sequence[Limit],
    of_streams: Sequence[tuple[Limit, float]],
) -> tuple[CappedViewers, ...]:
    """The `PLACES_TOLD` caps with most viewers.

    Args:
        viewers: of the node.
        of_places: see `agreed_caps`.
        of_node: the caps of all its viewers.
        of_streams: each with its stream's share of the viewers, which is taken to be equal at all places.
    """
    groups = [([*of_node, limit], share) for limit, share in of_streams]
    groups.append(([*of_node], 1 - sum(share for _, share in of_streams)))
    counts = defaultdict[Limit, float](float)
    for place, count in viewers.items():
        capped_place = place if place in of_places else (place[0], "")
        cap = of_places.get(capped_place)
        own = [Limit(cap.kbps, QUALITY, capped_place)] if cap and cap.kbps else []
        for limits, share in groups:
            if lowest := min(own + limits, default=None):
                counts[lowest] += share * count
    largest = sorted(counts, key=lambda limit: (-counts[limit], limit))[:PLACES_TOLD]
    rows = (CappedViewers(*limit.place, limit.reason, limit.kbps, round(counts[limit])) for limit in largest)
    return tuple(row for row in rows if row.viewers)
