"""Extra pings that measure this node's own link and never make a member suspect.

A node with a bad local health score probes as rarely as once in nine periods, to raise few false suspicions. That is
too rare to find out that its own link loses datagrams, so it sends these pings between the probes.
"""

from collections.abc import Iterator
from functools import partial

from edge.gossip.core import Core
from edge.gossip.detection.rtt import RTO_MAX_S
from edge.model import Status
from edge.wire.messages import Ack, Ping, encode

_EVERY_PERIODS = 2  # probe periods between two pings; none are sent while probes are at least as frequent


class LinkChecker:
    """Pings one random live member at a time and adds the results to the probe success rate.

    It shares the sequence numbers `seqs` with the probes.
    """

    def __init__(self, core: Core, seqs: Iterator[int], now: float) -> None:
        self._core = core
        self._seqs = seqs
        self._pending: dict[int, str] = {}  # name of the pinged member, by sequence number
        core.timers.at(now + core.config.probe_period_s, self._check)

    def on_ack(self, message: Ack, now: float) -> None:
        """Handle an ack that belongs to no probe."""
        if self._pending.get(message.seq) == message.source:
            del self._pending[message.seq]
            self._core.probe_success.add(now, answered=True)

    def reset(self) -> None:
        """Ignore the pings in flight, because this process was paused and may not have read the acks yet."""
        self._pending.clear()

    def _check(self, now: float) -> None:
        core = self._core
        period_s = core.intervals(now).probe_period_s
        core.timers.at(now + _EVERY_PERIODS * period_s, self._check)
        if core.awareness.multiplier <= _EVERY_PERIODS:
            return
        for member in core.sample(1, Status.ALIVE):
            seq = next(self._seqs)
            self._pending[seq] = member.name
            core.outbox.send(member.address, encode(Ping(seq, core.name, member.name)))
            core.timers.at(now + RTO_MAX_S, partial(self._on_timeout, seq))

    def _on_timeout(self, seq: int, now: float) -> None:
        if self._pending.pop(seq, None):
            self._core.probe_success.add(now, answered=False)
