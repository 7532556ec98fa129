"""Passes purges on to the other CDNs that their records name.

Outcomes are records of the purge streams, too. So every node knows and stores what is still to do. The node that
accepted a purge sends it; while that node is not alive, the first live member does. A CDN may get a purge twice.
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
from edge.node.cdns import Cdns
from edge.node.orders.cdn_requests import (
    DONE,
    DROPPED,
    FAILED,
    OUTCOMES,
    TIMEOUT_S,
    Attempt,
    concerns,
    send,
    worse,
)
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


class Outcome(NamedTuple):
    """The body of a record about consecutive purges of one stream."""

    stream: int
    first: int
    last: int
    outcome: str
    problem: str


@dataclass(slots=True)
class _Queue:
    """What one CDN still has to get."""

    # Each purge with the time since when this node knows it; the next one first.
    pending: OrderedDict[Position, tuple[PurgeRecord, float]] = field(default_factory=OrderedDict)
    # Also of purges that have not arrived yet: they are in another stream.
    finished: BoundedDict[Position, Outcome] = field(default_factory=lambda: BoundedDict(RECORDS_MAX))
    failures: int = 0  # rounds of requests without a success, in a row
    problem: str = ""  # of the last one
    not_before: float = 0.0
    task: asyncio.Task[None] | None = None


class CdnPurges:
    """The purges of the whole cluster at other CDNs, as this node knows them.

    Args:
        node: the gossip core, which has the streams.
        cdns: the other CDNs.
        flush: processes new records, and sends them.
    """

    def __init__(self, node: GossipNode, cdns: Cdns, flush: Callable[[], None]) -> None:
        self._node = node
        self._cdns = cdns
        self._flush = flush
        self._queues = BoundedDict[str, _Queue](_CDNS_MAX)
        self._serial = 0  # of the last entry that was read
        self._changed = asyncio.Event()
        self._started_at = time.monotonic()
        self._results: Counter[tuple[str, str]] = Counter()

    @property
    def results(self) -> Counter[tuple[str, str]]:
        """Purges that this node has finished, by CDN and outcome."""
        return Counter(
            {(name, outcome): 0 for name in self._purging() for outcome in OUTCOMES} | self._results
        )

    def waiting(self) -> dict[str, tuple[int, float]]:
        """By CDN: how many purges wait, and the seconds for which the oldest one has."""
        now = time.monotonic()
        waiting = dict.fromkeys(self._purging(), (0, 0.0))
        for name, queue in self._queues.items():
            if queue.pending:
                waiting[name] = len(queue.pending), now - min(since for _, since in queue.pending.values())
        return waiting

    def names_for(self, purge: Purge) -> tuple[str, ...]:
        """The CDNs that have to get a purge."""
        return tuple(
            name for name, cdn in self._purging().items() if concerns(cdn, purge, self._cdns.services)
        )

    def describe(self, records: Iterable[PurgeRecord]) -> dict[str, dict[str, Any]]:
        """The state of some purges at each of their CDNs."""
        states: dict[str, dict[str, Any]] = {}
        for record in records:
            for name in record.cdns:
                queue = self._queue(name)
                position = (record.stream, record.number)
                found = queue.finished.get(position)
                outcome, problem = (found.outcome, found.problem) if found else ("pending", queue.problem)
                states[name] = worse(states.get(name), {"outcome": outcome, "problem": problem})
        return states

    def process(self) -> None:
        """Read the new entries of the streams, before they are applied and may be removed."""
        streams = self._node.purges.streams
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
                    self._finish(
                        record.key.removeprefix(CDN_OUTCOME), msgspec.json.decode(record.body, type=Outcome)
                    )

    async def run(self) -> None:
        """Send purges to the CDNs until cancelled."""
        timeout = aiohttp.ClientTimeout(total=TIMEOUT_S)
        async with create_client(timeout=timeout) as http, asyncio.TaskGroup() as tasks:
            while True:
                for name, queue in self._queues.items():
                    is_free = queue.task is None or queue.task.done()
                    if is_free and time.monotonic() >= queue.not_before and (records := self._own(queue)):
                        queue.task = tasks.create_task(self._send(http, name, queue, records))
                        queue.task.add_done_callback(lambda _: self._changed.set())
                with suppress(TimeoutError):
                    async with asyncio.timeout(_CHECK_EVERY_S):
                        await self._changed.wait()
                self._changed.clear()

    def _purging(self) -> dict[str, Cdn]:
        return {
            state.cdn.name: state.cdn for state in self._cdns.selector.states if state.cdn.purge != "external"
        }

    def _queue(self, name: str) -> _Queue:
        if name not in self._queues:
            self._queues.put(name, _Queue())
        return self._queues[name]

    def _add(self, name: str, record: PurgeRecord) -> None:
        queue = self._queue(name)
        position = (record.stream, record.number)
        if position in queue.finished:
            return
        queue.pending[position] = record, time.monotonic()
        self._changed.set()
        if len(queue.pending) > PENDING_MAX:
            (stream, number), (oldest, _) = queue.pending.popitem(last=False)
            problem = f"{PENDING_MAX} others are waiting"
            self._finish(name, Outcome(stream, number, number, DROPPED, problem))
            if self._senders()(oldest):
                self._count(name, oldest, Attempt(DROPPED, problem))

    def _finish(self, name: str, outcome: Outcome) -> None:
        queue = self._queue(name)
        for number in range(max(outcome.first, outcome.last - REQUESTS_MAX), outcome.last + 1):
            position = (outcome.stream, number)
            queue.pending.pop(position, None)
            if outcome.outcome == DONE or position not in queue.finished:
                queue.finished.put(position, outcome)

    def _senders(self) -> Callable[[PurgeRecord], bool]:
        """A function that says whether this node has to send a purge."""
        node = self._node
        me = self._node.member.name
        if time.monotonic() < self._started_at + SETTLE_S or node.caught_up_at is None:
            return lambda record: record.stream == node.purges.stream
        alive = {peer.name for peer in node.view().alive} | {me}
        is_first = me == min(alive)
        return lambda record: record.origin == me or (is_first and record.origin not in alive)

    def _own(self, queue: _Queue) -> list[PurgeRecord]:
        """The next purges that this node has to send."""
        if not queue.pending:
            return []
        records = filter(self._senders(), (record for record, _ in queue.pending.values()))
        return list(islice(records, 1 if queue.failures else REQUESTS_MAX))

    async def _send(
        self, http: aiohttp.ClientSession, name: str, queue: _Queue, records: list[PurgeRecord]
    ) -> None:
        """Send some purges, and tell all nodes their outcomes. After a failure the whole CDN gets a pause."""
        attempts = await asyncio.gather(*(self._attempt(http, name, record) for record in records))
        now = time.monotonic()
        ended = list[tuple[PurgeRecord, Attempt]]()
        for record, attempt in zip(records, attempts, strict=True):
            if (waiting := queue.pending.get((record.stream, record.number))) is None:
                continue
            if attempt.outcome or now - waiting[1] >= GIVE_UP_S:
                ended.append((record, attempt._replace(outcome=attempt.outcome or FAILED)))
            else:  # so that a purge that always fails does not hold up the others
                queue.pending.move_to_end((record.stream, record.number))
        if failed := [attempt for attempt in attempts if not attempt.outcome]:
            pause_s = RETRY_S[min(queue.failures, len(RETRY_S) - 1)]
            queue.not_before = now + max(pause_s, *(attempt.retry_after_s for attempt in failed))
            queue.failures = queue.failures + 1
            queue.problem = failed[0].problem
            log.warning("purges at CDN %s wait for %.0f s: %s", name, queue.not_before - now, queue.problem)
        else:
            queue.failures = 0
            queue.problem = ""
        if ended:
            self._publish(name, queue, ended)

    async def _attempt(self, http: aiohttp.ClientSession, name: str, record: PurgeRecord) -> Attempt:
        if (cdn := self._purging().get(name)) is None:
            return Attempt(FAILED, "this node does not know how to purge there")
        try:
            return await send(http, cdn, purge_of(record), self._cdns.services)
        except ConfigError:
            return Attempt(FAILED, "it needs a newer version")

    def _publish(self, name: str, queue: _Queue, ended: list[tuple[PurgeRecord, Attempt]]) -> None:
        outcomes: list[Outcome] = []
        for record, attempt in ended:
            outcome = Outcome(
                record.stream, record.number, record.number, attempt.outcome, attempt.problem[:_PROBLEM_MAX]
            )
            if outcomes and outcomes[-1]._replace(first=outcome.first, last=outcomes[-1].last + 1) == outcome:
                outcome = outcome._replace(first=outcomes.pop().first)
            outcomes.append(outcome)
        orders = [Order(CDN_OUTCOME + name, msgspec.json.encode(outcome).decode()) for outcome in outcomes]
        try:
            self._node.purges.create(orders, time.monotonic())
        except EventRejectedError:  # this node is behind with its own cache; the purges are sent again
            queue.not_before = max(queue.not_before, time.monotonic() + RETRY_S[0])
            return
        for record, attempt in ended:
            self._count(name, record, attempt)
        self.process()
        self._flush()

    def _count(self, name: str, record: PurgeRecord, attempt: Attempt) -> None:
        self._results[name, attempt.outcome] += 1
        if attempt.outcome == DONE:
            log.info("purged %s at CDN %s", without_secrets(record.key), name)
        else:
            log.warning("%s may be left at CDN %s: %s", without_secrets(record.key), name, attempt.problem)
