"""Collapses equal requests: the leader is forwarded, and followers get its response for as long as the `Lease` lasts.

Which requests are equal is known only from the lease. So, as with `Vary` in any cache, a worker assumes that it is as
it was the last time for the object, and requests for which that turns out wrong try again.
"""

import asyncio
import math
import time
from collections.abc import Awaitable, Callable, Hashable
from dataclasses import dataclass

from msgspec import Struct, field
from msgspec.structs import replace

from edge.cache.base import NodeCache
from edge.http.body import ArrivingBody
from edge.http.keys import MEDIA
from edge.http.request import Request
from edge.http.response import Lease, Vary
from edge.nginx.protocol import NO_STORE
from edge.nginx.workers.counts import Counts
from edge.nginx.workers.leases import MOMENT_S
from edge.nginx.workers.replies import NoReply, RelayedBody, Reply
from edge.nginx.workers.transaction import Transaction
from edge.public.viewers.geo import Locator
from edge.state.bounded import BoundedDict

BODIES_MAX_BYTES = 64 * 1024 * 1024  # that are kept for followers; slow recordings can take only half
LEADERS_MAX = 16_384
_JOINS_MAX = 4

Forward = Callable[[Transaction], Awaitable[Reply | NoReply]]


class _Leader(Struct, eq=False):
    """A request that was forwarded."""

    result: asyncio.Future[Reply | NoReply] = field(default_factory=asyncio.Future)
    key: Hashable = None  # its collapse key, by the `Vary` of the lease
    followers_left: float = 0
    until: float = 0.0  # monotonic
    arriving: ArrivingBody | None = None  # its body, if the lease lasts for as long as that arrives
    size_bytes: int = 0
    copies: dict[bool, Reply] = field(default_factory=dict)  # by whether the follower has waited

    def is_open(self) -> bool:
        """Whether a new request can follow it."""
        if not self.result.done():
            return True
        if self.arriving is not None and not self.arriving.is_complete:
            return self.followers_left > 0 and self.arriving.is_incomplete and self.arriving.is_kept
        return self.followers_left > 0 and time.monotonic() < self.until


