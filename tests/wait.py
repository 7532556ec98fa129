"""Waits for other tasks, sockets and processes."""

import asyncio
import inspect
import time

PATIENCE_S = 55  # ends a wait that hangs, before a lifetime or timeout of a minute can end it


async def until(condition, within_s=PATIENCE_S, every_s=0.01):
    """The first true result of `condition`, a function or coroutine function.

    TimeoutError after `within_s`. Give a shorter time only in virtual time.
    """
    began = time.monotonic()
    async with asyncio.timeout(within_s):
        while True:
            result = condition()
            if inspect.isawaitable(result):
                result = await result
            if result:
                return result
            backoff_s = min(0.25, (time.monotonic() - began) / 20)
            await asyncio.sleep(max(every_s, backoff_s))
