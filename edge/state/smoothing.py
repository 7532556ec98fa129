"""Means and sums that forget old values."""

import math

RATE_TAU_S = 3.0  # time constant of rates: a live segment is requested for a few seconds
# Sums do not decay within this time, because that would double the cost of counting a request.
_SAME_TIME_S = 0.001


def smooth(mean: float, sample: float, elapsed_s: float, tau_s: float) -> float:
    """An exponential moving average, moved towards a sample: by 63% of the way if the time constant has elapsed."""
    return mean + (sample - mean) * (1 - math.exp(-elapsed_s / tau_s))


class DecayingSum:
    """A sum whose amounts decay exponentially with the time constant `RATE_TAU_S`. Divided by it, it is a rate."""

    __slots__ = ("_sum", "added_at")

    def __init__(self) -> None:
        self._sum = 0.0
        self.added_at = 0.0

    def add(self, amount: float, now: float) -> None:
        """Add `amount` at `now`."""
        if 0.0 <= now - self.added_at < _SAME_TIME_S:
            self._sum += amount
            return
        self._sum = self._decayed(now) + amount
        self.added_at = max(now, self.added_at)

    def rate(self, now: float) -> float:
        """Return the rate per second."""
        return self._decayed(now) / RATE_TAU_S

    def _decayed(self, now: float) -> float:
        return self._sum * math.exp(min(0.0, self.added_at - now) / RATE_TAU_S)
