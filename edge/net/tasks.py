"""Runs background tasks, and restarts those that fail."""

import asyncio
import logging
import time
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Any

from edge.net.backoff import Backoff

log = logging.getLogger(__name__)

RESTART_MIN_S = 0.5
RESTART_MAX_S = 60.0

Job = Callable[[], Awaitable[None]]


async def cancel_and_wait(*tasks: asyncio.Future[Any] | None) -> None:
    """Cancel tasks, wait until they have ended, and ignore their errors. None stands for a task that never began."""
    started = [task for task in tasks if task]
    for task in started:
        task.cancel()
    await asyncio.gather(*started, return_exceptions=True)


async def wait_at_most(limit_s: float, awaitable: Awaitable[object]) -> None:
    """Wait for something, and go on without an error if it takes longer than `limit_s`. It is then cancelled."""
    with suppress(TimeoutError):
        async with asyncio.timeout(limit_s):
            await awaitable


class TaskSupervisor:
    """Background tasks that run until `stop`.

    An exception in one is a bug. It is logged, and the task is started again after a pause that doubles from
    `RESTART_MIN_S` to `RESTART_MAX_S`; the other tasks go on. A task that returns is finished.
    """

    def __init__(self) -> None:
        self.restarts: dict[str, int] = {}  # by task
        self._tasks: list[asyncio.Task[None]] = []

    def start(self, name: str, job: Job) -> asyncio.Task[None]:
        """Run `job` in the background; `name` identifies it in the log and in metrics. Cancel the task to end it."""
        self.restarts[name] = 0
        task = asyncio.create_task(self._keep_running(name, job), name=name)
        self._tasks.append(task)
        return task

    async def stop(self) -> None:
        """Cancel all tasks and wait until they have ended."""
        await cancel_and_wait(*self._tasks)

    async def _keep_running(self, name: str, job: Job) -> None:
        backoff = Backoff(RESTART_MIN_S, RESTART_MAX_S)
        while True:
            started_at = time.monotonic()
            try:
                await job()
            except Exception:
                if time.monotonic() - started_at > RESTART_MAX_S:
                    backoff.reset()
                pause_s = backoff.pause_s()
                self.restarts[name] += 1
                log.exception("background task %s failed; it restarts in %.1f s", name, pause_s)
                await asyncio.sleep(pause_s)
            else:
                return
