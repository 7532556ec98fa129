"""The bytes that viewers have got, by stream.

A node may serve segments before it has seen their playlist. It then guesses their stream, and moves the bytes when it
has learned the right one. So the entry of a stream can be negative.
"""

import math
from collections import Counter
from collections.abc import Callable, Mapping

from edge.state.bounded import BoundedDict

GUESSES_MAX = 1024  # beyond that, the oldest guess is no longer corrected
GUESS_TTL_S = 30.0  # long enough to look up an object's stream at other nodes
CORRECT_EVERY_S = 1.0
CHECKS_MAX = 32  # in one call, for which a request waits


class SentBytes:
    """The bytes that one process has sent to viewers since the last `take`."""

    def __init__(self) -> None:
        self._by_stream = Counter[str]()
        # By target and guessed stream: the bytes, and the time of the first guess
        self._guesses = BoundedDict[tuple[str, str], tuple[int, float]](GUESSES_MAX)
        self._unchecked: list[tuple[str, str]] = []  # in this round
        self._correct_at = -math.inf

    def add(self, stream: str, size_bytes: int) -> None:
        """Count bytes of a stream."""
        self._by_stream[stream] += size_bytes

    def add_all(self, by_stream: Mapping[str, int]) -> None:
        """Count the bytes that a worker process has reported."""
        self._by_stream.update(by_stream)

    def add_guess(self, target: str, stream: str, size_bytes: int, now: float) -> None:
        """Count bytes of an object for a stream that may be the wrong one."""
        self.add(stream, size_bytes)
        earlier_bytes, since = self._guesses.get((target, stream), (0, now))
        self._guesses.put((target, stream), (earlier_bytes + size_bytes, since))

    def correct(self, stream_of: Callable[[str, float], str], now: float) -> None:
        """Move guessed bytes to their stream, where `stream_of` knows it by now; it returns "" where it does not.

        A round over all guesses begins every `CORRECT_EVERY_S`, and each call checks at most `CHECKS_MAX` of them.
        """
        if not self._unchecked:
            if now < self._correct_at:
                return
            self._correct_at = now + CORRECT_EVERY_S
            self._unchecked = list(self._guesses)
        due = self._unchecked[:CHECKS_MAX]
        del self._unchecked[:CHECKS_MAX]
        for target, guessed in filter(self._guesses.__contains__, due):
            size_bytes, since = self._guesses[target, guessed]
            if stream := stream_of(target, now):
                self.add(guessed, -size_bytes)
                self.add(stream, size_bytes)
            if stream or now >= since + GUESS_TTL_S:
                del self._guesses[target, guessed]

    def take(self) -> Counter[str]:
        """Return the sums, and begin new ones."""
        by_stream, self._by_stream = self._by_stream, Counter()
        return by_stream
