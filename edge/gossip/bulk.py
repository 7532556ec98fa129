"""Bulk sync, client side: fetches the records of a peer over its admin port, if this node lacks many.

The engine decides when to fetch, and from whom. The caller carries out the transfer:

    while fetch := node.bulk.next(): …                                request `fetch.url` with `fetch.request`
    node.bulk.frame(fetch, data, now)                                 for each received frame, until it returns False
    node.bulk.done(fetch, now), .failed(…) or .turned_away(…)         at the end

There is one transfer at a time. So that many nodes can join at once, each waits for a short random time before it asks,
and a busy server names other nodes. During a bulk sync there is no sync by datagrams; afterwards, or if the transfer
fails, it continues with what is still missing.
"""

from collections.abc import Callable
from dataclasses import dataclass

from edge.gossip.core import Core
from edge.gossip.outbox import MESSAGE_MAX_BYTES
from edge.gossip.timers import Action, Timer
from edge.model import PRESENT, Address, Member, generation_of
from edge.wire.bulk import FRAME_MAX_BYTES, BulkRecord, BulkRequest, decode_records
from edge.wire.errors import DecodeError
from edge.wire.messages import Announce, encode

PATH = "/v1/sync"
TIMEOUT_S = 10.0  # of one transfer
IDLE_S = 2.0  # timeout for the connection and for each frame
_SPREAD_S = 0.1  # maximum random delay before a request
_SEARCH_S = 6.0  # for a server, before datagrams fetch the records instead
_PAUSE_MIN_S = 5.0  # after a bulk sync; doubled after each one that failed or brought nothing new
_PAUSE_MAX_S = 600.0
CANDIDATES_MAX = 16
_MEMBER_MAX_BYTES = 3 * MESSAGE_MAX_BYTES  # record, load and popularity of one member

Apply = Callable[[BulkRecord, Address, float], None]


@dataclass(frozen=True, slots=True)
class BulkFetch:
    """One transfer that the caller must carry out."""

    serial: int
    peer: Address  # gossip address of the server
    name: str
    url: str  # at the server's admin port
    request: bytes  # an encrypted frame
    deadline: float  # in the engine's monotonic time, seconds


