"""How long the main process waits for a child."""

import asyncio
import os
import signal
import socket
import time

import pytest

from edge.net.children import child_process, child_timeout
from virtual_time import CLOCK


async def test_silent_child_times_out():
    began_at = time.monotonic()
    with pytest.raises(TimeoutError):
        async with child_timeout(3):
            await asyncio.Event().wait()
    assert time.monotonic() - began_at == pytest.approx(3, abs=0.5)


async def test_child_is_not_blamed_for_a_pause_of_the_main_process():
    async with child_timeout(10):
        CLOCK.advance(60)
        answer = await asyncio.sleep(1, "report")
    assert answer == "report"


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM, signal.SIGHUP])
async def test_signal_for_the_group_does_not_end_a_child_that_starts(number, tmp_path, monkeypatch):
    (tmp_path / "child.py").write_text("import os, sys\nos.write(int(sys.argv[1]), b'started')\n")
    monkeypatch.setenv("PYTHONPATH", str(tmp_path))
    own, other = socket.socketpair()
    with own:
        async with child_process("child", [other.fileno()]) as pid:
            os.kill(pid, number)
            other.close()
            assert await asyncio.to_thread(own.recv, 100) == b"started"
    assert number not in signal.pthread_sigmask(signal.SIG_BLOCK, [])