@dataclass(eq=False, repr=False)
class Collapser:
    """The leaders of one worker."""

    name: str  # of the node
    cache: NodeCache  # counts followers as its requests
    locator: Locator  # finds the places of viewers
    counts: Counts  # of the worker

    def __post_init__(self) -> None:
        self._leaders: dict[Hashable, _Leader] = {}  # by collapse key
        self._varies = BoundedDict[Hashable, Vary | None](LEADERS_MAX)  # by subject; None: it had no lease
        self._size_bytes = 0

    async def get(self, transaction: Transaction, forward: Forward) -> Reply | NoReply:
        """The response of a leader, or else that of `forward`."""
        subject = transaction.subject
        for joins in range(_JOINS_MAX):
            if (vary := self._varies.get(subject, Vary.NOTHING)) is None:
                break
            key = transaction.collapse_key(vary, self.locator)
            leader = self._leaders.get(key)
            if leader is None or not leader.is_open():
                return await self._lead(transaction, forward, vary, key)
            has_waited = not leader.result.done()
            if has_waited and not joins and not transaction.decision.refusal:
                self.cache.counters.collapsed += 1
            reply = await leader.result
            if isinstance(reply, NoReply):
                if transaction.request.forwarded:  # the origin may accept this viewer's fields
                    break
                self.counts.followers += 1
                return reply
            if (lease := reply.response.lease) and leader.followers_left:
                if lease.vary != vary:
                    key = transaction.collapse_key(lease.vary, self.locator)
                if key == leader.key and lease.cdn_traits in (None, transaction.cdn_traits):
                    self._count_follower(transaction.request, reply, lease, has_waited=has_waited)
                    return self._follow(leader, reply, has_waited=has_waited)
        return await self._lead(transaction, forward, None, None)

    def forget_closed(self) -> None:
        """Free the responses that nobody can get any more."""
        self._leaders = {key: leader for key, leader in self._leaders.items() if leader.is_open()}
        self._size_bytes = sum(
            [len(leader.arriving or b"") or leader.size_bytes for leader in self._leaders.values()]
        )

    async def _lead(
        self, transaction: Transaction, forward: Forward, vary: Vary | None, key: Hashable
    ) -> Reply | NoReply:
        """Forward a request. Meanwhile, others with its key for the expected `vary` wait."""
        self.counts.leaders += 1
        leader = _Leader()
        if key and len(self._leaders) < LEADERS_MAX:
            self._leaders[key] = leader
        reply: Reply | NoReply = NoReply.FAILED
        try:
            reply = await forward(transaction)
        finally:
            if self._leaders.get(key) is leader:
                del self._leaders[key]
            leader.result.set_result(reply)
        if isinstance(reply, Reply):
            if lease := reply.response.lease:
                leader.key = key if lease.vary == vary else transaction.collapse_key(lease.vary, self.locator)
            self._remember(transaction.subject, self._offer(leader, reply))
        elif reply is NoReply.FAILED and key and len(self._leaders) < LEADERS_MAX:
            leader.followers_left = math.inf
            leader.until = time.monotonic() + MOMENT_S
            self._leaders[key] = leader
        return reply

    def _remember(self, subject: Hashable, vary: Vary | None) -> None:
        if vary is Vary.NOTHING:  # which is assumed anyway, so segments take no room
            self._varies.pop(subject, None)
        else:
            self._varies.put(subject, vary)

    def _offer(self, leader: _Leader, reply: Reply) -> Vary | None:
        """Let others follow, if there is a lease and memory for the body. Return what they need to have in common."""
        lease = reply.response.lease
        body = reply.response.body
        arriving = body if isinstance(body, ArrivingBody) else None
        bytes_max = BODIES_MAX_BYTES if reply.is_live or arriving is None else BODIES_MAX_BYTES // 2
        has_room = self._size_bytes + len(body) <= bytes_max and len(self._leaders) < LEADERS_MAX
        if isinstance(body, RelayedBody):
            is_finite = reply.is_live or body.size is not None  # else only its fill knows who may share it
            if not (lease and lease.viewers_max and has_room and body.is_kept and is_finite):
                body.pass_on()
                return None
        if not (lease and lease.viewers_max):
            return None
        leader.followers_left = lease.viewers_max
        if has_room and lease.for_s:
            leader.until = time.monotonic() + lease.for_s
            leader.arriving = arriving
            leader.size_bytes = len(body)
            self._leaders[leader.key] = leader
            self._size_bytes += len(body)
        return lease.vary

    def _follow(self, leader: _Leader, reply: Reply, *, has_waited: bool) -> Reply:
        leader.followers_left -= 1
        if has_waited not in leader.copies:
            headers = reply.response.headers | NO_STORE  # nginx need not store it more than once
            if _is_miss(reply):
                status = headers["Cache-Status"]
                if has_waited:
                    headers["Cache-Status"] = status.removesuffix("; collapsed") + "; collapsed"
                elif reply.is_object and "detail=" not in status:
                    headers["Cache-Status"] = f'"{self.name}"; hit'
            leader.copies[has_waited] = Reply(replace(reply.response, headers=headers))
        return leader.copies[has_waited]

    def _count_follower(self, request: Request, reply: Reply, lease: Lease, *, has_waited: bool) -> None:
        """Count a follower wherever its leader was counted."""
        counts = self.counts
        counts.followers += 1
        counts.media_followers += request.key.kind in MEDIA
        if lease.number:
            counts.followers_by_lease[lease.number] += 1
        for name in lease.edits:
            counts.edits[name] += 1
        if reply.is_object:
            is_hit = not (has_waited and _is_miss(reply))
            for counters in (self.cache.counters, self.cache.services.counters_of(request.key.service)):
                counters.requests += 1
                counters.hits += is_hit
                counters.served_bytes += len(reply.response.body)


def _is_miss(reply: Reply) -> bool:
    return "fwd=" in reply.response.headers.get("Cache-Status", "").rpartition(",")[2]
