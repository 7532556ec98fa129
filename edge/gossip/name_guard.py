"""Keeps a name with the process that has it.

A copied configuration starts a second process with the same name. It must not take the name while the first process
answers. So before a member adds a joining process under a name that it knows with another address, it pings that
address; and a process that hears of an earlier one with its name does the same, to report the mistake.
"""

import itertools
from collections.abc import Callable
from dataclasses import dataclass

from edge.gossip.core import Core
from edge.gossip.timers import Timer
from edge.model import Address, Member
from edge.wire.messages import Ack, Ping, encode

_PINGS_AFTER_S = (0.0, 0.2, 0.4)
_WAIT_S = 0.6
_CHECKS_MAX = 256
_FIRST_SEQ = 2**40  # apart from those of probes

OnResult = Callable[[bool, float], None]  # whether the process answered, and the time


@dataclass(slots=True)
class _Check:
    holder: Member
    on_result: OnResult
    timers: list[Timer]


class NameGuard:
    """Finds out whether the process that a record describes still answers."""

    def __init__(self, core: Core) -> None:
        self._core = core
        self._seqs = itertools.count(_FIRST_SEQ)
        self._checks: dict[int, _Check] = {}

    def check(self, holder: Member, on_result: OnResult, now: float) -> bool:
        """Ping the process of `holder`; `on_result` is called within `_WAIT_S`.

        Returns:
            False if this name is being checked already, or too many are.
        """
        if len(self._checks) >= _CHECKS_MAX or any(
            check.holder.name == holder.name for check in self._checks.values()
        ):
            return False
        seq = next(self._seqs)
        ping = encode(Ping(seq, self._core.name, holder.name))

        def send(_now: float) -> None:
            self._core.outbox.send(holder.address, ping)

        timers = [self._core.timers.at(now + after_s, send) for after_s in _PINGS_AFTER_S]
        timers.append(self._core.timers.at(now + _WAIT_S, lambda then: self._end(seq, False, then)))
        self._checks[seq] = _Check(holder, on_result, timers)
        return True

    def on_ack(self, message: Ack, now: float) -> bool:
        """Whether an ack belongs to a check, which it ends."""
        check = self._checks.get(message.seq)
        if check is None or check.holder.name != message.source:
            return False
        self._end(message.seq, True, now)
        return True

    def on_refused(self, address: Address, now: float) -> None:
        """No process listens at `address`."""
        for seq in [seq for seq, check in self._checks.items() if check.holder.address == address]:
            self._end(seq, False, now)

    def _end(self, seq: int, answered: bool, now: float) -> None:
        check = self._checks.pop(seq)
        for timer in check.timers:
            timer.cancel()
        check.on_result(answered, now)
