"""Suspicion timeout: how long a member stays suspect before it is declared unreachable (Lifeguard §IV.B)."""

import math
from dataclasses import dataclass

from edge.gossip.timers import Timer

_ALL_MISSED = 0.01  # accepted probability that a live member answers none of the pings
_REGULAR_PINGS = 2  # sent before the end of every suspicion
_LOSS_MIN = 0.1  # up to this loss the regular pings are enough
_EXTRA_PINGS_MAX = 10


def min_timeout_s(mult: float, members: int, probe_period_s: float) -> float:
    """Return SWIM's suspicion timeout, which grows with log10 of the cluster size as dissemination takes longer."""
    return mult * max(1.0, math.log10(max(1, members))) * probe_period_s


def timeout_s(min_s: float, max_s: float, confirmations: int, expected: int) -> float:
    """Return the timeout after `confirmations` by nodes other than the first accuser.

    It falls from `max_s` to `min_s`, which it reaches at `expected` confirmations. It falls logarithmically, because
    the first confirmations carry the most information.
    """
    if expected < 1 or confirmations >= expected:
        return min_s
    return max_s - (max_s - min_s) * math.log(confirmations + 1) / math.log(expected + 1)


def extra_pings(answered: float) -> int:
    """Return how many more pings a suspect needs so that a live one almost certainly answers one of them.

    `answered` is the share of this node's pings that are answered, 0 to 1.
    """
    loss = min(1 - answered, 0.9)
    if loss <= _LOSS_MIN:
        return 0
    return min(_EXTRA_PINGS_MAX, math.ceil(math.log(_ALL_MISSED) / math.log(loss)) - _REGULAR_PINGS)


@dataclass(eq=False, repr=False)
class Suspicion:
    """The suspicion of one incarnation of a member: its accusers and its deadline."""

    incarnation: int
    started: float
    min_s: float
    max_s: float
    expected: int

    def __post_init__(self) -> None:
        self.accusers: dict[str, None] = {}  # in order of arrival
        self.extra_pings_sent = 0  # extra pings sent after the deadline
        self._timers: tuple[Timer, ...] = ()

    def set_timers(self, *timers: Timer) -> None:
        """Replace the timers of this suspicion, and cancel the previous ones."""
        for timer in self._timers:
            timer.cancel()
        self._timers = timers

    def confirm(self, accuser: str) -> bool:
        """Add an accuser. Return False if it is known already or enough others have confirmed."""
        if not self.accepts(accuser):
            return False
        self.accusers[accuser] = None
        return True

    def accepts(self, accuser: str) -> bool:
        """Whether `confirm` would add this accuser."""
        return accuser not in self.accusers and len(self.accusers) <= self.expected

    @property
    def deadline(self) -> float:
        """The time at which the member is declared unreachable."""
        return self.started + timeout_s(self.min_s, self.max_s, len(self.accusers) - 1, self.expected)
