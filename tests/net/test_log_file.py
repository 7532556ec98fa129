import os
import resource
import subprocess
import sys
import time
from collections import Counter
from types import SimpleNamespace

import pytest

from edge.model import ConfigError
from edge.net import log_file
from edge.net.log_file import OLDER_FILES, LogFile, check_path
from wait import PATIENCE_S

WRITER = """
import collections, sys, time
from edge.net.log_file import LogFile
path, name, max_bytes = sys.argv[1:]
counts = collections.Counter()
log = LogFile(path, int(max_bytes), counts)
log.start()
for number in range(2000):
    log.add(f"{name} {number} {'x' * 200}\\n".encode())
    time.sleep(0.0002)
while counts.total() < 2000:
    time.sleep(0.01)
print(counts["written"], counts["error"], file=sys.stderr)
"""


def wait_for(condition):
    end = time.monotonic() + PATIENCE_S
    while not condition():
        assert time.monotonic() < end
        time.sleep(0.005)


def writer(path, name, max_bytes=0, **options):
    command = [sys.executable, "-c", WRITER, str(path), name, str(max_bytes)]
    return subprocess.Popen(command, stderr=subprocess.PIPE, text=True, **options)


def all_lines(*names):
    return sorted(f"{name} {number} {'x' * 200}" for name in names for number in range(2000))


@pytest.fixture
def opened(monkeypatch):
    monkeypatch.setattr(log_file, "_WRITE_EVERY_S", 0.005)
    logs = []

    def open_log(path, max_bytes=0, keep_s=0):
        logs.append(LogFile(str(path), max_bytes, counts := Counter(), keep_s))
        logs[-1].start()
        return logs[-1], counts

    yield open_log
    for log in logs:
        log.close()


def test_oldest_file_is_removed(opened, tmp_path):
    log, counts = opened(tmp_path / "log", 10)
    for number in range(1, 8):
        log.add(b"line %d\n" % number)
        wait_for(lambda number=number: counts["written"] == number)
    files = {one.name: one.read_text() for one in tmp_path.iterdir()}
    assert files == {"log": "line 7\n"} | {
        f"log.{age}": f"line {7 - age}\n" for age in range(1, OLDER_FILES + 1)
    }


class TestFurtherFiles:
    @pytest.fixture
    def volume(self, monkeypatch):
        """A mock of its size."""
        volume = SimpleNamespace(total=10_000, free=9000)
        monkeypatch.setattr(log_file.shutil, "disk_usage", lambda _: volume)
        return volume

    @pytest.fixture
    def write(self, opened, volume, tmp_path):
        """Writes lines that fill a file each, and returns the numbers of all that are kept."""
        log, counts = opened(tmp_path / "log", 10, keep_s=86_400)

        def write(lines):
            for number in range(counts["written"], counts["written"] + lines):
                log.add(b"line %d\n" % number)
                wait_for(lambda number=number: counts["written"] > number)
            names = ["log", *(f"log.{age}" for age in range(1, len(list(tmp_path.iterdir()))))]
            return [int((tmp_path / name).read_text().split()[1]) for name in reversed(names)]

        return write

    def test_they_are_kept_until_they_are_old(self, write, tmp_path, caplog):
        assert write(12) == list(range(12))
        for age in (10, 11):
            os.utime(tmp_path / f"log.{age}", (0, time.time() - 90_000))
        assert write(1) == list(range(2, 13))
        assert not caplog.messages

    def test_they_leave_room_on_the_volume_and_one_warning_says_so(self, write, volume, caplog):
        write(12)
        volume.free = 2400
        assert write(3) == list(range(10, 15))
        [warning] = caplog.messages
        assert warning.endswith("keeps only the last 0 min; give it more room, or raise log.access_max_bytes")

    def test_their_number_has_a_bound(self, write, monkeypatch):
        monkeypatch.setattr(log_file, "OLDER_FILES_MAX", 6)
        assert write(12) == list(range(5, 12))


def test_file_that_another_program_has_renamed_is_opened_again(opened, tmp_path):
    log, counts = opened(tmp_path / "log")
    log.add(b"first\n")
    wait_for(lambda: counts["written"])
    (tmp_path / "log").rename(tmp_path / "yesterday")
    log.add(b"second\n")
    wait_for(lambda: counts["written"] == 2)
    assert [(tmp_path / name).read_text() for name in ("yesterday", "log")] == ["first\n", "second\n"]


def test_processes_that_share_a_file_lose_no_line_when_it_is_rotated(tmp_path):
    for process in [writer(tmp_path / "log", name, 500_000) for name in "ab"]:
        process.communicate(timeout=PATIENCE_S)
    files = list(tmp_path.iterdir())
    assert len(files) > 1
    assert sorted(line for one in files for line in one.read_text().splitlines()) == all_lines("a", "b")


def test_processes_that_share_standard_output_mix_no_lines():
    read, write = os.pipe()
    processes = [writer("-", name, stdout=write) for name in "ab"]
    os.close(write)
    with os.fdopen(read) as pipe:
        assert sorted(pipe.read().splitlines()) == all_lines("a", "b")
    for process in processes:
        process.communicate(timeout=PATIENCE_S)


def test_full_disk_leaves_whole_lines_and_counts_the_others(tmp_path):
    process = writer(
        tmp_path / "log", "a", preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_FSIZE, (300_001,) * 2)
    )
    *warnings, counts = process.communicate(timeout=PATIENCE_S)[1].splitlines()
    written, errors = map(int, counts.split())
    lines = (tmp_path / "log").read_text().splitlines()
    assert (len(lines), written + errors) == (written, 2000)
    assert errors
    assert set(lines) <= set(all_lines("a"))
    assert "cannot be written, and its lines are dropped: File too large" in warnings[0]


def test_reader_that_hangs_stops_nobody(opened, tmp_path, monkeypatch):
    monkeypatch.setattr(log_file, "WAITING_MAX", 100)
    os.mkfifo(tmp_path / "pipe")
    reader = os.open(tmp_path / "pipe", os.O_RDONLY | os.O_NONBLOCK)
    log, counts = opened(tmp_path / "pipe")
    for _ in range(10_000):
        log.add(b"x" * 999 + b"\n")
    assert counts["slow"] >= 10_000 - 200 - 65  # two batches, and what the pipe holds
    log.close()
    os.close(reader)

    def is_all_counted():
        # If there is a second batch, it waits until the pipe has a reader again.
        os.close(os.open(tmp_path / "pipe", os.O_RDONLY | os.O_NONBLOCK))
        return counts.total() == 10_000

    wait_for(is_all_counted)


def test_path_that_cannot_be_written_is_refused(tmp_path):
    for path in (tmp_path, tmp_path / "missing" / "log"):
        with pytest.raises(ConfigError, match=f"log.access_path: {path} cannot be written; name a file"):
            check_path(str(path), "log.access_path")
    check_path(str(tmp_path / "log"), "log.access_path")
    assert not list(tmp_path.iterdir())
