"""Threads for blocking disk operations, with a limit for queued jobs."""

import asyncio
import threading
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any


class BusyError(Exception):
    """Too many jobs are queued, or the threads are closed."""


class Workers:
    """Threads for one purpose.

    Args:
        name: of the threads.
        threads: how many.
        waiting_max: limit for queued and running jobs.
    """

    def __init__(self, name: str, threads: int, waiting_max: int) -> None:
        self._pool = ThreadPoolExecutor(threads, name)
        self._waiting_max = waiting_max
        self._waiting = 0
        self._lock = threading.Lock()

    @property
    def waiting(self) -> int:
        """Number of queued and running jobs, including those whose caller was cancelled."""
        return self._waiting

    async def run[**Arguments, Result](
        self, job: Callable[Arguments, Result], *args: Arguments.args, **kwargs: Arguments.kwargs
    ) -> Result:
        """Call `job` in a thread; return its result or raise its error.

        Raises:
            BusyError: too many jobs are queued, or the threads are closed.
        """
        if self._waiting >= self._waiting_max:
            raise BusyError
        with self._lock:
            self._waiting += 1
        try:
            future = self._pool.submit(job, *args, **kwargs)
        except RuntimeError:
            self._on_end(None)
            raise BusyError from None
        future.add_done_callback(self._on_end)
        return await asyncio.wrap_future(future)

    def close(self) -> None:
        """Cancel queued jobs. Running jobs end by themselves."""
        self._pool.shutdown(wait=False, cancel_futures=True)

    def _on_end(self, _: Future[Any] | None) -> None:
        with self._lock:  # this may run in any thread
            self._waiting -= 1
