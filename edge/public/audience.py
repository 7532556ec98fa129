"""What one node can offer its viewers now: for how many it has room, and which bitrates they may play."""

import logging
import math
import time
from collections.abc import Collection

from msgspec.structs import replace

from edge.config import Config
from edge.decide.capacity_cap import CapacityCap, Usage
from edge.decide.degradation import REFUSALS, DegradationPolicy
from edge.decide.new_sessions import SessionQueue, SessionRate
from edge.decide.safe_load import (
    MeasuredCapacity,
    NodeLimits,
    SafeLoad,
    Strain,
    compute_safe_load,
    work_in_viewers,
)
from edge.http.request import Request
from edge.model import Load
from edge.public.quality import QualityMonitor

log = logging.getLogger(__name__)

_WARN_EVERY_S = 60.0
_REFUSING_S = 3.0  # after the last refusal
_STRETCH_STEPS = 8
_STRETCH_MAX = 8.0  # each value needs a router of its own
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
        self._limits = NodeLimits(
            viewers=config.node.capacity, kbps=config.admission.kbps, lag_s=config.admission.lag_s
        )
        self.capacity_cap = CapacityCap(config.monsoon, config.admission.kbps)
        self.stretch = 1.0  # the viewers that fit with that cap, over the capacity in `safe_load`
        self._viewers_max = config.admission.kbps // config.monsoon.ladder_kbps  # with a cap
        self._usage = Usage(0, 0, config.node.capacity)
        self._refused_at = -math.inf
        self._capacity = MeasuredCapacity(config.admission.lag_s)
        self._measured: SafeLoad | None = None
        self._warn_at = 0.0
        self._has_admission = config.admission.enabled
        self.session_rate = SessionRate(config.admission.lag_s)
        self.session_queue = SessionQueue()  # of this process; it also counts for the workers
        self.delays_recordings = False

    def on_strain(self, strain: Strain, viewers: int, renditions: int = 0, *, has_live: bool = True) -> None:
        """Take the strain of the last second into account. `has_live`: whether any watched stream is live."""
        now = time.monotonic()
        self._measured = self._capacity.update(strain, viewers, now, renditions)
        if not self._has_admission:
            return
        arrivals = self.session_queue.take_arrivals()
        self.session_rate.update(strain, work_in_viewers(viewers, renditions), arrivals, now)
        self.session_queue.set_rate(self.session_rate.per_s, now)
        self.delays_recordings = has_live and self.session_rate.is_behind
        if arrivals.turned_away and now >= self._warn_at:
            self._warn_at = now + _WARN_EVERY_S
            log.warning(
                "more sessions arrive than this node has processor time to begin beside its %d viewers: "
                "it redirects or refuses the others; add nodes or cores",
                viewers,
            )

    def with_safe_capacity(self, load: Load, lag_s: float) -> Load:
        """Update the safe load, and return `load` with it as the capacity.

        The room that a cap makes is not reported, so that new viewers prefer nodes that need no cap.
        """
        safe = present = compute_safe_load(load, lag_s, self._limits, self._measured)
        is_refusing = present.limited_by == "bandwidth" and time.monotonic() - self._refused_at < _REFUSING_S
        self._usage = Usage(load.streams, load.kbps, self._limits.viewers, is_refusing)
        uncapped = self.capacity_cap.viewers_max if self.policy.cap_kbps else None
        if uncapped and uncapped < present.capacity:
            safe = SafeLoad(uncapped, "bandwidth")
        stretch = min(_STRETCH_MAX, min(present.capacity, self._viewers_max) / max(1, safe.capacity))
        self.safe_load = safe
        self.stretch = max(1.0, int(stretch * _STRETCH_STEPS) / _STRETCH_STEPS)
        if (
            load.streams >= safe.capacity
            and safe.limited_by in _SHORT_OF
            and time.monotonic() >= self._warn_at
        ):
            self._warn_at = time.monotonic() + _WARN_EVERY_S
            log.warning(
                "this node is full with %d viewers, although node.capacity is %d: %s",
                load.streams, self._limits.viewers, _SHORT_OF[safe.limited_by],
            )  # fmt: skip
        return replace(load, capacity=safe.capacity)

    def on_refused(self) -> None:
        """A new session has found no room at any node."""
        self._refused_at = time.monotonic()

    def update_cap(self, now: float) -> None:
        """Let `capacity_cap` follow the latest load."""
        self.capacity_cap.update(self._usage, now)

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

    def _lowest(self, quality_kbps: int | None) -> int | None:
        return _lower(_lower(quality_kbps, self.policy.cap_kbps), self.others_cap_kbps)


def _lower(cap_kbps: int | None, other_kbps: int | None) -> int | None:
    if cap_kbps is None or other_kbps is None:
        return other_kbps if cap_kbps is None else cap_kbps
    return min(cap_kbps, other_kbps)
