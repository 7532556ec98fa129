"""Compares the clocks of this machine, the nodes and the encoder.

The Date of a response is not used, because it is that of the stored object.
"""

from collections.abc import Sequence

from edge.doctor.nodes import NodeAnswer
from edge.doctor.report import Diagnosis, duration
from edge.doctor.stream import TrackPlaylist
from edge.doctor.urls import shown

TOLERANCE_S = 2.0
ENCODER_DELAY_S = 30.0  # by which the dates in a live playlist may be behind, besides three segments
_NTP = "Synchronize the clock with NTP, e.g. with chrony."


def check_nodes(report: Diagnosis, nodes: Sequence[NodeAnswer]) -> None:
    """Compare the nodes with each other, and with this machine."""
    if not nodes:
        return
    first = max(nodes, key=lambda node: node.ahead_s - node.error_s)
    last = min(nodes, key=lambda node: node.ahead_s + node.error_s)
    nearest = min(nodes, key=lambda node: abs(node.ahead_s) - node.error_s)
    if (apart_s := first.ahead_s - last.ahead_s) > TOLERANCE_S + first.error_s + last.error_s:
        report.add(
            "problem",
            "clocks",
            f"The clock of {report.quote(first.echo.node)} is {duration(apart_s)} ahead of that of "
            f"{report.quote(last.echo.node)}. They disagree on when tokens and orders begin and end.",
            f"{_NTP} signing.leeway_s allows for a few seconds only.",
        )
    elif abs(nearest.ahead_s) > TOLERANCE_S + nearest.error_s:
        report.add(
            "warning",
            "clocks",
            f"The clocks of the nodes are {_difference(nearest.ahead_s)} this machine's. Tokens that are signed here "
            "begin and end at the wrong time.",
            f"Find out which is wrong. {_NTP}",
        )
    else:
        count = len({node.echo.node for node in nodes})
        text = f"This machine and {count} node{'s' * (count > 1)} agree within {TOLERANCE_S:.0f} s."
        report.add("ok", "clocks", text)


def check_dates(report: Diagnosis, track: TrackPlaylist, now: float) -> None:
    """Compare the date of the newest segment of an advancing stream with the time of the nodes."""
    if track.ends_at is None:
        return
    ahead_s = track.ends_at - now
    if not -ENCODER_DELAY_S - 3 * track.segment_s <= ahead_s <= TOLERANCE_S + track.segment_s:
        report.add(
            "warning",
            "clocks",
            f"The dates in {shown(track.url)} are {_difference(ahead_s)} the node's clock. Players that go by them "
            "miss the live edge.",
            f"Unless the stream is delayed on purpose, check the encoder and its time zone. {_NTP}",
        )


def _difference(ahead_s: float) -> str:
    return f"{duration(ahead_s)} {'ahead of' if ahead_s > 0 else 'behind'}"
