"""Threads for blocking disk operations, with a limit for queued jobs."""

import asyncio
import threading
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any


class BusyError(Exception):
    """Too many jobs are queued, or the threads are closed."""


class Workers:
    """Threads for one purpose. At most `waiting_max` jobs are queued or running."""

    def __init__(self, name: str, threads: int, waiting_max: int) -> None:
        self._pool = ThreadPoolExecutor(threads, name)
        self._waiting_max = waiting_max
        self.waiting = 0  # queued and running jobs, including those whose caller was cancelled
        self._lock = threading.Lock()

    async def run[**Arguments, Result](
        self, job: Callable[Arguments, Result], *args: Arguments.args, **kwargs: Arguments.kwargs
    ) -> Result:
        """Call `job` in a thread; return its result or raise its error.

        Raises:
            BusyError: too many jobs are queued, or the threads are closed.
        """
        if self.waiting >= self._waiting_max:
            raise BusyError
        with self._lock:
            self.waiting += 1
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
            self.waiting -= 1
