"""Timers in a heap. The caller owns the clock: it asks when the next timer is due, and runs those that are."""

import heapq
import itertools
from collections.abc import Callable

Action = Callable[[float], None]
_REPEAT_S = 1.0
_SIZE_MIN = 256  # below it, cancelled timers are removed only when they are due


class Timer:
    """One scheduled action."""

    __slots__ = ("action",)

    def __init__(self, action: Action) -> None:
        self.action: Action | None = action

    def cancel(self) -> None:
        """Do not run the action."""
        self.action = None


class Timers:
    """All timers of a node. Those with equal times run in the order in which they were added."""

    def __init__(self) -> None:
        self._heap: list[tuple[float, int, Timer]] = []
        self._serials = itertools.count()
        self._clean_up_at = _SIZE_MIN  # number of timers

    def at(self, when: float, action: Action) -> Timer:
        """Call `action(now)` at `when`, or in the first `run` after it."""
        if len(self._heap) >= self._clean_up_at:
            self._heap = [entry for entry in self._heap if entry[2].action]
            heapq.heapify(self._heap)
            self._clean_up_at = max(_SIZE_MIN, 2 * len(self._heap))
        timer = Timer(action)
        heapq.heappush(self._heap, (when, next(self._serials), timer))
        return timer

    def next(self) -> float | None:
        """Return the time of the earliest timer."""
        while self._heap and self._heap[0][2].action is None:
            heapq.heappop(self._heap)
        return self._heap[0][0] if self._heap else None

    def run(self, now: float) -> None:
        """Run all timers that are due, including those that are added meanwhile."""
        while (due := self.next()) is not None and due <= now:
            timer = heapq.heappop(self._heap)[2]
            action, timer.action = timer.action, None
            assert action is not None
            try:
                action(now)
            except Exception:
                # A periodic action sets its timer last, so a bug in it would end it for good.
                self.at(now + _REPEAT_S, action)
                raise

    def __len__(self) -> int:
        return len(self._heap)