@dataclass(eq=False, repr=False)
class Bulk:
    """Decides on bulk syncs, and applies the received records."""

    core: Core
    digests: Callable[[], bytes]  # returns the present digests of all buckets
    apply: Apply  # applies a record in the same way as one from a datagram

    def __post_init__(self) -> None:
        self._candidates: dict[Address, None] = {}  # peers that have many records that this node lacks
        self._wanted_since = 0.0
        self._timer: Timer | None = None  # for the next request, or the timeout of the present one
        self._current: BulkFetch | None = None
        self._next: BulkFetch | None = None  # not yet taken by the caller
        self._serial = 0
        self._received_bytes = 0
        self._digests_before = b""
        self._not_before = float("-inf")
        self._pause_s = _PAUSE_MIN_S

    @property
    def busy(self) -> bool:
        """Whether a bulk sync is planned or running."""
        return self._timer is not None

    def takes(self, peer: Address, now: float) -> bool:
        """Plan a bulk sync with `peer`, which has many records that this node lacks.

        Returns:
            False if bulk syncs are disabled or paused, so that datagrams must fetch the records.
        """
        core = self.core
        if not self.busy:
            if not core.config.bulk_from or now < self._not_before:
                return False
            self._wanted_since = now
            self._schedule(now + core.rng.uniform(0, _SPREAD_S), self._request)
        self._add_candidate(peer)
        return True

    def next(self) -> BulkFetch | None:
        """Return a transfer to carry out, if there is one."""
        fetch, self._next = self._next, None
        return fetch

    def frame(self, fetch: BulkFetch, data: bytes, now: float) -> bool:
        """Apply one frame of the answer. If this returns False, the caller must end the transfer."""
        core = self.core
        if fetch is not self._current:
            return False
        core.counters.bulk_bytes_received += len(data)
        self._received_bytes += len(data)
        try:
            records = decode_records(core.keys.decryptor.decrypt(data, FRAME_MAX_BYTES))
        except DecodeError as error:
            core.counters.dropped[error.reason] += 1
            self.failed(fetch, now)
            return False
        if self._received_bytes > _MEMBER_MAX_BYTES * (core.config.members_max + core.config.events_max):
            self.failed(fetch, now)
            return False
        self._apply_records(records, fetch.peer, now)
        self._restart_timeout(now)
        return True

    def done(self, fetch: BulkFetch, now: float) -> None:
        """The answer is complete."""
        if fetch is not self._current:
            return
        self.core.counters.bulk_done += 1
        self._finish(now, changed=self.digests() != self._digests_before)

    def failed(self, fetch: BulkFetch, now: float) -> None:
        """The transfer has failed. Received records are kept, and another candidate is asked."""
        if fetch is not self._current:
            return
        self.core.counters.bulk_failed += 1
        self._current = None
        self._candidates.pop(fetch.peer, None)
        self._schedule(now + self.core.rng.uniform(0, _SPREAD_S), self._request)

    def turned_away(self, fetch: BulkFetch, retry_s: float, hints: bytes, now: float) -> None:
        """The server is busy. `hints` is a frame with members that can be asked instead; it may be empty."""
        if fetch is not self._current:
            return
        core = self.core
        core.counters.bulk_turned_away += 1
        self._current = None
        del self._candidates[fetch.peer]
        self._add_hints(hints, fetch.peer, now)
        wait_s = core.rng.uniform(0, _SPREAD_S)
        if not self._candidates:
            self._add_candidate(fetch.peer)
            wait_s = max(_SPREAD_S, retry_s) * core.rng.uniform(0.5, 1.5)
        self._schedule(now + wait_s, self._request)

    def _request(self, now: float) -> None:
        member = self._choose()
        if member is None or now - self._wanted_since > _SEARCH_S:
            self._finish(now, changed=False)
            return
        core = self.core
        core.counters.bulk_asked += 1
        self._digests_before = self.digests()
        self._received_bytes = 0
        request = BulkRequest(core.name, member.name, generation_of(member.incarnation), self._digests_before)
        self._serial += 1
        self._current = self._next = BulkFetch(
            serial=self._serial,
            peer=member.address,
            name=member.name,
            url=member.admin.rstrip("/") + PATH,
            request=core.keys.encryptor.encrypt(encode(request), member.name),
            deadline=now + TIMEOUT_S,
        )
        self._restart_timeout(now)

    def _choose(self) -> Member | None:
        """Return a random live candidate with an admin port, in this node's zone if there is one."""
        core = self.core
        known = [
            peer.member
            for address in self._candidates
            if (peer := core.members.by_address(address)) is not None
        ]
        usable = [
            member
            for member in known
            if member.admin and member.status in PRESENT and member.name != core.name
        ]
        near = [member for member in usable if member.zone == core.me.zone]
        return core.rng.choice(near or usable) if usable else None

    def _restart_timeout(self, now: float) -> None:
        assert self._current
        self._schedule(min(now + IDLE_S, self._current.deadline), self._on_timeout)

    def _on_timeout(self, now: float) -> None:
        if self._current:
            self.failed(self._current, now)

    def _apply_records(self, records: list[BulkRecord], peer: Address, now: float) -> None:
        """Apply records without forwarding them, because all other nodes have them or fetch them, too."""
        self.core.suppress_rebroadcast = True
        try:
            for record in records:
                self.apply(record, peer, now)
        finally:
            self.core.suppress_rebroadcast = False

    def _add_hints(self, hints: bytes, peer: Address, now: float) -> None:
        try:
            records = decode_records(self.core.keys.decryptor.decrypt(hints)) if hints else []
        except DecodeError as error:
            self.core.counters.dropped[error.reason] += 1
            return
        self._apply_records(records, peer, now)
        for record in records:
            if isinstance(record, Announce) and record.member.name != self.core.name:
                self._add_candidate(record.member.address)

    def _add_candidate(self, peer: Address) -> None:
        if len(self._candidates) < CANDIDATES_MAX:
            self._candidates[peer] = None

    def _finish(self, now: float, *, changed: bool) -> None:
        """End the bulk sync, and pause before the next one."""
        self._schedule(None, self._request)
        self._current = None
        self._next = None
        self._candidates.clear()
        if changed:
            self._pause_s = _PAUSE_MIN_S
        self._not_before = now + self.core.jitter(self._pause_s)
        self._pause_s = min(_PAUSE_MAX_S, 2 * self._pause_s)

    def _schedule(self, when: float | None, action: Action) -> None:
        """Replace the timer; None only cancels it."""
        if self._timer:
            self._timer.cancel()
        self._timer = None if when is None else self.core.timers.at(when, action)
