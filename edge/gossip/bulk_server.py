"""Bulk sync, server side: sends all records of the buckets that differ, to a few nodes at a time.

A request is an encrypted frame, so only members get an answer. It names this very process and each frame counter is
accepted once, so a recorded request cannot be used again, neither here nor at another node.
"""

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from enum import Enum, auto

from edge.gossip.bulk import TIMEOUT_S
from edge.gossip.core import Core
from edge.gossip.members import bucket_of
from edge.gossip.sync import Sync, differing_buckets
from edge.model import Status, generation_of
from edge.state.orders.events import EventLog
from edge.wire.bulk import BulkRequest, batch_payloads, decode_request
from edge.wire.errors import DecodeError
from edge.wire.messages import EventMessage, encode, encode_record, join

RETRY_AFTER_S = 1
ANSWERS_MAX = 2  # at a time; more would only slow each other down
_HINTS = 6  # members named by a busy server; their records fit into a datagram
_SETTLED_S = 10.0  # after this time a member has probably fetched all records itself


class Verdict(Enum):
    """How a request is answered."""

    SERVED = auto()
    BUSY = auto()
    MISDIRECTED = auto()  # the request is for another process
    REFUSED = auto()  # the request is invalid or replayed


@dataclass(frozen=True, slots=True)
class Answer:
    """The frames to send, created as they are read. Call `close` when the transfer has ended."""

    verdict: Verdict
    frames: Iterator[bytes]
    close: Callable[[], None]


class BulkServer:
    """Answers requests for bulk syncs."""

    def __init__(self, core: Core, log: EventLog, sync: Sync) -> None:
        self._core = core
        self._log = log
        self._sync = sync
        self._serial = 0
        # Time after which each no longer counts, if it is never closed.
        self._open_answers: dict[int, float] = {}

    def answer(self, request: bytes, now: float) -> Answer:
        """Return the answer to a request. Never raises."""
        core = self._core
        try:
            fetch = decode_request(core.keys.decryptor.decrypt(request))
        except DecodeError as error:
            core.counters.dropped[error.reason] += 1
            core.counters.bulk_refused += 1
            return _without_records(Verdict.REFUSED)
        if (fetch.target, fetch.generation) != (core.name, generation_of(core.me.incarnation)):
            core.counters.bulk_refused += 1
            return _without_records(Verdict.MISDIRECTED)
        self._open_answers = {serial: end for serial, end in self._open_answers.items() if end > now}
        if len(self._open_answers) >= ANSWERS_MAX:
            core.counters.bulk_busy += 1
            return _without_records(Verdict.BUSY, self._hints(fetch, now))
        core.counters.bulk_served += 1
        self._serial += 1
        serial = self._serial
        self._open_answers[serial] = now + TIMEOUT_S
        return Answer(Verdict.SERVED, self._frames(fetch, now), lambda: self._close(serial))

    def _close(self, serial: int) -> None:
        self._open_answers.pop(serial, None)

    def _frames(self, fetch: BulkRequest, now: float) -> Iterator[bytes]:
        for payload in batch_payloads(self._messages(fetch, now)):
            frame = self._core.keys.encryptor.encrypt(payload, fetch.source)
            self._core.counters.bulk_bytes_sent += len(frame)
            yield frame

    def _messages(self, fetch: BulkRequest, now: float) -> Iterator[bytes]:
        """Encode records one by one, because the tables may change while the answer is sent."""
        differing = dict.fromkeys(differing_buckets(self._sync.bucket_digests, fetch.digests))
        names = [peer.member.name for peer in self._core.members.all_peers()]
        digests = [digest for index in differing for digest in self._log.bucket(index)]
        for name in names:
            if bucket_of(name) in differing:
                yield from self._sync.encode_records([name], now)
        for digest in digests:
            if event := self._log.find(digest):
                yield encode(EventMessage(event))

    def _hints(self, fetch: BulkRequest, now: float) -> Iterator[bytes]:
        """Name members that can be asked instead, those in the zone of the asking node first."""
        core = self._core
        client = core.members.get(fetch.source)
        settled = [
            peer.member
            for peer in core.members.peers()
            if peer.member.status is Status.ALIVE
            and peer.member.admin
            and now - peer.status_since >= _SETTLED_S
            and peer.member.name not in (core.name, fetch.source)
        ]
        near = [member for member in settled if client and member.zone == client.member.zone]
        chosen = core.rng.sample(near, min(_HINTS, len(near)))
        far = [member for member in settled if member not in near]
        chosen += core.rng.sample(far, min(_HINTS - len(chosen), len(far)))
        if chosen:
            records = join([encode_record(member) for member in chosen])
            yield core.keys.encryptor.encrypt(records, fetch.source)


def _without_records(verdict: Verdict, frames: Iterator[bytes] | None = None) -> Answer:
    return Answer(verdict, frames or iter(()), lambda: None)
