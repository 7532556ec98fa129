"""Waits for the first of several futures. Each miss does so three times, and `asyncio.wait` takes twice as long."""

import asyncio
from collections.abc import Sequence
from typing import Any


async def first_of(futures: Sequence[asyncio.Future[Any]], timeout_s: float | None = None) -> bool:
    """Wait until one of them is done; False if the time is over before. None of them is ever cancelled."""
    loop = futures[0].get_loop()
    woken: asyncio.Future[bool] = loop.create_future()

    def wake(done: object = None) -> None:
        if not woken.done():
            woken.set_result(done is not None)

    for future in futures:
        future.add_done_callback(wake)
    timer = None if timeout_s is None else loop.call_later(timeout_s, wake)
    try:
        return await woken or any(future.done() for future in futures)
    finally:
        if timer:
            timer.cancel()
        for future in futures:
            future.remove_done_callback(wake)
