"""The rate at which one session receives live media.

It falls when the player stalls or changes to a lower rendition. Unlike the kernel's figures, it is also known behind a
proxy. Times are monotonic seconds.
"""

import math
from collections import deque

from edge.state.viewers.session_health import BUFFER_SEGMENTS, Segment

_SLOW_SHARE = 0.4  # of the usual rate; one step down a usual ladder stays above it
_USUAL_TAU_S = 600.0
_RESPONSES_MAX = 128  # enough for the parts of a low-latency stream
_RECENT_MAX = 4  # segments, of video, audio and subtitles
_KBIT_PER_BYTE = 0.008


class Goodput:
    """A window of `BUFFER_SEGMENTS` that ends at the latest request, so a viewer who leaves does not look slow."""

    __slots__ = (
        "_began_at",
        "_recent",
        "_returned_at",
        "_sent",
        "_usual_at",
        "_usual_kbps",
        "network",
        "requested_at",
    )

    def __init__(self, network: str, now: float) -> None:
        self.network = network  # see `client_network`
        self.requested_at = now  # set it at each request
        self._sent = deque[tuple[float, int]](maxlen=_RESPONSES_MAX)
        self._recent = deque[Segment](maxlen=_RECENT_MAX)
        self._returned_at = -math.inf
        self._began_at = now
        self._usual_kbps = 0.0
        self._usual_at = now

    def on_segment(self, segment: Segment | None, size_bytes: int, now: float) -> None:
        """A segment was sent; None if it is not live."""
        if not self._recent:
            self._began_at = now
        if segment:
            if self._was_elsewhere(segment):
                self._returned_at = now
            self._recent.append(segment)
        self._sent.append((now, size_bytes))

    def measure(self, now: float) -> float | None:
        """Kilobits per second; None if the session is new, silent or not live. Call it about once a second."""
        if not self._recent:
            return None
        segment = self._recent[-1]
        window_s = BUFFER_SEGMENTS * segment.duration_s
        since = self.requested_at - window_s
        if since < self._began_at or now > self.requested_at + window_s:
            return None
        kbits = [_KBIT_PER_BYTE * size_bytes for at, size_bytes in self._sent if at > since]
        kbps = sum(kbits) / window_s
        # A player that fills its buffer receives more than it plays.
        played_kbps = (
            kbps if segment.number is None else min(kbps, max(kbits, default=0) / segment.duration_s)
        )
        self._usual_kbps = max(
            played_kbps, self._usual_kbps * math.exp((self._usual_at - now) / _USUAL_TAU_S)
        )
        self._usual_at = now
        return kbps

    def is_slow(self, kbps: float) -> bool:
        """Whether a result of `measure` is far below what this session has had, unless another node has served it."""
        is_whole = self.requested_at >= self._returned_at + BUFFER_SEGMENTS * self._recent[-1].duration_s
        return is_whole and kbps < _SLOW_SHARE * self._usual_kbps

    def _was_elsewhere(self, segment: Segment) -> bool:
        """Whether it has left out most segments of a window, as when a load balancer has moved it for a while."""
        last = next((known.number for known in reversed(self._recent) if known.track == segment.track), None)
        return last is not None and (segment.number or 0) - last >= BUFFER_SEGMENTS * segment.step
