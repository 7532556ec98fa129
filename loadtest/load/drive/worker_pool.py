"""Starts worker processes, lets them begin together, and receives their counts."""

import asyncio
import contextlib
import multiprocessing
import signal
import time
from collections.abc import Callable, Sequence
from multiprocessing import resource_tracker
from multiprocessing.connection import Connection

from edge.net.children import signals_blocked
from loadtest.load.drive.counters import SecondCounts, WorkerResult
from loadtest.load.drive.worker import FINISH, READY, WorkerSettings, run_worker

_READY_S = 120.0  # for imports, and for creating the sessions
_LATE_S = 60.0  # for the totals, after the end of the run
_STOP_S = 5.0


class WorkerPool:
    """The workers of a run; `on_second` gets the counts of each second and worker."""

    def __init__(self, settings: Sequence[WorkerSettings], on_second: Callable[[SecondCounts], None]) -> None:
        self._on_second = on_second
        self._seconds: float = max(one.demand.seconds for one in settings)  # until the run ends
        self._results: dict[Connection, WorkerResult] = {}
        self._ready = 0
        loop, context = asyncio.get_running_loop(), multiprocessing.get_context("spawn")
        self._all_ready: asyncio.Future[None] = loop.create_future()
        self._all_done: asyncio.Future[None] = loop.create_future()
        self._pipes = list[Connection]()
        self._processes = []
        resource_tracker.ensure_running()  # its start unblocks signals
        for one in settings:
            pipe, child_pipe = context.Pipe()
            process = context.Process(target=run_worker, args=(one, child_pipe), daemon=True)
            with signals_blocked([signal.SIGINT]):  # this process ends its workers
                process.start()
            child_pipe.close()
            self._pipes.append(pipe)
            self._processes.append(process)
            loop.add_reader(pipe.fileno(), self._read, pipe)

    async def wait_until_ready(self) -> None:
        """Wait for all workers; raises RuntimeError if one ends, and TimeoutError after two minutes."""
        async with asyncio.timeout(_READY_S):
            await asyncio.shield(self._all_ready)

    def start(self, in_s: float) -> None:
        """Let all workers begin at the same moment, so many seconds from now."""
        self._seconds += in_s
        for pipe in self._pipes:
            pipe.send(time.time() + in_s)

    def finish(self) -> None:
        """Let all workers end their run after the current second."""
        for pipe in self._pipes:
            with contextlib.suppress(OSError):  # it has ended already
                pipe.send(FINISH)

    async def results(self) -> list[WorkerResult]:
        """Wait for the totals of all workers; raises RuntimeError if one ends early, TimeoutError if one is late."""
        async with asyncio.timeout(self._seconds + _LATE_S):
            await asyncio.shield(self._all_done)
        return list(self._results.values())

    def stop(self) -> None:
        """End all workers that still run."""
        for pipe in self._pipes:
            asyncio.get_running_loop().remove_reader(pipe.fileno())
            pipe.close()
        for process in self._processes:
            process.terminate()
        for process in self._processes:
            process.join(_STOP_S)
            if process.is_alive():
                process.kill()
        for future in (self._all_ready, self._all_done):
            if future.done() and not future.cancelled():
                future.exception()  # marks it as handled, even if nothing waited for it

    def _read(self, pipe: Connection) -> None:
        try:
            while pipe.poll():
                self._on_message(pipe, pipe.recv())
        except EOFError, OSError:
            asyncio.get_running_loop().remove_reader(pipe.fileno())
            if pipe not in self._results:
                for future in (self._all_ready, self._all_done):
                    if not future.done():
                        future.set_exception(RuntimeError("a worker ended early; its error is above"))

    def _on_message(self, pipe: Connection, message: object) -> None:
        if message == READY:
            self._ready += 1
            if self._ready == len(self._pipes) and not self._all_ready.done():
                self._all_ready.set_result(None)
        elif isinstance(message, SecondCounts):
            self._on_second(message)
        elif isinstance(message, WorkerResult):
            self._results[pipe] = message
            if len(self._results) == len(self._pipes) and not self._all_done.done():
                self._all_done.set_result(None)
