"""Ends the wait for a node that has lost power: it closes no connection, and timeouts would use up players' buffers.

Gossip may suspect a node wrongly, so a body is given up only if it has stopped as well.
"""

import asyncio
from collections.abc import Awaitable, Callable

from edge.cache.upstream.fetch import Failure, UpstreamError, UpstreamResponse
from edge.http.body import ArrivingBody

CHECK_EVERY_S = 0.5


async def unless_lost(request: Awaitable[UpstreamResponse], is_lost: Callable[[], bool]) -> UpstreamResponse:
    """The response to a request.

    Raises:
        UpstreamError: the request fails, or its node is lost first.
    """
    loop = asyncio.get_running_loop()
    timeout = asyncio.timeout(None)
    timer: asyncio.TimerHandle

    def check() -> None:
        nonlocal timer
        if is_lost():
            timeout.reschedule(0)
        else:
            timer = loop.call_later(CHECK_EVERY_S, check)

    timer = loop.call_later(CHECK_EVERY_S, check)
    try:
        async with timeout:
            return await request
    except TimeoutError:
        raise UpstreamError(Failure.TIMEOUT) from None
    finally:
        timer.cancel()


def abort_when_lost(body: ArrivingBody, is_lost: Callable[[], bool]) -> None:
    """Watch a body until it ends. After an abort, its fill requests the rest from another source."""
    loop = asyncio.get_running_loop()
    timer: asyncio.TimerHandle

    def check(bytes_before: int) -> None:
        nonlocal timer
        if body.received_bytes == bytes_before and not body.was_paused and is_lost():
            body.abort(UpstreamError(Failure.TIMEOUT))
        else:
            timer = loop.call_later(CHECK_EVERY_S, check, body.received_bytes)

    timer = loop.call_later(CHECK_EVERY_S, check, body.received_bytes)
    body.reading.add_done_callback(lambda _: timer.cancel())
