"""Anti-entropy for purges: takes records in order, and fetches missing ones from one peer at a time.

A query names the streams that the node wants, and where the next page of heads begins. The peer answers with a limited
number of records, and then with that page. Lost datagrams only cause the same query again.
"""

from dataclasses import dataclass, field

from edge.gossip.core import Core
from edge.gossip.purges import Purges
from edge.model import HARD, Address, Status
from edge.state.bounded import BoundedDict
from edge.state.orders.purges import LATE_S
from edge.state.token_bucket import TokenBucket
from edge.wire.errors import DecodeError
from edge.wire.messages import (
    HEADS_MAX,
    AnyMessage,
    LoadRow,
    PurgeHeads,
    PurgeMessage,
    PurgePart,
    PurgeQuery,
    StreamRange,
    encode,
)
from edge.wire.purges import age_ms, decode_parts, encode_purge

WAITING_MAX = 16  # peers to ask; further ones are noticed again by their next load rows
_ANSWER_MAX_BYTES = 48 * 1024  # before compression
_FRESH_WEIGHT = 8  # records that are not late count so many times
_ANSWER_DATAGRAMS = 64  # that the rate limit does not count, because they were requested
_QUERIES_PER_S = 25.0  # half of what the peer's rate limit allows
_QUERIES_BURST = 40.0
_DELAY_S = 0.1  # after a row with an unknown digest, because the purges are probably on their way
_TIMEOUT_S = 0.25
_TRIES = 8
_PURGE_MESSAGES = (PurgeMessage, PurgePart, PurgeHeads)


@dataclass(slots=True)
class _Round:
    """A sync with one peer."""

    peer: Address
    low: int  # the first stream of the present page
    is_whole: bool  # False: ends after one page
    is_asked: bool = False  # by `ask`
    digest: int | None = None  # of the peer, at its first answer
    targets: dict[int, int] | None = None  # numbers on this page at first sight; None: not seen yet
    next_low: int = 0
    tries: int = 0
    wanted: list[int] = field(default_factory=list)  # streams


