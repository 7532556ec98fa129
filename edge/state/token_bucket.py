"""The token bucket behind every rate limit."""


class TokenBucket:
    """Tokens that come in at `rate` a second, up to `burst`. It is full at first. Times are monotonic seconds."""

    __slots__ = ("_at", "_tokens", "burst", "rate")

    def __init__(self, rate: float, burst: float, now: float) -> None:
        self.rate = rate
        self.burst = burst
        self._tokens = burst
        self._at = now

    def tokens(self, now: float) -> float:
        """Tokens there are; below zero after `spend` took more than there were."""
        self._tokens = min(self.burst, self._tokens + max(0.0, now - self._at) * self.rate)
        self._at = max(self._at, now)
        return self._tokens

    def take(self, now: float, amount: float = 1.0) -> bool:
        """Take `amount` tokens; False, and nothing is taken, if there are fewer."""
        if self.tokens(now) < amount:
            return False
        self._tokens -= amount
        return True

    def spend(self, amount: float) -> None:
        """Take `amount` tokens even if there are fewer: for costs that are known only afterwards."""
        self._tokens -= amount

    def add(self, amount: float) -> None:
        """Put `amount` tokens in, up to `burst`: for budgets that grow with use, not with time."""
        self._tokens = min(self.burst, self._tokens + amount)

    def wait_s(self, now: float, amount: float = 1.0) -> float:
        """Seconds until `amount` tokens are there; 0 if they are."""
        return max(0.0, amount - self.tokens(now)) / self.rate
