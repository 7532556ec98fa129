"""The main process, as a worker sees it."""

import asyncio
import math
import time

from edge.net.children import SILENCE_MAX_S
from edge.nginx.workers.channel import Call, Channel, Result
from edge.nginx.workers.messages import Epoch, Update

_CALL_S = 10.0


class MainProcess:
    """Knows whether a worker has all that the main process has sent.

    Args:
        channel: to it.
        epoch: which it advances before each message that requests must not overtake.
    """

    def __init__(self, channel: Channel, epoch: Epoch) -> None:
        self.channel, self.epoch = channel, epoch
        self._applied, self._sent_at = -1, -math.inf
        self._updated = asyncio.Event()

    @property
    def is_silent(self) -> bool:
        """Whether it hangs. Then the node may miss purges and revocations, so nothing is served without asking it."""
        return time.monotonic() > self._sent_at + SILENCE_MAX_S

    def on_applied(self, update: Update) -> None:
        """The worker has acted on a message."""
        self._applied, self._sent_at = update.epoch, update.sent_at
        self._updated.set()
        self._updated = asyncio.Event()

    async def catch_up(self) -> None:
        """Wait for the purges and changes up to now, which are on their way.

        Raises:
            TimeoutError: they do not arrive.
        """
        wanted = self.epoch.current()
        while self._applied < wanted:
            async with asyncio.timeout(_CALL_S):
                await self._updated.wait()

    async def call(self, call: Call[Result]) -> Result | None:
        """See `Channel.call`."""
        return await self.channel.call(call, _CALL_S)
