"""The bandwidth limits of the nodes in words, for `edge top`, `edge schedule` and `edge doctor`."""

from collections import defaultdict
from typing import NamedTuple

from edge.decide.overload.shortages import list_names
from edge.state.view import ClusterView
from edge.state.viewers.slowdown import NETWORKS_MIN

_ADVICE = (
    "A node learns its bandwidth when its link is full for the first time. To teach it before a match, fill the link "
    f"with `edge loadtest --curve` from machines in {NETWORKS_MIN} or more networks (docs/events.md)."
)


class BandwidthSummary(NamedTuple):
    """The limits of the nodes that take viewers."""

    text: str
    advice: str  # empty if all limits are set or learned


def summarize_bandwidth(view: ClusterView) -> BandwidthSummary:
    """Name each limit with its nodes. The lowest comes first, and the unknown ones last."""
    loads = {node.name: node.load.value for node in view.nodes if node.load and node.takes_viewers}
    names = defaultdict[str, list[str]](list)
    for name, load in sorted(
        loads.items(), key=lambda item: (not item[1].bandwidth_kbps, item[1].bandwidth_kbps)
    ):
        source = "at most, by the interface" if load.bandwidth_is == "interface" else load.bandwidth_is
        limit = f"{format_mbps(load.bandwidth_kbps)} {source}" if load.bandwidth_kbps else "still unknown"
        names[limit].append(name)
    text = "; ".join(f"{limit} ({list_names(nodes)})" for limit, nodes in names.items())
    are_known = all(load.bandwidth_is in ("set", "learned") for load in loads.values())
    return BandwidthSummary(text or "no node takes viewers", "" if are_known else _ADVICE)


def format_mbps(kbps: int) -> str:
    """A bandwidth, such as 4.8 Mb/s or 10,000 Mb/s."""
    return f"{round(kbps / 1000, 1):,g} Mb/s"
