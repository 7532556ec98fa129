"""Streams, the faults of their encoders, and the moves that nodes know of."""

from edge.decide.orders.table import MOVES
from encoders.packager import SEGMENT_S

# Players begin three segments or parts behind the end, and the time to their next reload is part of the wait.
WAIT_MAX_S = {"hls": 2.5 * SEGMENT_S, "dash": 2.5 * SEGMENT_S, "ll": 1.5}
FAULTS = {
    "frozen": lambda encoder: encoder.freeze(),
    "gone": lambda encoder: setattr(encoder, "status", 404),
    "failing": lambda encoder: setattr(encoder, "status", 503),
    "ended": lambda encoder: encoder.end(),
    "restarted": lambda encoder: encoder.restart(),
}
STREAMS = (
    "hls",
    "dash",
    "ll",
    "hls-day",
    "hls-gaps",
    "hls-demand",
    "ll-demand",
    "dash-template",
    "dash-periods",
)


def moves_of(node):
    return {one["stream"]: one["moved_to"] for one in node.streams.status()}


def announced(node):
    return [one for one in node.gossip.durables() if MOVES.holds(one)]
