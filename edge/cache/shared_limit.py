"""Divides a limit among fills, so that a slow origin delays no other service, and recordings delay no live stream.

A fill gets its part only if enough stays free for others. How much that is grows with what its service has already, as
with the dynamic thresholds of a switch's buffer. So nothing is set aside for idle services, and no fill is aborted.
"""

import asyncio
from collections.abc import Callable, Hashable
from dataclasses import KW_ONLY, dataclass, field
from enum import IntEnum


class Priority(IntEnum):
    """Which fills go first; the lowest number does."""

    LIVE = 0  # playlists, and media at the live edge
    RECORDING = 1  # all else that a viewer waits for
    PREFETCH = 2  # nobody waits for it yet


# A service may have so many times what stays free: if it is alone, 7/8, 3/4 and 1/2 of the limit.
_TIMES_FREE = {Priority.LIVE: 7, Priority.RECORDING: 3, Priority.PREFETCH: 1}
_LIVE_ONLY_PART = 16  # the last sixteenth is for live fills, however many services have slow recordings


@dataclass(slots=True, eq=False)
class FillClaim:
    """The service and priority under which a fill uses a limit."""

    service: str  # name
    priority: Priority = Priority.RECORDING
    on_raised: list[Callable[[], None]] = field(default_factory=list)  # one for each limit that it waits for

    def raise_to(self, priority: Priority) -> None:
        """Take the priority of a request that joins the fill, if that is higher."""
        if priority < self.priority:
            self.priority = priority
            for callback in self.on_raised:
                callback()


@dataclass(slots=True, eq=False)
class _Waiter:
    holder: Hashable
    claim: FillClaim
    amount: int
    granted: asyncio.Future[None] = field(default_factory=asyncio.Future)


@dataclass(eq=False, repr=False)
class SharedLimit:
    """A number of fills, connections or bytes. A holder is any object that stands for one use of them."""

    size: int  # the limit. A larger amount is granted only while nothing else is.
    _: KW_ONLY
    # Live fills need leave nothing free, because no other service uses the limit
    is_of_one_service: bool = False

    def __post_init__(self) -> None:
        self.used = 0
        self._held: dict[Hashable, tuple[str, int]] = {}  # service and amount, by holder
        self._used_by = dict[str, int]()  # by service
        self._queues: dict[tuple[Priority, str], dict[_Waiter, None]] = {}  # the oldest first; none is empty

    def __contains__(self, holder: Hashable) -> bool:
        return holder in self._held

    def resize(self, size: int) -> None:
        """Change the limit. What is granted stays."""
        self.size = size
        self._grant()

    def fits(self, claim: FillClaim, amount: int) -> bool:
        """Whether an amount leaves enough free for others."""
        if not self.used:
            return self.size > 0
        needed = self._used_by.get(claim.service, 0) // _TIMES_FREE[claim.priority]
        if claim.priority is not Priority.LIVE:
            needed = max(needed, self.size // _LIVE_ONLY_PART)
        elif self.is_of_one_service:
            needed = 0
        return self.size - self.used - amount >= needed

    def has_space(self, claim: FillClaim, amount: int = 1) -> bool:
        """Whether `take` would not wait."""
        return not self._is_queued(claim.service, up_to=claim.priority) and self.fits(claim, amount)

    async def take(self, holder: Hashable, claim: FillClaim, amount: int = 1) -> None:
        """Wait for an amount, and count it until `release`. The caller limits the time and the number of waits."""
        if self.has_space(claim, amount):
            self.count(holder, claim, amount)
            return
        waiter = _Waiter(holder, claim, amount)

        def enqueue() -> None:
            self._dequeue(waiter)
            if not waiter.granted.done():
                self._queues.setdefault((claim.priority, claim.service), {})[waiter] = None
                self._grant()

        claim.on_raised.append(enqueue)
        enqueue()
        try:
            await waiter.granted
        except asyncio.CancelledError:
            self._dequeue(waiter)
            self.release(holder)  # it may have been granted at the same moment
            raise
        finally:
            claim.on_raised.remove(enqueue)

    def count(self, holder: Hashable, claim: FillClaim, amount: int = 1) -> None:
        """Count an amount whether or not it fits, in place of the one that the holder had."""
        self._forget(holder)
        self._held[holder] = claim.service, amount
        self._used_by[claim.service] = self._used_by.get(claim.service, 0) + amount
        self.used += amount

    def release(self, holder: Hashable) -> None:
        """Give the amount of a holder, if it has one, to those that wait."""
        self._forget(holder)
        self._grant()

    def _forget(self, holder: Hashable) -> None:
        if holder in self._held:
            service, amount = self._held.pop(holder)
            self.used -= amount
            if left := self._used_by.pop(service, 0) - amount:
                self._used_by[service] = left

    def _grant(self) -> None:
        """End the waits that can end: by priority, then for the service that has least, then the oldest."""
        while self._queues and (
            ready := [
                candidate for candidate in map(_first, self._queues.values()) if self._is_next(candidate)
            ]
        ):
            waiter = min(
                ready,
                key=lambda candidate: (
                    candidate.claim.priority,
                    self._used_by.get(candidate.claim.service, 0),
                ),
            )
            self._dequeue(waiter)
            if not waiter.granted.done():  # else it was cancelled
                self.count(waiter.holder, waiter.claim, waiter.amount)
                waiter.granted.set_result(None)

    def _is_next(self, waiter: _Waiter) -> bool:
        claim = waiter.claim
        return not self._is_queued(claim.service, up_to=claim.priority - 1) and self.fits(
            claim, waiter.amount
        )

    def _is_queued(self, service: str, up_to: int) -> bool:
        """Whether a fill of the service waits whose priority has at most this number."""
        return bool(self._queues) and any(
            (priority, service) in self._queues for priority in Priority if priority <= up_to
        )

    def _dequeue(self, waiter: _Waiter) -> None:
        for priority in Priority:
            if queue := self._queues.get(place := (priority, waiter.claim.service)):
                queue.pop(waiter, None)
                if not queue:
                    del self._queues[place]


def _first(queue: dict[_Waiter, None]) -> _Waiter:
    return next(iter(queue))
