"""What one node can offer its viewers now: for how many it has room, and which bitrates they may play."""

import logging
import time
from collections.abc import Collection

from msgspec.structs import replace

from edge.config import Config
from edge.decide.overload.bandwidth_cap import CapacityCap, Usage
from edge.decide.overload.fair_share import LOWEST_KBPS, Growth, fair_kbps, loads_with_bandwidth
from edge.decide.overload.judge import (
    REFUSING_DIGITS,
    MeasuredCapacity,
    NodeLimits,
    SafeLoad,
    Strain,
    compute_safe_load,
    work_in_viewers,
)
from edge.decide.overload.policy import REFUSALS, DegradationPolicy
from edge.http.request import Request
from edge.model import Load
from edge.public.viewers.quality import QualityMonitor
from edge.state.overload.session_bitrates import SessionBitrates
from edge.state.overload.session_queue import SessionQueue, SessionRate
from edge.state.view import ClusterView

log = logging.getLogger(__name__)

_WARN_EVERY_S = 60.0
_SHORT_OF = {
    "bandwidth": "they use admission.kbps",
    "lag": "its event loop is late",
    "processor": "they use the processor time that it has",
    "queue": "requests wait in nginx or a worker process",
    "connections": "nginx has no connections left",
}


class Audience:
    """Safe load, degradation policy and playback quality of one node."""

    def __init__(self, config: Config, quality: QualityMonitor) -> None:
        self.shed = dict.fromkeys(REFUSALS, 0)  # requests that the node or nginx has refused, by reason
        self.quality = quality
        self.policy = DegradationPolicy()  # set by monsoon mode
        self.others_cap_kbps: int | None = None  # the lowest cap of the nodes that serve the same viewers
        # Targets of live media playlists whose segments do not fit through the link to the origin.
        self.withdrawn: Collection[str] = ()
        self.safe_load = SafeLoad(config.node.capacity, "streams")
        self.safe_load_max = self.safe_load  # at the lowest bitrate
        self.load = Load(0, 0, 0, config.node.capacity, 0, 0)  # as last published
        self.fair_kbps = LOWEST_KBPS
        self._limits = NodeLimits(viewers=config.node.capacity, lag_s=config.admission.lag_s)
        self._bandwidth_kbps = config.admission.kbps
        self.capacity_cap = CapacityCap(config.monsoon, config.admission.kbps)
        self.session_bitrates = SessionBitrates()
        self._growth = Growth()
        self._capacity = MeasuredCapacity(config.admission.lag_s)
        self._measured: SafeLoad | None = None
        self._warn_at = 0.0
        self._has_admission = config.admission.enabled
        self.session_rate = SessionRate(config.admission.lag_s)
        self.session_queue = SessionQueue()  # of this process; it also counts for the workers

    def on_strain(self, strain: Strain, viewers: int, renditions: int = 0) -> None:
        """Take the strain of the last second into account."""
        now = time.monotonic()
        self._measured = self._capacity.update(strain, viewers, now, renditions)
        if not self._has_admission:
            return
        arrivals = self.session_queue.take_arrivals()
        self.session_rate.update(strain, work_in_viewers(viewers, renditions), arrivals, now)
        self.session_queue.set_rate(self.session_rate.per_s, now)
        if arrivals.turned_away:
            self._warn(
                "more sessions arrive than this node has processor time to begin beside its %d viewers: "
                "it redirects or refuses the others; add nodes or cores",
                viewers,
            )

    def with_safe_capacity(self, load: Load, lag_s: float) -> Load:
        """Update the safe loads, and return `load` with them as its capacities."""
        unlimited = compute_safe_load(load, lag_s, self._limits, self._measured)
        cap = self.capacity_cap
        self.safe_load = unlimited.within_bandwidth(cap.viewers)
        most = self.safe_load
        if cap.viewers_max > cap.viewers:
            most = unlimited.within_bandwidth(cap.viewers_max, REFUSING_DIGITS)
        self.safe_load_max = most
        if load.streams >= most.capacity and most.limited_by in _SHORT_OF:
            self._warn(
                "this node is full with %d viewers, although node.capacity is %d: %s",
                load.streams, self._limits.viewers, _SHORT_OF[most.limited_by],
            )  # fmt: skip
        self.load = replace(
            load,
            capacity=self.safe_load.capacity,
            bandwidth_kbps=self._bandwidth_kbps,
            capacity_max=most.capacity if most.capacity > self.safe_load.capacity else 0,
        )
        return self.load

    def on_refused(self, viewers: int) -> None:
        """A new session has found no room at any node. Say so if a setting of this one is to blame."""
        if self.safe_load_max.limited_by != "streams" or not 0 < self._limits.viewers <= viewers:
            return
        advice = "to lower bitrates first, set admission.kbps, and node.capacity for the lowest rendition"
        if self._bandwidth_kbps:
            advice = "admission.kbps has room for more, so set it for the lowest rendition"
        self._warn("viewers are refused because node.capacity is %d; %s", self._limits.viewers, advice)

    def update_cap(self, view: ClusterView, scheduled_per_s: float, now: float, *, may_cap: bool) -> None:
        """Let the fair share and `capacity_cap` follow the latest loads, and the growth of scheduled events."""
        loads = loads_with_bandwidth(view)
        self.fair_kbps = fair_kbps(loads)
        growth = self._growth.update(loads, scheduled_per_s, now) if self._bandwidth_kbps else 1.0
        usage = Usage(self.load.streams, self.load.kbps, self._limits.viewers, growth, may_cap)
        self.capacity_cap.set_renditions(*self.session_bitrates.mean_kbps())
        self.capacity_cap.update(usage, now)

    def cap_kbps(self, request: Request) -> int | None:
        """The highest bitrate that a viewer may play, kbit/s; None without a cap."""
        return self._lowest(self.quality.caps.cap(*self.quality.place(request)))

    def listed_kbps(self, request: Request) -> int | None:
        """The highest bitrate that a new session learns of, kbit/s; None if it learns of all."""
        quality_kbps = self.quality.caps.cap(*self.quality.place(request))
        return self._lowest(quality_kbps) if self.policy.hides_renditions else quality_kbps

    @property
    def has_place_caps(self) -> bool:
        """Whether the viewers at some place have a cap of their own."""
        return self.quality.has_caps

    @property
    def zone_cap_kbps(self) -> int | None:
        """The cap for all viewers in the zone of this node."""
        return self._lowest(self.quality.zone_kbps)

    def _warn(self, text: str, *values: object) -> None:
        if (now := time.monotonic()) >= self._warn_at:
            self._warn_at = now + _WARN_EVERY_S
            log.warning(text, *values)

    def _lowest(self, quality_kbps: int | None) -> int | None:
        return _lower(_lower(quality_kbps, self.policy.cap_kbps), self.others_cap_kbps)


def _lower(cap_kbps: int | None, other_kbps: int | None) -> int | None:
    if cap_kbps is None or other_kbps is None:
        return other_kbps if cap_kbps is None else cap_kbps
    return min(cap_kbps, other_kbps)
