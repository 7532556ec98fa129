"""The connection between two processes of a node: messages in order, and calls that have a result."""

import asyncio
import itertools
import logging
from collections.abc import Awaitable, Callable
from dataclasses import KW_ONLY, dataclass
from typing import Any, NamedTuple

from edge.net.children import receive_message, send_message

log = logging.getLogger(__name__)

_UNREAD_MAX_BYTES = 64 * 1024 * 1024


class Call[Result_co]:
    """A message that the other process answers."""

    __slots__ = ()


class _Asked(NamedTuple):
    number: int
    call: Call[Any]


class _Answered(NamedTuple):
    number: int
    result: object


@dataclass(eq=False, repr=False)
class Channel:
    """One end."""

    reader: asyncio.StreamReader
    writer: asyncio.StreamWriter
    answer: Callable[[Call[Any]], Awaitable[object]]  # gives the results for the calls of the other end
    _: KW_ONLY
    # Each call begins before the next message is read, and other tasks run in between.
    takes_turns: bool = True

    def __post_init__(self) -> None:
        self._numbers = itertools.count()
        self._waiting: dict[int, asyncio.Future[Any]] = {}
        self._answering: set[asyncio.Task[None]] = set()

    @property
    def is_closed(self) -> bool:
        """Whether either end has closed it."""
        return self.writer.is_closing()

    def send(self, message: object) -> None:
        """Send a message. If the other end has long stopped reading, close the channel, which ends the worker."""
        if self.writer.is_closing():
            return
        if self.writer.transport.get_write_buffer_size() > _UNREAD_MAX_BYTES:
            self.writer.transport.abort()
        else:
            send_message(self.writer, message)

    async def drain(self) -> None:
        """Wait while the other end is behind."""
        await self.writer.drain()

    async def call[Result](self, call: Call[Result], timeout_s: float) -> Result | None:
        """The result of a call; None if there is none in time, or the other process has ended."""
        if self.writer.is_closing():
            return None
        number = next(self._numbers)
        result = asyncio.Future[Result]()
        self._waiting[number] = result
        try:
            self.send(_Asked(number, call))
            async with asyncio.timeout(timeout_s):
                return await result
        except TimeoutError:
            return None
        finally:
            del self._waiting[number]

    async def receive(self) -> Any:
        """The next message. Calls and their results are handled only while this runs.

        Raises:
            EOFError: the other process has ended.
            OSError: the other process has ended.
        """
        while isinstance(message := await receive_message(self.reader), _Asked | _Answered):
            if isinstance(message, _Answered):
                self._resolve(*message)
                continue
            task = asyncio.create_task(self._reply(*message))
            self._answering.add(task)
            task.add_done_callback(self._answering.discard)
            if self.takes_turns:
                await asyncio.sleep(0)
        return message

    def close(self) -> None:
        """End all calls, and close the connection."""
        self.writer.close()
        for task in self._answering:
            task.cancel()
        for number in self._waiting:
            self._resolve(number, None)

    def _resolve(self, number: int, result: object) -> None:
        if (waiting := self._waiting.get(number)) and not waiting.done():
            waiting.set_result(result)

    async def _reply(self, number: int, call: Call[Any]) -> None:
        try:
            result = await self.answer(call)
        except Exception:
            log.exception("the call %s has failed", type(call).__name__)
            result = None
        self.send(_Answered(number, result))
