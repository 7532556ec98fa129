import json
import os
import uuid
from collections import Counter

import pytest

from edge.config import RoutingConfig
from edge.nginx import access_log
from edge.nginx.access_log import AccessLog, LogLine
from edge.nginx.workers import counting
from edge.nginx.workers.counting import LogCounter
from edge.public.viewers.geo import Locator

SEGMENT = "/live/v240/7.m4s"


class Log:
    """An access log, and the parts of a worker that read it."""

    def __init__(self, path):
        self.path, self.reader, self._counts = path, AccessLog(path), Counter()
        self.counter = LogCounter("edge-prefetch", lambda sender, _: sender, Locator(RoutingConfig()))
        self.reader.open()

    def write(self, text):
        """Append to the log, and return the report."""
        with self.path.open("ab") as file:
            file.write(text)
        self.counter.count(self.reader.read_chunk())
        while self.reader.has_backlog:
            self.counter.count(self.reader.read_chunk())
        return self.counter.take_report()

    def counts(self):
        """Lines, malformed lines and skipped bytes so far."""
        self._counts.update(dict(enumerate(self.reader.take_counts())))
        return tuple(self._counts.values())


@pytest.fixture
def log(tmp_path):
    log = Log(tmp_path / "access.log")
    yield log
    log.reader.close()


def line(status=200, path=SEGMENT, user_agent="VLC", cmcd="", cache_status="HIT", service=""):
    values = [status, 10, cache_status, path, "10.0.0.1", user_agent, cmcd, *[""] * 5, service]
    return json.dumps(values).encode() + b"\n"


def test_incomplete_line_is_read_when_it_is_complete(log):
    log.write(line()[:20])
    assert log.counts() == (0, 0, 0)
    assert log.write(line()[20:] + line()).batch.size_bytes == 20
    assert log.counts() == (2, 0, 0)


def test_malformed_lines_are_counted_and_skipped(log):
    log.write(b"no JSON\n[1]\n" + b'[200,1,"HIT","/\xff.m4s","","","",""]\n' + line())
    assert log.counts() == (2, 2, 0)  # bytes that are not UTF-8 must not hide a request


def test_only_served_viewers_and_sent_segments_are_counted(log):
    report = log.write(line(503) + line(404, user_agent="mpv") + line(user_agent="edge-prefetch"))
    assert (report.batch.requests, report.arrived, report.batch.segments) == (1, ["10.0.0.1 mpv"], {})
    assert log.counts() == (3, 0, 0)


def test_segments_are_counted_by_their_encoded_path(log):
    report = log.write(line(path="/café 1/7.m4s") + line(path="/live/main.m3u8"))
    assert (report.batch.segments, report.watched) == ({"/caf%C3%A9%201/7.m4s": 1}, {"/caf%C3%A9%201/": 1})


def test_cmcd_data_is_reported(log):
    [reports] = log.write(line(cmcd="bs") + line()).survey.places.values()
    assert (reports.sessions, reports.stalls, reports.stalled) == (1, 1, ("10.0.0.1",))


def test_hits_of_services_are_reported(log):
    hits = line(service="live") + line(service="@live") + line(service="images") + line()
    report = log.write(hits + line(service="live", cache_status="MISS"))
    assert report.service_hits == {"live": (2, 20), "images": (1, 10)}


def test_long_log_is_read_in_chunks(log):
    log.path.write_bytes(5000 * line())
    first = len(log.reader.read_chunk())
    assert 0 < first == 5000 - log.write(b"").batch.requests < 5000


def test_too_long_backlog_is_skipped(log, monkeypatch):
    monkeypatch.setattr(access_log, "BACKLOG_MAX_BYTES", 1000)
    log.write(100 * line())
    log.write(line())
    assert log.counts() == (1, 0, 100 * len(line()))


def test_log_that_another_process_truncated_is_read_from_its_start(log):
    log.write(3 * line())
    os.truncate(log.path, 0)
    log.write(line())
    assert log.counts() == (4, 0, 0)


def test_line_that_truncation_divides_is_counted(log, monkeypatch):
    monkeypatch.setattr(access_log, "TRUNCATE_BYTES", 1)
    log.write(line() + line()[:10])
    assert log.path.stat().st_size == 0
    log.write(line()[10:] + line())
    assert log.counts() == (3, 0, 0)


@pytest.mark.parametrize("lines", [500, 3300], ids=["reader keeps up", "reader lags"])
def test_log_stays_small_although_nginx_never_pauses(log, monkeypatch, lines):
    monkeypatch.setattr(access_log, "TRUNCATE_BYTES", 100_000)
    for _ in range(100):
        with log.path.open("ab") as file:
            file.write(lines * line())
        log.reader.read_chunk()
        assert log.path.stat().st_size < 20 * lines * len(line())
    log.write(b"")  # the backlog
    log.write(b"")  # the rest of the file
    assert log.counts() == (100 * lines, 0, 0)


def test_more_viewers_than_a_node_has_make_no_longer_report(log, monkeypatch):
    monkeypatch.setattr(counting.time, "monotonic", lambda: 1.0)
    viewers = [
        (f"/vod/{number % 2000}/1.m4s", f"10.0.{number // 8}", str(uuid.UUID(int=number)))
        for number in range(70_000)
    ]
    log.counter.count(
        [
            LogLine(200, 50_000, "HIT", path, address, "", f"sid%3D%22{sid}%22", "")
            for path, address, sid in viewers
        ]
    )
    report = log.counter.take_report()
    assert report.viewers == report.batch.requests == 70_000
    sizes = (len(report.arrived), len(report.batch.segments), len(report.watched))
    assert sizes == (counting.ARRIVED_MAX, counting.SEGMENTS_MAX, counting.FOLDERS_MAX)
