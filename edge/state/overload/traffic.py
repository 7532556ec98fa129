"""Traffic of this node: viewers, request rates and the most requested segments."""

import heapq
import math
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from itertools import islice
from typing import NamedTuple

from edge.model import PATH_MAX_BYTES, TOP_SEGMENTS, Demand, HotSegment, TopSegments
from edge.state.bounded import BoundedDict
from edge.state.reports import round_to_two_digits
from edge.state.smoothing import RATE_TAU_S, DecayingSum
from edge.state.viewers.active import Viewers
from edge.state.viewers.players import UNKNOWN_OBJECT, StreamObject
from edge.state.viewers.sent_bytes import SentBytes
from edge.state.viewers.token_use import TokenUse

SEGMENTS_MAX = 1024
CLIENTS_MIN = 3  # a URL that fewer clients use may have the token or the session of one viewer
MIN_RATE = 0.05  # segments with less than one request in 20 s are not reported
# The unit of time for the rates of new sessions. They are rarer than requests, so their rates must fade more slowly.
_START_UNIT_S = 10.0
STARTS_END_S = 10.0  # after its last new session, a stream is no longer reported, and so not prefetched


class HotSegments:
    """The most requested paths, in bounded memory.

    This is Space-Saving (Metwally et al. 2005), in batches: when the table reaches twice `capacity`, the half with
    the lower rates is removed, and a path that is added later starts with the highest rate that was removed. So no
    rate is ever too low, and none is too high by more than the sum of all rates over `capacity` + 1: at each removal
    that many paths had at least the new start value, from requests since the removal before. The bound also holds for
    decaying sums, because all of them decay alike. For the same reason, only a request can move a path to the top.

    A path with a query gets there only once `CLIENTS_MIN` clients have requested it; with `needs_clients`, any path.
    """

    def __init__(self, capacity: int = SEGMENTS_MAX, *, needs_clients: bool = False) -> None:
        self._capacity = capacity
        self._needs_clients = needs_clients
        self._sums: dict[str, DecayingSum] = {}  # path → its requests
        self._floor = DecayingSum()  # the highest sum that was removed; a new path starts with it
        # Path → its clients so far, while they are too few for it to be reported. Its URL may hold one viewer's token.
        self._few_clients: dict[str, set[str]] = {}
        self._candidates: dict[str, None] = {}  # the last top paths, and those requested since

    def add(self, path: str, now: float, count: int = 1, clients: Iterable[str] = ()) -> None:
        """Count requests for `path`. It stays out of `top` while too few different `clients` have sent them."""
        if (requests := self._sums.get(path)) is None:
            if len(self._sums) >= 2 * self._capacity:
                self._shrink(now)
            requests = self._sums[path] = DecayingSum()
            # Begin at the highest rate that was removed.
            requests.add(self._floor.rate(now) * RATE_TAU_S, now)
            if self._needs_clients or "?" in path:
                self._few_clients[path] = set()
        requests.add(float(count), now)
        self._candidates[path] = None
        if (known := self._few_clients.get(path)) is not None:
            known.update(islice(clients, CLIENTS_MIN))
            if len(known) >= CLIENTS_MIN:
                del self._few_clients[path]

    def top(self, now: float, since: float = -math.inf) -> TopSegments:
        """Return the paths with the highest rates, rounded to one decimal. Equal rates are in order of path.

        Paths whose last request was before the time `since`, or whose rate is below `MIN_RATE`, are left out. The next
        call looks only at these top paths, and at those that are requested until then.
        """
        # The rates are negated, so that the highest sorts first, and equal ones sort by path.
        rates = [
            (-self._sums[path].rate(now), path)
            for path in self._candidates
            if path not in self._few_clients and self._sums[path].added_at >= since
        ]
        highest = heapq.nsmallest(TOP_SEGMENTS, rates)
        self._candidates = dict.fromkeys(path for _, path in highest)
        rounded = sorted((round(rate, 1), path) for rate, path in highest)
        return tuple(HotSegment(path, -rate) for rate, path in rounded if -rate >= MIN_RATE)

    def lacks_clients(self, path: str) -> bool:
        """Whether too few clients have requested a path for it to be reported."""
        return path in self._few_clients

    def __contains__(self, path: str) -> bool:
        return path in self._sums

    def __len__(self) -> int:
        return len(self._sums)

    def _shrink(self, now: float) -> None:
        """Keep the half of the paths with the higher rates."""
        by_rate = sorted(self._sums.items(), key=lambda item: (-item[1].rate(now), item[0]))
        self._sums = dict(by_rate[: self._capacity])
        self._few_clients = {path: known for path, known in self._few_clients.items() if path in self._sums}
        self._candidates = dict.fromkeys(self._sums)
        self._floor = by_rate[self._capacity][1]


class ServedNow(NamedTuple):
    """What a node serves at the moment. Rates are rounded, so that noise causes no gossip."""

    viewers: int
    kbps: int
    rps: int


@dataclass(slots=True)
class Batch:
    """Requests that nginx answered, counted together."""

    requests: int = 0
    size_bytes: int = 0
    segments: dict[str, int] = field(default_factory=dict)  # requests by path
    clients: dict[str, set[str]] = field(default_factory=dict)  # by path with a query
    sent_bytes: dict[str, int] = field(default_factory=dict)  # to viewers, by stream


