"""For which streams and services the origin fails, judged by the recent fills.

One stream that works shows that the origins of its service work, and that this node reaches them. So a channel that is
off air says nothing about the other channels. Objects that belong to no known stream count by their folder.

A fill is a request of the cache for an object that it lacks. During an outage, stale copies are served.
"""

import math
from collections import Counter, deque
from collections.abc import Iterable
from typing import NamedTuple

from edge.config import MonsoonConfig

WINDOW_S = 6.0
FILLS_MIN = 2  # a single slow fill does not mean that the origin fails
STREAMS_MAX = 2048  # further ones are counted together
_FAILURES_MIN = 3  # fewer are no reason to send viewers elsewhere
_FAILING_SHARE = 0.2  # of the fills
_WORKING_SHARE = 0.1
# Without viewers there are no fills. After so long without one, viewers have to find out whether fills work again.
_FAILING_MAX_S = 30.0
_HOLD_DWELLS = 2.0  # an origin that has just returned may fail again


class Stream(NamedTuple):
    """A stream of a service."""

    service: str  # its name; empty for all that belongs to none
    name: str = ""  # a path, or a folder with its last slash; empty: the whole service


class FillCounts(NamedTuple):
    """The fills between two updates."""

    ended: Counter[Stream]
    failed: Counter[Stream]


class _Share(NamedTuple):
    """Failed fills in the window."""

    share: float  # 0 to 1
    failures: int


class Outages:
    """The outages that one node sees. Times are monotonic seconds."""

    def __init__(self, config: MonsoonConfig) -> None:
        self._share_min = config.origin_failures  # share of failed fills at or above which there is an outage
        self._hold_s = _HOLD_DWELLS * config.dwell_s  # for which an outage outlasts the failures
        self._latest = FillCounts(Counter(), Counter())  # the fills since the last update
        self._total = FillCounts(Counter(), Counter())  # the sums of `_window`
        # The fills of each update in the last `WINDOW_S`
        self._window: deque[tuple[float, FillCounts]] = deque()
        self._failing_until = -math.inf  # see `is_failing`
        self._until: dict[Stream, float] = {}  # stream or service with an outage → when that ends
        self.failed_share = 0.0  # of the fills in the window, for the stream that works best

    @property
    def has_any(self) -> bool:
        """Whether anything has an outage."""
        return bool(self._until)

    @property
    def streams(self) -> list[Stream]:
        """What has an outage, sorted."""
        return sorted(self._until)

    def on_fill(self, service: str, path: str, stream: str = "", *, failed: bool) -> None:
        """A fill has ended, of a stream if that is known; `failed` if the origin or the way to it was at fault."""
        self._count(_stream_of(service, path, stream), 1, failed)

    def take_fills(self) -> FillCounts:
        """The fills since the last call, which another process may judge in place of this one."""
        latest, self._latest = self._latest, FillCounts(Counter(), Counter())
        return latest

    def add_fills(self, fills: FillCounts) -> None:
        """Count the fills of another process."""
        for stream, ended in fills.ended.items():
            self._count(stream, ended, fills.failed[stream])

    def follow(self, streams: Iterable[Stream]) -> None:
        """Take over the outages that another process has found."""
        self._until = dict.fromkeys(streams, math.inf)

    def covers(self, service: str, path: str, stream: str = "") -> bool:
        """Whether the stream of a path, or all of its service, has an outage."""
        return Stream(service) in self._until or _stream_of(service, path, stream) in self._until

    def is_failing(self, now: float) -> bool:
        """Whether no stream works at this node, so that viewers should use other nodes."""
        return now < self._failing_until

    def update(self, now: float) -> None:
        """Judge the fills of the last `WINDOW_S`: which streams have an outage, and whether this node fails."""
        self._advance(now)
        streams, services = self._shares()
        self._until = {stream: until for stream, until in self._until.items() if until > now}
        for stream, (share, failures) in (services | streams).items():
            is_service = not stream.name
            if share >= self._share_min and failures >= FILLS_MIN:
                if is_service or len(self._until) < STREAMS_MAX or stream in self._until:
                    self._until[stream] = now + self._hold_s
            elif is_service and share < self._share_min / 2:  # one of its streams works, which ends the hold
                self._until.pop(stream, None)
        # The node fails if even its best stream does. Between the two thresholds, nothing changes (hysteresis).
        self.failed_share, failures = min(services.values(), default=_Share(0.0, 0))
        if self.failed_share >= _FAILING_SHARE and failures >= _FAILURES_MIN:
            self._failing_until = now + _FAILING_MAX_S
        elif services and self.failed_share < _WORKING_SHARE:
            self._failing_until = -math.inf

    def _count(self, stream: Stream, ended: int, failed: int) -> None:
        if stream not in self._latest.ended and len(self._latest.ended) >= STREAMS_MAX:
            stream = Stream(stream.service)
        self._latest.ended[stream] += ended
        if failed:
            self._latest.failed[stream] += failed

    def _advance(self, now: float) -> None:
        """Add the latest fills to the window, drop those older than `WINDOW_S`, and update the totals."""
        latest = self.take_fills()
        self._window.append((now, latest))
        ended = self._total.ended + latest.ended
        failed = self._total.failed + latest.failed
        while self._window[0][0] <= now - WINDOW_S:
            _, oldest = self._window.popleft()
            ended = ended - oldest.ended
            failed = failed - oldest.failed
        self._total = FillCounts(ended, failed)

    def _shares(self) -> tuple[dict[Stream, _Share], dict[Stream, _Share]]:
        """The shares of failed fills, by stream and by service. A service has the share of its best stream."""
        ended = Counter[Stream]()
        failed = Counter[Stream]()
        failed_by_service = Counter[str]()
        for stream, count in self._total.ended.items():
            # Streams with too few fills for a verdict count together, as one stream without a name.
            counted = stream if count >= FILLS_MIN else Stream(stream.service)
            ended[counted] += count
            failed[counted] += self._total.failed[stream]
            failed_by_service[stream.service] += self._total.failed[stream]
        streams = dict[Stream, _Share]()
        services = dict[Stream, _Share]()
        for stream, count in ended.items():
            if count < FILLS_MIN:
                continue
            share = failed[stream] / count
            service = Stream(stream.service)
            if stream.name:
                streams[stream] = _Share(share, failed[stream])
            if service not in services or share < services[service].share:
                services[service] = _Share(share, failed_by_service[stream.service])
        return streams, services


def _stream_of(service: str, path: str, stream: str) -> Stream:
    return Stream(service, stream or path[: path.rfind("/") + 1])
