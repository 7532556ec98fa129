"""A circuit breaker: a source that fails several times in a row is paused, then one request tries it again.

The pause doubles each time that fails, and is shortened at random, so that nodes do not all try at once.
"""

import math
import random
from dataclasses import dataclass

from edge.config import OriginConfig

_TRIAL_MAX_S = 10.0  # if the request that tries a source has no result by then, another one may
_JITTER = 0.2


@dataclass(slots=True, eq=False)
class CircuitBreaker:
    """The circuit breaker of one source. Times are the caller's monotonic clock in seconds."""

    failures_in_row: int = 0
    pauses_in_row: int = 0  # without a success in between
    paused_until: float | None = None  # None: the circuit breaker is closed
    trial_until: float = -math.inf  # until then one request is trying the source after its pause

    def may_try(self, now: float) -> bool:
        """Whether the source is not paused, or its pause is over and no other request is trying it."""
        return self.paused_until is None or (now >= self.paused_until and self.trial_until <= now)

    def on_request(self, now: float) -> None:
        """A request is sent. Report its result to `on_success`, `record_failure` or `on_abort`."""
        if self.paused_until is not None:
            self.trial_until = now + _TRIAL_MAX_S

    def on_success(self) -> None:
        """The source answered."""
        self.failures_in_row = 0
        self.pauses_in_row = 0
        self.resume()

    def on_abort(self) -> None:
        """A request ended without telling whether the source works."""
        self.trial_until = -math.inf

    def record_failure(self, now: float, config: OriginConfig, rng: random.Random) -> None:
        """The source failed. A failure during a pause does not extend it."""
        self.failures_in_row += 1
        self.trial_until = -math.inf
        if self.paused_until is None:
            if self.failures_in_row >= config.failures:
                self.pause(now, config, rng)
        elif now >= self.paused_until:
            self.pause(now, config, rng)

    def pause(self, now: float, config: OriginConfig, rng: random.Random) -> None:
        """Send no requests for `pause_min_s` * 2^(earlier pauses in a row), at most `pause_max_s`, less up to 20%."""
        doubled = config.pause_min_s * 2.0 ** min(self.pauses_in_row, 30)
        pause_s = min(doubled, config.pause_max_s) * rng.uniform(1 - _JITTER, 1)
        self.pauses_in_row += 1
        self.paused_until = now + pause_s

    def resume(self) -> None:
        """End the pause."""
        self.paused_until = None
        self.trial_until = -math.inf
