"""Counts the requests in a worker's access log, and its viewers; and passes them on to the operators' log."""

import math
import time
from collections import Counter, defaultdict
from collections.abc import Callable, Mapping
from dataclasses import KW_ONLY, dataclass
from functools import lru_cache

from edge.cache.tracks import Tracks
from edge.http.cmcd import FIELDS, session_id
from edge.http.keys import Kind, kind_of, path_of
from edge.http.request import Request
from edge.http.response import DEGRADED
from edge.nginx.access_log import HITS, LogLine
from edge.nginx.keys import encode_path
from edge.nginx.protocol import SHED
from edge.nginx.services import NO_SERVICE
from edge.nginx.workers.counts import Counts
from edge.nginx.workers.messages import WorkerReport
from edge.public.counting import RequestCounter
from edge.public.viewers.finished import Finished
from edge.public.viewers.geo import Locator
from edge.public.viewers.health import SURVEY_EVERY_S, HealthMeter, Survey
from edge.public.viewers.request_log import RequestLog
from edge.state.overload.traffic import CLIENTS_MIN, Batch
from edge.state.viewers.active import Viewers
from edge.state.viewers.players import StreamObject
from edge.state.viewers.sent_bytes import SentBytes
from edge.state.viewers.token_use import TokenUse

# Of one report, so that the main process has the same work with any number of viewers.
SEGMENTS_MAX = 64
FOLDERS_MAX = 1024
ARRIVED_MAX = 128
_LIMITED = 444  # the status of a request of an address with too many


class ReportedTraffic:
    """The `TrafficSink` of a worker: its viewers, and what they have requested since the last report."""

    def __init__(self) -> None:
        self.viewers = Viewers()
        self.tokens = TokenUse()
        self.sent = SentBytes()
        self._guests = Viewers()  # get only their playlists here, and count where they get their media
        self._arrived: list[str] = []
        self._batch = Batch()

    def is_watching(self, request: Request) -> bool:
        """Whether the viewer has sent another request lately."""
        now = request.received_at
        return self.viewers.is_active(request.viewer, now) or self._guests.is_active(request.viewer, now)

    def add_viewer(self, request: Request) -> None:
        """Count an admitted viewer at once, because its line is written later."""
        if self.viewers.record(request.viewer, time.monotonic(), request.address):
            self._arrived.append(request.viewer)

    def record(
        self,
        viewer: str,
        segment: str | None,
        size_bytes: int,
        now: float,
        address: str,
        *,
        client: str,
        is_guest: bool,
        sent: StreamObject,
        is_copy: bool,
    ) -> None:
        """See `Traffic.record`."""
        batch = self._batch
        batch.requests += 1
        batch.size_bytes += size_bytes
        if is_guest:
            self._guests.record(viewer, now, address, size_bytes)
        elif self.viewers.record(viewer, now, address, size_bytes, sent, is_copy=is_copy):
            self._arrived.append(viewer)
        if segment:
            batch.segments[segment] = batch.segments.get(segment, 0) + 1
            if client and len(clients := batch.clients.setdefault(segment, set())) < CLIENTS_MIN:
                clients.add(client)

    def add_bytes(self, size_bytes: int, _now: float) -> None:
        """Count bytes that another node has got."""
        self._batch.size_bytes += size_bytes

    def add_to(self, report: WorkerReport, now: float) -> None:
        """Enter what has happened since the last report."""
        batch, self._batch = self._batch, Batch()
        batch.sent_bytes = dict(self.sent.take())
        report.arrived = self._arrived[:ARRIVED_MAX]
        self._arrived = []
        report.counts.overflowed_tokens, self.tokens.overflowed = self.tokens.overflowed, 0
        self._guests.count(now)  # forgets those who have left
        report.viewers = self.viewers.count(now)
        folders = defaultdict[str, int](int)
        for target, count in batch.segments.items():
            folders[path_of(target).rpartition("/")[0] + "/"] += count
        report.watched = _highest(folders, FOLDERS_MAX)
        batch.segments = _highest(batch.segments, SEGMENTS_MAX)
        batch.clients = {target: batch.clients[target] for target in batch.segments}
        report.batch = batch


