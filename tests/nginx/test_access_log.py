import json
import os

import pytest

from edge.nginx import access_log
from edge.nginx.access_log import AccessLogReader

SEGMENT = "/live/v240/7.m4s"


class Log:
    """An access log, its reader, and what the reader reported."""

    def __init__(self, path):
        self.path = path
        self.batches, self.cmcd, self.hits = [], [], []
        self.reader = AccessLogReader(
            path,
            "edge-prefetch",
            self.batches.append,
            lambda *report: self.cmcd.append(report),
            lambda *report: self.hits.append(report),
        )
        self.reader.open()

    def write(self, text):
        with self.path.open("ab") as file:
            file.write(text)
        while self.reader.read_chunk():
            pass

    @property
    def requests(self):
        return sum(batch.requests for batch in self.batches)


@pytest.fixture
def log(tmp_path):
    return Log(tmp_path / "access.log")


def line(status=200, path=SEGMENT, user_agent="VLC", cmcd="", cache_status="HIT", service=""):
    values = [status, 10, cache_status, path, "10.0.0.1", user_agent, cmcd, *[""] * 5, service]
    return json.dumps(values).encode() + b"\n"


def test_incomplete_line_is_read_when_it_is_complete(log):
    log.write(line()[:20])
    assert log.reader.lines == 0
    log.write(line()[20:] + line())
    assert (log.reader.lines, log.reader.malformed_lines) == (2, 0)
    assert log.batches[0].size_bytes == 20


def test_malformed_lines_are_counted_and_skipped(log):
    log.write(b"no JSON\n[1]\n" + b'[200,1,"HIT","/\xff.m4s","","","",""]\n' + line())
    assert (log.reader.lines, log.reader.malformed_lines) == (1, 3)


def test_only_served_viewers_and_sent_segments_are_counted(log):
    log.write(line(503) + line(404, user_agent="mpv") + line(user_agent="edge-prefetch"))
    [batch] = log.batches
    assert (batch.requests, list(batch.viewers), batch.segments) == (1, ["10.0.0.1 mpv"], {})
    assert log.reader.lines == 3


def test_segments_are_counted_by_their_encoded_path(log):
    log.write(line(path="/café 1/7.m4s") + line(path="/live/main.m3u8"))
    assert log.batches[0].segments == {"/caf%C3%A9%201/7.m4s": 1}


def test_cmcd_data_is_reported(log):
    log.write(line(cmcd="bs") + line())
    assert log.cmcd == [("bs", ("", "", "", ""), "10.0.0.1")]


def test_hits_of_services_are_reported(log):
    log.write(line(service="live") + line(service="@live") + line(service="images") + line())
    log.write(line(service="live", cache_status="MISS"))
    assert log.hits == [("live", 2, 20), ("images", 1, 10)]


def test_long_log_is_read_in_chunks(log):
    log.write(5000 * line())
    assert (log.reader.lines, log.requests) == (5000, 5000)
    assert len(log.batches) > 1


def test_too_long_backlog_is_skipped(log, monkeypatch):
    monkeypatch.setattr(access_log, "BACKLOG_MAX_BYTES", 1000)
    log.write(100 * line())
    assert (log.reader.lines, log.reader.skipped_bytes) == (0, 100 * len(line()))
    log.write(line())
    assert log.reader.lines == 1


def test_log_that_another_process_truncated_is_read_from_its_start(log):
    log.write(3 * line())
    os.truncate(log.path, 0)
    log.write(line())
    assert log.reader.lines == 4


def test_line_that_truncation_divides_is_counted(log, monkeypatch):
    monkeypatch.setattr(access_log, "TRUNCATE_BYTES", 1)
    log.write(line() + line()[:10])
    assert log.path.stat().st_size == 0
    log.write(line()[10:] + line())
    assert (log.reader.lines, log.reader.malformed_lines) == (3, 0)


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
    assert (log.requests, log.reader.skipped_bytes) == (100 * lines, 0)
