"""Passes purges on to the other CDNs that their records name.

A purge is a record in a purge stream: a numbered log that one process writes and gossip copies to all nodes. Its
outcome at a CDN is such a record too, so every node knows and stores what is still to do. The node that accepted a
purge sends it. While that node is not alive, the live member whose name sorts first does. A CDN may get a purge twice.
"""

import asyncio
import logging
import time
from collections import Counter, OrderedDict
from collections.abc import Callable, Iterable
from contextlib import suppress
from dataclasses import dataclass, field
from itertools import islice
from typing import Any, NamedTuple

import aiohttp
import msgspec

from edge.cache.purge import Purge
from edge.config.cdns import Cdn
from edge.gossip import GossipNode
from edge.gossip.events import EventRejectedError
from edge.gossip.purges import Order
from edge.http.copied_urls import without_secrets
from edge.http_client import create_client
from edge.model import CDN_OUTCOME, ConfigError, PurgeRecord
from edge.net.tasks import wait_at_most
from edge.node.cdns import Cdns
from edge.node.orders.cdn_requests import TIMEOUT_S, Attempt, CdnOutcome, concerns, send, worse
from edge.node.orders.purges import purge_of
from edge.state.bounded import BoundedDict
from edge.state.orders.purges import RECORDS_MAX

log = logging.getLogger(__name__)

PENDING_MAX = RECORDS_MAX  # for each CDN; then the oldest purge is dropped
REQUESTS_MAX = 8  # at a time, to each CDN
RETRY_S = (1, 2, 5, 10, 30, 60)  # pauses after failed requests; the last one is repeated
GIVE_UP_S = 6 * 3600.0
SETTLE_S = 3.0  # after its start, a node sends only new purges, until it has learned what others have done
_CHECK_EVERY_S = 0.25
_PROBLEM_MAX = 72  # characters, so that the body of an outcome fits
_CDNS_MAX = 128

Position = tuple[int, int]  # stream and number of a purge


class CdnPurgeResult(NamedTuple):
    """The body of a record about consecutive purges of one stream."""

    stream: int
    first: int
    last: int
    outcome: str  # a `CdnOutcome`, of this or a later version
    problem: str

    def continues(self, previous: CdnPurgeResult) -> bool:
        """Whether it has the same result as `previous`, and is about the purges right after those."""
        has_same_result = (self.outcome, self.problem) == (previous.outcome, previous.problem)
        return has_same_result and self.stream == previous.stream and self.first == previous.last + 1


@dataclass(slots=True)
class _Queue:
    """What one CDN still has to get."""

    # Each purge with the time since when this node knows it; the next one first.
    pending: OrderedDict[Position, tuple[PurgeRecord, float]] = field(default_factory=OrderedDict)
    # An outcome may arrive before its purge, because the two may be in different streams.
    finished: BoundedDict[Position, CdnPurgeResult] = field(default_factory=lambda: BoundedDict(RECORDS_MAX))
    failures: int = 0  # rounds of requests without a success, in a row
    problem: str = ""  # why the last round has failed
    not_before: float = 0.0  # monotonic time at which the pause after a failure ends
    task: asyncio.Task[None] | None = None  # sends the current round