class Traffic:
    """Counts the requests of the public port, for the load report and the list of top segments.

    `is_rewind` says whether a segment is an earlier one of a live stream.
    """

    def __init__(self, is_rewind: Callable[[str], bool] = lambda _: False) -> None:
        self.viewers = Viewers()
        # Viewers who get only their playlists here. They add to the load of the node that sends their media.
        self._guests = Viewers()
        self._counted_by: dict[int, int] = {}  # number of another process → the viewers that it counts
        self._requests = DecayingSum()
        self._bits = DecayingSum()
        self._segments = HotSegments()
        self._rewinds = HotSegments(needs_clients=True)  # earlier segments, which viewers have rewound to
        self._starts = HotSegments(needs_clients=True)  # new sessions, by multivariant playlist or MPD
        self._is_rewind = is_rewind
        self._known_rewinds = BoundedDict[str, bool](SEGMENTS_MAX)  # results of `is_rewind` since `demand`
        self.sent = SentBytes()  # to viewers, by stream
        self.requests_total = 0
        self.bytes_total = 0
        self.tokens = TokenUse()  # of the requests that this process answers to viewers

    def record(
        self,
        viewer: str,
        segment: str | None,
        size_bytes: int,
        now: float,
        address: str = "",
        *,
        client: str = "",
        is_guest: bool = False,
        sent: StreamObject = UNKNOWN_OBJECT,
        is_copy: bool = False,
    ) -> None:
        """Count one answered request.

        Args:
            viewer: name of the viewer.
            segment: path of the object if it is a media segment.
            size_bytes: of the response, without what `add_bytes` counts.
            now: the time.
            address: of the viewer, if it is known.
            client: its address and User-Agent; needed for a segment.
            is_guest: whether the viewer gets its media from another node.
            sent: the object.
            is_copy: whether all of it was sent. Such copies show how many players share the viewer's name.
        """
        viewers = self._guests if is_guest else self.viewers
        viewers.record(viewer, now, address, size_bytes, sent, is_copy=is_copy)
        self._requests.add(1, now)
        self._bits.add(8 * size_bytes, now)
        self.requests_total += 1
        self.bytes_total += size_bytes
        if segment is not None:
            self._add_segment(segment, now, 1, (client,))

    def record_batch(self, batch: Batch, now: float) -> None:
        """Count all requests of a batch, but not their viewers."""
        self._requests.add(batch.requests, now)
        self._bits.add(8 * batch.size_bytes, now)
        self.requests_total += batch.requests
        self.bytes_total += batch.size_bytes
        self.sent.add_all(batch.sent_bytes)
        for segment, count in batch.segments.items():
            self._add_segment(segment, now, count, batch.clients.get(segment, ()))

    def record_starts(self, stream: str, now: float, count: int, client: str) -> bool:
        """Count new sessions, by the target of their playlist or MPD; return whether it has too few clients."""
        if len(stream.encode()) <= PATH_MAX_BYTES:
            self._starts.add(stream, now / _START_UNIT_S, count, (client,))
        return self._starts.lacks_clients(stream)

    def set_viewers(self, process: int, count: int, arrived: Iterable[str] = ()) -> None:
        """Set how many viewers another process counts. Those who have `arrived` there count here no longer."""
        self._counted_by[process] = count
        for viewer in arrived:
            self.viewers.remove(viewer)

    def add_bytes(self, size_bytes: int, now: float, address: str = "") -> None:
        """Count bytes that `record` does not: sent to another node, or a part of a body that is still streaming.

        `address` is that of the viewer who received them; empty for a node.
        """
        if address:
            self.viewers.add_bytes(address, size_bytes, now)
        self._bits.add(8 * size_bytes, now)
        self.bytes_total += size_bytes

    def served(self, now: float) -> ServedNow:
        """Return the figures for the load report."""
        kbps = round_to_two_digits(self._bits.rate(now) / 1000)
        return ServedNow(self.viewer_count(now), kbps, round_to_two_digits(self._requests.rate(now)))

    def is_watching(self, viewer: str, now: float) -> bool:
        """Whether a viewer is active, as far as this process counts it."""
        return self.viewers.is_active(viewer, now) or self._guests.is_active(viewer, now)

    def add_viewer(self, viewer: str, address: str, now: float) -> None:
        """Count an admitted viewer at once, because its first request may be recorded later."""
        self.viewers.record(viewer, now, address)

    def viewer_count(self, now: float) -> int:
        """Return the number of active viewers."""
        self._guests.count(now)  # forgets those who have left
        return self.viewers.count(now) + sum(self._counted_by.values())

    def was_requested(self, path: str) -> bool:
        """Whether viewers requested a segment lately."""
        return path in self._segments

    def top(self, now: float) -> TopSegments:
        """Return the most requested segments."""
        return self._segments.top(now)

    def demand(self, now: float) -> Demand:
        """Return where viewers begin to play: the streams with most new sessions, and the most rewound segments."""
        self._known_rewinds.clear()  # the live edge has moved on, so more segments may be rewinds by now
        # `_starts` counts time in units of `_START_UNIT_S`, so times and rates are converted.
        starts = self._starts.top(now / _START_UNIT_S, since=(now - STARTS_END_S) / _START_UNIT_S)
        streams = tuple(HotSegment(hot.path, round(hot.rate / _START_UNIT_S, 2)) for hot in starts)
        return Demand(streams, self._rewinds.top(now))

    def _add_segment(self, segment: str, now: float, count: int, clients: Iterable[str]) -> None:
        """Count requests for a segment among the top segments, and among the rewinds if it is one."""
        if len(segment.encode()) > PATH_MAX_BYTES:
            return
        self._segments.add(segment, now, count, clients)
        if (is_rewind := self._known_rewinds.get(segment)) is None:
            is_rewind = self._is_rewind(segment)
            self._known_rewinds.put(segment, is_rewind)
        if is_rewind:
            self._rewinds.add(segment, now, count, clients)
