"""Collapses equal requests: one response of a cache or of the main process is sent to all viewers who may share it.

Which these are is known only from the response. So, as with `Vary` in any cache, a worker assumes that it is as it was
the last time for the object, and viewers for whom that turns out wrong try again.
"""

import asyncio
import time
from collections import Counter
from collections.abc import Awaitable, Callable, Hashable
from contextlib import suppress
from dataclasses import dataclass, field
from typing import NamedTuple

from edge.http.body import ArrivingBody
from edge.http.response import Vary
from edge.nginx.workers.messages import Account, Epoch, Uses
from edge.nginx.workers.replies import RelayedBody, Reply, with_field
from edge.nginx.workers.viewer import Viewer
from edge.state.bounded import BoundedDict

BODIES_MAX_BYTES = 64 * 1024 * 1024  # that are kept for other viewers; slow recordings can take only half
EXCHANGES_MAX = 16_384
# Requests in flight whose responses are for one viewer; more would delay the main process's gossip.
ALONE_MAX = 256
_ALONE_WAIT_S = 10.0
_JOINS_MAX = 4


class Answer(NamedTuple):
    """What a viewer gets."""

    head: bytes
    reply: Reply
    is_first: bool = True  # the viewer has caused the response


@dataclass(slots=True, eq=False)
class _Exchange:
    """A request that was forwarded, and who may have its response."""

    epoch: int
    done: asyncio.Future[Reply | None] = field(default_factory=asyncio.Future)
    group: Hashable = None  # of the viewer who asked, by what the response depends on
    left: int = 0  # viewers
    until: float = 0.0  # monotonic
    heads: dict[bool, bytes] = field(default_factory=dict)  # by whether the viewer comes later, or has waited

    def is_open(self, epoch: int) -> bool:
        """Whether a new request can use it."""
        if epoch != self.epoch or not self.done.done():
            return epoch == self.epoch
        reply = self.done.result()
        if reply is None or not self.left:
            return False
        if isinstance(reply.body, ArrivingBody) and not reply.body.is_complete:
            return reply.body.is_incomplete and reply.body.is_kept and reply.sharing.for_s > 0
        return time.monotonic() < self.until

    @property
    def size_bytes(self) -> int:
        reply = self.done.result() if self.done.done() else None
        return len(reply.body) if reply else 0


class Collapser:
    """The responses that viewers wait for, or can still get.

    Args:
        ask: gets the response to a viewer's request.
        epoch: of the main process.
    """

    def __init__(self, ask: Callable[[Viewer], Awaitable[Reply | None]], epoch: Epoch) -> None:
        self._ask, self._epoch = ask, epoch
        self._exchanges: dict[Hashable, _Exchange] = {}  # by group
        self._varies = BoundedDict[Hashable, Vary | None](EXCHANGES_MAX)  # by subject; None: it is not shared
        self._size_bytes = 0
        self._alone = asyncio.Semaphore(ALONE_MAX)
        self.uses: dict[Account, Uses] = {}  # since the last report
        self.counts = Counter[str]()  # of requests, by what became of them
        self.collapsed = 0  # requests for objects that have begun to wait for another one

    async def get(self, viewer: Viewer) -> Answer | None:
        """The response for a viewer; None if there is none."""
        subject = viewer.subject
        for joins in range(_JOINS_MAX):
            if (vary := self._varies.get(subject, Vary.NOTHING)) is None:
                break
            group = viewer.group(vary)
            exchange = self._exchanges.get(group)
            if exchange is None or not exchange.is_open(self._epoch.current()):
                return await self._lead(viewer, group)
            is_later = exchange.done.done()
            self.collapsed += not (joins or is_later) and viewer.is_for_object
            if (reply := await exchange.done) is None:
                self.counts["shared"] += 1
                return None
            if reply.sharing.vary != vary:
                group = viewer.group(reply.sharing.vary)
            if exchange.left and group == exchange.group:
                return self._follow(exchange, reply, is_later=is_later)
        with suppress(TimeoutError):
            async with asyncio.timeout(_ALONE_WAIT_S):
                await self._alone.acquire()
            try:
                return await self._lead(viewer, None)
            finally:
                self._alone.release()
        self.counts["dropped"] += 1
        return None

    def forget_closed(self) -> None:
        """Free the responses that nobody can get any more."""
        epoch = self._epoch.current()
        self._exchanges = {group: one for group, one in self._exchanges.items() if one.is_open(epoch)}
        self._size_bytes = sum([one.size_bytes for one in self._exchanges.values()])

    async def _lead(self, viewer: Viewer, expected: Hashable) -> Answer | None:
        """Forward the request. Meanwhile, viewers of the expected group wait."""
        self.counts["forwarded"] += 1
        exchange, reply = _Exchange(self._epoch.current()), None
        if expected and len(self._exchanges) < EXCHANGES_MAX:
            self._exchanges[expected] = exchange
        try:
            reply = await self._ask(viewer)
        finally:
            if self._exchanges.get(expected) is exchange:
                del self._exchanges[expected]
            exchange.done.set_result(reply)
        if reply is None:
            return None
        self._offer(viewer, exchange, reply)
        return Answer(reply.head, reply)

    def _offer(self, viewer: Viewer, exchange: _Exchange, reply: Reply) -> None:
        """Let other viewers have a response, if that is allowed and there is memory for it."""
        sharing, body = reply.sharing, reply.body
        is_arriving = isinstance(body, ArrivingBody)
        bytes_max = BODIES_MAX_BYTES if sharing.is_live or not is_arriving else BODIES_MAX_BYTES // 2
        has_room = self._size_bytes + len(body) <= bytes_max and len(self._exchanges) < EXCHANGES_MAX
        is_shared = sharing.viewers_max > 0 and (
            not isinstance(body, RelayedBody) or (has_room and body.is_kept)
        )
        self._varies.put(viewer.subject, sharing.vary if is_shared else None)
        if not is_shared:
            if isinstance(body, RelayedBody):
                body.pass_on()
            return
        exchange.group, exchange.left = viewer.group(sharing.vary), sharing.viewers_max
        exchange.until = time.monotonic() + sharing.for_s
        if has_room and (sharing.for_s or is_arriving):
            self._exchanges[exchange.group] = exchange
            self._size_bytes += len(body)

    def _follow(self, exchange: _Exchange, reply: Reply, *, is_later: bool) -> Answer:
        exchange.left -= 1
        self.counts["shared"] += 1
        uses = self.uses.get(account := reply.sharing.account) or self.uses.setdefault(account, Uses())
        uses.later += is_later
        uses.waited += not is_later
        uses.size_bytes += len(reply.body)
        if is_later not in exchange.heads:
            head = with_field(reply.head, "X-Accel-Expires", "0")  # nginx need not store it more than once
            status = reply.sharing.cache_status[is_later]
            exchange.heads[is_later] = with_field(head, "Cache-Status", status) if status else head
        return Answer(exchange.heads[is_later], reply, is_first=False)
