"""The broadcast queue, in classes with reserved shares of each datagram.

Urgent updates must not wait behind load reports, and load reports not behind a burst of membership changes
(PROTOCOL.md, Dissemination). Within a class the update that was sent least goes first, and among equals the newest.
"""

import math

from edge.wire.messages import LOADS_FRAME, QUALITY_FRAME, REGIONS_FRAME, TOPS_FRAME

SHARES = (0.4, 0.4, 0.2)  # of a datagram's bytes: urgent, regular, bulk; the others use what one leaves
_QUALITY_SHARE = 0.05  # part of the regular share, reserved for quality reports if there are any
_REGIONS_SHARE = 0.05  # likewise for sums of regions
_DETAIL_SHARE = 0.1  # likewise for loads of nodes in other regions
_OTHER_REGION_SHARES = (0.4, 0.2, 0.4)  # of a datagram to another region: urgent, sums, loads
# A report of several places exceeds `_QUALITY_SHARE`. So in some datagrams, it gets the free space before loads.
_QUALITY_FIRST_EVERY = 3
_SEPARATOR_BYTES = 1  # the comma between two messages
_SKIPPED_MAX = 8  # updates that are too large for the remaining space, after which no smaller ones are tried


def retransmit_limit(retransmit: int, members: int) -> int:
    """Return how often one node sends an update: λ·⌈log10(N+1)⌉ (SWIM §4.1)."""
    return retransmit * math.ceil(math.log10(members + 1))


Record = tuple[str, bytes]  # key, encoded update


class TakenUpdates:
    """Updates taken from the queues for one datagram; `mark_sent` or `restore` of `Broadcasts` returns them."""

    __slots__ = ("batches", "bytes")

    def __init__(self) -> None:
        self.batches: list[tuple[Queue, int, list[Record]]] = []  # queue, times sent before, updates
        self.bytes = 0


class Queue:
    """One class of updates. Each key has only its newest update, so the number of keys bounds the queue.

    Args:
        place: index of the class, which is also the order of the messages in a datagram.
        frame: bytes before and after the updates of one datagram. None if each update is a message of its own.
    """

    def __init__(self, place: int = 0, frame: tuple[bytes, bytes] | None = None) -> None:
        self.place = place
        self.limit = 1  # how often each update is sent; set by the latest `put`
        self.overhead_bytes = sum(map(len, frame)) if frame else 0
        self._frame = frame
        self._sends: dict[str, int] = {}
        self._by_sends: list[dict[str, bytes]] = [{}]

    def put(self, key: str, encoded: bytes, limit: int) -> None:
        """Queue an update in place of the earlier one with this key. It will be sent `limit` times."""
        sends = self._sends.get(key)
        if sends is not None:
            del self._by_sends[sends][key]
        self._by_sends[0][key] = encoded
        self._sends[key] = 0
        self.limit = limit

    def put_all(self, records: list[Record], limit: int) -> None:
        """Queue many updates, the newest last."""
        known = self._sends.get
        by_sends = self._by_sends
        for key, _ in records:
            if (sends := known(key)) is not None:
                by_sends[sends].pop(key, None)
        by_sends[0].update(records)
        self._sends.update(dict.fromkeys([key for key, _ in records], 0))
        self.limit = limit

    def remove(self, key: str) -> None:
        """Stop sending the update with this key, if there is one."""
        sends = self._sends.pop(key, None)
        if sends is not None:
            del self._by_sends[sends][key]

    def take(self, max_bytes: int, selection: TakenUpdates) -> int:
        """Move updates that fit into `max_bytes` to `selection`. Return their size with separators."""
        used = 0
        skipped = list[tuple[int, Record]]()
        for sends, updates in enumerate(self._by_sends):
            batch = list[Record]()
            while updates and len(skipped) < _SKIPPED_MAX:
                record = updates.popitem()
                size = len(record[1]) + _SEPARATOR_BYTES
                if used + size <= max_bytes:
                    used += size
                    batch.append(record)
                else:
                    skipped.append((sends, record))
            if batch:
                selection.batches.append((self, sends, batch))
        for sends, (key, encoded) in reversed(skipped):
            self._by_sends[sends][key] = encoded
        return used

    def restore(self, sends: int, batch: list[Record]) -> None:
        """Put back updates that were not sent."""
        self._by_sends[sends].update(reversed(batch))

    def mark_sent(self, sends: int, batch: list[Record]) -> None:
        """Put back updates that were sent once more, except those that have reached the limit."""
        sends += 1
        keys = [key for key, _ in batch]
        if sends >= self.limit:
            for key in keys:
                del self._sends[key]
            return
        if sends == len(self._by_sends):
            self._by_sends.append({})
        self._by_sends[sends].update(reversed(batch))
        self._sends.update(dict.fromkeys(keys, sends))

    def messages(self, encoded: list[bytes]) -> list[bytes]:
        """Wrap updates of this class into messages."""
        if not self._frame or not encoded:
            return encoded
        return [self._frame[0] + b",".join(encoded) + self._frame[1]]

    def records(self) -> list[Record]:
        """Return all updates in the order in which they will be sent."""
        return [record for updates in self._by_sends for record in reversed(updates.items())]

    def __len__(self) -> int:
        return len(self._sends)


