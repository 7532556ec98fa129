"""The main process, as a worker sees it."""

import asyncio
import math
import time

from edge.http.request import Request
from edge.http.response import Response, failure_response
from edge.net.children import SILENCE_MAX_S
from edge.nginx.workers.barrier import Epoch
from edge.nginx.workers.channel import Call, Channel, Result
from edge.nginx.workers.counts import Counts
from edge.nginx.workers.messages import BeginSession, Update
from edge.public.session_start import Admission, SessionStart

_CALL_S = 10.0
_QUESTIONS_MAX = 256  # at once; more would delay its gossip


class MainProcess:
    """Asks it, and knows whether a worker has all that it has sent.

    Args:
        channel: to it.
        epoch: which it advances before each message that requests must not overtake.
        counts: of the worker.
    """

    def __init__(self, channel: Channel, epoch: Epoch, counts: Counts) -> None:
        self.channel = channel
        self._epoch = epoch
        self._counts = counts
        self._applied = -1  # epoch
        self._sent_at = -math.inf
        self._updated = asyncio.Event()
        self._questions = asyncio.Semaphore(_QUESTIONS_MAX)

    @property
    def is_silent(self) -> bool:
        """Whether it hangs. Then the node may miss purges and revocations, so nothing is served without asking it."""
        return time.monotonic() > self._sent_at + SILENCE_MAX_S

    def on_applied(self, update: Update) -> None:
        """The worker has acted on a message."""
        self._applied = update.epoch
        self._sent_at = update.sent_at
        self._updated.set()
        self._updated = asyncio.Event()

    async def catch_up(self) -> int:
        """Wait for the purges and changes up to now, which are on their way. Return the epoch of the worker.

        Raises:
            TimeoutError: they do not arrive.
        """
        wanted = self._epoch.current()
        while self._applied < wanted:
            async with asyncio.timeout(_CALL_S):
                await self._updated.wait()
        return self._applied

    async def call(self, call: Call[Result]) -> Result | None:
        """See `Channel.call`."""
        return await self.channel.call(call, _CALL_S)

    async def ask(self, call: Call[Result], within_s: float = _CALL_S) -> Result | None:
        """As `call`, for a decision about a viewer. Any number of them may ask, so they wait their turn."""
        try:
            async with asyncio.timeout(within_s), self._questions:
                return await self.call(call)
        except TimeoutError:
            self._counts.dropped += 1
            return None

    async def admit(self, request: Request, start: SessionStart) -> Admission | Response:
        """The phase `admit`: only the main process knows where there is room for a viewer."""
        result = await self.ask(BeginSession(request, start))
        return result or failure_response(503, "this node is too busy to begin a session\n")
