"""Counters of the cache. The names are those of the metrics, without `edge_cache_`."""

from collections import defaultdict
from dataclasses import dataclass, field
from functools import partial

from edge.state.histogram import Histogram

# How a fill can end: `waited` if it waited for the origin to have the object.
OUTCOMES = ("origin", "peer", "waited", "failed")
_FILLS_S = (0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0, 30.0)
_by_reason = partial(defaultdict[str, int], int)


@dataclass(slots=True)
class CacheCounters:
    """Totals since the start."""

    requests: int = 0
    hits: int = 0
    misses: int = 0
    collapsed: int = 0  # requests that waited for the fill of another request
    revalidated: int = 0  # fills that were answered with 304
    stale_served: int = 0
    not_stored: int = 0
    refused: int = 0  # invalid requests
    served_bytes: int = 0  # bodies sent to viewers
    fills: int = 0
    filled_bytes: int = 0
    origin_bytes: int = 0  # of those: from origins, and not from other nodes
    streamed: int = 0  # fills whose bodies were sent to viewers while they arrived
    fills_delayed: int = 0  # fills that waited because other bodies in flight took too much memory
    fills_split: int = 0  # fills of large objects that were read part by part for the same reason
    resumed: int = 0  # of those: bodies that were interrupted and continued by a range request
    held: int = 0  # fills that waited for a segment that the origin did not have yet
    held_in_vain: int = 0  # of those: the segment did not appear in time
    peer_fills: int = 0  # fills that another node answered
    shield_fills: int = 0  # of those: the node is in the shield zone, and this one is not
    shield_bypasses: int = 0  # fills that the origin answered although another zone is the shield
    cut_off_fills: int = 0  # fills that another zone answered while this node got nothing from the origins
    peer_requests: int = 0  # requests of other nodes; they are part of `requests`
    fills_overtaken: int = 0  # fills that a purge made outdated
    purges: int = 0
    purged_objects: int = 0  # removed or marked stale
    tags_ignored: int = 0  # invalid, too long or too many
    disk_hits: int = 0  # hits that were read from disk
    disk_restored: int = 0  # stored responses found on disk at the start
    disk_junk: int = 0  # other files found there; they are not touched
    disk_written: int = 0  # stored responses
    disk_written_bytes: int = 0
    disk_skipped: defaultdict[str, int] = field(default_factory=_by_reason)  # stored in memory only
    disk_errors: defaultdict[str, int] = field(default_factory=_by_reason)
    peer_errors: defaultdict[str, int] = field(default_factory=_by_reason)  # of requests to other nodes
    fill_errors: defaultdict[str, int] = field(default_factory=_by_reason)  # failed or refused fills
    fill_s: dict[str, Histogram] = field(
        default_factory=lambda: {outcome: Histogram(_FILLS_S) for outcome in OUTCOMES}
    )