@dataclass(eq=False, repr=False)
class LogCounter:
    """Takes the lines of a log through the phase `count`, and fills reports."""

    own_user_agent: str  # of requests that the node sends to nginx; they are not counted
    viewer_address: Callable[[str, str], str]  # finds it from that of the sender and the header of proxies
    locator: Locator  # finds the places of viewers
    request_log: RequestLog | None = None  # gets all requests of viewers; None: there is none
    _: KW_ONLY
    durations: Callable[[], Mapping[str, float]] = dict  # see `HealthMeter`
    tracks: Tracks | None = None  # has the streams of objects

    def __post_init__(self) -> None:
        self.counts = Counts()  # of the whole worker
        self.traffic = ReportedTraffic()
        self.health = HealthMeter(self.traffic.viewers, self.locator, self.durations)
        self.requests = RequestCounter(self.traffic, self.health, self.tracks or Tracks())
        self._survey = Survey()
        self._surveyed_at = -math.inf
        self._report = WorkerReport()

    def count(self, lines: list[LogLine]) -> None:
        """Count some requests."""
        counts = self.counts
        now = time.monotonic()
        for line in lines:
            if line.is_counted and line.cache_status:
                counts.by_cache_status[line.cache_status] += 1
            counts.limited += line.status == _LIMITED
            if line.user_agent == self.own_user_agent or line.for_node:
                continue
            done = self._finished(line)
            if self.request_log and line.method:
                self.request_log.add(done, line.ended_s, line.duration_s)
            if line.cache_status == SHED:
                self.requests.on_refused(done.viewer, done.address, done.user_agent, DEGRADED)
            if not line.is_counted:
                continue
            self.requests.count(done, now)
            if line.service and line.cache_status in HITS and done.is_served:
                hits, size_bytes = self._report.service_hits.get(done.service, (0, 0))
                self._report.service_hits[done.service] = (hits + 1, size_bytes + done.size_bytes)

    def take_report(self, is_stuck: Callable[[str], bool] = lambda _: False) -> WorkerReport:
        """What was counted since the last call. For `is_stuck`, see `HealthMeter.survey`."""
        report, self._report = self._report, WorkerReport()
        now = time.monotonic()
        if now >= self._surveyed_at + SURVEY_EVERY_S:
            self._survey = self.health.survey(is_stuck, now)
            self._surveyed_at = now
        report.survey = self._survey
        report.counts = self.counts.take()
        self.traffic.add_to(report, now)
        return report

    def _finished(self, line: LogLine) -> Finished:
        path, target, kind, service = _object_of(line.path, line.query, line.service)
        address = self.viewer_address(line.address, line.forwarded) if line.forwarded else line.address
        session = session_id(line.cmcd, line.cmcd_session) if line.cmcd or line.cmcd_session else ""
        values = (line.cmcd_object, line.cmcd_request, line.cmcd_session, line.cmcd_status)
        headers = dict(zip(FIELDS, values, strict=True)) if any(values) else {}
        return Finished(
            line.method, path, target, kind, service, line.entry != "",
            address, line.user_agent, session, line.token_id, line.subscriber_id,
            line.status, line.sent_cache_status, line.size_bytes, line.cmcd, headers, line.byte_range,
            line.key_reference, line.ended_s - line.duration_s, line.ended_s,
        )  # fmt: skip


def _highest(counts: dict[str, int], size_max: int) -> dict[str, int]:
    return dict(counts if len(counts) <= size_max else Counter(counts).most_common(size_max))


@lru_cache(maxsize=4096)
def _object_of(decoded: str, query: str, service: str) -> tuple[str, str, Kind, str]:
    """Path, target, kind and service, from what nginx logs of them."""
    path = encode_path(decoded)
    name = "" if service == NO_SERVICE else service.removeprefix("@")
    return path, f"{path}?{query}" if query else path, kind_of(path), name
