"""Counts the requests in a worker's access log, and its viewers; and passes them on to the operators' log."""

import math
import time
from collections import Counter
from collections.abc import Callable, Collection, Mapping
from functools import lru_cache

from edge.http.cmcd import parse, session_id
from edge.http.keys import Kind, kind_of, path_of
from edge.http.request import Client, Request
from edge.http.response import DEGRADED, Response
from edge.nginx.access_log import HITS, LogLine
from edge.nginx.keys import encode_path
from edge.nginx.protocol import SHED
from edge.nginx.services import NO_SERVICE
from edge.nginx.workers.messages import Report
from edge.public.finished import Finished
from edge.public.geo import Locator
from edge.public.health import SURVEY_EVERY_S, HealthMeter, Survey
from edge.public.quality import Sampler, sample_of
from edge.public.request_log import RequestLog
from edge.state.token_use import Addresses, TokenUse
from edge.state.traffic import CLIENTS_MIN
from edge.state.viewers import Sampling, Viewers, ViewerSample

# Of one report, so that the main process has the same work with any number of viewers.
SEGMENTS_MAX, FOLDERS_MAX, ARRIVED_MAX = 64, 1024, 128
_LIMITED = 444  # the status of a request of an address with too many


class LogCounter:
    """Fills reports.

    Args:
        own_user_agent: of requests that the node sends to nginx; they are not counted.
        viewer_address: finds it from that of the sender and the header of proxies.
        locator: finds the places of viewers.
        sampler: selects the CMCD data that are evaluated; None: none are.
        request_log: gets all requests of viewers; None: there is none.
        durations: see `HealthMeter`.
    """

    def __init__(
        self,
        own_user_agent: str,
        viewer_address: Callable[[str, str], str],
        locator: Locator,
        sampler: Sampler | None,
        request_log: RequestLog | None = None,
        *,
        durations: Callable[[], Mapping[str, float]] = dict,
    ) -> None:
        self._own_user_agent, self._viewer_address = own_user_agent, viewer_address
        self._locator, self.sampler = locator, sampler
        self._request_log = request_log
        self.viewers = Viewers()
        self._guests = Viewers()  # get only their playlists here, and count where they get their media
        self._viewer_sample = ViewerSample()
        self._health = HealthMeter(self.viewers, locator, durations)
        self._survey, self._surveyed_at = Survey(), -math.inf
        self._tokens = TokenUse()
        self._report = Report()
        self._segments = Counter[str]()  # requests by target
        self._clients: dict[str, set[str]] = {}  # of those with a query

    def is_watching(self, viewer: str) -> bool:
        """Whether a viewer has sent a request lately."""
        now = time.monotonic()
        return self.viewers.is_active(viewer, now) or self._guests.is_active(viewer, now)

    def add_viewer(self, viewer: str, address: str) -> None:
        """Count an admitted viewer at once, because its line is written later."""
        if self.viewers.record(viewer, time.monotonic(), address) and len(self._report.arrived) < ARRIVED_MAX:
            self._report.arrived.append(viewer)

    def on_refused(self, viewer: str, address: str, refusal: str) -> None:
        """See `HealthMeter.on_refused`. A line does not say why a viewer was refused."""
        self._health.on_refused(viewer, address, refusal, time.monotonic())

    def count(self, lines: list[LogLine]) -> None:
        """Count some requests."""
        report, now = self._report, time.monotonic()
        counted = [line for line in lines if line.is_counted]
        report.counts.update([("nginx_served", line.cache_status) for line in counted if line.cache_status])
        report.counts.update([("nginx_limited", "") for line in lines if line.status == _LIMITED])
        for line in lines:
            if line.user_agent == self._own_user_agent or line.for_node:
                continue
            request = self._finished(line)
            if self._request_log and line.ended_s:
                self._request_log.add(request, line.ended_s, line.duration_s)
            if line.cache_status == SHED:
                self._health.on_refused(request.viewer, request.address, DEGRADED, now)
            if line.is_counted:
                self._count_request(request, line, now)

    def count_unlogged(self, request: Request, response: Response, size_bytes: int) -> None:
        """Count a request that nginx has passed on without its cache. Its line, if it has one, does not count."""
        if request.client is Client.PEER:
            self._report.batch.size_bytes += size_bytes
        else:
            self._count_request(Finished.of(request, response, size_bytes), None, time.monotonic())

    def token_addresses(self, token_ids: Collection[str]) -> Addresses:
        """See `TokenUse.addresses`."""
        return self._tokens.addresses(token_ids, time.monotonic())

    def sample_viewers(self, sampling: Sampling) -> None:
        """Put a new `Viewers.sample` into the next reports."""
        self._viewer_sample = self.viewers.sample(sampling, time.monotonic())

    def take_report(self, is_stuck: Callable[[str], bool] = lambda _: False) -> Report:
        """What was counted since the last call. For `is_stuck`, see `HealthMeter.survey`."""
        report, now = self._report, time.monotonic()
        if now >= self._surveyed_at + SURVEY_EVERY_S:
            self._survey, self._surveyed_at = self._health.survey(is_stuck, now), now
        report.survey = self._survey
        self._guests.count(now)  # forgets those who have left
        report.viewers, report.viewer_sample = self.viewers.count(now), self._viewer_sample
        if self._tokens.overflowed:
            report.counts["tokens_overflowed", ""], self._tokens.overflowed = self._tokens.overflowed, 0
        report.batch.segments = dict(self._segments.most_common(SEGMENTS_MAX))
        report.batch.clients = {one: self._clients[one] for one in report.batch.segments if "?" in one}
        folders = Counter[str]()
        for target, count in self._segments.items():
            folders[path_of(target).rpartition("/")[0] + "/"] += count
        report.watched = dict(folders.most_common(FOLDERS_MAX))
        self._report, self._segments, self._clients = Report(), Counter(), {}
        return report

    def _finished(self, line: LogLine) -> Finished:
        path, target, kind, service = _object_of(line.path, line.query, line.service)
        address = self._viewer_address(line.address, line.forwarded) if line.forwarded else line.address
        session = session_id(line.cmcd, line.cmcd_session) if line.cmcd or line.cmcd_session else ""
        return Finished(
            line.method, path, target, kind, service, line.entry != "",
            address, line.user_agent, session, line.token_id, line.subscriber_id,
            line.status, line.sent_cache_status, line.size_bytes,
        )  # fmt: skip

    def _count_request(self, request: Finished, line: LogLine | None, now: float) -> None:
        viewer = request.viewer
        if request.is_served:
            self._count_served(viewer, request, line, now)
        if self._health.on_request(viewer, request, now):
            self._health.on_segment(viewer, request.target, *_cmcd_of(line), now)

    def _count_served(self, viewer: str, request: Finished, line: LogLine | None, now: float) -> None:
        report, address, size_bytes = self._report, request.address, request.size_bytes
        report.batch.requests += 1
        report.batch.size_bytes += size_bytes
        if request.token_id:
            self._tokens.record(request.token_id, address, now)
        if request.is_guest:
            self._guests.record(viewer, now, address, size_bytes)
        elif self.viewers.record(viewer, now, address, size_bytes) and len(report.arrived) < ARRIVED_MAX:
            report.arrived.append(viewer)
        if line and line.service and line.cache_status in HITS:
            hits, hit_bytes = report.service_hits.get(request.service, (0, 0))
            report.service_hits[request.service] = (hits + 1, hit_bytes + size_bytes)
        if segment := request.segment:
            self._segments[segment] += 1
            if request.client and len(clients := self._clients.setdefault(segment, set())) < CLIENTS_MIN:
                clients.add(request.client)
            has_cmcd = line and (line.cmcd or line.cmcd_request or line.cmcd_session)
            is_sampled = has_cmcd and self.sampler and self.sampler.selects_next(now)
            if is_sampled and (sample := sample_of(parse(*_cmcd_of(line)), address)):
                report.samples.append((self._locator.place_of_address(address), sample))


def _cmcd_of(line: LogLine | None) -> tuple[str, tuple[str, ...]]:
    """The arguments of `parse`."""
    return (
        (line.cmcd, (line.cmcd_object, line.cmcd_request, line.cmcd_session, line.cmcd_status))
        if line
        else ("", ())
    )


@lru_cache(maxsize=4096)
def _object_of(decoded: str, query: str, service: str) -> tuple[str, str, Kind, str]:
    """Path, target, kind and service, from what nginx logs of them."""
    path = encode_path(decoded)
    name = "" if service == NO_SERVICE else service.removeprefix("@")
    return path, f"{path}?{query}" if query else path, kind_of(path), name
