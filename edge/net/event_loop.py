"""The event loop of a node: uvloop, in which a lookup that hangs delays nothing else.

uvloop has two threads for lookups, and needs one for each connect, even to a numeric address. A lookup cannot be
cancelled, so a silent name server would soon stop all new connections, also those to the origin.
"""

import asyncio
import socket
import threading
from contextlib import suppress
from typing import Any

import uvloop

LOOKUPS_MAX = 256  # redirects may lead to any host

_Question = tuple[str | bytes | None, str | bytes | int | None, int, int, int, int]
_Answer = asyncio.Future[list[Any] | Exception]  # an error is a result, because often nobody waits any more


class EventLoop(uvloop.Loop):
    """Each lookup of a name has a thread of its own, and equal lookups share one."""

    def __init__(self) -> None:
        super().__init__()
        self._lookups: dict[_Question, _Answer] = {}

    async def getaddrinfo(
        self,
        host: str | bytes | None,
        port: str | bytes | int | None,
        *,
        family: int = 0,
        type: int = 0,
        proto: int = 0,
        flags: int = 0,
    ) -> list[Any]:
        """As in asyncio."""
        with suppress(socket.gaierror):
            return socket.getaddrinfo(host, port, family, type, proto, flags | socket.AI_NUMERICHOST)
        if (question := (host, port, family, type, proto, flags)) not in self._lookups:
            if len(self._lookups) >= LOOKUPS_MAX:
                raise socket.gaierror(socket.EAI_AGAIN, f"{LOOKUPS_MAX} other lookups wait for an answer")
            threading.Thread(target=self._look_up, args=(question,), name="edge-lookup", daemon=True).start()
            self._lookups[question] = self.create_future()
        if isinstance(answer := await asyncio.shield(self._lookups[question]), Exception):
            raise answer
        return answer

    def _look_up(self, question: _Question) -> None:
        answer: list[Any] | Exception
        try:
            answer = socket.getaddrinfo(*question)
        except OSError as error:
            answer = error
        with suppress(RuntimeError):  # the loop is closed
            self.call_soon_threadsafe(lambda: self._lookups.pop(question).set_result(answer))