@dataclass(eq=False, repr=False)
class CdnPurges:
    """The purges of the whole cluster at other CDNs, as this node knows them."""

    node: GossipNode  # the gossip core, which has the streams
    cdns: Cdns
    flush: Callable[[], None]  # processes new records, and sends them

    def __post_init__(self) -> None:
        self._queues = BoundedDict[str, _Queue](_CDNS_MAX)  # by name of the CDN
        self._serial = 0  # position of the last entry of the streams that `process` has read
        self._changed = asyncio.Event()  # wakes `run`
        self._started_at = time.monotonic()
        self._results: Counter[tuple[str, str]] = Counter()

    @property
    def results(self) -> Counter[tuple[str, str]]:
        """Purges that this node has finished, by CDN and outcome."""
        final = [outcome.value for outcome in CdnOutcome if outcome is not CdnOutcome.PENDING]
        zeros = {(name, outcome): 0 for name in self._cdns_to_purge() for outcome in final}
        return Counter(zeros | self._results)

    def waiting(self) -> dict[str, tuple[int, float]]:
        """By CDN: how many purges wait, and the seconds for which the oldest one has."""
        now = time.monotonic()
        waiting = dict.fromkeys(self._cdns_to_purge(), (0, 0.0))
        for name, queue in self._queues.items():
            if queue.pending:
                waiting[name] = len(queue.pending), now - min(since for _, since in queue.pending.values())
        return waiting

    def names_for(self, purge: Purge) -> tuple[str, ...]:
        """The CDNs that have to get a purge."""
        return tuple(
            name for name, cdn in self._cdns_to_purge().items() if concerns(cdn, purge, self.cdns.services)
        )

    def describe(self, records: Iterable[PurgeRecord]) -> dict[str, dict[str, Any]]:
        """By CDN, the outcome of some purges and its reason. If their outcomes differ, the worst one is given."""
        states: dict[str, dict[str, Any]] = {}
        for record in records:
            for name in record.cdns:
                queue = self._queue(name)
                position = (record.stream, record.number)
                if finished := queue.finished.get(position):
                    state = {"outcome": finished.outcome, "problem": finished.problem}
                else:
                    state = {"outcome": CdnOutcome.PENDING, "problem": queue.problem}
                states[name] = worse(states.get(name), state)
        return states

    def process(self) -> None:
        """Queue the new purges of the streams, and take those with a new outcome out of the queues.

        Call it before the cache applies the new entries, because the streams may drop them afterwards.
        """
        streams = self.node.purges.streams
        if self._serial == streams.serial:
            return
        entries = streams.after(self._serial, len(streams))
        self._serial = streams.serial
        for entry in entries:
            record = entry.record
            for name in record.cdns:
                self._add(name, record)
            if record.key.startswith(CDN_OUTCOME):
                with suppress(msgspec.DecodeError):  # it may need a newer version
                    outcome = msgspec.json.decode(record.body, type=CdnPurgeResult)
                    self._finish(record.key.removeprefix(CDN_OUTCOME), outcome)

    async def run(self) -> None:
        """Send purges to the CDNs until cancelled."""
        timeout = aiohttp.ClientTimeout(total=TIMEOUT_S)
        async with create_client(timeout=timeout) as http, asyncio.TaskGroup() as tasks:
            while True:
                for name, queue in self._queues.items():
                    is_sending = queue.task is not None and not queue.task.done()
                    if is_sending or time.monotonic() < queue.not_before:
                        continue
                    if records := self._next_to_send(queue):
                        queue.task = tasks.create_task(self._send(http, name, queue, records))
                        queue.task.add_done_callback(lambda _: self._changed.set())
                await wait_at_most(_CHECK_EVERY_S, self._changed.wait())
                self._changed.clear()

    def _cdns_to_purge(self) -> dict[str, Cdn]:
        """The CDNs that nodes are responsible for purging, by name."""
        return {
            state.cdn.name: state.cdn for state in self.cdns.selector.states if state.cdn.purge != "external"
        }

    def _queue(self, name: str) -> _Queue:
        if name not in self._queues:
            self._queues.put(name, _Queue())
        return self._queues[name]

    def _add(self, name: str, record: PurgeRecord) -> None:
        """Queue a purge for a CDN, unless its outcome is known already. A full queue drops its first purge."""
        queue = self._queue(name)
        position = (record.stream, record.number)
        if position in queue.finished:
            return
        queue.pending[position] = record, time.monotonic()
        self._changed.set()
        if len(queue.pending) > PENDING_MAX:
            (stream, number), (oldest, _) = queue.pending.popitem(last=False)
            problem = f"{PENDING_MAX} others are waiting"
            self._finish(name, CdnPurgeResult(stream, number, number, CdnOutcome.DROPPED, problem))
            is_ours_to_send = self._own_purges_filter()
            if is_ours_to_send(oldest):  # all nodes drop it, but only one reports that
                self._count(name, oldest, Attempt(CdnOutcome.DROPPED, problem))

    def _finish(self, name: str, outcome: CdnPurgeResult) -> None:
        """Take purges out of a CDN's queue, and remember their outcome. Only a success replaces an earlier outcome."""
        queue = self._queue(name)
        # An outcome covers at most one round of requests. A false one must not cause a long loop.
        first = max(outcome.first, outcome.last - REQUESTS_MAX)
        for number in range(first, outcome.last + 1):
            position = (outcome.stream, number)
            queue.pending.pop(position, None)
            if outcome.outcome == CdnOutcome.DONE or position not in queue.finished:
                queue.finished.put(position, outcome)

    def _own_purges_filter(self) -> Callable[[PurgeRecord], bool]:
        """A function that says whether this node has to send a purge.

        A node sends the purges that it has accepted. The first live member also sends those of nodes that are gone.
        """
        node = self.node
        me = node.member.name
        may_lack_outcomes = time.monotonic() < self._started_at + SETTLE_S or node.caught_up_at is None
        if may_lack_outcomes:
            # Others may have sent the older purges, so it sends only those that this process has accepted.
            return lambda record: record.stream == node.purges.stream
        alive = {peer.name for peer in node.view().alive} | {me}
        is_first = me == min(alive)
        return lambda record: record.origin == me or (is_first and record.origin not in alive)

    def _next_to_send(self, queue: _Queue) -> list[PurgeRecord]:
        """The next purges that this node has to send; only one while the CDN fails."""
        if not queue.pending:
            return []
        records = filter(self._own_purges_filter(), (record for record, _ in queue.pending.values()))
        return list(islice(records, 1 if queue.failures else REQUESTS_MAX))

    async def _send(
        self, http: aiohttp.ClientSession, name: str, queue: _Queue, records: list[PurgeRecord]
    ) -> None:
        """Send one round of purges to a CDN, and tell all nodes the final outcomes.

        If any of them has to be tried again, the whole queue pauses. A purge that has waited for `GIVE_UP_S` fails.
        """
        attempts = await asyncio.gather(*(self._attempt(http, name, record) for record in records))
        now = time.monotonic()
        ended = list[tuple[PurgeRecord, Attempt]]()
        for record, attempt in zip(records, attempts, strict=True):
            position = (record.stream, record.number)
            if position not in queue.pending:  # meanwhile it was dropped, or another node has finished it
                continue
            _, waiting_since = queue.pending[position]
            if attempt.outcome != CdnOutcome.PENDING:
                ended.append((record, attempt))
            elif now - waiting_since >= GIVE_UP_S:
                ended.append((record, attempt._replace(outcome=CdnOutcome.FAILED)))
            else:  # so that a purge that always fails does not hold up the others
                queue.pending.move_to_end(position)
        if failed := [attempt for attempt in attempts if attempt.outcome == CdnOutcome.PENDING]:
            pause_s = RETRY_S[min(queue.failures, len(RETRY_S) - 1)]
            queue.not_before = now + max(pause_s, *(attempt.retry_after_s for attempt in failed))
            queue.failures += 1
            queue.problem = failed[0].problem
            log.warning("purges at CDN %s wait for %.0f s: %s", name, queue.not_before - now, queue.problem)
        else:
            queue.failures = 0
            queue.problem = ""
        if ended:
            self._publish(name, queue, ended)

    async def _attempt(self, http: aiohttp.ClientSession, name: str, record: PurgeRecord) -> Attempt:
        if (cdn := self._cdns_to_purge().get(name)) is None:
            return Attempt(CdnOutcome.FAILED, "this node does not know how to purge there")
        try:
            return await send(http, cdn, purge_of(record), self.cdns.services)
        except ConfigError:
            return Attempt(CdnOutcome.FAILED, "it needs a newer version")

    def _publish(self, name: str, queue: _Queue, ended: list[tuple[PurgeRecord, Attempt]]) -> None:
        """Tell all nodes the outcomes of some purges. Consecutive purges with the same outcome share one record."""
        outcomes: list[CdnPurgeResult] = []
        for record, attempt in ended:
            problem = attempt.problem[:_PROBLEM_MAX]
            outcome = CdnPurgeResult(record.stream, record.number, record.number, attempt.outcome, problem)
            if outcomes and outcome.continues(outcomes[-1]):
                outcome = outcome._replace(first=outcomes.pop().first)
            outcomes.append(outcome)
        orders = [Order(CDN_OUTCOME + name, msgspec.json.encode(outcome).decode()) for outcome in outcomes]
        try:
            self.node.purges.create(orders, time.monotonic())
        except EventRejectedError:  # this node is behind with its own cache; the purges are sent again
            queue.not_before = max(queue.not_before, time.monotonic() + RETRY_S[0])
            return
        for record, attempt in ended:
            self._count(name, record, attempt)
        self.process()
        self.flush()

    def _count(self, name: str, record: PurgeRecord, attempt: Attempt) -> None:
        self._results[name, attempt.outcome] += 1
        if attempt.outcome == CdnOutcome.DONE:
            log.info("purged %s at CDN %s", without_secrets(record.key), name)
        else:
            log.warning("%s may be left at CDN %s: %s", without_secrets(record.key), name, attempt.problem)
