"""The values at or above which a node counts as busy or full, each with its reason.

A load is a number of viewers over a capacity. Processor time is a share of the time, 0 to 1. Lag is the time by which
the event loop is late. The settings `admission.lag_s` and `admission.safe_load` complete this table.
"""

from enum import StrEnum
from typing import NamedTuple

from edge.config import MonsoonConfig

# Processor time

# A node is full when its running sessions take this much. The rest is for segments that many request at once.
PROCESSOR_FULL = 0.8
# Running and beginning sessions together may take this much. So a node that is nearly full can still begin some.
PROCESSOR_WITH_STARTS = 0.9
# From here on, processor time limits the capacity. Below, what a node does anyway outweighs what its viewers cost.
PROCESSOR_COUNTS_FROM = 0.3
# It does so until it falls below this, so that the capacity does not flap.
PROCESSOR_COUNTS_UNTIL = 0.15
# Lag and processor time have other causes than viewers, too. So neither lowers the capacity below so many viewers.
FEW_VIEWERS = 100
# For lag, that minimum is at most this share of the capacity. Otherwise lag could never limit a small node.
FEW_VIEWERS_SHARE = 0.1

# Lag

# Up to this lag a node is fully healthy, because viewers do not notice it.
LAG_HARMLESS_S = 0.05
# At this lag its health is 0, and it gets no viewers. Each answer then takes a large part of a segment's duration.
LAG_USELESS_S = 1.0

# Bandwidth, as shares of what is set or learned

# Bodies fill this much of a full link. The rest are the headers of packets, TLS and HTTP.
LINK_PAYLOAD = 0.93
# Media may use this much. The rest is for TCP and TLS, and for players that fill their buffers.
LINK_MEDIA = 0.88
# Above this, packets queue, so a cap falls by a step.
LINK_CONGESTED = 0.93
# Below this, the link has room: no cap begins for a small shortage, and one that exists rises by a step.
LINK_ROOM = 0.8
# Below this, players get what they want. Above it, they may choose less, so their bitrate says little.
LINK_IDLE = 0.5

# Loads

# A capacity that is only estimated from the machine rises before the load exceeds this share of the lowest limit. That
# is below the load at which films are refused or a level ends, and above the one at which the chart adds pods.
ESTIMATE_LOAD_MAX = 0.8
# New viewers of a rewound stream or a film are admitted up to these shares of the limit. The rest is for live ones.
DVR_SHARE = 0.95
VOD_SHARE = 0.9
# Up to this load, a node serves the first seconds of a session that then moves from its own zone to another one.
# That uses the margin before bitrates are capped.
START_LOAD = 1.1
# The same for a viewer of another zone, who must leave room for those of this one.
GUEST_START_LOAD = 0.8
# From this level on, a node admits new viewers only up to `RESTRICTED_LOAD`, which leaves it room to recover.
RESTRICTED_LEVEL = 3
RESTRICTED_LOAD = 0.9
# At this level, a node gets viewers only if no other node can take them.
LAST_RESORT_LEVEL = 4


class Cause(StrEnum):
    """What can be short, in the order in which operators see it. The values are labels of metrics."""

    OVERRIDE = "override"  # an operator has set the level
    OUTAGE = "origin"  # the origin of a stream or a service fails
    LINK = "link"  # the link to the origins of a service is too thin
    CUT = "cut"  # the cluster is partitioned
    MINORITY = "partition"  # and this node is on the smaller side
    LOSS = "loss"  # probes of other nodes get no answer
    FAILING_FILLS = "fills"  # the origins of all streams fail
    ANY_LINK = "links"  # `LINK` has lasted for some seconds
    CAPPED = "capped"  # `BANDWIDTH` has lasted for some seconds
    BANDWIDTH = "bandwidth"  # viewers want more than this node can send
    ZONE_LOAD = "zone"
    NODE_LOAD = "capacity"
    LAG = "processor"


class LevelRule(NamedTuple):
    """A shortage that calls for a level. It begins when its smoothed signal reaches `enter`, and ends below `leave`."""

    cause: Cause
    level: int  # 0: the node only watches it
    enter: float
    leave: float


def level_rules(config: MonsoonConfig) -> tuple[LevelRule, ...]:
    """The rules for the levels of monsoon mode. Those of one cause are in order of level.

    A signal that is either true or false is smoothed as 1 and 0. It reaches 0.5 after 0.7 times `smoothing_s`.
    """
    loss = 1 - config.quality_low
    failures = config.origin_failures
    lag_s = config.lag_high_s
    return (
        # The larger side of a partition has all that it needs. The smaller one must be sure before it acts.
        LevelRule(Cause.CUT, 0, 0.5, 0.1),
        LevelRule(Cause.MINORITY, 2, 0.85, 0.2),
        # Loss is measured from some thirty probes. At low rates, chance alone halves and doubles it.
        LevelRule(Cause.LOSS, 0, loss / 2, loss / 8),
        LevelRule(Cause.LOSS, 1, loss, loss / 2),
        # Some failed fills are worth watching. With many, viewers get nothing new.
        LevelRule(Cause.FAILING_FILLS, 0, failures / 5, failures / 10),
        LevelRule(Cause.FAILING_FILLS, 2, failures, failures / 2),
        # These two have their own remedies. The level only tells other nodes and operators that one applies.
        LevelRule(Cause.ANY_LINK, 2, 0.5, 0.2),
        LevelRule(Cause.CAPPED, 1, 0.5, 0.2),
        # Loads change slowly, so a small gap between beginning and end keeps them from flapping.
        LevelRule(Cause.ZONE_LOAD, 1, config.load_high, config.load_high * 0.9),
        LevelRule(Cause.NODE_LOAD, RESTRICTED_LEVEL, config.load_full, config.load_full * 0.9),
        # Lag delays all answers of a node, so other nodes should send it fewer viewers, and then none.
        LevelRule(Cause.LAG, 0, lag_s / 4, lag_s / 8),
        LevelRule(Cause.LAG, RESTRICTED_LEVEL, lag_s, lag_s / 2),
        LevelRule(Cause.LAG, LAST_RESORT_LEVEL, 2 * lag_s, lag_s),
    )
