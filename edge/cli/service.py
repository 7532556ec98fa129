"""Runs a long-running command: event loop, signals, and exit with the parent process."""

import asyncio
import gc
import os
import signal
import sys
import threading
import time
from collections.abc import Callable, Coroutine
from contextlib import suppress
from typing import Any

from edge.net.tasks import cancel_and_wait

try:
    from edge.net.event_loop import EventLoop
except ImportError:  # uvloop has no Windows build
    from asyncio import SelectorEventLoop as EventLoop  # type: ignore[assignment]


KILLED = 130  # exit status after a second Ctrl-C, as a shell would report it


def run_service[Result](
    work: Callable[[asyncio.Event], Coroutine[Any, Any, Result]],
    *,
    exit_with_parent: bool = False,
    orphan_max_s: float | None = None,
    on_hangup: Callable[[], None] | None = None,
) -> Result:
    """Run `work(stop)` until it returns. SIGTERM, SIGINT or the parent's exit set `stop`; a second signal kills.

    SIGHUP calls `on_hangup`. Without it, SIGHUP ends the service like SIGTERM, unless it is ignored (nohup).
    `orphan_max_s` after the parent's exit, the process ends even if `work` has not: nobody is left to kill it.
    """

    async def main() -> Result:
        stop = asyncio.Event()
        loop = asyncio.get_running_loop()

        def on_signal() -> None:
            if stop.is_set():
                os._exit(KILLED)
            stop.set()

        for number in (signal.SIGTERM, signal.SIGINT):
            loop.add_signal_handler(number, on_signal)
        if on_hangup or signal.getsignal(signal.SIGHUP) is not signal.SIG_IGN:
            loop.add_signal_handler(signal.SIGHUP, on_hangup or on_signal)
        if exit_with_parent:
            watcher = threading.Thread(target=_watch_stdin, args=(loop, stop, orphan_max_s), daemon=True)
            watcher.start()
        return await work(stop)

    # Loaded modules stay for good. Without freezing them, each full garbage collection scans them, which delays
    # requests by 15 ms or more, and garbage piles up until it is a quarter of their size.
    gc.collect()
    gc.freeze()
    with asyncio.Runner(loop_factory=EventLoop) as runner:
        return runner.run(main())


async def until_stopped(stop: asyncio.Event, work: Coroutine[Any, Any, None]) -> None:
    """Run `work` until it ends or `stop` is set; exceptions of the work are raised here."""
    tasks = [asyncio.create_task(work), asyncio.create_task(stop.wait())]
    try:
        await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
        if tasks[0].done():
            tasks[0].result()
    finally:
        await cancel_and_wait(*tasks)


def _watch_stdin(loop: asyncio.AbstractEventLoop, stop: asyncio.Event, orphan_max_s: float | None) -> None:
    """Set `stop` when standard input closes: it is a pipe that only the parent process keeps open."""
    with suppress(ConnectionError):  # uvloop's pipes are sockets, which can be reset
        while os.read(sys.stdin.fileno(), 4096):
            pass
    with suppress(RuntimeError):  # the loop is closed
        loop.call_soon_threadsafe(stop.set)
    if orphan_max_s is not None:
        time.sleep(orphan_max_s)
        os._exit(KILLED)
