"""The protection of one node against overload: the results of `edge.decide.overload`, kept current for requests."""

import logging
import time

from edge.cache.live import LiveStreams
from edge.cache.windows import Content
from edge.config import Config
from edge.config.sizing import estimate_viewers
from edge.decide.overload.admission import Priority
from edge.decide.overload.bandwidth_cap import LinkUse
from edge.decide.overload.caps import Caps
from edge.decide.overload.fair_share import LOWEST_KBPS, Growth, fair_kbps, serving_loads
from edge.decide.overload.judge import Judge, Limit, Strain
from edge.decide.overload.policy import REFUSALS, DegradationPolicy
from edge.net.machine import read_machine
from edge.public.overload.ladders import VariantIndex
from edge.state.overload.session_bitrates import SessionBitrates
from edge.state.overload.session_queue import SessionQueue
from edge.state.overload.traffic import Traffic
from edge.state.view import ClusterView

log = logging.getLogger(__name__)

_WARN_EVERY_S = 60.0
_WAITING_HIGH = 0.5
_WAITING = "; its processes mostly wait for a core, because of other programs or a CPU limit"
_PRIORITIES = {Content.LIVE: Priority.LIVE, Content.DVR: Priority.DVR, Content.VOD: Priority.VOD}
_WHY_FULL = {
    Limit.BANDWIDTH: "they use its bandwidth",
    Limit.LAG: "its event loop is late",
    Limit.PROCESSOR: "they use the processor time that it has{waiting}",
    Limit.QUEUE: "requests wait in nginx or a worker process",
    Limit.CONNECTIONS: "it has no connections left, or no memory for more",
}


class Overload:
    """For how many viewers one node has room, which bitrates they may play, and which requests it refuses."""

    def __init__(self, config: Config, traffic: Traffic, live: LiveStreams) -> None:
        self.config = config
        self.traffic = traffic  # counts this node's viewers and requests
        self._live = live  # tells live streams from recordings
        # Says how many viewers fit, and how fast sessions may begin.
        self.judge = Judge(config, estimate_viewers(config, read_machine()))
        self.caps = Caps(config.node.zone)  # all bitrate caps in effect
        self.policy = DegradationPolicy()  # which requests are refused; monsoon mode replaces it
        # The bandwidth that each viewer gets if the cluster's viewers are spread evenly over its nodes.
        self.fair_kbps = LOWEST_KBPS
        self.ladders = VariantIndex()  # the renditions of each stream, with their bitrates
        self.session_bitrates = SessionBitrates()  # the lowest and highest bitrate of the latest sessions
        # Paces the new sessions of this process. Worker processes have their own, and add their counts to this one.
        self.session_queue = SessionQueue()
        self.shed = dict.fromkeys(REFUSALS, 0)  # requests that the policy has ruled out, by reason
        self._growth = Growth()  # foresees how fast the audience grows
        self._waiting_hint = ""  # for warnings, since the operator sees processes that use little time
        self._warn_at = 0.0  # monotonic time before which no further warning is logged

    def priority_of(self, target: str) -> Priority:
        """That of a session which begins with a playlist. A multivariant one counts as its first media playlist."""
        return _PRIORITIES[self._live.content(self.ladders.first_variant(target) or target)]

    def on_strain(self, strain: Strain, viewers: int, renditions: int = 0) -> None:
        """Judge the last second, and let sessions begin at the rate that follows from it."""
        now = time.monotonic()
        arrivals = self.session_queue.take_arrivals()
        self.judge.on_strain(strain, viewers, renditions, arrivals, now)
        self._waiting_hint = _WAITING if strain.waiting >= _WAITING_HIGH else ""
        if not self.config.admission.enabled:
            return
        self.session_queue.set_rate(self.judge.session_rate.per_s, now)
        if arrivals.turned_away:
            self._warn(
                f"more sessions arrive than this node has processor time to begin beside its {viewers} viewers: "
                f"it redirects or refuses the others{self._waiting_hint}; add nodes or cores"
            )

    def update_bandwidth(
        self, view: ClusterView, scheduled_per_s: float, now: float, *, may_cap: bool
    ) -> None:
        """Let the fair share and the bandwidth cap follow the latest loads, and the growth of scheduled events."""
        loads = serving_loads(view)
        self.fair_kbps = fair_kbps(loads)
        knows_bandwidth = self.judge.bandwidth.limit_kbps > 0
        growth = self._growth.update(loads, scheduled_per_s, now) if knows_bandwidth else 1.0
        load = self.judge.load
        self.judge.bandwidth.set_renditions(*self.session_bitrates.mean_kbps())
        use = LinkUse(
            viewers=load.streams,
            kbps=load.kbps,
            capacity=self.config.node.capacity or 0,
            growth=growth,
            may_cap=may_cap,
        )
        self.judge.bandwidth.update(use, now)

    def warn_if_full(self) -> None:
        """Tell the operator if something else than `node.capacity` has made the node full."""
        viewers = self.judge.load.streams
        capacity = self.judge.capacity_max
        if viewers >= capacity.viewers and capacity.limit in _WHY_FULL:
            count = self.config.node.capacity
            although = f", although node.capacity is {count}" if count else ""
            why = _WHY_FULL[capacity.limit].format(waiting=self._waiting_hint)
            self._warn(f"this node is full with {viewers} viewers{although}: {why}")

    def warn_of_refusal(self) -> None:
        """A new session has found no room at any node. Tell the operator if `node.capacity` is to blame here."""
        capacity = self.config.node.capacity or 0
        viewers = self.traffic.viewer_count(time.monotonic())
        is_full_by_setting = self.judge.capacity_max.limit is Limit.SETTING and 0 < capacity <= viewers
        if is_full_by_setting:
            self._warn(
                f"viewers are refused because node.capacity is {capacity}; without that setting, this node admits "
                "viewers until something is short, and lowers bitrates first"
            )

    def _warn(self, text: str) -> None:
        if (now := time.monotonic()) >= self._warn_at:
            self._warn_at = now + _WARN_EVERY_S
            log.warning("%s", text)
