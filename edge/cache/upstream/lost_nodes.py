"""Ends the wait for a node that has lost power: it closes no connection, and timeouts would use up players' buffers.

Gossip may suspect a node wrongly, so a body is given up only if it has stopped as well.
"""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import closing

from edge.cache.upstream.fetch import Failure, UpstreamError, UpstreamResponse
from edge.http.body import ArrivingBody

CHECK_EVERY_S = 0.5


class _Watch:
    """Calls `give_up` once a condition holds. After `close` it is in no reference cycle, which would keep a body."""

    def __init__(self, condition: Callable[[], bool], give_up: Callable[[], None]) -> None:
        self._condition = condition
        self._give_up = give_up
        self._check_later()

    def close(self) -> None:
        self._timer.cancel()

    def _check_later(self) -> None:
        self._timer = asyncio.get_running_loop().call_later(CHECK_EVERY_S, self._check)

    def _check(self) -> None:
        if self._condition():
            self._give_up()
        else:
            self._check_later()


async def unless_lost(request: Awaitable[UpstreamResponse], is_lost: Callable[[], bool]) -> UpstreamResponse:
    """The response to a request.

    Raises:
        UpstreamError: the request fails, or its node is lost first.
    """
    try:
        async with asyncio.timeout(None) as timeout:
            with closing(_Watch(is_lost, lambda: timeout.reschedule(0))):
                return await request
    except TimeoutError:
        raise UpstreamError(Failure.TIMEOUT) from None


def abort_when_lost(body: ArrivingBody, is_lost: Callable[[], bool]) -> None:
    """Watch a body until it ends. After an abort, its fill requests the rest from another source."""
    seen_bytes = body.received_bytes

    def has_stopped() -> bool:
        nonlocal seen_bytes
        is_silent = body.received_bytes == seen_bytes and not body.was_paused
        seen_bytes = body.received_bytes
        return is_silent and is_lost()

    watch = _Watch(has_stopped, lambda: body.abort(UpstreamError(Failure.TIMEOUT)))
    body.reading.add_done_callback(lambda _: watch.close())
