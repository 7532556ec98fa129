"""The virtual network: loses, duplicates and delays datagrams."""

import random
from collections.abc import Callable
from dataclasses import dataclass

from edge.model import Address
from edge.wire.frame import DATAGRAM_MAX_BYTES
from loadtest.simulations.gossip.clock import Clock


@dataclass(frozen=True, slots=True)
class LinkQuality:
    """What happens to a datagram on its way."""

    loss: float = 0.0
    duplicate: float = 0.0
    reorder_s: float = 0.0  # additional delay up to this much, for one datagram in ten
    jitter: float = 0.2  # additional delay up to this share of the distance's


@dataclass(slots=True)
class Sent:
    """What one address has sent."""

    datagrams: int = 0
    bytes: int = 0


class OversizeError(AssertionError):
    """A node sent a datagram that is too large."""


class Network:
    """Carries datagrams between addresses.

    It draws the same random numbers for every datagram, so that without one fault the rest of a run stays the same.
    `deliver` is called with source, target, bytes, and whether it is the second copy.
    """

    def __init__(
        self,
        clock: Clock,
        seed: int,
        delay_s: Callable[[Address, Address], float],
        deliver: Callable[[Address, Address, bytes, bool], None],
    ) -> None:
        self._clock = clock
        self._seed = seed
        self._delay_s = delay_s
        self._deliver = deliver
        self._streams: dict[Address, random.Random] = {}
        self.quality = LinkQuality()
        self.blocked: Callable[[Address, Address], bool] = lambda _source, _target: False
        self.sent: dict[Address, Sent] = {}
        self.on_send: Callable[[Address, Address, bytes], None] | None = None

    def send(self, source: Address, target: Address, data: bytes) -> None:
        """Send one datagram; raises OversizeError if it is too long."""
        if len(data) > DATAGRAM_MAX_BYTES:
            raise OversizeError(f"{source} sent {len(data)} bytes")
        if (sent := self.sent.get(source)) is None:
            sent = self.sent[source] = Sent()
        sent.datagrams += 1
        sent.bytes += len(data)
        if self.on_send:
            self.on_send(source, target, data)
        if (rng := self._streams.get(source)) is None:
            rng = self._streams[source] = random.Random(f"{self._seed}:wire:{source}")
        draw = rng.random
        lost, duplicated, reordered, jitter, copy_delay = draw(), draw(), draw(), draw(), draw()
        quality = self.quality
        if lost < quality.loss or self.blocked(source, target):
            return
        delay_s = self._delay_s(source, target) * (1 + quality.jitter * jitter)
        if reordered < 0.1:
            delay_s += quality.reorder_s * 10 * reordered
        arrival = self._clock.now + delay_s
        self._clock.call_at(arrival, lambda: self._deliver(source, target, data, False))
        if duplicated < quality.duplicate:
            self._clock.call_at(
                arrival + 0.05 * copy_delay, lambda: self._deliver(source, target, data, True)
            )
