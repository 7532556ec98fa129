"""The pipe by which the main process learns what workers let nginx store."""

import itertools
import os

import pytest

from edge.nginx.cache_file_header import ResponseId
from edge.nginx.cache_state import Write
from edge.nginx.workers.barrier import WriteLog, WriteLogReader


@pytest.mark.parametrize("tags", [(), ("long\n" * 5000,)], ids=["short", "cut off"])
def test_a_full_pipe_refuses_entries_and_loses_none(tags):
    reader = WriteLogReader()
    log = WriteLog(reader.writer_fd)
    writes = (Write(f"/{number}.m4s", 1, ResponseId("a", number, 0), tags) for number in itertools.count())
    entered = list(itertools.takewhile(log.add, writes))
    assert not log.add(next(writes))
    assert reader.read() == entered
    assert log.add(last := next(writes))
    *refused, read = reader.read()
    assert (read, [one.response_id.serial for one in refused]) == (last, log.sent)  # no purge waits for those
    reader.close()
    assert not log.add(last)
    os.close(reader.writer_fd)
