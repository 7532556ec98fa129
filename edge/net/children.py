"""Further processes of a node: how they start, exchange messages with the main process, and start again."""

import asyncio
import gc
import logging
import os
import pickle
import signal
import struct
import subprocess
import sys
from collections.abc import AsyncIterator, Callable, Coroutine, Iterator, Sequence
from contextlib import asynccontextmanager, contextmanager, suppress
from pathlib import Path
from typing import Any

import uvloop

import edge
from edge.net.backoff import Backoff
from edge.net.event_loop import EventLoop
from edge.net.processor import read_processes, waits_for_disk
from edge.net.tasks import Job

log = logging.getLogger(__name__)

SILENCE_MAX_S = 10.0  # a child reports at least every second
START_MAX_S = 60.0
END_MAX_S = 2.0  # after its channel is closed
_GRACE_S = 2.0
_RESTART_MIN_S = 0.1
_RESTART_MAX_S = 10.0
_BLOCKED_CHECKS = 4
_CHECK_EVERY_S = 0.5
# These may go to all processes of a terminal or a service. A child ends with the main process, after the drain.
_GROUP_SIGNALS = (signal.SIGTERM, signal.SIGINT, signal.SIGHUP)
_SIZE = struct.Struct("=I")
# Bodies come and go all the time. By default glibc returns their memory to the kernel, and then faults it in again in
# pages of 4 KiB. Other C libraries ignore this, and an operator's own value has precedence.
_MALLOC = f"glibc.malloc.hugetlb=1:glibc.malloc.top_pad={16 << 20}:glibc.malloc.mmap_threshold={8 << 20}"


@contextmanager
def signals_blocked(numbers: Sequence[signal.Signals]) -> Iterator[None]:
    """A process that is started meanwhile never gets these signals, not even during its imports."""
    before = signal.pthread_sigmask(signal.SIG_BLOCK, numbers)
    try:
        yield
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, before)


@asynccontextmanager
async def child_process(module: str, files: Sequence[int]) -> AsyncIterator[int]:
    """Run a module with copies of these files, whose numbers are its arguments; gives its process id."""
    # It must find this very package, but nothing in the current folder.
    paths = (str(Path(edge.__file__).parents[1]), os.environ.get("PYTHONPATH", ""))
    with signals_blocked(_GROUP_SIGNALS):
        process = subprocess.Popen(  # noqa: ASYNC220, S603  (asyncio cannot wait for children of process 1)
            (sys.executable, "-P", "-m", module, *map(str, files)),
            stdin=subprocess.DEVNULL,
            env={"GLIBC_TUNABLES": _MALLOC, **os.environ, "PYTHONPATH": os.pathsep.join(filter(None, paths))},
            pass_fds=files,
        )
    try:
        yield process.pid
    finally:
        try:
            with suppress(subprocess.TimeoutExpired):
                await asyncio.to_thread(process.wait, END_MAX_S)
        finally:
            process.kill()
            with suppress(subprocess.TimeoutExpired):
                process.wait(END_MAX_S / 2)  # it ends at once, unless it hangs in the kernel


@asynccontextmanager
async def child_timeout(seconds: float) -> AsyncIterator[None]:
    """As `asyncio.timeout`. If this process was paused beyond the end, the child still gets time to answer."""
    loop = asyncio.get_running_loop()
    async with asyncio.timeout(None) as timeout:
        timer = loop.call_later(seconds - _GRACE_S, lambda: timeout.reschedule(loop.time() + _GRACE_S))
        try:
            yield
        finally:
            timer.cancel()


async def kill_when_blocked(name: str, pid: int) -> None:
    """Kill a child that has frequent timers once it no longer runs. One that is only slow has `SILENCE_MAX_S`.

    This counts checks and not seconds, so that it does nothing if both processes were paused. A slow disk would
    block the next child too.
    """
    last = None
    equal = 0
    while equal < _BLOCKED_CHECKS:
        await asyncio.sleep(_CHECK_EVERY_S)
        times = read_processes([pid]).times.get(pid)
        is_blocked = times and times.running_s and times == last and not waits_for_disk(pid)
        last = times
        equal = equal + 1 if is_blocked else 0
    log.error("%s has not run for %g s; it is killed", name, _BLOCKED_CHECKS * _CHECK_EVERY_S)
    with suppress(ProcessLookupError):
        os.kill(pid, signal.SIGKILL)


def run_as_child(work: Coroutine[Any, Any, None]) -> None:
    """The main function of a child."""
    gc.freeze()
    uvloop.run(work, loop_factory=EventLoop)


async def keep_running(name: str, run: Job, on_restart: Callable[[], None]) -> None:
    """Call `run` again whenever its child has ended or hangs, until cancelled."""
    backoff = Backoff(_RESTART_MIN_S, _RESTART_MAX_S)
    loop = asyncio.get_running_loop()
    while True:
        started_at = loop.time()
        problem = "has ended"
        try:
            with suppress(EOFError, ConnectionError):
                await run()
        except TimeoutError:
            problem = "does not answer"
        except OSError as error:
            problem = f"cannot be started: {error.strerror}"
        if loop.time() > started_at + START_MAX_S:
            backoff.reset()
        on_restart()
        log.error("%s %s; it is started again", name, problem)
        await asyncio.sleep(backoff.pause_s())


def send_message(writer: asyncio.StreamWriter, message: object) -> None:
    """Write a message to the other process."""
    data = pickle.dumps(message)
    writer.write(_SIZE.pack(len(data)) + data)


async def receive_message(reader: asyncio.StreamReader) -> Any:
    """The next message of the other process.

    Raises:
        EOFError: it has ended.
        OSError: it has ended.
    """
    (size,) = _SIZE.unpack(await reader.readexactly(_SIZE.size))
    return pickle.loads(await reader.readexactly(size))  # noqa: S301  (nobody else can write to the socket)