class Broadcasts:
    """The queues of all classes. Quality has one of its own, because it changes much less often than load.

    `regions` and `detail` are only used in large clusters (`edge.gossip.regions`): sums of regions, and the loads that
    cross regions.
    """

    def __init__(self) -> None:
        self.urgent = Queue()
        self.regular = Queue(1, LOADS_FRAME)
        self.quality = Queue(2, QUALITY_FRAME)
        self.regions = Queue(3, REGIONS_FRAME)
        self.detail = Queue(4, LOADS_FRAME)
        self.bulk = Queue(5, TOPS_FRAME)
        # A message for each gossip round in the region: this node's quality while a path is bad. The queues of a
        # busy cluster would take too long for it.
        self.own_quality = b""
        self.bulk_paused = False  # while this node is overloaded
        self._taken = 0  # selections
        self._queues = (self.urgent, self.regular, self.quality, self.regions, self.detail, self.bulk)

    def take(self, max_bytes: int, *, other_region: bool = False) -> TakenUpdates:
        """Select updates for one datagram. With separators and frames they take at most `max_bytes`.

        The caller must pass the result to `mark_sent` or `restore` before it changes the queues.
        """
        selection = TakenUpdates()
        shares = self._other_region_shares() if other_region else self._shares()
        framed = [queue for queue, _ in shares if queue.overhead_bytes]
        free = space = max_bytes - sum([queue.overhead_bytes + _SEPARATOR_BYTES for queue in framed])
        for queue, share in shares:
            free -= queue.take(int(space * share), selection)
        self._taken += 1
        if self._taken % _QUALITY_FIRST_EVERY == 0 and len(self.quality) and not other_region:
            for queue in (self.urgent, self.quality):
                free -= queue.take(free, selection)
        for queue, _ in shares:
            free -= queue.take(free, selection)
        selection.bytes = space - free
        return selection

    def _shares(self) -> list[tuple[Queue, float]]:
        """Return the queues that are not empty, each with its share of a datagram."""
        quality = _QUALITY_SHARE if len(self.quality) else 0.0
        regions = _REGIONS_SHARE if len(self.regions) else 0.0
        detail = _DETAIL_SHARE if len(self.detail) else 0.0
        shares = (
            (self.urgent, SHARES[0]),
            (self.regular, SHARES[1] - quality - regions - detail),
            (self.quality, quality),
            (self.regions, regions),
            (self.detail, detail),
            (self.bulk, 0.0 if self.bulk_paused else SHARES[2]),
        )
        return [(queue, share) for queue, share in shares if len(queue) and share]

    def _other_region_shares(self) -> list[tuple[Queue, float]]:
        queues = (self.urgent, self.regions, self.detail)
        return [
            (queue, share) for queue, share in zip(queues, _OTHER_REGION_SHARES, strict=True) if len(queue)
        ]

    def take_urgent(self, max_bytes: int) -> TakenUpdates:
        """Select urgent updates only, for datagrams other than gossip."""
        selection = TakenUpdates()
        if len(self.urgent):
            selection.bytes = self.urgent.take(max_bytes, selection)
        return selection

    def messages(self, selection: TakenUpdates) -> list[bytes]:
        """Return the selected updates as messages."""
        encoded: tuple[list[bytes], ...] = ([], [], [], [], [], [])
        for queue, _, batch in selection.batches:
            encoded[queue.place].extend([update for _, update in batch])
        return [message for queue in self._queues for message in queue.messages(encoded[queue.place])]

    def restore(self, selection: TakenUpdates) -> None:
        """Put back all selected updates, because the datagram is not sent."""
        for queue, sends, batch in reversed(selection.batches):
            queue.restore(sends, batch)

    def mark_sent(self, selection: TakenUpdates) -> None:
        """Count one transmission of each selected update, in an order that keeps the newest ones first."""
        for queue, sends, batch in reversed(selection.batches):
            queue.mark_sent(sends, batch)

    def __len__(self) -> int:
        return sum([len(queue) for queue in self._queues])
