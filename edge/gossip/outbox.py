"""Packs messages into datagrams: first those for one peer, then as many queued updates as fit."""

from dataclasses import dataclass

from edge.gossip.broadcast import Broadcasts, TakenUpdates
from edge.gossip.counters import Counters
from edge.model import Address
from edge.wire.frame import DATAGRAM_MAX_BYTES, OVERHEAD_BYTES, Encryptor
from edge.wire.messages import join

# A message of this size fits even uncompressed, between the brackets of the list.
MESSAGE_MAX_BYTES = DATAGRAM_MAX_BYTES - OVERHEAD_BYTES - 2
_RATIO_GAIN = 1 / 8
_RATIO_MIN = 0.1
_MARGIN = 0.97  # because a payload that turns out too large must be compressed again
_SHRINK = 0.9


@dataclass(eq=False, repr=False)
class Outbox:
    """Collects messages by peer until `flush`."""

    encryptor: Encryptor  # for the datagrams
    broadcasts: Broadcasts  # updates that fill free space
    counters: Counters  # of the node
    # Size of a datagram, bytes. A single message that does not fit goes alone, up to
    # `DATAGRAM_MAX_BYTES`, which every node accepts.
    datagram_max: int = DATAGRAM_MAX_BYTES

    def __post_init__(self) -> None:
        self.body_max = self.datagram_max - OVERHEAD_BYTES
        self._messages: dict[Address, list[bytes]] = {}
        # Peers that get updates of all classes, and whether they are in another region.
        self._gossip_peers: dict[Address, bool] = {}
        self._ratio = 1.0  # compressed size divided by plain size, a moving mean over full datagrams

    def send(self, address: Address, *messages: bytes) -> None:
        """Queue encoded messages for one peer. Free space in the datagram is filled with urgent updates."""
        queued = self._messages.setdefault(address, [])
        for message in messages:
            if len(message) <= MESSAGE_MAX_BYTES:
                queued.append(message)
            else:
                self.counters.oversize += 1

    def send_gossip(self, address: Address, *messages: bytes, other_region: bool = False) -> None:
        """Queue messages for one peer. Free space in the datagram is filled with updates of all classes.

        `other_region`: only with those that other regions need (`edge.gossip.regions`).
        """
        self.send(address, *messages)
        self._gossip_peers[address] = other_region

    def flush(self) -> list[tuple[bytes, Address]]:
        """Return all queued messages as encrypted datagrams, and clear the queue."""
        if not self._messages:
            return []
        datagrams = []
        for address, messages in self._messages.items():
            start = 0
            while start < len(messages):
                frame, count = self._pack(messages, start, address)
                start += count
                datagrams.append((frame, address))
        self._messages = {}
        self._gossip_peers = {}
        return datagrams

    def _pack(self, messages: list[bytes], start: int, address: Address) -> tuple[bytes, int]:
        """Return one datagram with messages from `start` on, and their number."""
        broadcasts = self.broadcasts
        other_region = self._gossip_peers.get(address)  # None: only urgent updates
        budget = int(self.body_max * _MARGIN / self._ratio)
        while True:
            end = start + 1
            size = len(messages[start])
            while end < len(messages) and size + 1 + len(messages[end]) <= budget:
                size += 1 + len(messages[end])
                end += 1
            updates = TakenUpdates()
            if end == len(messages):
                space = budget - size - 2
                updates = (
                    broadcasts.take_urgent(space)
                    if other_region is None
                    else broadcasts.take(space, other_region=other_region)
                )
            direct = messages[start:end]
            # An update that is forwarded at once is in the broadcast queue, too; it must not be sent twice.
            payload = join(
                direct + [message for message in broadcasts.messages(updates) if message not in direct]
            )
            frame = self.encryptor.encrypt(payload, address)
            if len(frame) <= self.datagram_max or (end == start + 1 and not updates.batches):
                break
            broadcasts.restore(updates)
            budget = int(min(budget, len(payload)) * _SHRINK)
        self._update_ratio(len(frame) - OVERHEAD_BYTES, len(payload))
        broadcasts.mark_sent(updates)
        self.counters.datagrams_sent += 1
        self.counters.bytes_sent += len(frame)
        self.counters.payload_bytes_sent += len(payload)
        return frame, end - start

    def _update_ratio(self, compressed: int, plain: int) -> None:
        if plain >= self.body_max // 2:  # small payloads compress worse than the full ones that we predict
            self._ratio += (max(_RATIO_MIN, compressed / plain) - self._ratio) * _RATIO_GAIN