class PurgeSync:
    """Receives and answers all messages about purges."""

    def __init__(self, core: Core, purges: Purges, now: float) -> None:
        self._core = core
        self._purges = purges
        self._streams = purges.streams
        self._round: _Round | None = None
        self._serial = 0  # of the query whose answer is expected
        self._timer = core.timers.at(now, self._step)
        self._asked: dict[Address, None] = {}  # peers that are to be asked in any case
        self._ahead = BoundedDict[str, None](WAITING_MAX)  # members whose rows have an unknown digest
        # By stream: the sender and the number of a record that this node could not take yet.
        self._holes = BoundedDict[int, tuple[Address, int]](WAITING_MAX)
        self._parts = BoundedDict[tuple[int, int], bytes](WAITING_MAX)  # of records that are still arriving
        self._queries = TokenBucket(_QUERIES_PER_S, _QUERIES_BURST, now)
        self._requested_datagrams = 0
        self._is_waiting = True  # for the timer
        self._complete_rank = 0  # the highest rank when this node last had all that a peer had
        self.completed = 0  # whole rounds

    @property
    def is_idle(self) -> bool:
        """Whether this node knows of no purge that it lacks and can still fetch."""
        return not (self._round or self._asked or self._ahead or self._holes)

    @property
    def is_asking(self) -> bool:
        """Whether a round for `ask` has not ended yet."""
        return bool(self._asked or (self._round and self._round.is_asked))

    def start(self) -> None:
        """The purges of an earlier process are restored."""
        self._complete_rank = self._streams.rank

    def ask(self, peer: Address, now: float) -> None:
        """Fetch all that a peer has."""
        self._asked[peer] = None
        self._wake(now)

    def on_rows(self, rows: list[LoadRow], now: float) -> None:
        """Read from load rows which purges other nodes have applied, and whether they have further ones."""
        for row in rows if self._purges.is_started else ():
            if row.purges == self._streams.digest:
                self._complete_rank = self._streams.rank
            if row.purges and not self._purges.on_acknowledgement(row.node, row.purges, now):
                self._ahead.put(row.node, None)
                self._wake(now + _DELAY_S)

    def was_requested(self, messages: list[AnyMessage], source: Address) -> bool:
        """Whether a datagram is part of the answer to a query."""
        if not (self._round and self._round.peer == source and self._requested_datagrams and messages):
            return False
        is_answer = isinstance(messages[0], _PURGE_MESSAGES)
        self._requested_datagrams -= is_answer
        return is_answer

    def receive(
        self, message: PurgeMessage | PurgePart | PurgeQuery | PurgeHeads, source: Address, now: float
    ) -> None:
        """Process a message about purges."""
        if not self._purges.is_started:  # an answer would say that there are no purges
            return
        match message:
            case PurgeMessage():
                self._on_message(message, source, now)
            case PurgePart():
                self._on_part(message, source, now)
            case PurgeQuery():
                self._on_query(message, source, now)
            case PurgeHeads():
                self._on_heads(message, source, now)

    def _on_message(self, message: PurgeMessage, source: Address, now: float) -> None:
        """Take a record if it is the next one of its stream."""
        record = message.record
        if self._is_next(record.stream, record.number, source, now) and not record.is_gap:
            self._purges.on_record(record, message.age_ms / 1000, source, now)

    def _on_part(self, part: PurgePart, source: Address, now: float) -> None:
        """Collect the parts of a long record."""
        if not self._is_next(part.stream, part.number, source, now):
            return
        data = self._parts.get((part.stream, part.number), b"")
        if part.offset > len(data):
            self._note_hole(part.stream, part.number, source, now)
        elif part.offset == len(data) and len(data + part.data) < part.size:
            self._parts.put((part.stream, part.number), data + part.data)
        elif part.offset == len(data):
            self._parts.pop((part.stream, part.number), None)
            try:
                record = decode_parts(data + part.data)
            except DecodeError as error:
                self._core.counters.dropped[error.reason] += 1
                return
            self._on_message(PurgeMessage(record, part.age_ms), source, now)

    def _on_query(self, query: PurgeQuery, source: Address, now: float) -> None:
        """Send wanted records, as many as one answer holds, and a page of heads."""
        streams = self._streams
        messages = list[bytes]()
        size = 0
        for stream, after in query.wanted:
            number = after + 1
            while size < _ANSWER_MAX_BYTES and (entry := streams.find(stream, number)):
                parts = encode_purge(entry.record, now - entry.ordered_at)
                messages += parts
                weight = 1 if now - entry.ordered_at > LATE_S else _FRESH_WEIGHT
                number = number + 1
                size = size + weight * sum(map(len, parts))
        heads = sorted(
            (head for head in streams.heads() if head.stream >= query.low), key=lambda head: head.stream
        )
        page = [
            StreamRange(head.stream, streams.first(head.stream), head.last, head.rank)
            for head in heads[:HEADS_MAX]
        ]
        next_low = heads[HEADS_MAX].stream if len(heads) > HEADS_MAX else 0
        trimmed_ms = age_ms(now - streams.trimmed_at)
        answer = PurgeHeads(query.serial, streams.digest, streams.floor, trimmed_ms, next_low, page)
        self._core.outbox.send(source, *messages, encode(answer))

    def _on_heads(self, answer: PurgeHeads, source: Address, now: float) -> None:
        """Compare a page of heads with this node's, and go on."""
        current = self._round
        streams = self._streams
        if current is None or (current.peer, self._serial) != (source, answer.serial):
            return
        self._serial += 1
        current.tries = 0
        trimmed_at = now - answer.trimmed_ms / 1000
        if current.digest is None:
            current.digest = answer.digest
            if answer.floor > self._complete_rank and streams.serial_at(answer.digest) is None:
                self._complete_rank = answer.floor  # all its streams are new, so it may have forgotten others
                self._purges.add_gap(HARD, trimmed_at)
        floor = streams.floor
        ranges = [
            offered
            for offered in answer.ranges
            if offered.stream and (offered.rank > floor or streams.last(offered.stream))
        ]
        for offered in ranges:
            if streams.last(offered.stream) + 1 < offered.first <= offered.last + 1:
                self._purges.add_gap(HARD, trimmed_at, offered.stream, offered.first - 1, offered.rank)
        if current.targets is None:
            current.targets = {offered.stream: offered.last for offered in ranges}
            current.next_low = answer.next_low
        # A stream that has left the page has been forgotten, or is found by the next round.
        targets = {
            offered.stream: min(offered.last, current.targets.get(offered.stream, 0)) for offered in ranges
        }
        current.wanted = [stream for stream, last in targets.items() if streams.last(stream) < last]
        if not current.wanted:
            self._turn_page(current)
        self._schedule(now + self._queries.wait_s(now))

    def _turn_page(self, current: _Round) -> None:
        streams = self._streams
        digest = current.digest or 0
        if current.is_whole and current.next_low > current.low and streams.serial_at(digest) is None:
            current.low = current.next_low
            current.targets = None
            return
        self._round = None
        if current.is_whole:
            streams.note_covered(digest)
            self._complete_rank = streams.rank
            self.completed += 1

    def _is_next(self, stream: int, number: int, source: Address, now: float) -> bool:
        """Whether this node can take a record now. If it lacks others before it, it asks the sender for them."""
        last = self._streams.last(stream)
        if not (stream and number > last):
            return False
        if number == last + 1 and self._purges.can_receive:
            return True
        self._note_hole(stream, number, source, now)
        return False

    def _note_hole(self, stream: int, number: int, source: Address, now: float) -> None:
        self._holes.put(stream, (source, number))
        self._wake(now)

    def _wake(self, when: float) -> None:
        if not self._is_waiting:
            self._schedule(when)

    def _schedule(self, when: float) -> None:
        self._timer.cancel()
        self._timer = self._core.timers.at(when, self._step)
        self._is_waiting = True

    def _step(self, now: float) -> None:
        """Send the next query, or the last one again."""
        self._is_waiting = False
        if self._round is None or self._round.tries >= _TRIES:
            self._round = self._next_round()
            self._serial = self._serial + 1
        if (current := self._round) is None:
            return
        if not self._purges.can_receive or not self._queries.take(now):
            self._schedule(now + 1 / _QUERIES_PER_S)
            return
        current.tries += 1
        wanted = [(stream, self._streams.last(stream)) for stream in current.wanted]
        self._core.outbox.send(current.peer, encode(PurgeQuery(self._serial, current.low, wanted)))
        self._requested_datagrams = _ANSWER_DATAGRAMS
        self._schedule(now + _TIMEOUT_S)

    def _next_round(self) -> _Round | None:
        core = self._core
        streams = self._streams
        if self._asked:
            return _Round(self._asked.popitem()[0], 0, is_whole=True, is_asked=True)
        while self._holes:
            stream, (source, number) = self._holes.popitem(last=False)
            if streams.last(stream) < number:
                return _Round(source, stream, is_whole=False, wanted=[stream])
        while self._ahead:
            name, _ = self._ahead.popitem()
            peer = core.members.get(name)
            report = core.loads.get(name)
            if peer and report and peer.status is Status.ALIVE and streams.serial_at(report.purges) is None:
                return _Round(peer.member.address, 0, is_whole=True)
        return None
