"""Counts the requests in a worker's access log, and its viewers; and passes them on to the operators' log."""

import time
from collections import Counter
from collections.abc import Callable
from functools import lru_cache

from edge.http.cmcd import parse, session_id
from edge.http.keys import Kind, kind_of
from edge.http.request import client_name
from edge.nginx.access_log import HITS, LogLine
from edge.nginx.keys import encode_path
from edge.nginx.services import NO_SERVICE
from edge.nginx.workers.messages import Question, Report
from edge.public.geo import Locator
from edge.public.quality import Sampler, sample_of
from edge.public.request_log import Entry, RequestLog, cache_result
from edge.state.token_use import TokenUse
from edge.state.traffic import CLIENTS_MIN
from edge.state.viewers import Viewers

# Of one report, so that the main process has the same work with any number of viewers.
SEGMENTS_MAX, FOLDERS_MAX, ARRIVED_MAX = 64, 1024, 128
_MEDIA_SENT = frozenset({200, 206})
_REFUSED = 403
_NOT_SERVED = frozenset({302, 503})  # redirected or refused: not a viewer of this node


class LogCounter:
    """Fills reports.

    Args:
        own_user_agent: of requests that the main process sends to nginx; they are not counted.
        viewer_address: finds it from that of the sender and the header of proxies.
        locator: finds the places of viewers.
        sampler: selects the CMCD data that are evaluated; None: none are.
        request_log: gets all requests of viewers; None: there is none.
    """

    def __init__(
        self,
        own_user_agent: str,
        viewer_address: Callable[[str, str], str],
        locator: Locator,
        sampler: Sampler | None,
        request_log: RequestLog | None = None,
    ) -> None:
        self._own_user_agent, self._viewer_address = own_user_agent, viewer_address
        self._locator, self.sampler = locator, sampler
        self._request_log = request_log
        self.viewers = Viewers()
        self._guests = Viewers()  # get only their playlists here, and count where they get their media
        self._tokens = TokenUse()
        self._report = Report()
        self._objects = Counter[tuple[str, str]]()  # by path and query
        self._clients: dict[tuple[str, str], set[str]] = {}  # of those with a query

    def is_watching(self, viewer: str) -> bool:
        """Whether a viewer has sent a request lately."""
        now = time.monotonic()
        return self.viewers.is_active(viewer, now) or self._guests.is_active(viewer, now)

    def add_viewer(self, viewer: str, address: str) -> None:
        """Count an admitted viewer at once, because its line is written later."""
        if self.viewers.record(viewer, time.monotonic(), address) and len(self._report.arrived) < ARRIVED_MAX:
            self._report.arrived.append(viewer)

    def count(self, lines: list[LogLine]) -> None:
        """Count some requests."""
        report, own = self._report, self._own_user_agent
        for line in lines:
            if line.forwarded:
                line.address = self._viewer_address(line.address, line.forwarded)
            if line.cmcd or line.cmcd_session:
                line.session = session_id(line.cmcd, line.cmcd_session)
            if self._request_log and line.ended_s and not line.for_node and line.user_agent != own:
                self._request_log.add(_entry(line), line.ended_s)
        lines = [line for line in lines if line.is_counted]
        report.counts.update([("nginx_served", line.cache_status) for line in lines if line.cache_status])
        served = [line for line in lines if line.status not in _NOT_SERVED and line.user_agent != own]
        report.batch.requests += len(served)
        report.batch.size_bytes += sum([line.size_bytes for line in served])
        self._count_viewers(served)
        sent = [line for line in served if line.status in _MEDIA_SENT and kind_of(line.path) is Kind.SEGMENT]
        self._objects.update([(line.path, line.query) for line in sent])
        for line in sent:
            if (
                line.query
                and len(clients := self._clients.setdefault((line.path, line.query), set())) < CLIENTS_MIN
            ):
                clients.add(client_name(line.address, line.user_agent))
        self._sample([line for line in sent if line.cmcd or line.cmcd_request or line.cmcd_session])
        for line in served:
            if line.service and line.cache_status in HITS:
                hits, size_bytes = report.service_hits.get(name := line.service.removeprefix("@"), (0, 0))
                report.service_hits[name] = (hits + 1, size_bytes + line.size_bytes)

    def answer(self, question: Question) -> None:
        """Put the answer to a question of the main process into the next report."""
        self._report.answers[question.number] = self._tokens.addresses(question.token_ids, time.monotonic())

    def take_report(self) -> Report:
        """What was counted since the last call."""
        report, now = self._report, time.monotonic()
        self._guests.count(now)  # forgets those who have left
        report.viewers = self.viewers.count(now)
        if self._tokens.overflowed:
            report.counts["tokens_overflowed", ""], self._tokens.overflowed = self._tokens.overflowed, 0
        for (path, query), count in self._objects.most_common(SEGMENTS_MAX):
            target = encode_path(path) + (f"?{query}" if query else "")
            report.batch.segments[target] = count
            if query:
                report.batch.clients[target] = self._clients[path, query]
        folders = Counter[str]()
        for (path, _), count in self._objects.items():
            folders[path[: path.rfind("/") + 1]] += count
        report.watched = {encode_path(folder): count for folder, count in folders.most_common(FOLDERS_MAX)}
        self._report, self._objects, self._clients = Report(), Counter(), {}
        return report

    def _count_viewers(self, lines: list[LogLine]) -> None:
        now, record, arrived = time.monotonic(), self.viewers.record, self._report.arrived
        for line in lines:
            if line.token_id and line.status != _REFUSED:
                self._tokens.record(line.token_id, line.address, now)
            name = line.session or client_name(line.address, line.user_agent)
            if line.entry and kind_of(line.path) is Kind.PLAYLIST:
                self._guests.record(name, now, line.address, line.size_bytes)
            elif record(name, now, line.address, line.size_bytes) and len(arrived) < ARRIVED_MAX:
                arrived.append(name)

    def _sample(self, lines: list[LogLine]) -> None:
        if self.sampler is None:
            return
        now = time.monotonic()
        for line in lines:
            if self.sampler.selects_next(now):
                fields = (line.cmcd_object, line.cmcd_request, line.cmcd_session, line.cmcd_status)
                if sample := sample_of(parse(line.cmcd, fields), line.address):
                    self._report.samples.append((self._locator.place_of_address(line.address), sample))


def _entry(line: LogLine) -> Entry:
    service, path = _service_and_path(line.service, line.path)
    return Entry(
        viewer=line.address,
        session=line.session,
        token_id=line.token_id,
        subscriber_id=line.subscriber_id,
        service=service,
        method=line.method,
        path=path,
        status=line.status,
        bytes=line.size_bytes,
        duration_ms=round(1000 * line.duration_s),
        cache=cache_result(line.sent_cache_status, line.status),
        user_agent=line.user_agent,
    )


@lru_cache(maxsize=1024)
def _service_and_path(logged_service: str, path: str) -> tuple[str, str]:
    service = "" if logged_service == NO_SERVICE else logged_service.removeprefix("@")
    return service, encode_path(path.removeprefix(f"/@{service}") if service else path)
