"""Limits for callers of the admin port: write requests per second, and repeated warnings in the log."""

import logging
import math
from collections.abc import Callable

from edge.config import AdminConfig
from edge.state.bounded import BoundedDict
from edge.state.token_bucket import TokenBucket

ALL = 5  # all callers together may send this many times what one caller may
CALLERS_MAX = 1024
SELDOM_S = 10.0  # between two warnings about the same subject
_SUBJECTS_MAX = 64

Clock = Callable[[], float]


class WriteLimits:
    """Limits the write requests of each caller, and of all callers together. The `clock` is monotonic, in seconds."""

    def __init__(self, config: AdminConfig, clock: Clock) -> None:
        self._rate = config.writes_per_s
        self._burst = config.writes_burst
        self._clock = clock
        self._all = TokenBucket(ALL * self._rate, ALL * self._burst, clock())
        self._callers = BoundedDict[str, TokenBucket](CALLERS_MAX)

    def retry_after_s(self, caller: str) -> int:
        """Count a request and return 0; if it is over a limit, return whole seconds until `caller` may retry."""
        now = self._clock()
        bucket = self._callers.get(caller) or TokenBucket(self._rate, self._burst, now)
        self._callers.put(caller, bucket)
        if wait_s := max(bucket.wait_s(now), self._all.wait_s(now)):
            return math.ceil(wait_s)
        bucket.spend(1)
        self._all.spend(1)
        return 0


class ThrottledLogger:
    """Logs at most one warning per subject in `SELDOM_S`, with the number of those left out since the last one.

    The `clock` is monotonic, in seconds.
    """

    def __init__(self, log: logging.Logger, clock: Clock) -> None:
        self._log = log
        self._clock = clock
        # By subject: time of the last warning, and how many were left out since.
        self._subjects = BoundedDict[str, tuple[float, int]](_SUBJECTS_MAX)

    def warn(self, subject: str, text: str) -> None:
        """Log `text`, unless there was a warning about `subject` a moment ago."""
        now = self._clock()
        last_at, left_out = self._subjects.get(subject, (float("-inf"), 0))
        if now - last_at < SELDOM_S:
            self._subjects[subject] = (last_at, left_out + 1)
            return
        more = f" (and {left_out} more like it)" if left_out else ""
        self._log.warning("%s%s", text, more)
        self._subjects.put(subject, (now, 0))
