"""The main process, as a worker sees it."""

import asyncio
import math
import time
from dataclasses import dataclass
from typing import Literal

from edge.http.request import Request
from edge.http.response import Lease, Response, failure_response
from edge.net.children import SILENCE_MAX_S
from edge.nginx.workers.barrier import Epoch
from edge.nginx.workers.channel import Call, Channel
from edge.nginx.workers.counts import Counts
from edge.nginx.workers.messages import Ask, BeginSession, Update
from edge.public.gate import Outcome, Question
from edge.public.playlists.session_start import Admission, SessionStart

_CALL_S = 10.0
_ELSEWHERE_S = 1.0
_QUESTIONS_MAX = 256  # at once; more would delay its gossip


@dataclass(eq=False, repr=False)
class MainProcess:
    """Asks it, and knows whether a worker has all that it has sent."""

    channel: Channel  # to it
    epoch: Epoch  # which it advances before each message that requests must not overtake
    counts: Counts  # of the worker

    def __post_init__(self) -> None:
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
        wanted = self.epoch.current()
        while self._applied < wanted:
            async with asyncio.timeout(_CALL_S):
                await self._updated.wait()
        return self._applied

    async def call[Result](self, call: Call[Result]) -> Result | None:
        """See `Channel.call`."""
        return await self.channel.call(call, _CALL_S)

    async def ask(
        self, request: Request, questions: tuple[Question, ...]
    ) -> Response | Literal[Outcome.SERVE] | None:
        """See `Ask`; None if there is no answer in time."""
        if Question.ELSEWHERE in questions:
            return await self._in_turn(Ask(request, questions), _ELSEWHERE_S) or _too_busy()
        return await self._in_turn(Ask(request, questions), _CALL_S)

    async def admit(self, request: Request, start: SessionStart) -> Admission | Response:
        """The phase `admit`: only the main process knows where there is room for a viewer."""
        return await self._in_turn(BeginSession(request, start), _CALL_S) or _too_busy()

    async def _in_turn[Result](self, call: Call[Result], within_s: float) -> Result | None:
        """As `call`, for a decision about a viewer. Any number of them may ask."""
        try:
            async with asyncio.timeout(within_s), self._questions:
                return await self.call(call)
        except TimeoutError:
            self.counts.dropped += 1
            return None


def _too_busy() -> Response:
    response = failure_response(503, "this node is too busy to begin a session\n")
    # Without a lease, those who have waited would ask one after the other.
    response.lease = Lease(for_s=0.0, retry_after_s=1)
    return response
