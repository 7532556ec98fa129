"""Counts the requests in a worker's access log, and its viewers."""

import time
from collections import Counter
from collections.abc import Callable

from edge.http.cmcd import parse, session_id
from edge.http.keys import Kind, kind_of
from edge.http.request import client_name
from edge.nginx.access_log import HITS, LogLine
from edge.nginx.keys import encode_path
from edge.nginx.workers.messages import Report
from edge.public.geo import Locator
from edge.public.quality import Sampler, sample_of
from edge.state.traffic import CLIENTS_MIN
from edge.state.viewers import Viewers

# Of one report, so that the main process has the same work with any number of viewers.
SEGMENTS_MAX, FOLDERS_MAX, ARRIVED_MAX = 64, 1024, 128
_MEDIA_SENT = frozenset({200, 206})
_NOT_SERVED = frozenset({302, 503})  # redirected or refused: not a viewer of this node


class LogCounter:
    """Fills reports.

    Args:
        own_user_agent: of requests that the main process sends to nginx; they are not counted.
        viewer_address: finds it from that of the sender and the header of proxies.
        locator: finds the places of viewers.
        sampler: selects the CMCD data that are evaluated; None: none are.
    """

    def __init__(
        self,
        own_user_agent: str,
        viewer_address: Callable[[str, str], str],
        locator: Locator,
        sampler: Sampler | None,
    ) -> None:
        self._own_user_agent, self._viewer_address = own_user_agent, viewer_address
        self._locator, self.sampler = locator, sampler
        self.viewers = Viewers()
        self._guests = Viewers()  # get only their playlists here, and count where they get their media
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

    def take_report(self) -> Report:
        """What was counted since the last call."""
        report, now = self._report, time.monotonic()
        self._guests.count(now)  # forgets those who have left
        report.viewers = self.viewers.count(now)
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
            if line.forwarded:
                line.address = self._viewer_address(line.address, line.forwarded)
            session = session_id(line.cmcd, line.cmcd_session) if line.cmcd or line.cmcd_session else ""
            name = session or client_name(line.address, line.user_agent)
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
