"""Timeouts and retries by kind of request: the defaults of hls.js 1.7, under the names that they have there."""

import math
from typing import NamedTuple

_RETRY_FIRST_S, _RETRY_MAX_S = 1.0, 8.0  # after an error; a timeout is retried at once


class LoadPolicy(NamedTuple):
    """The limits of a request. Both times count from when it is sent, so they include connecting and redirects."""

    first_byte_s: float
    load_s: float
    timeout_retries: int
    error_retries: int

    def retry_delay_s(self, problem: str, retries: int) -> float | None:
        """The pause before the next attempt, after so many retries; None if none is left."""
        if problem == "timeout":
            return 0.0 if retries < self.timeout_retries else None
        return min(_RETRY_FIRST_S * 2.0**retries, _RETRY_MAX_S) if retries < self.error_retries else None


MANIFEST = LoadPolicy(math.inf, 20.0, 2, 1)  # the first request of a session
PLAYLIST = LoadPolicy(10.0, 20.0, 2, 2)
FRAGMENT = LoadPolicy(10.0, 120.0, 4, 6)
STEERING_MANIFEST = LoadPolicy(10.0, 20.0, 2, 1)


def part_reload_policy(part_s: float, target_s: float) -> LoadPolicy:
    """The policy of a blocking reload that waits for a part."""
    limit_s = min(max(3 * part_s, 0.8 * target_s), PLAYLIST.first_byte_s)
    return PLAYLIST._replace(first_byte_s=limit_s, load_s=limit_s)


def is_temporary(problem: str) -> bool:
    """Whether hls.js prefers to repeat the request. After a 4xx or a broken connection it prefers another URL."""
    return problem == "timeout" or problem.startswith("status 5")
