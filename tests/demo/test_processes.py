"""Supervised child processes: restarts, output and the end."""

import asyncio
import os
import sys

import psutil
import pytest

from edge.demo.processes import ProcessSettings, SupervisedProcess, describe_exit, edge_command
from edge.model import ConfigError
from programs import has_ended
from wait import PATIENCE_S, until

WAITS = "import sys; print('up', flush=True); sys.stdin.read()"
IGNORES_SIGTERM = """
import signal, time
signal.signal(signal.SIGTERM, signal.SIG_IGN)
print("up", flush=True)
time.sleep(600)
"""
SAYS_GOODBYE = """
import signal
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
print("up", flush=True)
signal.sigwait([signal.SIGTERM])
print("goodbye")
"""


class Child(SupervisedProcess):
    """Runs Python code, with its output and the supervisor's messages in queues."""

    def __init__(self, code, folder, **settings):
        self.lines = asyncio.Queue()
        self.messages = asyncio.Queue()
        self.log = folder / "child.log"
        settings = ProcessSettings(folder, self.messages.put_nowait, **{"restart_after_s": 0.05} | settings)
        super().__init__("child", [sys.executable, "-c", code], settings, self._handle_line)

    async def wait_for_line(self, text="up"):
        async with asyncio.timeout(PATIENCE_S):
            while await self.lines.get() != text:
                pass

    async def wait_for_message(self, text):
        async with asyncio.timeout(PATIENCE_S):
            while text not in await self.messages.get():
                pass

    def _handle_line(self, line):
        self.lines.put_nowait(line)
        return line.startswith("report")


@pytest.fixture
async def start(tmp_path):
    """Starts a `Child` and waits until it prints "up"."""
    children = []

    async def start(code, **settings):
        child = Child(code, tmp_path, **settings)
        children.append(child)
        await child.start()
        await child.wait_for_line()
        return child

    yield start
    for child in children:
        child.kill()
        await child.stop()


async def test_dead_process_is_restarted(start):
    child = await start(WAITS)
    first = child.pid
    os.kill(first, 9)
    await child.wait_for_message("child died (SIGKILL)")
    await child.wait_for_line()
    await child.wait_for_message(f"running again (pid {child.pid})")
    assert child.pid != first
    assert child.restarts == 1


async def test_stopped_process_is_not_restarted_and_its_last_output_is_logged(start):
    child = await start(SAYS_GOODBYE)
    await child.stop()
    assert not psutil.pid_exists(child.pid)
    assert (child.status, child.restarts) == (0, 0)
    assert child.messages.empty()
    assert child.log.read_text(encoding="utf-8") == "up\ngoodbye\n"


async def test_process_that_ignores_sigterm_is_killed(start):
    child = await start(IGNORES_SIGTERM, stop_grace_s=0.2)
    await child.stop()
    assert child.status == -9


async def test_stop_does_not_wait_for_a_pending_restart(start):
    child = await start("print('up')", restart_after_s=2 * PATIENCE_S)
    await child.wait_for_message("child died")
    await asyncio.wait_for(child.stop(), PATIENCE_S)
    assert not child.running


async def test_child_ends_when_its_parent_is_killed(tmp_path):
    script = f"""
import asyncio, pathlib, sys
from edge.demo.processes import ProcessSettings, SupervisedProcess
async def main():
    settings = ProcessSettings(pathlib.Path({str(tmp_path)!r}), print)
    child = SupervisedProcess("child", [sys.executable, "-c", {WAITS!r}], settings)
    await child.start()
    print(child.pid, flush=True)
    await asyncio.sleep(600)
asyncio.run(main())
"""
    parent = await asyncio.create_subprocess_exec(
        sys.executable, "-c", script, stdout=asyncio.subprocess.PIPE
    )
    child = psutil.Process(int(await asyncio.wait_for(parent.stdout.readline(), PATIENCE_S)))
    parent.kill()
    await parent.wait()
    await until(lambda: has_ended(child))


async def test_lines_handled_by_the_listener_are_not_logged(start):
    child = await start(f"print('report 1'); print('hello', flush=True); {WAITS}")
    assert list(child.last_lines) == ["hello", "up"]
    await child.stop()
    assert child.log.read_text(encoding="utf-8") == "hello\nup\n"


async def test_logs_are_bounded_and_huge_lines_are_dropped(start):
    flood = "for n in range(2000): print('line', n)\nprint('x' * 300_000, flush=True)\n" + WAITS
    child = await start(flood, log_max_bytes=4096)
    assert child.lines_dropped >= 1
    assert len(child.last_lines) == 20
    assert sum(log.stat().st_size for log in child.log.parent.glob("child.log*")) <= 2 * 4096


async def test_missing_program_is_reported(tmp_path):
    child = SupervisedProcess("pune", [str(tmp_path / "nothing")], ProcessSettings(tmp_path, print))
    with pytest.raises(ConfigError, match="pune: cannot be started: No such file"):
        await child.start()
    await child.stop()


def test_edge_commands_end_with_their_parent():
    assert edge_command("origin") == [sys.executable, "-m", "edge", "origin", "--exit-with-parent"]


def test_exit_status_as_text():
    texts = {0: "status 0", 2: "status 2", -9: "SIGKILL", -15: "SIGTERM", -99: "signal 99"}
    assert {status: describe_exit(status) for status in texts} == texts


@pytest.mark.parametrize("died_before", [False, True])
async def test_suspended_process_stays_down_until_it_is_resumed(start, died_before):
    child = await start(SAYS_GOODBYE, restart_after_s=0.2 if died_before else 0)
    if died_before:
        os.kill(child.pid, 9)
        await child.wait_for_message("child died")
    child.suspend()
    if not died_before:
        await child.wait_for_message("child is stopped")
    with pytest.raises(TimeoutError):
        await asyncio.wait_for(child.messages.get(), 0.4)
    assert not child.running
    child.resume()
    await child.wait_for_message("running again")
    assert child.running


async def test_process_without_power_is_silent_until_a_new_one_starts(start):
    child = await start(WAITS, restart_after_s=600)
    frozen = psutil.Process(child.pid)
    child.cut_power()
    await until(lambda: frozen.status() == psutil.STATUS_STOPPED)
    child.resume()
    await child.wait_for_message("running again")
    assert has_ended(frozen)
    child.resume()  # as after each other change of the faults
    await child.wait_for_line()


async def test_process_without_power_is_stopped_at_once(start):
    child = await start(SAYS_GOODBYE, stop_grace_s=600)
    child.cut_power()
    await asyncio.wait_for(child.stop(), PATIENCE_S)
    assert not child.running


async def test_suspended_process_can_be_stopped(start):
    child = await start(SAYS_GOODBYE)
    child.suspend()
    await child.wait_for_message("child is stopped")
    await asyncio.wait_for(child.stop(), PATIENCE_S)
    assert not child.running
    assert child.restarts == 0
