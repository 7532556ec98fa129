"""Measures how old other nodes' load reports and events are when they first arrive here.

The version of a report and the date of an event contain its time of creation by the clock of its node. Probes measure
how far that clock is ahead of ours. Network latency does not explain the age of records from a bulk sync, nor of those
older than this process, so they are not counted; neither are those of members that were not probed yet.
"""

from edge.gossip.core import Core
from edge.model import REPORT_STEPS_PER_S, Durable, PurgeRecord
from edge.state.histogram import Histogram
from edge.state.orders.events import TICK_BITS
from edge.wire.messages import LoadRow

_CLOCK_ERROR_MAX_S = 0.5  # of the measured offset; more negative ages mean that a clock was set


class PropagationLatency:
    """Fills the histograms `regular_age` and `urgent_age`."""

    def __init__(self, core: Core, now: float) -> None:
        self._core = core
        self._started_s = now + core.wall_offset_s
        self._messages = 0

    def on_loads(self, rows: list[LoadRow], now: float) -> None:
        """Measure one of the new rows of a message.

        Thousands arrive each second, and measuring all would add a tenth to the cost of receiving them.
        """
        core = self._core
        self._messages += 1
        row = rows[self._messages % len(rows)]
        peer = core.members.get(row.node)
        if core.suppress_rebroadcast or peer is None or peer.clock_offset_s is None:
            return
        age_s = now + core.wall_offset_s - row.version / REPORT_STEPS_PER_S + peer.clock_offset_s
        _observe(core.counters.regular_age, age_s)

    def on_event(self, event: Durable | PurgeRecord, now: float) -> None:
        """Measure an event or a purge that another node created."""
        core = self._core
        created_s = (event.at >> TICK_BITS) / 1000
        peer = core.members.get(event.origin)
        if core.suppress_rebroadcast or peer is None or peer.clock_offset_s is None:
            return
        if created_s - peer.clock_offset_s >= self._started_s:
            _observe(core.counters.urgent_age, now + core.wall_offset_s - created_s + peer.clock_offset_s)


def _observe(histogram: Histogram, age_s: float) -> None:
    if age_s >= -_CLOCK_ERROR_MAX_S:
        histogram.observe(max(0.0, age_s))
