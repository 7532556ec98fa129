"""Ends the wait for a node that has lost power: it closes no connection, and timeouts would use up players' buffers."""

import asyncio
from collections.abc import Awaitable, Callable

from edge.cache.upstream.fetch import Failure, UpstreamError, UpstreamResponse

CHECK_EVERY_S = 0.5


async def unless_lost(request: Awaitable[UpstreamResponse], is_lost: Callable[[], bool]) -> UpstreamResponse:
    """The response to a request.

    Raises:
        UpstreamError: the request fails, or its node is lost first.
    """

    async def watch() -> None:
        await asyncio.sleep(CHECK_EVERY_S)
        while not is_lost():  # noqa: ASYNC110  (workers learn of gossip from snapshots)
            await asyncio.sleep(CHECK_EVERY_S)
        timeout.reschedule(0)

    watching = asyncio.create_task(watch())
    try:
        async with asyncio.timeout(None) as timeout:
            return await request
    except TimeoutError:
        raise UpstreamError(Failure.TIMEOUT) from None
    finally:
        watching.cancel()
