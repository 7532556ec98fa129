"""Timeouts and retries of requests: the defaults of hls.js 1.7, under the names that they have there, and Media3's."""

import math
from dataclasses import dataclass, replace

_RETRY_FIRST_S = 1.0  # after an error; a timeout is retried at once
_RETRY_MAX_S = 8.0


@dataclass(frozen=True, slots=True)
class LoadPolicy:
    """The limits of a request. Both times count from when it is sent, so they include connecting and redirects."""

    first_byte_s: float
    load_s: float
    timeout_retries: int
    error_retries: int
    silence_s: float = math.inf  # between two pieces of the body

    def retry_delay_s(self, problem: str, retries: int) -> float | None:
        """The pause before the next attempt, after so many retries; None if none is left."""
        if problem == "timeout":
            return 0.0 if retries < self.timeout_retries else None
        return min(_RETRY_FIRST_S * 2.0**retries, _RETRY_MAX_S) if retries < self.error_retries else None

    def repeats(self, problem: str) -> bool:
        """Whether a request without an alternative is repeated after this problem."""
        return is_temporary(problem)


class Media3Policy(LoadPolicy):
    """Media3 treats all problems alike."""

    def retry_delay_s(self, problem: str, retries: int) -> float | None:  # noqa: ARG002
        """No pause at first, and one second more each time."""
        return float(retries) if retries < self.error_retries else None

    def repeats(self, problem: str) -> bool:  # noqa: ARG002
        """Always."""
        return True


MEDIA3_ANY = Media3Policy(8.0, math.inf, 3, 3, silence_s=8.0)
MANIFEST = LoadPolicy(math.inf, 20.0, 2, 1)  # the first request of a session
PLAYLIST = LoadPolicy(10.0, 20.0, 2, 2)
FRAGMENT = LoadPolicy(10.0, 120.0, 4, 6)
STEERING_MANIFEST = LoadPolicy(10.0, 20.0, 2, 1)


def part_reload_policy(part_s: float, target_s: float) -> LoadPolicy:
    """The policy of a blocking reload that waits for a part."""
    limit_s = min(max(3 * part_s, 0.8 * target_s), PLAYLIST.first_byte_s)
    return replace(PLAYLIST, first_byte_s=limit_s, load_s=limit_s)


def is_temporary(problem: str) -> bool:
    """Whether hls.js prefers to repeat the request. After a 4xx or a broken connection it prefers another URL."""
    return problem == "timeout" or problem.startswith("status 5")
